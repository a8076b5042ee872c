"""An import is complete, or says what is not; and it grants no more than the old store did. The old store is a mock."""

import gzip
import json
import os
import random
import socket
import sys
import threading
import urllib.error
from datetime import UTC, datetime, timedelta

import pytest
from conftest import Cluster
from mock_store import MockStore, Object, refusal

LOCK = "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled></ObjectLockConfiguration>"
EVERYBODY = "<URI>http://acs.amazonaws.com/groups/global/AllUsers</URI>"


@pytest.fixture(scope="module")
def new(base):
    """The new store."""
    store = Cluster(base / "complete", "--nodes", "1", "--replicas", "1")
    yield store
    store.close()


def run(new, *arguments, **variables):
    """Runs `cairn import`; returns its exit code and what it printed, by type. Without variables it has a key of the old store."""
    environment = {name: value for name, value in os.environ.items() if not name.startswith("AWS_") and "proxy" not in name.lower()}
    environment |= variables or {"AWS_ACCESS_KEY_ID": "old", "AWS_SECRET_ACCESS_KEY": "secret"}
    done = new.cli("--json", "import", *arguments, check=False, env=environment | {"CAIRN_S3_ENDPOINT": new.s3})
    printed = {}
    for line in map(json.loads, done.stdout.splitlines() + done.stderr.splitlines()):
        printed.setdefault(line["type"], []).append(line)
    return done.returncode, printed


def settings(printed):
    return {line["setting"]: (line["state"], line["reason"] or "") for line in printed.get("import_setting", [])}


def remarks(printed):
    return " ".join(f"{line['path'].rpartition('/')[2]}: {line['remark']}" for line in printed.get("import_remark", []))


def is_public(new, path):
    try:
        return new.urlopen(f"{new.s3}/{path}").status == 200
    except urllib.error.HTTPError as error:
        assert error.code == 403
        return False


def block(*rules):
    return "<PublicAccessBlockConfiguration>" + "".join(f"<{rule}>true</{rule}>" for rule in rules) + "</PublicAccessBlockConfiguration>"


def denying(bucket, action, condition):
    resources = [f"arn:aws:s3:::{bucket}", f"arn:aws:s3:::{bucket}/*"]
    return json.dumps({"Statement": [{"Effect": "Deny", "Principal": "*", "Action": action, "Resource": resources, "Condition": condition}]})


def with_acls(*grantees):
    """A fault by which these may read every object."""

    def answer(request):
        if "acl" in request.query:
            grants = "".join(f"<Grant><Grantee>{who}</Grantee><Permission>READ</Permission></Grant>" for who in grantees if request.key)
            return 200, {}, f"<AccessControlPolicy><Owner><ID>me</ID></Owner><AccessControlList>{grants}</AccessControlList></AccessControlPolicy>".encode()

    return answer


@pytest.mark.parametrize("part, setting", [("retention", "object-lock"), ("legal-hold", "object-lock"), ("tagging", "tagging"), ("acl", "acl")])
def test_what_the_key_cannot_see_stops_the_import_unless_it_is_left_out(new, part, setting):
    bucket = f"unseen-{part}"
    with MockStore({"a": Object(b"a")}) as old:
        old.settings["object-lock"] = LOCK
        old.faults = [lambda request: request.part == part and refusal(403, "AccessDenied"), with_acls()]
        for options in [["--dry-run"], [], ["--in-cluster"]]:
            code, printed = run(new, f"{old.url}/{bucket}", *options)
            assert code == 4 and printed["error"][0]["advice"].endswith(f"--without {setting}"), printed
        assert bucket not in str(new.boto3().list_buckets())
        assert run(new, f"{old.url}/{bucket}", "--without", setting)[0] == 0
        assert run(new, "switch", f"{old.url}/{bucket}")[0] == 4


def test_a_lock_that_is_hidden_below_one_prefix_fails_that_object(new):
    with MockStore({"a": Object(b"a"), "legal/b": Object(b"b")}) as old:
        old.settings["object-lock"] = LOCK
        old.faults = [lambda request: request.part == "retention" and request.key == "legal/b" and refusal(403, "AccessDenied")]
        code, printed = run(new, f"{old.url}/hidden-lock")
    assert code == 8 and [line["path"].rpartition("/")[2] for line in printed["error"]] == ["b"], printed


@pytest.mark.parametrize("options", [[], ["--in-cluster"]])
def test_the_default_bucket_of_amazon_comes_over(new, options):
    bucket, s3 = f"amazon-{len(options)}", new.boto3()
    rule = "<ApplyServerSideEncryptionByDefault><SSEAlgorithm>AES256</SSEAlgorithm></ApplyServerSideEncryptionByDefault>"
    rule += "<BucketKeyEnabled>true</BucketKeyEnabled><BlockedEncryptionTypes><EncryptionType>SSE-C</EncryptionType></BlockedEncryptionTypes>"
    with MockStore({"a": Object(b"a", **{"x-amz-server-side-encryption": "AES256"})}) as old:
        old.settings = {
            "encryption": f"<ServerSideEncryptionConfiguration><Rule>{rule}</Rule></ServerSideEncryptionConfiguration>",
            "publicAccessBlock": block("BlockPublicAcls", "IgnorePublicAcls", "BlockPublicPolicy", "RestrictPublicBuckets"),
            "ownershipControls": "<OwnershipControls><Rule><ObjectOwnership>BucketOwnerEnforced</ObjectOwnership></Rule></OwnershipControls>",
        }
        code, printed = run(new, f"{old.url}/{bucket}", *options)
        assert code == 0 and settings(printed)["encryption"] == ("copied in part", "SSE-C is blocked there, and not here"), printed
        assert not options or run(new, "status", bucket, "--wait")[0] == 0
        assert {state for state, _ in settings(run(new, f"{old.url}/{bucket}")[1]).values()} == {"the same"}
    assert s3.head_object(Bucket=bucket, Key="a")["ServerSideEncryption"] == "AES256"
    assert set(s3.get_public_access_block(Bucket=bucket)["PublicAccessBlockConfiguration"].values()) == {True}


@pytest.mark.parametrize("options", [[], ["--in-cluster"]])
def test_settings_that_would_refuse_the_copy_are_set_last(new, options):
    bucket, s3 = f"last-{len(options)}", new.boto3()
    policy = denying(bucket, "s3:PutObject", {"Null": {"s3:x-amz-server-side-encryption": "true"}})
    with MockStore({"a": Object(b"a")}) as old:
        old.settings, old.faults = {"policy": policy, "publicAccessBlock": block("BlockPublicAcls")}, [with_acls(EVERYBODY)]
        code, printed = run(new, f"{old.url}/{bucket}", *options)
        assert code == 0 and (not options or run(new, "status", bucket, "--wait")[0] == 0), printed
        assert is_public(new, f"{bucket}/a") and json.loads(s3.get_bucket_policy(Bucket=bucket)["Policy"]) == json.loads(policy)
        assert s3.get_public_access_block(Bucket=bucket)["PublicAccessBlockConfiguration"]["BlockPublicAcls"]
        assert run(new, f"{old.url}/{bucket}", "--details")[0] == 0 and is_public(new, f"{bucket}/a")


def test_a_policy_that_asks_for_https_lets_the_first_pass_through_and_is_named_to_the_next(new):
    with MockStore({"a": Object(b"a")}) as old:
        old.settings["policy"] = denying("https-only", "s3:*", {"Bool": {"aws:SecureTransport": "false"}})
        code, printed = run(new, f"{old.url}/https-only")
        assert code == 0 and printed["import_report"][0]["read"] == 1 and settings(printed)["policy"][0] == "copied", printed
        code, printed = run(new, f"{old.url}/https-only")
        assert code == 4 and "cairn bucket policy https-only --remove" in printed["error"][0]["advice"], printed
        new.cli("bucket", "policy", "https-only", "--remove")
        assert run(new, f"{old.url}/https-only")[0] == 0


def test_no_object_is_more_public_than_it_was_and_what_it_lacks_is_named(new):
    metadata = {"x-amz-meta-x-amz-acl": "*=read", "x-amz-meta-x-amz-storage-class": "STANDARD_IA", "x-amz-meta-kept": "1"}
    with MockStore({"open": Object(b"a"), "blocked": Object(b"b", **metadata)}) as old:

        def blocks(request):
            return request.key == "blocked" and "X-Amz-Signature" not in request.query and refusal(403, "AccessDenied")

        old.faults = [blocks, with_acls(EVERYBODY, "<ID>partner</ID>")]
        planned = remarks(run(new, f"{old.url}/granted", "--dry-run")[1])
        code, printed = run(new, f"{old.url}/granted")
        for said in ["open: these grants of its ACL are not copied: READ for partner", "blocked: its ACL public-read is not copied"]:
            assert code == 0 and said in remarks(printed) and said in planned, printed
        assert (is_public(new, "granted/open"), is_public(new, "granted/blocked")) == (True, False)
        head = new.boto3().head_object(Bucket="granted", Key="blocked")
        assert (head["Metadata"], head.get("StorageClass")) == ({"kept": "1", "x-amz-acl": "*=read", "x-amz-storage-class": "STANDARD_IA"}, None)
        # Cairn does not know this condition, so nothing here would deny what the ACL allows.
        old.settings["policy"] = denying("unguarded", "s3:GetObject", {"StringNotEquals": {"aws:SourceVpce": "vpce-1"}})
        for options in [["--dry-run"], []]:
            code, printed = run(new, f"{old.url}/unguarded", *options)
            assert code == (7 if options else 8) and settings(printed)["policy"][0] == "not copied" and "open: its ACL public-read is not" in remarks(printed), printed
        assert not is_public(new, "unguarded/open")
        statement = {"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::shown/*"}
        old.settings["policy"] = json.dumps({"Statement": statement})
        assert "Block Public Access" in settings(run(new, f"{old.url}/shown")[1])["policy"][1]


def test_rules_of_a_lifecycle_come_one_by_one_and_the_dry_run_agrees(new):
    rules = {
        "plain": "<Expiration><Days>9</Days></Expiration>",
        "all": "<Expiration><Days>400</Days><ExpiredObjectAllVersions>true</ExpiredObjectAllVersions></Expiration>",
        "newer": "<NoncurrentVersionExpiration><NewerNoncurrentVersions>3</NewerNoncurrentVersions></NoncurrentVersionExpiration>",
        "tier": "<Transition><Days>1</Days><StorageClass>COLD</StorageClass></Transition>",
        "rare": "<Transition><Days>30</Days><StorageClass>STANDARD_IA</StorageClass></Transition>",
    }
    rules = [f"<Rule><ID>{name}</ID><Status>Enabled</Status><Filter><Prefix></Prefix></Filter>{rule}</Rule>" for name, rule in rules.items()]
    with MockStore({}) as old:
        old.settings["lifecycle"] = f"<LifecycleConfiguration>{''.join(rules)}</LifecycleConfiguration>"
        (dry_code, planned), (code, printed) = (run(new, f"{old.url}/rules", *options) for options in [["--dry-run"], []])
    state, reason = settings(printed)["lifecycle"]
    assert (dry_code, code, state, settings(planned)["lifecycle"]) == (0, 0, "copied in part", ("would be copied in part", reason))
    assert all(f"rule {name}" in reason for name in ["all", "newer", "tier"]), reason
    assert [rule["ID"] for rule in new.boto3().get_bucket_lifecycle_configuration(Bucket="rules")["Rules"]] == ["plain", "all", "rare"]


def test_one_bucket_that_cannot_come_does_not_stop_the_others(new):
    names = "".join(f"<Bucket><Name>{name}</Name></Bucket>" for name in ["Not_A_Name", "after-it"])
    with MockStore({"a": Object(b"a")}) as old:
        old.faults = [lambda request: not request.bucket and (200, {}, f"<ListAllMyBucketsResult><Buckets>{names}</Buckets></ListAllMyBucketsResult>".encode())]
        code, printed = run(new, old.url, "--all")
    assert code == 8 and new.boto3().get_object(Bucket="after-it", Key="a")["Body"].read() == b"a", printed


def test_objects_that_stores_serve_in_their_own_way_are_copied(new):
    packed, part = gzip.compress(b"text " * 100), random.Random(1).randbytes(5 << 20)
    entries = {f"x-amz-meta-k{number}": "v" for number in range(150)}
    objects = {"gap": Object(part, b"end"), "packed": Object(packed, **{"Content-Encoding": "gzip"}), "plain": Object(b"plain"), "many": Object(b"m", **entries)}

    def odd(request):
        accepts = "gzip" in request.headers.get("Accept-Encoding", "")
        if request.key == "gap" and request.query.get("partNumber") == "2":
            return refusal(416, "InvalidPartNumber")
        if request.key == "packed" and not accepts:
            return 200, {"ETag": f'W/"{objects["packed"].etag}"'}, gzip.decompress(packed)
        if request.key == "plain" and accepts:
            return 200, {"ETag": f'W/"{objects["plain"].etag}"', "Content-Encoding": "gzip"}, gzip.compress(b"plain")

    with MockStore(objects) as old:
        old.faults = [odd]
        code, printed = run(new, f"{old.url}/own-ways")
    assert code == 0 and (printed["import_report"][0]["same"], printed["import_report"][0]["read"]) == (4, 4), printed
    assert new.cli("--json", "stat", "cairn://own-ways/many").stdout.count(b'"v"') == 150


def test_a_listing_of_empty_pages_ends(new):
    def endless(request):
        if "list-type" in request.query and "max-keys" not in request.query:
            token = int(request.query.get("continuation-token", 0)) + 1
            return 200, {}, f"<ListBucketResult><IsTruncated>true</IsTruncated><NextContinuationToken>{token}</NextContinuationToken></ListBucketResult>".encode()

    with MockStore({}) as old:
        old.faults = [endless]
        code, printed = run(new, f"{old.url}/endless")
    assert code != 0 and "empty pages" in printed["error"][0]["message"], printed


def test_what_only_minio_has_is_copied_or_named(new):
    everything = {"Statement": [{"Effect": "Allow", "Action": ["s3:*"], "Resource": ["arn:aws:s3:::*"]}]}
    user = {"status": "enabled", "policyName": "all"}
    with MockStore({"a": Object(b"a")}) as old:
        old.product, old.admin = "MinIO", {
            "accountinfo": {"AccountName": "boss", "Policy": everything},
            "list-users": {"boss": user, "ann": {**user, "memberOf": ["suspended"]}},
            "groups": ["suspended"],
            ("group", "suspended"): {"status": "disabled", "policy": ""},
            "list-canned-policies": {"all": everything},
            "list-access-keys-bulk": {"root": {"serviceAccounts": [{"accessKey": "ROOTAPP"}]}, "ann": {"serviceAccounts": [{"accessKey": "ANNAPP"}]}},
            ("info-service-account", "ROOTAPP"): {"accountStatus": "on", "impliedPolicy": True},
            ("info-service-account", "ANNAPP"): {"accountStatus": "on", "impliedPolicy": True},
        }
        code, printed = run(new, old.url, "--all", "--from-minio", "--without", "quota")
        states = {line["access_key"]: line["state"] for line in printed["import_key"]}
        assert code == 0 and states == dict.fromkeys(["boss", "ROOTAPP", "ann", "ANNAPP"], "needs a new key"), printed
        assert [line["access_key"] for line in printed["import_key"] if line["user"] is None] == ["ROOTAPP"]
        assert "disabled group" in next(line["reason"] for line in printed["import_identity"] if line["name"] == "ann")
        assert settings(printed)["cors"][0] == "left out" and "hides" in remarks(printed)
        said = remarks(run(new, "switch", f"{old.url}/odd", "--dry-run")[1])
        assert "hides" in said and "CORS" in said


def signed_by(old):
    """Has a store note the access key and region of each request for an object."""
    seen = set()
    old.faults.append(lambda request: request.key and seen.add(tuple(request.query["X-Amz-Credential"].split("/")[0:3:2])))
    return seen


def test_keys_region_and_roles_come_from_the_files_of_aws(new, tmp_path):
    (tmp_path / ".aws").mkdir()
    program = tmp_path / "print key.py"
    program.write_text("""print('{"Version": 1, "AccessKeyId": "PRINTED", "SecretAccessKey": "s"}')""")
    (tmp_path / ".aws/credentials").write_text("[default]\naws_access_key_id = USUAL\naws_secret_access_key = s\n")
    profiles = f'[default]\nregion = eu-1\n[profile printed]\ncredential_process = {sys.executable} "{program}"\n'
    (tmp_path / ".aws/config").write_text(profiles + "[profile role]\nrole_arn = arn:r\nsource_profile = printed\nregion = eu-2\n")
    issued = []

    def sts(request):
        if request.method == "POST":
            assert (request.form["Action"], request.form["RoleArn"]) == ("AssumeRole", "arn:r")
            assert "PRINTED/" in request.headers["Authorization"] and "/eu-2/sts/" in request.headers["Authorization"]
            issued.append(datetime.now(UTC) + timedelta(seconds=3600 if issued else 2))
            key = f"<AccessKeyId>ROLE{len(issued)}</AccessKeyId><SecretAccessKey>s</SecretAccessKey><SessionToken>t</SessionToken>"
            key += f"<Expiration>{issued[-1]:%Y-%m-%dT%H:%M:%SZ}</Expiration>"
            return 200, {}, f"<AssumeRoleResponse><AssumeRoleResult><Credentials>{key}</Credentials></AssumeRoleResult></AssumeRoleResponse>".encode()
        if request.key and request.query["X-Amz-Credential"].startswith("ROLE1"):
            return refusal(503, "SlowDown")

    for profile, expected in [(None, ("USUAL", "eu-1")), ("printed", ("PRINTED", "us-east-1")), ("role", ("ROLE2", "eu-2"))]:
        with MockStore({"a": Object(b"a")}) as old:
            old.faults = [sts]
            seen = signed_by(old)
            options = ["--source-profile", profile] if profile else []
            code, printed = run(new, f"{old.url}/profiles", "--dry-run", *options, HOME=str(tmp_path), AWS_ENDPOINT_URL_STS=old.url)
        assert code == 0 and seen == {expected}, printed


def test_a_request_without_a_key_says_so(new, tmp_path):
    with MockStore({}) as old:
        old.faults = [lambda _: refusal(403, "AccessDenied")]
        code, printed = run(new, f"{old.url}/unsigned", HOME=str(tmp_path))
    assert code == 4 and "not signed" in printed["error"][0]["advice"], printed


def test_each_bucket_is_asked_in_its_region_and_a_redirect_is_shown(new):
    def regional(request):
        if request.bucket == "moved":
            return 301, {"x-amz-bucket-region": "far"}, b"<Error><Code>PermanentRedirect</Code><Endpoint>far.invalid</Endpoint></Error>"
        if request.bucket and "/garage/" not in request.query["X-Amz-Credential"]:
            return 400, {}, b"<Error><Code>AuthorizationQueryParametersError</Code><Region>garage</Region></Error>"

    with MockStore({"a": Object(b"a")}) as old:
        old.faults = [regional]
        assert run(new, f"{old.url}/regional")[0] == 0
        message = run(new, f"{old.url}/moved")[1]["error"][0]["message"]
    assert "far.invalid" in message and "region is far" in message


def test_https_goes_through_the_proxy(new):
    asked = []
    with socket.create_server(("127.0.0.1", 0)) as proxy, socket.create_server(("127.0.0.1", 0)) as store:

        def refuse():
            connection, _ = proxy.accept()
            with connection:
                asked.append(connection.recv(4096).split(b"\r\n")[0].decode())
                connection.sendall(b"HTTP/1.1 403 Forbidden\r\n\r\n")

        threading.Thread(target=refuse, daemon=True).start()
        address = f"127.0.0.1:{store.getsockname()[1]}"
        key = {"AWS_ACCESS_KEY_ID": "old", "AWS_SECRET_ACCESS_KEY": "secret"}
        code, _ = run(new, f"https://{address}/proxied", HTTPS_PROXY=f"http://127.0.0.1:{proxy.getsockname()[1]}", **key)
    assert (code, asked) == (3, [f"CONNECT {address} HTTP/1.1"])
