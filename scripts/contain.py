#!/usr/bin/env python3
"""scripts/contain.py [--keep] COMMAND...: runs a command with a TMPDIR of its own, and leaves nothing of it behind.

However the command ends, and also when this process is interrupted, every process that descends from it is ended, and the
directory is removed with its mounts and clusters. --keep leaves the files of a command that failed. The exit code is the command's.
"""

import contextlib
import ctypes
import os
import re
import signal
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from types import FrameType

PR_SET_CHILD_SUBREAPER = 36
ENDING = (signal.SIGHUP, signal.SIGINT, signal.SIGTERM)
# How long processes get to clean up after themselves.
GRACE_SECONDS = 5


def adopt_orphans() -> None:
    """Servers leave their parents and sessions. As orphans they become children of this process, and so can be found."""
    if ctypes.CDLL(None, use_errno=True).prctl(PR_SET_CHILD_SUBREAPER, *map(ctypes.c_ulong, (1, 0, 0, 0))) != 0:
        raise OSError(ctypes.get_errno(), "prctl(PR_SET_CHILD_SUBREAPER)")


def descendants() -> list[int]:
    """The ids of all processes below this one."""
    children: dict[int, list[int]] = {}
    for process in filter(str.isdigit, os.listdir("/proc")):
        with contextlib.suppress(FileNotFoundError, ProcessLookupError, PermissionError):
            # proc(5): the parent is the second field after the name, which may have any bytes.
            parent = int(Path("/proc", process, "stat").read_bytes().rpartition(b")")[2].split()[1])
            children.setdefault(parent, []).append(int(process))
    found = [os.getpid()]
    for parent in found:
        found += children.get(parent, [])
    return found[1:]


def send(*signals: signal.Signals) -> None:
    for process in descendants():
        for number in signals:
            with contextlib.suppress(ProcessLookupError):
                os.kill(process, number)


def has_children() -> bool:
    """Reaps those that have ended."""
    try:
        while os.waitpid(-1, os.WNOHANG)[0]:
            pass
    except ChildProcessError:
        return False
    return True


def end_descendants() -> None:
    # A stopped process would never see the TERM.
    send(signal.SIGTERM, signal.SIGCONT)
    deadline = time.monotonic() + GRACE_SECONDS
    while has_children():
        if time.monotonic() > deadline:
            send(signal.SIGKILL)
        time.sleep(0.05)


def mounts_below(directory: Path) -> list[Path]:
    """The newest first."""
    points = (line.split()[1] for line in Path("/proc/self/mounts").read_bytes().splitlines())
    unescaped = (re.sub(rb"\\([0-7]{3})", lambda digits: bytes([int(digits[1], 8)]), point) for point in points)
    return [path for path in map(Path, map(os.fsdecode, unescaped)) if path.is_relative_to(directory)][::-1]


def clean_up(directory: Path, keep: bool) -> None:
    for mount in mounts_below(directory):
        # Whoever waits for a frozen file system cannot even be killed. This fails for one that is not frozen.
        subprocess.run(["fsfreeze", "--unfreeze", mount], stderr=subprocess.DEVNULL, check=False)
    end_descendants()
    for mount in mounts_below(directory):
        subprocess.run(["umount", "--lazy", mount], check=False)
    # A cluster also has reserved ports, and perhaps network namespaces.
    for cluster in [parent for parent, _, names in os.walk(directory) if "cluster.env" in names and Path(parent, "nodes").is_dir()]:
        subprocess.run([Path(__file__).with_name("cluster"), "down", cluster, *([] if keep else ["--wipe"])], check=False)
    if keep:
        print(f"its files are in {directory}", file=sys.stderr)
    else:
        # Tests leave directories that their owner may not write to.
        subprocess.run(["chmod", "-R", "u+rwX", directory], check=False)
        subprocess.run(["rm", "-rf", "--one-file-system", directory], check=True)


def run(command: list[str], directory: Path) -> int:
    """The exit code of a command, as a shell reports it."""
    child = subprocess.Popen(command, env={**os.environ, "TMPDIR": str(directory)})
    while True:
        # Also for orphans, which would otherwise stay zombies.
        process, status = os.wait()
        if process == child.pid:
            child.returncode = code = os.waitstatus_to_exitcode(status)
            return code if code >= 0 else 128 - code


def ignore_signals() -> None:
    for number in ENDING:
        signal.signal(number, signal.SIG_IGN)


def interrupted(number: int, _: FrameType | None) -> None:
    ignore_signals()
    sys.exit(128 + number)


def main(arguments: list[str]) -> int:
    keep = arguments[:1] == ["--keep"]
    command = arguments[1:] if keep else arguments
    if not command or command[0].startswith("-"):
        print(__doc__, file=sys.stderr)
        return 2
    adopt_orphans()
    for number in ENDING:
        signal.signal(number, interrupted)
    directory, code = Path(tempfile.mkdtemp(prefix="cairn-test-")).resolve(), 1
    try:
        # apt and containers work below it as other users.
        directory.chmod(0o711)
        code = run(command, directory)
    finally:
        ignore_signals()
        clean_up(directory, keep and code != 0)
    return code


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
