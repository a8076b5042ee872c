"""Coded files are files like any other, by every way in, also while fragments are missing."""

import contextlib
import hashlib
import random
import socket
import urllib.parse
from pathlib import Path

import pytest
from conftest import SEED, Cluster, converted, eventually, record

MIB = 1 << 20
BUCKET = "coded"
KINDS = {
    "plain": {},
    "encrypted": {"ServerSideEncryption": "AES256"},
}

# Without a read cache, so that every read goes to the fragments.
CODED = 'code = "auto"\nbackup-pause = 0\nread-cache-size = 0'


def mixed(length, seed):
    """Text that compresses and noise that does not, by turns, with borders inside of groups and fragments."""
    dice, pieces, size = random.Random(f"{SEED} {seed}"), [], 0
    while size < length:
        text = "".join(f"{seed} line {size + line}: status={dice.choice((200, 404))}\n" for line in range(dice.randrange(9000)))
        pieces += [text.encode(), dice.randbytes(dice.randrange(300_000))]
        size += len(pieces[-1]) + len(pieces[-2])
    return b"".join(pieces)[:length]


@pytest.fixture(scope="module")
def coded(base):
    cluster = Cluster(base / "coded", "--nodes", "3", "--disks", "2", settings=CODED)
    cluster.cli("mb", BUCKET)
    yield cluster
    cluster.close()


def put_in_parts(s3, key, parts, **options):
    at = {"Bucket": BUCKET, "Key": key}
    at["UploadId"] = s3.create_multipart_upload(**at, **options)["UploadId"]
    done = [{"PartNumber": n, "ETag": s3.upload_part(**at, PartNumber=n, Body=part)["ETag"]} for n, part in enumerate(parts, 1)]
    s3.complete_multipart_upload(**at, MultipartUpload={"Parts": done})


def check_ranges(s3, key, body):
    dice = random.Random(f"{SEED} {key}")
    borders = [0, 1 << 16, 1 << 18, MIB, 5 * MIB + 1, len(body) - 1]
    starts = [max(0, border + step) for border in borders for step in (-1, 0)] + [dice.randrange(len(body)) for _ in range(8)]
    for start in (start for start in starts if start < len(body)):
        end = start + dice.choice((0, 1, 70_000, MIB + 3))
        found = s3.get_object(Bucket=BUCKET, Key=key, Range=f"bytes={start}-{end}")["Body"].read()
        assert found == body[start : end + 1], f"{key}: {start}-{end}"
    assert s3.get_object(Bucket=BUCKET, Key=key)["Body"].read() == body, key


def test_text_takes_less_than_its_size(coded):
    before = converted(coded)
    body = "".join(f"2026-01-01 GET /photos/{line % 977}.jpg 200 {line}\n" for line in range(200_000)).encode()
    etag = coded.boto3().put_object(Bucket=BUCKET, Key="log", Body=body)["ETag"]
    after = converted(coded)
    assert etag == f'"{hashlib.md5(body).hexdigest()}"'
    assert after["code"] == "4+2" and after["plain_bytes"] - before["plain_bytes"] == len(body)
    assert after["stored_bytes"] - before["stored_bytes"] < len(body) / 2


def test_a_second_upload_takes_no_space(coded, tmp_path):
    (tmp_path / "file").write_bytes(mixed(6 * MIB, "again"))
    coded.cli("put", tmp_path / "file", f"cairn://{BUCKET}/first")
    stored = converted(coded)["stored_bytes"]
    coded.cli("put", tmp_path / "file", f"cairn://{BUCKET}/second")
    coded.cli("rm", f"cairn://{BUCKET}/first")
    assert converted(coded)["stored_bytes"] == stored
    coded.cli("verify", f"cairn://{BUCKET}/second", tmp_path / "file")


def test_a_key_that_is_limited_to_a_bucket_writes_copies_that_servers_can_check(coded, tmp_path):
    body, key = mixed(2 * MIB, "limited"), tmp_path / "key"
    (tmp_path / "file").write_bytes(body)
    coded.cli("admin", "key", "create", "limited", "--grant", f"{BUCKET}=read,write,list", "--out", key)
    before = converted(coded)["stored_bytes"]
    coded.cli("admin", "rebalance", "pause")
    coded.cli("put", "--key-file", key, tmp_path / "file", f"cairn://{BUCKET}/limited")
    assert record(coded, "code", "admin", "code", "status")["stored_bytes"] - before >= 3 * len(body)
    coded.cli("admin", "rebalance", "resume")
    assert coded.cli("cat", "--key-file", key, f"cairn://{BUCKET}/limited").stdout == body


def test_readers_that_stall_do_not_hold_a_stripe_each(coded):
    def memory_mib():
        status = Path(f"/proc/{coded.pids[0]}/status").read_text()
        return int(status.partition("VmRSS:")[2].split()[0]) >> 10

    s3, body = coded.boto3(), random.Random(SEED).randbytes(24 * MIB)
    s3.put_object(Bucket=BUCKET, Key="stalled", Body=body)
    converted(coded)
    url = urllib.parse.urlparse(s3.generate_presigned_url("get_object", Params={"Bucket": BUCKET, "Key": "stalled"}))
    before = memory_mib()
    with contextlib.ExitStack() as readers:
        for _ in range(200):
            reader = readers.enter_context(socket.create_connection((url.hostname, url.port), 60))
            reader.sendall(f"GET {url.path}?{url.query} HTTP/1.1\r\nHost: {url.netloc}\r\n\r\n".encode())
            assert reader.recv(12) == b"HTTP/1.1 200"
        assert s3.get_object(Bucket=BUCKET, Key="stalled")["Body"].read() == body
        assert memory_mib() - before < 2.5 * 200


def test_reads_stop_asking_a_node_that_hangs(base):
    cluster = Cluster(base / "hanging", "--nodes", "3", "--disks", "2", settings=CODED)

    def hedges():
        lines = cluster.curl("-f", f"{cluster.api}/metrics").stdout.decode().splitlines()
        return sum(float(line.split()[1]) for line in lines if line.startswith("cairn_client_hedged_reads_total "))

    try:
        cluster.cli("mb", BUCKET)
        s3, body = cluster.boto3(), random.Random(SEED).randbytes(64 * MIB)
        s3.put_object(Bucket=BUCKET, Key="file", Body=body)
        converted(cluster)
        cluster._script("kill", "node-3", "STOP")
        for start in range(0, len(body), MIB // 4):
            found = s3.get_object(Bucket=BUCKET, Key="file", Range=f"bytes={start}-{start + 99}")["Body"].read()
            assert found == body[start : start + 100]
        # A third of the 256 reads is of its fragments.
        assert hedges() < 55
    finally:
        cluster._script("kill", "node-3", "CONT")
        cluster.close()


def test_ranges_copies_and_forks_are_right_with_and_without_a_machine(coded):
    s3, bodies = coded.boto3(), {}
    for kind, options in KINDS.items():
        bodies[f"{kind}/small"] = mixed(40_000, f"{kind} small")
        bodies[f"{kind}/whole"] = mixed(3 * MIB + 17, kind)
        for key in (f"{kind}/small", f"{kind}/whole"):
            s3.put_object(Bucket=BUCKET, Key=key, Body=bodies[key], **options)
        parts = [mixed(5 * MIB + 1, f"{kind} 1"), mixed(MIB - 5, f"{kind} 2")]
        put_in_parts(s3, f"{kind}/parts", parts, **options)
        s3.copy_object(Bucket=BUCKET, Key=f"{kind}/copy", CopySource=f"{BUCKET}/{kind}/parts", **options)
        bodies[f"{kind}/parts"] = bodies[f"{kind}/copy"] = b"".join(parts)
    coded.cli("fork", BUCKET, "forked")
    for lost in (None, "node-3"):
        if lost:
            coded._script("kill", lost, "KILL")
        for key, body in bodies.items():
            check_ranges(s3, key, body)
            assert coded.curl("-f", "-r", "30000-", f"{coded.api}/v1/objects/{BUCKET}/{key}").stdout == body[30_000:]
        for way in ("always", "never"):
            found = coded.cli("cat", "--endpoint", coded.api, f"--direct={way}", "cairn://forked/plain/parts").stdout
            assert found == bodies["plain/parts"], way


def test_fragments_are_found_on_nodes_that_stood_in(base, tmp_path):
    cluster = Cluster(base / "stand-in", "--nodes", "4", "--disks", "2", settings=CODED)
    try:
        cluster.cli("mb", BUCKET)
        cluster._script("kill", "node-4", "KILL")
        (tmp_path / "file").write_bytes(random.Random(SEED).randbytes(12 * MIB))
        cluster.cli("put", tmp_path / "file", f"cairn://{BUCKET}/file")
        for node in ("node-1", "node-2", "node-3"):
            assert record(cluster, "what_if", "where", f"cairn://{BUCKET}/file", "--what-if", f"lose:{node}")["readable"]
    finally:
        cluster.close()


def test_it_is_an_alarm_if_three_machines_do_not_survive_one(base):
    cluster = Cluster(base / "unequal", "--nodes", "1", "--disks", "6", settings=CODED)
    try:
        for _ in range(2):
            cluster._script("add", "node", "--disks", "1")

        def is_told():
            return b"do not survive the loss of a node" in cluster.cli("admin", "status", check=False).stdout

        eventually(is_told, 60)
        cluster.cli("admin", "code", "set", "auto")
        eventually(lambda: not is_told(), 60)
    finally:
        cluster.close()
