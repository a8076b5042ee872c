"""Issuers that no one here wrote: oidc-provider from npm for people, and Kubernetes' API server for pods."""

import contextlib
import pathlib
import re
import shutil
import subprocess
import sys

import pytest
import requests
from conftest import eventually
from laptop import free_port, serving
from mock_issuer import SECRET, Key, openssl
from people import Browser, Site, error_in, rule

UPLOAD = "import boto3; boto3.client('s3').put_object(Bucket='home', Key='from-a-pod', Body=b'pod')"


@pytest.fixture(scope="module")
def site(base):
    with contextlib.closing(Site(base / "issuers", "--masters", "1", "--chunkservers", "1", "--gateways", "2")) as site:
        yield site


def test_a_sign_in_at_oidc_provider_begins_at_one_gateway_and_ends_at_another(site, tmp_path):
    folder, port = shutil.copytree(pathlib.Path(__file__).with_name("oidc"), tmp_path / "oidc"), free_port()
    subprocess.run(["npm", "ci", "--no-audit", "--no-fund", "--silent"], cwd=folder, check=True)
    second = re.search(r"^gateway-2 .*api=(\S+)", site._script("ps"), re.MULTILINE)[1]
    settings = {"issuer": f"http://127.0.0.1:{port}", "client_id": "cairn", "public_url": second, "scopes": ["profile", "groups"]}
    with serving(port, "node", folder / "issuer.mjs", str(port), f"{second}/v1/sign-in/callback", SECRET):
        provider, browser = site.provider("company", SECRET, openid=settings, rules=[rule("staff")]), Browser(site)
        page = browser.get(browser.start(provider, **{"return": "#/files/home"}))
        page = browser.post(page.url, data={"prompt": "login", "login": "ann", "password": "any"})
        copy = Browser(site)
        copy.cookies.update(browser.cookies)
        page = browser.post(page.url, data={"prompt": "consent"})
        assert page.url == f"{second}/console/#/files/home"
        assert [browser.may_write(key) for key in ("ann/a", "anna/a")] == [True, False]
        assert "refuses the code" in error_in(copy.go(page.history[-1].url.replace(second, site.api)))


@contextlib.contextmanager
def kubernetes(folder):
    """An API server: its URL, its certificate, and a function that creates something as its administrator."""
    port, etcd_port, peer_port = free_port(), free_port(), free_port()
    url, etcd, signing = f"https://127.0.0.1:{port}", f"http://127.0.0.1:{etcd_port}", Key(folder, "RSA").file
    certificate, key, users = folder / "certificate.pem", folder / "key.pem", folder / "users.csv"
    names = ["-subj", "/CN=kubernetes", "-addext", "subjectAltName=IP:127.0.0.1"]
    openssl("req", "-x509", "-newkey", "rsa:2048", "-nodes", *names, "-keyout", key, "-out", certificate)
    users.write_text("admin-token,admin,1,system:masters\n")
    store = ["etcd", "--log-level=error", f"--data-dir={folder}/etcd", f"--listen-peer-urls=http://127.0.0.1:{peer_port}"]
    store += [f"--listen-client-urls={etcd}", f"--advertise-client-urls={etcd}"]
    server = ["kube-apiserver", f"--etcd-servers={etcd}", "--bind-address=127.0.0.1", f"--secure-port={port}", "--authorization-mode=RBAC"]
    server += ["--advertise-address=127.0.0.1", "--endpoint-reconciler-type=none", "--service-cluster-ip-range=10.0.0.0/24"]
    server += [f"--tls-cert-file={certificate}", f"--tls-private-key-file={key}", f"--token-auth-file={users}"]
    server += [f"--service-account-issuer={url}", f"--service-account-key-file={signing}", f"--service-account-signing-key-file={signing}"]
    options = {"headers": {"Authorization": "Bearer admin-token"}, "verify": str(certificate)}

    def create(path, name, **document):
        answer = requests.post(url + path, json={"metadata": {"name": name}, **document}, **options)
        assert answer.ok, answer.text
        return answer.json()

    with serving(etcd_port, *store), serving(port, *server):
        eventually(lambda: requests.get(f"{url}/readyz", **options).ok)
        yield url, certificate, create


def token_of_a_pod(create, namespace):
    """What the kubelet asks for, to put it into a projected volume."""
    inside = f"/api/v1/namespaces/{namespace}"
    create("/api/v1/namespaces", namespace)
    create(f"{inside}/serviceaccounts", "backup")
    create(f"{inside}/pods", "job", spec={"serviceAccountName": "backup", "containers": [{"name": "job", "image": "none"}]})
    wanted = {"audiences": ["cairn"], "boundObjectRef": {"apiVersion": "v1", "kind": "Pod", "name": "job"}}
    return create(f"{inside}/serviceaccounts/backup/token", "backup", spec=wanted)["status"]["token"]


def test_the_token_of_a_pod_works_through_an_unchanged_sdk(site, tmp_path):
    with kubernetes(tmp_path) as (url, certificate, create):
        role = {"kind": "ClusterRole", "name": "system:service-account-issuer-discovery"}
        anybody = [{"kind": "Group", "name": "system:unauthenticated"}]
        create("/apis/rbac.authorization.k8s.io/v1/clusterrolebindings", "discovery", roleRef=role, subjects=anybody)
        eventually(lambda: requests.get(f"{url}/openid/v1/jwks", verify=str(certificate)).ok)
        arn = site.role("backup", "system:serviceaccount:prod:backup", issuer=url, ca=certificate.read_text())
        environment = {name: value for name, value in site.environment().items() if "ACCESS_KEY" not in name}
        environment |= {"AWS_ENDPOINT_URL": site.s3, "AWS_ROLE_ARN": arn, "AWS_WEB_IDENTITY_TOKEN_FILE": str(tmp_path / "token")}

        def upload_from(namespace):
            (tmp_path / "token").write_text(token_of_a_pod(create, namespace))
            return subprocess.run([sys.executable, "-c", UPLOAD], env=environment, capture_output=True, text=True, check=False)

        assert "(AccessDenied) when calling the AssumeRoleWithWebIdentity" in upload_from("test").stderr
        assert upload_from("prod").stderr == ""
    assert site.cli("cat", "cairn://home/from-a-pod").stdout == b"pod"
