"""Where the time of a PUT of 4 KiB goes while its client waits, by the times of the servers' system calls.

Called by scripts/budget with a directory and the last line of `scripts/cluster up`, whose first node is the leader and has the endpoint.
"""

import json
import os
import statistics
import subprocess
import sys
import time

SIZE = 4096
EVENTS = ["enter_recvfrom", "exit_recvfrom", "enter_pwrite64", "enter_fdatasync", "exit_fdatasync", "enter_writev"]
# Each ends where the next begins.
STEPS = [
    "reading, checking and hashing the request; waking the log's thread",
    "writing the log",
    "the leader's fdatasync",
    "waiting longer for the first follower's",
    "counting the majority, applying the command, answering",
    "the client, and the sockets to it",
]


def record(folder, fields):
    """Of each call: its time in ms, process, thread, name, and first argument or result. Also the median that the client saw."""
    environment = dict(os.environ, CAIRN_ACCESS_KEY=fields["access"], CAIRN_SECRET_KEY=fields["secret"])
    command = [os.environ["CAIRN_BIN"], "--json", "bench", "bench", "--s3-endpoint", fields["endpoint"], "--size", str(SIZE), "-c", "1", "--phases", "put"]
    untraced = json.loads(subprocess.check_output(command, env=environment, text=True).splitlines()[0])["p50_ms"]
    file = f"{folder}/waiting.data"
    with subprocess.Popen(command, env=environment, stdout=subprocess.DEVNULL):
        time.sleep(1)
        events = ",".join(f"syscalls:sys_{event}" for event in EVENTS)
        subprocess.run(["perf", "record", "-q", "-e", events, "-p", fields["pids"], "-o", file, "--", "sleep", "2"], check=True, stderr=subprocess.DEVNULL)
    calls = []
    for line in subprocess.check_output(["perf", "script", "-i", file, "-F", "pid,tid,time,event,trace"], stderr=subprocess.DEVNULL, text=True).splitlines():
        ids, seconds, event, *rest = line.replace(",", "").split()
        number = next((int(word, 16) for word in rest if word.startswith("0x")), 0)
        calls.append((float(seconds[:-1]) * 1000, *ids.split("/"), event.removeprefix("syscalls:sys_")[:-1], number))
    return calls, untraced


def puts(calls, leader, followers):
    """For each PUT the times at which its steps begin, and that at which the last one ends."""
    sockets, marks, client, followed, has_entry = {}, [], None, None, set()
    for at, process, thread, event, number in calls:
        is_body = event == "exit_recvfrom" and SIZE <= number < 1 << 63
        if event == "enter_recvfrom":
            sockets[thread] = number
        elif process != leader:
            if is_body:
                has_entry.add(process)
            elif event == "exit_fdatasync" and process in has_entry:
                followed = followed or at
        elif is_body:
            if len(marks) == len(STEPS):
                yield [*marks, at]
            marks, client, followed, has_entry = [at], sockets.get(thread), None, set()
        elif (len(marks), event) in ((1, "enter_pwrite64"), (2, "enter_fdatasync"), (3, "exit_fdatasync")):
            marks.append(at)
        elif (len(marks), event, number) == (4, "enter_writev", client) and (followed or not followers):
            marks += [max(marks[-1], followed or 0), at]


def main():
    fields = dict(field.split("=", 1) for field in sys.argv[2].split())
    leader, *followers = fields["pids"].split(",")
    calls, untraced = record(sys.argv[1], fields)
    found = list(puts(calls, leader, followers))
    if len(found) < 50:
        sys.exit(f"only {len(found)} PUTs were found in the trace: the machine is too busy, or the first node does not lead")
    print(f"{len(found)} PUTs, medians\n\n| step | ms |\n|---|---|")
    for number, step in enumerate(STEPS):
        print(f"| {step} | {statistics.median(marks[number + 1] - marks[number] for marks in found):.2f} |")
    print(f"| the whole | {statistics.median(marks[-1] - marks[0] for marks in found):.2f} |")
    print(f"| the whole without tracing, as the client sees it | {untraced:.2f} |")


main()
