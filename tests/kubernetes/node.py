#!/usr/bin/env python3
"""tests/kubernetes/node.py COMMAND...: runs a command on a Kubernetes cluster of one node, which exists for as long as it runs.

The node has namespaces of its own: no link leaves its network, nothing is pulled, and its processes and mounts end with the command.
The command has kubectl, helm and ctr, and reaches services by name. Needs root, and the programs of Kubernetes in PATH.
State and logs are in a new directory below TMPDIR, which is left to the caller. The exit code is the command's.
"""

import contextlib
import hashlib
import io
import json
import os
import secrets
import signal
import ssl
import subprocess
import sys
import tarfile
import tempfile
import threading
import time
import urllib.request
from pathlib import Path

ADDRESS = "10.244.0.1"
PODS = "10.244.0.0/16"
SERVICES = "10.96.0.0/16"
VOLUMES = 40
START_SECONDS = 600
CGROUPS = Path("/sys/fs/cgroup")
# The kubelet sets these for the whole machine, unless it finds them so.
KERNEL_SETTINGS = {
    "vm/overcommit_memory": 1,
    "vm/panic_on_oom": 0,
    "kernel/panic": 10,
    "kernel/panic_on_oops": 1,
    "kernel/keys/root_maxkeys": 1000000,
    "kernel/keys/root_maxbytes": 25000000,
}


def run(command, **more):
    subprocess.run(command.split(), check=True, stdout=subprocess.DEVNULL, **more)


def has_cgroups_v2():
    return (CGROUPS / "cgroup.controllers").exists()


def hierarchies():
    """Of cgroups version 1: the controllers of each, and the group of this process."""
    lines = (line.split(":", 2) for line in Path("/proc/self/cgroup").read_text().splitlines())
    return [(controllers, path) for _, controllers, path in lines if controllers]


@contextlib.contextmanager
def cgroups(name):
    """New groups, which the node takes for the roots."""
    # In version 2 a group that has processes cannot have controllers below it.
    parents = [CGROUPS] if has_cgroups_v2() else [CGROUPS / each.removeprefix("name=") / path[1:] for each, path in hierarchies()]
    groups = [parent / name for parent in parents if parent.is_dir()]
    try:
        for group in groups:
            group.mkdir()
            for inherited in ("cpuset.cpus", "cpuset.mems"):
                if not has_cgroups_v2() and (group / inherited).exists():
                    (group / inherited).write_text((group.parent / inherited).read_text())
            # Otherwise all its processes together get the time of one.
            for weight, value in (("cpu.shares", 4096), ("cpu.weight", 400)):
                if (group / weight).exists():
                    (group / weight).write_text(str(value))
        yield groups
    finally:
        for group in groups:
            for folder, _, _ in os.walk(group, topdown=False):
                wait_for(f"the end of {folder}", lambda folder=folder: os.rmdir(folder) is None, 60)


def wait_for(what, is_so, seconds=START_SECONDS):
    deadline = time.monotonic() + seconds
    while True:
        with contextlib.suppress(OSError):
            if is_so():
                return
        if time.monotonic() > deadline:
            sys.exit(f"node.py: waited in vain for {what}")
        time.sleep(1)


def isolate(state):
    """Gives the node its own copy of everything that Kubernetes writes to."""
    for folder in ("/var/lib", "/var/log", "/run"):
        own = state / folder[1:]
        own.mkdir(parents=True)
        run(f"mount --bind {own} {folder}")
    for folder in ("etc", "etc.work"):
        (state / folder).mkdir()
    run(f"mount -t overlay -o lowerdir=/etc,upperdir={state}/etc,workdir={state}/etc.work overlay /etc")
    Path("/etc/resolv.conf").unlink(missing_ok=True)
    Path("/etc/resolv.conf").write_text(f"nameserver {ADDRESS}\nsearch cluster.local\noptions ndots:5\n")
    is_v2 = has_cgroups_v2()
    run("mount -t sysfs sysfs /sys")
    if is_v2:
        run(f"mount -t cgroup2 cgroup2 {CGROUPS}")
        (CGROUPS / "node").mkdir()
        for process in (CGROUPS / "cgroup.procs").read_text().split():
            (CGROUPS / "node/cgroup.procs").write_text(process)
    else:
        run(f"mount -t tmpfs tmpfs {CGROUPS}")
        for controllers, _ in hierarchies():
            folder = CGROUPS / controllers.removeprefix("name=")
            folder.mkdir()
            run(f"mount -t cgroup -o {controllers.replace('name=', 'none,name=')} cgroup {folder}")
    for name, value in KERNEL_SETTINGS.items():
        if Path("/proc/sys", name).exists():
            stand_in = state / name.replace("/", ".")
            stand_in.write_text(f"{value}\n")
            run(f"mount --bind {stand_in} /proc/sys/{name}")
    run("mount --make-rshared /")
    run("hostname node")
    run("ip link set lo up")
    # A bridge without an address of its own takes that of a pod, and changes it when the pod ends.
    run("ip link add pods up address 02:00:00:00:00:01 type bridge")
    run(f"ip address add {ADDRESS}/16 dev pods")
    run("ip route add default dev pods")
    run("sysctl net.ipv4.ip_forward=1 net.bridge.bridge-nf-call-iptables=1")


def configure(state, token):
    names = f"subjectAltName=IP:{ADDRESS},IP:10.96.0.1"
    run(f"openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=api -addext {names} -keyout api.key -out api.crt", cwd=state, stderr=subprocess.DEVNULL)
    (state / "tokens").write_text(f"{token},admin,admin,system:masters\n")
    (state / "containerd.toml").write_text(f"""version = 2
        plugins."io.containerd.internal.v1.opt".path = "{state}/opt"
        [plugins."io.containerd.grpc.v1.cri"]
        sandbox_image = "localhost/pause:1"
        disable_apparmor = true
        restrict_oom_score_adj = true
        cni = {{ bin_dir = "/usr/lib/cni", conf_dir = "{state}/cni" }}
        """)
    addresses = {"type": "host-local", "subnet": PODS, "gateway": ADDRESS, "routes": [{"dst": "0.0.0.0/0", "gw": ADDRESS}]}
    documents = {
        "cni/pods.conflist": {
            "cniVersion": "0.4.0",
            "name": "pods",
            "plugins": [{"type": "bridge", "bridge": "pods", "hairpinMode": True, "ipam": addresses}],
        },
        "kubeconfig": {
            "current-context": "node",
            "contexts": [{"name": "node", "context": {"cluster": "node", "user": "admin"}}],
            "clusters": [{"name": "node", "cluster": {"server": f"https://{ADDRESS}:6443", "certificate-authority": f"{state}/api.crt"}}],
            "users": [{"name": "admin", "user": {"token": token}}],
        },
        "kubelet.json": {
            "apiVersion": "kubelet.config.k8s.io/v1beta1",
            "kind": "KubeletConfiguration",
            "authentication": {"anonymous": {"enabled": True}, "webhook": {"enabled": False}},
            "authorization": {"mode": "AlwaysAllow"},
            "cgroupDriver": "cgroupfs",
            "clusterDNS": [ADDRESS],
            "clusterDomain": "cluster.local",
            "resolvConf": "",
            "evictionHard": {"memory.available": "100Mi"},
            "failSwapOn": False,
            "imageGCHighThresholdPercent": 100,
            "oomScoreAdj": 0,
            "volumePluginDir": f"{state}/plugins",
        },
    }
    (state / "cni").mkdir()
    for name, document in documents.items():
        (state / name).write_text(json.dumps(document))
    (state / "kubeconfig").chmod(0o600)


def archive(files):
    packed = io.BytesIO()
    with tarfile.open(fileobj=packed, mode="w") as tar:
        for name, data in files.items():
            entry = tarfile.TarInfo(name)
            entry.size, entry.mode = len(data), 0o755
            tar.addfile(entry, io.BytesIO(data))
    return packed.getvalue()


def pause_image():
    """What holds the namespaces of a pod."""
    layer = archive({"sleep": Path("/bin/busybox").read_bytes()})
    config = {
        "architecture": subprocess.check_output(["dpkg", "--print-architecture"], text=True).strip(),
        "os": "linux",
        "config": {"Cmd": ["/sleep", "1000000"]},
        "rootfs": {"type": "layers", "diff_ids": [f"sha256:{hashlib.sha256(layer).hexdigest()}"]},
    }
    manifest = [{"Config": "config", "RepoTags": ["localhost/pause:1"], "Layers": ["layer"]}]
    return archive({"manifest.json": json.dumps(manifest).encode(), "config": json.dumps(config).encode(), "layer": layer})


def storage(state):
    """A default class with volumes, none of which is used twice."""
    items = [
        {
            "apiVersion": "storage.k8s.io/v1",
            "kind": "StorageClass",
            "metadata": {"name": "local", "annotations": {"storageclass.kubernetes.io/is-default-class": "true"}},
            "provisioner": "kubernetes.io/no-provisioner",
        }
    ]
    here = {"nodeSelectorTerms": [{"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "Exists"}]}]}
    for number in range(VOLUMES):
        folder = state / f"volumes/{number}"
        folder.mkdir(parents=True)
        spec = {"storageClassName": "local", "accessModes": ["ReadWriteOnce"], "capacity": {"storage": "1Ti"}}
        spec |= {"local": {"path": str(folder)}, "nodeAffinity": {"required": here}}
        items.append({"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": f"local-{number}"}, "spec": spec})
    return json.dumps({"apiVersion": "v1", "kind": "List", "items": items}).encode()


def hosts(get):
    """The names that the DNS of a cluster has."""
    for service in get("/api/v1/services")["items"]:
        if service["spec"]["clusterIP"] != "None":
            yield "{} {name}.{namespace}.svc.cluster.local\n".format(service["spec"]["clusterIP"], **service["metadata"])
    for part in get("/apis/discovery.k8s.io/v1/endpointslices")["items"]:
        domain = f"{part['metadata']['labels']['kubernetes.io/service-name']}.{part['metadata']['namespace']}.svc.cluster.local"
        for pod in part["endpoints"] or ():
            if "hostname" in pod and pod["conditions"]["ready"]:
                yield f"{pod['addresses'][0]} {pod['hostname']}.{domain}\n"


def publish_names(file, get, dnsmasq):
    while True:
        with contextlib.suppress(OSError):
            now = "".join(hosts(get))
            if now != file.read_text():
                file.write_text(now)
                dnsmasq.send_signal(signal.SIGHUP)
        time.sleep(1)


def start_kubernetes(state, token):
    def start(command):
        with (state / f"{command.split()[0]}.log").open("w") as log:
            return subprocess.Popen(command.split(), cwd=state, stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    trust = ssl.create_default_context(cafile=state / "api.crt")

    def get(path):
        request = urllib.request.Request(f"https://{ADDRESS}:6443{path}", headers={"Authorization": f"Bearer {token}"})
        with urllib.request.urlopen(request, context=trust, timeout=30) as answer:
            return json.load(answer)

    start("etcd --data-dir etcd --unsafe-no-fsync")
    start("containerd --config containerd.toml")
    start(f"""kube-apiserver --etcd-servers http://127.0.0.1:2379 --advertise-address {ADDRESS} --service-cluster-ip-range {SERVICES}
        --tls-cert-file api.crt --tls-private-key-file api.key --token-auth-file tokens --authorization-mode RBAC
        --service-account-issuer https://api --service-account-key-file api.key --service-account-signing-key-file api.key
        --kubelet-preferred-address-types InternalIP""")
    wait_for("the API server", lambda: get("/api/v1/namespaces/default/services/kubernetes"))
    wait_for("containerd", Path("/run/containerd/containerd.sock").exists)
    run("ctr --namespace k8s.io images import -", input=pause_image())
    alone = "--kubeconfig kubeconfig --leader-elect=false --secure-port 0"
    start(f"kube-controller-manager {alone} --root-ca-file api.crt --service-account-private-key-file api.key --flex-volume-plugin-dir plugins")
    start(f"kube-scheduler {alone}")
    start(f"kubelet --kubeconfig kubeconfig --config kubelet.json --node-ip {ADDRESS}")
    # The size of the table of connections is the machine's.
    start(f"kube-proxy --kubeconfig kubeconfig --cluster-cidr {PODS} --conntrack-max-per-core 0 --oom-score-adj 0")
    (state / "hosts").touch()
    dnsmasq = start(f"dnsmasq --no-daemon --conf-file=/dev/null --no-resolv --no-hosts --local=/#/ --addn-hosts={state}/hosts")
    # A SIGHUP ends it until it has started.
    wait_for("dnsmasq", lambda: "started" in (state / "dnsmasq.log").read_text())
    threading.Thread(target=publish_names, args=(state / "hosts", get, dnsmasq), daemon=True).start()
    run("kubectl create --filename -", input=storage(state))
    wait_for("the controllers", lambda: get("/api/v1/namespaces/default/serviceaccounts/default"))
    wait_for("the kubelet", lambda: not get("/api/v1/nodes/node")["spec"].get("taints"))


def inside(state, command):
    """The first process of the node. When it ends, the kernel ends all others."""
    token = secrets.token_hex()
    for name in [name for name in os.environ if name.lower().endswith("_proxy") or name.startswith(("HELM_", "KUBE"))]:
        del os.environ[name]
    os.environ.update(HOME=str(state), KUBECONFIG=str(state / "kubeconfig"))
    isolate(state)
    configure(state, token)
    start_kubernetes(state, token)
    child = os.posix_spawnp(command[0], command, os.environ)
    while True:
        # Also for orphans: a container has not ended before it is reaped.
        process, status = os.wait()
        if process == child:
            return os.waitstatus_to_exitcode(status)


def outside(command):
    state = Path(tempfile.mkdtemp(prefix="kubernetes-")).resolve()
    if not Path("/proc/sys/net/bridge").exists():
        run("modprobe br_netfilter")
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    with cgroups(state.name) as groups:
        enter = 'while [ "$1" != -- ]; do echo $$ > "$1/cgroup.procs"; shift; done; shift; exec "$@"'
        unshare = ["unshare", "--net", "--mount", "--uts", "--ipc", "--cgroup", "--pid", "--mount-proc", "--kill-child"]
        # Whatever interrupts this kills `unshare`, and so the node.
        return subprocess.call(["sh", "-ec", enter, "sh", *groups, "--", *unshare, sys.executable, __file__, "--inside", state, *command])


if __name__ == "__main__":
    if sys.argv[1:2] == ["--inside"] and os.getpid() == 1:
        sys.exit(inside(Path(sys.argv[2]), sys.argv[3:]))
    if len(sys.argv) < 2 or sys.argv[1].startswith("-"):
        sys.exit(__doc__)
    sys.exit(outside(sys.argv[1:]))
