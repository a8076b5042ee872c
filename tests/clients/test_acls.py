"""Access control lists of buckets that allow them, from the user guide and the API reference of Amazon S3."""

import io
import json

import pytest
from botocore import UNSIGNED
from test_policies import DENIED, EVERYBODY, allow, ask, give, new_key, refused


@pytest.fixture(scope="session")
def s3(cluster):
    return cluster.boto3()


@pytest.fixture(scope="session")
def other(cluster):
    """A client of another tenant."""
    return cluster.boto3(new_key(cluster, "acl-other", "--tenant", "2"))


@pytest.fixture
def open_bucket(cluster, bucket):
    """A bucket as somebody makes it for an application that sends ACLs."""
    cluster.cli("bucket", "set", bucket, "--acls", "on")
    return bucket


def permissions(answer):
    """Who may do what, by the last word of a group's name or the number of a tenant."""
    name = lambda grantee: grantee["URI"].rsplit("/", 1)[1] if "URI" in grantee else int(grantee["ID"], 16)
    return [(name(grant["Grantee"]), grant["Permission"]) for grant in answer["Grants"]]


def test_pictures_are_read_by_everybody_that_came_with_public_read(cluster, s3, open_bucket):
    at = {"Bucket": open_bucket}
    s3.put_object(**at, Key="public", Body=b"1", ACL="public-read")
    s3.put_object(**at, Key="private", Body=b"1")
    s3.upload_fileobj(io.BytesIO(b"1"), open_bucket, "file", ExtraArgs={"ACL": "public-read", "ContentType": "image/png"})
    upload = s3.create_multipart_upload(**at, Key="parts", ACL="public-read")["UploadId"]
    part = s3.upload_part(**at, Key="parts", UploadId=upload, PartNumber=1, Body=b"1")
    parts = {"Parts": [{"PartNumber": 1, "ETag": part["ETag"]}]}
    s3.complete_multipart_upload(**at, Key="parts", UploadId=upload, MultipartUpload=parts)
    seen = lambda *keys: [ask(cluster, open_bucket, key)[0] for key in keys]
    assert seen("public", "file", "parts", "private") == [200, 200, 200, 403]
    # Whom it is shown to is no metadata.
    head = s3.head_object(**at, Key="public")
    assert head["Metadata"] == {} and "x-amz-acl" not in head["ResponseMetadata"]["HTTPHeaders"]
    # Nobody has said of a copy that it is public.
    s3.copy_object(**at, Key="copy", CopySource=f"{open_bucket}/public")
    s3.copy_object(**at, Key="shown", CopySource=f"{open_bucket}/private", ACL="public-read")
    cluster.cli("cp", f"cairn://{open_bucket}/public", f"cairn://{open_bucket}/copied")
    assert seen("copy", "shown", "copied") == [403, 200, 403]
    s3.put_object_acl(**at, Key="public", ACL="private")
    s3.put_object_acl(**at, Key="private", ACL="public-read")
    assert seen("public", "private") == [403, 200]
    assert permissions(s3.get_object_acl(**at, Key="private")) == [("AllUsers", "READ"), (1, "FULL_CONTROL")]
    # A Deny holds over lists, and so does the block of public access.
    give(s3, open_bucket, allow(open_bucket, "s3:GetObject", "/file", effect="Deny"))
    assert seen("file", "parts") == [403, 200]
    block = {"BlockPublicAcls": True, "IgnorePublicAcls": True, "BlockPublicPolicy": False, "RestrictPublicBuckets": False}
    s3.put_public_access_block(**at, PublicAccessBlockConfiguration=block)
    assert seen("parts") == [403]
    assert refused(s3.put_object, **at, Key="more", ACL="public-read") == DENIED
    assert refused(s3.put_object_acl, **at, Key="file", ACL="public-read") == DENIED
    assert refused(s3.put_bucket_acl, **at, ACL="public-read") == DENIED
    s3.delete_public_access_block(**at)
    # Switched off, none counts; switched on again, all do.
    cluster.cli("bucket", "set", open_bucket, "--acls", "off")
    assert seen("parts") == [403]
    assert refused(s3.put_object_acl, **at, Key="file", ACL="public-read") == (400, "AccessControlListNotSupported")
    cluster.cli("bucket", "set", open_bucket, "--acls", "on")
    assert seen("parts") == [200]


def test_the_document_of_a_bucket_allows_them_as_well(cluster, s3, bucket):
    patch = lambda acls: cluster.curl("-X", "PATCH", "-d", json.dumps({"acls": acls}), f"{cluster.api}/v1/buckets/{bucket}").stdout
    put = {"Bucket": bucket, "Key": "k", "Body": b"1", "ACL": "public-read"}
    assert json.loads(patch(True))["acls"] is True
    s3.put_object(**put)
    assert ask(cluster, bucket, "k")[0] == 200
    assert json.loads(cluster.cli("--json", "bucket", "info", bucket).stdout.splitlines()[0])["acls"] is True
    assert json.loads(patch(None))["acls"] is False
    assert refused(s3.put_object, **put) == (400, "AccessControlListNotSupported")


def test_each_version_has_its_own_list(cluster, s3, open_bucket):
    at = {"Bucket": open_bucket}
    s3.put_bucket_versioning(**at, VersioningConfiguration={"Status": "Enabled"})
    first = s3.put_object(**at, Key="k", Body=b"1", ACL="public-read")["VersionId"]
    second = s3.put_object(**at, Key="k", Body=b"2")["VersionId"]
    seen = lambda: [ask(cluster, open_bucket, "k", query=query)[0] for query in ("", f"?versionId={first}", f"?versionId={second}")]
    assert seen() == [403, 200, 403]
    s3.put_object_acl(**at, Key="k", VersionId=first, ACL="private")
    s3.put_object_acl(**at, Key="k", ACL="public-read")
    assert seen() == [200, 403, 200]


def test_objects_belong_to_those_who_store_them(cluster, s3, other, open_bucket):
    at = {"Bucket": open_bucket}
    assert refused(other.put_object, **at, Key="k") == DENIED
    s3.put_bucket_acl(**at, ACL="public-read-write")
    assert permissions(s3.get_bucket_acl(**at)) == [("AllUsers", "READ"), ("AllUsers", "WRITE"), (1, "FULL_CONTROL")]
    # Nobody has an account: what comes without a key is the bucket's owner's.
    cluster.boto3(signature_version=UNSIGNED).put_object(**at, Key="anonymous", Body=b"1")
    assert s3.get_object(**at, Key="anonymous")["Body"].read() == b"1"
    other.put_object(**at, Key="theirs", Body=b"1")
    other.put_object(**at, Key="shared", Body=b"1", ACL="bucket-owner-read")
    other.put_object(**at, Key="given", Body=b"1", ACL="bucket-owner-full-control")
    assert refused(s3.get_object, **at, Key="theirs") == DENIED
    assert s3.get_object(**at, Key="shared")["Body"].read() == b"1"
    assert refused(s3.get_object_acl, **at, Key="shared") == DENIED
    owner = lambda client, key: int(client.get_object_acl(**at, Key=key)["Owner"]["ID"], 16)
    assert (owner(other, "theirs"), owner(s3, "given")) == (2, 1)
    assert refused(other.get_object, **at, Key="given") == DENIED
    assert permissions(other.get_object_acl(**at, Key="shared")) == [(2, "FULL_CONTROL"), (1, "READ")]
    # An owner stays who it is, whoever changes the list.
    acl = other.get_object_acl(**at, Key="theirs")
    more = {"Grantee": {"Type": "CanonicalUser", "ID": f"{1:064x}"}, "Permission": "WRITE_ACP"}
    other.put_object_acl(**at, Key="theirs", AccessControlPolicy={"Owner": acl["Owner"], "Grants": [*acl["Grants"], more]})
    s3.put_object_acl(**at, Key="theirs", ACL="public-read")
    assert owner(other, "theirs") == 2 and s3.get_object(**at, Key="theirs")["Body"].read() == b"1"
    wrong = {"Owner": {"ID": f"{1:064x}"}, "Grants": acl["Grants"]}
    assert refused(other.put_object_acl, **at, Key="theirs", AccessControlPolicy=wrong) == DENIED
    # The owner of the bucket removes what is in it, and takes everything over by switching lists off.
    s3.delete_object(**at, Key="shared")
    other.put_object(**at, Key="theirs", Body=b"2")
    enforced = {**at, "OwnershipControls": {"Rules": [{"ObjectOwnership": "BucketOwnerEnforced"}]}}
    assert refused(s3.put_bucket_ownership_controls, **enforced) == (400, "InvalidBucketAclWithObjectOwnership")
    s3.put_bucket_acl(**at, ACL="private")
    s3.put_bucket_ownership_controls(**enforced)
    assert s3.get_object(**at, Key="theirs")["Body"].read() == b"2"


def test_listings_name_owners_and_storage_classes(cluster, s3, other, open_bucket):
    at, ids = {"Bucket": open_bucket}, [client.list_buckets()["Owner"]["ID"] for client in (s3, other)]
    s3.put_bucket_acl(**at, GrantFullControl=",".join(f"id={id}" for id in ids))
    s3.put_object(**at, Key="a", ContentType="text/plain")
    s3.put_object(**at, Key="b/folded", StorageClass="GLACIER_IR")
    s3.put_object(**at, Key="c", StorageClass="ONEZONE_IA")
    other.put_object(**at, Key="d", StorageClass="STANDARD_IA")
    s3.put_object(**at, Key="e")
    cluster.cli("fork", open_bucket, f"{open_bucket}-fork")
    s3.put_bucket_versioning(**at, VersioningConfiguration={"Status": "Enabled"})
    other.put_object(**at, Key="c")
    upload = other.create_multipart_upload(**at, Key="u", StorageClass="REDUCED_REDUNDANCY")["UploadId"]
    seen = lambda entries: [(it["Key"], ids.index(it["Owner"]["ID"]), it["StorageClass"]) for it in entries]
    now = [("a", 0, "STANDARD"), ("c", 1, "STANDARD"), ("d", 1, "STANDARD_IA"), ("e", 0, "STANDARD")]
    for client in (s3, other):
        assert seen(client.list_objects(**at, Delimiter="/")["Contents"]) == now
        assert seen(client.list_objects_v2(**at, Delimiter="/", FetchOwner=True)["Contents"]) == now
        assert seen(client.list_object_versions(**at, Delimiter="/")["Versions"]) == [*now[:2], ("c", 0, "ONEZONE_IA"), *now[2:]]
        assert seen(client.list_multipart_uploads(**at)["Uploads"]) == [("u", 1, "REDUCED_REDUNDANCY")]
    assert seen([s3.list_parts(**at, Key="u", UploadId=upload)]) == [("u", 1, "REDUCED_REDUNDANCY")]
    forked = s3.list_objects_v2(Bucket=f"{open_bucket}-fork")["Contents"]
    assert [it["StorageClass"] for it in forked] == ["STANDARD", "GLACIER_IR", "ONEZONE_IA", "STANDARD_IA", "STANDARD"]


def test_a_list_that_cannot_be_given_is_refused(s3, open_bucket):
    at = {"Bucket": open_bucket, "Key": "k"}
    s3.put_object(**at)
    for arguments, answer in [
        ({"ACL": "nonsense"}, (400, "InvalidArgument")),
        ({"ACL": "private", "GrantRead": f'uri="{EVERYBODY}"'}, (400, "InvalidRequest")),
        ({"GrantRead": "somebody"}, (400, "InvalidArgument")),
        ({"GrantRead": 'emailAddress="nobody@example.com"'}, (400, "UnresolvableGrantByEmailAddress")),
        ({"GrantRead": f'id="{"f" * 64}"'}, (400, "InvalidArgument")),
        ({"GrantRead": 'uri="http://example.com/"'}, (400, "InvalidArgument")),
    ]:
        assert refused(s3.put_object_acl, **at, **arguments) == answer
        assert refused(s3.put_object, **at, **arguments) == answer
    s3.put_object_acl(**at, GrantRead=f'id="{2:064x}", uri="{EVERYBODY}"')
    assert permissions(s3.get_object_acl(**at)) == [("AllUsers", "READ"), (2, "READ")]


def test_a_bucket_is_made_with_its_list_and_owner_of_objects(cluster, s3, bucket):
    name = f"{bucket}-acl"
    s3.create_bucket(Bucket=name, ObjectOwnership="ObjectWriter", ACL="public-read")
    rules = s3.get_bucket_ownership_controls(Bucket=name)["OwnershipControls"]["Rules"]
    assert rules == [{"ObjectOwnership": "ObjectWriter"}]
    assert ask(cluster, name)[0] == 200
    s3.delete_bucket_ownership_controls(Bucket=name)
    assert ask(cluster, name)[0] == 403
    assert refused(s3.create_bucket, Bucket=f"{name}-2", ObjectOwnership="Nobody") == (400, "InvalidArgument")


def test_files_are_shown_and_hidden_as_flysystem_does(cluster, s3, open_bucket):
    """The requests of PHP's league/flysystem-aws-s3-v3 at its defaults, by which Laravel stores files."""
    at = {"Bucket": open_bucket}
    s3.put_object(**at, Key="avatars/", Body=b"", ACL="public-read")
    s3.put_object(**at, Key="avatars/1.png", Body=b"1", ACL="public-read", ContentType="image/png")
    s3.put_object(**at, Key="invoices/1.pdf", Body=b"2", ACL="private", ContentType="application/pdf")

    def visibility(key):
        grants = s3.get_object_acl(**at, Key=key)["Grants"]
        is_public = any(grant["Grantee"].get("URI") == EVERYBODY and grant["Permission"] == "READ" for grant in grants)
        return "public-read" if is_public else "private"

    assert [visibility(key) for key in ("avatars/1.png", "invoices/1.pdf")] == ["public-read", "private"]
    # A copy asks for the visibility of its source.
    source = {"CopySource": f"{open_bucket}/avatars/1.png", "MetadataDirective": "COPY"}
    s3.copy_object(**at, Key="avatars/2.png", ACL=visibility("avatars/1.png"), **source)
    s3.put_object_acl(**at, Key="avatars/1.png", ACL="private")
    assert [ask(cluster, open_bucket, f"avatars/{number}.png")[0] for number in (1, 2)] == [403, 200]
