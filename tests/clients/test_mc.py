"""MinIO's own programs: `mc` against Cairn, and an import of the users of a real `minio`."""

import configparser
import json
import os
import signal
import socket
import subprocess
import types

import pytest
import requests
from conftest import Cluster, import_bucket


class Mc:
    """`mc`, with a server as the alias `it`."""

    def __init__(self, folder, url, key):
        self.folder, self.url = folder, url
        # With a configuration of its own, it knows no public server.
        (folder / "mc").mkdir(exist_ok=True)
        (folder / "mc/config.json").write_text('{"version": "10", "aliases": {}}')
        alias = url.replace("://", f"://{key[0]}:{key[1]}@")
        self.environment = {**os.environ, "MC_CONFIG_DIR": str(folder / "mc"), "MC_UPDATE": "off", "MC_HOST_it": alias}

    def run(self, command):
        return subprocess.run(["mc", *command.split()], env=self.environment, cwd=self.folder, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=60, check=False)

    def __call__(self, command):
        done = self.run(command)
        assert done.returncode == 0, f"mc {command}: {done.stdout} {done.stderr}"
        return done.stdout

    def json(self, command):
        return [json.loads(line) for line in self(f"--json {command}").splitlines()]

    def write(self, name, *statements):
        """Writes a policy. A statement is an effect, an action, a resource and perhaps a condition."""
        elements = ("Effect", "Action", "Resource", "Condition")
        statements = [dict(zip(elements, (effect, [action], [f"arn:aws:s3:::{resource}"], *more))) for effect, action, resource, *more in statements]
        (self.folder / name).write_text(json.dumps({"Version": "2012-10-17", "Statement": statements}))


@pytest.fixture
def store(tmp_path, request):
    cluster = Cluster(tmp_path / "cairn", "--nodes", "1", "--replicas", "1", settings=getattr(request, "param", ""))
    yield cluster
    cluster.close()


@pytest.fixture
def minio(tmp_path):
    with socket.socket() as free:
        free.bind(("127.0.0.1", 0))
        address = f"127.0.0.1:{free.getsockname()[1]}"
    old = types.SimpleNamespace(s3=f"http://{address}", access="root", secret="root-secret")
    environment = {**os.environ, "MINIO_ROOT_USER": old.access, "MINIO_ROOT_PASSWORD": old.secret, "MINIO_BROWSER": "off", "MINIO_UPDATE": "off"}
    command = ["minio", "server", "--quiet", "--certs-dir", tmp_path / "certs", "--address", address, tmp_path / "minio"]
    server = subprocess.Popen(command, env=environment, stdin=subprocess.DEVNULL)
    yield old
    server.kill()
    server.wait()


# `mc admin` signs for no region, whichever the server demands.
@pytest.mark.parametrize("store", ['s3-region = "eu-west-1"'], indirect=True)
def test_the_script_of_a_compose_file_runs_twice(store, tmp_path):
    mc, app = Mc(tmp_path, store.s3, (store.access, store.secret)), Mc(tmp_path, store.s3, ("app", "app-secret-1"))
    mc.write("media.json", ("Allow", "s3:*", "media/*"))
    mc.write("reads.json", ("Allow", "s3:GetObject", "media/*"), ("Allow", "s3:GetBucketLocation", "media"))
    for _ in range(2):
        mc("ready it")
        mc("mb -p it/media")
        mc("anonymous set download it/media/public")
        mc("admin user add it app app-secret-1")
        mc("admin policy create it media media.json")
        mc("admin policy attach it media --user app")
        mc("admin group add it team app")
        mc("admin policy attach it readonly --group team")
        mc("quota set it/media --size 1GiB")
    app("cp media.json it/media/public/a")
    app("cp media.json it/media/b")
    assert [requests.get(f"{store.s3}/media/{key}").status_code for key in ("public/a", "b")] == [200, 403]
    assert app.run("mb it/more").returncode and app.run("admin user list it").returncode
    assert mc.json("admin user info it app")[0]["memberOf"] == [{"name": "team", "policies": ["readonly"]}]
    assert mc.json("admin group info it team")[0]["members"] == ["app"]
    assert "app" in mc("admin user list it") and "team" in mc("admin group list it") and "media" in mc("admin policy list it")
    assert "s3:*" in mc("admin policy info it media") and "app" in mc("admin policy entities it") and "readonly" in mc("admin policy entities it --user app")
    assert mc.json("quota info it/media")[0]["quota"] == 1 << 30
    assert "Version: Cairn" in mc("admin info it") and "1 Bucket, 2 Objects" in mc("admin info it")
    assert "cairn admin" in mc.run("admin config get it region").stderr

    (tmp_path / "large").write_bytes(bytes(20 << 20))
    mc("cp --enc-s3 it/media large it/media/large")
    assert "AES256" in mc("--json stat it/media/large")
    mc("rm it/media/large")
    mc("admin policy attach it ManageOwnKeys --user app")
    assert "iam:GetUser" in mc("admin user policy it app")
    [made] = mc.json("admin user svcacct add it app --policy reads.json --name job --expiry 2100-01-01T00:00:00Z")
    job = Mc(tmp_path, store.s3, (made["accessKey"], made["secretKey"]))
    assert job("cat it/media/b") and job.run("cp media.json it/media/c").returncode
    mc(f"admin accesskey edit it {made['accessKey']} --description nightly")
    [shown] = mc.json(f"admin accesskey info it {made['accessKey']}")
    assert (shown["parentUser"], shown["name"], shown["description"], shown["expiration"]) == ("app", "job", "nightly", "2100-01-01T00:00:00Z")
    assert "s3:GetObject" in mc(f"admin user svcacct info it {made['accessKey']} --policy")
    assert made["accessKey"] in mc("admin accesskey list it") and made["accessKey"] in mc("admin user svcacct list it app")
    mc(f"admin accesskey disable it {made['accessKey']}")
    assert job.run("cat it/media/b").returncode
    mc(f"admin user svcacct rm it {made['accessKey']}")
    [of_root] = mc.json(f"admin user svcacct add it {store.access}")
    assert Mc(tmp_path, store.s3, (of_root["accessKey"], of_root["secretKey"]))("cat it/media/b")

    for _ in range(2):
        mc("admin policy detach it media --user app")
    assert mc.run("admin policy detach it medai --user app").returncode and app.run("cp media.json it/media/c").returncode
    mc("admin group disable it team")
    assert app.run("cat it/media/b").returncode
    for command in ("quota clear it/media", "admin user remove it app", "admin group remove it team", "admin policy remove it media"):
        mc(command)
    assert mc("admin user list it") == "" and not mc.json("quota info it/media")[0].get("quota")


def test_without_masters_a_request_is_not_taken_for_a_call(empty_cluster):
    others = [int(pid) for pid in empty_cluster.pids[1:]]
    assert requests.get(f"{empty_cluster.s3}/minio/admin/v4/info").status_code == 426
    try:
        for pid in others:
            os.kill(pid, signal.SIGSTOP)
        assert requests.get(f"{empty_cluster.s3}/minio/admin/v4/info", timeout=120).status_code == 503
    finally:
        for pid in others:
            os.kill(pid, signal.SIGCONT)


def test_imported_users_may_do_what_they_may_in_minio(store, minio, tmp_path):
    mc = Mc(tmp_path, minio.s3, (minio.access, minio.secret))
    mc.write("home", ("Allow", "s3:*", "homes/${aws:username}/*"), ("Allow", "s3:GetBucketLocation", "*"))
    mc.write("docs", ("Allow", "s3:*", "docs/*"), ("Deny", "s3:GetObject", "docs/secret*"))
    mc.write("reads", ("Allow", "s3:GetObject", "*"), ("Allow", "s3:GetBucketLocation", "*"))
    mc.write("odd", ("Deny", "s3:GetObject", "*", {"StringEquals": {"ldap:groups": "guests"}}))
    secrets = {name: f"{name}-secret" for name in ("ann", "anna", "boss", "gone", "ann-job", "root-job")}
    script = ["ready it", "mb it/homes it/docs", *(f"cp home it/{key}" for key in ("homes/ann/a", "homes/anna/a", "docs/a", "docs/secret"))]
    script += [f"admin policy create it {name} {name}" for name in ("home", "docs", "odd")]
    script += [f"admin user add it {name} {name}-secret" for name in ("ann", "anna", "boss", "gone", "eve")]
    script += ["admin group add it staff ann anna gone", "admin policy attach it home --group staff", "admin policy attach it docs --user ann"]
    script += ["admin policy attach it consoleAdmin --user boss", "admin policy attach it readwrite odd --user eve", "admin user disable it gone"]
    script += [f"admin user svcacct add it {user} --access-key {user}-job --secret-key {user}-job-secret --policy reads" for user in ("ann", "root")]
    for command in script:
        mc(command)

    def states():
        _, lines = import_bucket((minio, store), minio.s3, "--all", "--from-minio", "--keys", tmp_path / "keys")
        return {line["name"]: line["state"] for line in lines if line["type"] == "import_identity"}, {line["access_key"]: line["state"] for line in lines if line["type"] == "import_key"}

    identities, keys = states()
    assert {name for name, state in identities.items() if state not in ("made", "the same")} == {"consoleAdmin", "odd", "eve"}
    assert keys == {**dict.fromkeys(secrets, "made"), "eve": "not copied"}
    assert {state for found in states() for state in found.values()} == {"the same", "not copied"}

    written = configparser.ConfigParser()
    written.read(tmp_path / "keys")
    commands = ["cat it/homes/ann/a", "cat it/homes/anna/a", "cat it/docs/a", "cat it/docs/secret", "ls it/docs/", "cp home it/docs/new"]
    for name, secret in secrets.items():
        there, here = Mc(tmp_path, minio.s3, (name, secret)), Mc(tmp_path, store.s3, (name, written[name]["aws_secret_access_key"]))
        assert [here.run(command).returncode for command in commands] == [there.run(command).returncode for command in commands], name
        assert here.run("admin user list it").returncode, name
