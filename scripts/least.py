"""The minimum cost of a file of 64 MiB on this machine: CPU time of each pass over its bytes, and of a PUT and a GET that do nothing else.

Called by scripts/budget with the replica count and a directory. Only the servers' time counts, so the client's ends of its sockets are excluded.
"""

import hashlib
import os
import resource
import socket
import subprocess
import sys

PIECE, PIECES = 1 << 20, 64


def cpu_ms(who=resource.RUSAGE_SELF, kernel=True):
    usage = resource.getrusage(who)
    return (usage.ru_utime + (usage.ru_stime if kernel else 0)) * 1000


def passes(work, times=8):
    """CPU ms for 64 MiB, the mean of several passes after a warm-up pass: the first access to memory is expensive."""
    work()
    before = cpu_ms()
    for _ in range(times):
        work()
    return (cpu_ms() - before) / times


def sockets():
    """CPU ms to send 64 MiB through loopback, and to receive them."""
    listener = socket.create_server(("127.0.0.1", 0))
    child = os.fork()
    if child == 0:
        connection, piece = listener.accept()[0], bytearray(PIECE)
        while connection.recv_into(piece):
            pass
        os._exit(0)
    children = cpu_ms(resource.RUSAGE_CHILDREN)
    connection, piece = socket.create_connection(listener.getsockname()), os.urandom(PIECE)
    before = cpu_ms()
    for _ in range(8 * PIECES):
        connection.sendall(piece)
    sent = (cpu_ms() - before) / 8
    connection.close()
    os.waitpid(child, 0)
    return sent, (cpu_ms(resource.RUSAGE_CHILDREN) - children) / 8


def blake3(path, times=8):
    """By `b3sum`, of which only the time outside of the kernel counts."""
    before = cpu_ms(resource.RUSAGE_CHILDREN, kernel=False)
    for _ in range(times):
        subprocess.run(["b3sum", "--num-threads", "1", "--no-mmap", path], check=True, stdout=subprocess.DEVNULL)
    return (cpu_ms(resource.RUSAGE_CHILDREN, kernel=False) - before) / times


def main():
    copies, path = int(sys.argv[1]), os.path.join(sys.argv[2], "least")
    pieces = [os.urandom(PIECE) for _ in range(PIECES)]
    file = os.open(path, os.O_RDWR | os.O_CREAT)
    into = bytearray(PIECE)
    sent, received = sockets()
    # With 4+2 on three nodes a third of the fragments are on the gateway's node. A writer hashes the chunk and its parity.
    rows = [  # what, CPU ms, how often in a PUT and in a GET, and the same with 4+2
        ("receive from a socket", received, copies, 0, 2, 0.5),
        ("send to a socket", sent, copies - 1, 1, 1, 1.5),
        ("MD5, for the ETag", passes(lambda: [digest.update(piece) for digest in [hashlib.md5()] for piece in pieces]), 1, 0, 1, 0),
        ("write into the page cache", passes(lambda: [os.pwrite(file, piece, at * PIECE) for at, piece in enumerate(pieces)]), copies, 0, 1.5, 0),
        ("read from the page cache", passes(lambda: [os.preadv(file, [into], at * PIECE) for at in range(PIECES)]), 0, 1, 0, 1),
        ("BLAKE3", blake3(path), copies, 1, 2.5, 1),
    ]
    os.close(file)
    os.unlink(path)
    print("\n| pass over 64 MiB | CPU ms | times in a PUT | in a GET | in a PUT, 4+2 | in a GET, 4+2 |\n|---|---|---|---|---|---|")
    for what, ms, *times in rows:
        print(f"| {what} | {ms:.1f} | " + " | ".join(str(count or "") for count in times) + " |")
    print("| together | | " + " | ".join(f"{sum(row[1] * row[column] for row in rows):.0f} ms" for column in range(2, 6)) + " |")


main()
