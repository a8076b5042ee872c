"""The HTTP API as pages, mails and old HTTP clients call it, and the S3 port in MinIO's place."""

import base64
import http.client
import json
import os
import ssl
import time
import urllib.parse

import pytest

ORIGIN = "https://app.example"
TUS = {"Tus-Resumable": "1.0.0"}


def ask(cluster, method, path, headers=None, body=None, key=False, at=None):
    """The response, with its body in `data`."""
    host = urllib.parse.urlsplit(at or cluster.api).netloc
    trust = cluster.ca and ssl.create_default_context(cafile=cluster.ca)
    connection = http.client.HTTPSConnection(host, context=trust, timeout=60) if trust else http.client.HTTPConnection(host, timeout=60)
    bearer = {"Authorization": f"Bearer {cluster.access}.{cluster.secret}"} if key else {}
    connection.request(method, path, body, bearer | (headers or {}))
    response = connection.getresponse()
    response.data = response.read()
    connection.close()
    return response


def link(cluster, **order):
    return json.loads(ask(cluster, "POST", "/v1/presign", body=json.dumps(order), key=True).data)["path"]


def form(*files):
    parts = [f'--x\r\nContent-Disposition: form-data; name="file"; filename="{name}"\r\n\r\n'.encode() + data + b"\r\n" for name, data in files]
    after = b'--x\r\nContent-Disposition: form-data; name="submit"\r\n\r\nSend\r\n--x--\r\n'
    return {"headers": {"Content-Type": "multipart/form-data; boundary=x"}, "body": b"".join(parts) + after}


def test_the_cors_rules_of_a_bucket_hold_also_for_tus(cluster, bucket):
    rule = {"AllowedOrigins": [ORIGIN], "AllowedMethods": ["GET", "PUT"], "AllowedHeaders": ["*"]}
    cluster.boto3().put_bucket_cors(Bucket=bucket, CORSConfiguration={"CORSRules": [rule]})
    time.sleep(1.1)
    for origin, method, path, status in [
        (ORIGIN, "PUT", "objects", 204),
        (ORIGIN, "PATCH", "uploads", 204),
        (ORIGIN, "DELETE", "objects", 403),
        ("https://other.example", "PUT", "objects", 403),
    ]:
        question = {"Origin": origin, "Access-Control-Request-Method": method, "Access-Control-Request-Headers": "authorization"}
        answer = ask(cluster, "OPTIONS", f"/v1/{path}/{bucket}/a", question)
        assert (answer.status, method in answer.getheader("access-control-allow-methods", "")) == (status, status == 204)
    stored = ask(cluster, "PUT", f"/v1/objects/{bucket}/a", {"Origin": ORIGIN}, b"x", key=True)
    assert stored.getheader("access-control-allow-origin") == ORIGIN
    assert "ETag" in stored.getheader("access-control-expose-headers")
    assert stored.getheader("access-control-allow-credentials") is None


def test_forms(cluster, bucket):
    box, data = f"/v1/objects/{bucket}", os.urandom(1_500_000)
    assert ask(cluster, "POST", f"{box}/in/", key=True, **form(("a.png", data))).status == 201
    stored = ask(cluster, "GET", f"{box}/in/a.png", key=True)
    assert (stored.data, stored.getheader("content-type")) == (data, "image/png")
    assert ask(cluster, "PUT", f"{box}/wrapped", key=True, **form(("a", b"x"))).status == 400
    assert ask(cluster, "POST", box, key=True, **form(("one", b"1"), ("two", b"2"))).status == 400
    assert ask(cluster, "POST", box, key=True, **form(("", b""))).status == 400
    assert ask(cluster, "POST", box, **form(("stranger", b"x"))).status == 401
    by_link = link(cluster, method="PUT", file=f"{bucket}/inbox/", max_bytes=3)
    assert ask(cluster, "POST", by_link, **form(("chosen", b"1234"))).status == 413
    assert ask(cluster, "POST", by_link + "&copy", **form(("chosen", b"123"))).status == 401
    assert ask(cluster, "POST", by_link, **form(("chosen", b"123"))).status == 201
    assert [file["Key"] for file in cluster.boto3().list_objects_v2(Bucket=bucket)["Contents"]] == ["in/a.png", "inbox/"]


def test_links_and_public_files_as_they_come_out_of_mails(cluster, bucket):
    box = f"/v1/objects/{bucket}"
    for name in ("web/a.mp4", "private"):
        ask(cluster, "PUT", f"{box}/{name}", {"Content-Disposition": "inline"}, b"x", key=True)
    cluster.cli("bucket", "set", bucket, "--public", "web/")
    video = ask(cluster, "GET", f"{box}/web/a.mp4?utm_source=50%&v=1&v=2")
    assert (video.status, video.getheader("content-type")) == (200, "video/mp4")
    assert video.getheader("content-security-policy") == "sandbox allow-same-origin; default-src 'none'; media-src 'self'"
    assert ask(cluster, "GET", f"{box}/private?verison=1", key=True).status == 400
    assert [ask(cluster, "GET", f"{box}/{name}").status for name in ("web/none", "none", "private")] == [404, 401, 401]
    named = link(cluster, method="GET", file=f"{bucket}/private", filename="Q1 report.pdf")
    assert ask(cluster, "GET", named + "&fbclid=1").getheader("content-disposition") == 'attachment; filename="Q1 report.pdf"'
    for altered in (named.replace("report", "other"), named + "&where", named + "&at=1"):
        refused = ask(cluster, "GET", altered)
        assert (refused.status, "Basic" in refused.getheader("www-authenticate")) == (401, False)


def test_headers_of_s3_are_kept_or_refused(cluster, bucket):
    file = f"/v1/objects/{bucket}/a"
    assert ask(cluster, "PUT", file, {"X-Amz-Server-Side-Encryption": "AES256"}, b"x", key=True).status == 400
    assert ask(cluster, "PUT", file, {"X-Amz-Meta-Owner": "kim"}, b"x", key=True).status == 201
    assert ask(cluster, "HEAD", file, key=True).getheader("x-meta-owner") == "kim"


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16", "utf-16-be"])
def test_json_as_windows_saves_it(cluster, bucket, encoding):
    document = json.dumps({"method": "GET", "file": f"{bucket}/a"}).encode(encoding)
    assert ask(cluster, "POST", "/v1/presign", body=document, key=True).status == 201


def test_tus_with_bytes_in_the_post_and_line_ends_in_metadata(cluster, bucket):
    octets = TUS | {"Content-Type": "application/offset+octet-stream"}
    caption = {"Upload-Metadata": "caption " + base64.b64encode(b"two\nlines").decode()}
    begun = ask(cluster, "POST", f"/v1/uploads/{bucket}/a.txt", octets | caption | {"Upload-Length": "5"}, b"hel", key=True)
    assert (begun.status, begun.getheader("upload-offset")) == (201, "3")
    assert ask(cluster, "PATCH", begun.getheader("location"), octets | {"Upload-Offset": "3"}, b"lo", key=True).status == 204
    stored = ask(cluster, "GET", f"/v1/objects/{bucket}/a.txt", key=True)
    assert (stored.data, stored.getheader("content-type"), stored.getheader("x-meta-caption")) == (b"hello", "text/plain", "two%0Alines")
    whole = ask(cluster, "POST", f"/v1/uploads/{bucket}/b", octets | {"Upload-Length": "2"}, b"hi", key=True)
    assert (whole.status, whole.getheader("upload-offset")) == (201, "2")
    assert ask(cluster, "HEAD", whole.getheader("location"), TUS, key=True).getheader("upload-offset") == "2"


def test_a_client_that_sends_everything_before_it_reads_gets_the_challenge(cluster, bucket):
    assert ask(cluster, "PUT", f"/v1/objects/{bucket}/large", body=bytes(40 << 20)).status == 401


def test_the_connection_ends_after_an_empty_upload_that_expected_100(cluster, bucket):
    answer = ask(cluster, "PUT", f"/v1/objects/{bucket}/empty", {"Expect": "100-continue"}, b"", key=True)
    assert (answer.status, answer.getheader("connection")) == (201, "close")


def test_the_health_routes_of_minio_answer_unless_a_bucket_has_the_name(cluster):
    def statuses():
        return {ask(cluster, "GET", f"/minio/health/{probe}", at=cluster.s3).status for probe in ("live", "ready", "cluster")}

    assert statuses() == {200}
    assert ask(cluster, "GET", "/minio/health/cluster?maintenance=true", at=cluster.s3).status == 412
    cluster.cli("mb", "minio")
    assert statuses() == {403}
    cluster.cli("rb", "minio")


def test_an_access_key_with_a_hyphen_signs(cluster, bucket, tmp_path):
    key = (f"app_user-{bucket}", "long-enough-secret")
    (tmp_path / "key").touch(mode=0o600)
    (tmp_path / "key").write_text("\n".join(key))
    cluster.cli("admin", "key", "create", bucket, "--import", tmp_path / "key", "--grant", f"{bucket}=list")
    assert cluster.boto3(key).list_objects_v2(Bucket=bucket)["KeyCount"] == 0
