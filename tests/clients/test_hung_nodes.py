"""A chunkserver that answers nothing, as one without power, is not waited for with every chunk."""

import json
import os
import subprocess
from pathlib import Path

import pytest
from conftest import TOP, Cluster, eventually

FILES = 50


def unaccepted(address):
    """The connections that wait for a stopped node, up to 128. Each transfer to it leaves one."""
    port = int(address.rsplit(":", 1)[1])
    sockets = map(str.split, Path("/proc/net/tcp").read_text().splitlines())
    return next(int(fields[4].split(":")[1], 16) for fields in sockets if fields[1].endswith(f":{port:04X}") and fields[3] == "0A")


@pytest.mark.parametrize("settings", ["", 'code = "auto"'], ids=["replicas", "stripes"])
def test_a_node_that_hangs_is_passed_over_until_it_answers(base, settings):
    roles = ["--masters", "1", "--chunkservers", "3", "--gateways", "1", "--disks", "2"]
    cluster = Cluster(base / "hung", *roles, settings=f"backup-pause = 0\n{settings}")
    s3 = cluster.boto3()

    def store_and_read(files):
        for body in (os.urandom(200_000) for _ in range(files)):
            at = {"Bucket": "files", "Key": body[:8].hex()}
            assert s3.put_object(**at, Body=body)["ResponseMetadata"]["RetryAttempts"] == 0
            assert s3.get_object(**at)["Body"].read() == body

    def hang(node):
        address, log = json.loads((cluster.folder / node / "ready").read_text())["node"], cluster.folder / "gateway-1/log"
        cluster._script("kill", node, "STOP")
        store_and_read(1)
        eventually(lambda: any("answers nothing" in line and address in line for line in log.read_text().splitlines()), 30)
        store_and_read(FILES)
        assert unaccepted(address) < FILES
        cluster._script("kill", node, "CONT")

    try:
        cluster.cli("mb", "files")
        # So that it knows the ring with all nodes.
        cluster.restart("gateway-1")
        store_and_read(5)
        hang("chunkserver-3")
        # Quorums now need the node that has only just gone on.
        hang("chunkserver-2")
        eventually(lambda: cluster.cli("admin", "audit", check=False).returncode == 0)
    finally:
        cluster.close()


def test_the_command_line_waits_for_a_node_that_its_quorum_needs(base):
    cluster = Cluster(base / "paused", "--masters", "1", "--chunkservers", "1", "--gateways", "1")
    try:
        file = cluster.folder / "file"
        file.write_bytes(os.urandom(3 << 20))
        cluster.cli("mb", "files")
        cluster._script("kill", "chunkserver-1", "STOP")
        command = [TOP / "scripts/cluster", "cli", cluster.folder, "put", file, "cairn://files/a"]
        with subprocess.Popen(command, stderr=subprocess.PIPE, text=True) as put:
            has_noticed = any("answers nothing" in line for line in put.stderr)
            cluster._script("kill", "chunkserver-1", "CONT")
            said = put.stderr.read()
        assert (put.returncode, has_noticed) == (0, True), said
        assert cluster.cli("cat", "cairn://files/a").stdout == file.read_bytes()
    finally:
        cluster.close()


def test_chunks_that_do_not_belong_on_a_silent_node_are_converted_without_it(base):
    roles = ["--masters", "1", "--chunkservers", "8", "--gateways", "1", "--replicas", "3"]
    cluster = Cluster(base / "converted", *roles, settings='backup-pause = 0\ncode = "replicas"')

    def code():
        return json.loads(cluster.cli("--json", "admin", "code", "status").stdout.splitlines()[0])

    try:
        s3, bodies = cluster.boto3(), {str(number): os.urandom(200_000) for number in range(FILES)}
        cluster.cli("mb", "files")
        for key, body in bodies.items():
            s3.put_object(Bucket="files", Key=key, Body=body)
        cluster.cli("admin", "rebalance", "pause")
        cluster.cli("admin", "code", "set", "2+2")
        cluster._script("kill", "chunkserver-8", "STOP")
        eventually(lambda: "chunkserver-8 is silent" in cluster.alarms())
        assert code()["chunks_to_convert"] == FILES
        cluster.cli("admin", "rebalance", "resume")
        eventually(lambda: code()["chunks_to_convert"] < FILES)
        assert "chunkserver-8" in code()["waits_for"]
        cluster._script("kill", "chunkserver-8", "CONT")
        eventually(lambda: code()["chunks_to_convert"] == 0)
        assert all(s3.get_object(Bucket="files", Key=key)["Body"].read() == body for key, body in bodies.items())
    finally:
        cluster.close()
