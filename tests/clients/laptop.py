"""The command line of somebody who knows one address, and the proxies in front of that."""

import contextlib
import os
import socket
import subprocess

from conftest import TOP, eventually

PROGRAM = os.environ.get("CAIRN_BIN", TOP / "target/release/cairn")


class Laptop:
    """A home directory that has logged in, and whose bytes go through the proxy."""

    def __init__(self, folder, url, **variables):
        self.folder, self.url, self.variables = folder, url, variables

    def log_in(self, cluster):
        trust = ["--ca-file", cluster.ca] if cluster.ca else []
        self.run("login", self.url, *trust, stdin=f"{cluster.access}\n{cluster.secret}\n".encode())

    def run(self, *arguments, code=0, stdin=b""):
        environment = {"PATH": os.environ["PATH"], "HOME": str(self.folder), **self.variables}
        done = subprocess.run([PROGRAM, *map(str, arguments)], env=environment, input=stdin, capture_output=True, check=False, timeout=120)
        assert done.returncode == code, f"cairn {arguments}: {done.stderr.decode()}"
        return done

    def relayed(self, *arguments, **options):
        return self.run("--direct", "never", *arguments, **options)

    def sent_by(self, *arguments):
        """Bytes of chunks that the proxy has passed on for a command."""
        log = self.folder / "access.log"
        log.write_text("")
        self.run(*arguments)
        lines = [line.split() for line in log.read_text().splitlines()]
        return sum(int(length) for path, status, length in lines if path.endswith("/relay/write") and status == "200")


def free_port():
    with socket.create_server(("127.0.0.1", 0)) as free:
        return free.getsockname()[1]


@contextlib.contextmanager
def serving(port, *command):
    """Runs a server, which listens at a port of loopback."""
    server = subprocess.Popen(command)

    def listens():
        assert server.poll() is None, command
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", port)) == 0

    try:
        eventually(listens)
        yield
    finally:
        server.terminate()
        server.wait()
