"""Clients that ask for a file or a listing and read none of it cost a gateway little memory."""

import contextlib
import os
import socket
import time
import urllib.parse

from conftest import Cluster

MIB = 1 << 20
READERS = 200
LARGE_OF_ONE_ADDRESS = 48
REQUESTS_OF_ONE_KEY = 768


def stall(readers, url, source="127.0.0.1"):
    """Asks, and reads only the status. The connection stays open until `readers` is left."""
    url, reader = urllib.parse.urlparse(url), readers.enter_context(socket.socket())
    reader.settimeout(60)
    reader.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
    reader.bind((source, 0))
    reader.connect((url.hostname, url.port))
    reader.sendall(f"GET {url.path}?{url.query} HTTP/1.1\r\nHost: {url.netloc}\r\n\r\n".encode())
    return int(reader.recv(12).removeprefix(b"HTTP/1.1 "))


def test_a_gateway_without_replicas_does_not_hold_the_file_for_each(base):
    roles = "--masters", "1", "--chunkservers", "1", "--gateways", "1", "--replicas", "1"
    cluster = Cluster(base / "stalled", *roles, settings="read-cache-size = 0")
    try:
        # Few enough chunks for a reader that is alone to ask for all at once.
        s3, body = cluster.boto3(), os.urandom(10 * MIB)
        cluster.cli("mb", "files")
        s3.put_object(Bucket="files", Key="k", Body=body)
        url = s3.generate_presigned_url("get_object", Params={"Bucket": "files", "Key": "k"})
        before = cluster.metric("process_resident_memory_bytes")
        with contextlib.ExitStack() as readers:
            assert all(stall(readers, url) == 200 for _ in range(READERS))
            assert s3.get_object(Bucket="files", Key="k")["Body"].read() == body
            assert cluster.metric("process_resident_memory_bytes") - before < 2.5 * MIB * READERS
    finally:
        cluster.close()


def test_large_listings_that_nobody_reads_are_few(base):
    cluster = Cluster(base / "stalled-listings", "--nodes", "1")
    try:
        s3, large = cluster.boto3(), {"Bucket": "files", "EncodingType": "url"}
        cluster.cli("mb", "files")
        # Each takes 3,000 bytes of the answer.
        for number in range(300):
            s3.put_object(Bucket="files", Key=f"{number}{'é' * 500}")
        url = s3.generate_presigned_url("list_objects_v2", Params=large)
        with contextlib.ExitStack() as readers:
            statuses = [stall(readers, url) for _ in range(LARGE_OF_ONE_ADDRESS + 2)]
            assert statuses == LARGE_OF_ONE_ADDRESS * [200] + 2 * [503]
            assert s3.list_objects_v2(Bucket="files", MaxKeys=50)["KeyCount"] == 50
        until = time.monotonic() + 30
        with contextlib.ExitStack() as readers:
            while stall(readers, url) != 200:
                assert time.monotonic() < until, "the places of closed connections are not free"
                time.sleep(0.2)
        # One that is read gives its place back too.
        assert all(len(cluster.urlopen(url).read()) > 900_000 for _ in range(LARGE_OF_ONE_ADDRESS + 2))
    finally:
        cluster.close()


def test_unread_listings_count_against_their_key_from_any_address(base):
    cluster = Cluster(base / "stalled-key", "--nodes", "1")
    try:
        s3 = cluster.boto3()
        cluster.cli("mb", "files")
        # Too much for a socket's buffer, and not yet a large answer.
        for number in range(160):
            s3.put_object(Bucket="files", Key=f"{number}{'é' * 500}")
        url = s3.generate_presigned_url("list_objects_v2", Params={"Bucket": "files", "EncodingType": "url"})
        with contextlib.ExitStack() as readers:
            statuses = [stall(readers, url, f"127.0.0.{2 + number % 2}") for number in range(REQUESTS_OF_ONE_KEY + 2)]
        assert statuses == REQUESTS_OF_ONE_KEY * [200] + 2 * [503]
    finally:
        cluster.close()
