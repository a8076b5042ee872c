"""Server-side encryption as S3 has it: under the cluster's key, keys with names and customers', and what every way in makes of it."""

import base64
import hashlib
import json
import mmap
import os
import zlib

import pytest
import requests
from botocore.exceptions import ClientError

PART = 5 << 20
# Keys of customers travel over TLS alone.
over_tls = pytest.mark.parametrize("cluster", ["https"], indirect=True)
over_http = pytest.mark.parametrize("cluster", ["http"], indirect=True)
LINE = b"This line stands in no pack of any disk, for it is encrypted. "


@pytest.fixture
def s3(cluster):
    return cluster.boto3()


def customer(fill, prefix=""):
    """A customer's key, as parameters of boto3, which adds its MD5."""
    return {f"{prefix}SSECustomerAlgorithm": "AES256", f"{prefix}SSECustomerKey": bytes([fill]) * 32}


def named(key):
    """A key that the gateways were given, as parameters of boto3."""
    return {"ServerSideEncryption": "aws:kms", "SSEKMSKeyId": key}


def default(algorithm, **key):
    """The encryption of a bucket."""
    return {"Rules": [{"ApplyServerSideEncryptionByDefault": {"SSEAlgorithm": algorithm, **key}}]}


def refusal(call, **arguments):
    with pytest.raises(ClientError) as raised:
        call(**arguments)
    return raised.value.response["Error"]["Code"]


def read(s3, bucket, key, **more):
    return s3.get_object(Bucket=bucket, Key=key, **more)["Body"].read()


def of_parts(s3, bucket, key, bodies, keys, **begin):
    """Stores an object of parts, the second of which is sent twice, at first with other bytes."""
    upload = {"Bucket": bucket, "Key": key}
    upload["UploadId"] = s3.create_multipart_upload(**upload, **begin, **keys)["UploadId"]
    s3.upload_part(**upload, PartNumber=2, Body=os.urandom(PART), **keys)
    parts = []
    for number, data in enumerate(bodies, 1):
        answer = s3.upload_part(**upload, PartNumber=number, Body=data, **keys)
        assert answer["ETag"] == f'"{hashlib.md5(data).hexdigest()}"'
        parts.append({"PartNumber": number, "ETag": answer["ETag"]})
    return s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": parts}, **keys)


def is_on_disk(cluster, line):
    """Whether a line lies in a pack of any node as it is."""
    packs = [pack for pack in cluster.folder.rglob("*.pack")]
    assert packs
    found = False
    for pack in packs:
        with open(pack, "rb") as file, mmap.mmap(file.fileno(), 0, access=mmap.ACCESS_READ) as content:
            found = found or content.find(line) >= 0
    return found


@pytest.mark.parametrize("length", [0, 1, 16384, 16385, (1 << 20) + 1, 3 << 20])
def test_what_is_encrypted_comes_back_with_the_md5_and_checksum_of_what_was_sent(s3, bucket, length):
    data = os.urandom(length)
    put = s3.put_object(Bucket=bucket, Key="k", Body=data, ServerSideEncryption="AES256", ChecksumAlgorithm="SHA256")
    assert (put["ServerSideEncryption"], put["ETag"]) == ("AES256", f'"{hashlib.md5(data).hexdigest()}"')
    got = s3.get_object(Bucket=bucket, Key="k", ChecksumMode="ENABLED")
    assert (got["Body"].read(), got["ServerSideEncryption"], got["ContentLength"]) == (data, "AES256", length)
    assert got["ChecksumSHA256"] == base64.b64encode(hashlib.sha256(data).digest()).decode()
    head = s3.head_object(Bucket=bucket, Key="k")
    assert (head["ServerSideEncryption"], head["ContentLength"]) == ("AES256", length)
    assert s3.list_objects_v2(Bucket=bucket)["Contents"][0]["Size"] == length
    for start, end in [(0, 0), (length // 2, length // 2 + 70_000), (length - 1, length - 1)]:
        if 0 <= start < length:
            assert read(s3, bucket, "k", Range=f"bytes={start}-{end}") == data[start : end + 1]


@pytest.mark.parametrize("length", [5, 2_000_000])
def test_an_object_under_a_key_with_a_name_says_so_and_opens_for_whoever_signs(cluster, s3, bucket, length):
    data, at = os.urandom(length), {"Bucket": bucket, "Key": "web/k"}
    for answer in [s3.put_object(**at, Body=data, **named("key1")), s3.get_object(**at), s3.head_object(**at)]:
        assert (answer["ServerSideEncryption"], answer["SSEKMSKeyId"]) == ("aws:kms", "key1")
    assert read(s3, *at.values(), Range="bytes=1-3") == data[1:4]
    assert cluster.curl("-f", f"{cluster.api}/v1/objects/{bucket}/web/k").stdout == data
    # Its bytes are shared with a copy under the same key, and stored again for any other.
    source = {"CopySource": at}
    for wish, key in [(named("key1"), "key1"), (named("key2"), "key2"), ({}, None), ({"ServerSideEncryption": "AES256"}, None)]:
        s3.copy_object(Bucket=bucket, Key="copy", **source, **wish)
        assert (read(s3, bucket, "copy"), s3.head_object(Bucket=bucket, Key="copy").get("SSEKMSKeyId")) == (data, key)
    cluster.curl("-f", "-X", "PATCH", "-d", '{"public": ["web"]}', f"{cluster.api}/v1/buckets/{bucket}")
    for method in ["GET", "HEAD"]:
        assert requests.request(method, f"{cluster.s3}/{bucket}/web/k", verify=cluster.ca or True, timeout=60).status_code == 400


def test_a_bucket_encrypts_under_a_key_with_a_name(cluster, s3, bucket):
    s3.put_bucket_encryption(Bucket=bucket, ServerSideEncryptionConfiguration=default("aws:kms", KMSMasterKeyID="key2"))
    rules = s3.get_bucket_encryption(Bucket=bucket)["ServerSideEncryptionConfiguration"]["Rules"]
    assert rules[0]["ApplyServerSideEncryptionByDefault"] == {"SSEAlgorithm": "aws:kms", "KMSMasterKeyID": "key2"}
    bodies = [os.urandom(PART), os.urandom(100)]
    s3.put_object(Bucket=bucket, Key="s3", Body=bodies[1])
    cluster.curl("-f", "-d", bodies[1].hex(), "-X", "PUT", f"{cluster.api}/v1/objects/{bucket}/http")
    of_parts(s3, bucket, "parts", bodies, {})
    for key, data in [("s3", bodies[1]), ("http", bodies[1].hex().encode()), ("parts", b"".join(bodies))]:
        assert (s3.head_object(Bucket=bucket, Key=key)["SSEKMSKeyId"], read(s3, bucket, key)) == ("key2", data), key
    s3.put_object(Bucket=bucket, Key="other", Body=b"x", ServerSideEncryption="AES256")
    assert s3.head_object(Bucket=bucket, Key="other")["ServerSideEncryption"] == "AES256"


@over_http
def test_only_what_is_not_encrypted_lies_on_a_disk_as_it_was_sent(cluster, s3, bucket):
    plain, sealed = LINE.replace(b"no", b"a "), LINE
    s3.put_object(Bucket=bucket, Key="plain", Body=plain * 5000)
    s3.put_object(Bucket=bucket, Key="sealed", Body=sealed * 5000, ServerSideEncryption="AES256")
    assert is_on_disk(cluster, plain)
    assert not is_on_disk(cluster, sealed)
    # The same bytes, encrypted twice, are others each time.
    assert read(s3, bucket, "sealed") == sealed * 5000
    s3.put_object(Bucket=bucket, Key="again", Body=sealed * 5000, ServerSideEncryption="AES256")
    roots = [cluster.curl("-fI", f"{cluster.api}/v1/objects/{bucket}/{key}").stdout for key in ["sealed", "again"]]
    tags = [line for head in roots for line in head.splitlines() if line.lower().startswith(b"etag")]
    assert len(tags) == 2 and tags[0] != tags[1]


@over_http
def test_keys_that_are_not_there_are_refused_and_so_is_what_makes_no_sense(s3, bucket):
    put = {"Bucket": bucket, "Key": "k", "Body": b"x"}
    assert refusal(s3.put_object, **put, ServerSideEncryption="aws:kms") == "NotImplemented"
    assert refusal(s3.put_object, **put, **named("key3")) == "KMS.NotFoundException"
    assert refusal(s3.put_object, **put, **named("key1"), SSEKMSEncryptionContext="e30=") == "NotImplemented"
    assert refusal(s3.put_object, **put, SSEKMSKeyId="key1") == "InvalidArgument"
    assert refusal(s3.put_object, **put, ServerSideEncryption="AES256", SSEKMSKeyId="key1") == "InvalidArgument"
    assert refusal(s3.put_object, **put, ServerSideEncryption="rot13") == "InvalidArgument"
    for key, problem in [({}, "NotImplemented"), ({"KMSMasterKeyID": "key3"}, "KMS.NotFoundException")]:
        assert refusal(s3.put_bucket_encryption, Bucket=bucket, ServerSideEncryptionConfiguration=default("aws:kms", **key)) == problem
    assert refusal(s3.put_object, **put, **customer(1)) == "InvalidRequest"
    assert "Contents" not in s3.list_objects_v2(Bucket=bucket)


def test_a_bucket_encrypts_what_comes_in_by_every_way(cluster, s3, bucket, tmp_path):
    missing = refusal(s3.get_bucket_encryption, Bucket=bucket)
    assert missing == "ServerSideEncryptionConfigurationNotFoundError"
    data = os.urandom((2 << 20) + 5)
    s3.put_object(Bucket=bucket, Key="before", Body=data)
    s3.put_bucket_encryption(Bucket=bucket, ServerSideEncryptionConfiguration=default("AES256"))
    shown = s3.get_bucket_encryption(Bucket=bucket)["ServerSideEncryptionConfiguration"]["Rules"][0]
    assert shown["ApplyServerSideEncryptionByDefault"] == {"SSEAlgorithm": "AES256"}
    file = tmp_path / "file"
    file.write_bytes(data)

    s3.put_object(Bucket=bucket, Key="s3", Body=data)
    of_parts(s3, bucket, "parts", [data[:PART] * 3, data], {})
    cluster.curl("-f", "-T", file, f"{cluster.api}/v1/objects/{bucket}/http")
    endpoint = ["--endpoint", cluster.api]
    cluster.cli(*endpoint, "put", file, f"cairn://{bucket}/cli")
    cluster.cli(*endpoint, "--direct", "never", "put", file, f"cairn://{bucket}/relayed")
    tus = ["-H", "Tus-Resumable: 1.0.0"]
    begun = cluster.curl("-f", "-i", *tus, "-H", f"Upload-Length: {len(data)}", "-X", "POST", f"{cluster.api}/v1/uploads/{bucket}/tus")
    place = next(line.split()[1] for line in begun.stdout.decode().splitlines() if line.lower().startswith("location:"))
    offset = ["-H", "Upload-Offset: 0", "-H", "Content-Type: application/offset+octet-stream"]
    cluster.curl("-f", *tus, *offset, "-X", "PATCH", "--data-binary", f"@{file}", f"{cluster.api}{place}")
    form = cluster.boto3(signature_version="s3v4").generate_presigned_post(bucket, "form")
    requests.post(form["url"], data=form["fields"], files={"file": data}, verify=cluster.ca or True, timeout=60).raise_for_status()
    s3.copy_object(Bucket=bucket, Key="copied", CopySource={"Bucket": bucket, "Key": "before"})
    s3.copy_object(Bucket=bucket, Key="shared", CopySource={"Bucket": bucket, "Key": "s3"})
    cluster.curl("-f", "-d", json.dumps({"from": f"{bucket}/before"}), f"{cluster.api}/v1/objects/{bucket}/native?copy")

    for key in ["s3", "http", "cli", "relayed", "tus", "form", "copied", "shared", "native"]:
        assert s3.head_object(Bucket=bucket, Key=key)["ServerSideEncryption"] == "AES256", key
        assert read(s3, bucket, key) == data, key
        assert cluster.curl("-f", "-r", "1000000-", f"{cluster.api}/v1/objects/{bucket}/{key}").stdout == data[1_000_000:], key
    assert read(s3, bucket, "parts") == data[:PART] * 3 + data
    assert "ServerSideEncryption" not in s3.head_object(Bucket=bucket, Key="before")
    # The command line fetches it through a gateway, or says that it cannot.
    cluster.cli(*endpoint, "get", f"cairn://{bucket}/s3", tmp_path / "back")
    assert (tmp_path / "back").read_bytes() == data
    cluster.cli(*endpoint, "verify", f"cairn://{bucket}/s3", tmp_path / "back")
    alone = cluster.cli(*endpoint, "--direct", "always", "get", f"cairn://{bucket}/s3", tmp_path / "raw", check=False)
    assert alone.returncode == 7 and b"encrypted" in alone.stderr and not (tmp_path / "raw").exists()
    alone = cluster.cli(*endpoint, "--direct", "always", "put", file, f"cairn://{bucket}/raw", check=False)
    assert alone.returncode == 7 and b"not encrypted" in alone.stderr
    assert json.loads(cluster.cli("--json", "bucket", "info", bucket).stdout.splitlines()[0])["encrypts"] is True

    s3.delete_bucket_encryption(Bucket=bucket)
    s3.put_object(Bucket=bucket, Key="after", Body=data)
    assert "ServerSideEncryption" not in s3.head_object(Bucket=bucket, Key="after")
    assert read(s3, bucket, "s3") == data


def test_parts_are_encrypted_each_for_itself(s3, bucket):
    bodies = [os.urandom(PART), os.urandom(PART + 3), os.urandom(100_001)]
    whole = b"".join(bodies)
    done = of_parts(s3, bucket, "k", bodies, {}, ServerSideEncryption="AES256")
    assert done["ServerSideEncryption"] == "AES256"
    assert read(s3, bucket, "k") == whole
    for number, data in enumerate(bodies, 1):
        assert read(s3, bucket, "k", PartNumber=number) == data
    for start, end in [(0, 20), (PART - 7, PART + 7), (PART * 2, PART * 2 + 5), (len(whole) - 100_010, len(whole) - 1)]:
        assert read(s3, bucket, "k", Range=f"bytes={start}-{end}") == whole[start : end + 1]
    s3.copy_object(Bucket=bucket, Key="copy", CopySource={"Bucket": bucket, "Key": "k"})
    s3.delete_object(Bucket=bucket, Key="k")
    assert read(s3, bucket, "copy") == whole
    # A part of an encrypted object, in an upload that is not; and the other way round.
    for encrypted in [{}, {"ServerSideEncryption": "AES256"}]:
        upload = {"Bucket": bucket, "Key": "made"}
        upload["UploadId"] = s3.create_multipart_upload(**upload, **encrypted)["UploadId"]
        source = {"CopySource": {"Bucket": bucket, "Key": "copy"}, "CopySourceRange": f"bytes=3-{PART + 99}"}
        tag = s3.upload_part_copy(**upload, PartNumber=1, **source)["CopyPartResult"]["ETag"]
        s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": [{"PartNumber": 1, "ETag": tag}]})
        assert read(s3, bucket, "made") == whole[3 : PART + 100]
        assert s3.head_object(Bucket=bucket, Key="made").get("ServerSideEncryption") == encrypted.get("ServerSideEncryption")


@pytest.mark.parametrize("versioned", [False, True])
def test_whoever_may_read_an_object_of_parts_may_have_it_decrypted(cluster, s3, bucket, versioned):
    if versioned:
        s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    bodies = [os.urandom(PART), os.urandom(1000)]
    of_parts(s3, bucket, "web/k", bodies, {}, ServerSideEncryption="AES256", ChecksumAlgorithm="CRC32")
    cluster.curl("-f", "-X", "PATCH", "-d", '{"public": ["web"]}', f"{cluster.api}/v1/buckets/{bucket}")
    trust = cluster.ca or True
    for at in [f"{cluster.s3}/{bucket}/web/k", f"{cluster.api}/v1/objects/{bucket}/web/k"]:
        assert requests.get(at, verify=trust, timeout=60).content == b"".join(bodies), at
    sums = {"x-amz-checksum-mode": "ENABLED"}
    for method in ["GET", "HEAD"]:
        part = requests.request(method, f"{cluster.s3}/{bucket}/web/k?partNumber=2", headers=sums, verify=trust, timeout=60)
        assert (part.status_code, part.headers["x-amz-mp-parts-count"]) == (206, "2")
        assert part.headers["x-amz-checksum-crc32"] == base64.b64encode(zlib.crc32(bodies[1]).to_bytes(4, "big")).decode()
        assert method == "HEAD" or part.content == bodies[1]


@over_tls
@pytest.mark.parametrize("length", [5, 2_000_000])
def test_an_object_under_a_customers_key_is_read_with_that_key_alone(cluster, s3, bucket, length):
    data, key = os.urandom(length), customer(1)
    at = {"Bucket": bucket, "Key": "k"}
    put = s3.put_object(**at, Body=data, **key)
    md5 = base64.b64encode(hashlib.md5(bytes([1]) * 32).digest()).decode()
    assert (put["SSECustomerAlgorithm"], put["SSECustomerKeyMD5"]) == ("AES256", md5)
    got = s3.get_object(**at, **key)
    assert (got["Body"].read(), got["SSECustomerKeyMD5"]) == (data, md5)
    assert read(s3, bucket, "k", Range="bytes=1-3", **key) == data[1:4]
    assert s3.head_object(**at, **key)["SSECustomerAlgorithm"] == "AES256"
    assert refusal(s3.get_object, **at) == "InvalidRequest"
    assert refusal(s3.get_object, **at, **customer(2)) == "AccessDenied"
    assert (refusal(s3.head_object, **at), refusal(s3.head_object, **at, **customer(2))) == ("400", "403")
    attributes = {"ObjectAttributes": ["ETag", "ObjectSize"]}
    assert refusal(s3.get_object_attributes, **at, **attributes) == "InvalidRequest"
    # With an MD5 boto3 takes the key for encoded already; for this operation it never encodes it.
    encoded = {**key, "SSECustomerKey": base64.b64encode(key["SSECustomerKey"]).decode(), "SSECustomerKeyMD5": md5}
    assert s3.get_object_attributes(**at, **attributes, **encoded)["ObjectSize"] == length
    wrong = {**encoded, "SSECustomerKeyMD5": base64.b64encode(bytes(16)).decode()}
    assert refusal(s3.get_object, **at, **wrong) == "InvalidArgument"
    native = cluster.curl("-o", os.devnull, "-w", "%{http_code}", f"{cluster.api}/v1/objects/{bucket}/k")
    assert native.stdout == b"400"
    s3.put_object(Bucket=bucket, Key="plain", Body=b"x")
    assert refusal(s3.get_object, Bucket=bucket, Key="plain", **key) == "InvalidRequest"


@over_tls
def test_copies_and_parts_under_customers_keys(s3, bucket):
    data = os.urandom(1_500_000)
    source = {"CopySource": {"Bucket": bucket, "Key": "k"}}
    s3.put_object(Bucket=bucket, Key="k", Body=data, **customer(1))
    old = customer(1, "CopySource")
    assert refusal(s3.copy_object, Bucket=bucket, Key="c", **source) == "InvalidRequest"
    assert refusal(s3.copy_object, Bucket=bucket, Key="c", **source, **customer(2, "CopySource")) == "AccessDenied"
    for target, opens in [({}, {}), ({"ServerSideEncryption": "AES256"}, {}), (customer(2), customer(2)), (customer(1), customer(1))]:
        s3.copy_object(Bucket=bucket, Key="c", **source, **old, **target)
        assert read(s3, bucket, "c", **opens) == data
        # What was encrypted stays so, also where nothing is said.
        under_cluster = None if opens else "AES256"
        assert s3.head_object(Bucket=bucket, Key="c", **opens).get("ServerSideEncryption") == under_cluster
    # The key of an object is changed in place.
    s3.copy_object(Bucket=bucket, Key="k", **source, **old, **customer(3))
    assert refusal(s3.get_object, Bucket=bucket, Key="k", **customer(1)) == "AccessDenied"
    assert read(s3, bucket, "k", **customer(3)) == data

    bodies = [os.urandom(PART), os.urandom(PART), os.urandom(77)]
    of_parts(s3, bucket, "parts", bodies, customer(4))
    assert read(s3, bucket, "parts", Range=f"bytes={PART - 5}-{PART + 5}", **customer(4)) == (bodies[0] + bodies[1])[PART - 5 : PART + 6]
    upload = {"Bucket": bucket, "Key": "parts"}
    upload["UploadId"] = s3.create_multipart_upload(**upload, **customer(4))["UploadId"]
    assert refusal(s3.upload_part, **upload, PartNumber=1, Body=b"x") == "InvalidRequest"
    assert refusal(s3.upload_part, **upload, PartNumber=1, Body=b"x", **customer(5)) == "InvalidRequest"
    from_k = {**source, **customer(3, "CopySource")}
    part = s3.upload_part_copy(**upload, PartNumber=1, **from_k, **customer(4))["CopyPartResult"]["ETag"]
    end = {**upload, "MultipartUpload": {"Parts": [{"PartNumber": 1, "ETag": part}]}}
    # boto3 begins uploads with a checksum algorithm, with which the key belongs into their end as well.
    assert refusal(s3.complete_multipart_upload, **end) == "InvalidRequest"
    assert refusal(s3.complete_multipart_upload, **end, **customer(5)) == "InvalidRequest"
    assert s3.complete_multipart_upload(**end, **customer(4))["ResponseMetadata"]["HTTPStatusCode"] == 200
    assert read(s3, bucket, "parts", **customer(4)) == data
