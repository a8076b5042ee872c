"""`cairn sync` beside rsync, on seeded trees that change. docs/cli.md lists where they differ; only that is not compared."""

import os
import random
import shutil
import subprocess

import pytest
from conftest import ODD_NAMES, SEED
from laptop import Laptop

NAMES = [*ODD_NAMES, *["a", "b", "cache", "secrets", "x.tmp", "y.log"] * 4]
PATTERNS = ["*.tmp", "cache/", "/secrets", "/a/b", "?.log", "/a/**/b", "[ab]"]
ROUNDS = 4


def change(root, dice, targets):
    """Makes, removes and changes entries. A file may take the name of a directory, and the reverse."""
    for _ in range(25):
        entries = sorted(root.rglob("*"))
        folders = [root, *(path for path in entries if path.is_dir() and not path.is_symlink() and len(path.relative_to(root).parts) < 3)]
        files = [path for path in entries if path.is_file() and not path.is_symlink()]
        kind = dice.choice(["file", "file", "file", "folder", "folder", "link", "remove", "mode", "time", "bytes"])
        if kind in ("mode", "time", "bytes"):
            for path in dice.sample(files, min(len(files), 1)):
                alter(path, kind, dice)
            continue
        is_replaced = entries and (kind == "remove" or dice.random() < 0.15)
        path = dice.choice(entries) if is_replaced else dice.choice(folders) / dice.choice(NAMES)
        remove(path)
        if kind == "file":
            path.write_bytes(dice.randbytes(dice.choice([0, 1, 100, 20_000, 1_200_000])))
            alter(path, "time", dice)
        elif kind == "folder":
            path.mkdir()
        elif kind == "link":
            path.symlink_to(dice.choice(targets))


def remove(path):
    if path.is_dir() and not path.is_symlink():
        shutil.rmtree(path)
    path.unlink(missing_ok=True)


def alter(path, kind, dice):
    before = path.stat()
    if kind == "mode":
        path.chmod(dice.choice([0o600, 0o640, 0o644, 0o755]))
    elif kind == "time":
        os.utime(path, (0, dice.randrange(10**8, 10**9, 10)))
    else:
        path.write_bytes(dice.randbytes(before.st_size))
        os.utime(path, ns=(before.st_atime_ns, before.st_mtime_ns))


def described(root, modes):
    """Each file with its time, mode and bytes; and the directories."""
    files, folders = {}, set()
    for path in root.rglob("*"):
        assert not path.is_symlink(), path
        name, status = str(path.relative_to(root)), path.stat()
        if path.is_dir():
            folders.add(name)
        else:
            files[name] = int(status.st_mtime), modes and oct(status.st_mode), hash(path.read_bytes())
    return files, folders


def assert_alike(ours, theirs, modes, leaves_out):
    (our_files, our_folders), (their_files, their_folders) = described(ours, modes), described(theirs, modes)
    assert our_files == their_files
    assert our_folders <= their_folders if leaves_out else our_folders == their_folders


def rsync(source, destination, *options):
    subprocess.run(["rsync", "-rpt", "--checksum", "--delete", "--force", *options, f"{source}/", destination], check=True, capture_output=True)


@pytest.mark.parametrize("direct", ["always", "never"])
@pytest.mark.parametrize("number", range(6))
def test_sync_makes_the_trees_that_rsync_makes(cluster, bucket, tmp_path, number, direct):
    dice, there = random.Random(f"{SEED} {number} {direct}"), f"cairn://{bucket}/tree"
    laptop = Laptop(tmp_path, cluster.api)
    laptop.log_in(cluster)
    source, outside, stored, ours, theirs = (tmp_path / name for name in ["source", "outside", "stored", "ours", "theirs"])
    for folder in (source, outside, ours, theirs):
        folder.mkdir()
    for file in (source / "first", outside / "target"):
        file.write_text(file.name)
    links = "skip" if number % 3 == 2 else "follow"
    up, down = ([f"--exclude={pattern}" for pattern in dice.sample(PATTERNS, number % 3)] for _ in range(2))
    sync = ("--direct", direct, "sync", "--delete", "--yes")

    for turn in range(ROUNDS):
        change(source, dice, [outside, outside / "target"])
        laptop.run(*sync, source, there, "--links", links, *up)
        rsync(source, stored, "--copy-links" if links == "follow" else "--no-links", *up)
        for path in source.rglob("*") if links == "skip" else []:
            if path.is_symlink():
                remove(stored / path.relative_to(source))
        laptop.run(*sync, there, tmp_path / f"fresh-{turn}")
        assert_alike(tmp_path / f"fresh-{turn}", stored, modes=True, leaves_out=bool(up))

        # What only the destination has goes, unless a filter protects it.
        for mirror in (ours, theirs):
            for name in ("local.tmp", "l.log", "local"):
                (mirror / name).write_text(name)
                os.utime(mirror / name, (0, 10**9))
        laptop.run(*sync, there, ours, *down)
        rsync(stored, theirs, *down)
        assert_alike(ours, theirs, modes=False, leaves_out=bool(down))
