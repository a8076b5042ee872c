"""`cairn bench` against a store that fails, and `scripts/bench` on a machine without its peers."""

import http.server
import json
import os
import subprocess
import threading
import time

import pytest
from laptop import PROGRAM, TOP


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


@pytest.mark.skipif(os.geteuid() != 0, reason="MinIO is run in a network namespace")
def test_peers_are_installed_before_the_network_is_left(tmp_path):
    installer = tmp_path / "micromamba"
    installer.write_text('#!/bin/sh\nreadlink /proc/self/ns/net >> "$0.calls"\ncase "$*" in *garage=*) exit 1 ;; esac\n')
    installer.chmod(0o755)
    environment = {"HOME": str(tmp_path), "PATH": f"{tmp_path}:{os.environ['PATH']}", "CAIRN_BIN": str(PROGRAM)}
    run = subprocess.run([TOP / "scripts/bench", "minio", "garage"], env=environment, capture_output=True, text=True, timeout=120, check=False)
    assert run.returncode != 0 and "micromamba did not install garage" in run.stderr, run
    assert (tmp_path / "micromamba.calls").read_text().split() == [os.readlink("/proc/self/ns/net")] * 2
