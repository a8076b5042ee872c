"""The measurements of scripts/growth, which runs this: WHAT DIR NODES PLOT STEP..."""

import concurrent.futures
import copy
import http.client
import json
import os
import statistics
import subprocess
import sys
import time

TICK_MS = 1000 / os.sysconf("SC_CLK_TCK")


class Cluster:
    """Servers of `scripts/cluster`, and one connection to their HTTP API."""

    def __init__(self, folder, nodes, settings: str = ""):
        self.folder = folder
        if settings:
            os.makedirs(folder)
            with open(os.path.join(folder, "config.toml"), "w") as file:
                file.write(settings + "\n")
        command = ["scripts/cluster", "up", folder, "--nodes", str(nodes), "--replicas", str(min(nodes, 3))]
        last = subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True).stdout.splitlines()[-1]
        self.fields = dict(field.split("=", 1) for field in last.split())
        self.pids = self.fields["pids"].split(",")
        self.access = {"Authorization": f"Bearer {self.fields['access']}.{self.fields['secret']}"}
        self.connect()

    def connect(self):
        self.connection = http.client.HTTPConnection(self.fields["api"].split("//")[1], timeout=600, blocksize=1 << 20)

    def wipe(self):
        subprocess.run(["scripts/cluster", "down", self.folder, "--wipe"], check=True, stdout=subprocess.DEVNULL)

    def listed(self):
        """The fields of `scripts/cluster ps`, node by node."""
        listed = subprocess.run(["scripts/cluster", "ps", self.folder], check=True, stdout=subprocess.PIPE, text=True).stdout
        return [line.split() for line in listed.splitlines()]

    def endpoints(self):
        """Where each node speaks S3."""
        return [field[3:] for node in self.listed() for field in node if field.startswith("s3=")]

    def restart(self):
        """Seconds from the start of the first node, whose process was killed, until it serves."""
        name = self.listed()[0][0]
        subprocess.run(["scripts/cluster", "kill", self.folder, name], check=True, stdout=subprocess.DEVNULL)
        begin = time.perf_counter()
        subprocess.run(["scripts/cluster", "start", self.folder, name], check=True, stdout=subprocess.DEVNULL)
        took = time.perf_counter() - begin
        self.pids = [node[1] for node in self.listed()]
        self.connection.close()
        return took

    def ask(self, method, path, body=None, sink=None):
        """One request, which has to succeed. Returns the body, or gives it piece by piece to `sink`."""
        headers = dict(self.access)
        if isinstance(body, dict):
            body = json.dumps(body)
        elif isinstance(body, Body):
            headers["Content-Length"] = str(body.left)
        self.connection.request(method, "/v1/" + path, body, headers)
        answer = self.connection.getresponse()
        if answer.status >= 300:
            sys.exit(f"{method} {path}: {answer.status} {answer.read().decode(errors='replace')}")
        if sink is None:
            return answer.read()
        while piece := answer.read(1 << 20):
            sink(piece)

    def cpu_ms(self, pids=None):
        """CPU time of all servers so far, or of these."""
        def of(pid):
            with open(f"/proc/{pid}/stat") as file:
                return sum(map(int, file.read().rsplit(")", 1)[1].split()[11:13]))
        return sum(map(of, pids or self.pids)) * TICK_MS

    def settle(self):
        """Waits, a minute at most, until databases have sorted what was written: that is paid once, and not by what comes next."""
        for _ in range(30):
            before = self.cpu_ms()
            time.sleep(2)
            if self.cpu_ms() - before < 200 * len(self.pids):
                return

    def cli(self, *arguments):
        """What a command prints, which has to succeed."""
        return subprocess.run(["scripts/cluster", "cli", self.folder, *arguments], check=True, stdout=subprocess.PIPE, text=True).stdout

    def disk_mib(self):
        """What the data directories take, without the space that packs have allocated in advance."""
        return int(subprocess.check_output(["du", "-sm", "--exclude=disk-*", self.folder]).split()[0])

    def memory_mib(self, field="VmRSS"):
        """Memory of all servers: now, or their peaks (`VmHWM`)."""
        def of(pid):
            with open(f"/proc/{pid}/status") as file:
                return next(int(row.split()[1]) for row in file if row.startswith(field))
        return sum(map(of, self.pids)) / 1024

    def forget_peaks(self):
        """proc(5): 5 resets the peak."""
        for pid in self.pids:
            with open(f"/proc/{pid}/clear_refs", "w") as file:
                file.write("5")

    def bench(self, endpoints, clients, phases, size="4K"):
        """`cairn bench` at all of these endpoints together: for each phase operations/s, the worst p99 in ms, CPU ms an operation, and what
        of that the first server took."""
        environment = dict(os.environ, CAIRN_ACCESS_KEY=self.fields["access"], CAIRN_SECRET_KEY=self.fields["secret"])
        each = str(max(1, clients // len(endpoints)))
        command = [os.environ["CAIRN_BIN"], "--json", "bench", "bench", "--size", size, "-c", each, "--ramp", "0s", "--phases", ",".join(phases), "--s3-endpoint"]
        running = [subprocess.Popen([*command, endpoint], env=environment, stdout=subprocess.PIPE, text=True) for endpoint in endpoints]
        def cpu():
            return self.cpu_ms(), self.cpu_ms(self.pids[:1])
        figures, before = {}, cpu()
        for phase in phases:
            lines = [json.loads(process.stdout.readline()) for process in running]
            now = cpu()
            if errors := sum(line["errors"] for line in lines):
                print(f"{errors} errors in {phase}", file=sys.stderr)
            operations = sum(line["operations"] for line in lines)
            figures[phase] = (sum(line["ops_per_second"] for line in lines), max(line["p99_ms"] for line in lines),
                              *((after - ago) / operations for after, ago in zip(now, before)))
            before = now
        for process in running:
            process.communicate()
        return figures


class Body:
    """Unique bytes, generated on demand so that they take no memory."""

    def __init__(self, length):
        self.left, self.piece = length, os.urandom(1 << 20)

    def read(self, length):
        length = min(length, self.left, len(self.piece))
        self.left -= length
        # Something new every 64 KiB, so that no chunk comes twice.
        return b"".join(os.urandom(8) + self.piece[at + 8:min(at + 65536, length)] for at in range(0, length, 65536))


class Table:
    """Rows of numbers, one for each step."""

    def __init__(self, name, steps):
        self.name, self.steps, self.rows = name, steps, {}

    def note(self, what, figure, more=None, digits=2):
        self.rows.setdefault(what, []).append((figure, f"{figure:,.{digits}f}" + (f" ({more:.2f})" if more is not None else "")))
        print(f"  {what}: {self.rows[what][-1][1]}", file=sys.stderr)

    def measure(self, cluster, what, count, operation):
        """The median in ms of what one client sees, and CPU time of all servers in ms an operation."""
        times, before = [], cluster.cpu_ms()
        for number in range(count):
            begin = time.perf_counter()
            operation(number)
            times.append((time.perf_counter() - begin) * 1000)
        self.note(what, statistics.median(times), (cluster.cpu_ms() - before) / count)

    def show(self):
        print(f"| {self.name} | " + " | ".join(f"{step:,}" for step in self.steps) + " |")
        print("|---" * (len(self.steps) + 1) + "|")
        for what, figures in self.rows.items():
            print(f"| {what} | " + " | ".join(text for _, text in figures) + " |")

    def plot(self, file):
        """Each row as a line, both axes logarithmic: what stays flat is flat."""
        import matplotlib
        matplotlib.use("svg")
        matplotlib.rcParams.update({"svg.hashsalt": "cairn", "svg.fonttype": "none", "font.size": 9})
        from matplotlib import pyplot
        figure, axes = pyplot.subplots(figsize=(9, 5))
        axes.set_prop_cycle(pyplot.cycler(linestyle=["-", "--"]) * pyplot.rcParams["axes.prop_cycle"])
        for what, figures in self.rows.items():
            axes.plot(self.steps, [value for value, _ in figures], marker="o", markersize=3, linewidth=1, label=what)
        axes.set(xscale="log", yscale="log", xlabel=self.name)
        axes.set_xticks(self.steps, [f"{step:,}" for step in self.steps], fontsize=7)
        axes.minorticks_off()
        axes.grid(color="#dddddd", linewidth=0.5)
        axes.legend(loc="center left", bbox_to_anchor=(1, 0.5), frameon=False)
        figure.savefig(file, bbox_inches="tight", metadata={"Date": None})


def name(number):
    return f"{number // 1000:05}/{number % 1000:03}"


def fill(cluster, there, total):
    """Copies of one small file, until there are so many. Returns how many a second."""
    begin = time.perf_counter()

    def some(first):
        own = copy.copy(cluster)
        own.connect()
        for start in range(first, total, 3000):
            batch = range(start, min(start + 1000, total))
            own.ask("POST", "buckets/growth/commit", {"changes": [{"copy": {"from": name(0), "to": name(number)}} for number in batch]})
    with concurrent.futures.ThreadPoolExecutor(3) as pool:
        list(pool.map(some, range(there, there + 3000, 1000)))
    cluster.connect()
    return (total - there) / (time.perf_counter() - begin)


def count_listed(cluster):
    """Counts the files of a whole listing, which may not fit in memory."""
    lines, end = 0, b""

    def take(piece):
        nonlocal lines, end
        lines, end = lines + piece.count(b"\n"), (end + piece)[-100:]
    cluster.access["Accept"] = "application/x-ndjson"
    cluster.ask("GET", "objects/growth?list", sink=take)
    del cluster.access["Accept"]
    if not end.endswith(b'\n{"type":"end"}\n'):
        sys.exit(f"the listing was broken off: {end}")
    return lines - 1


def new_bucket(cluster):
    cluster.ask("PUT", "buckets/growth")
    cluster.ask("PUT", "objects/growth/" + name(0), os.urandom(4096))


def files(folder, nodes, table):
    cluster, there = Cluster(folder, nodes), 1
    new_bucket(cluster)
    ask = cluster.ask
    for total in table.steps:
        print(f"{total} files", file=sys.stderr)
        table.note("copies made, 1,000 a commit, files/s", fill(cluster, there, total), digits=0)
        there = total
        cluster.settle()

        def spread(number):
            """Files all over the bucket, and the same for each operation."""
            return name((number * 7919 + 1) % total)

        def rename(number):
            if number % 2 == 0:
                ask("POST", "objects/growth/moved?move", {"from": "growth/" + name(1)})
            else:
                ask("POST", f"objects/growth/{name(1)}?move", {"from": "growth/moved"})
        table.measure(cluster, "PUT 4 KiB", 300, lambda n: ask("PUT", "objects/growth/" + spread(n), os.urandom(4096)))
        table.measure(cluster, "GET 4 KiB", 300, lambda n: ask("GET", "objects/growth/" + spread(n)))
        table.measure(cluster, "HEAD", 300, lambda n: ask("HEAD", "objects/growth/" + spread(n)))
        table.measure(cluster, "list the first 1,000", 50, lambda n: ask("GET", "objects/growth?list"))
        table.measure(cluster, "list the last folder", 50, lambda n: ask("GET", f"objects/growth?list&prefix={name(total - 1)[:6]}"))
        table.measure(cluster, "list folders, 1,000 at most", 20, lambda n: ask("GET", "objects/growth?list&delimiter=/"))
        begin = time.perf_counter()
        listed = count_listed(cluster)
        if listed != total:
            sys.exit(f"the listing has {listed} files instead of {total}")
        table.note("list everything, files/s", total / (time.perf_counter() - begin), digits=0)
        table.measure(cluster, "rename a file", 100, rename)
        table.measure(cluster, "snapshot", 5, lambda n: ask("PUT", f"buckets/growth/snapshots/of-{total}-{n}"))
        table.measure(cluster, "fork", 5, lambda n: ask("PUT", f"buckets/fork-{total}-{n}", {"fork": "growth"}))
        table.measure(cluster, "PUT 4 KiB into a fork", 100, lambda n: ask("PUT", f"objects/fork-{total}-0/" + spread(n), os.urandom(4096)))
        table.measure(cluster, "list the first 1,000 of a fork", 20, lambda n: ask("GET", f"objects/fork-{total}-0?list"))
        table.note("memory of all servers, MiB", cluster.memory_mib(), digits=0)
        table.note("the masters' state on disk, MiB", cluster.disk_mib(), digits=0)
        table.note("start after a kill, s", cluster.restart())
    walk(cluster, "admin audit --deep", lambda: cluster.cli("admin", "audit", "--deep"))
    backup = os.path.join(folder, "backup")
    walk(cluster, "admin backup", lambda: cluster.cli("admin", "backup", backup))
    print(f"the backup has {os.path.getsize(backup) >> 20:,} MiB")
    os.remove(backup)
    walk(cluster, "a master joins", lambda: join_master(cluster))
    cluster.wipe()


def walk(cluster, what, work):
    """Something that goes through all files."""
    cluster.forget_peaks()
    begin = time.perf_counter()
    work()
    print(f"{what}: {time.perf_counter() - begin:.1f} s, peak of memory of all servers {cluster.memory_mib('VmHWM'):.0f} MiB", flush=True)


def join_master(cluster):
    """Returns when a new master has all of the state."""
    patient = dict(os.environ, CAIRN_CLUSTER_SECONDS="7200")
    subprocess.run(["scripts/cluster", "add", cluster.folder, "master"], check=True, stdout=subprocess.DEVNULL, env=patient)
    cluster.pids = [node[1] for node in cluster.listed()]
    while True:
        masters = [json.loads(line) for line in cluster.cli("--json", "admin", "master", "ls").splitlines()]
        if any(master.get("name") == "master-1" and master["matched"] and not master["lag"] for master in masters):
            return
        time.sleep(0.2)


def nodes(folder, _, table):
    # Small files are in the masters' rows; large ones are stored on three nodes, of which the endpoint need not be one.
    work = [("4K", "4 KiB", ["put", "get", "head", "list", "delete"]), ("1M", "1 MiB", ["put", "get"])]
    for count in table.steps:
        print(f"{count} nodes", file=sys.stderr)
        cluster = Cluster(folder, count)
        new_bucket(cluster)
        fill(cluster, 1, 100_000)
        cluster.settle()
        before = cluster.cpu_ms()
        time.sleep(20)
        table.note("nothing to do: CPU ms a second", (cluster.cpu_ms() - before) / 20)
        for where, endpoints in (("one endpoint", cluster.endpoints()[:1]), ("all endpoints", cluster.endpoints())):
            for size, of, phases in work:
                for phase, (rate, _, cpu, of_first) in cluster.bench(endpoints, 18 * len(endpoints), phases, size).items():
                    what = "LIST" if phase == "list" else f"{phase.upper()} {of}"
                    table.note(f"{what}, {where}: CPU ms", cpu, of_first if len(endpoints) == 1 else None)
                    print(f"    {rate:.0f} operations/s", file=sys.stderr)
        table.note("memory of all servers, MiB a node", cluster.memory_mib() / count, digits=0)
        cluster.wipe()


def large(folder: str, _: int, table: Table) -> None:
    for count in table.steps:
        print(f"{count} nodes", file=sys.stderr)
        cluster = Cluster(folder, count)
        cluster.cli("admin", "code", "set", "4+2")
        cluster.ask("PUT", "buckets/growth")
        cluster.ask("PUT", "objects/growth/large", Body(64 << 20))
        time.sleep(20)
        masters = [json.loads(line) for line in cluster.cli("--json", "admin", "master", "ls").splitlines()]
        leader, voters, standbys = ([it["name"] for it in masters if it.get("role") == role] for role in ("leader", "voter", "waiting"))

        # Those that were never ended.
        pids = {node[0]: node[1] for node in cluster.listed() if node[0] != standbys[-1]}

        def run(verb: str, node: str) -> None:
            pids.pop(node, None)
            subprocess.run(["scripts/cluster", verb, folder, node], check=True, stdout=subprocess.DEVNULL)

        def watch(what: str, seconds: int) -> None:
            members, others = [pid for node, pid in pids.items() if node not in standbys], [pids[node] for node in standbys[:-1]]
            before = cluster.cpu_ms(members), cluster.cpu_ms(others)
            time.sleep(seconds)
            table.note(f"{what}: CPU ms a second of the Raft group", (cluster.cpu_ms(members) - before[0]) / seconds, digits=0)
            table.note(f"{what}: CPU ms a second of a standby", (cluster.cpu_ms(others) - before[1]) / seconds / len(others), digits=1)
            table.note(f"{what}: open files of a standby", statistics.median(len(os.listdir(f"/proc/{pid}/fd")) for pid in others), digits=0)

        def until_written(what: str, verb: str, node: str) -> None:
            begin = time.perf_counter()
            run(verb, node)
            while subprocess.run(["scripts/cluster", "cli", folder, "mb", f"at-{time.time_ns()}"], capture_output=True).returncode:
                if time.perf_counter() - begin > 300:
                    sys.exit(f"nothing is written for five minutes after {what}")
            table.note(f"from {what} to the next write, s", time.perf_counter() - begin, digits=1)

        watch("at rest", 60)
        run("kill", standbys[-1])
        run("start", standbys[-1])
        watch("after a restart", 10)
        until_written("the leader's death", "kill", leader[0])
        run("kill", voters[0])
        time.sleep(10)
        watch("without a majority", 10)
        until_written("the start of a second voter", "start", voters[0])
        cluster.wipe()


def sizes(folder, count, table):
    cluster = Cluster(folder, count)
    cluster.ask("PUT", "buckets/growth")
    for kib in table.steps:
        print(f"{kib} KiB", file=sys.stderr)
        length, times = kib << 10, max(1, min(200, (256 << 20) // (kib << 10)))
        cluster.forget_peaks()
        got = 0

        def take(piece):
            nonlocal got
            got += len(piece)
        table.measure(cluster, "PUT", times, lambda n: cluster.ask("PUT", f"objects/growth/{kib}-{n}", Body(length)))
        table.measure(cluster, "GET", times, lambda n: cluster.ask("GET", f"objects/growth/{kib}-{n}", sink=take))
        if got != length * times:
            sys.exit(f"{got} bytes came back instead of {length * times}")
        table.measure(cluster, "copy", times, lambda n: cluster.ask("POST", f"objects/growth/copy-{kib}-{n}?copy", {"from": f"growth/{kib}-{n}"}))
        table.note("peak of memory of all servers, MiB", cluster.memory_mib("VmHWM"), digits=0)
    cluster.wipe()


def clients(folder, count, table):
    cluster = Cluster(folder, count)
    for at_once in table.steps:
        print(f"{at_once} clients", file=sys.stderr)
        cluster.forget_peaks()
        for phase, (rate, p99, cpu, _) in cluster.bench(cluster.endpoints()[:1], at_once, ["put", "get", "head", "delete"]).items():
            table.note(f"{phase.upper()} 4 KiB, operations/s", rate, digits=0)
            table.note(f"{phase.upper()} 4 KiB, p99 in ms", p99)
            table.note(f"{phase.upper()} 4 KiB, CPU ms", cpu, digits=3)
        table.note("peak of memory of all servers, MiB", cluster.memory_mib("VmHWM"), digits=0)
    cluster.wipe()


def removed(folder, nodes, table):
    """Background work: expiring history, releasing references and aborting uploads."""
    for total in table.steps:
        print(f"{total} files, and a tenth as many open uploads", file=sys.stderr)
        # A backup would hold the references for hours.
        cluster = Cluster(folder, nodes, "backup-pause = 0")
        ask, run = cluster.ask, cluster.cli

        def timed(what, count, walk):
            cluster.settle()
            cluster.forget_peaks()
            begin, before = time.perf_counter(), cluster.cpu_ms()
            walk()
            table.note(f"{what}, s", time.perf_counter() - begin, digits=1)
            table.note(f"{what}, CPU ms for each", (cluster.cpu_ms() - before) / count, digits=3)
            table.note(f"{what}, peak of memory in MiB", cluster.memory_mib("VmHWM"), digits=0)

        def is_forgotten():
            ask("PATCH", "buckets/growth", {"history_seconds": 0})
            while json.loads(ask("GET", "buckets/growth"))["history_bytes"] or json.loads(ask("GET", "admin/collect"))["releasing"]:
                time.sleep(0.1)

        run("admin", "collect", "set", "--read-grace", "0")
        ask("PUT", "buckets/growth")
        # In a chunk of its own, so that there are references to release.
        ask("PUT", "objects/growth/" + name(0), os.urandom(40960))
        fill(cluster, 1, total)
        timed("removing all files", total, lambda: run("rm", "-r", "--yes", "--quiet", "cairn://growth/"))
        timed("forgetting them", total, is_forgotten)
        ask("PUT", "buckets/uploads")
        uploads = total // 10

        def begin_uploads():
            headers = {**cluster.access, "Tus-Resumable": "1.0.0", "Upload-Length": "1000"}

            def some(first):
                connection = http.client.HTTPConnection(cluster.fields["api"].split("//")[1], timeout=600)
                for number in range(first, uploads, 64):
                    connection.request("POST", f"/v1/uploads/uploads/{name(number)}", headers=headers)
                    answer = connection.getresponse()
                    if answer.read() or answer.status != 201:
                        sys.exit(f"an upload was answered with {answer.status}")
            with concurrent.futures.ThreadPoolExecutor(64) as pool:
                list(pool.map(some, range(64)))
        timed("beginning uploads", uploads, begin_uploads)
        cluster.settle()
        before = cluster.cpu_ms()
        time.sleep(20)
        table.note("while they are open: CPU ms a second", (cluster.cpu_ms() - before) / 20)
        timed("ending them", uploads, lambda: run("uploads", "abort", "--all", "--quiet", "cairn://uploads/"))
        cluster.wipe()


def expired(folder: str, nodes: int, table: Table) -> None:
    for total in table.steps:
        print(f"{total} files", file=sys.stderr)
        cluster = Cluster(folder, nodes, "test-lifecycle-day = 1")
        new_bucket(cluster)
        fill(cluster, 1, total)
        cluster.settle()
        begin, before = time.perf_counter(), cluster.cpu_ms()
        cluster.ask("PATCH", "buckets/growth/rules", {"lifecycle": [{"id": "all", "prefix": "", "expire_days": 1}]})
        while json.loads(cluster.ask("GET", "buckets/growth"))["files"]:
            time.sleep(0.2)
        table.note("files/s", total / (time.perf_counter() - begin), digits=0)
        table.note("CPU µs for each", (cluster.cpu_ms() - before) * 1000 / total, digits=0)
        cluster.wipe()


def joined(folder: str, nodes: int, table: Table) -> None:
    for total in table.steps:
        print(f"{total} files", file=sys.stderr)
        cluster, backup = Cluster(folder, nodes), os.path.join(folder, "backup")
        new_bucket(cluster)
        fill(cluster, 1, total)
        for what, work in (("a backup", lambda: cluster.cli("admin", "backup", backup)), ("a master joins", lambda: join_master(cluster))):
            cluster.settle()
            begin, before = time.perf_counter(), cluster.cpu_ms()
            work()
            table.note(f"{what}, s", time.perf_counter() - begin, digits=1)
            table.note(f"{what}, CPU s", (cluster.cpu_ms() - before) / 1000, digits=1)
        table.note("the backup, MiB", os.path.getsize(backup) >> 20, digits=0)
        cluster.wipe()


def main():
    what, folder, count, file, *steps = sys.argv[1:]
    table = Table({"sizes": "KiB", "large": "nodes"}.get(what, what), sorted(map(int, steps)))
    measurements = {"files": files, "nodes": nodes, "large": large, "sizes": sizes, "clients": clients, "removed": removed, "expired": expired, "joined": joined}
    measurements[what](folder, int(count), table)
    table.show()
    if file:
        table.plot(file)


main()
