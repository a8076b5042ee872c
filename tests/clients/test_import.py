"""`cairn import` from another S3 store, with everything that a bucket can have. The other store is a second cluster."""

import datetime
import json
import random
import time
import urllib.error
import urllib.request

import pytest

from conftest import Cluster, eventually, import_bucket

PART = 5 << 20


@pytest.fixture(scope="module")
def stores(base):
    """The old store and the new one."""
    stores = [Cluster(base / name, "--nodes", "1", "--replicas", "1") for name in ("old", "new")]
    yield stores
    for store in stores:
        store.close()


def result(lines):
    return next(line for line in lines if line["type"] == "import_report")


def versions(s3, bucket):
    """Versions and delete markers with their times, and which are the newest."""
    pages = s3.get_paginator("list_object_versions").paginate(Bucket=bucket)
    entries = [entry for page in pages for kind in ("Versions", "DeleteMarkers") for entry in page.get(kind, [])]
    return sorted((entry["Key"], entry["LastModified"], entry.get("ETag", "marker"), entry["IsLatest"]) for entry in entries)


def test_a_bucket_comes_along_with_all_that_it_has(stores):
    old, new = (store.boto3() for store in stores)
    dice = random.Random(7)
    old.create_bucket(Bucket="whole", ObjectLockEnabledForBucket=True)
    old.put_object(
        Bucket="whole", Key="a b+c/ü&<é>", Body=b"one", ContentType="text/x-note", CacheControl="no-store", ContentLanguage="de",
        Metadata={"colour": "blue  green"}, Tagging="team=a%26b&stage=x",
    )
    old.put_object(Bucket="whole", Key="a b+c/ü&<é>", Body=b"two", ContentType="text/plain")
    old.put_object(Bucket="whole", Key="gone", Body=b"was here")
    old.delete_object(Bucket="whole", Key="gone")
    old.put_object(Bucket="whole", Key="empty", Body=b"")
    until = datetime.datetime.now(datetime.timezone.utc).replace(microsecond=0) + datetime.timedelta(days=2)
    old.put_object(Bucket="whole", Key="locked", Body=b"kept", ObjectLockMode="GOVERNANCE", ObjectLockRetainUntilDate=until, ObjectLockLegalHoldStatus="ON")
    upload = old.create_multipart_upload(Bucket="whole", Key="parts", ContentType="video/x", Metadata={"a": "b"})["UploadId"]
    parts = []
    # Of different sizes: only who copies them as they are gets the same ETag.
    for number, size in enumerate([PART + 7, PART, 11], 1):
        named = {"Bucket": "whole", "Key": "parts", "UploadId": upload, "PartNumber": number}
        parts.append({"PartNumber": number, "ETag": old.upload_part(**named, Body=dice.randbytes(size))["ETag"]})
    old.complete_multipart_upload(Bucket="whole", Key="parts", UploadId=upload, MultipartUpload={"Parts": parts})
    cors = {"CORSRules": [{"AllowedMethods": ["GET"], "AllowedOrigins": ["https://example.org"]}]}
    old.put_bucket_cors(Bucket="whole", CORSConfiguration=cors)
    rules = {"Rules": [{"ID": "logs", "Status": "Enabled", "Filter": {"Prefix": "logs/"}, "Expiration": {"Days": 9}}]}
    old.put_bucket_lifecycle_configuration(Bucket="whole", LifecycleConfiguration=rules)
    policy = {"Statement": [{"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::whole/public/*"}]}
    old.put_bucket_policy(Bucket="whole", Policy=json.dumps(policy))

    _, lines = import_bucket(stores, f"{stores[0].s3}/whole", "--to", "moved", "--dry-run")
    assert result(lines)["missing"] == 5 and result(lines)["seconds"] is not None
    assert "moved" not in [bucket["Name"] for bucket in new.list_buckets()["Buckets"]]

    _, lines = import_bucket(stores, f"{stores[0].s3}/whole", "--to", "moved")
    assert (result(lines)["missing"], result(lines)["same"], result(lines)["read_different"]) == (0, 5, 0)
    assert versions(new, "moved") == versions(old, "whole")
    for key in ["a b+c/ü&<é>", "empty", "locked", "parts"]:
        there, here = (s3.get_object(Bucket=bucket, Key=key) for s3, bucket in ((old, "whole"), (new, "moved")))
        assert there["Body"].read() == here["Body"].read()
        told = ["ETag", "LastModified", "ContentType", "Metadata", "ObjectLockMode", "ObjectLockRetainUntilDate", "ObjectLockLegalHoldStatus", "TagCount"]
        assert [there.get(name) for name in told] == [here.get(name) for name in told], key
    first = [entry["VersionId"] for entry in new.list_object_versions(Bucket="moved", Prefix="a b")["Versions"]][-1]
    earlier = new.get_object(Bucket="moved", Key="a b+c/ü&<é>", VersionId=first)
    assert (earlier["Body"].read(), earlier["CacheControl"], earlier["ContentLanguage"]) == (b"one", "no-store", "de")
    tags = new.get_object_tagging(Bucket="moved", Key="a b+c/ü&<é>", VersionId=first)["TagSet"]
    assert sorted(tag["Value"] for tag in tags) == ["a&b", "x"]
    assert new.get_bucket_cors(Bucket="moved")["CORSRules"] == cors["CORSRules"]
    assert new.get_bucket_lifecycle_configuration(Bucket="moved")["Rules"][0]["ID"] == "logs"
    assert "arn:aws:s3:::moved/public/*" in new.get_bucket_policy(Bucket="moved")["Policy"]

    # Nothing is copied a second time, and what is new is found.
    before = versions(new, "moved")
    _, lines = import_bucket(stores, f"{stores[0].s3}/whole", "--to", "moved")
    assert lines[-1]["bytes"] == 0 and versions(new, "moved") == before
    old.put_object(Bucket="whole", Key="empty", Body=b"no longer")
    import_bucket(stores, f"{stores[0].s3}/whole", "--to", "moved")
    assert versions(new, "moved") == versions(old, "whole")


def test_what_was_written_here_stays_and_what_was_removed_there_goes_if_asked(stores):
    old, new = (store.boto3() for store in stores)
    old.create_bucket(Bucket="plain")
    for key in ["a", "b", "c"]:
        old.put_object(Bucket="plain", Key=key, Body=key.encode())
    import_bucket(stores, f"{stores[0].s3}/plain")
    old.delete_object(Bucket="plain", Key="b")
    for key in ["c", "own"]:
        new.put_object(Bucket="plain", Key=key, Body=b"written here")
    _, lines = import_bucket(stores, f"{stores[0].s3}/plain")
    assert (result(lines)["only_here"], result(lines)["newer_here"]) == (2, 1)
    _, lines = import_bucket(stores, f"{stores[0].s3}/plain", "--delete")
    assert [entry["Key"] for entry in new.list_objects_v2(Bucket="plain")["Contents"]] == ["a", "c", "own"]
    assert new.get_object(Bucket="plain", Key="c")["Body"].read() == b"written here"


def test_another_source_does_not_empty_a_bucket(stores):
    old, new = (store.boto3() for store in stores)
    for bucket, count in [("right", 5), ("wrong", 1)]:
        old.create_bucket(Bucket=bucket)
        for number in range(count):
            old.put_object(Bucket=bucket, Key=f"{bucket}/{number}", Body=b"x")
    import_bucket(stores, f"{stores[0].s3}/right")
    mistake = [f"{stores[0].s3}/wrong", "--to", "right", "--delete"]
    for verb in [[], ["switch"]]:
        code, lines = import_bucket(stores, *verb, *mistake, check=False)
        assert code == 2 and any("5 of 5" in line.get("message", "") for line in lines), lines
        assert new.list_objects_v2(Bucket="right")["KeyCount"] == 5
    import_bucket(stores, *mistake, "--yes")
    assert [entry["Key"] for entry in new.list_objects_v2(Bucket="right")["Contents"]] == ["wrong/0"]


def test_a_version_that_was_removed_there_is_current_no_more(stores):
    old, new = (store.boto3() for store in stores)
    old.create_bucket(Bucket="returned")
    old.put_bucket_versioning(Bucket="returned", VersioningConfiguration={"Status": "Enabled"})
    old.put_object(Bucket="returned", Key="a", Body=b"good")
    bad = old.put_object(Bucket="returned", Key="a", Body=b"bad")["VersionId"]
    import_bucket(stores, f"{stores[0].s3}/returned")
    old.delete_object(Bucket="returned", Key="a", VersionId=bad)
    _, lines = import_bucket(stores, f"{stores[0].s3}/returned")
    assert result(lines)["newer_here"] == 1
    _, lines = import_bucket(stores, f"{stores[0].s3}/returned", "--delete")
    assert (result(lines)["newer_here"], result(lines)["same"]) == (0, 1)
    assert new.get_object(Bucket="returned", Key="a")["Body"].read() == b"good"
    # The only key of a listing, whose marker stands behind its versions.
    old.delete_object(Bucket="returned", Key="a")
    import_bucket(stores, f"{stores[0].s3}/returned")
    assert versions(new, "returned") == versions(old, "returned")


def test_a_bucket_that_is_here_gets_locks_also_without_a_default_retention(stores):
    old, new = (store.boto3() for store in stores)
    old.create_bucket(Bucket="held", ObjectLockEnabledForBucket=True)
    old.put_object(Bucket="held", Key="k", Body=b"1", ObjectLockLegalHoldStatus="ON")
    new.create_bucket(Bucket="held")
    for options, state in [(["--dry-run"], "would be copied"), ([], "copied"), ([], "the same")]:
        _, lines = import_bucket(stores, f"{stores[0].s3}/held", *options)
        assert [line["state"] for line in lines if line.get("setting") == "object-lock"] == [state]
    assert new.head_object(Bucket="held", Key="k")["ObjectLockLegalHoldStatus"] == "ON"


def test_locked_objects_wait_for_versioning_and_the_advice_says_so(stores):
    old, new = (store.boto3() for store in stores)
    old.create_bucket(Bucket="unversioned", ObjectLockEnabledForBucket=True)
    old.put_object(Bucket="unversioned", Key="k", Body=b"1", ObjectLockLegalHoldStatus="ON")
    new.create_bucket(Bucket="unversioned")
    code, lines = import_bucket(stores, f"{stores[0].s3}/unversioned", "--current", check=False)
    assert code != 0 and "cairn bucket set unversioned --versioning on" in json.dumps(lines)
    assert "Contents" not in new.list_objects_v2(Bucket="unversioned")
    stores[1].cli("bucket", "set", "unversioned", "--versioning", "on")
    import_bucket(stores, f"{stores[0].s3}/unversioned", "--current")
    assert new.head_object(Bucket="unversioned", Key="k")["ObjectLockLegalHoldStatus"] == "ON"


def test_objects_without_a_lock_get_none_in_any_pass(stores):
    old, new = (store.boto3() for store in stores)
    old.create_bucket(Bucket="locks", ObjectLockEnabledForBucket=True)
    old.put_object(Bucket="locks", Key="first", Body=b"1")
    rule = {"ObjectLockEnabled": "Enabled", "Rule": {"DefaultRetention": {"Mode": "COMPLIANCE", "Days": 1}}}
    none = {"ObjectLockEnabled": "Enabled"}
    for key in ["first", "second"]:
        old.put_object_lock_configuration(Bucket="locks", ObjectLockConfiguration=none)
        old.put_object(Bucket="locks", Key=key, Body=b"1")
        old.put_object_lock_configuration(Bucket="locks", ObjectLockConfiguration=rule)
        import_bucket(stores, f"{stores[0].s3}/locks")
        assert "ObjectLockMode" not in new.head_object(Bucket="locks", Key=key)
        assert new.get_object_lock_configuration(Bucket="locks")["ObjectLockConfiguration"] == rule


def test_versions_come_along_from_a_bucket_that_keeps_no_more(stores):
    old, new = (store.boto3() for store in stores)
    old.create_bucket(Bucket="suspended")
    for status in ["Enabled", "Suspended"]:
        old.put_bucket_versioning(Bucket="suspended", VersioningConfiguration={"Status": status})
        old.put_object(Bucket="suspended", Key="a", Body=status.encode())
        old.put_object(Bucket="suspended", Key="b", Body=status.encode())
    old.delete_object(Bucket="suspended", Key="b")
    for _ in range(2):
        import_bucket(stores, f"{stores[0].s3}/suspended")
        assert versions(new, "suspended") == versions(old, "suspended")
        assert new.get_bucket_versioning(Bucket="suspended")["Status"] == "Suspended"


def test_a_setting_that_is_refused_is_told_and_everything_else_comes(stores):
    old, new = (store.boto3() for store in stores)
    old.create_bucket(Bucket="refused")
    old.put_object(Bucket="refused", Key="a", Body=b"a")
    # It names a key of the old store.
    policy = {"Statement": {"Effect": "Allow", "Principal": {"AWS": "arn:aws:iam::7:root"}, "Action": "s3:GetObject", "Resource": "arn:aws:s3:::refused/*"}}
    old.put_bucket_policy(Bucket="refused", Policy=json.dumps(policy))
    code, lines = import_bucket(stores, f"{stores[0].s3}/refused", "--without", "policy")
    assert code == 0 and not [line for line in lines if line.get("setting") == "policy"]
    assert new.get_object(Bucket="refused", Key="a")["Body"].read() == b"a"


def test_a_policy_that_was_removed_there_is_named(stores):
    old = stores[0].boto3()
    old.create_bucket(Bucket="closed")
    policy = {"Statement": {"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::closed/*"}}
    old.put_bucket_policy(Bucket="closed", Policy=json.dumps(policy))
    import_bucket(stores, f"{stores[0].s3}/closed")
    old.delete_bucket_policy(Bucket="closed")
    _, lines = import_bucket(stores, f"{stores[0].s3}/closed")
    assert [line["state"] for line in lines if line.get("setting") == "policy"] == ["only here"]


def test_mistakes_are_told_at_once(stores):
    for source, word in [("/mnt/disks", "start its server"), (stores[0].s3, "--all"), (f"{stores[0].s3}/absent", "NoSuchBucket")]:
        code, lines = import_bucket(stores, source, check=False)
        error = next(line for line in lines if line["type"] == "error")
        assert code not in (0, 101) and word in error["message"] + (error["advice"] or ""), error


def test_what_was_public_encrypted_or_had_a_checksum_is_so_here(stores):
    old, new = (store.boto3() for store in stores)
    old.create_bucket(Bucket="shown", ObjectOwnership="ObjectWriter")
    old.put_object(Bucket="shown", Key="public", Body=b"for all", ACL="public-read", ChecksumAlgorithm="SHA256")
    old.put_object(Bucket="shown", Key="secret", Body=b"for me", ServerSideEncryption="AES256")
    # As from a store that has no ownership controls.
    import_bucket(stores, f"{stores[0].s3}/shown", "--without", "ownership-controls")
    assert stores[1].urlopen(f"{stores[1].s3}/shown/public").read() == b"for all"
    assert new.head_object(Bucket="shown", Key="secret")["ServerSideEncryption"] == "AES256"
    assert len({s3.head_object(Bucket="shown", Key="public", ChecksumMode="ENABLED")["ChecksumSHA256"] for s3 in (old, new)}) == 1
    old.put_object_acl(Bucket="shown", Key="public", ACL="private")
    import_bucket(stores, f"{stores[0].s3}/shown", "--details")
    for key in ["public", "secret"]:
        with pytest.raises(urllib.error.HTTPError, match="403"):
            stores[1].urlopen(f"{stores[1].s3}/shown/{key}")


def test_details_of_earlier_versions_come_along(stores):
    old, new = (store.boto3() for store in stores)
    old.create_bucket(Bucket="held", ObjectLockEnabledForBucket=True)
    named = {"Bucket": "held", "Key": "a"}
    first = old.put_object(**named, Body=b"evidence")["VersionId"]
    old.delete_object(**named)
    import_bucket(stores, f"{stores[0].s3}/held")
    old.put_object_legal_hold(**named, VersionId=first, LegalHold={"Status": "ON"})
    import_bucket(stores, f"{stores[0].s3}/held", "--details")
    copy = new.list_object_versions(Bucket="held")["Versions"][0]["VersionId"]
    assert new.get_object_legal_hold(**named, VersionId=copy)["LegalHold"] == {"Status": "ON"}


def test_only_who_administers_a_bucket_gives_objects_another_time(stores, tmp_path):
    store, origin = stores[1], {"x-amz-cairn-origin": "86400000"}
    store.cli("mb", "dated")
    store.cli("admin", "key", "create", "writer", "--grant", "dated=read,write,list,delete", "--out", tmp_path / "key")
    admin, writer = store.boto3(), store.boto3(key=(tmp_path / "key").read_text().split())
    for version in ("s3", "s3v4"):
        url = store.boto3(signature_version=version).generate_presigned_url("put_object", {"Bucket": "dated", "Key": "a"})
        with pytest.raises(urllib.error.HTTPError, match="403"):
            store.urlopen(urllib.request.Request(url, method="PUT", headers=origin))
    for s3 in (admin, writer):
        s3.meta.events.register("before-call.s3.PutObject", lambda params, **_: params["headers"].update(origin))
    with pytest.raises(writer.exceptions.ClientError, match="AccessDenied"):
        writer.put_object(Bucket="dated", Key="a", Body=b"")
    admin.put_object(Bucket="dated", Key="a", Body=b"")
    assert admin.head_object(Bucket="dated", Key="a")["LastModified"].timestamp() == 86400


def test_an_import_whose_hours_have_ended_leaves_the_gateway_to_another(stores, monkeypatch):
    old = stores[0].boto3()
    for bucket, count in (("by-night", 300), ("by-day", 1)):
        old.create_bucket(Bucket=bucket)
        for number in range(count):
            old.put_object(Bucket=bucket, Key=f"{number}", Body=b"%10000d" % number)

    def progress(bucket):
        return import_bucket(stores, "status", bucket, check=False)

    # A time zone in which it is 6 o'clock in 10 seconds.
    behind = (int(time.time()) + 10 - 6 * 3600) % (24 * 3600)
    monkeypatch.setenv("TZ", time.strftime("FAR%H:%M:%S", time.gmtime(behind)))
    import_bucket(stores, f"{stores[0].s3}/by-night", "--in-cluster", "--hours", "22-6", "--limit-rate", "50K", "--jobs", "1")
    eventually(lambda: "waits for the hours" in progress("by-night")[1][0]["state"])
    import_bucket(stores, f"{stores[0].s3}/by-day", "--in-cluster")
    eventually(lambda: progress("by-day")[0] == 0)
    assert progress("by-night")[1][0]["copied"]["objects"] < 300
    import_bucket(stores, "stop", "by-night")


def test_gateways_share_an_import_and_go_on_without_one_of_them(stores, empty_cluster):
    old, both = stores[0].boto3(), (stores[0], empty_cluster)
    old.create_bucket(Bucket="shared")
    old.put_bucket_versioning(Bucket="shared", VersioningConfiguration={"Status": "Enabled"})
    rules = {"Rules": [{"ID": "logs", "Status": "Enabled", "Filter": {"Prefix": "logs/"}, "Expiration": {"Days": 9}}]}
    old.put_bucket_lifecycle_configuration(Bucket="shared", LifecycleConfiguration=rules)
    for number in range(2900):
        old.put_object(Bucket="shared", Key=f"{number % 2700}", Body=b"%1000d" % number)

    def progress():
        code, lines = import_bucket(both, "status", "shared", check=False)
        assert code != 0, lines
        return lines[0]

    source = f"{stores[0].s3}/shared"
    hour = datetime.datetime.now().hour
    import_bucket(both, source, "--in-cluster", "--hours", f"{(hour + 3) % 24}-{(hour + 4) % 24}")
    assert "waits for the hours" in progress()["state"]
    assert import_bucket(both, "switch", source, check=False)[0] not in (0, 101)
    import_bucket(both, "stop", "shared")
    assert import_bucket(both, "status", "shared", check=False)[0] == 5

    import_bucket(both, source, "--in-cluster", "--limit-rate", "150K")
    eventually(lambda: (now := progress())["gateways"] == 3 and now["copied"]["objects"] and now["eta_seconds"] is not None)
    empty_cluster._script("kill", "node-3")
    _, lines = import_bucket(both, "status", "--wait")
    assert (result(lines)["same"], result(lines)["read"]) == (2700, 20)
    new = empty_cluster.boto3()
    assert versions(new, "shared") == versions(old, "shared")
    assert new.get_bucket_lifecycle_configuration(Bucket="shared")["Rules"][0]["ID"] == "logs"
