"""`cairn import` from stores that do what they should not, and from MinIO with its users."""

import configparser
import hashlib
import json
import os
import random
import stat
import subprocess
import threading

import pytest

from conftest import TOP, Cluster, eventually
from mock_store import MockStore, Object, refusal


@pytest.fixture(scope="module")
def new(base):
    """The new store."""
    store = Cluster(base / "odd", "--nodes", "1", "--replicas", "1")
    yield store
    store.close()


def import_from(old, new, *options):
    """Runs `cairn import` for the bucket `odd`, or all; returns its exit code and what it printed, by type."""
    environment = {**os.environ, "AWS_ACCESS_KEY_ID": "old", "AWS_SECRET_ACCESS_KEY": "secret", "CAIRN_S3_ENDPOINT": new.s3}
    source = old.url if "--all" in options else f"{old.url}/odd"
    done = new.cli("--json", "import", source, *options, check=False, env=environment)
    printed = {}
    for line in done.stdout.splitlines() + done.stderr.splitlines():
        line = json.loads(line)
        printed.setdefault(line["type"], []).append(line)
    return done.returncode, printed


def stored(new, bucket):
    s3 = new.boto3()
    listed = s3.list_objects_v2(Bucket=bucket).get("Contents", [])
    return {entry["Key"]: s3.get_object(Bucket=bucket, Key=entry["Key"])["Body"].read() for entry in listed}


def test_a_store_that_throttles_is_waited_for(new):
    objects = {f"{number:02}": Object(str(number).encode()) for number in range(20)}
    refused = set()

    def throttle(request):
        # The first request for each second object, and for each page of a listing.
        what = request.key or request.query.get("continuation-token")
        if what and what not in refused and what[-1] in "13579":
            refused.add(what)
            return refusal(503, "SlowDown") if what[0] == "0" else (429, {}, b"too many")

    with MockStore(objects) as old:
        old.faults = [throttle]
        code, printed = import_from(old, new, "--to", "throttled")
    assert code == 0 and len(refused) >= 10, printed
    assert stored(new, "throttled") == {key: found.parts[0] for key, found in objects.items()}


def test_nothing_is_stored_that_is_not_as_the_old_store_says(new):
    part = random.Random(5).randbytes(5 << 20)
    objects = {
        "fine": Object(b"fine"),
        "ends early once": Object(b"whole"),
        "listed too long": Object(b"short", listed={"Size": 500}),
        "spoilt": Object(b"spoilt"),
        "spoilt in parts": Object(part, b"end"),
    }
    cut = []

    def spoil(request):
        found = objects.get(request.key)
        if request.method != "GET" or request.part or not found:
            return None
        headers = {"ETag": f'"{found.etag}"'}
        if request.key == "ends early once" and not cut:
            cut.append(request)
            return 200, {**headers, "Content-Length": 5}, b"who"
        if request.key == "spoilt":
            return 200, headers, b"sp0ilt"
        if request.key == "spoilt in parts" and request.query["partNumber"] == "2":
            return 200, headers, random.randbytes(3)

    with MockStore(objects) as old:
        old.faults = [spoil]
        code, printed = import_from(old, new, "--to", "spoilt")
    assert code == 8 and cut, printed
    assert stored(new, "spoilt") == {"fine": b"fine", "ends early once": b"whole"}
    told = {line["path"].partition("/odd/")[2]: line["message"] for line in printed["error"]}
    assert set(told) == {"listed too long", "spoilt", "spoilt in parts"}
    assert "500 bytes, and sends 5" in told["listed too long"]
    assert "do not match its ETag" in told["spoilt"] and "do not match its ETag" in told["spoilt in parts"]
    assert not new.boto3().list_multipart_uploads(Bucket="spoilt").get("Uploads")


def test_small_objects_of_one_part_are_verified_and_need_no_upload(new):
    def of_one_part(body, digest=None):
        found = Object(body)
        found.etag = (digest or hashlib.md5(hashlib.md5(body).digest()).hexdigest()) + "-1"
        return found

    largest = random.Random(7).randbytes(1 << 20)
    # The ETags of objects that are encrypted there say nothing about their bytes.
    good = {"plain": of_one_part(b"plain"), "empty": of_one_part(b""), "opaque": of_one_part(b"opaque", "ab" * 16)}
    good |= {"largest": of_one_part(largest), "larger": of_one_part(largest + b"!")}
    # A checksum of the part's checksum, which does not say so by a number behind it.
    good["plain"].headers = {"x-amz-checksum-crc32": "AAAAAA==", "x-amz-checksum-type": "COMPOSITE"}
    objects, asked = {**good, "spoilt": of_one_part(b"spoilt")}, {}

    def spoil(request):
        if request.key and not request.part:
            asked.setdefault(request.key, []).append(request.method)
        if request.key == "spoilt":
            return 200, {"ETag": f'"{objects["spoilt"].etag}"'}, random.randbytes(6)

    with MockStore(objects) as old:
        old.faults = [spoil]
        code, printed = import_from(old, new, "--to", "one-part", "--sample", "0")
    assert code == 8 and [line["path"].rpartition("/")[2] for line in printed["error"]] == ["spoilt"], printed
    assert stored(new, "one-part") == {key: found.parts[0] for key, found in good.items()}
    once, twice = ["GET"], ["GET", "GET"]
    assert asked == {"plain": once, "empty": once, "largest": once, "opaque": twice, "spoilt": twice, "larger": ["HEAD", "GET"]}
    for key, found in good.items():
        head = new.boto3().head_object(Bucket="one-part", Key=key, PartNumber=1)
        assert (head["ETag"], head["PartsCount"], head["ContentLength"]) == (f'"{found.etag}"', 1, len(found.parts[0]))


def test_what_changes_meanwhile_comes_as_it_is_then(new):
    dice = random.Random(6)
    parts = [[dice.randbytes(5 << 20), dice.randbytes(7)] for _ in range(2)]
    objects = {"changed": Object(*parts[0]), "gone": Object(b"gone"), "small": Object(b"before")}

    def change(request):
        if request.part:
            return
        if request.method == "GET" and request.key == "changed":
            objects["changed"] = Object(*parts[1])
        if request.key == "gone":
            objects.pop("gone", None)
        if request.key == "small":
            objects["small"] = Object(b"afterwards")

    with MockStore(objects) as old:
        old.faults = [change]
        code, printed = import_from(old, new, "--to", "changed")
    assert code == 0, printed
    assert stored(new, "changed") == {"changed": b"".join(parts[1]), "small": b"afterwards"}


def test_an_object_of_the_same_size_and_time_is_told_by_its_etag(new):
    for tells_parts in (True, False):
        # Smaller parts than S3 has, and of different sizes.
        for parts in [(b"one", b"two!", b"."), (b"uno", b"dos!", b".")]:
            with MockStore({"parts": Object(*parts)}) as old:
                old.tells_parts = tells_parts
                code, printed = import_from(old, new, "--to", "alike", "--sample", "0")
            assert code == 0 and stored(new, "alike") == {"parts": b"".join(parts)}, printed
            assert new.boto3().head_object(Bucket="alike", Key="parts")["ETag"] == f'"{Object(*parts).etag}"'


@pytest.mark.parametrize("changes", [False, True])
def test_a_large_object_goes_on_with_the_parts_that_it_has(new, changes):
    bucket, s3 = f"resumed-{changes}".lower(), new.boto3()
    s3.create_bucket(Bucket=bucket)
    own = s3.create_multipart_upload(Bucket=bucket, Key="large")["UploadId"]
    killed, asked = threading.Event(), []

    def stall(request):
        if request.method == "GET" and request.key and not request.part:
            asked.append(request.query["partNumber"])
            if request.query["partNumber"] == "3":
                killed.wait(60)

    def uploads():
        return [upload["UploadId"] for upload in s3.list_multipart_uploads(Bucket=bucket)["Uploads"]]

    def parts():
        return {part["PartNumber"] for upload in uploads() for part in s3.list_parts(Bucket=bucket, Key="large", UploadId=upload).get("Parts", [])}

    with MockStore({"large": Object(b"one", b"two", b"three")}) as old:
        old.faults = [stall]
        command = [TOP / "scripts/cluster", "cli", new.folder, "import", f"{old.url}/odd", "--to", bucket, "--s3-endpoint", new.s3]
        with subprocess.Popen(command, stdout=subprocess.DEVNULL) as first:
            eventually(lambda: {1, 2} <= parts() and "3" in asked)
            first.kill()
        killed.set()
        asked.clear()
        if changes:
            old.objects["large"] = Object(b"uno", b"dos", b"tres!")
        code, printed = import_from(old, new, "--to", bucket, "--sample", "0")
    assert code == 0 and sorted(asked) == (["1", "2", "3"] if changes else ["3"]), printed
    assert stored(new, bucket) == {"large": b"".join(old.objects["large"].parts)}
    assert uploads() == [own], "that of an application stays, and none of the import does"


def test_gateways_name_what_fails_for_good(new):
    with MockStore({"fine": Object(b"fine"), "liar": Object(b"short", listed={"Size": 500})}) as old:
        assert import_from(old, new, "--to", "named", "--in-cluster")[0] == 0
        done = new.cli("import", "status", "named", "--wait", check=False, text=True, timeout=120)
    assert done.returncode == 8 and done.stderr.count("named/liar") == 1 and "500 bytes" in done.stderr, done
    assert stored(new, "named") == {"fine": b"fine"}


def test_a_listing_that_ends_early_or_never_is_noticed(new):
    objects = {f"{number:02}": Object(b"x") for number in range(10)}
    pages = []

    def cut(request):
        if request.query.get("max-keys") != "1" and "list-type" in request.query:
            pages.append(request)
            if len(pages) == 1:
                old.objects = dict(list(objects.items())[:3])
                answer = 200, {}, old.listing(request.query)
                old.objects = objects
                return answer

    with MockStore(objects) as old:
        old.faults = [cut]
        code, printed = import_from(old, new, "--to", "cut")
        assert code == 0 and len(stored(new, "cut")) == 10, printed

        def circle(request):
            if request.query.get("continuation-token") == "07":
                return 200, {}, old.listing({**request.query, "continuation-token": ""})

        old.faults = [circle]
        code, printed = import_from(old, new, "--to", "circle")
        assert code not in (0, 101) and any("again and again" in line["message"] for line in printed["error"]), printed


@pytest.mark.parametrize("encodes", [True, False])
def test_keys_come_whatever_is_in_them(new, encodes):
    keys = ["a b", "a+b", "a%2Bb", "ü", "x//y", "folder/", "&<>\"'", "tab\there", "bell\x07", "new\nline", "\ufffe", "a\\b", "./a"]
    with MockStore({key: Object(key.encode()) for key in keys}) as old:
        old.encodes = encodes
        code, printed = import_from(old, new, "--to", f"keys-{encodes}".lower())
    assert code == 0, printed
    listed = new.boto3().list_objects_v2(Bucket=f"keys-{encodes}".lower(), EncodingType="url")["Contents"]
    assert len(listed) == len(keys)


def allow(actions, resources):
    return {"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Action": actions, "Resource": [f"arn:aws:s3:::{name}" for name in resources]}]}


def states(printed):
    return {line["name"]: line["state"] for line in printed["import_identity"]}


def key_states(printed):
    return {line["access_key"]: line["state"] for line in printed["import_key"]}


def test_users_of_minio_get_keys_that_may_do_the_same(new, tmp_path):
    user = {"status": "enabled"}
    account = {"parentUser": "ann", "accountStatus": "on", "impliedPolicy": False, "policy": json.dumps(allow(["s3:GetObject"], ["*"])), "expiration": "1970-01-01T00:00:00Z"}
    with MockStore({"a": Object(b"a")}) as old:
        old.admin = {
            "accountinfo": {"AccountName": "root", "Policy": allow(["s3:*"], ["*"]), "Buckets": []},
            "list-users": {"ann": {**user, "policyName": "team", "memberOf": ["readers"]}, "bob": {"status": "disabled", "policyName": "team"}},
            "groups": ["readers"],
            ("group", "readers"): {"name": "readers", "status": "enabled", "members": ["ann"], "policy": "reads"},
            "list-canned-policies": {"team": allow(["s3:PutObject"], ["odd/ann/*"]), "reads": allow(["s3:ListBucket", "s3:GetObject"], ["odd/*"])},
            ("list-service-accounts", "ann"): {"accounts": [{"accessKey": "ann-backup"}]},
            ("list-service-accounts", "bob"): {"accounts": None},
            "list-service-accounts": {"accounts": ["root-job"]},
            ("info-service-account", "ann-backup"): account,
            ("info-service-account", "root-job"): {**account, "impliedPolicy": True, "name": "job"},
            ("get-bucket-quota", "odd"): {"quota": 5 << 30, "quotatype": "hard"},
        }
        # So that the answer is encrypted in several fragments.
        old.admin["list-users"]["nobody"] = {**user, "policyName": "absent," * 5000}
        old.admin["list-service-accounts", "nobody"] = {"accounts": []}
        keys = tmp_path / "keys"
        code, printed = import_from(old, new, "--all", "--from-minio", "--keys", keys, "--dry-run")
        assert code == 0 and states(printed)["ann"] == states(printed)["readers"] == "would be made" and not keys.exists(), printed
        code, printed = import_from(old, new, "--all", "--from-minio")
        assert code == 0 and set(states(printed).values()) == {"made"} and set(key_states(printed).values()) == {"needs a new key"}, printed
        code, printed = import_from(old, new, "--all", "--from-minio", "--keys", keys)
        assert code == 0, printed
        made = {line["access_key"]: (line["user"], line["grants"], line["limited"]) for line in printed["import_key"] if line["state"] == "made"}
        assert made == {**{name: (name, [], False) for name in ("ann", "bob", "nobody")}, "ann-backup": ("ann", [], True), "root-job": (None, ["*=all"], False)}
        _, printed = import_from(old, new, "--all", "--from-minio", "--keys", keys)
        assert {*states(printed).values(), *key_states(printed).values()} == {"the same"}
    assert stat.S_IMODE(keys.stat().st_mode) == 0o600
    sections = configparser.ConfigParser()
    sections.read(keys)
    ann = new.boto3(key=("ann", sections["ann"]["aws_secret_access_key"]))
    assert ann.get_object(Bucket="odd", Key="a")["Body"].read() == b"a"
    ann.put_object(Bucket="odd", Key="ann/b", Body=b"b")
    with pytest.raises(ann.exceptions.ClientError):
        ann.put_object(Bucket="odd", Key="b", Body=b"b")
    assert ann.list_objects_v2(Bucket="odd")["KeyCount"] == 2
    for name, key in [("bob", "ann/c"), ("ann-backup", "ann/c")]:
        with pytest.raises(ann.exceptions.ClientError):
            new.boto3(key=(name, sections[name]["aws_secret_access_key"])).put_object(Bucket="odd", Key=key, Body=b"c")
    quota = json.loads(new.cli("--json", "bucket", "quota", "odd").stdout.splitlines()[0])
    assert quota["quota_bytes"] == 5 << 30


def test_nobody_of_minio_gets_more_than_there_or_takes_over_what_is_here(new, tmp_path):
    def run(policies, users):
        with MockStore({}) as old:
            old.admin = {
                "accountinfo": {"AccountName": "root", "Policy": None},
                "list-users": {name: {"status": "enabled", **user} for name, user in users.items()},
                "groups": ["guarded"],
                ("group", "guarded"): {"status": "enabled", "policy": "unknown"},
                "list-canned-policies": {"unknown": allow(["s3:Fly"], ["*"]), **policies},
                "list-access-keys-bulk": {},
            }
            code, printed = import_from(old, new, "--all", "--from-minio", "--without", "quota", "--keys", tmp_path / "keys")
        assert code == 0, printed
        return printed

    run({"taken": allow(["s3:*"], ["*"])}, {"cid": {"policyName": "taken"}})
    console = {"Statement": [{"Effect": "Allow", "Action": ["admin:*"]}, *allow(["s3:*"], ["*"])["Statement"]]}
    policies = {"taken": allow(["s3:GetObject"], ["odd/*"]), "readonly": allow(["s3:GetObject"], ["odd/*"]), "consoleAdmin": console}
    users = {"cid": {}, "dan": {"policyName": "taken"}, "eve": {"memberOf": ["guarded"]}, "fay": {"policyName": "readonly"}, "g.h": {"policyName": "consoleAdmin"}}
    printed = run(policies, users)
    kept, left_out = dict.fromkeys(["taken", "readonly", "cid"], "kept as it is here"), dict.fromkeys(["unknown", "consoleAdmin", "guarded", "dan", "eve", "fay"], "not copied")
    assert states(printed) == {**kept, **left_out, "g.h": "made"}
    assert "s3:Fly" in next(line["reason"] for line in printed["import_identity"] if line["name"] == "unknown")
    assert [name for name, state in key_states(printed).items() if state == "made"] == ["g.h"]
    assert key_states(run(policies, users))["g.h"] == "the same"


def test_a_key_that_does_not_administer_minio_is_told(new):
    with MockStore({}) as old:
        code, printed = import_from(old, new, "--all", "--from-minio")
    error = printed["error"][0]
    assert code == 4 and "AccessDenied" in error["message"] and "--from-minio" in error["advice"], error
