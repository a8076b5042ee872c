"""Transfers of the command line that go through a gateway in pieces, while requests and answers are lost."""

import collections
import contextlib
import http.client
import http.server
import json
import os
import signal
import subprocess
import threading
import urllib.parse

import pytest
from conftest import TOP, Cluster, eventually

PIECE = 16 << 20
DATA = os.urandom(2 * PIECE + 5)


@pytest.fixture(scope="module")
def cluster(base):
    cluster = Cluster(base / "pieces", "--nodes", "1")
    yield cluster
    cluster.close()


@pytest.fixture
def bucket(bucket, cluster):
    """Only a gateway can store into it, and each commit leaves a version."""
    cluster.cli("bucket", "set", bucket, "--encrypt", "true")
    cluster.boto3().put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    return bucket


@contextlib.contextmanager
def faulty_endpoint(cluster, faults):
    """The URL of a proxy. `faults`: for each method, what becomes of its first requests: a status, "no request", "no answer" or None.

    Or of their answers: "half" of the body; "unframed half", without its length; "whole file", whatever the range; "other version"; a proxy's "page".
    """
    left = collections.defaultdict(list, {method: list(theirs) for method, theirs in faults.items()})

    class Faulty(http.server.BaseHTTPRequestHandler):
        def forward(self):
            body = self.rfile.read(int(self.headers.get("content-length", 0)))
            fault = left[self.command].pop(0) if left[self.command] else None
            status, headers, answered = fault, [("Content-Length", "0")], b""
            if fault == "whole file":
                del self.headers["range"]
            if fault != "no request" and not isinstance(fault, int):
                with contextlib.closing(http.client.HTTPConnection(urllib.parse.urlsplit(cluster.api).netloc)) as gateway:
                    gateway.request(self.command, self.path, body, dict(self.headers))
                    answer = gateway.getresponse()
                    status, headers, answered = answer.status, answer.getheaders(), answer.read()
            if fault in ("half", "unframed half"):
                answered = answered[: len(answered) // 2]
                headers = [(name, value) for name, value in headers if fault == "half" or name.lower() != "content-length"]
            if fault == "other version":
                headers = [(name, '"other"' if name.lower() == "etag" else value) for name, value in headers]
            if fault == "page":
                status, headers, answered = 200, [("Content-Length", "7")], b"sign in"
            if fault not in ("no request", "no answer"):
                self.send_response_only(status)
                for name, value in headers:
                    self.send_header(name, value)
                self.end_headers()
                self.wfile.write(answered)

        do_GET = do_POST = do_PATCH = do_HEAD = do_DELETE = forward

    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Faulty) as proxy:
        threading.Thread(target=proxy.serve_forever, daemon=True).start()
        try:
            yield f"http://127.0.0.1:{proxy.server_port}"
        finally:
            proxy.shutdown()
    assert not any(left.values()), "some faults were never met"


def assert_stored_once(cluster, bucket, data, key="dump"):
    s3 = cluster.boto3()
    stored = s3.get_object(Bucket=bucket, Key=key)
    assert stored["ServerSideEncryption"] == "AES256"
    is_same = stored["Body"].read() == data
    assert is_same
    assert len(s3.list_object_versions(Bucket=bucket, Prefix=key)["Versions"]) == 1


def open_uploads(cluster, bucket):
    return [line for line in cluster.cli("uploads", "ls", bucket).stdout.splitlines() if b"dump" in line]


@pytest.mark.parametrize(
    ("length", "faults"),
    [
        (0, {"PATCH": ["no request"]}),
        (5, {"PATCH": [408, 460]}),
        (PIECE, {"PATCH": [None, "no request", "no answer"]}),
        (len(DATA), {"PATCH": ["no answer", 503, None, "no answer"], "HEAD": ["no request"]}),
    ],
)
def test_a_stream_outlasts_a_gateway_that_is_gone_for_a_while(cluster, bucket, length, faults):
    with faulty_endpoint(cluster, faults) as endpoint:
        cluster.cli("--endpoint", endpoint, "put", "-", f"cairn://{bucket}/dump", stdin=None, input=DATA[:length])
    assert_stored_once(cluster, bucket, DATA[:length])


def test_so_do_a_file_and_a_copy(cluster, bucket, tmp_path, monkeypatch):
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    (tmp_path / "file").write_bytes(DATA[: PIECE + 5])
    cluster.cli("mb", "plain")
    cluster.cli("put", tmp_path / "file", "cairn://plain/file")
    for command in (["put", tmp_path / "file", f"cairn://{bucket}/file"], ["cp", "cairn://plain/file", f"cairn://{bucket}/dump"]):
        with faulty_endpoint(cluster, {"PATCH": ["no answer", "no answer"]}) as endpoint:
            cluster.cli("--endpoint", endpoint, *command)
    for key in ("file", "dump"):
        assert_stored_once(cluster, bucket, DATA[: PIECE + 5], key)


@pytest.mark.parametrize(
    ("encrypts", "faults", "code"),
    [
        ("false", ["half", 502, "no request", None], 0),
        ("true", ["unframed half", "half", None], 0),
        ("true", ["half", "whole file"], 3),
        ("false", ["half", 500], 3),
        ("true", ["half", "other version"], 6),
        ("true", ["page"], 3),
    ],
)
def test_a_download_continues_where_its_answer_broke_off(cluster, bucket, tmp_path, encrypts, faults, code):
    cluster.cli("bucket", "set", bucket, "--encrypt", encrypts)
    data, file = DATA[: 3 << 20], tmp_path / "dump"
    cluster.boto3().put_object(Bucket=bucket, Key="dump", Body=data)
    with faulty_endpoint(cluster, {"GET": faults}) as endpoint:
        done = cluster.cli("--endpoint", endpoint, "--direct", "never", "get", f"cairn://{bucket}/dump", file, check=False)
    assert done.returncode == code, done.stderr
    is_right = file.read_bytes() == data if code == 0 else not file.exists()
    assert is_right


def test_a_refused_piece_is_not_repeated_and_leaves_no_upload(cluster, bucket):
    with faulty_endpoint(cluster, {"PATCH": [None, 403]}) as endpoint:
        done = cluster.cli("--endpoint", endpoint, "put", "-", f"cairn://{bucket}/dump", stdin=None, input=DATA, check=False)
    assert done.returncode == 4
    assert not open_uploads(cluster, bucket)


def test_a_success_that_confirms_nothing_is_a_failure(cluster, bucket):
    with faulty_endpoint(cluster, {"PATCH": [204]}) as endpoint:
        done = cluster.cli("--endpoint", endpoint, "put", "-", f"cairn://{bucket}/dump", stdin=None, input=b"lost", check=False)
    assert done.returncode == 1


@pytest.mark.parametrize(("faults", "code"), [({"POST": ["no request"]}, 3), ({}, 6)])
def test_nothing_is_read_for_an_upload_that_cannot_begin(cluster, bucket, tmp_path, faults, code):
    cluster.boto3().put_object(Bucket=bucket, Key="dump")
    (tmp_path / "input").write_text("only here")
    with faulty_endpoint(cluster, faults) as endpoint, (tmp_path / "input").open("rb") as source:
        done = cluster.cli("--endpoint", endpoint, "put", "--no-clobber", "-", f"cairn://{bucket}/dump", stdin=source, check=False)
        assert done.returncode == code
        assert source.read() == b"only here"
    assert (b"it exists already" in b" ".join(done.stderr.split())) == (code == 6)


@pytest.mark.parametrize("source", ["-", "file"])
def test_pieces_that_are_left_are_mentioned(cluster, bucket, tmp_path, monkeypatch, source):
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    (tmp_path / "file").write_bytes(DATA)
    faults = {"PATCH": [507], "DELETE": [403] if source == "-" else []}
    with faulty_endpoint(cluster, faults) as endpoint, (tmp_path / "file").open("rb") as file:
        done = cluster.cli("--endpoint", endpoint, "put", source, f"cairn://{bucket}/dump", stdin=file, cwd=tmp_path, check=False)
    assert done.returncode == 10
    assert f"cairn uploads ls {bucket}" in " ".join(done.stderr.decode().split())


def test_a_policy_that_demands_a_condition_takes_a_stream_with_one(cluster, bucket):
    unconditional = {"Null": {"s3:if-none-match": "true"}}
    deny = {"Effect": "Deny", "Principal": "*", "Action": "s3:PutObject", "Resource": f"arn:aws:s3:::{bucket}/*", "Condition": unconditional}
    cluster.boto3().put_bucket_policy(Bucket=bucket, Policy=json.dumps({"Version": "2012-10-17", "Statement": [deny]}))
    assert cluster.cli("put", "-", f"cairn://{bucket}/dump", check=False).returncode == 4
    with faulty_endpoint(cluster, {"PATCH": [None, None, "no answer"]}) as endpoint:
        put = ["--endpoint", endpoint, "put", "--no-clobber", "--progress", "json", "-", f"cairn://{bucket}/dump"]
        done = cluster.cli(*put, stdin=None, input=DATA)
    assert f'"bytes":{len(DATA)}' in done.stderr.decode()
    assert_stored_once(cluster, bucket, DATA)


@pytest.mark.parametrize(("how", "code"), [(signal.SIGINT, 130), (signal.SIGTERM, -signal.SIGTERM), (signal.SIGHUP, -signal.SIGHUP)])
def test_an_interrupted_stream_leaves_no_upload(cluster, bucket, how, code):
    command = ["env", "--default-signal", TOP / "scripts/cluster", "cli", cluster.folder, "put", "-", f"cairn://{bucket}/dump"]
    with subprocess.Popen(command, stdin=subprocess.PIPE) as put:
        # More than a pipe holds, so the upload has begun when this returns.
        put.stdin.write(bytes(1 << 20))
        put.stdin.flush()
        assert open_uploads(cluster, bucket)
        put.send_signal(how)
        assert put.wait() == code
    eventually(lambda: not open_uploads(cluster, bucket), seconds=10)


@pytest.mark.parametrize("encrypts", ["true", "false"])
@pytest.mark.parametrize("how", [signal.SIGINT, signal.SIGTERM])
def test_a_pipeline_that_is_interrupted_replaces_no_file(cluster, bucket, how, encrypts):
    cluster.cli("bucket", "set", bucket, "--encrypt", encrypts)
    cluster.cli("put", "-", f"cairn://{bucket}/dump", stdin=None, input=b"whole")
    command = [TOP / "scripts/cluster", "cli", cluster.folder, "put", "-", f"cairn://{bucket}/dump"]
    for _ in range(3):
        with subprocess.Popen(command, stdin=subprocess.PIPE) as put:
            put.stdin.write(bytes(1 << 20))
            put.stdin.flush()
            # So that the signal and the end of its input are both there when it goes on.
            put.send_signal(signal.SIGSTOP)
            os.waitid(os.P_PID, put.pid, os.WSTOPPED)
            put.send_signal(how)
            put.stdin.close()
            put.send_signal(signal.SIGCONT)
        assert put.returncode in (130, -how)
    assert cluster.cli("cat", f"cairn://{bucket}/dump").stdout == b"whole"


def test_a_stream_under_nohup_outlasts_its_terminal(cluster, bucket):
    command = ["nohup", TOP / "scripts/cluster", "cli", cluster.folder, "put", "-", f"cairn://{bucket}/dump"]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.DEVNULL) as put:
        put.stdin.write(DATA[: 1 << 20])
        put.stdin.flush()
        put.send_signal(signal.SIGHUP)
        put.communicate(DATA[1 << 20 :])
    assert put.returncode == 0
    assert_stored_once(cluster, bucket, DATA)


def test_a_stream_outlasts_a_node_that_is_killed(cluster, bucket):
    command = [TOP / "scripts/cluster", "cli", cluster.folder, "put", "-", f"cairn://{bucket}/dump"]
    with subprocess.Popen(command, stdin=subprocess.PIPE) as put:
        put.stdin.write(DATA[: PIECE + (1 << 20)])
        put.stdin.flush()
        cluster._script("kill", "node-1", "KILL")
        cluster._script("start", "node-1")
        put.communicate(DATA[PIECE + (1 << 20) :])
    assert put.returncode == 0
    assert_stored_once(cluster, bucket, DATA)


def test_a_gateway_that_stays_away_is_given_up(cluster, bucket):
    command = [TOP / "scripts/cluster", "cli", cluster.folder, "put", "-", f"cairn://{bucket}/dump"]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stderr=subprocess.PIPE) as put:
        put.stdin.write(bytes(1 << 20))
        put.stdin.flush()
        cluster._script("kill", "node-1", "KILL")
        try:
            told = b" ".join(put.communicate(timeout=120)[1].split())
        finally:
            put.kill()
            cluster._script("start", "node-1")
    assert put.returncode == 3
    assert b"may be stored all the same" in told
    assert b"cairn uploads abort" in told
    assert "Contents" not in cluster.boto3().list_objects_v2(Bucket=bucket)
