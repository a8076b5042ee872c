"""What somebody does next with data of an earlier release: ends what was begun, replaces, restores, forks, and writes on."""

import json
import os
import stat

from botocore.exceptions import ClientError

import old_store
from fill import MIB, MODES, MODIFIED, NOTIFICATIONS, append, body, complete, done
from fill_cluster import beside, key_is_replaced, nodes
from servers import PAUSE, quoted, wait


class Differs(Exception):
    """Something is not as it was, or as it was to become; the text says what."""


def same(what, expected, found):
    if expected != found:
        raise Differs(f"{what}: {str(found)[:200]} instead of {str(expected)[:200]}")


def read(s, bucket, key):
    return s.s3().get_object(Bucket=bucket, Key=key)["Body"].read()


def uploads_end(s, manifest):
    s3, resumable = s.s3(), manifest["resumable"]
    # Resumable uploads are among them.
    uploads = {upload["Key"]: upload["UploadId"] for upload in s3.list_multipart_uploads(Bucket="begun")["Uploads"]}
    s3.abort_multipart_upload(Bucket="begun", Key="abandoned", UploadId=uploads["abandoned"])
    at = {"Bucket": "begun", "Key": "multipart", "UploadId": uploads["multipart"]}
    s3.upload_part(**at, PartNumber=2, Body=b"the last part")
    complete(s3, at, [part["ETag"] for part in s3.list_parts(**at)["Parts"]])
    same("the multipart upload", body("multipart", 5 * MIB) + b"the last part", read(s, "begun", "multipart"))
    same("its metadata", {"begun": "then"}, s3.head_object(Bucket="begun", Key="multipart")["Metadata"])
    offset = s.http("HEAD", resumable, headers={"Tus-Resumable": "1.0.0"}).headers.get("upload-offset")
    same("how far the resumable upload is", "30000", offset)
    append(s, resumable, 30_000, b"r" * 10_000)
    same("the resumable upload", body("resumable", 30_000) + b"r" * 10_000, read(s, "begun", "resumable"))


def history_is_used(s, _):
    s.run("restore", "--at", "then", "cairn://begun/replaced")
    same("what was replaced", body("first replaced", 50), read(s, "begun", "replaced"))
    s.run("undo", "cairn://begun/removed")
    same("what was removed", body("first removed", 20_000), read(s, "begun", "removed"))
    s.run("fork", "begun", "forked-now", "--at", "then")
    same("a fork of the snapshot", body("first moved", 50), read(s, "forked-now", "moved"))
    s.run("snap", "create", "begun", "now")
    s.run("rm", "cairn://begun/stays")


def versions_go_on(s, _):
    s3, at = s.s3(), {"Bucket": "begun-versions"}
    s3.put_object(**at, Key="doc", Body=b"the newest")
    listed = s3.list_object_versions(**at)
    same("versions of a file", 4, sum(version["Key"] == "doc" for version in listed["Versions"]))
    [mark] = [mark for mark in listed["DeleteMarkers"] if mark["Key"] == "marked"]
    s3.delete_object(**at, Key="marked", VersionId=mark["VersionId"])
    same("a file whose mark was taken away", b"marked", read(s, "begun-versions", "marked"))


def what_was_forbidden_is(s, _):
    s3 = s.s3()
    for key in ("by-default", "compliance", "held"):
        [version] = s3.list_object_versions(Bucket="locked", Prefix=key)["Versions"]
        refused(f"locked/{key} is not removed", "AccessDenied", s3.delete_object, Bucket="locked", Key=key, VersionId=version["VersionId"])
    refused("the quota of www", "QuotaExceeded", s3.put_object, Bucket="www", Key="large", Body=bytes(2 * MIB))
    refused("another tenant's bucket", "AccessDenied", s.s3("neighbour").list_objects_v2, Bucket="kinds")


def refused(what, code, call, **options):
    try:
        call(**options)
    except ClientError as error:
        same(what, code, error.response["Error"]["Code"])
    else:
        raise Differs(f"{what}: it was not refused")


def settings_stay(s, _):
    """Those of the cluster: what else its status shows is of the moment."""
    printed = s.run("admin", "collect", "status", "--json").stdout + s.run("admin", "rebalance", "status", "--json").stdout
    told = {record["type"]: record for record in map(json.loads, printed.splitlines())}
    same("how long removed files are kept for readers", 7200, told["collect"]["read_grace_seconds"])
    same("how fast chunks move", 50 << 20, told["rebalance"]["limit_bytes_per_second"])


def is_converted(s):
    """To a code that its disks allow, compressed."""

    def is_set():
        s.run("admin", "upgrade", "finish", check=False)
        return s.run("admin", "code", "set", "auto", check=False).returncode == 0

    def is_done():
        status = json.loads(s.run("admin", "code", "status", "--json").stdout.splitlines()[0])
        return status["chunks"] > 0 and status["chunks_to_convert"] == 0

    s.run("admin", "rebalance", "resume")
    wait("a code is set", 60, is_set, PAUSE)
    wait("all chunks are converted", 120, is_done, PAUSE)


def new_files(s, _):
    s.run("mb", "new")
    s.s3().put_object(Bucket="new", Key="s3", Body=body("new", 2 * MIB))
    done(s.http("PUT", f"/v1/objects/new/{quoted('by http')}", body=b"small"))
    # Bytes that are there are found by their hashes, and not sent again.
    with open(os.path.join(s.folder, "again"), "wb") as file:
        file.write(body("cli", 5 * MIB))
    s.run("put", "again", "cairn://new/cli")
    same("a file by the command line", body("cli", 5 * MIB), read(s, "new", "cli"))
    s.run("verify", "cairn://kinds/by-cli", "again")


def lost_nodes_are_replaced(s, _):
    if s.trusted():
        s.run("admin", "certificate", "approve", "gone", "waits.example.com")
    same("the node that is out of the ring", "draining", nodes(s)["gone"]["state"])
    with beside(s, "intruder", "chunkserver", "gateway.token") as intruder:
        try:
            intruder.start()
        except RuntimeError:
            pass  # The token itself is good: a gateway joins with it below.
        else:
            raise Differs("a chunkserver has joined with a token for gateways")
    # Only the token for its successor gives the name of a node that exists.
    for name, token in {"added": "gateway.token", "lost": "replacement.token"}.items():
        with beside(s, name, "gateway", token) as gateway:
            gateway.start()

    def are_forgotten():
        others = nodes(s).keys() - s.nodes.keys()
        for name in others:
            # The masters may be first to forget a node that was replaced.
            s.run("admin", "node", "rm", name, "--force", check=False)
        return not others

    wait("the nodes that do not run are forgotten", 60, are_forgotten, PAUSE)


def request_is_made_for_the_log(s, _):
    refused("a file that is not there", "NoSuchKey", s.s3().get_object, Bucket="logged", Key="asked-for-today")


def request_is_in_the_log(s, _):
    def is_logged():
        logs = s.s3().list_objects_v2(Bucket="logs", Prefix="logged/")["Contents"]
        return any(b"asked-for-today" in read(s, "logs", log["Key"]) for log in logs)

    wait("the request is in the access log", 60, is_logged, PAUSE)


def acls_go_on(s, _):
    s3, anonymous, at = s.s3(), s.s3(None), {"Bucket": "begun-acls"}
    s.run("undo", "cairn://begun-acls/removed")
    s.run("mv", "cairn://begun-acls/renamed", "cairn://begun-acls/there")
    s3.put_object_tagging(**at, Key="tagged", Tagging={"TagSet": [{"Key": "k", "Value": "v"}]})
    [upload] = s3.list_multipart_uploads(**at)["Uploads"]
    upload = {**at, "Key": "multipart", "UploadId": upload["UploadId"]}
    complete(s3, upload, [part["ETag"] for part in s3.list_parts(**upload)["Parts"]])
    for key in ("removed", "there", "tagged", "multipart"):
        found = anonymous.head_object(**at, Key=key)
        kept = [found.get(name) for name in ("StorageClass", "WebsiteRedirectLocation", "Metadata")]
        same(f"class, redirect and metadata of {key}", ["STANDARD_IA", "/there", {}], kept)
    s3.copy_object(**at, Key="copy", CopySource="begun-acls/public")
    refused("a copy of a public object", "AccessDenied", anonymous.get_object, **at, Key="copy")
    same("the class of a copy", None, s3.head_object(**at, Key="copy").get("StorageClass"))
    s3.put_object_acl(**at, Key="public", ACL="private")
    refused("an object that was made private", "AccessDenied", anonymous.get_object, **at, Key="public")
    same("its class", "STANDARD_IA", s3.head_object(**at, Key="public").get("StorageClass"))
    s.run("bucket", "set", "begun-acls-off", "--acls", "on")
    same("an ACL that applies again", b"not now", anonymous.get_object(Bucket="begun-acls-off", Key="public-read")["Body"].read())


def other_tenants_keep_their_rights(s, _):
    s3, neighbour, stranger, at = s.s3(), s.s3("neighbour"), s.s3("stranger"), {"Bucket": "begun-acls"}
    neighbour.put_object(**at, Key="theirs-too")
    for who in ("stranger", None):
        refused("a write without a grant", "AccessDenied", s.s3(who).put_object, **at, Key="never")
    refused("the ACL of the bucket", "AccessDenied", neighbour.put_bucket_acl, **at, ACL="public-read")
    refused("the ACL of the owner's object", "AccessDenied", neighbour.put_object_acl, **at, Key="tagged", ACL="private")
    refused("a copy of their object", "AccessDenied", s3.copy_object, **at, Key="never", CopySource="begun-acls/theirs")
    neighbour.put_object_acl(**at, Key="theirs", ACL="bucket-owner-read")
    same("their object, once they allow it", b"theirs", read(s, "begun-acls", "theirs"))
    for client, bucket in ((neighbour, "neighbours"), (stranger, "strangers")):
        client.create_bucket(Bucket=bucket)
    neighbour.put_bucket_notification_configuration(Bucket="neighbours", NotificationConfiguration=NOTIFICATIONS)
    notify = stranger.put_bucket_notification_configuration
    refused("a webhook that does not name the tenant", "InvalidArgument", notify, Bucket="strangers", NotificationConfiguration=NOTIFICATIONS)


def keys_monitor(s, _):
    for who in ("monitor", "watcher"):
        same(f"what {who} gets", [200, 200], [s.http("GET", path, who).status for path in ("/metrics", "/v1/status")])
        same(f"a change by {who}", 403, s.http("POST", "/v1/admin/join-tokens", who).status)


def modes_are_restored(s, _):
    s.run("get", "-r", "cairn://kinds/modes/", "modes")
    found = {name: os.stat(os.path.join(s.folder, "modes", name)) for name in MODES}
    same("modes of files", MODES, {name: stat.S_IMODE(file.st_mode) for name, file in found.items()})
    same("their times", {MODIFIED}, {file.st_mtime for file in found.values()})
    same("an empty directory", [], os.listdir(os.path.join(s.folder, "modes/empty")))


def undo_goes_further_back(s, _):
    s.run("undo", "cairn://begun-undone/doc")
    same("the file after a second undo", b"first", read(s, "begun-undone", "doc"))


def imports_end(s, _):
    there = {key: b"".join(found.parts) for key, found in old_store.OBJECTS.items()}
    same("an object that is fetched now", there["late"], read(s, "begun-switched", "late"))
    s.run("import", "finish", "begun-switched")
    changed = {**there, "replaced": b"by an application"}
    del changed["removed"]
    s.run("import", "status", "importing", "--wait")
    for bucket, expected in {"begun-switched": changed, "importing": there}.items():
        keys = [file["Key"] for file in s.s3().list_objects_v2(Bucket=bucket)["Contents"]]
        same(f"the files of {bucket}", expected, {key: read(s, bucket, key) for key in keys})


def rotation_ends(s, manifest):
    rotating = manifest["rotating"]
    [status] = s.records("cluster_key", "admin", "cluster-key", "status")
    same("whether the cluster key is being replaced", rotating, status["rotating"])
    if rotating:
        key_is_replaced(s)


# Each with the first format whose archives have what it needs. They get the servers and the manifest.
STEPS = {
    lost_nodes_are_replaced: 2,
    request_is_made_for_the_log: 2,
    settings_stay: 1,
    uploads_end: 1,
    history_is_used: 1,
    versions_go_on: 1,
    what_was_forbidden_is: 1,
    new_files: 1,
    acls_go_on: 2,
    other_tenants_keep_their_rights: 2,
    keys_monitor: 2,
    modes_are_restored: 2,
    undo_goes_further_back: 2,
    imports_end: 2,
    request_is_in_the_log: 2,
    rotation_ends: 2,
}
# Buckets in which something is another one afterwards.
CHANGED = ["begun", "begun-versions", "begun-acls", "begun-acls-off", "begun-undone", "begun-switched", "forked-now", "new"]
