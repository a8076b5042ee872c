"""Applications that go from one store to another while they work: `cairn import` with a switch. The other store is a second cluster."""

import json
import random
import threading
import uuid

import boto3
import pytest
from botocore.config import Config
from botocore.exceptions import ClientError

from conftest import SHORT, Cluster, import_bucket

PART = 5 << 20


@pytest.fixture(scope="module")
def stores(base):
    """The old store and the new one."""
    stores = [Cluster(base / f"{name}-switched", "--nodes", "1", "--replicas", "1") for name in ("old", "new")]
    yield stores
    for store in stores:
        store.close()


def keys(s3, bucket, **options):
    pages = s3.get_paginator("list_objects_v2").paginate(Bucket=bucket, **options)
    return [entry["Key"] for page in pages for entry in page.get("Contents", [])]


def code(call, **options):
    """The code of the error that a call ends with."""
    with pytest.raises(ClientError) as error:
        call(**options)
    return error.value.response["Error"]["Code"]


def test_what_was_not_copied_is_there_with_all_that_belongs_to_it(stores):
    old, new = (store.boto3() for store in stores)
    dice = random.Random(7)
    old.create_bucket(Bucket="whole")
    new.create_bucket(Bucket="whole")
    large = dice.randbytes(9 << 20)
    old.put_object(Bucket="whole", Key="a b+c/ü&<é>", Body=b"one", ContentType="text/x", Metadata={"colour": "blue"}, Tagging="team=a%26b")
    old.put_object(Bucket="whole", Key="large", Body=large, StorageClass="STANDARD_IA")
    upload = old.create_multipart_upload(Bucket="whole", Key="parts")["UploadId"]
    parts = []
    for number, size in enumerate([PART + 7, PART, 11], 1):
        named = {"Bucket": "whole", "Key": "parts", "UploadId": upload, "PartNumber": number}
        parts.append({"PartNumber": number, "ETag": old.upload_part(**named, Body=dice.randbytes(size))["ETag"]})
    old.complete_multipart_upload(Bucket="whole", Key="parts", UploadId=upload, MultipartUpload={"Parts": parts})
    for name in ["copied", "removed", "conditional"]:
        old.put_object(Bucket="whole", Key=name, Body=name.encode())

    import_bucket(stores, "switch", f"{stores[0].s3}/whole")
    info = json.loads(stores[1].cli("--json", "bucket", "info", "whole").stdout.splitlines()[0])
    assert info["old_store"] == f"{stores[0].s3}/whole" and stores[0].secret not in json.dumps(info)
    assert new.list_objects_v2(Bucket="whole", Prefix="large")["Contents"][0]["StorageClass"] == "STANDARD_IA"
    told = ["ETag", "LastModified", "ContentType", "ContentLength", "Metadata"]
    for key in ["a b+c/ü&<é>", "large", "parts"]:
        there = old.head_object(Bucket="whole", Key=key)
        for _ in range(2):
            here = new.head_object(Bucket="whole", Key=key)
            assert [there[name] for name in told] == [here[name] for name in told], key
            found = new.get_object(Bucket="whole", Key=key)
            assert found["ETag"] == there["ETag"] and found["Body"].read() == old.get_object(Bucket="whole", Key=key)["Body"].read()
    assert new.get_object(Bucket="whole", Key="large", Range="bytes=5-9")["Body"].read() == large[5:10]
    assert new.get_object_tagging(Bucket="whole", Key="a b+c/ü&<é>")["TagSet"] == [{"Key": "team", "Value": "a&b"}]
    new.copy_object(Bucket="whole", Key="copy", CopySource="whole/copied")
    new.delete_object(Bucket="whole", Key="removed")
    assert code(new.get_object, Bucket="whole", Key="removed") == "NoSuchKey"
    assert code(new.put_object, Bucket="whole", Key="conditional", Body=b"", IfNoneMatch="*") == "PreconditionFailed"
    assert keys(new, "whole") == ["a b+c/ü&<é>", "conditional", "copied", "copy", "large", "parts"]
    assert code(new.delete_bucket, Bucket="whole") != ""

    # The old store was only read, and is not needed any more.
    import_bucket(stores, "finish", "whole")
    assert len(keys(old, "whole")) == 6
    old.delete_object(Bucket="whole", Key="parts")
    assert new.head_object(Bucket="whole", Key="parts")["ETag"].endswith('-3"')
    assert code(new.get_object, Bucket="whole", Key="removed") == "NoSuchKey"

    # Nobody undoes by mistake what applications do from now on.
    new.put_object(Bucket="whole", Key="later", Body=b"")
    for options in [["--delete"], ["switch", "--delete"]]:
        assert import_bucket(stores, *options[:-1], f"{stores[0].s3}/whole", options[-1], check=False)[0] not in (0, 101)
    import_bucket(stores, stores[0].s3, "--all", "--delete")
    assert "later" in keys(new, "whole") and "removed" not in keys(new, "whole")
    old.put_object(Bucket="whole", Key="late", Body=b"")
    import_bucket(stores, f"{stores[0].s3}/whole", "--again")
    assert {"late", "later"} <= set(keys(new, "whole"))


def test_what_is_fetched_brings_its_earlier_versions_and_its_acl(stores):
    old, new = (store.boto3() for store in stores)
    old.create_bucket(Bucket="versions", ObjectOwnership="ObjectWriter")
    old.put_bucket_versioning(Bucket="versions", VersioningConfiguration={"Status": "Enabled"})
    old.put_object(Bucket="versions", Key="a", Body=b"1")
    import_bucket(stores, f"{stores[0].s3}/versions")
    for body in (b"2", b"3"):
        old.put_object(Bucket="versions", Key="a", Body=body, ACL="public-read")
    import_bucket(stores, "switch", f"{stores[0].s3}/versions")
    assert stores[1].urlopen(f"{stores[1].s3}/versions/a").read() == b"3"
    there, here = ([(entry["ETag"], entry["LastModified"]) for entry in s3.list_object_versions(Bucket="versions")["Versions"]] for s3 in (old, new))
    assert here == there
    import_bucket(stores, "finish", "versions")


def test_the_command_line_loses_nothing_that_was_not_fetched(stores, tmp_path):
    old, new = (store.boto3() for store in stores)
    old.create_bucket(Bucket="direct")
    new.create_bucket(Bucket="direct")
    for key in ["kept", "undone", "local"]:
        old.put_object(Bucket="direct", Key=key, Body=b"old")
    import_bucket(stores, "switch", f"{stores[0].s3}/direct")
    file = tmp_path / "local"
    file.write_bytes(b"new")
    assert stores[1].cli("put", "--no-clobber", file, "cairn://direct/kept", check=False).returncode == 6
    stores[1].cli("put", file, "cairn://direct/undone")
    stores[1].cli("undo", "cairn://direct/undone")
    assert [new.get_object(Bucket="direct", Key=key)["Body"].read() for key in ["kept", "undone"]] == [b"old", b"old"]
    assert stores[1].cli("sync", "--delete", "cairn://direct", tmp_path, check=False).returncode == 6 and file.exists()
    assert stores[1].cli("rm", "cairn://direct/nowhere", check=False).returncode == 5
    # Without versions the change here wins, as ever, and the other one is named.
    new.put_object(Bucket="direct", Key="both", Body=b"here")
    old.put_object(Bucket="direct", Key="both", Body=b"there")
    _, lines = import_bucket(stores, "finish", "direct")
    assert [line["path"].rpartition("/")[2] for line in lines if line["type"] == "import_remark"] == ["both"]


def test_the_finish_fetches_all_versions_and_fails_while_one_is_left_behind(stores):
    old, new = (store.boto3() for store in stores)
    old.create_bucket(Bucket="behind", ObjectLockEnabledForBucket=True)
    import_bucket(stores, f"{stores[0].s3}/behind")
    import_bucket(stores, "switch", f"{stores[0].s3}/behind")
    old.put_object(Bucket="behind", Key="deleted", Body=b"held", ObjectLockLegalHoldStatus="ON")
    old.delete_object(Bucket="behind", Key="deleted")
    new.put_object(Bucket="behind", Key="both", Body=b"here")
    late = old.put_object(Bucket="behind", Key="both", Body=b"there")["VersionId"]
    status, lines = import_bucket(stores, "finish", "behind", check=False)
    assert status == 8 and [line["path"].rpartition("/")[2] for line in lines if line["type"] == "error"] == ["both", "behind"], lines
    held = new.list_object_versions(Bucket="behind", Prefix="deleted")["Versions"][0]["VersionId"]
    assert new.get_object_legal_hold(Bucket="behind", Key="deleted", VersionId=held)["LegalHold"] == {"Status": "ON"}
    old.delete_object(Bucket="behind", Key="both", VersionId=late)
    import_bucket(stores, "finish", "behind")


def test_the_finish_fails_while_a_lock_is_only_in_the_old_store(stores):
    old, new = (store.boto3() for store in stores)
    old.create_bucket(Bucket="locked", ObjectLockEnabledForBucket=True)
    for key in ["held", "plain"]:
        old.put_object(Bucket="locked", Key=key, Body=b"data")
    import_bucket(stores, f"{stores[0].s3}/locked")
    import_bucket(stores, "switch", f"{stores[0].s3}/locked")
    old.put_object_legal_hold(Bucket="locked", Key="held", LegalHold={"Status": "ON"})
    status, lines = import_bucket(stores, "finish", "locked", check=False)
    assert status != 0 and [line["path"].rpartition("/")[2] for line in lines if line["type"] == "error"] == ["held", "locked"], lines
    new.put_object_legal_hold(Bucket="locked", Key="held", LegalHold={"Status": "ON"})
    import_bucket(stores, "finish", "locked")


def test_the_finish_fails_while_more_is_public_than_in_the_old_store(stores):
    old, new = (store.boto3() for store in stores)
    old.create_bucket(Bucket="withdrawn", ObjectOwnership="ObjectWriter")
    for key, acl in {"closed": "public-read", "open": "public-read", "opened-here": "private", "private": "private"}.items():
        old.put_object(Bucket="withdrawn", Key=key, Body=b"data", ACL=acl)
    import_bucket(stores, f"{stores[0].s3}/withdrawn")
    import_bucket(stores, "switch", f"{stores[0].s3}/withdrawn")
    old.put_object_acl(Bucket="withdrawn", Key="closed", ACL="private")
    new.put_object_acl(Bucket="withdrawn", Key="opened-here", ACL="public-read")
    status, lines = import_bucket(stores, "finish", "withdrawn", check=False)
    assert status != 0 and [line["path"].rpartition("/")[2] for line in lines if line["type"] == "error"] == ["closed", "withdrawn"], lines
    new.put_object_acl(Bucket="withdrawn", Key="closed", ACL="private")
    import_bucket(stores, "finish", "withdrawn")
    assert stores[1].urlopen(f"{stores[1].s3}/withdrawn/open").read() == b"data"


def advice(lines):
    return " ".join(line["advice"] for line in lines if line["type"] == "error")


def test_a_switch_leaves_versions_behind_only_if_it_is_told_to(stores):
    old, new = (store.boto3() for store in stores)
    old.create_bucket(Bucket="unprepared", ObjectLockEnabledForBucket=True)
    source = f"{stores[0].s3}/unprepared"
    status, lines = import_bucket(stores, "switch", source, check=False)
    assert status == 5 and "cairn import URL" in advice(lines), lines
    new.create_bucket(Bucket="unprepared")
    status, lines = import_bucket(stores, "switch", source, check=False)
    assert status == 6 and "--without versioning" in advice(lines), lines
    import_bucket(stores, "switch", source, "--without", "versioning,object-lock")


def test_mistakes_are_told_and_leave_nothing_behind(stores):
    old, new = (store.boto3() for store in stores)
    old.create_bucket(Bucket="mistaken")
    new.create_bucket(Bucket="mistaken")
    for source in [f"{stores[0].s3}/absent", "ftp://old/mistaken", stores[0].s3]:
        status, lines = import_bucket(stores, "switch", source, "--to", "mistaken", check=False)
        assert status not in (0, 101) and any(line["type"] == "error" for line in lines), lines
    assert "old_store" not in json.loads(stores[1].cli("--json", "bucket", "info", "mistaken").stdout.splitlines()[0])
    status, lines = import_bucket(stores, "finish", "mistaken", check=False)
    assert status not in (0, 101) and any("not switched" in line.get("message", "") for line in lines), lines
    import_bucket(stores, "switch", f"{stores[0].s3}/mistaken")
    old.put_object(Bucket="mistaken", Key="unfetched", Body=b"")
    assert [stores[1].cli("rm", "cairn://mistaken/unfetched", check=False).returncode == 0 for _ in range(2)] == [True, False]
    assert keys(new, "mistaken") == []
    old.delete_object(Bucket="mistaken", Key="unfetched")

    # An application that was forgotten.
    stop = threading.Event()

    def write():
        while not stop.wait(1):
            old.put_object(Bucket="mistaken", Key=uuid.uuid4().hex, Body=b"")

    writer = threading.Thread(target=write)
    writer.start()
    status, lines = import_bucket(stores, "finish", "mistaken", check=False)
    stop.set()
    writer.join()
    assert status not in (0, 101) and any("still changes" in line.get("message", "") for line in lines), lines
    for _ in range(2):
        import_bucket(stores, "finish", "mistaken")
    assert keys(new, "mistaken") == keys(old, "mistaken")


class Application:
    """Works with objects of a few names, and knows what it should see. It repeats no request: each answer counts."""

    def __init__(self, store, model, seed):
        config = Config(s3={"addressing_style": "path"}, retries={"total_max_attempts": 1})
        keys = {"aws_access_key_id": store.access, "aws_secret_access_key": store.secret}
        self.s3 = boto3.client("s3", endpoint_url=store.s3, region_name=store.region, config=config, **keys)
        self.model, self.dice = model, random.Random(seed)
        # Names that it has changed since the switch, and how many writes there were.
        self.changed, self.written = set(), 0

    def key(self):
        number = self.dice.randrange(60)
        return f"{number % 4}/{number}"

    def step(self, is_away=False):
        """Does something, and compares the answer. Without the old store what was not changed may be unknown, but is never missing."""
        key = self.key()
        known = self.model.get(key)
        named = {"Bucket": "moving", "Key": key}
        self.written += 1
        body = f"{key} {self.written}".encode()
        what = self.dice.choice(["get", "get", "get", "head", "put", "put", "create", "delete", "list"])
        try:
            if what == "get":
                assert self.s3.get_object(**named)["Body"].read() == known, key
            elif what == "head":
                assert self.s3.head_object(**named)["ContentLength"] == len(known), key
            elif what == "list":
                prefix = f"{key.split('/')[0]}/"
                found = keys(self.s3, "moving", Prefix=prefix, PaginationConfig={"PageSize": self.dice.choice([3, 1000])})
                assert found == sorted(name for name in self.model if name.startswith(prefix))
            elif what == "delete":
                self.s3.delete_object(**named)
                self.model.pop(key, None)
                self.changed.add(key)
            else:
                self.s3.put_object(**named, Body=body, **({"IfNoneMatch": "*"} if what == "create" else {}))
                assert what == "put" or known is None, key
                self.model[key] = body
                self.changed.add(key)
        except ClientError as error:
            status = error.response["ResponseMetadata"]["HTTPStatusCode"]
            if status == 503:
                assert is_away and (what == "list" or key not in self.changed), (what, key, error)
            else:
                assert status == (412 if what == "create" else 404) and (known is None) == (what != "create"), (what, key, error)
                assert not is_away or key in self.changed, (what, key, error)


def test_an_application_works_through_the_switch_while_the_import_goes_on(stores):
    steps = 150 if SHORT else 1000
    before = Application(stores[0], {}, 7)
    old = before.s3
    old.create_bucket(Bucket="moving")

    def write(count):
        for number in range(count):
            key, body = before.key(), f"{count} {number}".encode()
            old.put_object(Bucket="moving", Key=key, Body=body)
            before.model[key] = body

    write(100)
    source = f"{stores[0].s3}/moving"
    import_bucket(stores, source)
    # What changed since the pass.
    write(30)
    for key in [before.key() for _ in range(10)]:
        old.delete_object(Bucket="moving", Key=key)
        before.model.pop(key, None)
    import_bucket(stores, "switch", source, "--delete")
    assert import_bucket(stores, source, check=False)[0] not in (0, 101), "it would write over what applications write"

    application = Application(stores[1], before.model, 8)
    for _ in range(steps):
        application.step()
    stores[0]._script("kill", "node-1")
    for _ in range(steps // 3):
        application.step(is_away=True)
    stores[0]._script("start", "node-1")
    finish = threading.Thread(target=import_bucket, args=(stores, "finish", "moving"))
    finish.start()
    while finish.is_alive():
        application.step()
    finish.join()
    info = json.loads(stores[1].cli("--json", "bucket", "info", "moving").stdout.splitlines()[0])
    assert "old_store" not in info
    for _ in range(steps):
        application.step()
    assert keys(application.s3, "moving") == sorted(application.model)
