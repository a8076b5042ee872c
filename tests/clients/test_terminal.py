"""The program when its terminal, or the reader of its messages, goes away."""

import os
import pathlib
import re
import signal
import subprocess
import termios

import pytest
from conftest import TOP, eventually
from laptop import PROGRAM, free_port


@pytest.mark.parametrize("flags", [[], ["--json"], ["-vv"]])
def test_messages_that_nobody_reads_leave_the_exit_code(cluster, bucket, flags):
    reader, writer = os.pipe()
    os.close(reader)
    with open(writer, "wb") as unread:
        command = [TOP / "scripts/cluster", "cli", cluster.folder, *flags, "cat", f"cairn://{bucket}/none"]
        assert subprocess.run(command, stderr=unread, check=False).returncode == 5


@pytest.mark.parametrize(("arguments", "code"), [(["man-pages"], 2), (["no-data"], 1)])
def test_so_do_those_of_the_programs_other_parts(arguments, code):
    with open("/dev/full", "wb") as full:
        assert subprocess.run([PROGRAM, *arguments], stderr=full, check=False).returncode == code


def test_a_server_whose_log_is_on_a_full_disk_serves(tmp_path):
    node, s3, api = (f"127.0.0.1:{free_port()}" for _ in range(3))
    command = [PROGRAM, "server", "--data", tmp_path / "data", "--listen", node, "--s3-listen", s3, "--api-listen", api]

    def is_ready():
        assert server.poll() is None
        return subprocess.run(["curl", "-q", "-sf", "--noproxy", "*", f"http://{api}/readyz"], capture_output=True, check=False).returncode == 0

    with open("/dev/full", "wb") as full, subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=full) as server:
        try:
            eventually(is_ready, seconds=60)
        finally:
            server.kill()


def test_an_interrupted_prompt_leaves_the_echo_on(tmp_path):
    keyboard, terminal = os.openpty()

    def echoes():
        return termios.tcgetattr(terminal)[3] & termios.ECHO

    def catches_sigterm():
        status = pathlib.Path(f"/proc/{login.pid}/status").read_text()
        return int(re.search(r"SigCgt:\s+(\w+)", status)[1], 16) >> (signal.SIGTERM - 1) & 1

    command, environment = [PROGRAM, "login", "http://127.0.0.1:1"], {"HOME": str(tmp_path), "TERM": "xterm"}
    with subprocess.Popen(command, stdin=terminal, stderr=terminal, env=environment) as login:
        try:
            os.write(keyboard, b"access\n")
            # The prompt has a thread of its own, and may come first.
            eventually(lambda: not echoes() and catches_sigterm(), seconds=30)
        finally:
            login.send_signal(signal.SIGTERM)
    assert echoes()
    os.close(keyboard)
    os.close(terminal)
