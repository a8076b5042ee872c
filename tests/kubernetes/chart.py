#!/usr/bin/env python3
"""tests/kubernetes/chart.py IMAGE RELEASED [NAME...]: what operators do with the Helm chart, and what happens to them. It runs below node.py.

IMAGE is the archive of the image cairn:test, RELEASED the directory of the chart of release 0.2.0. NAME chooses stories.
Where a pod's log gives a command, that very command is typed.
"""

import base64
import json
import os
import re
import shlex
import subprocess
import sys
import tempfile
import time
import traceback
from pathlib import Path

CHART = Path(__file__).parents[2] / "deploy/helm/cairn"
# For any one step, on a machine that is busy.
PATIENCE = 900
WAIT = f"--wait --timeout {PATIENCE}s"
VALUES = """--set image.tag=test --set shutdownDelay=0 --set resources.requests.cpu=200m --set resources.requests.memory=100Mi
    --set buckets={box} --set env.CAIRN_REPAIR_PAUSE=2 --set env.CAIRN_DISK_CAPACITY=1G"""


def attempt(command, data=b""):
    return subprocess.run(shlex.split(command), input=data, capture_output=True, timeout=2 * PATIENCE, check=False)


def run(command, data=b""):
    done = attempt(command, data)
    assert done.returncode == 0, f"{command}: {(done.stdout + done.stderr).decode(errors='replace')}"
    return done.stdout


def eventually(what, find):
    deadline = time.monotonic() + PATIENCE
    while not (found := find()):
        assert time.monotonic() < deadline, f"waited in vain for {what}"
        time.sleep(2)
    return found


def step(title):
    print(f"{time.monotonic() - BEGAN:5.0f} s  {title}", flush=True)


class Installation:
    """The release `store`, in a namespace of its own."""

    def __init__(self, namespace):
        self.namespace = namespace
        self.files = {}
        self.authority = None
        run(f"kubectl create namespace {namespace}")

    def kubectl(self, words, data=b"", how=run):
        return how(f"kubectl -n {self.namespace} {words}", data)

    def helm(self, words, how=run):
        return how(f"helm -n {self.namespace} {words}")

    def get(self, what):
        return json.loads(self.kubectl(f"get {what} -o json"))

    def exec(self, pod, words, data=b"", how=run):
        return self.kubectl(f"exec -i store-cairn-{pod} -- {words}", data, how)

    def key(self):
        data = self.get("secret store-cairn")["data"]
        return ":".join(base64.b64decode(data[name]).decode() for name in ("access-key", "secret-key"))

    def nodes(self, pod=0):
        """The names of those that are in the cluster."""
        rows = (line.split("\t") for line in self.exec(pod, "cairn admin node ls", how=attempt).stdout.decode().splitlines())
        return sorted(row[0] for row in rows if row[1] != "removed")

    def cluster(self):
        return json.loads(self.exec(0, "cairn admin status --json", how=attempt).stdout.splitlines()[0])["cluster"]

    def wait_until_whole(self, count):
        def is_ready():
            status = self.get("statefulset store-cairn")["status"]
            return status.get("readyReplicas") == status.get("updatedReplicas") == status["replicas"] == count

        eventually(f"{count} ready pods", is_ready)
        eventually(f"{count} nodes", lambda: self.nodes() == [f"store-cairn-{pod}" for pod in range(count)])
        eventually("three copies", lambda: b"copies\t3" in self.exec(0, "cairn admin status", how=attempt).stdout)
        eventually("an audit without findings", lambda: self.exec(0, "cairn admin audit", how=attempt).returncode == 0)

    def request(self, name, options="", data=b""):
        """Through the service, with the key in the secret."""
        url = f"{'https' if self.authority else 'http'}://store-cairn.{self.namespace}.svc:7080/v1/objects/box/{name}"
        trust = f"--cacert {self.authority}" if self.authority else ""
        return run(f"curl -sS --fail-with-body --retry 20 --retry-delay 3 --retry-connrefused -u {self.key()} {trust} {options} {url}", data)

    def store(self, count=4, size=300_000):
        for _ in range(count):
            name, data = f"file-{len(self.files)}", os.urandom(size)
            self.request(name, "-X PUT -H Content-Type:application/octet-stream --data-binary @-", data)
            self.files[name] = data

    def check_files(self):
        for name, data in self.files.items():
            assert self.request(name) == data, name

    def log(self, pod, container="cairn"):
        return self.kubectl(f"logs store-cairn-{pod} -c {container}", how=attempt).stdout.decode()

    def wait_for_log(self, pod, text, container="cairn"):
        eventually(f"{text!r} in the log of pod {pod}", lambda: text in self.log(pod, container))

    def follow_advice(self, pod, about):
        """Types the first command that follows these words in the log."""
        pattern = re.compile(re.escape(about) + r".*?cairn-member:   (kubectl [^\n]*)", re.DOTALL)
        run(eventually(f"advice on {about!r} from pod {pod}", lambda: pattern.search(self.log(pod)))[1])

    def restart(self, *pods):
        self.kubectl("delete pod " + " ".join(f"store-cairn-{pod}" for pod in pods))

    def pause(self, pod):
        self.exec(pod, "touch /data/pause")
        self.restart(pod)
        self.wait_for_log(pod, "paused")

    def lose_volumes(self, *pods):
        self.kubectl("delete --wait=false pvc " + " ".join(f"data-store-cairn-{pod}" for pod in pods))
        self.restart(*pods)

    def check_that_no_cluster_begins(self):
        self.wait_for_log(0, "nobody has asked for a new cluster")
        assert not {b"node.json", b"new-cluster"} & set(self.exec(0, "ls /data").split())

    def make_certificate(self):
        folder = tempfile.mkdtemp()
        new = "openssl req -x509 -newkey rsa:2048 -nodes"
        names = f"DNS:*.store-cairn-nodes.{self.namespace}.svc,DNS:store-cairn.{self.namespace}.svc"
        self.authority = f"{folder}/ca.crt"
        run(f"{new} -subj /CN=authority -keyout {folder}/ca.key -out {self.authority}")
        run(f"""{new} -subj /CN=store -CA {self.authority} -CAkey {folder}/ca.key -keyout {folder}/tls.key -out {folder}/tls.crt
            -addext subjectAltName={names} -addext basicConstraints=CA:FALSE""")
        self.kubectl("create secret generic certificate " + " ".join(f"--from-file {folder}/{name}" for name in ("ca.crt", "tls.crt", "tls.key")))

    def sync(self, values=""):
        """As Argo CD does: renders without the cluster, runs the hook of an upgrade anew, and applies the rest only if that succeeds."""
        documents = self.helm(f"template store {CHART} {VALUES} {values}").split(b"\n---\n")
        (hook,) = (document for document in documents if b"helm.sh/hook: pre-upgrade" in document)
        self.kubectl("delete --ignore-not-found job store-cairn-drain")
        self.kubectl("create -f -", hook)
        ends = eventually("the end of the hook", lambda: {each["type"] for each in self.get("job store-cairn-drain")["status"].get("conditions", ())})
        if ends & {"Failed", "FailureTarget"}:
            return False
        self.kubectl("apply -f -", b"\n---\n".join(document for document in documents if document != hook))
        return True

    def describe(self):
        for words in ("get pods,jobs,pvc", "get events", "logs -l app.kubernetes.io/instance=store --all-containers --prefix --ignore-errors --tail 30"):
            print(self.kubectl(words, how=attempt).stdout.decode(errors="replace")[-20_000:], flush=True)


def accidents(store):
    step("helm install begins a cluster")
    store.helm(f"install store {CHART} {VALUES} {WAIT}")
    store.wait_until_whole(3)
    assert not any("error:" in store.log(pod) for pod in range(3))
    store.store(1, 100)
    store.store()
    store.check_files()

    step("the first pod loses its volume while the second is down")
    store.pause(1)
    store.lose_volumes(0)
    store.wait_for_log(0, "no majority of the masters answers")
    store.follow_advice(1, "paused")
    store.wait_for_log(0, "this volume is empty")
    assert "store-cairn-0" in store.nodes(2), "the pod that waits is in the way of commands"
    store.follow_advice(0, "this volume is empty")
    store.wait_until_whole(3)
    store.check_files()

    step("two of three volumes are lost")
    # Returns when a backup has all that was before it.
    store.exec(0, "cairn admin node set store-cairn-2 --weight 2")
    store.lose_volumes(0, 1)
    store.wait_for_log(0, "Most volumes are lost")
    store.pause(2)
    store.exec(2, "mv /data/master /data/master.old")
    store.exec(2, "cairn master restore")
    store.follow_advice(2, "paused")
    for pod in (0, 1):
        store.follow_advice(pod, "this volume is empty")
    store.wait_until_whole(3)
    store.exec(2, "cairn admin collect resume")
    store.check_files()

    step("all volumes are lost: neither an upgrade nor a rollback begins a cluster")
    store.lose_volumes(0, 1, 2)
    store.check_that_no_cluster_begins()
    store.helm(f"upgrade store {CHART} --reuse-values")
    store.helm(f"rollback store 1 --timeout {PATIENCE}s")
    store.restart(0)
    store.check_that_no_cluster_begins()


def rollbacks(store):
    step("the chart of 0.2.0 is upgraded")
    store.helm(f"install store {RELEASED} {VALUES} {WAIT}")
    store.wait_until_whole(3)
    store.store()
    key = store.key()
    store.helm(f"upgrade store {CHART} --reuse-values {WAIT}")
    store.wait_until_whole(3)
    store.get("configmap store-cairn-founded")

    step("one more node, and a rollback that drains it")
    store.helm(f"upgrade store {CHART} --reuse-values --set replicas=4 {WAIT}")
    store.wait_until_whole(4)
    store.store()
    store.helm(f"rollback store 2 {WAIT}")
    assert "store-cairn-3" not in store.nodes()
    store.wait_until_whole(3)
    store.check_files()

    step("fewer nodes than copies are refused")
    refused = store.helm(f"upgrade store {CHART} --reuse-values --set replicas=2 {WAIT}", how=attempt)
    assert refused.returncode != 0 and b"set replicas to 3 or more" in refused.stdout + refused.stderr, refused
    assert store.get("statefulset store-cairn")["spec"]["replicas"] == 3

    step("a rollback to more nodes finds the volume of the removed one")
    store.helm(f"rollback store 3 --timeout {PATIENCE}s")
    store.follow_advice(3, "was removed from the cluster")
    store.wait_until_whole(4)

    step("no node goes while the cluster cannot drain it")
    for pod in (0, 1, 2):
        store.pause(pod)
    refused = store.helm(f"rollback store 2 {WAIT}", how=attempt)
    assert refused.returncode != 0 and b"store-cairn-3 is to go, and cannot be drained" in refused.stdout + refused.stderr, refused
    assert store.get("statefulset store-cairn")["spec"]["replicas"] == 4

    step("a node beyond the first three keeps a new cluster from beginning")
    store.lose_volumes(0, 1, 2)
    store.wait_for_log(0, "one of them has data")
    assert store.key() == key


def syncs(store):
    step("rendered manifests begin a cluster, with TLS")
    tls = "--set tls.existingSecret=certificate"
    store.make_certificate()
    assert store.sync(f"{tls} --set replicas=4")
    store.wait_until_whole(4)
    store.store()
    key, cluster, version = store.key(), store.cluster(), store.get("statefulset store-cairn")["metadata"]["generation"]

    step("a second sync changes nothing")
    assert store.sync(f"{tls} --set replicas=4")
    assert (store.key(), store.get("statefulset store-cairn")["metadata"]["generation"]) == (key, version)

    step("a sync to fewer nodes drains")
    assert store.sync(tls)
    assert "store-cairn-3" not in store.nodes()
    store.wait_until_whole(3)

    step("a pod puts back a secret that was pruned")
    store.kubectl("delete secret store-cairn")
    store.restart(2)
    store.wait_until_whole(3)
    assert store.key() == key
    store.check_files()

    step("all volumes are lost: a sync begins no cluster, the advice does")
    store.lose_volumes(0, 1, 2)
    assert store.sync(tls)
    store.restart(0)
    store.check_that_no_cluster_begins()
    store.follow_advice(0, "To begin a new, empty cluster")
    store.wait_until_whole(3)
    assert store.key() == key and store.cluster() != cluster


BEGAN = time.monotonic()
IMAGE, RELEASED, *chosen = sys.argv[1:]
STORIES = {story.__name__: story for story in (accidents, rollbacks, syncs)}
run(f"ctr --namespace k8s.io images import {shlex.quote(IMAGE)}")
failed = []
for title in chosen or STORIES:
    installation = Installation(title.replace("_", "-"))
    try:
        STORIES[title](installation)
    except (AssertionError, subprocess.TimeoutExpired):
        installation.describe()
        traceback.print_exc()
        failed.append(title)
    run(f"kubectl delete namespace {installation.namespace}")
if failed:
    sys.exit(f"these stories fail: {' '.join(failed)}")
step("the chart works on Kubernetes")
