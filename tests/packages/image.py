#!/usr/bin/env python3
"""Whether the container image works as Docker and Kubernetes run it: image.py ARCHIVE

The containers are those of runc, which both use, with a read-only root, no capabilities, and a user that the image does not know. Their volumes
belong to somebody else, so nobody in them can change a mode. They share a network of their own.
"""
import json
import os
import resource
import shutil
import subprocess
import sys
import tempfile
import time

ARCHIVE = os.path.abspath(sys.argv[1])
USER = 123456
FILES = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
WORK = tempfile.mkdtemp(prefix="cairn-test-image-")
NETWORK = os.path.basename(WORK)
KEY = {"CAIRN_ACCESS_KEY": "ACCESS", "CAIRN_SECRET_KEY": "a-secret-of-some-length"}
started = {}


def run(*command, **more):
    done = subprocess.run(command, capture_output=True, text=True, timeout=120, **more)
    assert done.returncode == 0, f"{' '.join(command)}: {done.stdout}{done.stderr}"
    return done.stdout


def start(name, *command, **variables):
    """A container; `command` in place of what the image starts."""
    volume, bundle = f"{WORK}/{name}.volume", f"{WORK}/{name}"
    if not os.path.exists(volume):
        os.mkdir(volume)
        os.chmod(volume, 0o777)
    shutil.copytree(f"{WORK}/image", bundle, symlinks=True, ignore=lambda *_: ["rootfs"], dirs_exist_ok=True)
    with open(f"{bundle}/config.json") as file:
        config = json.load(file)
    process = config["process"]
    process.update(terminal=False, user={"uid": USER, "gid": 0}, args=list(command) or process["args"], capabilities={},
                   rlimits=[{"type": "RLIMIT_NOFILE", "hard": FILES, "soft": 1024}])
    process["env"] += [f"{key}={value}" for key, value in variables.items()]
    config["root"] = {"path": f"{WORK}/image/rootfs", "readonly": True}
    mounts = [mount for mount in config["mounts"] if mount["destination"] != "/data"]
    config["mounts"] = [*mounts, {"destination": "/data", "type": "bind", "source": volume, "options": ["bind", "rw"]}]
    for namespace in config["linux"]["namespaces"]:
        if namespace["type"] == "network":
            namespace["path"] = f"/run/netns/{NETWORK}"
    with open(f"{bundle}/config.json", "w") as file:
        json.dump(config, file)
    with open(f"{WORK}/{name}.log", "a") as log:
        container = f"{NETWORK}-{name}"
        started[name] = subprocess.Popen(["runc", "run", "--bundle", bundle, container], stdin=subprocess.DEVNULL, stdout=log, stderr=log)


def said(name):
    with open(f"{WORK}/{name}.log") as log:
        return log.read()


def wait(name, seconds=60):
    until = time.monotonic() + seconds
    while not os.path.exists(f"{WORK}/{name}.volume/ready"):
        assert started[name].poll() is None and time.monotonic() < until, f"{name} is not ready:\n{said(name)}"
        time.sleep(0.1)


def cairn(name, *words, data=None):
    """What `docker exec` does with the command line."""
    return run("runc", "exec", f"{NETWORK}-{name}", "cairn", *words, input=data)


def stop(name):
    run("runc", "kill", f"{NETWORK}-{name}", "TERM")
    assert started.pop(name).wait(60) == 0, said(name)


def one():
    """What `docker run` starts."""
    start("one", CAIRN_FIRST_ACCESS_KEY=KEY["CAIRN_ACCESS_KEY"], CAIRN_FIRST_SECRET_KEY=KEY["CAIRN_SECRET_KEY"], CAIRN_FIRST_BUCKETS="box")
    wait("one")
    cairn("one", "put", "-", "cairn://box/file", data="stored in a container")
    run("runc", "exec", f"{NETWORK}-one", "wget", "-q", "-O", "/dev/null", "http://127.0.0.1:7080/readyz")
    stop("one")
    start("one")
    wait("one")
    assert cairn("one", "cat", "cairn://box/file") == "stored in a container"
    stop("one")


def four():
    """Nodes that are started alike, and at once, as Compose and Kubernetes do. Then one goes for good, as when the chart's replicas are lowered."""
    hosts = {f"n{i}": f"127.0.0.{i}" for i in (1, 2, 3, 4)}
    masters = ",".join(f"http://{host}:7070" for host in hosts.values())
    for name, host in hosts.items():
        listen = {f"CAIRN_{port}LISTEN": f"{host}:{number}" for port, number in (("", 7070), ("API_", 7080), ("S3_", 9000))}
        start(name, "cairn-member", **listen, **KEY, CAIRN_MASTERS=masters, CAIRN_ADVERTISE=f"http://{host}:7070", CAIRN_NAME=name,
              CAIRN_NEW_CLUSTER="on-request")
    until = time.monotonic() + 90
    while "nobody has asked for a new cluster" not in said("n1"):
        assert time.monotonic() < until, said("n1")
        time.sleep(0.1)
    # What the service first-start of three.yaml does: it asks once, and not again when the volume is empty later.
    with open(os.path.join(os.path.dirname(__file__), "../../deploy/compose/three.yaml")) as file:
        ask, = (json.loads(line.partition("command:")[2])[0] for line in file if "touch /data/new-cluster" in line)
    for volume, files in (("n1.volume", None), ("lost.volume", [])):
        os.makedirs(f"{WORK}/{volume}", exist_ok=True)
        run("sh", "-ec", ask.replace("/tmp/", "./").replace("/data/", f"{volume}/"), cwd=WORK)
        assert files in (None, os.listdir(f"{WORK}/{volume}"))
    for name in hosts:
        wait(name, 90)
    cairn("n1", "mb", "box")
    cairn("n1", "put", "-", "cairn://box/file", data="x" * 100_000)
    # It leads the masters. There is no n9: it has gone before.
    assert "n1 has left" in run("runc", "exec", f"{NETWORK}-n2", "cairn-leave", "n9", "n1")
    stop("n1")
    assert cairn("n3", "cat", "cairn://box/file") == "x" * 100_000


os.mkdir(f"{WORK}/layout")
run("skopeo", "copy", "--quiet", "--insecure-policy", f"docker-archive:{ARCHIVE}", f"oci:{WORK}/layout:docker")
run("skopeo", "copy", "--quiet", "--insecure-policy", f"oci-archive:{ARCHIVE}", f"oci:{WORK}/layout:oci")
run("umoci", "unpack", "--image", f"{WORK}/layout:oci", f"{WORK}/image")
run("ip", "netns", "add", NETWORK)
try:
    run("ip", "-n", NETWORK, "link", "set", "lo", "up")
    # The address that a container has among others.
    run("ip", "-n", NETWORK, "link", "add", "eth0", "type", "veth", "peer", "name", "others")
    run("ip", "-n", NETWORK, "address", "add", "192.0.2.2/24", "dev", "eth0")
    for end in ("eth0", "others"):
        run("ip", "-n", NETWORK, "link", "set", end, "up")
    run("ip", "-n", NETWORK, "route", "add", "default", "dev", "eth0")
    one()
    four()
finally:
    for name, process in started.items():
        subprocess.run(["runc", "delete", "--force", f"{NETWORK}-{name}"], capture_output=True)
        process.wait(30)
    run("ip", "netns", "del", NETWORK)
    shutil.rmtree(WORK)
print("container image: it stores and reads files, as any user, on volumes of others; nodes find each other, and one leaves")
