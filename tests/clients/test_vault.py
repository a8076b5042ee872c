"""Named keys that Vault has wrapped: through an outage, a restart, an expired token and a key that is withdrawn."""

import base64
import contextlib
import http.server
import json
import os
import socket
import subprocess
import threading

import boto3
import pytest
from botocore.config import Config
from botocore.exceptions import ClientError
from conftest import Cluster, eventually

TEXT = b"what only Vault can let anyone read " * 1000
FAILURES = "cairn_gateway_vault_failures_total"
MISSING = "cairn_gateway_vault_missing_keys"
# The key `key1` of every cluster of these tests.
PLAIN = base64.b64encode(b"key1" * 8).decode()


class MockVault(http.server.BaseHTTPRequestHandler):
    """Decrypts one ciphertext, and fails in the words of Vault."""

    def do_POST(self):
        vault = self.server
        asked = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        if vault.is_down:
            return
        if self.headers["X-Vault-Token"] != vault.token:
            status, answer = 403, {"errors": ["permission denied"]}
        elif (self.path, self.headers["X-Vault-Namespace"]) != ("/v1/teams/transit/decrypt/store", "north"):
            status, answer = 404, {"errors": ["no handler for route"]}
        elif asked != {"ciphertext": vault.ciphertext}:
            status, answer = 400, {"errors": ["encryption key not found"]}
        else:
            status, answer = 200, {"data": {"plaintext": PLAIN}}
        self.send_response(status)
        self.end_headers()
        self.wfile.write(json.dumps(answer).encode())

    def log_message(self, *_):
        pass


class Store:
    """A cluster with the object `vaulted/old`, which was stored while its key was plain."""

    def __init__(self, cluster):
        self.cluster, self.keys, self.token = cluster, cluster.folder / "kms-keys", cluster.folder / "vault-token"
        key = {"aws_access_key_id": cluster.access, "aws_secret_access_key": cluster.secret}
        self.s3 = boto3.client("s3", cluster.region, endpoint_url=cluster.s3, config=Config(retries={"total_max_attempts": 1}), **key)
        self.s3.create_bucket(Bucket="vaulted")
        rule = {"ApplyServerSideEncryptionByDefault": {"SSEAlgorithm": "aws:kms", "KMSMasterKeyID": "key1"}}
        self.s3.put_bucket_encryption(Bucket="vaulted", ServerSideEncryptionConfiguration={"Rules": [rule]})
        self.s3.put_object(Bucket="vaulted", Key="old", Body=TEXT)

    def use_vault(self, keys, token, settings):
        self.keys.write_text(keys)
        self.token.write_text(f"{token}\n")
        self.cluster.restart("gateway-1", f'kms-keys = "{self.keys}"\nvault-token-file = "{self.token}"\nvault-refresh = 1\n{settings}')

    def read(self, key="old"):
        """`readable`, or the status, code and message of the error."""
        try:
            assert self.s3.get_object(Bucket="vaulted", Key=key)["Body"].read() == TEXT
            return "readable"
        except ClientError as error:
            return "{HTTPStatusCode} {Code}: {Message}".format(**error.response["ResponseMetadata"], **error.response["Error"])

    def wait_for(self, words):
        eventually(lambda: words in self.read(), 20)

    def assert_keeps_its_key(self):
        """Vault fails from now on."""
        before = self.cluster.metric(FAILURES)
        eventually(lambda: self.cluster.metric(FAILURES) > before, 20)
        assert (self.read(), self.cluster.metric(MISSING)) == ("readable", 0)

    def assert_is_locked(self):
        """It has started without Vault."""
        assert self.read().startswith("503 ServiceUnavailable: Key 'key1' is wrapped by Vault, and the gateway cannot use Vault")
        assert self.cluster.metric(MISSING) > 0
        with pytest.raises(ClientError, match="wrapped by Vault"):
            self.s3.put_object(Bucket="vaulted", Key="new", Body=TEXT)
        with pytest.raises(ClientError, match="wrapped by Vault"):
            self.s3.create_multipart_upload(Bucket="vaulted", Key="new")
        for request in [["/v1/objects/vaulted/old"], ["/v1/objects/vaulted/new", "-X", "PUT", "-d", "plain"]]:
            problem = json.loads(self.cluster.curl(self.cluster.api + request[0], *request[1:]).stdout)
            assert problem["status"] == 503 and "wrapped by Vault" in problem["detail"]
        assert [found["Key"] for found in self.s3.list_objects_v2(Bucket="vaulted")["Contents"]] == ["old"]

    def assert_has_written_none_of(self, *secrets):
        for path in self.cluster.folder.glob("*-1/**/*"):
            with contextlib.suppress(FileNotFoundError, IsADirectoryError), open(path, "rb") as file:
                # Packs are reserved ahead, and written from their start.
                data = file.read(16 << 20)
                assert not [secret for secret in [TEXT[:36], PLAIN.encode(), *map(str.encode, secrets)] if secret in data], path


@pytest.fixture
def store(base):
    cluster = Cluster(base / "vault", "--masters", "1", "--chunkservers", "1", "--gateways", "1", "--replicas", "1")
    try:
        yield Store(cluster)
        # It would wait for a master that has ended first.
        cluster._script("kill", "gateway-1", "TERM")
    finally:
        cluster.close()


@pytest.fixture
def mock():
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), MockVault) as vault:
        vault.is_down, vault.token, vault.ciphertext = True, "hvs.second", "vault:v1:" + base64.b64encode(os.urandom(60)).decode()
        threading.Thread(target=vault.serve_forever, daemon=True).start()
        yield vault
        vault.shutdown()


def test_a_gateway_starts_without_vault_and_follows_what_it_says(store, mock):
    settings = f'vault-address = "http://127.0.0.1:{mock.server_port}"\nvault-mount = "teams/transit"\nvault-key = "store"\nvault-namespace = "north"\n'
    store.use_vault(f"key1:{mock.ciphertext}\nplain:{PLAIN}\n", "hvs.expired", settings)
    store.assert_is_locked()
    store.s3.put_object(Bucket="vaulted", Key="other", Body=TEXT, ServerSideEncryption="aws:kms", SSEKMSKeyId="plain")
    assert store.read("other") == "readable"

    mock.is_down = False
    store.wait_for("no token that Vault accepts")
    store.token.write_text(mock.token)
    store.wait_for("readable")
    mock.is_down = True
    store.assert_keeps_its_key()
    eventually(lambda: "The keys work until the node restarts" in store.cluster.alarms(), 20)
    mock.is_down = False
    eventually(lambda: "Vault" not in store.cluster.alarms(), 20)
    mock.ciphertext = None
    store.wait_for("400 KMS.DisabledException")
    eventually(lambda: "Files under the key key1 cannot be read" in store.cluster.alarms(), 20)
    assert "encryption key not found" in (store.cluster.folder / "gateway-1/log").read_text()
    store.assert_has_written_none_of("hvs.expired", mock.token)


@pytest.fixture
def vault(tmp_path):
    """Runs the command `vault` against a server of its own, with TLS."""
    with socket.create_server(("127.0.0.1", 0)) as free:
        address = f"127.0.0.1:{free.getsockname()[1]}"
    ca, log = tmp_path / "vault-ca.pem", tmp_path / "log"
    variables = {"PATH": os.environ["PATH"], "HOME": str(tmp_path), "VAULT_ADDR": f"https://{address}"}
    options = ["-dev-tls", f"-dev-tls-cert-dir={tmp_path}", f"-dev-listen-address={address}", "-dev-root-token-id=root", "-dev-no-store-token"]

    def run(*arguments, text=""):
        environment = {**variables, "VAULT_TOKEN": "root", "VAULT_CACERT": str(ca)}
        done = subprocess.run(["vault", *arguments], input=text, env=environment, capture_output=True, text=True, check=False)
        assert done.returncode == 0, done.stderr
        return done.stdout.strip()

    with open(log, "w") as output, subprocess.Popen(["vault", "server", *options], env=variables, stdout=output, stderr=output) as server:
        try:
            run.unseal_key = eventually(lambda: log.read_text().partition("Unseal Key: ")[2].partition("\n")[0], 60)
            run.settings = f'vault-address = "https://{address}"\nvault-ca-file = "{ca}"\n'
            yield run
        finally:
            server.terminate()


def test_the_real_vault_with_the_commands_of_the_manual(store, vault):
    vault("secrets", "enable", "transit")
    vault("write", "-f", "transit/keys/cairn")
    vault("policy", "write", "cairn", "-", text='path "transit/decrypt/cairn" { capabilities = ["update"] }')
    made = vault("write", "-f", "-field=ciphertext", "transit/datakey/wrapped/cairn")
    wrapped = vault("write", "-field=ciphertext", "transit/encrypt/cairn", "plaintext=-", text=PLAIN + "\n")
    first, second = (vault("token", "create", "-policy=cairn", "-field=token") for _ in range(2))
    store.use_vault(f"key1:{wrapped}\narn:aws:kms:made:{made}\n", first, vault.settings)
    assert store.read() == "readable"

    vault("operator", "seal")
    store.assert_keeps_its_key()
    store.cluster.restart("gateway-1")
    store.assert_is_locked()
    vault("operator", "unseal", vault.unseal_key)
    store.wait_for("readable")
    store.s3.put_object(Bucket="vaulted", Key="new", Body=TEXT, ServerSideEncryption="aws:kms", SSEKMSKeyId="arn:aws:kms:made")

    vault("token", "renew", "-increment=1s", first)
    store.assert_keeps_its_key()
    store.cluster.restart("gateway-1")
    assert "no token that Vault accepts" in store.read()
    store.token.write_text(second)
    store.wait_for("readable")

    # One key is wrapped anew under the next version of the transit key, and the version of the other is retired.
    vault("write", "-f", "transit/keys/cairn/rotate")
    made = vault("write", "-field=ciphertext", "transit/rewrap/cairn", f"ciphertext={made}")
    store.use_vault(f"key1:{wrapped}\narn:aws:kms:made:{made}\n", second, vault.settings)
    vault("write", "transit/keys/cairn/config", "min_decryption_version=2")
    store.wait_for("400 KMS.DisabledException")
    assert store.read("new") == "readable"
    vault("write", "transit/keys/cairn/config", "min_decryption_version=1")
    store.wait_for("readable")
    store.assert_has_written_none_of(first, second)
