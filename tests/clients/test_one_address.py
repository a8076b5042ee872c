"""The command line through one address: nginx at its defaults, below a path, in front of two gateways; Caddy; a company's proxy."""

import collections
import contextlib
import http.server
import io
import itertools
import json
import os
import socket
import socketserver
import subprocess
import threading
import time
import urllib.request

import pytest
from conftest import TOP, Cluster, eventually
from laptop import PROGRAM, Laptop, free_port, serving

NGINX = """
daemon off; pid nginx.pid; error_log stderr; user root; events {{}}
http {{
    log_format sizes '$uri $status $request_length'; access_log access.log sizes;
    client_body_temp_path body; proxy_temp_path proxy;
    upstream gateways {{ {servers} }}
    server {{
        listen 127.0.0.1:{port};
        location /store/ {{ proxy_pass http://gateways/; proxy_set_header X-Forwarded-For 203.0.113.9; }}
    }}
}}
"""


@pytest.fixture(scope="module")
def behind(base):
    cluster = Cluster(base / "behind", "--nodes", "3", "--replicas", "3", settings='trusted-proxy = ["127.0.0.1"]')
    yield cluster
    cluster.close()


@pytest.fixture(scope="module")
def laptop(behind, tmp_path_factory):
    folder = tmp_path_factory.mktemp("laptop")
    port = free_port()
    gateways = [json.loads(ready.read_text())["api"].removeprefix("http://") for ready in sorted(behind.folder.glob("*/ready"))]
    (folder / "nginx.conf").write_text(NGINX.format(port=port, servers=" ".join(f"server {at};" for at in gateways[:2])))
    with serving(port, "/usr/sbin/nginx", "-p", folder, "-c", folder / "nginx.conf"):
        laptop = Laptop(folder, f"http://127.0.0.1:{port}/store")
        laptop.log_in(behind)
        laptop.run("mb", "box")
        yield laptop


def test_a_key_that_may_not_read_does_not_send_again_what_the_proxy_had_cut(laptop, behind, tmp_path):
    tree, key = tmp_path / "tree", tmp_path / "key"
    tree.mkdir()
    (tree / "file").write_bytes(os.urandom(24 << 20))
    behind.cli("mb", "backups")
    behind.cli("admin", "key", "create", "backup", "--grant", "backups=write,list", "--out", key)
    for sent in (1, 0):
        told = laptop.relayed("--json", "--key-file", key, "sync", tree, "cairn://backups").stdout
        assert json.loads(told.splitlines()[-1])["done"] == sent


def test_login_saves_nothing_that_does_not_work(laptop, behind):
    config = laptop.folder / ".config/cairn/config.toml"
    before = config.read_text()
    laptop.run("login", laptop.url, stdin=f"{behind.access}\nwrong-secret\n".encode(), code=4)
    key = f"{behind.access}\n{behind.secret}\n".encode()
    assert b"not the HTTP API" in laptop.run("login", "--profile", "other", laptop.url + "-typo", stdin=key, code=3).stderr
    laptop.run("login", "--profile", "other", behind.s3, stdin=key, code=3)
    assert config.read_text() == before


def test_large_files_pass_the_limit_once_and_only_what_is_missing_is_sent(laptop, tmp_path):
    file, data = tmp_path / "large", os.urandom(24 << 20)
    file.write_bytes(data)
    assert len(data) < laptop.sent_by("--direct", "never", "put", file, "cairn://box/large") < 1.05 * len(data)
    assert laptop.relayed("cat", "box/large").stdout == data
    assert laptop.sent_by("--direct", "never", "put", file, "cairn://box/again") < 1 << 20
    file.write_bytes(data[: 12 << 20] + b"new" + data[12 << 20 :])
    assert laptop.sent_by("--direct", "never", "put", file, "cairn://box/large") < 9 << 20
    laptop.relayed("verify", "box/large", file)


def test_what_was_stored_directly_is_found_through_the_proxy(laptop, tmp_path):
    (tmp_path / "file").write_bytes(os.urandom(12 << 20))
    assert laptop.sent_by("put", tmp_path / "file", "cairn://box/direct") == 0
    assert laptop.sent_by("--direct", "never", "put", tmp_path / "file", "cairn://box/relayed") < 1 << 20


def test_sync_finds_files_the_same_that_were_cut_for_the_proxy(laptop, tmp_path):
    (tmp_path / "up").mkdir()
    (tmp_path / "up/file").write_bytes(os.urandom(8 << 20))
    laptop.relayed("sync", tmp_path / "up", "cairn://box/tree")
    summary = json.loads(laptop.relayed("--json", "sync", tmp_path / "up", "cairn://box/tree").stdout.splitlines()[-1])
    assert (summary["done"], summary["skipped"]) == (0, 1)
    laptop.relayed("sync", "cairn://box/tree", tmp_path / "down")
    assert (tmp_path / "down/file").read_bytes() == (tmp_path / "up/file").read_bytes()


def test_administration_history_and_links(laptop, tmp_path):
    laptop.relayed("pipe", "cairn://box/note.txt", stdin=b"hello")
    laptop.run("rm", "box/note.txt")
    laptop.run("undo", "box/note.txt")
    with urllib.request.urlopen(laptop.run("presign", "box/note.txt", "--filename", "a b.txt").stdout.decode().strip()) as answer:
        assert (answer.read(), answer.headers["content-disposition"]) == (b"hello", 'attachment; filename="a b.txt"')
    for verb in (["doctor"], ["admin", "status"], ["admin", "node", "ls"], ["admin", "backup", tmp_path / "backup"]):
        laptop.run(*verb)


def test_a_key_has_its_own_rights_and_policies_see_its_address(laptop, behind, tmp_path):
    laptop.run("mb", "guarded")
    made = json.loads(laptop.run("--json", "admin", "key", "create", "app", "--grant", "guarded=read,write,list").stdout.splitlines()[0])
    app = Laptop(tmp_path, laptop.url)
    app.run("login", app.url, stdin=f"{made['access_key']}\n{made['secret_key']}\n".encode())
    app.relayed("pipe", "cairn://guarded/a", stdin=os.urandom(3 << 20))
    app.run("ls", "box", code=4)
    app.run("admin", "key", "ls", code=4)
    for network, code in [("198.51.100.0/24", 0), ("203.0.113.0/24", 4)]:
        deny = {"Effect": "Deny", "Principal": "*", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::guarded/*"}
        policy = {"Version": "2012-10-17", "Statement": [{**deny, "Condition": {"IpAddress": {"aws:SourceIp": network}}}]}
        behind.boto3().put_bucket_policy(Bucket="guarded", Policy=json.dumps(policy))
        app.relayed("cat", "guarded/a", code=code)


def test_encrypted_files_of_any_size_pass_the_limit_and_are_those_of_s3(laptop, behind, tmp_path):
    laptop.run("mb", "sealed")
    laptop.run("bucket", "set", "sealed", "--encrypt", "true")
    (tmp_path / "up/empty").mkdir(parents=True)
    files = {"none": b"", "small": b"secret", "large": os.urandom(5 << 20)}
    for name, data in files.items():
        (tmp_path / "up" / name).write_bytes(data)
    for done in (4, 0):
        summary = json.loads(laptop.relayed("--json", "sync", tmp_path / "up", "cairn://sealed").stdout.splitlines()[-1])
        assert summary["done"] == done
    laptop.relayed("pipe", "cairn://box/plain", stdin=files["large"])
    laptop.relayed("cp", "cairn://box/plain", "cairn://sealed/copy")
    for name, data in {**files, "copy": files["large"]}.items():
        stored = behind.boto3().get_object(Bucket="sealed", Key=name)
        assert (stored["ServerSideEncryption"], stored["Body"].read()) == ("AES256", data)
    behind.boto3().upload_fileobj(io.BytesIO(files["large"] * 4), "sealed", "parts")
    laptop.relayed("get", "cairn://sealed/parts", tmp_path / "parts")
    assert (tmp_path / "parts").read_bytes() == files["large"] * 4


def test_an_import_needs_no_address_of_s3(laptop, behind):
    old = behind.boto3()
    old.create_bucket(Bucket="old")
    objects = {"a b//c%2F?": b"odd", "large": os.urandom(3 << 20)}
    for key, data in objects.items():
        old.put_object(Bucket="old", Key=key, Body=data, Metadata={"made-by": "ada", "a_b.c": "d e"})
    importing = Laptop(laptop.folder, laptop.url, AWS_ACCESS_KEY_ID=behind.access, AWS_SECRET_ACCESS_KEY=behind.secret)
    assert b"--in-cluster" in importing.run("import", f"{behind.s3}/old", "--to", "new", code=8).stderr
    importing.run("import", f"{behind.s3}/old", "--to", "new", "--in-cluster")
    eventually(lambda: laptop.run("ls", "-r", "new").stdout.count(b"large") == 1, 60)
    for key, data in objects.items():
        copy = old.get_object(Bucket="new", Key=key)
        assert (copy["Body"].read(), copy["Metadata"]) == (data, {"made-by": "ada", "a_b.c": "d e"})


def store_and_read(laptop, bucket):
    data = os.urandom(20 << 20)
    laptop.run("mb", bucket)
    for encrypt in ("false", "true"):
        laptop.run("bucket", "set", bucket, "--encrypt", encrypt)
        laptop.relayed("pipe", f"cairn://{bucket}/a b//{encrypt}%2F", stdin=data)
        assert laptop.relayed("cat", f"{bucket}/a b//{encrypt}%2F").stdout == data
    laptop.run("admin", "status")


def test_caddy_at_its_defaults_passes_plain_and_encrypted_files(behind, tmp_path):
    port = free_port()
    site = f"http://127.0.0.1:{port} {{\n bind 127.0.0.1\n handle_path /store/* {{\n  reverse_proxy {behind.api}\n }}\n}}\n"
    (tmp_path / "Caddyfile").write_text("{\n admin off\n}\n" + site)
    with serving(port, "env", "-i", f"HOME={tmp_path}", "/usr/bin/caddy", "run", "--config", tmp_path / "Caddyfile"):
        laptop = Laptop(tmp_path, f"http://127.0.0.1:{port}/store")
        laptop.log_in(behind)
        store_and_read(laptop, "by-caddy")


@pytest.mark.parametrize("cluster", ["https"], indirect=True)
def test_the_one_address_is_reached_through_https_proxy(cluster, tmp_path):
    port, log = free_port(), tmp_path / "proxy.log"
    (tmp_path / "proxy.conf").write_text(f'Listen 127.0.0.1\nPort {port}\nBasicAuth ada secret\nLogFile "{log}"\nLogLevel Connect\n')
    laptop = Laptop(tmp_path, cluster.api, HTTPS_PROXY=f"http://ada:secret@127.0.0.1:{port}")
    with serving(port, "tinyproxy", "-d", "-c", tmp_path / "proxy.conf"):
        laptop.log_in(cluster)
        store_and_read(laptop, "by-tunnel")
    assert f"CONNECT {cluster.api.removeprefix('https://')}" in log.read_text()
    assert b"secret" not in laptop.run("ls", code=3).stderr
    Laptop(tmp_path, cluster.api, **laptop.variables, NO_PROXY="127.0.0.1,localhost").run("ls", "by-tunnel")


CACHING_NGINX = """
daemon off; pid nginx.pid; error_log stderr; user root; events {{}}
http {{
    access_log off; client_body_temp_path body; proxy_temp_path proxy; proxy_cache_path cache keys_zone=all:1m;
    server {{
        listen 127.0.0.1:{port}; proxy_cache all; proxy_cache_valid 200 10m; add_header X-Cache $upstream_cache_status always;
        location /v1/ {{ proxy_pass {api}; }}
        location / {{ proxy_pass {s3}; proxy_set_header Host $http_host; }}
    }}
}}
"""


def test_a_proxy_with_a_cache_gives_no_private_file_to_others(behind, tmp_path):
    behind.cli("mb", "cached")
    s3 = behind.boto3()
    s3.put_object(Bucket="cached", Key="file", Body=b"private")
    port = free_port()
    (tmp_path / "nginx.conf").write_text(CACHING_NGINX.format(port=port, api=behind.api, s3=behind.s3))
    key = ["-u", f"{behind.access}:{behind.secret}"]
    signed = [*key, "--aws-sigv4", "aws:amz:us-east-1:s3", "-H", "x-amz-content-sha256: UNSIGNED-PAYLOAD"]

    def get(path, *options):
        command = ["curl", "-q", "-si", "--noproxy", "*", *options, f"http://127.0.0.1:{port}{path}"]
        return subprocess.run(command, capture_output=True, check=True).stdout

    with serving(port, "/usr/sbin/nginx", "-p", tmp_path, "-c", tmp_path / "nginx.conf"):
        for path, options in (("/v1/objects/cached/file", key), ("/cached/file", signed)):
            assert get(path, *options).endswith(b"private")
            assert not get(path).endswith(b"private"), path
        link = s3.generate_presigned_url("get_object", {"Bucket": "cached", "Key": "file"}).removeprefix(behind.s3)
        host = ["-H", f"Host: {behind.s3.removeprefix('http://')}"]
        assert get(link, *host).endswith(b"private") and b"X-Cache: HIT" in get(link, *host), "the proxy has a cache"


def test_accidents_during_an_upload_are_named(laptop, behind, tmp_path):
    laptop.run("mb", "upset")
    made = json.loads(laptop.run("--json", "admin", "key", "create", "leaver", "--grant", "upset=read,write,list").stdout.splitlines()[0])
    app = Laptop(tmp_path, laptop.url)
    app.run("login", app.url, stdin=f"{made['access_key']}\n{made['secret_key']}\n".encode())
    accidents = [(["bucket", "set", "upset", "--encrypt", "true"], 6, b"repeat"), (["admin", "key", "rm", made["access_key"]], 4, b"denied")]
    for accident, code, words in accidents:
        command = [PROGRAM, "--direct", "never", "pipe", "cairn://upset/file"]
        with subprocess.Popen(command, env={"HOME": str(tmp_path)}, stdin=subprocess.PIPE, stderr=subprocess.PIPE) as upload:
            upload.stdin.write(os.urandom(12 << 20))
            laptop.run(*accident)
            told = upload.communicate(os.urandom(4 << 20), timeout=120)[1]
        assert upload.returncode == code and words in told and b"proxy" not in told, told


def test_a_download_ends_when_the_masters_lose_their_majority(base, tmp_path):
    cluster = Cluster(base / "outvoted", "--nodes", "3", "--disks", "2")
    try:
        cluster.cli("admin", "code", "set", "4+2")
        cluster.cli("mb", "box")
        (tmp_path / "file").write_bytes(os.urandom(100 << 20))
        cluster.cli("put", tmp_path / "file", "cairn://box/file")
        Laptop(tmp_path, cluster.api).log_in(cluster)
        command = [PROGRAM, "--direct", "never", "cat", "box/file"]
        with subprocess.Popen(command, env={"HOME": str(tmp_path)}, stdout=subprocess.PIPE, stderr=subprocess.PIPE) as download:
            try:
                download.stdout.read(1)
                for node in ("node-2", "node-3"):
                    cluster._script("kill", node)
                told = download.communicate(timeout=120)[1]
            finally:
                download.kill()
        assert download.returncode == 3 and b"answers 503" in b" ".join(told.split()), told
    finally:
        cluster.close()


@contextlib.contextmanager
def behind_a_faulty_proxy(cluster, folder, fault_of, by_body=False):
    """A laptop whose calls, numbered from 0 or known by their bodies, are answered as `fault_of` says: "cut" off, with a status, or by the gateway."""

    class Faulty(http.server.BaseHTTPRequestHandler):
        calls = itertools.count()

        def do_POST(self):
            body = self.rfile.read(int(self.headers["content-length"]))
            fault = fault_of(body if by_body else next(self.calls))
            status, headers, answered = fault, {}, b""
            if fault in (None, "cut"):
                request = urllib.request.Request(cluster.api + self.path, body, dict(self.headers))
                with urllib.request.urlopen(request) as answer:
                    status, headers, answered = 200, {"Content-Type": answer.headers["content-type"]}, answer.read()
            self.send_response(status)
            for name, value in (headers | {"Content-Length": str(len(answered))}).items():
                self.send_header(name, value)
            self.end_headers()
            self.wfile.write(answered[:10] if fault == "cut" else answered)

    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Faulty) as proxy:
        proxy.socket.listen(256)
        threading.Thread(target=proxy.serve_forever, daemon=True).start()
        key = {"CAIRN_ACCESS_KEY": cluster.access, "CAIRN_SECRET_KEY": cluster.secret}
        try:
            yield Laptop(folder, "", CAIRN_ENDPOINT=f"http://127.0.0.1:{proxy.server_port}", **key)
        finally:
            proxy.shutdown()


@pytest.mark.parametrize("faults", [["cut", "cut", "cut"], [502, 503, 503], [429]])
def test_a_first_call_that_is_cut_off_or_finds_no_gateway_ready_is_repeated(behind, tmp_path, faults):
    with behind_a_faulty_proxy(behind, tmp_path, dict(enumerate(faults)).get) as laptop:
        laptop.run("ls")


def test_chunks_that_a_poor_line_cuts_off_are_stored_whole(behind, tmp_path):
    behind.cli("mb", "poor")
    (tmp_path / "file").write_bytes(os.urandom(32 << 20))
    tries = collections.Counter()

    def cut_later_ones_twice(body):
        if len(body) <= 1 << 20:
            return None
        is_later = body in tries or len(tries) >= 4
        tries[body] += 1
        return "cut" if is_later and tries[body] <= 2 else None

    with behind_a_faulty_proxy(behind, tmp_path, cut_later_ones_twice, by_body=True) as laptop:
        laptop.relayed("put", tmp_path / "file", "cairn://poor/relayed")
    behind.cli("put", tmp_path / "file", "cairn://poor/direct")
    relayed, direct = (json.loads(behind.cli("--json", "stat", f"cairn://poor/{key}").stdout.splitlines()[0]) for key in ("relayed", "direct"))
    assert relayed["etag"] == direct["etag"] and max(tries.values()) == 3


def test_asking_where_a_file_is_takes_no_more_connections_than_a_small_gateway_allows(behind, tmp_path):
    behind.cli("mb", "spread")
    (tmp_path / "file").write_bytes(os.urandom(64 << 20))
    behind.cli("put", tmp_path / "file", "cairn://spread/file")
    waiting, counts = set(), []

    def delay(call):
        waiting.add(call)
        counts.append(len(waiting))
        time.sleep(1)
        waiting.remove(call)

    with behind_a_faulty_proxy(behind, tmp_path, delay) as laptop:
        assert b"readable" in laptop.relayed("where", "--what-if", "lose:node-3", "cairn://spread/file").stdout
    assert len(counts) > 96 and max(counts) <= 85


def test_an_address_at_its_limit_of_connections_is_named_once_in_the_log(base):
    cluster = Cluster(base / "crowded", "--nodes", "1")
    try:
        cluster._script("kill", "node-1", "TERM")
        subprocess.run(["prlimit", "--nofile=1024", TOP / "scripts/cluster", "start", cluster.folder, "node-1"], check=True)
        address = ("127.0.0.1", int(cluster.api.rpartition(":")[2]))
        with contextlib.ExitStack() as connections:
            held = [connections.enter_context(socket.create_connection(address, 60, ("127.0.0.2", 0))) for _ in range(90)]
            assert held[-1].recv(1) == b""
        warnings = [line for line in (cluster.folder / "node-1/log").read_text().splitlines() if "too many connections" in line]
        assert len(warnings) == 1 and "127.0.0.2" in warnings[0] and "--trusted-proxy" in warnings[0], warnings
        assert f"port={address[1]}" in warnings[0], warnings
    finally:
        cluster.close()


def test_a_server_of_another_protocol_is_asked_once(tmp_path):
    calls = []

    class Greeter(socketserver.StreamRequestHandler):
        def handle(self):
            calls.append(self.rfile.readline())
            self.wfile.write(b"220 mail is welcome\r\n")
            self.rfile.read()

    with socketserver.ThreadingTCPServer(("127.0.0.1", 0), Greeter) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        endpoint = f"http://127.0.0.1:{server.server_address[1]}"
        try:
            told = Laptop(tmp_path, "", CAIRN_ENDPOINT=endpoint, CAIRN_ACCESS_KEY="ada", CAIRN_SECRET_KEY="secret").run("ls", code=3).stderr
        finally:
            server.shutdown()
    assert len(calls) == 1 and b"check the address" in told, told


def test_a_read_that_finds_the_gateway_busy_for_long_says_so(behind, tmp_path):
    with behind_a_faulty_proxy(behind, tmp_path, lambda call: 503 if call else None) as laptop:
        told = b" ".join(laptop.run("ls", code=3).stderr.split())
    assert b"answers 503" in told and b"nothing was changed" in told, told


def test_a_change_whose_answers_are_lost_is_not_called_undone(behind, tmp_path):
    with behind_a_faulty_proxy(behind, tmp_path, lambda call: 504 if call else None) as laptop:
        told = b" ".join(laptop.run("admin", "upgrade", "hold", "--undo", code=3).stderr.split())
    assert b"may or may not" in told and b"nothing was changed" not in told, told


@pytest.mark.parametrize("roles", [[], ["--roles", "gateway"]])
def test_a_join_token_whose_answer_is_lost_is_made_again(behind, tmp_path, roles):
    with behind_a_faulty_proxy(behind, tmp_path, lambda call: "cut" if call % 2 else None) as laptop:
        assert laptop.run("admin", "join-token", "create", *roles).stdout.startswith(b"cairn-join-")


def test_the_rate_limit_of_a_proxy_is_named(behind, tmp_path):
    with behind_a_faulty_proxy(behind, tmp_path, lambda call: 429) as laptop:
        told = b" ".join(laptop.run("ls", code=3).stderr.split())
    assert b"rate limit of a proxy" in told and b"majority" not in told, told


def test_a_backup_whose_answers_are_lost_tells_of_its_holds(behind, tmp_path):
    with behind_a_faulty_proxy(behind, tmp_path, lambda call: 504 if call else None) as laptop:
        told = b" ".join(laptop.run("admin", "backup", "/dev/null", code=3).stderr.split())
    assert b"no new backup" in told and b"collect status" in told and b"nothing was changed" not in told, told


def test_a_backup_says_when_it_tries_again(behind, tmp_path):
    with behind_a_faulty_proxy(behind, tmp_path, lambda call: 504 if call else None) as laptop:
        told = laptop.run("admin", "backup", tmp_path / "backup", code=3).stderr
    assert b"trying again, 1 of 5" in told, told


def test_a_backup_whose_hold_is_not_confirmed_says_how_long_it_lasts(behind, tmp_path):
    file = tmp_path / "backup"
    with behind_a_faulty_proxy(behind, tmp_path, lambda call: 504 if file.exists() else None) as laptop:
        told = b" ".join(laptop.run("admin", "backup", file, code=3).stderr.split())
    assert b"the backup is written" in told and b"only 6 hours" in told, told
