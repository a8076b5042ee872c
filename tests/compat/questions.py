"""The questions about what lies in a cluster: found by looking at all of it, so that nothing has to be listed by hand."""

from fill import CUSTOMER
from servers import quoted

OF_BUCKETS = [
    "get_bucket_acl",
    "get_bucket_cors",
    "get_bucket_encryption",
    "get_bucket_lifecycle_configuration",
    "get_bucket_location",
    "get_bucket_logging",
    "get_bucket_notification_configuration",
    "get_bucket_ownership_controls",
    "get_bucket_policy",
    "get_bucket_policy_status",
    "get_bucket_tagging",
    "get_bucket_versioning",
    "get_bucket_website",
    "get_object_lock_configuration",
    "get_public_access_block",
    "list_multipart_uploads",
    "list_objects_v2",
    "list_object_versions",
]
# They grow by themselves while servers run.
GROWING = ["logs", "importing"]


def of_cluster(purged):
    """What changes when buckets and keys come and go."""
    yield {"s3": "list_buckets", "with": {}}
    yield {"s3": "list_buckets", "with": {}, "who": "neighbour"}
    yield {"run": ["admin", "key", "ls"]}
    yield {"run": ["admin", "webhook", "ls"]}
    yield {"run": ["admin", "certificate", "ls"]}
    yield from ({"run": ["log", f"cairn://{bucket}"]} for bucket in ("begun", "begun-undone"))
    yield {"run": ["bucket", "info", "begun-switched"]}
    for key in ("removed", "late"):
        yield {"s3": "head_object", "with": {"Bucket": "begun-switched", "Key": key}}
    yield {"http": "GET", "path": f"/v1/objects/begun-undone/purged?at={purged}"}


def of_others():
    """What the command line shows of buckets that stay as they are, and what those may see who are no administrators."""
    yield from ({"run": ["log", f"cairn://{bucket}"]} for bucket in ("past", "forked"))
    yield {"run": ["ls", "-r", "cairn://kinds"]}
    yield from ({"run": ["bucket", "info", bucket]} for bucket in ("kinds", "past", "www", "shortened"))
    for path in ("/", "/old/page", "/gone/page", "/moved", "/missing", "/secret/page"):
        yield {"site": "www.example.com", "path": path}
    yield {"http": "GET", "path": "/v1/objects/kinds/deep/er/chunked", "who": None}
    yield {"http": "GET", "path": "/v1/objects/kinds/inline", "who": None}
    yield {"http": "GET", "path": "/v1/objects/kinds?list&prefix=deep/", "who": "reader"}
    yield {"http": "GET", "path": "/v1/objects/kinds/inline", "who": "reader"}
    yield {"run": ["import", "status", "imported-versions"]}
    yield {"s3": "list_buckets", "with": {}, "who": "monitor"}
    for who in ("monitor", "watcher"):
        for path in ("objects/kinds/inline", "objects/versions/doc", "objects/versions?list", "admin/keys"):
            yield {"http": "GET", "path": f"/v1/{path}", "who": who}
    yield {"http": "GET", "path": "/v1/status", "who": "reader"}
    for key in ("by-default", "held", "released"):
        yield from ({"s3": call, "with": {"Bucket": "locked", "Key": key}} for call in ("get_object_legal_hold", "get_object_retention"))


def of_attributes(s):
    """Storage classes, redirects and modes, in the other places that show them."""
    for prefix in ("class/", "modes/"):
        for file in s.s3().list_objects_v2(Bucket="kinds", Prefix=prefix)["Contents"]:
            yield {"http": "GET", "path": f"/v1/objects/kinds?key={quoted(file['Key'])}"}
    yield {"s3": "get_object_attributes", "with": {"Bucket": "kinds", "Key": "class/multipart", "ObjectAttributes": ["StorageClass"]}}


def of_logs(s):
    yield {"s3": "get_bucket_policy", "with": {"Bucket": "logs"}}
    yield {"s3": "get_object", "with": {"Bucket": "logs", "Key": s.s3().list_objects_v2(Bucket="logs")["Contents"][0]["Key"]}}


def of_acls(s, bucket):
    """What each kind of caller gets of a bucket with ACLs, and is refused. `reader` is of its tenant, and has no grant for it."""
    for who in (None, "neighbour", "stranger"):
        yield from ({"s3": call, "with": {"Bucket": bucket}, "who": who} for call in ("list_objects", "get_bucket_acl"))
    for version in s.s3().list_object_versions(Bucket=bucket)["Versions"]:
        at = {"Bucket": bucket, "Key": version["Key"], **({} if version["IsLatest"] else {"VersionId": version["VersionId"]})}
        yield from ({"s3": "get_object", "with": at, "who": who} for who in (None, "reader", "neighbour", "stranger"))
        yield from ({"s3": "get_object_acl", "with": at, "who": who} for who in ("admin", "neighbour"))
        if version["IsLatest"]:
            yield {"http": "GET", "path": f"/v1/objects/{bucket}/{version['Key']}", "who": None}


def of_bucket(s, bucket, who=None):
    """Everything about a bucket, its files with all their versions, and how it was at its snapshots."""
    s3, named = s.s3(who or "admin"), {"who": who} if who else {}
    yield from ({"s3": call, "with": {"Bucket": bucket}, **named} for call in OF_BUCKETS)
    listed = s3.list_object_versions(Bucket=bucket)
    for version in listed.get("Versions", []):
        at = {"Bucket": bucket, "Key": version["Key"], "VersionId": version["VersionId"]}
        customer = CUSTOMER if version["Key"].startswith("customer/") else {}
        yield {"s3": "get_object", "with": {**at, "ChecksumMode": "ENABLED", **customer}, **named}
        yield {"s3": "get_object_tagging", "with": at, **named}
    for upload in s3.list_multipart_uploads(Bucket=bucket).get("Uploads", []):
        yield {"s3": "list_parts", "with": {"Bucket": bucket, "Key": upload["Key"], "UploadId": upload["UploadId"]}, **named}
    for path in (f"buckets/{bucket}", f"objects/{bucket}?list", f"buckets/{bucket}/snapshots"):
        yield {"http": "GET", "path": f"/v1/{path}", **named}
    for snapshot in s.http("GET", f"/v1/buckets/{bucket}/snapshots", who or "admin").json()["snapshots"]:
        moment = f"at={snapshot['name']}"
        page = f"/v1/objects/{bucket}?list&{moment}"
        yield {"http": "GET", "path": page, **named}
        for file in s.http("GET", page, who or "admin").json()["files"]:
            yield {"http": "GET", "path": f"/v1/objects/{bucket}?key={quoted(file['key'])}&{moment}", **named}
