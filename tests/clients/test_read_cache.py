"""A gateway answers repeated downloads from memory, and nothing but its metrics and its speed shows that."""

import base64
import hashlib
import os
import random
import urllib.error

import pytest
from conftest import Cluster, converted
from iam_accounts import refusal

MIB = 1 << 20
CACHE_MIB = 16
# The read at which a file of more than 8 MiB enters.
POPULAR = 8
# Exit code of the command line.
CORRUPT = 9
HITS, MISSES = "cairn_read_cache_hit_bytes_total", "cairn_read_cache_miss_bytes_total"
CHUNKS_READ = "cairn_chunk_bytes_read_total"
SIZE, USED = "cairn_read_cache_size_bytes", "cairn_read_cache_used_bytes"


@pytest.fixture(scope="module", params=["", 'code = "auto"'], ids=["replicas", "stripes"])
def node(base, request):
    settings = f'backup-pause = 0\nread-cache-size = "{CACHE_MIB}M"\n{request.param}'
    cluster = Cluster(base / "read-cache", "--nodes", "1", "--disks", "6", settings=settings)
    cluster.cli("mb", "files")
    yield cluster
    cluster.close()


def read(s3, key, **more):
    return s3.get_object(Bucket="files", Key=key, **more)["Body"].read()


def cached(node, s3, key, body, reads=2):
    """After so many reads, all of a file comes from the cache. A full cache takes a small one at the second."""
    for _ in range(reads):
        assert read(s3, key) == body
    before = node.metric(HITS), node.metric(MISSES)
    assert read(s3, key) == body
    assert (node.metric(HITS), node.metric(MISSES)) == (before[0] + len(body), before[1])


@pytest.mark.parametrize("options", [{}, {"ServerSideEncryption": "AES256"}], ids=["plain", "encrypted"])
def test_a_repeated_read_and_its_ranges_reach_no_chunkserver(node, options):
    s3, body, dice = node.boto3(), os.urandom(2 * MIB) + b"text " * 400_001, random.Random(1)
    s3.put_object(Bucket="files", Key="hot", Body=body, **options)
    # A conversion reads from chunkservers too.
    converted(node)
    cached(node, s3, "hot", body)
    before = node.metric(MISSES), node.metric(CHUNKS_READ)
    for start in [0, 65_535, 65_536, len(body) - 1, *(dice.randrange(len(body)) for _ in range(20))]:
        last = start + dice.choice([0, 1, 65_536, 3 * MIB])
        assert read(s3, "hot", Range=f"bytes={start}-{last}") == body[start : last + 1]
    assert node.curl("-f", f"{node.api}/v1/objects/files/hot").stdout == body
    assert (node.metric(MISSES), node.metric(CHUNKS_READ)) == before


def test_a_cached_file_comes_with_the_digest_that_is_wanted(node):
    s3, body = node.boto3(), os.urandom(MIB - 1)
    s3.put_object(Bucket="files", Key="digest", Body=body)
    cached(node, s3, "digest", body)
    answer = node.curl("-fi", "-H", "Want-Content-Digest: sha-256=1", f"{node.api}/v1/objects/files/digest").stdout
    head, _, sent = answer.partition(b"\r\n\r\n")
    assert base64.b64encode(hashlib.sha256(body).digest()) in head
    assert sent == body


def test_the_first_read_after_a_write_comes_from_the_chunkservers(node):
    s3, body = node.boto3(), os.urandom(3 * MIB)
    s3.put_object(Bucket="files", Key="new", Body=body)
    misses = node.metric(MISSES)
    assert read(s3, "new") == body
    assert node.metric(MISSES) == misses + len(body)


def test_a_file_of_which_parts_are_cached_is_read_whole(node):
    s3, body = node.boto3(), os.urandom(3 * MIB + 1)
    s3.put_object(Bucket="files", Key="parts", Body=body)
    for start in 2 * list(range(100_000, len(body), 700_000)):
        assert read(s3, "parts", Range=f"bytes={start}-{start + 199_999}") == body[start : start + 200_000]
    hits = node.metric(HITS)
    assert read(s3, "parts", Range="bytes=140000-") == body[140_000:]
    assert hits < node.metric(HITS) < hits + 2 * MIB


@pytest.mark.parametrize("options", [{}, {"ServerSideEncryption": "AES256"}], ids=["plain", "encrypted"])
def test_repeated_ranges_hit_wherever_they_begin_and_end(node, options):
    """As a reader of Parquet asks: for a footer, and for columns."""
    s3, body = node.boto3(), os.urandom(2 * MIB) + os.urandom(MIB).hex().encode()
    s3.put_object(Bucket="files", Key="columns", Body=body, **options)
    ranges = [(len(body) - 8, len(body)), (1000, 900_000), (MIB + 1, MIB + 2), (3 * MIB - 7, 3 * MIB + 70_000)]
    for _ in range(3):
        misses = node.metric(MISSES)
        for start, end in ranges:
            assert read(s3, "columns", Range=f"bytes={start}-{end - 1}") == body[start:end]
    assert node.metric(MISSES) == misses


def test_names_and_rights_are_looked_up_for_every_read(node):
    s3, old, new = node.boto3(), os.urandom(MIB), os.urandom(MIB)
    s3.put_object(Bucket="files", Key="changing", Body=old)
    cached(node, s3, "changing", old)
    with pytest.raises(urllib.error.HTTPError, match="403"):
        node.urlopen(f"{node.s3}/files/changing")
    # The command line writes past the gateway.
    node.cli("put", "-", "cairn://files/changing", input=new, stdin=None)
    cached(node, s3, "changing", new)
    node.cli("rm", "cairn://files/changing")
    assert refusal(s3.get_object, Bucket="files", Key="changing") == "NoSuchKey"


def test_a_large_file_enters_when_it_is_popular(node):
    s3, body = node.boto3(), os.urandom(9 * MIB)
    s3.put_object(Bucket="files", Key="popular", Body=body)
    hits = node.metric(HITS)
    assert all(read(s3, "popular") == body for _ in range(POPULAR))
    assert node.metric(HITS) == hits
    cached(node, s3, "popular", body, reads=0)


def test_a_file_larger_than_the_cache_displaces_nothing(node):
    s3, hot, large = node.boto3(), os.urandom(MIB), os.urandom(3 * CACHE_MIB * MIB)
    s3.put_object(Bucket="files", Key="small", Body=hot)
    s3.put_object(Bucket="files", Key="large", Body=large)
    cached(node, s3, "small", hot)
    hits = node.metric(HITS)
    assert all(read(s3, "large") == large for _ in range(POPULAR + 1))
    assert node.metric(HITS) == hits
    misses = node.metric(MISSES)
    assert read(s3, "small") == hot
    assert node.metric(MISSES) == misses


def test_stalled_downloads_stay_right_while_groups_are_displaced_and_a_node_dies(base):
    settings = 'backup-pause = 0\nread-cache-size = "8M"\ncode = "auto"'
    cluster = Cluster(base / "displacing", "--nodes", "3", "--disks", "2", settings=settings)
    try:
        s3, bodies = cluster.boto3(), {key: os.urandom(7 * MIB) for key in "abc"}
        cluster.cli("mb", "files")
        for key, body in bodies.items():
            s3.put_object(Bucket="files", Key=key, Body=body)
        # The gateway may have known only its own node, and then the death of another would not matter.
        assert converted(cluster)["code"] == "4+2"
        cached(cluster, s3, "a", bodies["a"], reads=1)
        stalled = [s3.get_object(Bucket="files", Key="a")["Body"] for _ in range(4)]
        cluster._script("kill", "node-3")
        for key in "bc":
            assert all(read(s3, key) == bodies[key] for _ in range(2))
            hits = cluster.metric(HITS)
            assert read(s3, key) == bodies[key]
            assert cluster.metric(HITS) > hits
        assert all(download.read() == bodies["a"] for download in stalled)
    finally:
        cluster.close()


@pytest.mark.parametrize("offset", [100_000, 3 * MIB + 100_000], ids=["before the answer", "in its middle"])
def test_the_command_line_looks_past_the_cache_of_the_gateway_that_decrypts(base, offset):
    cluster = Cluster(base / "verified", "--nodes", "1", settings="backup-pause = 0")
    try:
        s3, body = cluster.boto3(), os.urandom(4 * MIB)
        cluster.cli("mb", "files")
        s3.put_object(Bucket="files", Key="secret", Body=body, ServerSideEncryption="AES256")
        cached(cluster, s3, "secret", body)
        address = "--endpoint", cluster.api, "cairn://files/secret"
        hits = cluster.metric(HITS)
        cluster.cli("verify", *address)
        url = f"{cluster.api}/v1/objects/files/secret"
        assert cluster.curl("-f", "-H", "Cache-Control: max-age=0, No-Cache", url).stdout == body
        assert cluster.metric(HITS) == hits
        for pack in cluster.folder.rglob("*.pack"):
            with pack.open("r+b") as file:
                file.seek(offset)
                file.write(b"damage")
        for verb in ["verify"], ["cat"], ["checksum", "-a", "sha256"]:
            assert cluster.cli(*verb, *address, check=False).returncode == CORRUPT, verb
        assert read(s3, "secret") == body
    finally:
        cluster.close()


@pytest.mark.parametrize("length", [MIB, 4 * MIB])
def test_a_plain_file_that_breaks_off_at_the_gateway_is_called_damaged(base, tmp_path, length):
    cluster = Cluster(base / "broken-off", "--nodes", "1", settings="backup-pause = 0")
    try:
        cluster.cli("mb", "files")
        cluster.boto3().put_object(Bucket="files", Key="plain", Body=os.urandom(length), ChecksumAlgorithm="SHA256")
        for pack in cluster.folder.rglob("*.pack"):
            with pack.open("r+b") as file:
                file.seek(length - 100_000)
                file.write(b"damage")
        got = cluster.cli("get", "--direct", "never", "--endpoint", cluster.api, "cairn://files/plain", tmp_path, check=False)
        assert got.returncode == CORRUPT, got.stderr
    finally:
        cluster.close()


def test_it_fills_up_to_its_size_and_the_process_grows_no_further(base):
    cluster = Cluster(base / "filling", "--nodes", "1", settings='backup-pause = 0\nread-cache-size = "8M"')
    try:
        s3, keys = cluster.boto3(), [str(number) for number in range(40)]
        cluster.cli("mb", "files")
        for key in keys:
            s3.put_object(Bucket="files", Key=key, Body=os.urandom(4 * MIB))
        assert (cluster.metric(SIZE), cluster.metric(USED)) == (8 * MIB, 0)
        read(s3, keys[0])
        assert 4 * MIB <= cluster.metric(USED) < 5 * MIB
        resident = cluster.metric("process_resident_memory_bytes")
        assert all(read(s3, key) == read(s3, key) for key in keys)
        cached(cluster, s3, keys[-1], read(s3, keys[-1]), reads=0)
        assert cluster.metric(USED) == 8 * MIB
        # 160 MiB have passed through it.
        assert cluster.metric("process_resident_memory_bytes") < resident + 80 * MIB
    finally:
        cluster.close()


def test_a_size_of_zero_turns_it_off(base):
    cluster = Cluster(base / "no-read-cache", "--nodes", "1", settings="read-cache-size = 0")
    try:
        s3, body = cluster.boto3(), os.urandom(MIB)
        cluster.cli("mb", "files")
        s3.put_object(Bucket="files", Key="k", Body=body)
        assert [read(s3, "k") for _ in range(3)] == 3 * [body]
        assert cluster.metric(CHUNKS_READ) >= 3 * MIB
        assert cluster.metric(HITS) == cluster.metric(MISSES) == cluster.metric(SIZE) == 0
    finally:
        cluster.close()
