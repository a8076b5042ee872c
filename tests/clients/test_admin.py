"""What administrators do over the HTTP API: each resource once, read back by the command line or by another request. Every answer must be one that the
document of the API names, with the members that it names."""

import base64
import json
import os
import re
import subprocess
import time
import urllib.error
import urllib.request

import jsonschema_rs
import pytest

from conftest import TOP, Cluster

ALL = "*=all"


class Api:
    """The API by its document."""

    def __init__(self, cluster, base="/v1/admin/"):
        self.cluster, self.base, self.document, self.seen = cluster, base, {"paths": {}}, set()
        self.document = self.ask("GET", "/v1/openapi.json")[1]

    def ask(self, method, path, body=None, key=None):
        """Status and document of an answer, of an administrator's key unless another is given."""
        access, secret = key or (self.cluster.access, self.cluster.secret)
        basic = base64.b64encode(f"{access}:{secret}".encode()).decode()
        headers = {"Authorization": f"Basic {basic}" if "." in access else f"Bearer {access}.{secret}"}
        data = None if body is None else json.dumps(body).encode()
        request = urllib.request.Request(self.cluster.api + path, data, headers, method=method)
        try:
            answer = self.cluster.urlopen(request)
        except urllib.error.HTTPError as refusal:
            answer = refusal
        with answer:
            text, kind = answer.read(), answer.headers.get("Content-Type", "")
        document = json.loads(text) if "json" in kind else text
        self.check(method, path, answer.status, document)
        return answer.status, document

    def operation(self, method, path):
        """What the document says of a request, if it is below the base."""
        path = path.partition("?")[0]
        fits = lambda known: re.fullmatch(re.sub(r"\{\w+\}", "[^/]+", known), path) and method.lower() in self.document["paths"][known]
        known = next(filter(fits, self.document["paths"]), None)
        return self.document["paths"][known][method.lower()] if known and path.startswith(self.base) else None

    def check(self, method, path, status, document):
        """Holds an answer against what the document says of it."""
        operation = self.operation(method, path)
        if operation is None:
            return
        self.seen.add(operation["operationId"])
        responses = operation["responses"]
        assert status >= 400 or str(status) in responses, f"{method} {path} answers {status}"
        answer = responses.get(str(status), responses["default"])
        answer = self.document["components"]["responses"]["Problem"] if "$ref" in answer else answer
        schema = next(iter(answer.get("content", {}).values()), {}).get("schema", {})
        validator = jsonschema_rs.Draft202012Validator({**schema, "components": self.document["components"]})
        problems = [f"{problem.instance_path}: {problem.message}" for problem in validator.iter_errors(document)] if schema else []
        assert not problems, f"{method} {path}: {problems}"

    def get(self, path):
        return self.do("GET", path)

    def do(self, method, path, body=None, status=200):
        """The document of an answer that must have this status. If there is a dry run of the request, that comes first, and must say the same."""
        path = self.base + path
        parameters = [parameter.get("name") for parameter in (self.operation(method, path) or {}).get("parameters", [])]
        tried = None
        if "dry_run" in parameters and "dry_run" not in path:
            tried = self.ask(method, f"{path}{'&' if '?' in path else '?'}dry_run", body)
        found, document = self.ask(method, path, body)
        assert found == status, f"{method} {path}: {found} {document}"
        if tried and found >= 400:
            assert (tried[0], tried[1]["detail"]) == (found, document["detail"]), f"{method} {path}: {tried}"
        assert tried is None or tried[0] < 400 or found >= 400, f"{method} {path}: {tried}"
        return document


def wait(what, is_so, seconds=60):
    """Waits until something has come about."""
    end = time.monotonic() + seconds
    while not (found := is_so()):
        assert time.monotonic() < end, f"{what} has not come about"
        time.sleep(0.2)
    return found


@pytest.fixture(scope="module")
def api(base):
    options = ["--nodes", "3", "--replicas", "2", "--disks", "2", "--tls"]
    # An automatic backup would add a hold of its own, at any time.
    cluster = Cluster(base / "admin", *options, settings='tls-name = ["files.example"]\nbackup-pause = 0')
    yield Api(cluster)
    cluster.close()


def records(api, kind, *words):
    """What the command line prints, of one kind."""
    lines = [json.loads(line) for line in api.cluster.cli("--json", "admin", *words).stdout.splitlines()]
    return [{name: value for name, value in line.items() if name not in ("type", "schema")} for line in lines if line["type"] == kind]


def test_the_cluster_is_shown_as_on_the_command_line(api):
    shown = api.get("status")
    [cluster] = records(api, "cluster", "status")
    assert cluster.keys() <= shown.keys() and cluster["cluster"] == shown["cluster"]
    for member, kind in [("nodes", "node"), ("disks", "volume")]:
        assert [one.keys() for one in shown[member]] == [one.keys() for one in records(api, kind, "status")]
    assert len(shown["nodes"]) == 3 and len(shown["disks"]) == 6


def on_a_terminal(cluster, *arguments):
    """The lines that a command prints there."""
    ours, theirs = os.openpty()
    with open(ours, "rb", 0) as screen, open(theirs, "wb", 0) as terminal:
        subprocess.run([TOP / "scripts/cluster", "cli", cluster.folder, *arguments], stdout=terminal, check=True, timeout=60)
        terminal.write(b"\0")
        return b"".join(iter(lambda: screen.read(1), b"\0")).decode().splitlines()


def test_on_a_terminal_the_status_is_short(api):
    lines = on_a_terminal(api.cluster, "admin", "status")
    assert [line.split()[0] for line in lines[:3]] == ["health", "survives", "stored"]
    assert "0 files in 0 buckets" in lines[2] and max(map(len, lines)) <= 100
    assert [line.split()[0] for line in lines[-3:]] == [node["name"] for node in api.get("nodes")["nodes"]]
    assert any(line.startswith("epoch") for line in on_a_terminal(api.cluster, "admin", "status", "-v"))
    assert b"survives" not in api.cluster.cli("admin", "status").stdout


def test_a_node_is_changed_drained_and_taken_back(api):
    assert sorted(node["name"] for node in api.get("nodes")["nodes"]) == ["node-1", "node-2", "node-3"]
    weight = api.get("nodes/node-2")["weight"]
    moved = api.do("PATCH", "nodes/node-2?dry_run", {"weight": 3 * weight})
    assert len(moved["shares"]) == 3 and moved["moved_percent"] > 0
    assert api.get("nodes/node-2")["weight"] == weight
    assert api.do("PATCH", "nodes/node-2", {"weight": weight + 1, "zone": "z9"})["zone"] == "z9"
    node = next(node for node in records(api, "node", "node", "ls") if node["name"] == "node-2")
    assert (node["weight"], node["zone"]) == (weight + 1, "z9")
    assert api.do("PATCH", "nodes/node-2?dry_run", {"state": "draining"})["moved_percent"] > 0
    for state in ["draining", "draining", "live", "live"]:
        assert api.do("PATCH", "nodes/node-2", {"state": state})["state"] == state
    for wrong in [{}, {"weight": 0}, {"weight": 5, "state": "live"}, {"state": "dead"}, {"wieght": 5}]:
        assert api.do("PATCH", "nodes/node-2", wrong, 400)["type"] == "urn:cairn:problem:bad-request"
    assert "node-9" in api.do("PATCH", "nodes/node-9", {"weight": 5}, 404)["detail"]
    # It is in the ring.
    assert "drain it first" in api.do("DELETE", "nodes/node-2", status=409)["detail"]


def test_a_disk_is_emptied_and_the_last_one_is_kept(api):
    disks = api.get("nodes/node-1/disks")["disks"]
    place = f"nodes/node-1/disks/{disks[0]['label']}"
    api.do("PATCH", f"{place}?dry_run", {"state": "draining"}, 204)
    # An empty one is done with within moments, and is then out of service for good.
    gone = ("draining", "retired")
    assert api.do("PATCH", place, {"state": "draining"})["state"] in gone
    volumes = {volume["volume"]: volume["state"] for volume in records(api, "volume", "status")}
    assert volumes[disks[0]["volume"]] in gone and api.get(place)["state"] in gone
    other = f"nodes/node-1/disks/{disks[1]['label']}"
    assert "drain the node" in api.do("PATCH", other, {"state": "draining"}, 409)["detail"]
    assert api.do("PATCH", other, {"state": "live"})["state"] == "live"
    api.do("PATCH", "nodes/node-1/disks/none", {"state": "live"}, 404)


def test_a_key_is_made_used_and_removed(api):
    new = {"name": "web", "grants": ["photos/a=read,list"], "tenant": 2, "expires": "2099-12-31T23:59:59Z"}
    api.do("POST", "keys?dry_run", new, 204)
    made = api.do("POST", "keys", new, 201)
    shown = api.get(f"keys/{made['access_key']}")
    assert shown in records(api, "key", "key", "ls") and made["secret_key"] not in json.dumps(api.get("keys"))
    assert {name: shown[name] for name in new} == new and not shown["cluster_admin"]
    assert api.ask("GET", "/v1/buckets", key=(made["access_key"], made["secret_key"])) == (200, {"buckets": []})
    given = {"name": "mine", "grants": [], "access_key": "MINE", "secret_key": "a-secret-of-mine"}
    assert api.do("POST", "keys", given, 201)["secret_key"] == given["secret_key"]
    assert "MINE" in api.do("POST", "keys", given, 409)["detail"] == api.do("POST", "keys?dry_run", given, 409)["detail"]
    for wrong in [{"name": "x"}, {"name": "x", "grants": ["photos=fly"]}, {**given, "access_key": "a b"}]:
        api.do("POST", "keys", wrong, 400)
    names, page = [], api.get("keys?limit=1")
    while True:
        names += [key["access_key"] for key in page["keys"]]
        if page["cursor"] is None:
            break
        page = api.get(f"keys?limit=1&cursor={page['cursor']}")
    assert names == [key["access_key"] for key in api.get("keys")["keys"]] and len(names) == 3
    for key in ["MINE", made["access_key"]]:
        api.do("DELETE", f"keys/{key}?dry_run", status=204)
        api.do("DELETE", f"keys/{key}", status=204)
        api.do("DELETE", f"keys/{key}", status=404)
        api.do("GET", f"keys/{key}", status=404)
    wait("the end of the key", lambda: api.ask("GET", "/v1/buckets", key=("MINE", given["secret_key"]))[0] == 401)


def test_a_key_is_disabled_and_limited_in_an_account_that_is_made_and_named(api):
    account = api.do("POST", "accounts", {"name": "research"})
    renamed = api.do("POST", "accounts", {"name": "science", "tenant": account["tenant"]})
    assert renamed == {**account, "name": "science"} and api.get("accounts")["accounts"] == records(api, "account", "account", "ls") == [renamed]
    for wrong, status in [({"name": "Science"}, 409), ({"name": "7"}, 400), ({"name": "x", "tenant": 0}, 400)]:
        api.do("POST", "accounts", wrong, status)
    made = api.do("POST", "keys", {"name": "keeper", "grants": [ALL], "tenant": account["tenant"], "iam": True}, 201)
    place, key = f"keys/{made['access_key']}", (made["access_key"], made["secret_key"])
    may = lambda: [api.ask("GET", path, key=key)[0] for path in ("/v1/buckets", "/v1/users")]
    assert api.get(place)["iam"] and may() == [200, 200]
    assert api.do("PATCH", place, {"enabled": False}) == api.get(place) and not api.get(place)["enabled"]
    wait("the end of the key", lambda: may() == [401, 401])
    limit = json.dumps({"Statement": {"Effect": "Allow", "Action": "s3:*", "Resource": "*"}})
    assert api.do("PATCH", place, {"enabled": True, "policy": limit}) == api.get(place) and api.get(place)["limited"]
    wait("the return of the key", lambda: may() == [200, 403])
    assert "line 1" in api.do("PATCH", place, {"policy": "{"}, 400)["detail"]
    api.do("PATCH", "keys/none", {"enabled": True}, 404)
    api.do("PATCH", f"keys/{api.cluster.access}", {"enabled": False}, 400)
    api.do("POST", "keys", {"name": "x", "grants": [ALL], "user": "ann"}, 400)
    api.do("DELETE", place, status=204)


def test_a_node_joins_with_a_token_and_is_removed(api):
    api.do("POST", "join-tokens?dry_run", {"roles": ["gateway"]}, 204)
    api.do("POST", "join-tokens", {"roles": ["cook"]}, 400)
    token = api.do("POST", "join-tokens", {"roles": ["gateway"]}, 201)["token"]
    file = api.cluster.folder / "nodes/gateway-1.token"
    file.touch(mode=0o600)
    # It trusts the masters by what stands behind the token.
    file.write_text(f"{token}\n{api.get('cluster-key')['authority']}")
    api.cluster._script("add", "gateway")
    assert api.get("nodes/gateway-1")["roles"] == ["gateway"]
    api.cluster._script("kill", "gateway-1")
    api.do("DELETE", "nodes/gateway-1?dry_run", status=204)
    api.do("DELETE", "nodes/gateway-1", status=204)
    api.do("GET", "nodes/gateway-1", status=404)
    [gone] = [node for node in records(api, "node", "node", "ls") if node["name"] == "gateway-1"]
    assert gone["state"] == "removed"


def test_masters_vote_lead_leave_and_come_back(api):
    group = api.get("masters")
    assert [master.keys() for master in group["masters"]] == [master.keys() for master in records(api, "master", "master", "ls")]
    other = next(master["name"] for master in group["masters"] if master["role"] == "voter")
    api.do("PATCH", "masters?dry_run", {"leader": other}, 204)
    assert api.do("PATCH", "masters", {"leader": other})["leader"] == other
    assert next(master["name"] for master in records(api, "master", "master", "ls") if master["role"] == "leader") == other
    assert api.do("PATCH", "masters", {"voters": 3})["voters"] == 3
    for wrong in [{}, {"voters": 2}, {"voters": 3, "leader": other}]:
        api.do("PATCH", "masters", wrong, 400)
    leaves = next(master["name"] for master in group["masters"] if master["name"] != other)
    api.do("DELETE", f"masters/{leaves}?dry_run", status=204)
    assert leaves not in [master["name"] for master in api.do("DELETE", f"masters/{leaves}")["masters"]]
    assert "does not vote" in api.do("PATCH", "masters", {"leader": leaves}, 409)["detail"]
    assert leaves in [master["name"] for master in api.do("PUT", f"masters/{leaves}")["masters"]]


def test_moves_and_collection_are_paused_and_limited(api):
    assert api.do("PATCH", "rebalance?dry_run", {"paused": True}, 204) == b""
    assert not api.get("rebalance")["paused"]
    api.do("PATCH", "rebalance", {"paused": True, "limit_bytes_per_second": 5 << 20})
    [shown] = records(api, "rebalance", "rebalance", "status")
    assert (shown["paused"], shown["limit_bytes_per_second"]) == (True, 5 << 20)
    changed = api.do("PATCH", "rebalance", {"paused": False, "limit_bytes_per_second": None})
    assert (changed["paused"], changed["limit_bytes_per_second"]) == (False, None)

    grace = api.get("collect")["read_grace_seconds"]
    api.do("PATCH", "collect", {"paused": True, "read_grace_seconds": 77})
    [shown] = records(api, "collect", "collect", "status")
    assert (shown["paused"], shown["read_grace_seconds"]) == (True, 77)
    api.do("POST", "collect/run?dry_run", status=204)
    assert not api.do("POST", "collect/run")["paused"]
    assert api.do("PATCH", "collect", {"read_grace_seconds": grace})["read_grace_seconds"] == grace


def test_a_code_is_set_and_taken_back(api):
    [shown] = records(api, "code", "code", "status")
    assert (shown["setting"], shown.keys()) == ("replicas", api.get("code").keys())
    assert "12+4 needs 16 disks" in api.do("PUT", "code", {"setting": "12+4"}, 400)["detail"]
    api.do("PUT", "code", {"setting": "raid5"}, 400)
    tried = api.do("PUT", "code?dry_run", {"setting": "2+1"})
    assert (tried["before"]["code"], tried["after"]["code"], api.get("code")["code"]) == (None, "2+1", None)
    assert not api.do("PUT", "code", {"setting": "2+1", "compress": False})["after"]["compress"]
    assert api.do("PUT", "code", {"setting": "replicas"})["before"]["code"] == "2+1"


def test_a_webhook_keeps_what_is_not_named(api):
    place, url = "webhooks/hook", "http://127.0.0.1:9/events"
    api.do("PUT", f"{place}?dry_run", {"url": url}, 204)
    api.do("GET", place, status=404)
    made = api.do("PUT", place, {"url": url, "token": "secret", "tenants": [2, 3]})
    assert (made["url"], made["token"], made["tenants"]) == (url, True, [2, 3])
    assert api.do("PUT", place, {"url": f"{url}/2"}) == {**made, "url": f"{url}/2"} == api.get("webhooks")["webhooks"][0]
    [shown] = records(api, "webhook", "webhook", "ls")
    assert (shown["name"], shown["token"]) == ("hook", True)
    without = api.do("PUT", place, {"url": url, "token": None, "tenants": []})
    assert (without["token"], without["tenants"]) == (False, [])
    for wrong in [{}, {"url": "x"}, {"url": "http://a:b@c/"}, {"url": f"{url}#tenants=1"}]:
        api.do("PUT", place, wrong, 400)
    api.do("DELETE", f"{place}?dry_run", status=204)
    api.do("DELETE", place, status=204)
    api.do("DELETE", place, status=404)


def test_names_in_certificates_are_approved(api):
    # Gateways have it without being asked.
    api.cluster._script("add", "chunkserver")
    name = {"node": "chunkserver-1", "name": "files.example", "approved": False}
    assert name in api.get("certificates")["certificates"] == records(api, "certificate", "certificate", "ls")
    place = "certificates/chunkserver-1/files.example"
    api.do("PUT", f"{place}?dry_run", status=204)
    assert name in api.get("certificates")["certificates"]
    for _ in range(2):
        assert api.do("PUT", place) == {**name, "approved": True}
    assert {**name, "approved": True} in records(api, "certificate", "certificate", "ls")
    api.do("PUT", "certificates/chunkserver-1/other.example", status=404)


def test_an_audit_comes_to_its_end(api, tmp_path):
    (tmp_path / "file").write_bytes(b"audit" * 100_000)
    api.cluster.cli("mb", "audited")
    api.cluster.cli("put", tmp_path / "file", "cairn://audited/file")

    def audit():
        """The pages of an audit that found nothing wrong."""
        pages, cursor = [], None
        while not pages or cursor:
            pages.append(api.do("POST", "audit", {"deep": True, "unreferenced": True, "cursor": cursor}))
            cursor = pages[-1]["cursor"]
        return [] if any(page["findings"] for page in pages) else pages

    # Chunks may be on their way since a node came back.
    pages = wait("an audit without findings", audit)
    assert sum(page["audit"]["bytes"] for page in pages) >= 500_000
    api.do("POST", "audit", {"cursor": "x"}, 400)


def test_no_file_of_a_sound_cluster_is_damaged(api):
    page = api.get("damaged?limit=1")
    assert page["files"] == records(api, "damaged", "damaged") == []
    assert api.get("damaged?unavailable")["files"] == []
    api.do("GET", "damaged?cursor=x", status=400)


def test_a_backup_can_be_restored(api, tmp_path):
    api.do("POST", "backup?hold_seconds=x", status=400)
    (tmp_path / "backup").write_bytes(api.do("POST", "backup?hold_seconds=600"))
    [hold] = api.get("collect")["holds"]
    assert hold["commit"] == str(hold["stamp"])
    api.cluster.cli("master", "restore", tmp_path / "backup", "--data", tmp_path / "data")
    api.do("DELETE", f"collect/holds/{hold['commit']}?dry_run", status=204)
    api.do("DELETE", f"collect/holds/{hold['commit']}", status=204)
    api.do("DELETE", f"collect/holds/{hold['commit']}", status=404)
    assert records(api, "hold", "collect", "status") == []


def test_the_cluster_key_is_replaced(api):
    assert "not being replaced" in api.do("POST", "cluster-key/retire", status=409)["detail"]
    api.do("POST", "cluster-key/rotate?dry_run", status=204)
    assert api.do("POST", "cluster-key/rotate")["rotating"]
    api.do("POST", "cluster-key/rotate", status=409)
    [shown] = records(api, "cluster_key", "cluster-key", "status")
    assert shown["rotating"]
    wait("the next key on every node", lambda: not api.get("cluster-key")["missing"])
    assert '{"now": true}' in api.do("POST", "cluster-key/retire", status=409)["detail"]
    api.do("POST", "cluster-key/retire?dry_run", {"now": True}, 204)
    before = api.get("cluster-key")["authority"]
    done = api.do("POST", "cluster-key/retire", {"now": True})
    assert not done["rotating"] and done["replaced"] == 1 and before.count("BEGIN") == 2


def test_who_does_not_administer_learns_nothing(api):
    """Whatever is asked for, and whether or not it is there, the answer is the same."""
    made = api.do("POST", "keys", {"name": "all but that", "grants": [ALL]}, 201)
    key = (made["access_key"], made["secret_key"])
    there = {"node": "node-1", "disk": "disk-1", "access_key": key[0], "webhook": "hook", "commit": "1", "name": "localhost"}
    answers = set()
    for path, item in api.document["paths"].items():
        for method in item.keys() - {"parameters"} if path.startswith("/v1/admin/") else []:
            for names in [there, dict.fromkeys(there, "none")]:
                place = re.sub(r"\{(\w+)\}", lambda name: names[name[1]], path)
                for body in [None, {"no": "document"}]:
                    status, problem = api.ask(method.upper(), place, body, key)
                    answers.add((status, problem["type"], problem["detail"]))
    assert len(answers) == 1 and answers.pop()[:2] == (403, "urn:cairn:problem:forbidden")


def test_figures_of_the_last_hour_count_requests(api):
    deadline = time.monotonic() + 90
    while not any(sample["requests"] for sample in api.get("figures")["samples"]):
        assert time.monotonic() < deadline
        time.sleep(1)
    assert records(api, "sample", "figures")


def test_who_monitors_sees_how_the_cluster_is_and_changes_nothing(api):
    made = api.do("POST", "keys", {"name": "monitor", "grants": ["monitoring"]}, 201)
    ask = lambda method, path, body=None: api.ask(method, f"/v1/admin/{path}", body, (made["access_key"], made["secret_key"]))[0]
    there = {"node": "node-1", "disk": "disk-1", "access_key": made["access_key"], "webhook": "hook", "commit": "1", "name": "localhost"}
    shown = []
    for path, item in api.document["paths"].items():
        for method, operation in item.items() if path.startswith("/v1/admin/") else []:
            if method == "parameters":
                continue
            place = re.sub(r"\{(\w+)\}", lambda name: there[name[1]], path.removeprefix("/v1/admin/"))
            enough = operation["x-needs"] == "Monitor"
            dry_run = any(parameter.get("name") == "dry_run" for parameter in operation.get("parameters", []))
            for query in ["", "?dry_run"] if dry_run else [""]:
                assert ask(method.upper(), place + query) == (200 if enough else 403), operation["operationId"]
            shown += [operation["operationId"]] * enough
    assert len(shown) == 11


# What the command line asks the masters for, without a gateway in between, as operations of the API do.
READING = {
    "GetCluster": "status",
    "ListNodes": "node ls",
    "ListMasters": "master ls",
    "GetRebalance": "rebalance status",
    "GetCollection": "collect status",
    "GetCode": "code status",
    "GetFigures": "figures",
    "GetUpgrade": "upgrade status",
    "ListKeys": "key ls",
    "ListWebhooks": "webhook ls",
    "ListCertificates": "certificate ls",
    "GetClusterKey": "cluster-key status",
}


def test_masters_let_those_monitor_whom_the_document_names(api, tmp_path):
    made = api.do("POST", "keys", {"name": "monitor too", "grants": ["monitoring"]}, 201)
    key = tmp_path / "key"
    key.touch(mode=0o600)
    key.write_text(f"{made['access_key']}\n{made['secret_key']}\n")
    needs = {operation["operationId"]: operation.get("x-needs") for item in api.document["paths"].values() for name, operation in item.items() if name != "parameters"}
    for operation, verb in READING.items():
        done = api.cluster.cli("admin", *verb.split(), "--key-file", key, check=False)
        assert done.returncode == (0 if needs[operation] == "Monitor" else 4), f"{operation}: {done}"


def test_everything_was_asked_for(api):
    documented = {
        operation["operationId"]
        for path, item in api.document["paths"].items()
        for method, operation in item.items()
        if path.startswith("/v1/admin/") and method != "parameters"
    }
    assert api.seen == documented
