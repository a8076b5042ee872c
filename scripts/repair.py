"""The measurements of scripts/repair."""

import base64
import contextlib
import http.client
import json
import multiprocessing
import os
import random
import stat
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

CLUSTER = Path(__file__).with_name("cluster")
MIB = 1 << 20
OBJECT_MIB = 16
SEEK_SECONDS = 0.012
BYTES_PER_SECOND = 150e6
# A request that begins this little behind the last one's end needs no seek.
NEAR_BYTES = 64 << 10
RANGE_BYTES = 64 << 10
READS_PER_SECOND = 40


def run(*command: object, **options: Any) -> str:
    return str(subprocess.run([str(word) for word in command], check=True, stdout=subprocess.PIPE, text=True, **options).stdout)


def until(is_so: Callable[[], object], what: str) -> None:
    end = time.monotonic() + 900
    while not is_so():
        if time.monotonic() > end:
            sys.exit(f"not in time: {what}")
        time.sleep(0.2)


def serve_hard_disk(image: Path, at: Path, is_slow: Any) -> None:
    """Shows `image` as the file `disk` in `at`, one request at a time, and as slowly as a hard disk while `is_slow` is set."""
    import fuse  # type: ignore[import-not-found]

    descriptor, size = os.open(image, os.O_RDWR), image.stat().st_size

    class HardDisk(fuse.Operations):  # type: ignore[misc]
        use_ns = True
        head = 0
        free_at = 0.0

        def wait(self, offset: int, length: int) -> None:
            now = time.monotonic()
            if is_slow.is_set():
                seek = 0 if 0 <= offset - self.head <= NEAR_BYTES else SEEK_SECONDS
                # The time that a request takes to get here from the end of the last is not the disk's.
                self.free_at = max(self.free_at, now - 0.002) + seek + length / BYTES_PER_SECOND
                time.sleep(max(0, self.free_at - now))
            self.head = offset + length

        def getattr(self, path: str, _handle: int | None = None) -> dict[str, int]:
            return {"st_mode": (stat.S_IFDIR if path == "/" else stat.S_IFREG) | 0o700, "st_size": size}

        def read(self, _path: str, length: int, offset: int, _handle: int) -> bytes:
            self.wait(offset, length)
            return os.pread(descriptor, length, offset)

        def write(self, _path: str, data: bytes, offset: int, _handle: int) -> int:
            self.wait(offset, len(data))
            return os.pwrite(descriptor, data, offset)

    fuse.FUSE(HardDisk(), str(at), foreground=True, nothreads=True, direct_io=True, big_writes=True)


@contextlib.contextmanager
def hard_disk(image: Path, at: Path, mib: int, is_slow: Any) -> Iterator[None]:
    """An ext4 on such a disk, mounted at `at`."""
    device = image.with_suffix(".fuse")
    device.mkdir()
    at.mkdir(parents=True, exist_ok=True)
    run("truncate", "--size", f"{mib}M", image)
    run("mkfs.ext4", "-q", "-E", "lazy_itable_init=0,lazy_journal_init=0", image)
    server = multiprocessing.Process(target=serve_hard_disk, args=(image, device, is_slow))
    server.start()
    try:
        until(device.is_mount, "FUSE")
        run("mount", "-o", "loop,noatime", device / "disk", at)
        yield
    finally:
        is_slow.clear()
        for mounted in (at, device):
            subprocess.run(["umount", "--lazy", mounted], check=False, stderr=subprocess.DEVNULL)
        server.join(30)
        server.kill()


class Cluster:
    def __init__(self, folder: Path, nodes: int, disks: int, mib: int) -> None:
        self.folder = folder
        line = run(CLUSTER, "up", folder, "--nodes", nodes, "--disks", disks).splitlines()[-1]
        self.fields = dict(field.split("=", 1) for field in line.split() if "=" in field)
        self.cli("admin", "code", "set", "4+2")
        # Gateways learn of it within two seconds.
        time.sleep(3)
        self.cli("mb", "files")
        self.keys = [str(number) for number in range(max(1, mib // OBJECT_MIB))]
        for key in self.keys:
            (folder / "object").write_bytes(random.randbytes(OBJECT_MIB * MIB))
            self.s3(f"files/{key}", "-T", folder / "object")
        until(self.is_good, "good health")

    def s3(self, path: str, *options: object) -> None:
        user = f"{self.fields['access']}:{self.fields['secret']}"
        signing = ["--aws-sigv4", "aws:amz:us-east-1:s3", "-H", "x-amz-content-sha256: UNSIGNED-PAYLOAD"]
        run("curl", "-q", "-fsS", "-u", user, *signing, *options, f"{self.fields['endpoint']}/{path}")

    def cli(self, *words: object) -> list[dict[str, Any]]:
        return [json.loads(line) for line in run(CLUSTER, "cli", self.folder, "--json", *words).splitlines()]

    def is_good(self) -> bool:
        return any(record["type"] == "cluster" and record["health"] == "good" for record in self.cli("admin", "status"))

    def get(self, address: str, path: str, headers: dict[str, str]) -> bytes:
        user = base64.b64encode(f"{self.fields['access']}:{self.fields['secret']}".encode()).decode()
        with contextlib.closing(http.client.HTTPConnection(address.removeprefix("http://"), timeout=60)) as connection:
            connection.request("GET", path, headers={"Authorization": f"Basic {user}", **headers})
            response = connection.getresponse()
            if response.status >= 300:
                raise OSError(f"{path}: status {response.status}")
            return response.read()

    def fetched(self, node: str) -> float:
        """Bytes that a node has stored by repair and moves."""
        return self.metric(node, "cairn_upkeep_fetched_bytes_total")

    def metric(self, node: str, name: str) -> float:
        address = json.loads((self.folder / node / "ready").read_text())["api"]
        lines = self.get(address, "/metrics", {}).decode().splitlines()
        return sum(float(line.split()[1]) for line in lines if line.startswith(f"{name} "))

    def forget_packs(self) -> None:
        """Drops the chunks from the page cache."""
        for pack in self.folder.glob("node-*/disk-*/packs/*.pack"):
            with contextlib.suppress(OSError), pack.open("rb") as file:
                os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)

    def read_while(self, goes_on: Callable[[], bool]) -> list[float]:
        """The seconds of reads of random ranges, which begin at a fixed rate however long they take."""
        seconds: list[float] = []

        def read() -> None:
            start = random.randrange(OBJECT_MIB * MIB // RANGE_BYTES) * RANGE_BYTES
            begun, wanted = time.monotonic(), {"Range": f"bytes={start}-{start + RANGE_BYTES - 1}"}
            self.get(self.fields["api"], f"/v1/objects/files/{random.choice(self.keys)}", wanted)
            seconds.append(time.monotonic() - begun)

        readers: list[threading.Thread] = []
        while len(readers) % 10 or goes_on():
            if len(readers) % READS_PER_SECOND == 0:
                self.forget_packs()
            readers.append(threading.Thread(target=read))
            readers[-1].start()
            time.sleep(1 / READS_PER_SECOND)
        for reader in readers:
            reader.join()
        if len(seconds) < len(readers):
            sys.exit("a read has failed")
        return sorted(seconds)


def replace_a_disk(folder: Path, mib: int, cleanup: contextlib.ExitStack) -> None:
    is_slow, disk_mib = multiprocessing.Event(), mib // 2 + 512
    places = [folder / "cluster" / "node-1" / f"disk-{number}" for number in range(1, 7)]
    for place in places:
        cleanup.enter_context(hard_disk(folder / place.name, place, disk_mib, is_slow))
    cleanup.callback(run, CLUSTER, "down", folder / "cluster")
    cluster = Cluster(folder / "cluster", 1, 6, mib)
    os.sync()
    is_slow.set()
    end = time.monotonic() + 15
    healthy = cluster.read_while(lambda: time.monotonic() < end)
    is_slow.clear()
    run("umount", "--lazy", places[-1])
    cleanup.enter_context(hard_disk(folder / "new", places[-1], disk_mib, is_slow))
    cluster.forget_packs()
    is_slow.set()
    adding = threading.Thread(target=cluster.cli, args=("admin", "disk", "add", "node-1", places[-1]))
    adding.start()
    until(lambda: cluster.fetched("node-1"), "the repair begins")
    lost, begun, before = len(cluster.keys) * OBJECT_MIB * MIB / 4, time.monotonic(), cluster.fetched("node-1")
    repairing = cluster.read_while(lambda: cluster.fetched("node-1") < lost)
    rate = (lost - before) / (time.monotonic() - begun)
    is_slow.clear()
    adding.join()
    # A fragment of 1 MiB is made of four, from five disks, which the client keeps busy too.
    reading = (SEEK_SECONDS + RANGE_BYTES / BYTES_PER_SECOND) * READS_PER_SECOND * (5 + 4) / 6 / 5
    allowed = MIB / (SEEK_SECONDS + MIB / BYTES_PER_SECOND) * 5 / 4 * (1 - reading)
    print(f"repair: {rate / MIB:.1f} MiB/s, {rate / allowed:.0%} of the {allowed / MIB:.1f} MiB/s that the disks allow beside the reads")
    for name, seconds in (("healthy", healthy), ("during repair", repairing)):
        median, p99 = (1000 * seconds[int(len(seconds) * share)] for share in (0.5, 0.99))
        print(f"{len(seconds)} reads of 64 KiB, {name}: median {median:.0f} ms, p99 {p99:.0f} ms")


def add_a_node(folder: Path, mib: int, cleanup: contextlib.ExitStack) -> None:
    cleanup.callback(run, CLUSTER, "down", folder / "cluster")
    cluster = Cluster(folder / "cluster", 3, 2, mib)
    before = sum(cluster.fetched(f"node-{number}") for number in (1, 2, 3))
    run(CLUSTER, "add", cluster.folder, "node", "--disks", 2)
    until(lambda: cluster.fetched("node-4") and cluster.is_good(), "the moves end")
    moved = sum(cluster.fetched(f"node-{number}") for number in (1, 2, 3, 4)) - before
    least = len(cluster.keys) * OBJECT_MIB * MIB * 1.5 / 4
    print(f"moved: {moved / MIB:.0f} MiB, {moved / least:.2f} times the quarter of all fragments that the new node is to hold")


def add_a_disk(folder: Path, mib: int, cleanup: contextlib.ExitStack) -> None:
    cleanup.callback(run, CLUSTER, "down", folder / "cluster")
    (folder / "cluster").mkdir()
    (folder / "cluster" / "config.toml").write_text(f'disk-capacity = "{mib // 2}M"\n')
    cluster = Cluster(folder / "cluster", 1, 6, mib)
    written = [cluster.metric("node-1", "cairn_pack_bytes_total")]
    (folder / "new").mkdir()
    cluster.cli("admin", "disk", "add", "node-1", folder / "new", "--force")
    until(lambda: cluster.metric("node-1", "cairn_pack_bytes_total") > written[0] + 8 * MIB, "the moves begin")
    while len(written) < 3 or written[-1] > written[-2] + MIB:
        time.sleep(10)
        written.append(cluster.metric("node-1", "cairn_pack_bytes_total"))
    moved, least = written[-1] - written[0], len(cluster.keys) * OBJECT_MIB * MIB * 1.5 / 7
    print(f"written: {moved / MIB:.0f} MiB, {moved / least:.2f} times the seventh of all fragments that the new disk is to hold")


def lose_a_node(folder: Path, mib: int, cleanup: contextlib.ExitStack) -> None:
    cleanup.callback(run, CLUSTER, "down", folder / "cluster")
    cluster, file = Cluster(folder / "cluster", 3, 2, 0), folder / "file"
    cluster.cli("mb", "copies", "--replicas", 3)

    def whole(path: str) -> str:
        """The file of that bucket from when all nodes ran. Later ones may be copies in place of stripes."""
        return f"{path.split('/')[0]}/CONT"

    steps: dict[str, Callable[[str], object]] = {
        "PUT": lambda path: cluster.s3(path, "-T", file),
        "GET": lambda path: cluster.s3(whole(path), "-o", os.devnull),
        "`cairn put`": lambda path: cluster.cli("put", file, f"cairn://{path}-cli"),
        "`cairn get`": lambda path: cluster.cli("get", f"cairn://{whole(path)}-cli", folder / path.replace("/", "-")),
    }

    def seconds(step: Callable[[str], object], path: str) -> str:
        with file.open("wb") as noise:
            noise.writelines(random.randbytes(MIB) for _ in range(mib))
        os.sync()
        begun = time.monotonic()
        step(path)
        return f"{time.monotonic() - begun:.1f}"

    print(f"| seconds for {mib} MiB | {' | '.join(steps)} |")
    for state, signal in (("all run", "CONT"), ("one hangs", "STOP"), ("one has ended", "KILL")):
        run(CLUSTER, "kill", cluster.folder, "node-3", signal)
        for form, bucket in (("three replicas", "copies"), ("4+2", "files")):
            times = " | ".join(seconds(step, f"{bucket}/{signal}") for step in steps.values())
            print(f"| {form}, {state} | {times} |", flush=True)


def main() -> None:
    measures = {"disk": replace_a_disk, "growth": add_a_node, "new-disk": add_a_disk, "outage": lose_a_node}
    measure, mib = measures[sys.argv[1]], 2048 if sys.argv[1] == "disk" else 512
    with tempfile.TemporaryDirectory(prefix="cairn-repair-") as folder, contextlib.ExitStack() as cleanup:
        measure(Path(folder), int(sys.argv[2]) if sys.argv[2:] else mib, cleanup)


if __name__ == "__main__":
    main()
