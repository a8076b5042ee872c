"""Clients that ask for a file and read none of it cost a gateway little memory."""

import contextlib
import os
import socket
import urllib.parse

from conftest import Cluster

MIB = 1 << 20
READERS = 200


def test_a_gateway_without_replicas_does_not_hold_the_file_for_each(base):
    roles = "--masters", "1", "--chunkservers", "1", "--gateways", "1", "--replicas", "1"
    cluster = Cluster(base / "stalled", *roles, settings="read-cache-size = 0")
    try:
        # Few enough chunks for a reader that is alone to ask for all at once.
        s3, body = cluster.boto3(), os.urandom(10 * MIB)
        cluster.cli("mb", "files")
        s3.put_object(Bucket="files", Key="k", Body=body)
        url = urllib.parse.urlparse(s3.generate_presigned_url("get_object", Params={"Bucket": "files", "Key": "k"}))
        before = cluster.metric("process_resident_memory_bytes")
        with contextlib.ExitStack() as readers:
            for _ in range(READERS):
                reader = readers.enter_context(socket.socket())
                reader.settimeout(60)
                reader.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
                reader.connect((url.hostname, url.port))
                reader.sendall(f"GET {url.path}?{url.query} HTTP/1.1\r\nHost: {url.netloc}\r\n\r\n".encode())
                assert reader.recv(12) == b"HTTP/1.1 200"
            assert s3.get_object(Bucket="files", Key="k")["Body"].read() == body
            assert cluster.metric("process_resident_memory_bytes") - before < 2.5 * MIB * READERS
    finally:
        cluster.close()
