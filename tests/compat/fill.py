"""What an archive has in it: something of every kind that Cairn stores, and the questions about it.

Bodies are long where a form needs it, and say little, so that an archive is small. Most buckets are not changed when the archive is
opened; those whose names start with `begun` are what onward.py goes on with. What belongs to no bucket is in fill_cluster.py.
"""

import datetime
import json
import os
import tempfile
import threading

import urllib3

import old_store
from servers import quoted, wait

MIB = 1 << 20
FAR = datetime.datetime(2090, 1, 1, tzinfo=datetime.timezone.utc)
# Of a customer who encrypts: the key belongs into each request.
CUSTOMER = {"SSECustomerAlgorithm": "AES256", "SSECustomerKey": "the key of somebody's very own..."[:32]}
KMS = {"ServerSideEncryption": "aws:kms", "SSEKMSKeyId": "cellar"}
EVERYBODY = "uri=http://acs.amazonaws.com/groups/global/AllUsers"
PUBLIC_AND_CLASSED = {"ACL": "public-read", "StorageClass": "STANDARD_IA", "WebsiteRedirectLocation": "/there"}
QUEUE = {"Id": "q", "QueueArn": "arn:cairn:sqs::hook:webhook", "Events": ["s3:ObjectCreated:*", "s3:ObjectRemoved:*"]}
NOTIFICATIONS = {"QueueConfigurations": [QUEUE]}
# No umask takes these away.
MODES = {"script": 0o700, "read-only": 0o400}
MODIFIED = 1_000_000_000
ODD_NAMES = [
    "a//b",
    "a/../b",
    "/first",
    "last/",
    "two  spaces ",
    "new\nline",
    "percent%41",
    "plus+and&<tag>?q=1#f",
    "ünï",
    "u\u0308 decomposed",
    "\U0001f5ff",
    "x" * 1024,
]


def body(name, length):
    """Bytes of which each MiB is another one."""
    pieces = (f"{name} {number} ".encode() * (MIB // 8) for number in range(length // MIB + 1))
    return b"".join(piece[:MIB] for piece in pieces)[:length]


def files_of_all_kinds(s):
    s3, at = s.s3(), {"Bucket": "kinds"}
    s3.create_bucket(**at)
    s3.put_object(**at, Key="empty")
    headers = {"ContentType": "text/x-note", "ContentLanguage": "cy", "ContentDisposition": "inline", "CacheControl": "no-store"}
    s3.put_object(**at, Key="inline", Body=b"a few bytes", Metadata={"author": "somebody"}, Tagging="team=blue&year=2026", **headers)
    s3.put_object(**at, Key="deep/er/chunked", Body=body("chunked", 20_000), ChecksumAlgorithm="SHA256")
    s3.put_object(**at, Key="deep/segment", Body=body("segment", 10 * MIB + 5))
    s3.put_object(**at, Key="zeros", Body=bytes(3 * MIB))
    s3.copy_object(**at, Key="copied", CopySource="kinds/deep/segment")
    for key in ODD_NAMES:
        s3.put_object(**at, Key=key, Body=key.encode())
    s.run("put", "-", "cairn://kinds/by-cli", "--meta", "a=b", stdin=body("cli", 5 * MIB))
    s.run("put", "-", "cairn://kinds/moved-from", stdin=b"moves")
    s.run("mv", "cairn://kinds/moved-from", "cairn://kinds/moved-to")
    wanted = {"Want-Repr-Digest": "sha-256=1", "X-Meta-Way": "http"}
    done(s.http("PUT", "/v1/objects/kinds/by-http", headers=wanted, body=body("http", 70_000)))
    form = s3.generate_presigned_post("kinds", "by-form")
    fields = {**form["fields"], "file": ("name", b"of a form")}
    done(s.http("POST", "/kinds", None, port="s3", fields=fields))
    parts(s3, "kinds", "multipart", [body("part", 5 * MIB), b"the last"], ChecksumAlgorithm="SHA1")
    path = begin_resumable(s, "kinds", "appended", 120_000)
    for number in range(2):
        append(s, path, number * 60_000, body(f"append {number}", 60_000))
    # Of ranges of other files.
    upload = {**at, "Key": "of-ranges", "UploadId": s3.create_multipart_upload(**at, Key="of-ranges")["UploadId"]}
    ranges = [f"bytes=100-{6 * MIB}", "bytes=7-99"]
    made = [
        s3.upload_part_copy(**upload, PartNumber=number, CopySource="kinds/deep/segment", CopySourceRange=span)["CopyPartResult"]["ETag"]
        for number, span in enumerate(ranges, 1)
    ]
    complete(s3, upload, made)


def done(answer):
    if answer.status >= 300:
        raise RuntimeError(f"{answer.status}: {answer.data[:500]}")
    return answer


def begin_resumable(s, bucket, key, length):
    """Returns its path."""
    headers = {"Tus-Resumable": "1.0.0", "Upload-Length": str(length)}
    return done(s.http("POST", f"/v1/uploads/{bucket}/{quoted(key)}", headers=headers)).headers["location"]


def append(s, path, offset, piece):
    headers = {"Tus-Resumable": "1.0.0", "Upload-Offset": str(offset), "Content-Type": "application/offset+octet-stream"}
    return done(s.http("PATCH", path, headers=headers, body=piece))


def parts(s3, bucket, key, bodies, **options):
    upload = {"Bucket": bucket, "Key": key}
    upload["UploadId"] = s3.create_multipart_upload(**upload, **options)["UploadId"]
    algorithm = {name: value for name, value in options.items() if name == "ChecksumAlgorithm"}
    made = [s3.upload_part(**upload, PartNumber=number, Body=part, **algorithm) for number, part in enumerate(bodies, 1)]
    sums = [{name: value for name, value in part.items() if name.startswith("Checksum")} for part in made]
    complete(s3, upload, [part["ETag"] for part in made], sums)


def complete(s3, upload, tags, sums=None):
    sums = sums or [{} for _ in tags]
    listed = [{"PartNumber": number, "ETag": tag, **more} for number, (tag, more) in enumerate(zip(tags, sums), 1)]
    return s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": listed})


def encrypted_files(s):
    s3 = s.s3()
    s3.create_bucket(Bucket="sealed")
    for name, way in {"cluster": {"ServerSideEncryption": "AES256"}, "named": KMS}.items():
        s3.put_object(Bucket="sealed", Key=f"{name}/inline", Body=b"a secret", **way)
        s3.put_object(Bucket="sealed", Key=f"{name}/chunked", Body=body(name, 17_000), **way)
    rule = {"ApplyServerSideEncryptionByDefault": {"SSEAlgorithm": "aws:kms", "KMSMasterKeyID": "cellar"}}
    s3.put_bucket_encryption(Bucket="sealed", ServerSideEncryptionConfiguration={"Rules": [rule]})
    s3.put_object(Bucket="sealed", Key="by-default", Body=b"a secret of the bucket")
    # Customers' keys travel over TLS alone.
    if s.trusted():
        s3.put_object(Bucket="sealed", Key="customer/inline", Body=b"my secret", **CUSTOMER)
        s3.put_object(Bucket="sealed", Key="customer/chunked", Body=body("customer", 17_000), **CUSTOMER)


def versions_and_locks(s):
    s3 = s.s3()
    for bucket in ("versions", "begun-versions"):
        at = {"Bucket": bucket}
        s3.create_bucket(**at)
        s3.put_object(**at, Key="doc", Body=b"from before there were versions")
        s3.put_bucket_versioning(**at, VersioningConfiguration={"Status": "Enabled"})
        for text in (b"second", body("third", 20_000)):
            s3.put_object(**at, Key="doc", Body=text, Tagging="is=version")
        for key in ("marked", "marked-twice"):
            s3.put_object(**at, Key=key, Body=key.encode())
            s3.delete_object(**at, Key=key)
        s3.delete_object(**at, Key="marked-twice")
    s3.put_bucket_versioning(Bucket="versions", VersioningConfiguration={"Status": "Suspended"})
    s3.put_object(Bucket="versions", Key="marked", Body=b"null again")
    at = {"Bucket": "locked"}
    s3.create_bucket(**at, ObjectLockEnabledForBucket=True)
    rule = {"DefaultRetention": {"Mode": "GOVERNANCE", "Days": 36_000}}
    s3.put_object_lock_configuration(**at, ObjectLockConfiguration={"ObjectLockEnabled": "Enabled", "Rule": rule})
    s3.put_object(**at, Key="by-default", Body=b"kept")
    s3.put_object(**at, Key="compliance", Body=b"kept", ObjectLockMode="COMPLIANCE", ObjectLockRetainUntilDate=FAR)
    s3.put_object(**at, Key="held", Body=b"kept", ObjectLockLegalHoldStatus="ON")
    s3.put_object(**at, Key="released", Body=b"kept", ObjectLockLegalHoldStatus="ON")
    s3.put_object_legal_hold(**at, Key="released", LegalHold={"Status": "OFF"})


def history_snapshots_forks(s):
    for bucket in ("past", "begun"):
        s.run("mb", bucket)
        s.run("bucket", "set", bucket, "--history", "300d")
        for key in ("replaced", "removed", "moved", "stays"):
            s.run("put", "-", f"cairn://{bucket}/{key}", stdin=body(f"first {key}", 20_000 if key == "removed" else 50))
        s.run("snap", "create", bucket, "then")
        s.run("put", "-", f"cairn://{bucket}/replaced", stdin=b"the second")
        s.run("rm", f"cairn://{bucket}/removed")
        s.run("mv", f"cairn://{bucket}/moved", f"cairn://{bucket}/there")
    s.run("fork", "past", "forked", "--at", "then")
    s.run("rm", "cairn://forked/stays")
    s.run("put", "-", "cairn://forked/replaced", stdin=b"in the fork")


def settings_of_buckets(s, webhook):
    s3, at = s.s3(), {"Bucket": "www"}
    s3.create_bucket(**at)
    for key in ("index.html", "error.html", "old/page"):
        s3.put_object(**at, Key=key, Body=f"<p>{key}".encode(), ContentType="text/html")
    s3.put_object(**at, Key="moved", WebsiteRedirectLocation="/old/page")
    s3.put_bucket_tagging(**at, Tagging={"TagSet": [{"Key": "team", "Value": "blue"}]})
    cors = {"ID": "one", "AllowedOrigins": ["https://*.example.com"], "AllowedMethods": ["GET"], "AllowedHeaders": ["*"], "MaxAgeSeconds": 60}
    s3.put_bucket_cors(**at, CORSConfiguration={"CORSRules": [cors]})
    moved = {"Condition": {"KeyPrefixEquals": "gone/"}, "Redirect": {"ReplaceKeyPrefixWith": "old/"}}
    pages = {"IndexDocument": {"Suffix": "index.html"}, "ErrorDocument": {"Key": "error.html"}, "RoutingRules": [moved]}
    s3.put_bucket_website(**at, WebsiteConfiguration=pages)
    rules = [
        {"ID": "old", "Status": "Enabled", "Filter": {"Prefix": "tmp/"}, "Expiration": {"Days": 9000}},
        {
            "ID": "versions",
            "Status": "Disabled",
            "Filter": {"And": {"Prefix": "a/", "Tags": [{"Key": "k", "Value": "v"}], "ObjectSizeGreaterThan": 5}},
            "NoncurrentVersionExpiration": {"NoncurrentDays": 5, "NewerNoncurrentVersions": 2},
        },
        {"ID": "uploads", "Status": "Enabled", "Filter": {}, "AbortIncompleteMultipartUpload": {"DaysAfterInitiation": 9000}},
    ]
    s3.put_bucket_lifecycle_configuration(**at, LifecycleConfiguration={"Rules": rules}, TransitionDefaultMinimumObjectSize="varies_by_storage_class")
    everybody = {"Sid": "all", "Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::www/*"}
    denied = {**everybody, "Sid": "none", "Effect": "Deny", "Resource": "arn:aws:s3:::www/secret/*"}
    s3.put_bucket_policy(**at, Policy=json.dumps({"Version": "2012-10-17", "Statement": [everybody, denied]}))
    s3.put_public_access_block(**at, PublicAccessBlockConfiguration={"BlockPublicAcls": True})
    s3.put_bucket_ownership_controls(**at, OwnershipControls={"Rules": [{"ObjectOwnership": "BucketOwnerEnforced"}]})
    s.run("bucket", "set", "kinds", "--public", "deep", "--tag", "a=b")
    s.run("bucket", "quota", "www", "--max-size", "2M", "--max-files", "50")
    s.run("mb", "once", "--replicas", "1")
    s.run("put", "-", "cairn://once/copy", stdin=body("once", 20_000))
    s.s3("neighbour").create_bucket(Bucket="theirs")
    s.s3("neighbour").put_object(Bucket="theirs", Key="chunked", Body=body("chunked", 20_000))
    s.run("admin", "webhook", "set", "hook", webhook.url, "--token-file", "webhook.token", "--tenant", "2")
    s3.put_bucket_notification_configuration(Bucket="begun", NotificationConfiguration=NOTIFICATIONS)


def classes_and_modes(s):
    s3, at = s.s3(), {"Bucket": "kinds"}
    s3.put_object(**at, Key="class/inline", Body=b"rarely read", StorageClass="STANDARD_IA", Metadata={"author": "somebody"})
    s3.put_object(**at, Key="class/redirect", WebsiteRedirectLocation="https://example.com/there", StorageClass="REDUCED_REDUNDANCY")
    s3.copy_object(**at, Key="class/copied", CopySource="kinds/class/redirect")
    parts(s3, "kinds", "class/multipart", [body("class", 20_000)], StorageClass="GLACIER_IR")
    done(s.http("PUT", "/v1/objects/kinds/class/by-http", headers={"X-Meta-X-Amz-Storage-Class": "ONEZONE_IA"}, body=b"by its header"))
    # Metadata that is only called like these.
    s3.put_object(**at, Key="class/none", Metadata={"x-amz-storage-class": "first", "x-amz-website-redirect-location": "nowhere"})
    with tempfile.TemporaryDirectory() as folder:
        os.makedirs(os.path.join(folder, "modes/empty"))
        for name, mode in MODES.items():
            with open(path := os.path.join(folder, "modes", name), "w") as file:
                file.write(name)
            os.chmod(path, mode)
            os.utime(path, (MODIFIED, MODIFIED))
        s.run("put", "-r", os.path.join(folder, "modes"), "cairn://kinds/")


def acls(s):
    """`neighbour` is another tenant whom ACLs name, and `stranger` one whom none does."""
    s3, theirs = s.s3(), s.s3("neighbour")
    owner, neighbour = (f"id={client.list_buckets()['Owner']['ID']}" for client in (s3, theirs))

    at = {"Bucket": "acls"}
    s3.create_bucket(**at, ObjectOwnership="ObjectWriter")
    s3.put_bucket_acl(**at, GrantFullControl=owner, GrantWrite=neighbour, GrantReadACP=neighbour)
    for canned in ("private", "public-read", "authenticated-read"):
        s3.put_object(**at, Key=canned, Body=canned.encode(), ACL=canned, Metadata={"author": "somebody"})
    s3.put_object(**at, Key="granted", Body=body("granted", 20_000), GrantRead=neighbour, StorageClass="STANDARD_IA")
    s3.put_object(**at, Key="acl-granted", Body=b"only its ACL", GrantReadACP=neighbour)
    s3.put_object(**at, Key="revoked", Body=b"it was public", ACL="public-read")
    s3.put_object_acl(**at, Key="revoked", AccessControlPolicy={"Owner": {"ID": owner.removeprefix("id=")}, "Grants": []})
    s3.copy_object(**at, Key="copied", CopySource="acls/public-read")
    for canned in ("private", "bucket-owner-read"):
        theirs.put_object(**at, Key=f"theirs/{canned}", Body=body(canned, 20_000), ACL=canned)

    at = {"Bucket": "acls-preferred"}
    s3.create_bucket(**at, ObjectOwnership="BucketOwnerPreferred")
    s3.put_bucket_versioning(**at, VersioningConfiguration={"Status": "Enabled"})
    s3.put_bucket_acl(**at, GrantFullControl=owner, GrantWrite=neighbour, GrantRead=EVERYBODY)
    for canned in ("public-read", "private"):
        s3.put_object(**at, Key="doc", Body=canned.encode(), ACL=canned)
    theirs.put_object(**at, Key="given", Body=b"to the owner", ACL="bucket-owner-full-control")

    # Public ACLs that do not apply.
    for bucket in ("acls-ignored", "begun-acls-off"):
        s3.create_bucket(Bucket=bucket, ObjectOwnership="ObjectWriter", ACL="public-read")
        s3.put_object(Bucket=bucket, Key="public-read", Body=b"not now", ACL="public-read")
    s3.put_public_access_block(Bucket="acls-ignored", PublicAccessBlockConfiguration={"IgnorePublicAcls": True})
    s.run("bucket", "set", "begun-acls-off", "--acls", "off")

    at = {"Bucket": "begun-acls"}
    s3.create_bucket(**at, ObjectOwnership="ObjectWriter", GrantFullControl=owner, GrantWrite=neighbour)
    for key in ("public", "renamed", "removed", "tagged"):
        s3.put_object(**at, Key=key, Body=key.encode(), **PUBLIC_AND_CLASSED)
    theirs.put_object(**at, Key="theirs", Body=b"theirs")
    s3.delete_object(**at, Key="removed")
    upload = {**at, "Key": "multipart"}
    s3.upload_part(**upload, UploadId=s3.create_multipart_upload(**upload, **PUBLIC_AND_CLASSED)["UploadId"], PartNumber=1, Body=b"multipart")


def undone_and_purged(s):
    """Returns the commit after which `purged` was there."""
    s.run("mb", "begun-undone")
    commit = done(s.http("PUT", "/v1/objects/begun-undone/purged", body=body("purged", 20_000))).headers["x-commit"]
    s.run("rm", "--now", "cairn://begun-undone/purged")
    for text in (b"first", b"second", b"third"):
        s.run("put", "-", "cairn://begun-undone/doc", stdin=text)
    s.run("undo", "cairn://begun-undone/doc")
    return commit


def access_logs(s):
    """Requests for `logged` go into `logs`. A gateway stores its lines within ten seconds."""
    s3 = s.s3()
    for bucket in ("logs", "logged"):
        s3.create_bucket(Bucket=bucket)
    service = {"Effect": "Allow", "Principal": {"Service": "logging.s3.amazonaws.com"}, "Action": "s3:PutObject"}
    only = {"Resource": "arn:aws:s3:::logs/logged/*", "Condition": {"ArnLike": {"aws:SourceArn": "arn:aws:s3:::logged"}}}
    s3.put_bucket_policy(Bucket="logs", Policy=json.dumps({"Version": "2012-10-17", "Statement": [{**service, **only}]}))
    keys = {"PartitionedPrefix": {"PartitionDateSource": "EventTime"}}
    logging = {"TargetBucket": "logs", "TargetPrefix": "logged/", "TargetObjectKeyFormat": keys}
    s3.put_bucket_logging(Bucket="logged", BucketLoggingStatus={"LoggingEnabled": logging})

    def is_logged():
        s3.put_object(Bucket="logged", Key="file", Body=b"logged")
        return s3.list_objects_v2(Bucket="logs")["KeyCount"]

    wait("an access log is stored", 60, is_logged, pause=1)


def imports(s, old):
    """One that is finished, one of versions that gateways have completed, and one that is switched."""

    def run(*arguments, key=old_store.KEY):
        s.run("import", *arguments, source_key=key)

    run(f"{old.url}/odd", "--to", "imported")
    run("switch", f"{old.url}/odd", "--to", "imported")
    run("finish", "imported")
    trust = ["--source-ca-file", s.trusted()] if s.trusted() else []
    run(f"{s.urls('s3')[0]}/versions", "--to", "imported-versions", "--in-cluster", *trust, key=s.keys["admin"])
    run("status", "imported-versions", "--wait")
    s.run("mb", "begun-switched")
    run("switch", f"{old.url}/odd", "--to", "begun-switched")
    s3, at = s.s3(), {"Bucket": "begun-switched"}
    s3.get_object(**at, Key="multipart")["Body"].read()
    s3.put_object(**at, Key="replaced", Body=b"by an application")
    s3.delete_object(**at, Key="removed")


def running_import(s, old):
    """It has copied all but one object, for which it waits."""
    old.withholds = True
    s.run("import", f"{old.url}/odd", "--to", "importing", "--in-cluster", source_key=old_store.KEY)
    wait("an import is under way", 60, lambda: s.s3().list_objects_v2(Bucket="importing")["KeyCount"] == len(old_store.OBJECTS) - 1)


def deleted_bucket(s):
    """Deleting it deletes rows that it has, and rows that it has not."""
    s3, at = s.s3(), {"Bucket": "deleted"}
    s3.create_bucket(**at, ObjectOwnership="ObjectWriter", ACL="public-read")
    s.run("bucket", "set", "deleted", "--tag", "a=b", "--public", "web")
    s3.delete_bucket(**at)


def events(s, webhook):
    """One that the webhook takes, and one that it misses."""
    s.s3().put_object(Bucket="begun", Key="told", Body=b"1")
    webhook.takes("told")
    webhook.close()
    s.s3().put_object(Bucket="begun", Key="missed", Body=b"2")


def begun_uploads(s):
    """Uploads that are open: of a program that will go on, and of one that will not."""
    s3 = s.s3()
    for key in ("multipart", "abandoned"):
        upload = {"Bucket": "begun", "Key": key}
        upload["UploadId"] = s3.create_multipart_upload(**upload, Metadata={"begun": "then"})["UploadId"]
        s3.upload_part(**upload, PartNumber=1, Body=body(key, 5 * MIB))
    path = begin_resumable(s, "begun", "resumable", 40_000)
    append(s, path, 0, body("resumable", 30_000))
    return path


class Unfinished:
    """An upload that is under way when its server is killed: some of it is on the disks, and the rest never comes."""

    def __init__(self, s):
        self.go_on = threading.Event()
        before = self.stored(s)
        headers = {"Content-Length": str(9 * MIB)}
        self.thread = threading.Thread(target=self.send, args=(s, headers), daemon=True)
        self.thread.start()
        wait("an upload is under way", 60, lambda: self.stored(s) > before + 2 * MIB)

    def send(self, s, headers):
        def pieces():
            yield body("unfinished", 4 * MIB)
            self.go_on.wait()

        try:
            s.http("PUT", "/v1/objects/kinds/unfinished", headers=headers, body=pieces())
        except urllib3.exceptions.HTTPError:
            pass  # As it is meant.

    def stored(self, s):
        text = s.http("GET", "/metrics").data.decode()
        counted = [line for line in text.splitlines() if line.startswith("cairn_pack_bytes_total")]
        return sum(float(line.split()[-1]) for line in counted)
