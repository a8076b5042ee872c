"""Load as applications make it, for scripts/bench: boto3 over TLS, which signs headers and sends a CRC after each body.

sdk_load.py ENDPOINT CA_FILE DATA_FOLDER WORK, with the key in AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY. WORK is 64M, 16M, 1M or 4K.
Prints a line of JSON after each phase, with the fields of `cairn bench`. Before the phase `cold`, which reads every object once, the
servers' files below DATA_FOLDER are dropped from the page cache. 16M has no such phase: it is for servers whose cache is too small anyway.
"""

import contextlib
import json
import os
import sys
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import boto3  # type: ignore[import-not-found]
from botocore.config import Config  # type: ignore[import-not-found]

# Bytes of an object, objects, and requests at a time.
WORK = {"64M": (64 << 20, 12, 4), "16M": (16 << 20, 256, 4), "1M": (1 << 20, 256, 16), "4K": (4096, 1500, 32)}
STRETCH_BYTES = 64 << 10


def body_of(noise: bytes, number: int) -> bytes:
    """Every stretch differs from those of all other bodies, so that nothing is deduplicated."""
    body = bytearray(noise)
    for at in range(0, len(body), STRETCH_BYTES):
        body[at : at + 8] = number.to_bytes(8, "little")
    return bytes(body)


def drop_from_page_cache(folder: Path) -> None:
    os.sync()
    for parent, _, names in os.walk(folder):
        for name in names:
            # Servers remove files meanwhile.
            with contextlib.suppress(FileNotFoundError), open(os.path.join(parent, name), "rb") as file:
                os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


def must_have_trailer(request: Any, **_: object) -> None:
    if "x-amz-trailer" not in request.headers:
        raise RuntimeError("this boto3 sends no trailing checksum")


def measure(phase: str, work: str, operation: Callable[[int], None]) -> None:
    size, count, at_once = WORK[work]

    def timed(number: int) -> float:
        begin = time.perf_counter()
        operation(number)
        return time.perf_counter() - begin

    begin = time.perf_counter()
    with ThreadPoolExecutor(at_once) as pool:
        seconds = sorted(pool.map(timed, range(count)))
    rate = count / (time.perf_counter() - begin)
    figures = {"ops_per_second": rate, "mib_per_second": rate * size / (1 << 20), "p99_ms": 1000 * seconds[(count - 1) * 99 // 100]}
    print(json.dumps({"type": "bench", "phase": phase, "operations": count, "errors": 0, **figures}), flush=True)


def main() -> None:
    endpoint, ca_file, folder, work = sys.argv[1:]
    size, _, at_once = WORK[work]
    config = Config(max_pool_connections=at_once, retries={"total_max_attempts": 1}, s3={"addressing_style": "path"})
    s3 = boto3.client("s3", endpoint_url=endpoint, verify=ca_file, region_name="us-east-1", config=config)
    s3.meta.events.register("before-send.s3.PutObject", must_have_trailer)
    bucket, noise = f"sdk-{work.lower()}", os.urandom(size)
    s3.create_bucket(Bucket=bucket)

    def put(number: int) -> None:
        s3.put_object(Bucket=bucket, Key=f"{number % 64}/{number}", Body=body_of(noise, number))

    def get(number: int) -> None:
        if s3.get_object(Bucket=bucket, Key=f"{number % 64}/{number}")["Body"].read() != body_of(noise, number):
            raise RuntimeError(f"object {number} came back as something else")

    measure("put", work, put)
    measure("get", work, get)
    if work != "16M":
        drop_from_page_cache(Path(folder))
        measure("cold", work, get)


if __name__ == "__main__":
    main()
