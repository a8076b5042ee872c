"""Machines with a node each, on loopback, and the shell of whoever runs them."""

import json
import os
import random
import re
import shlex
import shutil
import signal
import socket
import struct
import subprocess
import threading
import time

DISK_MIB = 48

_ports = set()
_ports_lock = threading.Lock()


class Finding(Exception):
    """Something that Cairn must not do."""


def free_port():
    """One below those of outgoing connections, so that a node finds it free after a restart."""
    while True:
        port = random.SystemRandom().randrange(10_000, 20_000)
        with _ports_lock, socket.socket() as probe:
            if port not in _ports and probe.connect_ex(("127.0.0.1", port)) != 0:
                _ports.add(port)
                return port


def until(look, what, seconds=120):
    """What `look` returns, as soon as that is true."""
    deadline = time.monotonic() + seconds
    while not (found := look()):
        if time.monotonic() > deadline:
            raise Finding(f"not within {seconds} s: {what}")
        time.sleep(0.1)
    return found


class Machine:
    """A data directory, disks, a clock, and the process of `cairn server`."""

    def __init__(self, room, name):
        self.room, self.name = room, name
        # The space is for advice that forgets to quote.
        self.folder = room.folder / f"{len(room.machines) + 1} {name}"
        self.folder.mkdir()
        self.data, self.disks = self.folder / "data", [self.folder / "a", self.folder / "b"]
        self.node_port, self.s3_port, self.api_port = (free_port() for _ in range(3))
        self.join, self.token, self.disk_mib = [], None, DISK_MIB
        self.process, self.log_read = None, 0
        # When it has power again, and when it wakes, by the monotonic clock.
        self.off_until, self.paused_until = 0, None
        # Lost for good, or taken out.
        self.is_gone = False
        # Whether its master's state is lost or old.
        self.lacks_state = False
        # Where each disk lies that is not in its place.
        self.elsewhere = {}
        (self.folder / "clock").write_bytes(bytes(8))
        self.set_clock(room.time_offset)
        room.machines.append(self)

    @property
    def url(self):
        return f"http://127.0.0.1:{self.node_port}"

    def set_token(self, token):
        self.token = self.folder / "token"
        self.token.touch(mode=0o600)
        self.token.write_text(token)

    def set_clock(self, seconds):
        self.clock = seconds
        with open(self.folder / "clock", "r+b") as file:
            file.write(struct.pack("=q", seconds))

    def environment(self):
        return {**self.room.environment, "CLOCK_FILE": str(self.folder / "clock"), "LD_PRELOAD": str(self.room.clock_library)}

    def start(self):
        command = [self.room.program, "server", "--data", self.data, "--name", self.name, "--shutdown-delay", "0"]
        command += ["--listen", f"127.0.0.1:{self.node_port}", "--disk-capacity", f"{self.disk_mib}M"]
        command += ["--s3-listen", f"127.0.0.1:{self.s3_port}", "--api-listen", f"127.0.0.1:{self.api_port}"]
        command += self.room.options
        command += [word for disk in self.disks for word in ("--disk", disk)]
        command += [word for url in self.join for word in ("--join", url)]
        command += ["--join-token", self.token] if self.token else []
        # Nothing else tells a machine without any of its mounts from a new one (docs/production.md).
        command += ["--require-data"] if all(disk in self.elsewhere for disk in self.disks) else []
        with open(self.folder / "log", "ab") as log:
            self.log_read = log.tell()
            self.process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log, env=self.environment())
        self.room.tell(f"{self.name} is started")

    def stop(self, how=signal.SIGKILL):
        if self.runs():
            self.process.send_signal(how)
            self.process.send_signal(signal.SIGCONT)
            self.process.wait(timeout=120)
        self.process, self.paused_until = None, None

    def runs(self):
        return self.process is not None and self.process.poll() is None

    def is_ready(self):
        # The load asks from another thread.
        process = self.process
        try:
            return process is not None and process.poll() is None and json.loads((self.data / "ready").read_text())["pid"] == process.pid
        except (OSError, ValueError):
            return False

    def last_log(self):
        """That of its last run."""
        with open(self.folder / "log", "rb") as log:
            log.seek(self.log_read)
            return log.read().decode(errors="replace")

    def complaints(self):
        """The errors in it, the newest first."""
        return [line for line in reversed(self.last_log().splitlines()) if re.match(r"\S+ ERROR |cairn: |error: ", line)]

    def set_aside(self, path):
        """Moves a directory away, and returns where to."""
        return path.rename(self.folder / f"{path.name}.{time.monotonic_ns()}")


class Room:
    """The machines of one cluster."""

    def __init__(self, folder, program, clock_library, bug):
        self.folder, self.program, self.clock_library = folder, program, clock_library
        self.machines, self.journal, self.typed = [], [], []
        self.began = self.disturbed = time.monotonic()
        # How far the right time is from that of this computer, in seconds.
        self.time_offset = 0
        # For every node.
        self.options = []
        (folder / "bin").mkdir()
        (folder / "bin/cairn").symlink_to(program)
        self.environment = {"PATH": f"{folder}/bin:{os.environ['PATH']}", "HOME": str(folder)}
        # Files are read to find out what the disks have.
        self.environment |= {"CAIRN_READ_CACHE_SIZE": "0"}
        self.environment |= {"CAIRN_SEEDED_BUG": bug} if bug else {}

    def tell(self, text):
        self.disturbed = time.monotonic()
        self.journal.append(f"{self.disturbed - self.began:6.1f} {text}")

    def present(self):
        return [machine for machine in self.machines if not machine.is_gone]

    def named(self, name):
        """The machine that has a name now; or, by the name that the masters then give it, the one that it has replaced."""
        own, is_replaced, _ = name.partition("-replaced")
        same = [machine for machine in self.machines if machine.name == own]
        return same[0 if is_replaced else -1]

    def begin(self, line, on=None):
        """Starts a command in a shell, on a machine or on one whose clock is right."""
        present = self.present()
        on = on or next((machine for machine in present if machine.clock == self.time_offset), present[0])
        awake = [machine for machine in present if machine.runs() and machine.paused_until is None]
        environment = on.environment() | {
            "CAIRN_MASTERS": ",".join(machine.url for machine in awake or present),
            "CAIRN_KEY_FILE": str(self.folder / "admin.key"),
        }
        pipe = subprocess.PIPE
        return subprocess.Popen(["bash", "-c", line], stdin=subprocess.DEVNULL, stdout=pipe, stderr=pipe, text=True, env=environment)

    def shell(self, line, on=None):
        """The same, to its end."""
        process = self.begin(line, on)
        try:
            output = process.communicate(timeout=180)
        except subprocess.TimeoutExpired:
            process.kill()
            raise Finding(f"no end: {line}") from None
        return subprocess.CompletedProcess(line, process.returncode, *output)

    def type(self, line, on=None):
        """The same for what a person does about something, which goes into the journal."""
        self.tell(f"$ {line}")
        done = self.shell(line, on)
        self.typed.append(line)
        self.tell(f"  exit {done.returncode} {done.stderr.strip()}")
        return done

    def must(self, line):
        done = self.type(line)
        if done.returncode:
            raise Finding(f"{line}: {done.stderr}")
        return done.stdout

    def records(self, verb):
        """What `cairn --json VERB` prints, by type."""
        return by_type(self.shell(f"cairn --json {verb}").stdout)

    def new_machine(self, token, name=None):
        """One that joins when it is started."""
        urls = [machine.url for machine in self.present()]
        machine = Machine(self, name or f"node-{len(self.machines) + 1}")
        machine.join = urls
        machine.set_token(token)
        return machine

    def keep_cluster_key(self, machine):
        shutil.copy(machine.data / "cluster.key", self.folder / "cluster.key")

    def found(self, count):
        """Starts a cluster of so many nodes."""
        first = Machine(self, "node-1")
        first.start()
        until(first.is_ready, "the first node starts")
        shutil.copy(first.data / "admin.key", self.folder)
        self.keep_cluster_key(first)
        for _ in range(count - 1):
            self.new_machine(self.must("cairn admin join-token create")).start()
        until(lambda: all(machine.is_ready() for machine in self.machines), "the nodes join")

    def close(self):
        for machine in self.machines:
            machine.stop()


def by_type(output):
    found = {}
    for line in output.splitlines():
        record = json.loads(line)
        found.setdefault(record["type"], []).append(record)
    return found


def quoted(path):
    return shlex.quote(str(path))
