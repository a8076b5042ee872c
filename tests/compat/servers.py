"""Servers of any Cairn program in a folder, and the ways to ask them something.

They are started by the command lines that an archive has, and not by scripts/cluster: what somebody's servers were started with is to go on
to work as it stands. All paths in it are relative to the folder, so that it can lie anywhere.
"""

import datetime
import functools
import hashlib
import json
import os
import signal
import socket
import subprocess
import time
import urllib.parse

import boto3
import urllib3
from botocore import UNSIGNED
from botocore.config import Config
from botocore.exceptions import ClientError

READY_SECONDS = 120
PORTS_SECONDS = 300
# Seconds between two looks at something that takes seconds, and costs a process or several requests to see.
PAUSE = 0.5
# Headers that are others each time.
OF_THE_MOMENT = ("date", "x-request-id")
# Of the environment only what says where programs are, and what time it is.
KEPT = ("PATH", "TMPDIR", "LD_PRELOAD", "CLOCK_AGO")


def wait(what, seconds, is_so, pause=0.02):
    """Returns what `is_so` answers as soon as that is something, and fails if it is nothing for so long."""
    end = time.monotonic() + seconds
    while not (answer := is_so()):
        if time.monotonic() > end:
            raise TimeoutError(f"{what}: not within {seconds} s")
        time.sleep(pause)
    return answer


def wait_for_ports(ports):
    """Waits until nobody has these ports of 127.0.0.1: addresses of masters are part of what is stored."""

    def is_free(port):
        with socket.socket() as probe:
            probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            try:
                probe.bind(("127.0.0.1", port))
            except OSError:
                return False
            return True

    for port in ports:
        wait(f"port {port} of 127.0.0.1 becomes free", PORTS_SECONDS, lambda: is_free(port))


class Servers:
    """`nodes` has the arguments of each process, by name; `keys` an access key and its secret, by who has it."""

    def __init__(self, program, folder, nodes, keys):
        self.program, self.folder, self.nodes, self.keys = os.path.abspath(program), str(folder), nodes, keys
        self.processes, self.ready, self.doors = {}, {}, {}
        os.makedirs(os.path.join(self.folder, "logs"), exist_ok=True)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.end(signal.SIGKILL)

    # Processes

    def data(self, name):
        arguments = self.nodes[name]
        return os.path.join(self.folder, arguments[arguments.index("--data") + 1])

    def log(self, name):
        return os.path.join(self.folder, "logs", name)

    def start(self, *names, more=()):
        """Starts these, or all that do not run, and waits until they serve. `more` are arguments for this run alone."""
        names = names or [name for name in self.nodes if name not in self.processes]
        for name in names:
            if os.path.exists(file := os.path.join(self.data(name), "ready")):
                os.remove(file)
            with open(self.log(name), "ab") as log:
                self.processes[name] = subprocess.Popen(
                    [self.program, *self.nodes[name], *more],
                    env=self.environment(),
                    cwd=self.folder,
                    stdin=subprocess.DEVNULL,
                    stdout=log,
                    stderr=log,
                )
        for name in names:
            self.ready[name] = wait(f"{name} serves", READY_SECONDS, functools.partial(self.is_ready, name))

    def is_ready(self, name):
        process = self.processes[name]
        if process.poll() is not None:
            with open(self.log(name), errors="replace") as log:
                raise RuntimeError(f"{name} has ended with {process.returncode}: …{log.read()[-1500:]}")
        try:
            with open(os.path.join(self.data(name), "ready")) as file:
                said = json.load(file)
        except FileNotFoundError:
            return None
        return said if said["pid"] == process.pid else None

    def end(self, how=signal.SIGTERM, *names):
        """Ends these, or all that run; after SIGTERM each must say that it ended well."""
        ending = {name: self.processes.pop(name) for name in names or list(self.processes)}
        for process in ending.values():
            process.send_signal(how)
        for name, process in ending.items():
            self.ready.pop(name, None)
            code = process.wait(READY_SECONDS)
            if how == signal.SIGTERM and code:
                raise RuntimeError(f"{name} has ended with {code}")
        # Those that start again may have other addresses.
        self.doors = {}

    def environment(self):
        home = os.path.join(self.folder, "home")
        kept = {name: os.environ[name] for name in KEPT if name in os.environ}
        return {**kept, "HOME": home, "XDG_CONFIG_HOME": home, "XDG_STATE_HOME": home}

    # Ways to ask

    def urls(self, port):
        return [said[port] for said in self.ready.values() if port in said]

    def trusted(self):
        """The certificates of servers that speak TLS."""
        file = os.path.join(self.data(next(iter(self.nodes))), "tls/ca.pem")
        return file if os.path.exists(file) else None

    def s3(self, who="admin"):
        """`None` is anonymous."""
        if who not in self.doors:
            self.doors[who] = self.s3_client(*self.keys[who] if who else (None, None))
        return self.doors[who]

    def s3_client(self, access, secret):
        return boto3.client(
            "s3",
            endpoint_url=self.urls("s3")[0],
            region_name="us-east-1",
            aws_access_key_id=access,
            aws_secret_access_key=secret,
            verify=self.trusted(),
            config=Config(s3={"addressing_style": "path"}, signature_version="s3v4" if access else UNSIGNED, retries={"mode": "standard"}),
        )

    def http(self, method, path, who="admin", headers=None, port="api", **options):
        """Paths are sent as they are given. The port is that of one of the servers, or a URL."""
        url = self.urls(port)[0] if "://" not in port else port
        if url not in self.doors:
            trust = {"ca_certs": self.trusted()} if self.trusted() else {}
            self.doors[url] = urllib3.connection_from_url(url, retries=False, **trust)
        headers = dict(headers or {})
        if who:
            headers.update(urllib3.make_headers(basic_auth=":".join(self.keys[who])))
        return self.doors[url].request(method, path, headers=headers, **options)

    def client(self, who="admin"):
        """The environment of programs that use the cluster."""
        access, secret = self.keys[who]
        told = {
            "CAIRN_MASTERS": ",".join(self.urls("node")),
            "CAIRN_ENDPOINT": self.urls("api")[0],
            "CAIRN_S3_ENDPOINT": self.urls("s3")[0],
            "CAIRN_ACCESS_KEY": access,
            "CAIRN_SECRET_KEY": secret,
        }
        trusted = self.trusted()
        return {**self.environment(), **told, **({"CAIRN_CA_FILE": trusted} if trusted else {})}

    def run(self, *arguments, who="admin", stdin=b"", check=True, source_key=()):
        """Runs `cairn ARGUMENTS`. `source_key` is the access key and the secret of a store to import from."""
        command = [self.program, *map(str, arguments)]
        environment = {**self.client(who), **dict(zip(("AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"), source_key))}
        done = subprocess.run(command, env=environment, cwd=self.folder, input=stdin, capture_output=True, timeout=900)
        if check and done.returncode:
            raise RuntimeError(f"cairn {' '.join(command[1:])}: {done.returncode}: {done.stderr.decode()[-600:]}")
        return done

    def records(self, kind, *arguments):
        """The records of this type that `cairn ARGUMENTS --json` prints."""
        printed = map(json.loads, self.run(*arguments, "--json").stdout.splitlines())
        return [record for record in printed if record["type"] == kind]

    def metric(self, node, name):
        """A metric without labels of one process; `None` if it has no such one."""
        lines = self.http("GET", "/metrics?scope=process", port=self.ready[node]["node"]).data.decode().splitlines()
        return next((float(line.split()[1]) for line in lines if line.startswith(f"{name} ")), None)

    def ask(self, question):
        """The answer to a question of an archive, as a document of names, texts and numbers."""
        who = question.get("who", "admin")
        if "s3" in question:
            try:
                answer = getattr(self.s3(who), question["s3"])(**question["with"])
            except ClientError as error:
                return {"error": error.response["Error"]["Code"]}
            return plain({name: value for name, value in answer.items() if name != "ResponseMetadata"})
        if "http" in question:
            return of_http(self.http(question["http"], question["path"], who))
        if "site" in question:
            return of_http(self.http("GET", question["path"], None, {"Host": question["site"]}, port="website"))
        done = self.run(*question["run"], "--json", who=who, check=False)
        records = [json.loads(line) for line in done.stdout.splitlines()]
        # Each type of record by itself: a verb may come to print more of them.
        types = {kind: [record for record in records if record["type"] == kind] for kind in {record["type"] for record in records}}
        return {"exit code": done.returncode, **types}


def words(question):
    """A question as somebody would write it."""
    who = f" (as {question['who'] or 'anonymous'})" if "who" in question else ""
    if "s3" in question:
        named = " ".join(f"{name}={value}" for name, value in question["with"].items())
        return f"S3 {question['s3']} {named}{who}"
    if "http" in question:
        return f"HTTP {question['http']} {question['path']}{who}"
    if "site" in question:
        return f"website {question['site']}{question['path']}"
    return f"cairn {' '.join(question['run'])}{who}"


def told(body):
    return {"length": len(body), "sha256": hashlib.sha256(body).hexdigest()}


def of_http(answer):
    if "json" in answer.headers.get("content-type", ""):
        return {"status": answer.status, "document": json.loads(answer.data)}
    headers = {name.lower(): value for name, value in answer.headers.items() if name.lower() not in OF_THE_MOMENT}
    metadata = {name: value for name, value in headers.items() if name.startswith("x-meta-")}
    return {"status": answer.status, "headers": headers, "metadata": metadata, **told(answer.data)}


def plain(value):
    """What the S3 library gives, in types that JSON has."""
    if isinstance(value, dict):
        return {name: plain(member) for name, member in value.items()}
    if isinstance(value, (list, tuple)):
        return [plain(member) for member in value]
    if isinstance(value, datetime.datetime):
        return value.isoformat()
    return told(value.read()) if hasattr(value, "read") else value


def quoted(text):
    return urllib.parse.quote(text, safe="")
