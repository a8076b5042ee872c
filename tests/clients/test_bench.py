"""`cairn bench` against a store that fails."""

import http.server
import json
import subprocess
import threading
import time

from laptop import PROGRAM


class RefusingFirstObject(http.server.BaseHTTPRequestHandler):
    def do_PUT(self):
        self.rfile.read(int(self.headers["Content-Length"]))
        time.sleep(0.05)
        self.send_response(403 if self.path.partition("?")[0].endswith("/00000000") else 200)
        self.send_header("Content-Length", "0")
        self.end_headers()

    def log_message(self, *_):
        pass


def test_a_failure_in_the_ramp_counts(tmp_path):
    environment = {"HOME": str(tmp_path), "CAIRN_ACCESS_KEY": "benchaccesskey", "CAIRN_SECRET_KEY": "benchsecretkey"}
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), RefusingFirstObject) as store:
        threading.Thread(target=store.serve_forever, daemon=True).start()
        options = ["--s3-endpoint", f"http://127.0.0.1:{store.server_port}", "--phases", "put", "--size", "1", "-c", "1"]
        run = subprocess.run([PROGRAM, "--json", "bench", "load", *options], env=environment, capture_output=True, timeout=120, check=False)
        store.shutdown()
    assert run.returncode == 8, run
    assert json.loads(run.stdout.splitlines()[0])["errors"] == 1
