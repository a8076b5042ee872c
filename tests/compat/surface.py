#!/usr/bin/env python3
"""What programs and people hold on to: verbs, flags, defaults, settings, exit codes, members of JSON, routes, metrics.

    surface.py add PROGRAM ARCHIVE FILE     adds what the program offers, one fact a line
    surface.py check PROGRAM ARCHIVE FILE   names each fact that is not so any more

The command line is read from its help, routes from the OpenAPI document. For the rest the servers of an archive are started, which have
something of every kind to show, and every verb is run once. Descriptions and messages are for people, and no part of it.
"""

import contextlib
import json
import os
import re
import signal
import socket
import subprocess
import sys
import tempfile

from archives import at_its_time, opened
from old_store import KEY, OldStore
from servers import wait

FOR_PEOPLE = ("info", "servers", "description", "summary", "title", "tags", "example", "examples")
# A default that the help describes in several words, which may be reworded.
DESCRIBED = re.compile(r"--[\w-]+ is \S+ .+ unless it is given$")
ROLES = ("server", "master", "chunkserver", "gateway")
OF_PROFILES = ("masters", "endpoint", "s3_endpoint", "access_key", "secret_key", "credential_command", "ca_file")
OF_CLIENTS = [("clients", "", ("current", "profile")), ("clients: profile", "[profile.home]\n", OF_PROFILES)]


# --- help ------------------------------------------------------------------------------------------------------------


def helped(program, *verb):
    # As wide as any line.
    environment = {"COLUMNS": "10000", "PATH": os.environ["PATH"]}
    return subprocess.run([program, *verb, "--help"], env=environment, capture_output=True, text=True, check=True).stdout


def entries(text, begin):
    """Parts of a help text that begin like this, each as what is named and what is said about it."""
    heads = list(re.finditer(rf"^ {{2,6}}({begin}.*)$", text, re.M))
    for head, following in zip(heads, [*heads[1:], None]):
        rest = text[head.end() : following and following.start()]
        # Up to the next heading.
        named, *beside = re.split(r" {2,}", head.group(1), maxsplit=1)
        yield named, "\n".join([*beside, re.split(r"^\S", rest, maxsplit=1, flags=re.M)[0]])


def of_options(text):
    for named, said in entries(text, "-"):
        short, name = re.match(r"(?:-(\w))?(?:, )?(?:--([\w-]+))?", named).groups()
        name, flat = f"--{name}" if name else f"-{short}", " ".join(said.split())
        yield f"takes {name}{' with a value' if '<' in named else ''}"
        if short:
            yield f"takes -{short} for {name}"
        yield from (f"{name} is {default} unless it is given" for default in re.findall(r"\[default: ([^\]]+)\]", flat))
        variables = re.findall(r"\[env: ([^\]]+)\]", flat)
        yield from (f"{name} can be set by {variable}" for variable in re.findall(r"\b[A-Z][A-Z_\d]*[A-Z]\b", " ".join(variables)))
        listed = [value for values in re.findall(r"\[possible values: ([^\]]+)\]", flat) for value in values.split(", ")]
        yield from (f"{name} can be {value}" for value in listed + re.findall(r"^ +- ([\w-]+)(?:: .*)?$", said, re.M))


def of_verbs(program, shared, *verb):
    """Facts about a verb and those below it; what every verb takes is told once."""
    text, name = helped(program, *verb), " ".join(["cairn", *verb])
    yield f"{name}: is there"
    usage = re.sub(r"--[\w-]+ <[^>]+>", "", re.search(r"^Usage: (.*)", text, re.M).group(1))
    arguments = re.findall(r"(?:<[^>]+>|\[(?!OPTIONS)[^\]]+\])(?:\.\.\.)?", usage)
    kinds = [("may be given" if argument[0] == "[" else "is needed") + (", also several" if "..." in argument else "") for argument in arguments]
    yield from (f"{name}: argument {number} {kind}" for number, kind in enumerate(kinds, 1))
    options = set(of_options(text))
    if shared and shared <= options:
        yield f"{name}: takes what every verb takes"
    yield from (f"{name}: {fact}" for fact in options - shared)
    commands = re.search(r"^Commands:\n((?: .*\n)+)", text, re.M)
    for below, said in entries(commands.group(1), r"[a-z]") if commands else []:
        aliases = re.findall(r"\[alias(?:es)?: ([^\]]+)\]", said)
        yield from (f"{name} {below}: is also called {alias}" for names in aliases for alias in names.split(", "))
        if below != "help":
            yield from of_verbs(program, shared, *verb, below)


def of_settings(program):
    """A setting is there if the file is refused with other words than for one that there is not. The second one sees to it that nothing starts."""
    with tempfile.TemporaryDirectory() as folder:
        file = os.path.join(folder, "cairn/config.toml")
        os.mkdir(os.path.dirname(file))

        def refused(name, table, verb):
            with open(file, "w") as opened_file:
                opened_file.write(f"{table}{name} = 1979-05-27\nzzz-nor-such = 1\n")
            done = subprocess.run([program, *verb], env={"XDG_CONFIG_HOME": folder}, capture_output=True, text=True, timeout=60)
            return re.sub(r"\^+", "^", done.stderr.replace(file, "FILE")).replace(name, "NAME")

        servers = [(role, "", [role, "--config", file, "--data", "nowhere"], flags(program, role)) for role in ROLES]
        for whose, table, verb, names in [*servers, *((whose, table, ["ls"], names) for whose, table, names in OF_CLIENTS)]:
            unknown = refused("no-such-setting", table, verb)
            yield from (f"configuration of {whose}: {name}" for name in names if refused(name, table, verb) != unknown)


def flags(program, verb):
    return re.findall(r"^ +(?:-\w, )?--(?!help)([\w-]+)", helped(program, verb), re.M)


# --- documents -------------------------------------------------------------------------------------------------------


def of_document(value, is_named=False):
    """What an OpenAPI document says. Names of schemas count: programs that are made from the document have types of these names."""
    if isinstance(value, dict):
        if "in" in value and "required" not in value:
            yield "may be left out"
        for name, member in value.items():
            if is_named or name not in FOR_PEOPLE:
                yield from (f"{name} {fact}" for fact in of_document(member, name in ("properties", "headers")))
    elif isinstance(value, list):
        for member in value:
            named = f"{member['in']} {member['name']} " if isinstance(member, dict) and "in" in member else ""
            yield from (f"{named}{fact}" for fact in of_document(member))
    else:
        yield json.dumps(value)


def of_metrics(text):
    yield from (f"metric {name} is a {kind}" for name, kind in re.findall(r"^# TYPE (\S+) (\S+)$", text, re.M))
    for name, labels in re.findall(r"^(\w+)\{(.*)\} ", text, re.M):
        yield from (f"metric {name} has the label {label}" for label in re.findall(r'(\w+)="', labels))


def members(value):
    """Paths of the members of a JSON document, with what they are. One without a value at this moment is its path alone, which any value has too."""
    if isinstance(value, dict):
        # Names of metadata and tags are those of files.
        for name, member in value.items():
            yield from (f".{name}{path}" for path in ([""] if name in ("metadata", "tags") else members(member)))
    elif isinstance(value, list):
        yield " is a list"
        for member in value:
            yield from (f"[]{path}" for path in members(member))
    elif value is not None:
        yield " is a truth" if isinstance(value, bool) else " is a text" if isinstance(value, str) else " is a number"
    else:
        yield ""


# --- every verb, once ------------------------------------------------------------------------------------------------

# Behind the exit code that it has. Buckets are those that fill.py makes; NEW-KEY and HELD stand for what a verb before has shown, NOBODY for
# an address where nobody listens, and OLD for a bucket of another store. Behind `until` stands what it prints after a while, when
# it ends like this.
RUNS = """
0 admin collect status
0 admin collect release HELD
0 admin collect set --read-grace 1
0 bucket set once --history 0s
0 rm cairn://once/copy
0 ls
0 ls cairn://kinds
0 ls -r cairn://past
0 ls --at then cairn://past
0 tree past
0 find past --smaller 1M
0 du past
0 stat cairn://kinds/inline past
0 mb fresh
0 mb spare --replicas 1
0 rb spare
0 put manifest.json cairn://fresh/file --content-type text/x-fresh --meta a=b
0 put -r tree cairn://fresh/
0 pipe cairn://fresh/piped
0 get cairn://fresh/file got
0 get -r cairn://fresh/tree all
0 cp cairn://kinds/inline cairn://fresh/copy
0 cp -r cairn://fresh/tree cairn://fresh/trees
0 mv cairn://fresh/copy cairn://fresh/moved
0 sync tree cairn://fresh/synced
0 sync --delete tree/below cairn://fresh/synced
1 diff tree cairn://fresh/synced
0 verify cairn://fresh/file manifest.json
0 verify -r cairn://kinds
9 verify cairn://fresh/file backup
0 checksum manifest.json cairn://fresh/file
0 checksum -a sha256 cairn://fresh/file
0 snap create fresh now
0 snap ls fresh
0 rm cairn://fresh/moved
1 snap diff cairn://fresh now
0 restore --at now cairn://fresh/moved
0 rm cairn://fresh/moved
0 undo cairn://fresh/moved
0 log fresh
0 fork fresh branch --at now
0 snap rm past then --dry-run
0 bucket info past
0 bucket set fresh --tag a=b --versioning on --public web
0 bucket quota fresh --max-size 9M --max-files 500
0 bucket quota fresh
0 bucket policy www
0 bucket policy www --remove
0 uploads ls begun
0 uploads abort --all begun
0 presign cairn://fresh/file
0 s3-config aws
0 profile add home --masters NOBODY --endpoint NOBODY
0 profile ls
0 profile use home
0 profile rm home
0 doctor
0 where cairn://kinds/by-cli
0 where cairn://kinds/by-cli --what-if lose:node-1
0 admin status
0 admin node ls
0 admin node set node-2 --weight 9 --what-if
0 admin node drain node-3 --what-if
0 admin node drain node-3
0 admin node rm node-3 --force --dry-run
0 admin node drain node-3 --undo
0 admin disk drain node-1 disk-1 --undo --dry-run
0 admin audit until audit
0 admin rebalance limit 50
0 admin rebalance pause
0 admin node set node-2 --weight 1
0 admin rebalance status until moving
0 admin rebalance resume
0 admin master ls
0 admin master voters 3
0 admin master transfer node-2 --dry-run
0 admin master remove node-3 --dry-run
0 admin master add node-3 --dry-run
0 admin key create someone --grant past=read --days 5
0 admin key ls
0 admin key rm NEW-KEY
0 admin join-token create
0 admin webhook set other NOBODY
0 admin webhook ls
0 admin webhook rm other
0 admin collect pause
0 admin collect resume
0 admin collect run
0 admin backup backup-now
0 admin upgrade status
0 admin upgrade hold
0 admin upgrade finish until summary
0 admin key create monitor --grant monitoring
0 admin join-token create --roles gateway
0 admin webhook set other NOBODY --tenant 2
0 admin certificate ls
0 admin cluster-key rotate
0 admin cluster-key retire --now --dry-run until summary
0 admin cluster-key status
0 bucket set fresh --acls on
0 rm --now cairn://fresh/piped
0 import OLD --to imported --dry-run
0 import OLD --to imported
0 import OLD --to in-cluster --in-cluster
0 import status in-cluster --wait
0 import switch OLD --to imported
0 bucket info imported
0 import finish imported
0 bench branch --phases put --size 4K --target direct
0 version
2 ls --nonsense
3 ls --masters NOBODY
4 admin status --key-file reader.key
5 stat cairn://past/nothing
6 mb past
8 get cairn://fresh/file cairn://fresh/nothing some/
10 put large cairn://fresh/large
""".strip().splitlines()


def of_runs(s, verbs):
    """What verbs print with --json, and how they end."""
    with socket.socket() as nobody, OldStore(0) as old:
        # Bound, so that nobody else gets it.
        nobody.bind(("127.0.0.1", 0))
        shown = {"NOBODY": f"http://127.0.0.1:{nobody.getsockname()[1]}", "OLD": f"{old.url}/odd"}
        for line in RUNS:
            code, *words = line.partition(" until ")[0].split()
            verb = max((name for name in verbs if " ".join(["cairn", *words, ""]).startswith(f"{name} ")), key=len)

            def run():
                done = s.run(*[shown.get(word, word) for word in words], "--json", "--progress=json", stdin=b"piped", check=False, source_key=KEY)
                printed = list(records(done.stdout + done.stderr))
                awaited = line.partition(" until ")[2]
                is_there = done.returncode == int(code) and any(record["type"] == awaited for record in printed)
                return (done, printed) if is_there or not awaited else None

            done, printed = wait(line, 120, run)
            if done.returncode != int(code):
                print(f"cairn {' '.join(words)} ends with {done.returncode}: {done.stderr.decode()[-300:]}", file=sys.stderr)
            yield f"cairn {' '.join(words)}: ends with {done.returncode}"
            for record in printed:
                if record["type"] == "error":
                    yield f"the error {record['code']} ends a verb with {record['exit']}"
                shown.update({"NEW-KEY": record["access_key"]} if record["type"] == "new_key" else {})
                shown.update({"HELD": str(record["stamp"])} if record["type"] == "hold" else {})
                yield from of_record(verb, record)


def records(printed):
    for line in printed.splitlines():
        if line.startswith(b'{"') and "type" in (record := json.loads(line)):
            yield record


def of_record(verb, record):
    kind = f"record {record.pop('type')} {record.pop('schema')}"
    yield f"{verb}: prints the {kind}"
    yield from (f"{kind}: {path.lstrip('.')}" for path in members(record))


def of_watch(s):
    command = [s.program, "watch", "past", "--since", "then", "--json"]
    watching = subprocess.Popen(command, env=s.client(), stdout=subprocess.PIPE, stderr=subprocess.DEVNULL)
    yield from of_record("cairn watch", json.loads(watching.stdout.readline()))
    watching.send_signal(signal.SIGINT)
    watching.communicate()
    yield f"cairn watch: ends with {watching.returncode} when it is interrupted"


def of_servers(program, archive, verbs, then):
    """What they show after something happened is waited for, if it was there then."""
    with opened(program, archive) as (s, _, webhook):
        webhook.takes("missed")
        webhook.close()
        s.s3().put_object(Bucket="begun", Key="not-told", Body=b"3")
        os.makedirs(os.path.join(s.folder, "tree/below"))
        for name, length in {"tree/one": 5, "tree/below/two": 70_000, "large": 10 << 20}.items():
            with open(os.path.join(s.folder, name), "wb") as file:
                file.write(bytes(length))
        yield from of_runs(s, verbs)
        yield from of_watch(s)
        s.s3().put_object(Bucket="kinds", Key="for-metrics", Body=bytes(100_000))
        s.ask({"s3": "get_object", "with": {"Bucket": "kinds", "Key": "nothing"}})
        document = s.http("GET", "/v1/openapi.json").json()
        yield from (f"HTTP API: {fact}" for fact in of_document(document))
        yield from (f"the file ready has {name}" for name in s.ready["node-1"])
        awaited, found = {fact for fact in then if fact.startswith("metric ")}, set()

        def are_there():
            for url in [*s.urls("api"), *s.urls("node")]:
                found.update(of_metrics(s.http("GET", "/metrics", port=url).data.decode()))
            return awaited <= found

        with contextlib.suppress(TimeoutError):
            wait("metrics", 60, are_there)
        yield from found


def of_help(program):
    # This verb has no options of its own.
    shared = set(of_options(helped(program, "version")))
    roles = (fact for role in ROLES for fact in of_verbs(program, set(), role))
    restore = of_verbs(program, set(), "master", "restore")
    return {*(f"cairn: {fact}" for fact in shared), *of_verbs(program, shared), *roles, *restore, *of_settings(program)}


def main():
    match sys.argv[1:]:
        case [("add" | "check") as what, program, archive, file]:
            if "CLOCK_AGO" not in os.environ:
                return at_its_time(archive, *sys.argv)
            then = set()
            if os.path.exists(file):
                with open(file) as opened_file:
                    then = set(opened_file.read().splitlines())
            now = of_help(program)
            verbs = {fact.removesuffix(": is there") for fact in now if fact.endswith(": is there")}
            now.update(of_servers(program, archive, verbs, then))
            if what == "add":
                with open(file, "w") as opened_file:
                    opened_file.writelines(f"{fact}\n" for fact in sorted(then | {fact for fact in now if not DESCRIBED.search(fact)}))
                return 0
            lost = then - now - {fact.partition(" is a ")[0] for fact in now}
            for fact in sorted(lost):
                print(f"surface: this was so, and is not: {fact}")
            print(f"surface: {len(then - lost)} facts are as they were, {len(lost)} are not, {len(now - then)} are new")
            return 1 if lost else 0
    print(__doc__, file=sys.stderr)
    return 2


if __name__ == "__main__":
    sys.exit(main())
