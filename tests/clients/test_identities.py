"""Users, groups, roles, policies and providers, as an operator manages them: by the command line, and by the HTTP API with its document."""

import base64
import json
import random

import boto3
import pytest
from botocore.exceptions import ClientError
from conftest import Cluster, eventually
from minio.credentials import StaticProvider
from minio.minioadmin import MinioAdmin
from test_admin import Api

USAGE, DENIED, NOT_FOUND, CONFLICT = 2, 4, 5, 6
# Nothing listens there.
ISSUER = "http://127.0.0.1:9/issuer"


def policy(*statements):
    return json.dumps({"Version": "2012-10-17", "Statement": statements}, indent=2)


def allow(action, resource, **rest):
    return {"Effect": "Allow", "Action": action, "Resource": resource, **rest}


OWN_FOLDER = policy(
    allow("s3:*", "arn:aws:s3:::home/${aws:username}/*", Sid="Files"),
    allow("s3:ListBucket", "arn:aws:s3:::home", Condition={"StringLike": {"s3:prefix": "${aws:username}/*"}}),
)
READ_ALL = policy(allow("s3:GetObject", "*"))


def trust(principal, action="sts:AssumeRole", **rest):
    return policy({"Effect": "Allow", "Principal": principal, "Action": action, **rest})


class Office:
    """A server with the bucket `home`, and the group `staff`, whose members have a folder each."""

    def __init__(self, cluster):
        self.cluster, self.api = cluster, Api(cluster, "/v1/")
        cluster.cli("mb", "home")
        self.admin("policy", "create", "own-folder", self.file("own.json", OWN_FOLDER))
        self.admin("group", "create", "staff", "--policy", "own-folder")

    def file(self, name, text, encoding="utf-8"):
        path = self.cluster.folder / name
        path.write_text(text, encoding)
        return path

    def run(self, *words, key=None, code=0):
        """What a command prints, which must end with this code. `key`: a file."""
        done = self.cluster.cli(*words, *(["--key-file", key] if key else []), check=False)
        assert done.returncode == code, done
        return (done.stdout + done.stderr).decode()

    def admin(self, *words, **options):
        return self.run("admin", *words, **options)

    def records(self, *words, **options):
        lines = map(json.loads, self.run("--json", *words, **options).splitlines())
        return [line for line in lines if line["type"] != "summary"]

    def show(self, kind, name, *words):
        return self.records("admin", kind, "show", name, *words)[0]

    def new_key(self, *words, **options):
        """The file of the key that a command makes."""
        path = self.cluster.folder / f"{random.getrandbits(64)}.key"
        assert "in the file" in self.run(*words, "--out", path, **options)
        return path

    def employee(self, name):
        self.admin("user", "create", name, "--group", "staff")
        return self.new_key("admin", "key", "create", "laptop", "--user", name)

    def reads(self, key, path):
        """Whether a key reads a file of `home`: by the command line, the HTTP API and S3."""
        try:
            by_s3 = bool(self.cluster.boto3(pair(key)).get_object(Bucket="home", Key=path)["Body"].read())
        except ClientError:
            by_s3 = False
        by_verb = self.cluster.cli("cat", f"home/{path}", "--key-file", key, check=False).returncode == 0
        return [by_verb, self.api.ask("GET", f"/v1/objects/home/{path}", key=pair(key))[0] == 200, by_s3]


def pair(key):
    return tuple(key.read_text().split())


@pytest.fixture(scope="module")
def office(base):
    cluster = Cluster(base / "identities", "--nodes", "1")
    yield Office(cluster)
    cluster.close()


def test_everybody_has_a_folder_and_gets_nothing_of_another(office, tmp_path):
    ann, anna = office.employee("ann"), office.employee("anna")
    office.run("ls", "home/ann/", key=ann)
    assert "your policies name cairn://home/ann/" in office.run("ls", "home", key=ann, code=DENIED)
    office.run("ls", "home/ann/absent/", key=ann, code=NOT_FOUND)
    files = {"small": b"small", "below/large": random.Random(1).randbytes(9 << 20)}
    for name, content in files.items():
        (tmp_path / "tree" / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / "tree" / name).write_bytes(content)
    small, large = (tmp_path / "tree" / name for name in files)
    office.run("put", small, "cairn://home/anna/diary", key=anna)
    office.run("put", large, "cairn://home/ann/large", key=ann)
    office.run("sync", tmp_path / "tree", "cairn://home/ann/tree", key=ann)
    office.run("sync", "cairn://home/ann/tree", tmp_path / "back", key=ann)
    office.run("get", "cairn://home/ann/large", tmp_path / "large", key=ann)
    assert {name: (tmp_path / "back" / name).read_bytes() for name in files} == files
    assert (tmp_path / "large").read_bytes() == files["below/large"]
    office.run("rm", "cairn://home/ann/large", key=ann)
    assert "tree/" in office.run("ls", "home/ann/", key=ann) and "large" not in office.run("ls", "home/ann/", key=ann)
    assert office.reads(ann, "ann/tree/small") == office.reads(anna, "anna/diary") == [True] * 3
    identity = office.api.ask("GET", "/v1/identity", key=pair(ann))[1]
    assert (identity["user"], identity["arn"]) == ("ann", "arn:aws:iam::000000000001:user/ann")
    assert identity["places"] == [{"bucket": "home", "prefix": "ann/"}] and not identity["manages_identities"]

    assert office.reads(ann, "anna/diary") == [False] * 3
    for words in [("ls", "home/anna/"), ("ls", "home"), ("rm", "home/anna/diary"), ("put", large, "cairn://home/anna/x")]:
        office.run(*words, key=ann, code=DENIED)
    office.run("cp", "cairn://home/anna/diary", "cairn://home/ann/taken", key=ann, code=DENIED)
    ask, s3 = lambda *request: office.api.ask(*request, key=pair(ann))[0], office.cluster.boto3(pair(ann))
    assert [ask("PUT", f"/v1/objects/home/{folder}/note", "x") for folder in ("ann", "anna")] == [201, 403]
    assert [ask("GET", f"/v1/objects/home?list&prefix={prefix}") for prefix in ("ann/", "ann", "anna/")] == [200, 403, 403]
    s3.put_object(Bucket="home", Key="ann/by-s3", Body=b"x")
    assert s3.list_objects_v2(Bucket="home", Prefix="ann/")["KeyCount"] == 4
    for refused in [lambda: s3.list_objects_v2(Bucket="home", Prefix="ann"), lambda: s3.put_object(Bucket="home", Key="anna/x")]:
        with pytest.raises(ClientError, match="AccessDenied"):
            refused()
    assert "by-s3" in office.run("ls", "home/ann", key=ann)
    office.run("get", "-r", "cairn://home/ann", tmp_path / "whole", key=ann)
    office.run("get", "-r", "cairn://home/anna", tmp_path / "other", key=ann, code=DENIED)
    assert pair(anna)[0] in office.admin("audit-log", "--search", "anna CreateAccessKey")
    office.run("rm", "-r", "--yes", "cairn://home/ann/tree/", key=ann)


def test_a_user_may_be_called_by_its_email_address_at_every_interface(office):
    name, secret = "mia.m@example.com", "a.secret:with.dots"
    MinioAdmin(endpoint=office.cluster.s3.removeprefix("http://"), credentials=StaticProvider(office.cluster.access, office.cluster.secret), secure=False).user_add(name, secret)
    office.admin("user", "set", name, "--group", "staff")
    key = office.file("mia.key", f"{name}\n{secret}\n")
    key.chmod(0o600)
    office.run("put", office.file("note", "note"), f"cairn://home/{name}/note", key=key)
    assert office.reads(key, f"{name}/note") == [True] * 3
    assert office.run("cat", f"home/{name}/note", "--direct=never", key=key) == "note"
    links = [office.run("presign", f"cairn://home/{name}/note", key=key).split()[0]]
    links.append(office.cluster.boto3(pair(key)).generate_presigned_url("get_object", {"Bucket": "home", "Key": f"{name}/note"}))
    assert [office.cluster.urlopen(link).read() for link in links] == [b"note"] * 2
    office.admin("user", "rm", name, "--force")


def test_a_user_that_disables_itself_is_told_that_it_is_done(office):
    office.admin("user", "create", "chief", "--cluster", "admin")
    key = office.new_key("admin", "key", "create", "laptop", "--user", "chief")
    office.admin("user", "set", "chief", "--disable", key=key)
    office.run("whoami", key=key, code=DENIED)


def test_a_leaver_stops_at_the_next_request(office):
    key = office.employee("leo")
    office.run("put", office.file("note", "note"), "cairn://home/leo/note", key=key)
    copy = office.new_key("assume", key=key)
    for stop, undo in [
        (["user", "set", "leo", "--disable"], ["user", "set", "leo", "--enable"]),
        (["user", "set", "leo", "--leave", "staff"], ["user", "set", "leo", "--group", "staff"]),
        (["key", "set", pair(key)[0], "--disable"], None),
    ]:
        office.admin(*stop, "--dry-run")
        assert office.reads(key, "leo/note") == [True] * 3
        office.admin(*stop)
        assert office.reads(key, "leo/note") == [False] * 3, stop
        office.run("cat", "home/leo/note", key=copy, code=DENIED)
        if undo:
            office.admin(*undo)
            assert eventually(lambda: office.api.ask("GET", "/v1/objects/home/leo/note", key=pair(key))[0] == 200, 10)
    assert "\tdisabled user:leo\t" in office.admin("key", "ls")
    assert "--force" in office.admin("user", "rm", "leo", code=CONFLICT)
    office.admin("user", "rm", "leo", "--force")
    assert pair(key)[0] not in office.admin("key", "ls")
    office.admin("user", "show", "leo", code=NOT_FOUND)


def test_entities_are_changed_shown_and_removed(office):
    text = office.file("read.json", READ_ALL, "utf-16")
    office.admin("policy", "create", "p", text, "--description", "reads", "--tag", "a=b")
    office.admin("group", "create", "g", "--policy", "p", "--cluster", "monitor")
    office.admin("user", "create", "u", "--group", "g", "--inline", f"mine={text}", "--tag", "a=1", "--tag", "b=2", "--disable")
    office.admin("user", "set", "U", "--rename", "v", "--policy", "readonly", "--untag", "a", "--enable")
    user = office.show("user", "v")
    assert (user["groups"], user["policies"], user["tags"], user["enabled"]) == (["g"], ["readonly"], {"b": "2"}, True)
    assert user["inline_policies"] == {"mine": READ_ALL} and user == {"type": "user", "schema": 1, **office.api.get("users/v")}
    assert "cluster\tmonitor\n" in office.admin("group", "show", "g") and office.admin("group", "show", "g").endswith("user\tv\n")
    office.admin("policy", "set", "p", office.file("own.json", OWN_FOLDER))
    shown, attached = office.records("admin", "policy", "show", "p")
    assert (shown["version"], shown["text"], shown["description"], attached["name"]) == (2, OWN_FOLDER, "reads", "g")
    assert "readonly\tbuilt-in\t" in office.admin("policy", "ls") and "\tenabled\t" in office.admin("user", "ls")
    for kind, name, holder in [("group", "g", "user v"), ("policy", "p", "group g")]:
        assert f"what it denies ends for {holder}" in office.admin(kind, "rm", name, "--force", "--dry-run")
    office.admin("user", "set", "v", code=USAGE)
    office.admin("user", "create", "V", code=CONFLICT)
    office.admin("user", "create", "w", "--policy", "none", code=NOT_FOUND)
    office.admin("user", "set", "v", "--leave", "g", "--detach", "readonly", "--remove-inline", "mine")
    office.admin("group", "set", "g", "--detach", "p")
    for kind, name in [("user", "v"), ("group", "g"), ("policy", "p")]:
        office.admin(kind, "rm", name, "--dry-run")
        assert f"\n{name}\t" in "\n" + office.admin(kind, "ls")
        assert [record["type"] for record in office.records("admin", kind, "rm", name)] == [f"{kind}_rm"]
        assert f"\n{name}\t" not in "\n" + office.admin(kind, "ls")


def test_a_fault_in_a_policy_is_named_by_its_file_line_and_element(office):
    wrong = office.file("wrong.json", policy(allow("s3:GetObjekt", "*")))
    assert "wrong.json: line 6: Action: " in office.admin("policy", "create", "wrong", wrong, code=USAGE)
    wrong.write_text(policy(allow("s3:GetObject", "arn:aws:s3:::home/*", Principal="*", Conditions={})))
    said = office.run("bucket", "policy", "home", "--set", wrong, code=USAGE)
    assert "wrong.json: line 9: " in said and "Conditions" in said
    document = {"policy": wrong.read_text()}
    assert "ine 9: " in office.api.do("PUT", "buckets/home/policy", document, 400)["detail"]
    assert office.api.ask("PUT", "/v1/buckets/home/policy", document, key=pair(office.employee("pia")))[0] == 403


def test_an_account_manages_its_own_identities_and_no_others(office):
    [account] = office.records("admin", "account", "create", "lab")
    office.admin("account", "name", "lab", "science")
    keeper = office.new_key("admin", "key", "create", "keeper", "--iam", "--account", "science")
    office.admin("user", "create", "sam", "--policy", "ManageOwnKeys", "--account", "science", key=keeper)
    assert office.show("user", "sam", "--account", account["tenant"])["arn"] == f"arn:aws:iam::{account['tenant']:012}:user/sam"
    assert f"{account['tenant']}\tscience\t1\t" in office.admin("account", "ls")
    office.admin("user", "ls", "--account", "lab", code=NOT_FOUND)
    for words in [("user", "ls", "--account", "1"), ("user", "ls", "--account", "x"), ("user", "set", "sam", "--cluster", "admin")]:
        office.admin(*words, key=keeper, code=DENIED)
    office.admin("key", "create", "k", "--user", "sam", "--grant", "*=all", key=keeper, code=USAGE)

    # Sam rotates a key without an administrator.
    old = office.new_key("admin", "key", "create", "old", "--user", "sam", key=keeper)
    new = office.new_key("admin", "key", "create", "new", "--user", "sam", key=old)
    office.admin("key", "set", pair(old)[0], "--disable", "--user", "sam", key=new)
    office.run("whoami", key=old, code=DENIED)
    office.admin("key", "rm", pair(old)[0], "--user", "sam", key=new)
    assert [key["name"] for key in office.records("admin", "key", "ls", "--user", "sam", key=new)] == ["new"]
    assert not office.records("whoami", key=new)[0]["manages_identities"]
    office.admin("user", "set", "sam", "--policy", "IAMFullAccess", key=keeper)
    assert office.records("whoami", key=new)[0]["manages_identities"]


def test_a_role_is_assumed_and_a_key_is_limited(office):
    rita, text = office.employee("rita"), office.file("read.json", READ_ALL)
    office.run("put", text, "cairn://home/shared")
    trusted = office.file("trust.json", trust({"AWS": "arn:aws:iam::000000000001:user/rita"}))
    office.admin("role", "create", "reader", "--trust", trusted, "--inline", f"read={text}")
    office.run("assume", "reader", "--duration", "2h", key=rita, code=USAGE)
    office.admin("role", "set", "reader", "--max-session", "2h")
    assert "\t7200 s\t" in office.admin("role", "ls") and "user/rita" in office.admin("role", "show", "reader")
    session = office.new_key("assume", "reader", "--duration", "2h", key=rita)
    assert office.run("cat", "home/shared", key=session) == READ_ALL and "role:reader temporary" in office.run("whoami", key=session)
    [key] = office.records("assume", "arn:aws:iam::000000000001:role/reader", key=rita)
    credentials = [key[part] for part in ("access_key", "secret_key", "session_token")]
    s3 = boto3.Session(*credentials, office.cluster.region).client("s3", endpoint_url=office.cluster.s3)
    assert s3.get_object(Bucket="home", Key="shared")["Body"].read().decode() == READ_ALL
    office.run("assume", "reader", key=office.employee("ralf"), code=DENIED)
    office.admin("role", "rm", "reader", "--force")
    office.run("cat", "home/shared", key=session, code=DENIED)

    limited = office.new_key("admin", "key", "create", "web", "--policy", text)
    assert office.reads(limited, "shared") == [True] * 3 and "*=all limited" in office.run("whoami", key=limited)
    office.run("rm", "home/shared", key=limited, code=DENIED)
    office.admin("key", "set", pair(limited)[0], "--no-policy")
    office.run("rm", "home/shared", key=limited)


def test_a_provider_keeps_what_is_not_named_and_never_shows_its_secret(office):
    secret = office.file("secret", "hunter2\n")
    sign_in = ["--client-id", "cairn", "--public-url", office.cluster.api, "--secret-file", secret]
    office.admin("provider", "create", "sso", "--issuer", ISSUER, *sign_in, "--rule", "realm.roles:dev=staff", "--disable")
    office.admin("provider", "set", "sso", "--audience", "a", "--audience", "b")
    shown = office.show("provider", "sso")
    issuer, rules = shown["settings"]["openid"], shown["settings"]["rules"]
    assert (issuer["client_id"], issuer["audiences"], shown["has_secret"], shown["approved"]) == ("cairn", ["a", "b"], True, True)
    assert rules == [{"claim": "realm.roles", "value": "dev", "group": "staff"}]
    directory = ["--ldap", "ldap://127.0.0.1:9", "--bind-dn", "cn=cairn", "--user-base", "ou=people", "--group-base", "ou=groups"]
    office.admin("provider", "create", "ad", *directory, "--secret-file", secret, "--rule", "cn=dev,ou=groups=staff", "--disable")
    assert "rules\tgroups:cn=dev,ou=groups=staff\n" in office.admin("provider", "show", "ad")
    office.admin("provider", "set", "sso", *directory, code=USAGE)
    assert "does not exist" in office.admin("provider", "set", "sso", "--rule", "dev=staf", code=USAGE)
    assert "a rule of" in office.admin("group", "set", "staff", "--rename", "crew", code=USAGE)
    assert "a rule of" in office.admin("group", "rm", "staff", code=CONFLICT)
    assert "hunter2" not in json.dumps(shown) + office.admin("provider", "ls") + office.admin("audit-log", "--search", "provider")
    assert "their keys stop for good; to pause it" in office.admin("provider", "rm", "sso", "--force", "--dry-run")
    for name in ("sso", "ad"):
        office.admin("provider", "rm", name)
    office.admin("provider", "create", "sso", "--issuer", ISSUER, *sign_in, "--rule", "dev=staff", "--disable")
    assert "their keys stop for good\n" in office.admin("provider", "rm", "sso", "--force")


def test_explain_names_the_statement_that_decides(office):
    key = office.employee("eve")
    explain = lambda *words, **options: office.admin("explain", *words, **options)
    said = explain("s3:GetObject", "home/eve/a", "--user", "eve")
    assert said.startswith("allowed: ") and 'Allow by statement 1 (Files) of policy "own-folder" of group "staff"' in said
    assert explain("s3:GetObject", "cairn://home/eve/a", key=key) == said == explain("s3:GetObject", "home/eve/a", "--key", pair(key)[0])
    assert "conditions do not hold" in explain("s3:ListBucket", "home/anna/", "--user", "eve", code=DENIED)
    explain("s3:ListBucket", "home", "--user", "eve", "--context", "s3:prefix=eve/")
    explain("s3:GetObject", "home/anna/a", "--user", "anna", key=key, code=DENIED)

    office.admin("provider", "create", "ci", "--issuer", ISSUER, "--audience", "cairn")
    condition = {"StringEquals": {"127.0.0.1:9/issuer:sub": "main"}}
    trusted = trust({"Federated": office.show("provider", "ci")["arn"]}, "sts:AssumeRoleWithWebIdentity", Condition=condition)
    office.admin("role", "create", "job", "--trust", office.file("trust.json", trusted))
    for subject, code in [("main", 0), ("fork", DENIED)]:
        claims = json.dumps({"iss": ISSUER, "aud": "cairn", "sub": subject, "exp": 1 << 32}).encode()
        token = office.file("token", f"e30.{base64.urlsafe_b64encode(claims).decode().rstrip('=')}.x\n")
        assert "signature was not checked" in explain("sts:AssumeRoleWithWebIdentity", "job", "--token", token, code=code)
    explain("sts:AssumeRoleWithWebIdentity", "job", "--token", key, code=USAGE)
    office.admin("provider", "rm", "ci")


def test_the_audit_log_names_who_did_what_and_holds_no_secret(office):
    office.admin("user", "create", "boss", "--policy", "IAMFullAccess")
    boss = office.new_key("admin", "key", "create", "k", "--user", "boss")
    office.admin("user", "create", "never", "--dry-run", key=boss)
    office.admin("user", "create", "audited", key=boss)
    key = office.new_key("admin", "key", "create", "k", "--user", "audited", key=boss)
    records = office.records("admin", "audit-log", "--search", f"BOSS {pair(boss)[0]}", "--limit", "2")
    assert [record["action"] for record in records] == ["CreateAccessKey", "CreateUser"] and "audited" in records[1]["target"]
    assert {(it["principal"], it["access_key"]) for it in records} == {("arn:aws:iam::000000000001:user/boss", pair(boss)[0])}
    everything = office.admin("audit-log", "--limit", "9999")
    assert "never" not in everything and pair(key)[1] not in everything and "aws:username" not in everything
    office.admin("audit-log", key=key, code=DENIED)
    assert pages(office.api, "audit-log?limit=7", "records") == office.api.get("audit-log")["records"]


def pages(api, path, member):
    page = api.get(path)
    items = page[member]
    while page["cursor"]:
        page = api.get(f"{path}&cursor={page['cursor']}")
        items += page[member]
    return items


def test_every_operation_answers_as_its_document_says(office):
    api, settings = office.api, {"openid": {"issuer": f"{ISSUER}/2"}}
    new = {
        "policies": {"text": READ_ALL},
        "groups": {"attach": ["x"]},
        "users": {"join": ["x"], "inline_policies": {"own": OWN_FOLDER}},
        "roles": {"trust": trust({"AWS": "000000000001"})},
        "providers": {"settings": settings, "secret": "s"},
    }
    for kind, body in new.items():
        made = api.do("POST", kind, {"name": "x", "tags": {"a": "1"}, **body})
        api.do("POST", kind, {"name": "x", **body}, 409)
        changed = api.do("PATCH", f"{kind}/x", {"tags": {"a": None, "b": "2"}})
        assert changed == {**made, "tags": {"b": "2"}} == api.get(f"{kind}/x?account=1")
        listed = api.get(kind)["entities"]
        assert pages(api, f"{kind}?limit=5", "entities") == listed and listed[-1]["name"] == "x"
        api.do("PATCH", f"{kind}/none", {"description": ""}, 404)
    assert "no field" in api.do("PATCH", "users/x", {"trust": ""}, 400)["detail"]
    assert [api.get(path)["entities"][0]["kind"] for path in ("groups/x/members", "policies/x/attachments")] == ["user", "group"]
    assert api.do("PUT", "providers/x", {"settings": settings})["has_secret"]
    assert not api.do("PUT", "providers/y", {"settings": {"openid": {"issuer": f"{ISSUER}/3"}}})["has_secret"]
    api.do("PUT", "providers/y", {"settings": {}}, 400)

    place = f"users/x/keys/{api.do('POST', 'users/x/keys', None, 201)['access_key']}"
    api.do("PATCH", place, {"enabled": False, "policy": READ_ALL}, 204)
    assert [(key["user"], key["enabled"], key["limited"]) for key in api.get("users/x/keys")["keys"]] == [("x", False, True)]
    api.do("DELETE", f"users/x/keys/{office.cluster.access}", status=404)
    api.do("DELETE", place, status=204)
    assert api.do("POST", "temporary-keys", {"role": "x", "seconds": 900}, 201)["arn"].endswith(":role/x")
    api.do("POST", "temporary-keys", {"seconds": 1}, 400)
    assert api.do("POST", "explain", {"action": "s3:GetObject", "resource": "home/a", "user": "x"})["allowed"]
    assert "?force" in api.do("DELETE", "policies/x", status=409)["detail"]
    for kind in new:
        api.do("DELETE", f"{kind}/x?force", status=204)
    assert len(api.get("audit-log?search=x&limit=1&account=1")["records"]) == 1

    operations = [it for item in api.document["paths"].values() for name, it in item.items() if name != "parameters"]
    assert {it["operationId"] for it in operations if "identities" in it.get("tags", [])} <= api.seen
