"""A page of another origin uses the HTTP API, in Chromium."""

import http.server
import io
import json
import os
import queue
import shutil
import signal
import subprocess
import threading
import wave

import pytest
from conftest import eventually

SCRIPT = """
const {api, bucket, closed, token, putUrl, getUrl} = SETTINGS, key = {Authorization: `Bearer ${token}`}, seen = {};
const file = name => `${api}/v1/objects/${bucket}/${name}`;
async function run() {
  const sound = await (await fetch("/sound")).blob();
  const put = await fetch(api + putUrl, {method: "PUT", body: sound});
  seen.presigned = [put.status, put.headers.has("ETag")];

  const form = new FormData();
  form.append("file", new Blob(["by form"]), "form.txt");
  seen.form = (await fetch(file("form.txt"), {method: "POST", headers: key, body: form})).status;

  const tus = {...key, "Tus-Resumable": "1.0.0"};
  const begun = await fetch(`${api}/v1/uploads/${bucket}/tus.txt`, {method: "POST", headers: {...tus, "Upload-Length": "6"}});
  seen.offsets = [];
  for (const [offset, body] of [[0, "abc"], [3, "def"]]) {
    const headers = {...tus, "Upload-Offset": offset, "Content-Type": "application/offset+octet-stream"};
    const piece = await fetch(new URL(begun.headers.get("Location"), api), {method: "PATCH", headers, body});
    seen.offsets.push(piece.headers.get("Upload-Offset"));
  }

  seen.read = [await (await fetch(file("form.txt"), {headers: key})).text(),
               await (await fetch(file("tus.txt"), {headers: {...key, Range: "bytes=2-4"}})).text()];
  seen.missing = (await fetch(file("none"), {headers: key})).status;
  seen.closed = await fetch(`${api}/v1/objects/${closed}/a`, {method: "PUT", headers: key, body: "a"}).then(() => "stored", () => "blocked");

  const player = Object.assign(new Audio(api + getUrl), {muted: true});
  await new Promise((ended, failed) => { player.onended = ended; player.play().catch(failed); });
  seen.played = player.duration;
  Object.assign(document.createElement("a"), {href: api + getUrl}).click();
}
run().catch(error => { seen.error = String(error); }).then(() => fetch("/seen", {method: "POST", body: JSON.stringify(seen), keepalive: true}));
"""


def half_a_second_of_sound():
    sound = io.BytesIO()
    with wave.open(sound, "wb") as writer:
        writer.setparams((1, 2, 8000, 0, "NONE", ""))
        writer.writeframes(bytes(8000))
    return sound.getvalue()


class Site(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        kind, body = self.server.files.get(self.path, ("text/plain", b""))
        self.send_response(200)
        self.send_header("Content-Type", kind)
        self.end_headers()
        self.wfile.write(body)

    def do_POST(self):
        self.server.seen.put(json.loads(self.rfile.read(int(self.headers["Content-Length"]))))
        self.do_GET()


@pytest.fixture
def site():
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Site) as server:
        server.seen, server.origin = queue.Queue(), f"http://localhost:{server.server_port}"
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield server
        server.shutdown()


def browser(url, home):
    program = shutil.which("chromium")
    assert program, "this test needs chromium on the PATH"
    (home / "profile/Default").mkdir(parents=True)
    (home / "profile/Default/Preferences").write_text(json.dumps({"download": {"default_directory": str(home / "saved")}}))
    options = ["--headless", "--disable-gpu", "--disable-quic", "--no-first-run", "--disable-background-networking", "--disable-component-update"]
    options += ["--disable-sync", "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE localhost, EXCLUDE 127.0.0.1", "--no-proxy-server"]
    options += ["--autoplay-policy=no-user-gesture-required", f"--user-data-dir={home / 'profile'}"]
    options += ["--no-sandbox"] if os.geteuid() == 0 else []
    return subprocess.Popen([program, *options, url], env={"PATH": os.environ["PATH"], "HOME": str(home), "LANG": "C.UTF-8"}, start_new_session=True)


@pytest.mark.parametrize("cluster", ["http"], indirect=True)
def test_a_page_uploads_plays_and_downloads(cluster, bucket, site, tmp_path):
    s3, sound, closed = cluster.boto3(), half_a_second_of_sound(), f"{bucket}-closed"
    s3.create_bucket(Bucket=closed)
    rule = {"AllowedOrigins": [site.origin], "AllowedMethods": ["GET", "PUT", "POST"], "AllowedHeaders": ["*"]}
    s3.put_bucket_cors(Bucket=bucket, CORSConfiguration={"CORSRules": [rule]})

    def presigned(**order):
        order = json.dumps({"file": f"{bucket}/sound.wav", **order})
        return json.loads(cluster.curl("-f", "-d", order, f"{cluster.api}/v1/presign").stdout)["path"]

    settings = {"api": cluster.api, "bucket": bucket, "closed": closed, "token": f"{cluster.access}.{cluster.secret}"}
    settings |= {"putUrl": presigned(method="PUT"), "getUrl": presigned(method="GET", filename="café.wav")}
    page = f"<!doctype html><script>{SCRIPT.replace('SETTINGS', json.dumps(settings))}</script>"
    site.files = {"/": ("text/html", page.encode()), "/sound": ("audio/wav", sound)}
    chromium, saved = browser(site.origin, tmp_path), tmp_path / "saved/café.wav"
    try:
        assert site.seen.get(timeout=120) == {
            "presigned": [201, True],
            "form": 201,
            "offsets": ["3", "6"],
            "read": ["by form", "cde"],
            "missing": 404,
            "closed": "blocked",
            "played": 0.5,
        }
        eventually(lambda: saved.exists() and saved.read_bytes() == sound, seconds=60)
    finally:
        os.killpg(chromium.pid, signal.SIGKILL)
        chromium.wait()
    assert s3.list_objects_v2(Bucket=closed)["KeyCount"] == 0
