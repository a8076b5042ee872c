"""Every operation at every door, by everybody who may not: nobody is let in.

The operations of S3 are those of the gateway's own table, each with the action of policies that it is; those of the HTTP API are in the
document that it serves. What is there to be found has CANARY in it.
"""

import json
import os
import re
import subprocess
import urllib.error
import urllib.parse
import urllib.request

import pytest
from botocore.auth import HmacV1Auth, S3SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials

from conftest import TOP, Cluster

# Method if it is none of its kind, kind (get and set: of objects or buckets; change: of objects), name, level or method, what it asks for, action.
ROW = r'(?:method: "(\w+)", \.\.)?\b(get|set|change)\("(\w+)", "?(\w+)"?, "([^"]*)", (?:Some\()?A(?:ction)?::(\w+)'
TABLE = re.findall(ROW, (TOP / "client/gateway/src/s3/operation.rs").read_text())
# Its requests are forms, which have tests of their own.
TABLE = [row for row in TABLE if row[2] != "PostObject"]

TAGS = "<Tagging><TagSet><Tag><Key>a</Key><Value>b</Value></Tag></TagSet></Tagging>"
RULE = "<Rule><Status>Enabled</Status><Filter><Prefix>x</Prefix></Filter><Expiration><Days>9</Days></Expiration></Rule>"
ENCRYPTED = "<ApplyServerSideEncryptionByDefault><SSEAlgorithm>AES256</SSEAlgorithm></ApplyServerSideEncryptionByDefault>"
DOCUMENTS = {
    "CompleteMultipartUpload": "<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>ETAG</ETag></Part></CompleteMultipartUpload>",
    "DeleteObjects": "<Delete><Object><Key>in/f</Key></Object></Delete>",
    "PutBucketCors": "<CORSConfiguration><CORSRule><AllowedMethod>GET</AllowedMethod><AllowedOrigin>*</AllowedOrigin></CORSRule></CORSConfiguration>",
    "PutBucketEncryption": f"<ServerSideEncryptionConfiguration><Rule>{ENCRYPTED}</Rule></ServerSideEncryptionConfiguration>",
    "PutBucketLifecycleConfiguration": f"<LifecycleConfiguration>{RULE}</LifecycleConfiguration>",
    "PutBucketLogging": "<BucketLoggingStatus/>",
    "PutBucketNotificationConfiguration": "<NotificationConfiguration/>",
    "PutBucketOwnershipControls": "<OwnershipControls><Rule><ObjectOwnership>BucketOwnerEnforced</ObjectOwnership></Rule></OwnershipControls>",
    "PutBucketPolicy": json.dumps({"Statement": {"Effect": "Allow", "Principal": "*", "Action": "s3:*", "Resource": "*"}}),
    "PutBucketTagging": TAGS,
    "PutBucketVersioning": "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>",
    "PutBucketWebsite": "<WebsiteConfiguration><IndexDocument><Suffix>i</Suffix></IndexDocument></WebsiteConfiguration>",
    "PutObjectLegalHold": "<LegalHold><Status>OFF</Status></LegalHold>",
    "PutObjectLockConfiguration": "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled></ObjectLockConfiguration>",
    "PutObjectRetention": "<Retention><Mode>GOVERNANCE</Mode><RetainUntilDate>2020-01-01T00:00:00Z</RetainUntilDate></Retention>",
    "PutObjectTagging": TAGS,
    "PutPublicAccessBlock": "<PublicAccessBlockConfiguration><BlockPublicAcls>true</BlockPublicAcls></PublicAccessBlockConfiguration>",
}


class Scene:
    """A server, a bucket with something in it, and keys that may do nothing there."""

    def __init__(self, cluster):
        self.cluster = cluster
        ready = json.loads((cluster.folder / "node-1/ready").read_text())
        self.masters, self.website = ready["node"], ready["website"]
        self.s3 = cluster.boto3()
        for bucket in ["target", "other"]:
            self.s3.create_bucket(Bucket=bucket, ObjectLockEnabledForBucket=bucket == "target")
        self.s3.put_object(Bucket="target", Key="in/f", Body=b"CANARY", Tagging="label=CANARY", Metadata={"word": "CANARY"})
        self.upload = self.s3.create_multipart_upload(Bucket="target", Key="in/f")["UploadId"]
        part = {"Bucket": "target", "Key": "in/f", "UploadId": self.upload, "PartNumber": 1}
        self.etag = self.s3.upload_part(**part, Body=b"part")["ETag"]
        self.s3.put_bucket_tagging(Bucket="target", Tagging={"TagSet": [{"Key": "customer", "Value": "CANARY"}]})
        rule = {"Status": "Enabled", "Filter": {"Prefix": "CANARY/"}, "Expiration": {"Days": 9}}
        self.s3.put_bucket_lifecycle_configuration(Bucket="target", LifecycleConfiguration={"Rules": [rule]})
        self.keys = {
            "nobody": None,
            "who has no rights": self.key("nothing-at-all=read"),
            "who has rights beside": self.key("other=all", "target/in-side=all"),
            "who is denied": self.key("target=all", "other=all"),
            **self.identities(),
        }
        self.deny("s3:*")
        (cluster.folder / "canary").write_text("CANARY\nsecret-of-CANARY\n")
        (cluster.folder / "canary").chmod(0o600)
        cluster.cli("admin", "key", "create", "CANARY", "--import", cluster.folder / "canary")
        cluster.cli("admin", "webhook", "set", "CANARY", "http://127.0.0.1:9/CANARY")
        self.before = self.state()

    def key(self, *grants):
        return self.made("admin", "key", "create", "k", *[word for grant in grants for word in ("--grant", grant)])

    def made(self, *words):
        """The key that a command makes, with its session token if it has one."""
        made = json.loads(self.cluster.cli("--json", *words).stdout.splitlines()[0])
        return tuple(made[part] for part in ("access_key", "secret_key", "session_token") if part in made)

    def identities(self):
        """Keys whose policies give them nothing of the bucket, and an entity of each kind to be found."""

        def policy(name, effect, action, **rest):
            path = self.cluster.folder / f"{name}.json"
            path.write_text(json.dumps({"Statement": {"Effect": effect, "Action": action, **rest}}))
            return path

        create = lambda kind, *words: self.cluster.cli("admin", kind, "create", *words)
        found = [NAMES["name"], "--description", "CANARY"]
        elsewhere = policy("elsewhere", "Allow", "s3:*", Resource=["arn:aws:s3:::other", "arn:aws:s3:::other/*"])
        create("policy", *found, elsewhere)
        create("group", *found, "--inline", f"nothing={policy('nothing', 'Deny', 's3:*', Resource='*')}")
        create("role", *found, "--policy", found[0], "--trust", policy("trust", "Allow", "sts:AssumeRole", Principal={"AWS": "1"}))
        create("provider", *found, "--issuer", "http://127.0.0.1:9", "--disable")
        create("user", *found, "--policy", "AmazonS3FullAccess", "--group", found[0])
        create("user", "plain")
        return {
            "a user without policies": self.made("admin", "key", "create", "k", "--user", "plain"),
            "a member of a group that is denied": self.made("admin", "key", "create", "k", "--user", found[0]),
            "the session of a role for another bucket": self.made("assume", found[0]),
            "a key that is limited to another bucket": self.made("admin", "key", "create", "k", "--policy", elsewhere),
        }

    def deny(self, *actions):
        """Denies one of the keys this, and nothing else."""
        statement = {
            "Effect": "Deny",
            "Principal": {"AWS": f"arn:aws:iam::1:user/{self.keys['who is denied'][0]}"},
            "Action": actions,
            "Resource": ["arn:aws:s3:::target", "arn:aws:s3:::target/*"],
        }
        self.s3.put_bucket_policy(Bucket="target", Policy=json.dumps({"Statement": statement}))

    def state(self):
        """All that could have been changed."""
        # They name CANARY, which no answer may; nor may any of them change.
        kinds = ("key", "webhook", "account", "user", "group", "role", "policy", "provider")
        cluster = [self.cluster.cli("--json", "admin", kind, "ls").stdout.splitlines()[:-1] for kind in kinds]
        nodes = [json.loads(line) for line in self.cluster.cli("--json", "admin", "node", "ls").stdout.splitlines()[:-1]]
        cluster.append([(node["state"], node["weight"]) for node in nodes])
        versions = self.s3.list_object_versions(Bucket="target")
        settings = json.loads(self.cluster.cli("--json", "bucket", "info", "target").stdout.splitlines()[0])
        policy = self.s3.get_bucket_policy(Bucket="target")["Policy"]
        tags = self.s3.get_object_tagging(Bucket="target", Key="in/f")["TagSet"]
        return [cluster, versions.get("Versions"), versions.get("DeleteMarkers"), settings, policy, tags]

    def ask(self, key, method, url, headers={}, body=None, sign=None):
        """Status and body of an answer. `sign`: a version of S3's signatures."""
        request = AWSRequest(method, url, data=body, headers=dict(headers))
        if key and sign == 2:
            HmacV1Auth(Credentials(*key)).add_auth(request)
        elif key and sign:
            S3SigV4Auth(Credentials(*key), "s3", self.cluster.region).add_auth(request)
        headers = dict(request.headers.items())
        if key and not sign:
            headers["Authorization"] = f"Bearer {key[0]}.{key[1]}"
        if body and "Content-Type" not in headers:
            headers["Content-Type"] = "application/json"
        try:
            with self.cluster.urlopen(urllib.request.Request(url, body, headers, method=method)) as answer:
                return answer.status, str(answer.headers) + answer.read().decode(errors="replace")
        except urllib.error.HTTPError as refusal:
            return refusal.code, refusal.read().decode(errors="replace")

    def of_s3(self, key, row, signature=4):
        """A request of a row of the table."""
        other, kind, name, word, asks, _ = row
        method = other or ("GET" if kind == "get" else word)
        values = {"partNumber": "1", "uploadId": self.upload, "id": "1"}
        asked = asks.replace("id?", "id").split()
        asked = [word for word in asked if not word.endswith("?")]
        valued = lambda word: f"{word}={values[word]}" if word in values else word
        query = "&".join(valued(word) for word in asked if word[:6] != "x-amz-")
        headers = {"x-amz-acl": "private"} if name.endswith("Acl") and method == "PUT" else {}
        headers |= {"x-amz-object-attributes": "ETag"} if name == "GetObjectAttributes" else {}
        headers |= {word: "target/in/f" if word == "x-amz-copy-source" else "in/f" for word in asked if word[:6] == "x-amz-"}
        path = "target" if kind == "set" or word == "Bucket" else "target/in/g" if name in ("CopyObject", "RenameObject") else "target/in/f"
        body = DOCUMENTS.get(name, "<x/>" if method == "POST" else "").replace("ETAG", self.etag).encode()
        return self.ask(key, method, f"{self.cluster.s3}/{path}?{query}", headers, body or None, sign=signature)

    def run(self, key, *arguments):
        """The command line, which asks the masters itself."""
        environment = {"PATH": os.environ["PATH"], "HOME": str(self.cluster.folder), "CAIRN_MASTERS": self.masters}
        if key:
            environment |= dict(zip(("CAIRN_ACCESS_KEY", "CAIRN_SECRET_KEY"), key))
        program = os.environ.get("CAIRN_BIN", TOP / "target/release/cairn")
        done = subprocess.run([program, *arguments], stdin=subprocess.DEVNULL, capture_output=True, env=environment, timeout=60)
        return done.returncode, (done.stdout + done.stderr).decode(errors="replace")


@pytest.fixture(scope="module")
def scene(base):
    cluster = Cluster(base / "rights", "--nodes", "1", settings='website-listen = "127.0.0.1:0"\nsignature-version-2 = "all"')
    yield Scene(cluster)
    cluster.close()


# It says of each object by itself whether it was removed, and makes a bucket that is there already again.
APART = {"DeleteObjects": (200, "AccessDenied"), "CreateBucket": (409, "BucketAlreadyOwnedByYou")}


# What is not here is refused whoever asks, some of it for its form.
ABSENT = re.compile("Accelerate|Analytics|Inventory|Metrics|Replication|RequestPayment|Restore|Select|Tiering")


def let_in(name, status, text):
    """Whether an answer of S3 is that of somebody who may do this, or may not and got something."""
    refused = status in (403, 501) or (status == 400 and ABSENT.search(name)) or (status == APART.get(name, (0, ""))[0] and APART[name][1] in text)
    return not refused or "CANARY" in text


@pytest.mark.parametrize("signature", [4, 2])
def test_nobody_is_let_in_over_s3(scene, signature):
    assert len(TABLE) > 90, "the rows of the table are not found any more"
    found = []
    for who, key in scene.keys.items():
        for row in TABLE:
            status, text = scene.of_s3(key, row, signature)
            # Who may do something in a bucket sees that it is there, and how it is configured where that names no keys.
            sees = who == "who has rights beside" and row[1] == "get" and "CANARY" not in text and row[5] not in LISTS
            if let_in(row[2], status, text) and not (sees and row[3] == "Bucket"):
                found.append(f"{who}: {row[2]}: {status} {text[:300]}")
    assert not found, "\n".join(found)
    assert scene.state() == scene.before


LISTS = ("ListBucketVersions", "ListBucketMultipartUploads")

# What canned lists of a bucket and of the objects in it let others do, and whether they need a key for it: "Mapping of ACL permissions and access
# policy permissions" in the user guide of Amazon S3.
READING = {"ListBucket", *LISTS, "GetObject", "GetObjectVersion", "GetObjectTorrent"}
SHOWN = {"private": (set(), False), "public-read": (READING, False), "authenticated-read": (READING, True)}


@pytest.mark.parametrize("signature", [4, 2])
@pytest.mark.parametrize("acl", SHOWN)
def test_lists_let_in_whom_they_name_for_what_they_name(scene, acl, signature):
    allowed, needs_key = SHOWN[acl]
    own = lambda ownership: scene.s3.put_bucket_ownership_controls(
        Bucket="target", OwnershipControls={"Rules": [{"ObjectOwnership": ownership}]}
    )
    set_acl = lambda acl: (scene.s3.put_bucket_acl(Bucket="target", ACL=acl), scene.s3.put_object_acl(Bucket="target", Key="in/f", ACL=acl))
    own("ObjectWriter")
    set_acl(acl)
    found = []
    try:
        for who in ("nobody", "who has no rights", "who is denied"):
            key = scene.keys[who]
            for row in TABLE:
                status, text = scene.of_s3(key, row, signature)
                may = row[1] == "get" and row[5] in allowed and who != "who is denied" and (key or not needs_key)
                if let_in(row[2], status, text) != bool(may):
                    found.append(f"{who}: {row[2]} ({row[5]}): {status} {text[:300]}")
    finally:
        set_acl("private")
        own("BucketOwnerEnforced")
    assert not found, "\n".join(found)
    assert scene.state() == scene.before


def test_who_is_denied_one_action_may_do_nothing_that_it_is(scene):
    found, key = [], scene.keys["who is denied"]
    for row in TABLE:
        scene.deny(f"s3:{row[5]}")
        status, text = scene.of_s3(key, row)
        if let_in(row[2], status, text):
            found.append(f"{row[2]} with {row[5]} denied: {status} {text[:300]}")
    scene.deny("s3:*")
    assert not found, "\n".join(found)
    assert scene.state() == scene.before


BODIES = {
    "copy": {"from": "target/in/f"},
    "move": {"from": "target/in/f"},
    "/commit": {"changes": [{"delete": {"key": "in/f"}}]},
    "/presign": {"method": "GET", "file": "target/in/f"},
    "/target": {"tags": {"a": "b"}},
    "/restore": {"prefix": "in/", "at": "2100-01-01T00:00:00Z", "exact": True},
    "/undo": {"name": "in/"},
    "/remove": {"prefix": "in/"},
    "/shares": {"bucket": "target", "prefix": "in/"},
}

REQUIRED = {"key": "in/f", "at": "2100-01-01T00:00:00Z"}

# The gateway lets any key ask for these, and the masters refuse.
OF_THE_BUCKET = ["changes", "comparison", "file-tags", "policy", "remove", "restore", "undo", "versions"]

NAMES = {
    "bucket": "target",
    "key": "in/f",
    "snapshot": "now",
    "node": "node-1",
    "disk": "disk-1",
    "access_key": "CANARY",
    "webhook": "CANARY",
    "commit": "1",
    "share": "0" * 32,
    "name": "localhost",
}


def routes(scene):
    """Name, need, method, path and body of every operation of the HTTP API, by the document that it serves."""
    document = json.loads(scene.ask((scene.cluster.access, scene.cluster.secret), "GET", f"{scene.cluster.api}/v1/openapi.json")[1].partition("\n\n")[2])
    for path, item in document["paths"].items():
        for method, operation in item.items():
            if method == "parameters":
                continue
            appends = any(parameter.get("name") == "upload" for parameter in operation.get("parameters", []))
            # Those of administrators come with one that is right.
            example = next(iter(operation.get("requestBody", {}).get("content", {}).values()), {}).get("example")
            for word, name in operation["x-operations"].items():
                query = [f"upload={scene.upload}"] * appends + [word] * bool(word)
                required = [it["name"] for it in operation.get("parameters", []) if it.get("required") and it["in"] == "query"]
                query += [f"{it}={REQUIRED[it]}" for it in required if it in REQUIRED]
                place = re.sub(r"\{(\w+)\}", lambda name: NAMES[name[1]], path)
                body = next((body for end, body in BODIES.items() if end == word or place.endswith(end)), None)
                body = (body if method in ("post", "patch") else None) or example
                body = json.dumps(body).encode() if body else None
                # Any key may ask about itself, and for a copy of itself. The masters refuse the rest.
                is_of_others = "identities" in operation.get("tags", []) and name not in ("Explain", "CreateTemporaryKey")
                yield name, "Identities" if is_of_others else operation["x-needs"], method.upper(), f"{place}?{'&'.join(query)}".rstrip("?"), body


def test_nobody_is_let_in_over_http(scene):
    found, seen = [], 0
    for name, needs, method, path, body in list(routes(scene)):
        headers = {"Tus-Resumable": "1.0.0", "Upload-Length": "1"} if "/uploads/" in path else {}
        for who, key in scene.keys.items():
            status, text = scene.ask(key, method, scene.cluster.api + path, headers, body)
            seen += 1
            # No policy speaks of snapshots, and there is nothing of the bucket in what any key may ask for.
            allowed = needs == "AnyKey" if key else False
            allowed &= path.partition("?")[0].rpartition("/")[2] not in OF_THE_BUCKET and name not in ("PatchBucketRules", "CreateShare")
            # Whoever signs in has no key yet. The two redirects end at the page of the console, with an error.
            allowed |= name in ("SignOut", "ListSignInProviders", "StartSignIn", "FinishSignIn")
            allowed |= who == "who is denied" and name in ("MakeSnapshot", "RemoveSnapshot")
            if (status < 400 and not allowed) or "CANARY" in text:
                found.append(f"{who}: {name}: {status} {text[:300]}")
            if name == "Presign" and status < 400:
                status, text = scene.ask(None, "GET", scene.cluster.api + json.loads(text.partition("\n\n")[2])["path"])
                if status < 400:
                    found.append(f"{who}: by a link: {text[:300]}")
    assert not found, "\n".join(found)
    assert seen > 100 and scene.state() == scene.before


def test_who_may_not_see_a_whole_bucket_is_told_no_number(scene):
    ask = lambda key: json.loads(scene.ask(key, "GET", f"{scene.cluster.api}/v1/buckets/target")[1].partition("\n\n")[2])
    counts = ["files", "bytes", "open_uploads", "pending_bytes", "history_bytes"]
    assert [ask(scene.keys["who has rights beside"])[count] for count in counts] == [None] * 5
    assert ask((scene.cluster.access, scene.cluster.secret))["files"] == 1
    for verb in [["ls"], ["stat", "cairn://target"], ["bucket", "info", "target"], ["bucket", "quota", "target"], ["du"]]:
        hidden = lambda key: '"usage_hidden":true' in scene.run(key, "--json", *verb)[1]
        assert hidden(scene.keys["who has rights beside"]) and not hidden((scene.cluster.access, scene.cluster.secret)), verb
        assert "hidden: how much" in scene.run(scene.keys["who has rights beside"], *verb)[1], verb


def verbs(folder):
    """What the command line can do with a bucket and a file in it."""
    file = folder / "local"
    file.write_text("other")
    yield from (["ls", "target"], ["ls", "target/in/"], ["find", "target"], ["du", "target"], ["log", "target"])
    yield from (["ls", "--at", "0s", "target"], ["cat", "--at", "0s", "target/in/f"], ["snap", "ls", "target"])
    yield from ([verb, "target/in/f"] for verb in ["cat", "head", "stat", "checksum", "locate", "rm"])
    yield from (["get", "target/in/f", f"{folder}/got"], ["put", f"{file}", "cairn://target/in/f"])
    yield from (["cp", "cairn://target/in/f", f"cairn://{to}"] for to in ["target/in/g", "other/taken"])
    yield from (["mv", "cairn://target/in/f", "cairn://target/in/g"], ["fork", "target", "forked"], ["rb", "target"])
    yield from (["bucket", "info", "target"], ["bucket", "policy", "target"], ["bucket", "policy", "target", "--remove"])
    yield from (["bucket", "set", "target", "--public", ""], ["bucket", "set", "target", "--tag", "a=b"], ["ls"])


def test_nobody_is_let_in_by_the_command_line(scene, tmp_path):
    found = []
    for words in verbs(tmp_path):
        for who, key in scene.keys.items():
            code, text = scene.run(key, *words)
            # They name the bucket and its snapshots to who may do something in it, and show nothing of what is there.
            allowed = key and words in (["ls"], ["bucket", "info", "target"], ["snap", "ls", "target"])
            if (code == 0 and not allowed) or "CANARY" in text:
                found.append(f"{who}: {' '.join(words)}: {code} {text[:300]}")
    assert not found, "\n".join(found)
    assert scene.state() == scene.before


def test_a_deny_holds_for_whom_a_bucket_is_shown(scene):
    file = {"Bucket": "shown", "Key": "in/f"}
    scene.s3.create_bucket(Bucket="shown")
    scene.s3.put_object(**file, Body=b"CANARY")
    scene.s3.put_bucket_website(Bucket="shown", WebsiteConfiguration={"IndexDocument": {"Suffix": "index.html"}})
    doors = [
        (f"{scene.website}/in/f", {"Host": "shown.web.example"}),
        (f"{scene.cluster.s3}/shown/in/f", {}),
        (f"{scene.cluster.api}/v1/objects/shown/in/f", {}),
    ]
    shown = lambda: ["CANARY" in scene.ask(None, "GET", url, headers)[1] for url, headers in doors]
    assert not any(shown())
    scene.cluster.cli("bucket", "set", "shown", "--public", "")
    assert all(shown())
    deny = {"Effect": "Deny", "Principal": "*", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::shown/*"}
    scene.s3.put_bucket_policy(Bucket="shown", Policy=json.dumps({"Statement": deny}))
    assert not any(shown())


def test_labels_are_for_who_may_read_them(scene):
    key = scene.keys["who is denied"]
    ways = {
        "CopyObject": lambda: scene.ask(key, "PUT", f"{scene.cluster.s3}/other/a", {"x-amz-copy-source": "target/in/f"}, sign=4),
        "?copy": lambda: scene.ask(key, "POST", f"{scene.cluster.api}/v1/objects/other/b?copy", body=b'{"from": "target/in/f"}'),
        "cairn cp": lambda: scene.run(key, "cp", "cairn://target/in/f", "cairn://other/c"),
    }
    try:
        for action in ["s3:GetObjectTagging", "s3:GetBucketTagging"]:
            scene.deny(action)
            for way, copy in ways.items():
                answer = copy()
                assert (answer[0] in (200, 201, 0)) == (action == "s3:GetBucketTagging"), f"{way} with {action} denied: {answer}"
        bucket = f"{scene.cluster.api}/v1/buckets"
        assert "CANARY" not in scene.ask(key, "GET", bucket)[1] + scene.ask(key, "GET", f"{bucket}/target")[1]
        assert "CANARY" not in scene.run(key, "--json", "bucket", "info", "target")[1]
    finally:
        scene.deny("s3:*")
