"""An S3 store with one bucket that misbehaves as it is told, and with the administration API of MinIO."""

import hashlib
import json
import threading
import urllib.parse
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from xml.sax.saxutils import escape

PAGE = 4


class Object:
    """An object. `parts`: its bytes as they were uploaded; `listed`: what a listing says of it instead of the truth."""

    def __init__(self, *parts, listed={}, **headers):
        sums = [hashlib.md5(part).digest() for part in parts]
        whole = hashlib.md5(b"".join(sums)).hexdigest() + f"-{len(parts)}"
        self.parts, self.listed, self.headers = parts, listed, headers
        self.etag = sums[0].hex() if len(parts) == 1 else whole


class Request:
    def __init__(self, handler):
        path, _, query = handler.path.partition("?")
        self.query = dict(urllib.parse.parse_qsl(query, keep_blank_values=True))
        self.bucket, _, self.key = urllib.parse.unquote(path).lstrip("/").partition("/")
        self.method, self.headers = handler.command, handler.headers
        self.form = dict(urllib.parse.parse_qsl(handler.rfile.read(int(self.headers.get("Content-Length", 0))).decode()))
        # The sub-resource of an object that it asks for.
        self.part = next((name for name in ("tagging", "acl", "retention", "legal-hold") if self.key and name in self.query), None)


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def handle_any(self):
        request = Request(self)
        status, headers, body = self.server.answer(request)
        # A length that is stated is not that of the body: the connection ends before it.
        stated = headers.pop("Content-Length", len(body))
        self.send_response(status)
        for name, value in {**headers, "Content-Length": stated}.items():
            self.send_header(name, str(value))
        self.end_headers()
        if request.method != "HEAD":
            self.wfile.write(body)
        self.close_connection = self.close_connection or int(stated) != len(body)

    do_GET = do_HEAD = do_POST = handle_any

    def version_string(self):
        return self.server.product

    def log_message(self, *_):
        pass


def refusal(status, code):
    return status, {}, f"<Error><Code>{code}</Code><Message>as told</Message></Error>".encode()


class MockStore(ThreadingHTTPServer):
    """Serves `objects` in the bucket `odd`. Each of `faults` may answer a request first."""

    daemon_threads = True

    def __init__(self, objects, port=0):
        super().__init__(("127.0.0.1", port), Handler)
        self.objects, self.faults, self.admin = objects, [], {}
        # Documents of the bucket, by their sub-resources; and what the store calls itself.
        self.settings, self.product = {}, "mock"
        # Whether keys in listings are encoded for who asks for it.
        self.encodes = True
        # Whether parts can be asked for by their numbers.
        self.tells_parts = True
        self.url = f"http://127.0.0.1:{self.server_port}"
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.shutdown()
        self.server_close()

    def answer(self, request):
        for fault in self.faults:
            answered = fault(request)
            if answered:
                return answered
        if request.bucket == "minio":
            return self.administration(request)
        if request.key and not request.part:
            return self.object(request)
        if "list-type" in request.query:
            return 200, {}, self.listing(request.query)
        for name in self.settings.keys() & request.query.keys():
            if not request.key:
                return 200, {}, self.settings[name].encode()
        if request.bucket:
            return refusal(404, "NoSuchConfiguration")
        return 200, {}, b"<ListAllMyBucketsResult><Buckets><Bucket><Name>odd</Name></Bucket></Buckets></ListAllMyBucketsResult>"

    def object(self, request):
        found = self.objects.get(request.key)
        if not found:
            return refusal(404, "NoSuchKey")
        if request.headers.get("If-Match", f'"{found.etag}"') != f'"{found.etag}"':
            return refusal(412, "PreconditionFailed")
        headers = {"ETag": f'"{found.etag}"', "Last-Modified": "Sun, 06 Nov 1994 08:49:37 GMT", **found.headers}
        body = b"".join(found.parts)
        if "partNumber" in request.query and self.tells_parts:
            body = found.parts[int(request.query["partNumber"]) - 1]
            headers["x-amz-mp-parts-count"] = len(found.parts)
        if "Range" in request.headers:
            first, last = map(int, request.headers["Range"].removeprefix("bytes=").split("-"))
            return 206, headers, body[first : last + 1]
        return 200, headers, body

    def listing(self, query):
        keys = sorted(key for key in self.objects if key.startswith(query["prefix"]) and key > query.get("continuation-token", query.get("start-after", "")))
        encodes = self.encodes and "encoding-type" in query
        entries = ""
        for key in keys[:PAGE]:
            found = self.objects[key]
            told = {"Key": urllib.parse.quote(key) if encodes else escape(key), "Size": sum(map(len, found.parts)), "ETag": f'"{found.etag}"', "LastModified": "1994-11-06T08:49:37.000Z", **found.listed}
            entries += "<Contents>" + "".join(f"<{name}>{value}</{name}>" for name, value in told.items()) + "</Contents>"
        more = len(keys) > PAGE
        token = f"<NextContinuationToken>{escape(keys[PAGE - 1])}</NextContinuationToken>" if more else ""
        kind = "<EncodingType>url</EncodingType>" if encodes else ""
        return f"<ListBucketResult>{kind}<IsTruncated>{str(more).lower()}</IsTruncated>{token}{entries}</ListBucketResult>".encode()

    def administration(self, request):
        """`admin` has the answers by route; those of `sealed` routes are encrypted."""
        from minio.crypto import encrypt

        route = request.key.removeprefix("admin/v3/")
        told = next((value for name, value in request.query.items() if name in ("group", "user", "accessKey", "bucket")), None)
        answer = self.admin.get((route, told) if told else route)
        if answer is None or "AWS4-HMAC-SHA256" not in request.headers.get("Authorization", "") or "X-Amz-Content-Sha256" not in request.headers:
            return 403, {}, b'{"Code": "AccessDenied", "Message": "as told"}'
        body = json.dumps(answer).encode()
        sealed = route in ("list-users", "list-service-accounts", "info-service-account", "list-access-keys-bulk")
        return 200, {}, encrypt(body, "secret") if sealed else body
