"""The command line as cp, rsync and find have taught people to use it."""

import json
import os
import subprocess
import threading
import time


def summary(done):
    return json.loads(done.stdout.splitlines()[-1])


def test_a_change_of_mode_or_time_alone_is_synced_both_ways(cluster, bucket, tmp_path):
    source, copy, there = tmp_path / "source", tmp_path / "copy", f"cairn://{bucket}/"
    source.mkdir()
    for name in ("key", "run.sh", "index.html"):
        (source / name).write_text(name)
        (source / name).chmod(0o644)
    cluster.cli("sync", source, there)
    cluster.cli("sync", there, copy)
    for file in copy.iterdir():
        file.chmod(0o644)
    (source / "key").chmod(0o600)
    (source / "run.sh").chmod(0o755)
    os.utime(source / "index.html", (1e9, 1e9))
    assert summary(cluster.cli("--json", "sync", "-n", source, there))["done"] == 3
    for changed in (3, 0):
        assert summary(cluster.cli("--json", "sync", source, there))["done"] == changed
        assert summary(cluster.cli("--json", "sync", there, copy))["done"] == changed
    assert (copy / "key").stat().st_mode & 0o777 == 0o600
    assert (copy / "run.sh").stat().st_mode & 0o700 == 0o700
    assert (copy / "index.html").stat().st_mtime == 1e9
    assert cluster.boto3().head_object(Bucket=bucket, Key="index.html")["ContentType"] == "text/html"


def test_an_empty_directory_replaces_a_file_and_a_full_directory(cluster, bucket, tmp_path):
    (tmp_path / "full").mkdir()
    for name in ("file", "full/last"):
        (tmp_path / name).write_text(name)
    for key in ("file/", "full/", "other"):
        cluster.boto3().put_object(Bucket=bucket, Key=key)
    cluster.cli("sync", "--delete", f"cairn://{bucket}/", tmp_path)
    assert {path.name: path.is_dir() for path in tmp_path.rglob("*")} == {"file": True, "full": True, "other": False}


def test_rm_takes_the_selections_of_find_and_spares_the_history_of_the_rest(cluster, bucket):
    s3 = cluster.boto3()
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    for key, size in [("db/large", 100), ("db/small", 1), ("db/small", 2)]:
        s3.put_object(Bucket=bucket, Key=key, Body=bytes(size))
    assert summary(cluster.cli("--json", "rm", "-r", f"{bucket}/db", "--older", "1h"))["done"] == 0
    assert summary(cluster.cli("--json", "rm", f"{bucket}/db/small", "--larger", "50"))["done"] == 0
    assert b"is read as 3600 seconds" in cluster.cli("find", bucket, "--newer", "3600").stderr
    cluster.cli("rm", "-r", "--now", f"{bucket}/db", "--larger", "50", "--newer", "1h")
    assert [version["Key"] for version in s3.list_object_versions(Bucket=bucket)["Versions"]] == ["db/small"] * 2


def test_pipes_are_stored_also_in_a_bucket_that_encrypts(cluster, bucket, tmp_path):
    data, pipe = os.urandom(3_000_000), tmp_path / "dump.sql"
    os.mkfifo(pipe)
    for encryption in (None, "AES256"):
        writer = threading.Thread(target=pipe.write_bytes, args=[data], daemon=True)
        writer.start()
        cluster.cli("put", pipe, f"cairn://{bucket}/")
        stored = cluster.boto3().get_object(Bucket=bucket, Key="dump.sql")
        assert (stored["Body"].read(), stored.get("ServerSideEncryption")) == (data, encryption)
        cluster.cli("bucket", "set", bucket, "--encrypt", "true")


def test_a_stream_whose_source_fails_stores_nothing_through_a_gateway(cluster, bucket, tmp_path):
    cluster.cli("bucket", "set", bucket, "--encrypt", "true")
    # Reading a directory fails.
    unreadable = os.open(tmp_path, os.O_RDONLY)
    assert cluster.cli("put", "-", f"cairn://{bucket}/a", stdin=unreadable, check=False).returncode == 1
    os.close(unreadable)
    assert cluster.boto3().list_objects_v2(Bucket=bucket)["KeyCount"] == 0


def test_a_log_that_grows_is_stored_as_far_as_it_went(cluster, bucket, tmp_path):
    log, ended = tmp_path / "access.log", threading.Event()
    log.write_bytes(os.urandom(2 << 20))

    def append():
        with log.open("ab", buffering=0) as file:
            while not ended.is_set():
                file.write(b"line\n")
                time.sleep(0.005)

    writer = threading.Thread(target=append)
    writer.start()
    try:
        done = cluster.cli("put", "--limit-rate", "2M", log, f"cairn://{bucket}/")
    finally:
        ended.set()
        writer.join()
    stored = cluster.cli("cat", f"{bucket}/access.log").stdout
    assert b"grows" in done.stderr
    assert len(stored) >= 2 << 20
    assert log.read_bytes().startswith(stored)


def test_presign_learns_where_s3_is_and_names_the_download(cluster, bucket):
    cluster.cli("pipe", f"cairn://{bucket}/7f3a", stdin=subprocess.DEVNULL)
    url = cluster.cli("presign", f"{bucket}/7f3a", "--filename", "é.pdf", "--region", cluster.region).stdout.decode().strip()
    with cluster.urlopen(url) as answer:
        assert answer.headers["content-disposition"] == "attachment; filename=\"_.pdf\"; filename*=UTF-8''%C3%A9%2Epdf"
