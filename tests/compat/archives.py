#!/usr/bin/env python3
"""Archives of what a release stored: makes them, and opens them with the program of today.

    archives.py make PROGRAM FOLDER [NAME...]   writes NAME.tar.zst for `one`, `killed` and `three` into FOLDER
    archives.py check PROGRAM ARCHIVE...        opens each, asks everything that it answered then, writes on, and asks again
    archives.py use PROGRAM ARCHIVE COMMAND...  runs a program of somebody against the servers of an archive

An archive holds the folders of servers and manifest.json: their command lines, and questions with their answers. Answers may have more than
they had then, never less. For the servers and for who asks it is the time at which the archive was made: so what ends by itself (uploads,
history, keys) is still there, in every year. See docs/formats.md.
"""

import concurrent.futures
import contextlib
import glob
import json
import os
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import time
import traceback

import agreement
import fill
import fill_cluster
import onward
import questions
from old_store import OldStore
from servers import Servers, wait_for_ports, words
from webhook import Webhook

HOST = "cairn-compat"
# The format of the archives that are made today.
FORMAT = 2
# Addresses of webhooks, old stores and several masters are part of what is stored. Each format has ten ports, as all archives are opened at the
# same time. They are below those that a system gives to connections.
PORT = 9460 + 10 * FORMAT
PORTS = {"node-1": PORT + 1, "node-2": PORT + 2, "node-3": PORT + 3}
HOOKS = {"one": PORT + 4, "killed": PORT + 5, "three": PORT + 6}
OLD_STORES = {"one": PORT + 7, "killed": PORT + 8, "three": PORT + 9}
# What users gave an object. More of it is a fault too: something that Cairn keeps for itself shows.
EXACT = ("Metadata", "metadata")
# What processes say, and what they write anew. A name that ends with .log may be a part of a database.
LEFT_OUT = ["./logs", "./home", "*/ready", "*/LOG", "*/LOG.old.*"]
AUDIT_SECONDS = 120


# --- making them -----------------------------------------------------------------------------------------------------


def arguments(name, port, *more):
    ports = [word for which in ("s3", "api", "website") for word in (f"--{which}-listen", "127.0.0.1:0")]
    fixed = ["--weight", "10", "--disk-capacity", str(512 << 20), "--kms-keys", "kms-keys", "--repair-pause", "1", "--backup-pause", "0"]
    return ["server", "--data", name, "--name", name, "--listen", f"127.0.0.1:{port}", *ports, *fixed, *more]


def plan(name):
    """The command lines of its servers."""
    if name != "three":
        return {"node-1": arguments("node-1", 0, "--disks", "2", "--tls-self-signed")}
    first = f"http://127.0.0.1:{PORTS['node-1']}"
    joins = {node: ["--join", first, "--join-token", f"{node}.token"] for node in ("node-2", "node-3")}
    return {node: arguments(node, port, *joins.get(node, ["--replicas", "2"])) for node, port in PORTS.items()}


def store(s, name, webhook, old):
    """Starts new servers, stores everything, and ends them. Returns the manifest."""
    for file, text in {"kms-keys": "cellar:" + "Y2VsbGFy" * 5 + "Y2U=\n", "webhook.token": "of-events\n"}.items():
        with open(os.open(os.path.join(s.folder, file), os.O_CREAT | os.O_WRONLY, 0o600), "w") as opened:
            opened.write(text)
    first, *others = s.nodes
    s.start(first, more=fill_cluster.IMPATIENT)
    with open(os.path.join(s.data(first), "admin.key")) as file:
        s.keys["admin"] = file.read().split()
    for node in others:
        fill_cluster.token(s, f"{node}.token")
        s.start(node, more=fill_cluster.IMPATIENT)
    fill_cluster.history_gives_way(s)
    if others:
        # Here, because it makes masters flush their state.
        fill_cluster.rotation_begins(s)
        fill_cluster.key_is_replaced(s)
        fill_cluster.silent_chunkserver(s)
    s.end()
    s.start()
    with contextlib.nullcontext() if others else fill_cluster.drained_chunkserver(s):
        fill_cluster.settings_and_keys(s)
        resumable, purged = fill_buckets(s, webhook, old)
        if name == "one":
            fill_cluster.rotation_begins(s)
            fill_cluster.key_is_replaced(s)
    fill_cluster.unused_tokens(s)
    if others:
        miss_the_last_changes(s, others[-1])
    else:
        fill.deleted_bucket(s)
    if rotating := name != "one":
        fill_cluster.rotation_begins(s)
    fill.running_import(s, old)
    asked = all_questions(s, purged)
    s.run("admin", "backup", "backup")
    if name == "killed":
        unfinished = fill.Unfinished(s)
        s.end(signal.SIGKILL)
        unfinished.go_on.set()
    else:
        s.end()
    ports = [webhook.port, old.server_port, *(PORTS.values() if others else [])]
    servers = {"nodes": s.nodes, "keys": s.keys, "ports": ports, "old_store": old.server_port}
    return {"format": FORMAT, "made": int(time.time()), **servers, "resumable": resumable, "rotating": rotating, "asked": asked}


def fill_buckets(s, webhook, old):
    """Returns the path of a resumable upload, and the commit of a file that was purged."""
    fill.files_of_all_kinds(s)
    fill.classes_and_modes(s)
    fill.encrypted_files(s)
    fill.versions_and_locks(s)
    fill.history_snapshots_forks(s)
    fill.settings_of_buckets(s, webhook)
    fill.acls(s)
    fill.access_logs(s)
    fill.imports(s, old)
    resumable, purged = fill.begun_uploads(s), fill.undone_and_purged(s)
    fill.events(s, webhook)
    return resumable, purged


def miss_the_last_changes(s, node):
    """Kills a master that has a bucket's deletion in its log and not in the files of its state. The others will have flushed it.

    So whoever opens the archive applies that command again, and has to come to the digest that the release came to."""

    def tables():
        return sorted(glob.glob(os.path.join(s.data(node), "master/**/*.sst"), recursive=True))

    flushed = tables()
    fill.deleted_bucket(s)
    agreement.all_apply(s, max(agreement.applied(s).values()))
    s.end(signal.SIGKILL, node)
    if not flushed or tables() != flushed:
        raise RuntimeError(f"{node} may have flushed the deletion: its tables were {flushed}, and are {tables()}")
    s.s3().put_object(Bucket="kinds", Key="late", Body=fill.body("late", 20_000))


def all_questions(s, purged):
    """All questions with their answers, and whether the answer is another one after more was written."""
    buckets = [(bucket["Name"], None) for bucket in s.s3().list_buckets()["Buckets"] if bucket["Name"] not in questions.GROWING]
    found = [(question, True) for question in questions.of_cluster(purged)]
    found += [(question, False) for question in (*questions.of_others(), *questions.of_attributes(s), *questions.of_logs(s))]
    for bucket, who in [*buckets, ("theirs", "neighbour")]:
        asked = [*questions.of_bucket(s, bucket, who), *(questions.of_acls(s, bucket) if "acls" in bucket else [])]
        found += [(question, bucket in onward.CHANGED) for question in asked]
    return [{"question": question, "changes": changes, "answer": promised(s.ask(question))} for question, changes in found]


def promised(answer):
    """An answer without what a later release may say differently: the words of an error, and a webhook's tenants within its URL."""
    if answer.get("status", 0) >= 400 and "document" in answer:
        answer["document"] = {name: value for name, value in answer["document"].items() if name not in ("title", "detail")}
    for webhook in answer.get("webhook", []):
        del webhook["url"]
    return answer


def lasting(first, second, where):
    """What two answers of the same program to the same question have in common; the rest is another one each time."""
    if isinstance(first, dict) and isinstance(second, dict):
        both = {name: lasting(first[name], second[name], f"{where}.{name}") for name in first if name in second}
        return {name: value for name, value in both.items() if value is not None}
    if isinstance(first, list) and isinstance(second, list):
        if len(first) != len(second):
            raise RuntimeError(f"{where}: the same program answers {second} after it answered {first}")
        return [lasting(one, other, where) for one, other in zip(first, second)]
    return first if first == second else None


def make(program, into, name):
    """Everything is asked twice, the second time after a restart in another folder."""
    archive = os.path.join(into, f"{name}.tar.zst")
    with tempfile.TemporaryDirectory(prefix="cairn-compat-") as folder:
        webhook = Webhook(HOOKS[name])
        with Servers(program, folder, plan(name), {}) as s, OldStore(OLD_STORES[name]) as old:
            manifest = store(s, name, webhook, old)
        pack(folder, manifest, archive)
        with opened(program, archive) as (s, _, _):
            for entry in manifest["asked"]:
                entry["answer"] = lasting(entry["answer"], s.ask(entry["question"]), words(entry["question"]))
        pack(folder, manifest, archive)
    print(f"{archive}: {os.path.getsize(archive)} bytes, {len(manifest['asked'])} questions")


def pack(folder, manifest, archive):
    with open(os.path.join(folder, "manifest.json"), "w") as file:
        json.dump(manifest, file, ensure_ascii=False)
    left_out = [f"--exclude={pattern}" for pattern in LEFT_OUT]
    plain = ["--sparse", "--hole-detection=raw", "--sort=name", "--owner=0", "--group=0", "--numeric-owner", "--format=gnu"]
    # The manifest first, so that it is found at once.
    names = ["./manifest.json", "."]
    subprocess.run(
        ["tar", "-I", "zstd -19 --long=27", "-C", folder, *plain, *left_out, "-cf", archive, *names], check=True
    )


# --- opening them ----------------------------------------------------------------------------------------------------


@contextlib.contextmanager
def opened(program, archive):
    """Unpacks it into a new folder; gives its servers, which serve, its manifest, and its webhook."""
    with unpacked(program, archive) as (s, manifest):
        webhook = Webhook(manifest["ports"][0])
        try:
            s.start()
            yield s, manifest, webhook
        finally:
            s.end(signal.SIGKILL)
            webhook.close()


@contextlib.contextmanager
def unpacked(program, archive):
    with tempfile.TemporaryDirectory(prefix="cairn-compat-") as folder:
        subprocess.run(["tar", "-I", "zstd -d --long=27", "--warning=no-timestamp", "-xf", archive, "-C", folder], check=True)
        with open(os.path.join(folder, "manifest.json")) as file:
            manifest = json.load(file)
        wait_for_ports(manifest["ports"])
        old = OldStore(manifest["old_store"]) if "old_store" in manifest else contextlib.nullcontext()
        with old, Servers(program, folder, manifest["nodes"], manifest["keys"]) as s:
            yield s, manifest


def difference(then, now, where=""):
    """The first thing that an answer had then and has not now, in words; None if it has everything."""
    if isinstance(then, dict) and isinstance(now, dict):
        if "error" in now and "error" not in then:
            return f"{where}it was {short(then)} and is {short(now)}"
        for name, value in then.items():
            if name not in now:
                return f"{where}{name} was {short(value)} and is not there"
            if name in EXACT and isinstance(value, dict) and isinstance(now[name], dict) and now[name].keys() - value.keys():
                return f"{where}{name} was {short(value)} and is {short(now[name])}"
            if found := difference(value, now[name], f"{where}{name}."):
                return found
        return None
    if isinstance(then, list) and isinstance(now, list):
        if len(then) != len(now):
            return f"{where[:-1]} had {len(then)} entries and has {len(now)}: {short(then)}, now {short(now)}"
        return next((found for number, pair in enumerate(zip(then, now)) if (found := difference(*pair, f"{where}{number}."))), None)
    # What was another one each time is not compared.
    return None if then is None or then == now else f"{where[:-1]} was {short(then)} and is {short(now)}"


def short(value):
    text = json.dumps(value, ensure_ascii=False)
    return text if len(text) <= 200 else text[:200] + "…"


class Check:
    """Counts what is right and prints what is not."""

    def __init__(self, name):
        self.name, self.right, self.wrong = name, 0, 0

    def is_so(self, what, wrong):
        if wrong:
            self.wrong += 1
            print(f"{self.name}: {what}: {wrong}", flush=True)
        else:
            self.right += 1

    def tries(self, what, action, *arguments):
        try:
            action(*arguments)
        except onward.Differs as differs:
            self.is_so(what, str(differs))
        except Exception as error:
            line = traceback.extract_tb(error.__traceback__)[-1]
            self.is_so(what, f"{type(error).__name__}: {error} ({os.path.basename(line.filename)}:{line.lineno})")
        else:
            self.is_so(what, None)

    def asks(self, s, entries, when):
        def ask(entry):
            try:
                return difference(entry["answer"], s.ask(entry["question"]))
            except Exception as error:
                return f"{type(error).__name__}: {error}"

        for entry in entries:
            self.is_so(f"{words(entry['question'])} {when}", ask(entry))


def check(program, archive):
    """Whether everything is right."""
    checked = Check(f"{os.path.basename(os.path.dirname(archive))}/{os.path.basename(archive).split('.')[0]}")
    began = time.monotonic()
    checked.tries("opening it", open_and_write_on, checked, program, archive)
    checked.tries("bringing its masters back", lose_masters, checked, program, archive)
    print(f"{checked.name}: {checked.right} right, {checked.wrong} wrong, {time.monotonic() - began:.0f} s", flush=True)
    return not checked.wrong


def open_and_write_on(checked, program, archive):
    with concurrent.futures.ThreadPoolExecutor(1) as beside, opened(program, archive) as (s, manifest, webhook):
        checked.asks(s, manifest["asked"], "as it was stored")
        checked.tries("an event that the webhook missed", webhook.takes, "missed")
        comparison = agreement.Comparison(s) if len(s.nodes) > 1 else None
        for step, since in onward.STEPS.items():
            if since <= manifest.get("format", 1):
                checked.tries(f"writing on, {step.__name__.replace('_', ' ')}", step, s, manifest)
        if comparison:
            checked.tries("the masters agree", comparison.finds_no_difference)
        stays = [entry for entry in manifest["asked"] if not entry["changes"]]
        changed = [bucket["Name"] for bucket in s.s3().list_buckets()["Buckets"] if bucket["Name"] in onward.CHANGED]
        written = [question for bucket in changed for question in questions.of_bucket(s, bucket)]
        written = [{"question": question, "answer": s.ask(question)} for question in written]
        s.end()
        s.start()
        audited = beside.submit(audit, s)
        checked.asks(s, [*stays, *written], "after more was written")
        checked.tries("cairn admin audit --deep", audited.result)
        if comparison:
            checked.tries("the cluster is healthy", comparison.ends_well)
        checked.tries("converting it", onward.is_converted, s)
        checked.asks(s, [*stays, *written], "as stripes")
        checked.tries("an audit of the stripes", audit, s)


def audit(s):
    """Reads every copy back. Nodes that were apart have some time to make up for it."""
    end = time.monotonic() + AUDIT_SECONDS
    while (done := s.run("admin", "audit", "--deep", check=False)).returncode:
        if time.monotonic() > end:
            raise onward.Differs((done.stdout + done.stderr).decode()[:1500])


def lose_masters(checked, program, archive):
    """The state of all masters is lost. The first comes back from the backup that lies in the archive, and the others serve its chunks."""
    with unpacked(program, archive) as (s, manifest):
        first, *others = s.nodes
        for node in s.nodes:
            shutil.rmtree(os.path.join(s.data(node), "master"))
        for node in others:
            given = dict(zip(s.nodes[node], s.nodes[node][1:]))
            kept = [word for flag in ("--data", "--name", "--listen", "--join", "--disk-capacity") for word in (flag, given[flag])]
            s.nodes[node] = ["chunkserver", *kept]
        command = [program, "master", "restore", "backup", "--data", first]
        subprocess.run(command, cwd=s.folder, env=s.environment(), check=True, capture_output=True)
        s.start(first)
        if others:
            s.start(*others)
        checked.asks(s, manifest["asked"], "after a restore")


def at_its_time(archive, *command):
    """Runs a script, and all that it starts, at the time at which the archive was made. Returns its exit code."""
    listed = subprocess.run(["tar", "-I", "zstd -d --long=27", "-xOf", archive, "--occurrence=1", "./manifest.json"], capture_output=True, check=True)
    ago = int(time.time()) - json.loads(listed.stdout)["made"]
    with tempfile.TemporaryDirectory(prefix="cairn-clock-") as folder:
        clock = os.path.join(folder, "clock.so")
        source = os.path.join(os.path.dirname(os.path.abspath(__file__)), "clock.c")
        subprocess.run(["cc", "-O2", "-shared", "-fPIC", "-o", clock, source], check=True)
        environment = {**os.environ, "LD_PRELOAD": clock, "CLOCK_AGO": str(ago)}
        return subprocess.run([sys.executable, *command], env=environment).returncode


def main():
    match sys.argv[1:]:
        case ["make", program, into, *names]:
            if socket.gethostname() != HOST:
                # Names of hosts are in what is stored.
                renamed = ["unshare", "--user", "--map-root-user", "--uts", "sh", "-c", f'hostname {HOST} && exec "$0" "$@"']
                os.execvp(renamed[0], [*renamed, sys.executable, *sys.argv])
            os.makedirs(into, exist_ok=True)
            for name in names or ("one", "killed", "three"):
                make(os.path.abspath(program), into, name)
            return 0
        case ["check", program, *archives] if archives:
            with concurrent.futures.ThreadPoolExecutor(len(archives)) as pool:
                return max(pool.map(lambda archive: at_its_time(archive, __file__, "open", program, archive), archives))
        case ["open", program, archive]:
            return 0 if check(program, os.path.abspath(archive)) else 1
        case ["use", program, archive, *command] if command:
            if "CLOCK_AGO" not in os.environ:
                return at_its_time(archive, *sys.argv)
            with opened(program, archive) as (s, _, _):
                return subprocess.run(command, env=s.client()).returncode
    print(__doc__, file=sys.stderr)
    return 2


if __name__ == "__main__":
    sys.exit(main())
