"""What an archive has that belongs to no bucket: settings, keys, tokens, nodes that are gone, and the cluster key."""

import contextlib
import os
import pathlib
import shutil

from fill import body
from servers import PAUSE, Servers, wait

# For the first run of an archive's servers: disks count as nearly full, and a silent chunkserver soon leaves the ring.
IMPATIENT = ["--free-space", "90", "--history-floor", "0s", "--dead-after", "15"]
KEYS = {
    "reader": ["--grant", "kinds/deep=read,list", "--days", "300"],
    "neighbour": ["--tenant", "2", "--grant", "*=all"],
    "stranger": ["--tenant", "3", "--grant", "*=all"],
    "monitor": ["--grant", "monitoring"],
    "watcher": ["--grant", "monitoring", "--grant", "versions=read"],
}


def settings_and_keys(s):
    s.run("admin", "collect", "set", "--read-grace", "7200")
    s.run("admin", "rebalance", "limit", "50")
    s.run("admin", "join-token", "create")
    for who, options in KEYS.items():
        s.run("admin", "key", "create", who, *options, "--out", f"{who}.key")
        with open(os.path.join(s.folder, f"{who}.key")) as file:
            s.keys[who] = file.read().split()


def history_gives_way(s):
    """Leaves a bucket whose history was shortened for space, and a chunk that has lost its last reference. Needs `IMPATIENT`."""
    s.run("admin", "collect", "set", "--read-grace", "1")
    s.run("mb", "shortened")
    commit = s.http("PUT", "/v1/objects/shortened/removed", body=body("removed", 20_000)).headers["x-commit"]
    s.run("rm", "cairn://shortened/removed")
    past = f"/v1/objects/shortened/removed?at={commit}"
    wait("the history is shortened", 180, lambda: s.http("GET", past).status == 404, PAUSE)
    wait("its chunk is released", 420, lambda: not s.http("GET", "/v1/admin/status").json()["releasing"], PAUSE)


def nodes(s):
    return {node["name"]: node for node in s.records("node", "admin", "node", "ls") if node["state"] != "removed"}


def token(s, file, *options):
    pathlib.Path(s.folder, file).write_bytes(s.run("admin", "join-token", "create", *options).stdout)
    os.chmod(os.path.join(s.folder, file), 0o600)


@contextlib.contextmanager
def beside(s, name, role, token_file, *more):
    """A node with one role that joins when it is started. At the end it is killed, and its directory is lost."""
    ports = ("--s3-listen", "--api-listen") if role == "gateway" else ("--listen",)
    listen = [word for port in ports for word in (port, "127.0.0.1:0")]
    joins = ["--join", s.urls("node")[0], "--join-token", token_file, *(["--tls-self-signed"] if s.trusted() else [])]
    disks = ["--disk-capacity", str(512 << 20)] if role == "chunkserver" else []
    with Servers(s.program, s.folder, {name: [role, "--data", name, "--name", name, *listen, *joins, *disks, *more]}, s.keys) as node:
        yield node
    shutil.rmtree(node.data(name), ignore_errors=True)


@contextlib.contextmanager
def chunkserver(s, *more):
    """The node `gone`, in the ring."""
    token(s, "gone.token", "--roles", "chunkserver")
    with beside(s, "gone", "chunkserver", "gone.token", "--weight", "10", *more) as gone:
        gone.start()
        wait("the chunkserver is in the ring", 60, lambda: nodes(s)["gone"]["state"] == "live", PAUSE)
        yield


def has_left_the_ring(s):
    status = s.http("GET", "/v1/admin/status").json()
    return status["rings"] == 1 and nodes(s)["gone"]["state"] == "draining"


def silent_chunkserver(s):
    """One that has left the ring because it was silent. Needs `IMPATIENT`, and two other nodes."""
    with chunkserver(s):
        pass
    wait("the chunkserver leaves the ring", 300, lambda: has_left_the_ring(s), PAUSE)


@contextlib.contextmanager
def drained_chunkserver(s):
    """One with a name for its certificate that was approved, and one that waits. It runs meanwhile, as a rotation waits for every node."""
    with chunkserver(s, "--tls-name", "approved.example.com", "--tls-name", "waits.example.com"):
        s.run("admin", "certificate", "approve", "gone", "approved.example.com")
        s.run("admin", "node", "drain", "gone")
        wait("the chunkserver leaves the ring", 300, lambda: has_left_the_ring(s), PAUSE)
        yield


def unused_tokens(s):
    """One for any gateway, and one for the successor of the gateway `lost`."""
    for file in ("lost.token", "gateway.token"):
        token(s, file, "--roles", "gateway")
    with beside(s, "lost", "gateway", "lost.token") as lost:
        lost.start()
    replacement = wait("the gateway can be replaced", 60, lambda: s.http("POST", "/v1/admin/nodes/lost/replace").json().get("token"), PAUSE)
    authorities = pathlib.Path(s.folder, "gateway.token").read_text().partition("\n")[2]
    pathlib.Path(s.folder, "replacement.token").write_text(f"{replacement}\n{authorities}")
    os.chmod(os.path.join(s.folder, "replacement.token"), 0o600)


def rotation_begins(s):
    """Returns when the nodes that run have stored the next key. A rotation is refused within a minute of the one before."""
    wait("a rotation begins", 120, lambda: not s.run("admin", "cluster-key", "rotate", check=False).returncode, PAUSE)
    identities = [pathlib.Path(s.data(node), "node.json") for node in s.ready]
    wait("nodes store the next key", 60, lambda: all("next_key" in file.read_text() for file in identities))


def key_is_replaced(s):
    """Ends the rotation, and returns when every master has stored the new key."""
    files = [pathlib.Path(s.data(node), "cluster.key") for node in s.nodes]
    before = files[0].read_bytes()
    wait("all nodes have the next key", 60, lambda: not s.http("GET", "/v1/admin/cluster-key").json()["missing"], PAUSE)
    s.run("admin", "cluster-key", "retire", "--now")
    wait("masters store the new key", 60, lambda: all(file.read_bytes() != before for file in files))
