"""The command line on the file systems of laptops. tests/laptops/check runs this with the programs for other systems."""

import json
import os
import subprocess

import pytest
from laptop import PROGRAM

IS_WINDOWS = os.environ.get("CAIRN_LAPTOP_SYSTEM") == "windows"
COMMAND = os.environ.get("CAIRN_LAPTOP_COMMAND", str(PROGRAM)).split()


@pytest.fixture
def cairn(cluster, tmp_path):
    """Runs the command line after a login, in a directory."""
    home = tmp_path / "home"
    home.mkdir()
    environment = {name: value for name, value in os.environ.items() if name.startswith(("PATH", "WINE"))}
    environment |= {"HOME": str(home), "XDG_CONFIG_HOME": f"Z:{home}" if IS_WINDOWS else str(home), "LANG": "C.UTF-8"}

    def run(*arguments, code=0, stdin=b"", cwd=tmp_path):
        done = subprocess.run([*COMMAND, *arguments], env=environment, cwd=cwd, input=stdin, capture_output=True, check=False, timeout=300)
        assert done.returncode == code, f"cairn {arguments}: {done.stderr.decode()}"
        return done

    run("login", cluster.api, *(["--ca-file", cluster.ca] if cluster.ca else []), stdin=f"{cluster.access}\r\n{cluster.secret}\r\n".encode())
    return run


@pytest.fixture
def folding(tmp_path):
    """A directory in which upper and lower case are the same."""
    folder, image = tmp_path / "stick", tmp_path / "image"
    folder.mkdir()
    if IS_WINDOWS:
        yield folder
        return
    image.write_bytes(bytes(16 << 20))
    subprocess.run(["/usr/sbin/mkfs.exfat", image], check=True, capture_output=True)
    subprocess.run(["mount", "-t", "exfat-fuse", "-o", "loop", image, folder], check=True, capture_output=True)
    yield folder
    subprocess.run(["umount", folder], check=True)


def files_in(folder):
    return {str(path.relative_to(folder)): path.read_bytes() for path in folder.rglob("*") if path.is_file()}


def store(cluster, bucket, *keys):
    for key in keys:
        cluster.boto3().put_object(Bucket=bucket, Key=key, Body=key.encode())


@pytest.mark.parametrize("encrypt", ["false", "true"])
def test_a_tree_goes_up_and_down_and_is_then_the_same(cairn, cluster, bucket, tmp_path, encrypt):
    cairn("bucket", "set", bucket, "--encrypt", encrypt)
    files = {"none": b"", "a b/日本/é.txt": b"line\r\nline\n\x1a", "a b/large": os.urandom(5 << 20)}
    for name, data in files.items():
        (tmp_path / "up" / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / "up" / name).write_bytes(data)
    cairn("put", "-r", "up\\" if IS_WINDOWS else "up/", f"cairn://{bucket}/")
    assert {name: cluster.boto3().get_object(Bucket=bucket, Key=name)["Body"].read() for name in files} == files
    cairn("--direct", "never", "sync", f"cairn://{bucket}", "down")
    assert files_in(tmp_path / "down") == files
    for sides in [("up", f"cairn://{bucket}"), (f"cairn://{bucket}", "down")]:
        assert json.loads(cairn("--json", "sync", "--delete", *sides).stdout.splitlines()[-1])["done"] == 0
    cairn("verify", "-r", bucket, "down")
    cairn("pipe", f"cairn://{bucket}/piped", stdin=files["a b/large"])
    assert cairn("cat", f"{bucket}/piped").stdout == files["a b/large"]
    cairn("get", f"cairn://{bucket}/piped", "down/none")
    assert (tmp_path / "down/none").read_bytes() == files["a b/large"]
    cairn("admin", "status")


def test_no_file_replaces_one_whose_name_differs_in_case(cairn, cluster, bucket, folding):
    store(cluster, bucket, "Docs/a", "README", "docs/a", "readme", "Ä", "ä")
    for verb in (["get", "-r"], ["sync"], ["sync", "--delete"]):
        told = cairn(*verb, f"cairn://{bucket}", folding.name, code=8).stderr
        assert told.count(b"differs in case") == 3, told
        found = files_in(folding)
        assert len(found) == 3 and all(data == name.encode() for name, data in found.items()), found


def test_sync_follows_a_rename_that_changes_only_the_case(cairn, cluster, bucket, folding):
    for keys in (["Docs/a", "README"], ["docs/a", "readme"]):
        store(cluster, bucket, *[f"{keys[1]}.d/{key}" for key in keys])
        cairn("sync", "--delete", f"cairn://{bucket}/{keys[1]}.d", folding.name)
        assert sorted(files_in(folding)) == keys


def test_names_that_windows_reserves_are_refused_there_and_never_lost(cairn, cluster, bucket, tmp_path):
    keys = ["..\\outside", "C:drive", "fine", "fine:stream", "fine.", "nul.txt", "what?"]
    store(cluster, bucket, *keys)
    cairn("sync", f"cairn://{bucket}", "down", code=8 if IS_WINDOWS else 0)
    assert files_in(tmp_path / "down") == {key: key.encode() for key in (["fine"] if IS_WINDOWS else keys)}
    assert not (tmp_path / "outside").exists()
    cairn("sync", "--delete", "down", f"cairn://{bucket}")
    assert cluster.boto3().list_objects_v2(Bucket=bucket)["KeyCount"] == len(keys)
