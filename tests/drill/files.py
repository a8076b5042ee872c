"""The files that a cluster has acknowledged, and whether their bytes are still on some disk."""

import base64
import http.client
import random
import re
import threading
import time
from dataclasses import dataclass

from machines import Finding

BUCKET = "drill"
# Up to this size a file lies in the masters' state. No file here has more than one chunk.
INLINE_BYTES = 16 << 10
SIZES = [100, 5_000, 20_000, 70_000, 300_000]
# Each file ends with its name, so that a search of the packs finds it without Cairn's help.
SIGNATURE = re.compile(rb"<<drill ([a-z0-9/]+)>>")
# The header of a fragment's record, with the lengths of its body and head, its stripe and its number (docs/formats.md).
FRAGMENT = re.compile(rb"CAIRNREC\x01\x01.{10}(.{4})(.{4}).{12}\x03(.{31})(.).{71}", re.DOTALL)


@dataclass
class File:
    size: int
    stamp: int
    acknowledged: float


def body(name, size):
    signature = f"<<drill {name}>>".encode()
    return random.Random(name).randbytes(size - len(signature)) + signature


class Files:
    def __init__(self, room, dice):
        self.room, self.dice, self.known, self.count = room, dice, {}, 0
        self.writer, self.stopping = None, threading.Event()
        # The file of each stripe whose last data fragment was ever seen.
        self.stripes = {}

    def request(self, machine, method, name, content=None, seconds=60):
        """Status, headers and body; status 0 if there was no answer."""
        key = base64.b64encode(":".join((self.room.folder / "admin.key").read_text().split()).encode()).decode()
        connection = http.client.HTTPConnection("127.0.0.1", machine.api_port, timeout=seconds)
        try:
            connection.request(method, f"/v1/objects/{BUCKET}/{name}", content, {"Authorization": f"Basic {key}"})
            answer = connection.getresponse()
            return answer.status, answer.headers, answer.read()
        except (OSError, http.client.HTTPException) as error:
            return 0, {}, repr(error).encode()
        finally:
            connection.close()

    def serving(self):
        return [machine for machine in self.room.present() if machine.is_ready() and machine.paused_until is None]

    def store(self, size, name=None, seconds=60):
        """Whether a file was acknowledged."""
        self.count += 1
        name, serving = name or f"f/{self.count}", self.serving()
        if not serving:
            return False
        status, headers, _ = self.request(self.dice.choice(serving), "PUT", name, body(name, size), seconds)
        if status in (200, 201):
            self.known[name] = File(size, int(headers["x-commit"]), time.monotonic())
            self.room.disturbed = time.monotonic()
        return status in (200, 201)

    def begin_load(self, count):
        """Tries to store so many files in the background, ten a second."""

        def write():
            for _ in range(count):
                self.store(self.dice.choice(SIZES), seconds=3)
                if self.stopping.wait(0.1):
                    return

        self.stopping.clear()
        self.writer = threading.Thread(target=write)
        self.writer.start()

    def end_load(self):
        self.stopping.set()
        if self.writer:
            self.writer.join()

    def without_bytes(self):
        """The files whose chunk is on no disk that a machine has or will get back."""
        found, wanted = set(), {name for name, file in list(self.known.items()) if file.size > INLINE_BYTES}
        fragments = {}
        for machine in self.room.machines:
            for disk in machine.disks:
                for pack in machine.elsewhere.get(disk, disk).glob("packs/*.pack"):
                    try:
                        content = pack.read_bytes()
                    except FileNotFoundError:
                        # It was compacted into another one meanwhile.
                        return self.without_bytes()
                    found.update(self.search(content, fragments))
        found.update(name for stripe, name in self.stripes.items() if len(fragments.get(stripe, ())) > stripe[2] >> 4)
        return wanted - found

    def search(self, pack, fragments):
        """The files that a pack has whole replicas of. Adds the numbers of its fragments to those of their stripes."""
        replicas, end = [], 0
        for header in FRAGMENT.finditer(pack):
            replicas += SIGNATURE.findall(pack, end, header.start())
            end = header.end() + int.from_bytes(header[1]) + int.from_bytes(header[2])
            fragments.setdefault(header[3], set()).add(header[4])
            if signature := SIGNATURE.search(pack, header.end(), end):
                self.stripes[header[3]] = signature[1].decode()
        return [name.decode() for name in replicas + SIGNATURE.findall(pack, end)]

    def go_back_to(self, stamp, lost_at):
        """Forgets the files from after a restored state."""
        for name, file in list(self.known.items()):
            if file.stamp > stamp:
                if file.acknowledged < lost_at - 120:
                    raise Finding(f"{name} was stored {lost_at - file.acknowledged:.0f} s before the masters were lost, and is in no backup")
                del self.known[name]

    def check(self, names, when):
        for name in names:
            for _ in range(10):
                status, _, content = self.request(self.dice.choice(self.serving()), "GET", name)
                if status != 503 or b"open it again" not in content:
                    break
                # A file stays open for a day. Each master skips that day when it has accepted a jump of the clocks.
                time.sleep(1)
            if (status, content) != (200, body(name, self.known[name].size)):
                raise Finding(f"{when}, {name} is not readable: {status} {content[:400] if status != 200 else 'other bytes'}")
