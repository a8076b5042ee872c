"""The audit log in a file, in a journal of the test's own and in a bucket: no change is missing, lost requests are counted, no secret is in it."""

import contextlib
import itertools
import json
import os
import re
import socket
import subprocess
import tempfile
import threading
import urllib.parse

import boto3
import pytest
import requests
from botocore.exceptions import BotoCoreError, ClientError
from conftest import Cluster, eventually

FILE = 'audit-log = "file:audit.log"\n'
FAILURES = "cairn_master_audit_log_failures_total"
LOST = 'cairn_master_audit_log_lost_total{kind="request"}'


@pytest.fixture
def start(base):
    """Starts a cluster with some settings. A new one is ready sooner than one that starts again."""
    with contextlib.ExitStack() as stack:
        yield lambda settings, nodes=1: stack.enter_context(contextlib.closing(Cluster(base / "audit-log", "--nodes", str(nodes), settings=settings)))


def lines_of(path):
    """The whole lines of a file that is being written."""
    return [json.loads(line) for line in path.read_bytes().split(b"\n")[:-1]] if path.exists() else []


def having(lines, **fields):
    return [line for line in lines if fields.items() <= line.items()]


def assert_complete(lines):
    """Every change up to the last is there, and one that is there twice is the same."""
    changes = {}
    for line in having(lines, kind="change"):
        assert changes.setdefault(line["sequence"], line) == line
    assert changes and sorted(changes) == list(range(1, len(changes) + 1))


def own_log(cluster):
    return (cluster.folder / "node-1/log").read_text()


def make_buckets_and_crash(cluster, prefix):
    """Kills the first node while buckets are being created. Returns the names of those that exist."""
    s3, made, done = cluster.boto3(), [], threading.Event()

    def create():
        for number in itertools.takewhile(lambda _: not done.is_set(), itertools.count()):
            with contextlib.suppress(BotoCoreError, ClientError):
                s3.create_bucket(Bucket=f"{prefix}-{number}")
                made.append(f"{prefix}-{number}")

    thread = threading.Thread(target=create)
    thread.start()
    try:
        eventually(lambda: len(made) >= 10)
        cluster._script("kill", "node-1", "KILL")
    finally:
        done.set()
    with open(cluster.folder / "node-1/audit.log", "ab") as file:
        file.write(b'{"time":"20')
    cluster._script("start", "node-1")
    thread.join()
    existing = {bucket["Name"] for bucket in s3.list_buckets()["Buckets"] if bucket["Name"].startswith(prefix)}
    assert existing >= set(made)
    return existing


def created(path, prefix):
    return {line["target"] for line in having(lines_of(path), kind="change", action="CreateBucket") if line["target"].startswith(prefix)}


def test_a_crash_loses_no_change(start):
    server = start(FILE)
    path = server.folder / "node-1/audit.log"
    existing = make_buckets_and_crash(server, "crash")
    eventually(lambda: created(path, "crash") == existing, 20)
    assert_complete(lines_of(path))
    assert [line["kind"] for line in lines_of(path) if line["kind"] in ("started", "stopped")] == ["started", "started"]
    assert path.stat().st_mode & 0o777 == 0o600


def test_no_change_after_a_restore_is_taken_for_one_that_was_lost(start):
    server = start(FILE)
    data, backup = server.folder / "node-1", server.folder / "backup"
    server.cli("admin", "backup", backup)
    made = json.loads(server.cli("--json", "admin", "key", "create", "newer", "--admin").stdout.splitlines()[0])
    for name in ("lost-1", "lost-2"):
        server.cli("mb", name)
    server._script("kill", "node-1", "TERM")
    known = (data / "admin.key").read_text()
    (data / "admin.key").write_text(f"{made['access_key']}\n{made['secret_key']}\n")
    (data / "master").rename(server.folder / "old-master")
    restored = server.run(os.environ["CAIRN_BIN"], "master", "restore", "--data", data, backup)
    assert b"Take away again" in restored.stdout and (data / "admin.key").read_text() == known
    server._script("start", "node-1")
    for name in ("new-1", "new-2"):
        server.cli("mb", name)
    eventually(lambda: created(data / "audit.log", "new") == {"new-1", "new-2"}, 20)
    ids = [line["id"] for line in having(lines_of(data / "audit.log"), kind="change")]
    assert len(ids) == len(set(ids))


def test_a_line_says_who_did_what_and_no_secret(start):
    server = start(FILE)
    path, s3 = server.folder / "node-1/audit.log", server.boto3()
    s3.create_bucket(Bucket="who")
    key = 'a\n{"kind":"change"}'
    s3.put_object(Bucket="who", Key=key, Body=b"the bytes of a file")
    url = s3.generate_presigned_url("get_object", {"Bucket": "who", "Key": key})
    server.urlopen(url).read()
    with pytest.raises(OSError, match="403"):
        server.urlopen(f"{server.s3}/who/private")
    made = json.loads(server.cli("--json", "admin", "key", "create", "audited").stdout.splitlines()[0])
    sts = boto3.client("sts", "us-east-1", endpoint_url=server.s3, aws_access_key_id=server.access, aws_secret_access_key=server.secret)
    temporary = sts.get_session_token()["Credentials"]
    reader = json.loads(server.cli("--json", "admin", "key", "create", "reader", "--grant", "who=read").stdout.splitlines()[0])
    checks = {"checks": [{"action": "s3:PutObject", "bucket": "who", "key": "asked"}]}
    assert requests.post(f"{server.api}/v1/access", json=checks, auth=(reader["access_key"], reader["secret_key"])).json() == {"allowed": [False]}
    join_token = server.cli("admin", "join-token", "create").stdout.decode().strip()
    server._script("kill", "node-1", "TERM")

    lines = lines_of(path)
    assert lines[-1]["kind"] == "stopped"
    assert json.loads((path.parent / "audit-log.cursor").read_text())["sequence"] == having(lines, kind="change")[-1]["sequence"]
    [change] = having(lines, kind="change", action="CreateBucket", target="who")
    assert (change["node"], change["account"], change["access_key"], change["address"]) == ("node-1", 1, server.access, "127.0.0.1")
    served = having(lines, kind="request", target=f"who/{key}", access_key=server.access, outcome="ok")
    assert [line["action"] for line in served] == ["PutObject", "GetObject"]
    assert not having(lines, target="who/asked")
    assert having(lines, kind="request", target="who/private", principal="anonymous", outcome="Denied")
    [signature] = urllib.parse.parse_qs(urllib.parse.urlsplit(url).query)["Signature"]
    secrets = [server.secret, made["secret_key"], temporary["SecretAccessKey"], temporary["SessionToken"], join_token, signature]
    everything = path.read_text() + own_log(server)
    assert not [secret for secret in secrets if secret in everything or urllib.parse.quote(secret, safe="") in everything]
    assert "the bytes of a file" not in everything


def test_comparing_a_large_file_counts_as_a_read_and_a_small_one_does_not(start, tmp_path):
    server = start(FILE)
    server.cli("mb", "compared")
    for name, length in [("large", 32 << 20), ("small", 1 << 20)]:
        (tmp_path / name).write_bytes(os.urandom(length))
    for _ in range(2):
        server.cli("sync", tmp_path, "cairn://compared")
    server._script("kill", "node-1", "TERM")
    requested = having(lines_of(server.folder / "node-1/audit.log"), kind="request", outcome="ok")
    after_upload = list(itertools.dropwhile(lambda line: (line["action"], line["target"]) != ("PutObject", "compared/large"), requested))
    assert [line["target"] for line in having(after_upload, action="GetObject")] == ["compared/large"]


def delete(s3, bucket, count):
    """One request that makes `count` records."""
    s3.delete_objects(Bucket=bucket, Delete={"Objects": [{"Key": f"k{number}"} for number in range(count)], "Quiet": True})


def test_files_are_bounded(start, tmp_path):
    server = start(f'audit-log = "file:{tmp_path}/a"\naudit-log-file-size = "64K"\naudit-log-files = 3\n')
    s3 = server.boto3()
    s3.create_bucket(Bucket="rotated")
    delete(s3, "rotated", 1000)
    eventually(lambda: server.metric("cairn_master_audit_log_lines_total") > 1000, 20)
    assert sorted(file.name for file in tmp_path.iterdir()) == ["a", "a.1", "a.2"]
    assert all(file.stat().st_size <= 64 << 10 and file.stat().st_mode & 0o777 == 0o600 for file in tmp_path.iterdir())
    kept = [line["target"] for name in ["a.2", "a.1", "a"] for line in having(lines_of(tmp_path / name), kind="request")]
    assert len(kept) > 300 and kept == [f"rotated/k{number}" for number in range(1000 - len(kept), 1000)]


def test_a_journal_that_is_down_costs_requests_which_are_counted_and_no_change(start):
    # The path of a socket must be short.
    with tempfile.TemporaryDirectory(dir="/tmp") as folder, socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as journal:
        server = start(f'audit-log = "journald:{folder}/socket"\n')
        eventually(lambda: server.metric(FAILURES) > 0, 20)
        eventually(lambda: "on node-1, the audit log cannot be written" in server.alarms(), 20)
        assert "the audit log cannot be written" in own_log(server)
        s3, asked = server.boto3(), 17_000
        s3.create_bucket(Bucket="flood")
        for _ in range(asked // 1000):
            delete(s3, "flood", 1000)
        s3.create_bucket(Bucket="after-the-flood")

        journal.bind(f"{folder}/socket")
        journal.settimeout(20)
        lines, written, lost, has_last_change = [], 0, 0, False
        while written + lost < asked or not has_last_change:
            entry = dict(field.split(b"=", 1) for field in journal.recv(1 << 16).splitlines())
            assert entry[b"SYSLOG_IDENTIFIER"] == b"cairn-audit"
            lines.append(line := json.loads(entry[b"MESSAGE"]))
            written, lost = written + (line["kind"] == "request"), lost + line.get("count", 0)
            has_last_change |= line.get("target") == "after-the-flood"
        assert 0 < lost == asked - written == server.metric(LOST)
        eventually(lambda: "audit log" not in server.alarms(), 20)
        server._script("kill", "node-1", "TERM")
    assert_complete(lines)


def allow_the_log(s3):
    statement = {
        "Effect": "Allow",
        "Principal": {"Service": "logging.s3.amazonaws.com"},
        "Action": "s3:PutObject",
        "Resource": "arn:aws:s3:::trail/audit/*",
        "Condition": {"ArnLike": {"aws:SourceArn": "arn:aws:cairn:::audit-log"}},
    }
    s3.put_bucket_policy(Bucket="trail", Policy=json.dumps({"Version": "2012-10-17", "Statement": [statement]}))


def keys_of_the_log(s3):
    return [found["Key"] for found in s3.list_objects_v2(Bucket="trail").get("Contents", [])]


def assert_is_refused(server):
    """An attempt that begins from now on fails."""
    failures = server.metric(FAILURES)
    eventually(lambda: server.metric(FAILURES) > failures + 1, 30)
    assert not keys_of_the_log(server.boto3())


@pytest.mark.parametrize("account", [1, 2])
def test_no_bucket_gets_the_log_without_its_policy_or_in_another_account(start, account):
    server = start(f'audit-log = "bucket:trail/audit"\naudit-log-account = {account}\n')
    server.cli("mb", "trail")
    if account == 2:
        allow_the_log(server.boto3())
    assert_is_refused(server)
    assert f"cannot store in trail, which must exist, belong to account {account}" in own_log(server)


@pytest.fixture
def trail(start):
    """A server that has begun to store its log in a bucket, which was made after its start."""
    server = start('audit-log = "bucket:trail/audit"\n')
    server.cli("mb", "trail")
    server.cli("bucket", "set", "trail", "--encrypt", "true")
    s3 = server.boto3()
    allow_the_log(s3)
    eventually(lambda: keys_of_the_log(s3), 20)
    return server


def test_a_bucket_takes_the_log_once_its_policy_allows_it(trail):
    s3 = trail.boto3()
    key = keys_of_the_log(s3)[0]
    assert re.fullmatch(r"audit/[-\d]{10}/[-.\d]{12}Z-node-1-[0-9a-f]{16}\.jsonl", key)
    found = s3.get_object(Bucket="trail", Key=key)
    assert (found["ServerSideEncryption"], json.loads(found["Body"].read().splitlines()[0])["kind"]) == ("AES256", "started")


def test_the_last_lines_reach_a_bucket_and_none_is_about_the_log_itself(trail):
    s3 = trail.boto3()
    s3.create_bucket(Bucket="last-words")
    trail.restart("node-1", settings="")
    lines = [json.loads(line) for key in keys_of_the_log(s3) for line in s3.get_object(Bucket="trail", Key=key)["Body"].read().splitlines()]
    assert_complete(lines)
    assert having(lines, kind="change", target="last-words") and lines[-1]["kind"] == "stopped"
    assert not [line for line in lines if line.get("target", "").startswith("trail/audit/")], "it logs its own writes"


def test_a_full_disk_delays_the_log_and_tears_no_line(start, tmp_path):
    subprocess.run(["mount", "-t", "tmpfs", "-o", "size=1m", "tmpfs", tmp_path], check=True)
    try:
        path = tmp_path / "audit.log"
        server = start(f'audit-log = "file:{path}"\n')
        s3 = server.boto3()
        s3.create_bucket(Bucket="full")
        eventually(lambda: created(path, "full"), 20)
        with pytest.raises(OSError, match="No space"):
            (tmp_path / "ballast").write_bytes(bytes(1 << 20))
        delete(s3, "full", 100)
        s3.create_bucket(Bucket="full-too")
        eventually(lambda: server.metric(FAILURES) > 0, 20)
        (tmp_path / "ballast").unlink()
        eventually(lambda: created(path, "full-too") and len(having(lines_of(path), kind="request")) >= 100, 20)
        assert_complete(lines_of(path))
        assert len(having(lines_of(path), kind="request")) == 100
    finally:
        subprocess.run(["umount", "--lazy", tmp_path], check=True)


def test_each_of_three_masters_has_every_change_after_a_crash(start):
    cluster = start(FILE + "audit-log-changes-only = true", nodes=3)
    existing = make_buckets_and_crash(cluster, "crash")
    cluster.boto3().put_object(Bucket=min(existing), Key="k", Body=b"1")
    cluster.cli("mb", "crash-over")
    for number in (1, 2, 3):
        path = cluster.folder / f"node-{number}/audit.log"
        eventually(lambda path=path: created(path, "crash") == existing | {"crash-over"}, 30)
        assert_complete(lines_of(path))
        assert not having(lines_of(path), kind="request")
