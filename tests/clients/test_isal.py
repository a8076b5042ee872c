"""The parity on the disks is what Intel's ISA-L computes from the formula in docs/formats.md."""

import ctypes
import random

import pytest
from conftest import SEED, Cluster, eventually


def parity(k, m, chunk):
    isal, length = ctypes.CDLL("libisal.so.2"), -(-len(chunk) // k)
    isal.gf_mul.restype = isal.gf_inv.restype = ctypes.c_ubyte
    factors = bytes(isal.gf_mul(i, isal.gf_inv(i ^ j)) for i in range(k, k + m) for j in range(k))
    tables = ctypes.create_string_buffer(32 * k * m)
    isal.ec_init_tables(k, m, factors, tables)
    bodies = [ctypes.create_string_buffer(chunk[j * length : (j + 1) * length], length) for j in range(k + m)]
    pointers = [ctypes.addressof(body) for body in bodies]
    isal.ec_encode_data(length, k, m, tables, (ctypes.c_void_p * k)(*pointers[:k]), (ctypes.c_void_p * m)(*pointers[k:]))
    return [body.raw for body in bodies[k:]]


@pytest.fixture(scope="module")
def machine(base):
    cluster = Cluster(base / "isal", "--nodes", "1", "--disks", "16", settings="disk-capacity = 134217728\nbackup-pause = 0")
    cluster.cli("mb", "isal")
    yield cluster
    cluster.close()


@pytest.mark.parametrize(("k", "m"), [(2, 2), (4, 2), (6, 3), (12, 4)])
def test_parity_is_that_of_isal(machine, k, m):
    machine.cli("admin", "code", "set", f"{k}+{m}")
    chunk = random.Random(f"{SEED} {k}").randbytes(1_000_003)
    machine.boto3().put_object(Bucket="isal", Key=str(k), Body=chunk)
    expected = parity(k, m, chunk)

    def is_stored():
        packs = [pack.read_bytes() for pack in machine.folder.glob("node-1/disk-*/packs/*.pack")]
        return all(any(body in pack for pack in packs) for body in expected)

    # A gateway that has not heard of the code yet writes the one before, which is converted.
    eventually(is_stored, 40)
