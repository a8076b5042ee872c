"""Lifecycle, cross-origin access and blocks of public access, from the API reference of Amazon S3."""

import base64
import datetime
import json
import ssl
import time
import urllib.error
import urllib.request

import pytest
from conftest import Cluster
from botocore.exceptions import ClientError


@pytest.fixture(scope="session")
def s3(cluster):
    return cluster.boto3()


def refused(call, **arguments):
    with pytest.raises(ClientError) as raised:
        call(**arguments)
    answer = raised.value.response
    return answer["ResponseMetadata"]["HTTPStatusCode"], answer["Error"]["Code"]


def test_a_lifecycle_is_shown_as_it_was_given_and_taken_off(s3, bucket):
    get = lambda: s3.get_bucket_lifecycle_configuration(Bucket=bucket)["Rules"]
    absent = (404, "NoSuchLifecycleConfiguration")
    assert refused(s3.get_bucket_lifecycle_configuration, Bucket=bucket) == absent
    midnight = datetime.datetime(2040, 1, 1, tzinfo=datetime.timezone.utc)
    tags = [{"Key": "a", "Value": "b"}, {"Key": "c", "Value": "d"}]
    both = {"And": {"Prefix": "p", "Tags": tags, "ObjectSizeGreaterThan": 5}}
    rules = [
        {"ID": "old", "Prefix": "logs/", "Status": "Enabled", "Expiration": {"Days": 30}},
        {"ID": "date", "Filter": {"Prefix": ""}, "Status": "Disabled", "Expiration": {"Date": midnight}},
        {"ID": "and", "Filter": both, "Status": "Enabled", "Expiration": {"Days": 1}},
        {
            "ID": "versions",
            "Filter": {"Tag": tags[0]},
            "Status": "Enabled",
            "NoncurrentVersionExpiration": {"NoncurrentDays": 3, "NewerNoncurrentVersions": 2},
        },
        {
            "ID": "rest",
            "Filter": {"Prefix": "x"},
            "Status": "Enabled",
            "Expiration": {"ExpiredObjectDeleteMarker": True},
            "AbortIncompleteMultipartUpload": {"DaysAfterInitiation": 7},
        },
    ]
    s3.put_bucket_lifecycle_configuration(Bucket=bucket, LifecycleConfiguration={"Rules": rules})
    assert get() == rules
    s3.delete_bucket_lifecycle(Bucket=bucket)
    assert refused(s3.get_bucket_lifecycle_configuration, Bucket=bucket) == absent


def test_a_lifecycle_that_is_not_understood_is_refused_whole(s3, bucket):
    good = {"ID": "r", "Filter": {"Prefix": ""}, "Status": "Enabled", "Expiration": {"Days": 1}}
    for change, code in [
        ({"Expiration": {"Days": 0}}, "InvalidArgument"),
        ({"ID": "x" * 256}, "InvalidArgument"),
        ({"Status": "enabled"}, "MalformedXML"),
        ({"Expiration": {"Days": 1, "ExpiredObjectDeleteMarker": True}}, "MalformedXML"),
        ({"Transitions": [{"Days": 1, "StorageClass": "GLACIER"}]}, "NotImplemented"),
    ]:
        configuration = {"Rules": [{**good, "ID": "other"}, {**good, **change}]}
        arguments = {"Bucket": bucket, "LifecycleConfiguration": configuration}
        assert refused(s3.put_bucket_lifecycle_configuration, **arguments)[1] == code, change
    twice = {"Bucket": bucket, "LifecycleConfiguration": {"Rules": [good, good]}}
    assert refused(s3.put_bucket_lifecycle_configuration, **twice) == (400, "InvalidArgument")
    assert refused(s3.get_bucket_lifecycle_configuration, Bucket=bucket)[0] == 404


def test_objects_end_by_themselves_when_a_rule_says_so(s3, bucket):
    for key in ["past/1", "past/2", "future/1"]:
        s3.put_object(Bucket=bucket, Key=key, Body=b"x" * 20_000)
    date = lambda year: datetime.datetime(year, 1, 1, tzinfo=datetime.timezone.utc)
    rule = lambda name, year: {
        "ID": name,
        "Filter": {"Prefix": f"{name}/"},
        "Status": "Enabled",
        "Expiration": {"Date": date(year)},
    }
    configuration = {"Rules": [rule("past", 2020), rule("future", 2100)]}
    s3.put_bucket_lifecycle_configuration(Bucket=bucket, LifecycleConfiguration=configuration)
    keys = lambda: [entry["Key"] for entry in s3.list_objects_v2(Bucket=bucket)["Contents"]]
    until = time.monotonic() + 60
    while keys() != ["future/1"] and time.monotonic() < until:
        time.sleep(0.5)
    assert keys() == ["future/1"]


def test_transitions_are_shown_as_given_and_change_only_the_name_of_a_class(s3, bucket):
    s3.put_object(Bucket=bucket, Key="logs/a", Body=b"x", Metadata={"kept": "yes"})
    before = s3.head_object(Bucket=bucket, Key="logs/a")
    past = datetime.datetime(2020, 1, 1, tzinfo=datetime.UTC)
    plain = {"ID": "end", "Filter": {"Prefix": "logs/"}, "Status": "Enabled", "Expiration": {"Days": 365}}
    tiered = {
        "ID": "tiers",
        "Filter": {"Prefix": "logs/"},
        "Status": "Enabled",
        "Transitions": [{"Date": past, "StorageClass": "STANDARD_IA"}, {"Days": 90, "StorageClass": "GLACIER_IR"}],
        "NoncurrentVersionTransitions": [{"NoncurrentDays": 30, "NewerNoncurrentVersions": 2, "StorageClass": "ONEZONE_IA"}],
    }
    s3.put_bucket_lifecycle_configuration(Bucket=bucket, LifecycleConfiguration={"Rules": [tiered, plain]})
    assert s3.get_bucket_lifecycle_configuration(Bucket=bucket)["Rules"] == [tiered, plain]
    until = time.monotonic() + 60
    while "StorageClass" not in (after := s3.head_object(Bucket=bucket, Key="logs/a")) and time.monotonic() < until:
        time.sleep(0.2)
    assert after["StorageClass"] == s3.list_objects_v2(Bucket=bucket)["Contents"][0]["StorageClass"] == "STANDARD_IA"
    assert all(after[name] == before[name] for name in ["ETag", "LastModified", "Metadata"]) and 'rule-id="end"' in after["Expiration"]
    s3.put_bucket_lifecycle_configuration(Bucket=bucket, LifecycleConfiguration={"Rules": [plain]})
    assert s3.get_bucket_lifecycle_configuration(Bucket=bucket)["Rules"] == [plain]
    s3.put_bucket_lifecycle_configuration(Bucket=bucket, LifecycleConfiguration={"Rules": [tiered]})
    s3.delete_bucket_lifecycle(Bucket=bucket)
    assert refused(s3.get_bucket_lifecycle_configuration, Bucket=bucket)[0] == 404


def test_days_end_versions_marks_and_uploads_each_in_its_time(base):
    """In a cluster whose lifecycles take two seconds for a day."""
    cluster = Cluster(base / "short-days", "--nodes", "1", settings="test-lifecycle-day = 2")
    s3, bucket = cluster.boto3(), "short-days"
    s3.create_bucket(Bucket=bucket)
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    for key in ["soon/a", "soon/a", "soon/a", "late/a"]:
        s3.put_object(Bucket=bucket, Key=key, Body=b"x")
    for key in ["soon/upload", "late/upload"]:
        s3.create_multipart_upload(Bucket=bucket, Key=key)
    rule = lambda name, days, marks: {
        "ID": name,
        "Filter": {"Prefix": f"{name}/"},
        "Status": "Enabled",
        "Expiration": {"ExpiredObjectDeleteMarker": True} if marks else {"Days": days},
        "NoncurrentVersionExpiration": {"NoncurrentDays": days},
        "AbortIncompleteMultipartUpload": {"DaysAfterInitiation": days},
    }
    give = lambda *rules: s3.put_bucket_lifecycle_configuration(Bucket=bucket, LifecycleConfiguration={"Rules": rules})

    def left():
        found = s3.list_object_versions(Bucket=bucket)
        kinds = [[entry["Key"] for entry in found.get(kind, [])] for kind in ["Versions", "DeleteMarkers"]]
        return *kinds, [upload["Key"] for upload in s3.list_multipart_uploads(Bucket=bucket).get("Uploads", [])]

    def await_left(wanted):
        until = time.monotonic() + 60
        while left() != wanted and time.monotonic() < until:
            time.sleep(0.2)
        assert left() == wanted

    # The current version goes under a mark; when nothing lies under that any more, it goes too.
    give(rule("soon", 1, False), rule("late", 1000, False))
    await_left((["late/a"], [], ["late/upload"]))
    # A mark over nothing has no days before it, where a rule is for such marks.
    s3.delete_object(Bucket=bucket, Key="soon/b")
    give(rule("soon", 1000, True), rule("late", 1000, False))
    await_left((["late/a"], [], ["late/upload"]))
    cluster.close()


def test_answers_tell_when_an_object_ends(s3, bucket):
    tag = {"Key": "short", "Value": "yes"}
    midnight = lambda days: (datetime.datetime.now(datetime.timezone.utc) + datetime.timedelta(days)).strftime("%a, %d %b %Y 00:00:00 GMT")
    rules = [
        {"ID": "by prefix", "Filter": {"Prefix": "p/"}, "Status": "Enabled", "Expiration": {"Days": 30}},
        {"ID": "by-tag", "Filter": {"Tag": tag}, "Status": "Enabled", "Expiration": {"Days": 3}},
        {"ID": "off", "Filter": {"Prefix": ""}, "Status": "Disabled", "Expiration": {"Days": 1}},
    ]
    s3.put_bucket_lifecycle_configuration(Bucket=bucket, LifecycleConfiguration={"Rules": rules})
    for key, tagging, days, rule in [
        ("p/k", "", 30, "by%20prefix"),
        ("p/k", "short=yes", 3, "by-tag"),
        ("k", "short=yes", 3, "by-tag"),
        ("k", "", None, None),
    ]:
        # Midnight may pass between two answers.
        before = midnight(days + 1) if days else None
        at = {"Bucket": bucket, "Key": key}
        answers = [s3.put_object(**at, Body=b"x", Tagging=tagging), s3.get_object(**at), s3.head_object(**at)]
        answers.append(s3.copy_object(**at, CopySource=at, MetadataDirective="REPLACE"))
        for answer in answers:
            wanted = [f'expiry-date="{date}", rule-id="{rule}"' for date in [before, midnight(days + 1)]] if days else [None]
            assert answer.get("Expiration") in wanted, (key, tagging)


CORS = {
    "CORSRules": [
        {
            "ID": "app",
            "AllowedMethods": ["GET", "PUT"],
            "AllowedOrigins": ["https://*.example.com"],
            "AllowedHeaders": ["x-amz-*", "content-type"],
            "ExposeHeaders": ["ETag"],
            "MaxAgeSeconds": 60,
        },
        {"AllowedMethods": ["GET"], "AllowedOrigins": ["*"]},
    ]
}


def ask(cluster, bucket, method, **headers):
    """Status and headers of a request as a browser sends it."""
    headers = {name.replace("_", "-"): value for name, value in headers.items()}
    request = urllib.request.Request(f"{cluster.s3}/{bucket}/k", method=method, headers=headers)
    context = ssl.create_default_context(cafile=cluster.ca) if cluster.ca else None
    try:
        with urllib.request.urlopen(request, context=context) as answer:
            return answer.status, answer.headers
    except urllib.error.HTTPError as error:
        return error.code, error.headers


def test_browsers_are_told_what_scripts_of_other_origins_may_do(s3, cluster, bucket):
    s3.put_object(Bucket=bucket, Key="k", Body=b"1")
    assert refused(s3.get_bucket_cors, Bucket=bucket) == (404, "NoSuchCORSConfiguration")
    question = {"Origin": "https://a.example.com", "Access_Control_Request_Method": "PUT"}
    assert ask(cluster, bucket, "OPTIONS", **question)[0] == 403
    s3.put_bucket_cors(Bucket=bucket, CORSConfiguration=CORS)
    assert s3.get_bucket_cors(Bucket=bucket)["CORSRules"] == CORS["CORSRules"]
    status, headers = ask(cluster, bucket, "OPTIONS", **question, Access_Control_Request_Headers="X-Amz-Date")
    assert status == 200
    assert headers["Access-Control-Allow-Origin"] == "https://a.example.com"
    assert headers["Access-Control-Allow-Methods"] == "GET, PUT"
    assert headers["Access-Control-Allow-Headers"] == "x-amz-date"
    assert headers["Access-Control-Max-Age"] == "60"
    assert ask(cluster, bucket, "OPTIONS", **question, Access_Control_Request_Headers="x-other")[0] == 403
    assert ask(cluster, bucket, "OPTIONS", **{**question, "Origin": "https://a.example.org"})[0] == 403
    assert ask(cluster, bucket, "OPTIONS", Origin="https://a.example.com")[0] == 400
    # A refusal is shown to the script, too, if a rule is for it.
    status, headers = ask(cluster, bucket, "GET", Origin="https://elsewhere.net")
    assert (status, headers["Access-Control-Allow-Origin"]) == (403, "*")
    assert ask(cluster, bucket, "GET")[1]["Access-Control-Allow-Origin"] is None
    s3.delete_bucket_cors(Bucket=bucket)
    assert ask(cluster, bucket, "GET", Origin="https://elsewhere.net")[1]["Access-Control-Allow-Origin"] is None


def test_rules_for_other_origins_that_are_not_understood_are_refused(s3, bucket):
    for rule in [
        {"AllowedMethods": ["OPTIONS"], "AllowedOrigins": ["*"]},
        {"AllowedMethods": ["GET"], "AllowedOrigins": ["*.*"]},
    ]:
        arguments = {"Bucket": bucket, "CORSConfiguration": {"CORSRules": [rule]}}
        assert refused(s3.put_bucket_cors, **arguments) == (400, "InvalidRequest"), rule


def test_a_block_of_public_access_holds_back_what_a_bucket_shows_to_everybody(s3, cluster, bucket):
    s3.put_object(Bucket=bucket, Key="k", Body=b"1")
    assert refused(s3.get_public_access_block, Bucket=bucket)[1] == "NoSuchPublicAccessBlockConfiguration"
    show(cluster, bucket, [""])
    assert ask(cluster, bucket, "GET")[0] == 200
    block = dict.fromkeys(["BlockPublicAcls", "IgnorePublicAcls", "BlockPublicPolicy"], False)
    s3.put_public_access_block(Bucket=bucket, PublicAccessBlockConfiguration={**block, "RestrictPublicBuckets": True})
    assert ask(cluster, bucket, "GET")[0] == 403
    full = {**block, "BlockPublicPolicy": True, "RestrictPublicBuckets": False}
    s3.put_public_access_block(Bucket=bucket, PublicAccessBlockConfiguration=full)
    assert s3.get_public_access_block(Bucket=bucket)["PublicAccessBlockConfiguration"] == full
    assert ask(cluster, bucket, "GET")[0] == 200
    with pytest.raises(urllib.error.HTTPError):
        show(cluster, bucket, ["more/"])
    s3.delete_public_access_block(Bucket=bucket)
    show(cluster, bucket, [])
    assert ask(cluster, bucket, "GET")[0] == 403


def show(cluster, bucket, prefixes):
    """Has the bucket show what is below these prefixes to everybody."""
    credentials = base64.b64encode(f"{cluster.access}:{cluster.secret}".encode()).decode()
    headers = {"Authorization": f"Basic {credentials}", "Content-Type": "application/json"}
    data = json.dumps({"public": prefixes}).encode()
    request = urllib.request.Request(f"{cluster.api}/v1/buckets/{bucket}", data, headers, method="PATCH")
    context = ssl.create_default_context(cafile=cluster.ca) if cluster.ca else None
    urllib.request.urlopen(request, context=context).close()


def test_objects_belong_to_the_owner_of_their_bucket(s3, bucket):
    assert refused(s3.get_bucket_ownership_controls, Bucket=bucket) == (404, "OwnershipControlsNotFoundError")
    controls = lambda ownership: {"Rules": [{"ObjectOwnership": ownership}]}
    put = {"Bucket": bucket, "OwnershipControls": controls("BucketOwnerEnforced")}
    s3.put_bucket_ownership_controls(**put)
    assert s3.get_bucket_ownership_controls(Bucket=bucket)["OwnershipControls"] == put["OwnershipControls"]
    other = {"Bucket": bucket, "OwnershipControls": controls("Nobody")}
    assert refused(s3.put_bucket_ownership_controls, **other) == (400, "MalformedXML")
    s3.delete_bucket_ownership_controls(Bucket=bucket)
    assert refused(s3.get_bucket_ownership_controls, Bucket=bucket)[0] == 404
    s3.create_bucket(Bucket=f"{bucket}-2", ObjectOwnership="BucketOwnerEnforced")
    assert s3.get_bucket_ownership_controls(Bucket=f"{bucket}-2")["OwnershipControls"] == put["OwnershipControls"]
    # Where that was said, only one canned ACL says nothing else.
    write = {"Bucket": f"{bucket}-2", "Key": "k"}
    s3.put_object(**write, ACL="bucket-owner-full-control")
    for call, at in [(s3.put_object, write), (s3.put_object_acl, write), (s3.put_bucket_acl, {"Bucket": f"{bucket}-2"})]:
        assert refused(call, **at, ACL="private") == (400, "AccessControlListNotSupported")
    s3.put_object(Bucket=bucket, Key="k", ACL="private")
