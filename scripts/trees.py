"""Times command lines with a tree of files and with one large file, for scripts/bench.

trees.py time SYSTEM TOOL TREE FILE FOLDER prints a line of JSON for each step. Downloads go into FOLDER, and are compared with their sources.
    The store is named by ENDPOINT, ACCESS and SECRET, and for the tool `cairn` by CAIRN_BIN and CAIRN_MASTERS.
    The tool `local` needs none: it does only the hashing or the writing that a step cannot do without.
trees.py table RESULTS prints the medians of such lines, and the ratios of the first tool to the fastest other one that has a store, and to `local`.
"""

import json
import os
import shutil
import statistics
import subprocess
import sys
import time
from dataclasses import dataclass
from pathlib import Path

LOCAL = "local"


@dataclass(frozen=True)
class Tool:
    """The words before the two paths of each kind of command, and how the tool names the bucket."""

    make_bucket: list[str]
    tree: list[str]
    file_up: list[str]
    file_down: list[str]
    bucket: str
    # What follows a prefix, so that it means everything below.
    below: str = ""


def tool_named(name: str) -> Tool:
    cairn = os.environ.get("CAIRN_BIN", "cairn")
    return {
        "cairn": Tool([cairn, "mb"], [cairn, "sync"], [cairn, "put"], [cairn, "get"], "cairn://trees"),
        "s5cmd": Tool(["s5cmd", "mb"], ["s5cmd", "sync"], ["s5cmd", "cp"], ["s5cmd", "cp"], "s3://trees", "*"),
        "rclone": Tool(["rclone", "mkdir"], ["rclone", "sync"], ["rclone", "copyto"], ["rclone", "copyto"], "store:trees"),
        "mc": Tool(["mc", "mb"], ["mc", "mirror"], ["mc", "cp"], ["mc", "cp"], "store/trees"),
    }[name]


def settings(home: Path) -> dict[str, str]:
    """All that the tools get of an environment, so that none finds another store or key."""
    endpoint, access, secret = (os.environ.get(name, "") for name in ("ENDPOINT", "ACCESS", "SECRET"))
    remote = {"TYPE": "s3", "PROVIDER": "Minio", "ENDPOINT": endpoint, "ACCESS_KEY_ID": access, "SECRET_ACCESS_KEY": secret}
    return {
        "HOME": str(home),
        "PATH": os.environ["PATH"],
        "CAIRN_MASTERS": os.environ.get("CAIRN_MASTERS", ""),
        "CAIRN_ACCESS_KEY": access,
        "CAIRN_SECRET_KEY": secret,
        "S3_ENDPOINT_URL": endpoint,
        "AWS_ACCESS_KEY_ID": access,
        "AWS_SECRET_ACCESS_KEY": secret,
        "AWS_REGION": "us-east-1",
        "AWS_EC2_METADATA_DISABLED": "true",
        "MC_HOST_store": endpoint.replace("://", f"://{access}:{secret}@"),
    } | {f"RCLONE_CONFIG_STORE_{name}": value for name, value in remote.items()}


@dataclass(frozen=True)
class Run:
    """One tool on one system."""

    system: str
    tool: str
    folder: Path

    def seconds_of(self, command: list[str]) -> float:
        begun = time.perf_counter()
        ended = subprocess.run(command, env=settings(self.folder), capture_output=True, text=True, check=False)
        if ended.returncode != 0:
            sys.exit(f"{self.tool} on {self.system} failed: {ended.stderr.strip()[-1000:]}")
        return time.perf_counter() - begun

    def report(self, step: str, seconds: float) -> None:
        print(json.dumps({"system": self.system, "tool": self.tool, "step": step, "seconds": seconds}), flush=True)

    def step(self, step: str, command: list[str]) -> float:
        os.sync()
        seconds = self.seconds_of(command)
        self.report(step, seconds)
        return seconds

    def download(self, step: str, command: list[str], source: Path) -> None:
        """Only `cairn` syncs what it has fetched, so each download is also timed until that is on the disk."""
        got = self.folder / "got"
        seconds = self.step(step, [*command, f"{got}/" if source.is_dir() else str(got)])
        self.report(f"{step}, and `sync`", seconds + self.seconds_of(["sync", "--file-system", str(got)]))
        if subprocess.run(["diff", "--recursive", "--brief", source, got], stdout=sys.stderr, check=False).returncode != 0:
            sys.exit(f"{self.tool} on {self.system} brought back other files than {source} has. Give a tree without empty directories and links")
        if source.is_dir():
            shutil.rmtree(got)
        else:
            got.unlink()


def time_local_steps(run: Run, tree: Path, file: Path) -> None:
    """Hashes the tree on all cores, copies it, and writes the file to the disk past the page cache."""
    # Several batches for each core, because files differ in size.
    cores = len(os.sched_getaffinity(0))
    batch = sum(path.is_file() for path in tree.rglob("*")) // (2 * cores) + 1
    hashing = f'find "$0" -type f -print0 | xargs -0 -P {cores} -n {batch} b3sum --num-threads 1 --no-mmap > /dev/null'
    run.step("tree unchanged", ["sh", "-c", hashing, str(tree)])
    run.download("tree down", ["cp", "--recursive", "--reflink=never", f"{tree}/."], tree)
    run.download("1 GiB down", ["sh", "-c", 'dd if="$0" of="$1" bs=4M oflag=direct conv=fsync', str(file)], file)


def time_steps(run: Run, tree: Path, file: Path) -> None:
    # Every tool finds its sources in the page cache.
    for source in (file, *(path for path in tree.rglob("*") if path.is_file())):
        with source.open("rb") as opened:
            while opened.read(1 << 20):
                pass
    if run.tool == LOCAL:
        time_local_steps(run, tree, file)
        return
    tool = tool_named(run.tool)
    stored_tree, stored_file = f"{tool.bucket}/tree/", f"{tool.bucket}/file"
    run.seconds_of([*tool.make_bucket, tool.bucket])
    for step in ("tree up", "tree unchanged"):
        run.step(step, [*tool.tree, f"{tree}/", stored_tree])
    run.download("tree down", [*tool.tree, stored_tree + tool.below], tree)
    run.step("1 GiB up", [*tool.file_up, str(file), stored_file])
    run.download("1 GiB down", [*tool.file_down, stored_file], file)


def print_table(results: Path) -> None:
    times: dict[str, dict[str, list[float]]] = {}
    columns: dict[str, None] = {}
    lines = map(json.loads, results.read_text().splitlines())
    for line in sorted(lines, key=lambda line: line["tool"] == LOCAL):
        column = LOCAL if line["tool"] == LOCAL else f"{line['tool']} on {line['system']}"
        columns[column] = None
        times.setdefault(line["step"], {}).setdefault(column, []).append(line["seconds"])
    print(f"| seconds | {' | '.join(columns)} | first / fastest other | first / {LOCAL} |\n{'|---' * (len(columns) + 3)}|")
    for step, of_step in times.items():
        medians = {column: statistics.median(seconds) for column, seconds in of_step.items()}
        first, *others = (seconds for column, seconds in medians.items() if column != LOCAL)
        cells = " | ".join(f"{medians[column]:.2f}" if column in medians else "" for column in columns)
        to_local = f"{first / medians[LOCAL]:.2f}" if LOCAL in medians else ""
        print(f"| {step} | {cells} | {first / min(others):.2f} | {to_local} |")


def main() -> None:
    match sys.argv[1:]:
        case ["time", system, tool, tree, file, folder]:
            time_steps(Run(system, tool, Path(folder)), Path(tree), Path(file))
        case ["table", results]:
            print_table(Path(results))
        case _:
            sys.exit(__doc__)


if __name__ == "__main__":
    main()
