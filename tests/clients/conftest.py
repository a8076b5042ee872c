"""Clusters and files for tests with clients that no one here wrote.

Run by scripts/test, which installs the clients (tests/requirements.txt) and says which program to test (CAIRN_BIN).
"""

import base64
import hashlib
import json
import os
import pathlib
import random
import shutil
import ssl
import stat
import subprocess
import tempfile
import time
import urllib.request

import pytest

TOP = pathlib.Path(__file__).resolve().parents[2]
# Whether this is the short list of tests, without those that tests/full-only.txt names.
SHORT = bool(os.environ.get("CAIRN_SHORT"))
FULL_ONLY = tuple(line for line in (TOP / "tests/full-only.txt").read_text().splitlines() if line.startswith("test_"))
SEED = int(os.environ.get("CAIRN_SEED", "20261123"))

FILES = 3000
FILES_BYTES = 500 << 20
LARGE_BYTES = int(2.1 * (1 << 30)) + 12345

KEY_NAMES = ["key1", "key2"]
ODD_NAMES = [
    "-rf",
    "--",
    " leading and trailing ",
    "two  spaces",
    "new\nline",
    "tab\there",
    "quote\"s and 'more'",
    "back\\slash",
    "percent%41%2F%",
    "plus+and&amp;<tag>?query=1#fragment",
    "[glob]{a,b}*",
    "semi;colon:and|pipe$HOME`id`",
    "ünïcödé",
    "日本語のファイル",
    "emoji \U0001f5ff",
    "e\u0301 decomposed",
    "\u00e9 composed",
    "...",
    "..hidden",
    "~tilde",
    "x" * 255,
    "é" * 127,
    "empty",
    "control\x01character",
]


class Cluster:
    """A cluster run by scripts/cluster, with what clients need to reach it."""

    def __init__(self, folder, *options, settings=""):
        self.folder = folder
        folder.mkdir(parents=True, exist_ok=True)
        keys = self._named_keys()
        (folder / "config.toml").write_text(f'kms-keys = "{keys}"\naccess-log = true\n{settings}\n')
        last = self._script("up", *options).splitlines()[-1]
        fields = dict(field.split("=", 1) for field in last.split())
        self.s3, self.api, self.region = fields["endpoint"], fields["api"], fields["region"]
        self.access, self.secret = fields["access"], fields["secret"]
        self.pids = fields["pids"].split(",")
        # Certificates to trust, of a cluster with TLS.
        self.ca = fields.get("ca")

    def _named_keys(self):
        """A file with two keys that objects can be encrypted under by name."""
        keys = self.folder / "kms-keys"
        keys.touch(mode=0o600)
        keys.write_text("".join(f"{name}:{base64.b64encode(name.encode() * 8).decode()}\n" for name in KEY_NAMES))
        return keys

    def _script(self, verb, *arguments):
        command = [str(TOP / "scripts/cluster"), verb, str(self.folder), *arguments]
        done = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True)
        assert done.returncode == 0, f"{command}: {done.stderr}"
        return done.stdout

    def restart(self, name, settings=None):
        """Ends a process and starts it again; with `settings`, these replace all earlier ones."""
        self._script("kill", name, "TERM")
        if settings is not None:
            (self.folder / "config.toml").write_text(settings)
        self._script("start", name)

    def metric(self, name):
        """A value of /metrics, by its name with labels; 0 if it is not there."""
        lines = self.curl("-f", f"{self.api}/metrics?scope=process").stdout.decode().splitlines()
        return sum(float(line.split()[-1]) for line in lines if line.startswith(f"{name} "))

    def alarms(self):
        """What `cairn admin status` lists for an operator, a line each."""
        return "\n".join(json.loads(self.curl("-f", f"{self.api}/v1/admin/status").stdout)["alarms"])

    def cli(self, *arguments, check=True, **options):
        """Runs `cairn ARGUMENTS`."""
        options.setdefault("stdin", subprocess.DEVNULL)
        command = [str(TOP / "scripts/cluster"), "cli", str(self.folder), *map(str, arguments)]
        done = subprocess.run(command, capture_output=True, **options)
        if check:
            assert done.returncode == 0, f"cairn {arguments}: {done.returncode} {done.stderr.decode()}"
        return done

    def environment(self):
        """Variables for tools that speak S3."""
        return {
            **{name: value for name, value in os.environ.items() if not name.startswith(("AWS_", "RCLONE_"))},
            "AWS_ACCESS_KEY_ID": self.access,
            "AWS_SECRET_ACCESS_KEY": self.secret,
            "AWS_DEFAULT_REGION": self.region,
            "AWS_CONFIG_FILE": os.devnull,
            "AWS_SHARED_CREDENTIALS_FILE": os.devnull,
            "AWS_EC2_METADATA_DISABLED": "true",
            "RCLONE_CONFIG": os.devnull,
            "RCLONE_CONFIG_CAIRN_TYPE": "s3",
            "RCLONE_CONFIG_CAIRN_PROVIDER": "Other",
            "RCLONE_CONFIG_CAIRN_ENDPOINT": self.s3,
            "RCLONE_CONFIG_CAIRN_REGION": self.region,
            "RCLONE_CONFIG_CAIRN_ACCESS_KEY_ID": self.access,
            "RCLONE_CONFIG_CAIRN_SECRET_ACCESS_KEY": self.secret,
            "RCLONE_CONFIG_CAIRN_FORCE_PATH_STYLE": "true",
            **({"AWS_CA_BUNDLE": self.ca, "RCLONE_CA_CERT": self.ca} if self.ca else {}),
        }

    def run(self, *command, check=True, **options):
        """Runs a tool with those variables."""
        options.setdefault("stdin", subprocess.DEVNULL)
        done = subprocess.run(list(map(str, command)), env=self.environment(), capture_output=True, **options)
        if check:
            assert done.returncode == 0, f"{command}: {done.returncode} {done.stdout.decode()} {done.stderr.decode()}"
        return done

    def aws(self, *arguments, **options):
        return self.run("aws", "--endpoint-url", self.s3, *arguments, **options)

    def rclone(self, *arguments, **options):
        return self.run("rclone", *arguments, **options)

    def curl(self, *arguments, **options):
        trust = ["--cacert", self.ca] if self.ca else []
        return self.run("curl", "-q", *trust, "-sS", "--path-as-is", "-g", "-u", f"{self.access}:{self.secret}", *arguments, **options)

    def boto3(self, key=None, s3_options={}, **settings):
        import boto3
        from botocore.config import Config

        config = Config(s3={"addressing_style": "path", **s3_options}, retries={"mode": "standard"}, **settings)
        return boto3.client(
            "s3",
            endpoint_url=self.s3,
            region_name=self.region,
            aws_access_key_id=key[0] if key else self.access,
            aws_secret_access_key=key[1] if key else self.secret,
            config=config,
            verify=self.ca,
        )

    def urlopen(self, request):
        """Opens a URL as someone without credentials."""
        trust = ssl.create_default_context(cafile=self.ca) if self.ca else None
        return urllib.request.urlopen(request, context=trust)

    def access_log(self):
        """The lines of the access logs, as text."""
        lines = []
        for log in sorted(self.folder.glob("*/log")):
            lines += [line for line in log.read_text().splitlines() if "cairn_gateway::access" in line]
        return lines

    def close(self):
        self._script("down", "--wipe")


@pytest.fixture(scope="session")
def base():
    """A folder on a real file system, removed at the end."""
    folder = pathlib.Path(tempfile.mkdtemp(prefix="cairn-clients-"))
    yield folder
    shutil.rmtree(folder, ignore_errors=True)


# Over plain HTTP clients sign what they send chunk by chunk, and choose other checksums. Everything else they do as over TLS.
PLAIN_HTTP = {"test_boto3.py", "test_programs.py", "test_signing.py"}


def pytest_ignore_collect(collection_path):
    """The short list lacks the clients that these files import."""
    return (SHORT and collection_path.name in FULL_ONLY) or None


def pytest_sessionstart():
    for line in FULL_ONLY:
        file, _, test = line.partition("::")
        path = pathlib.Path(__file__).with_name(file)
        if not path.exists() or f"def {test}" not in path.read_text():
            raise pytest.UsageError(f"tests/full-only.txt names {line}, and there is no such test")


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport():
    return without_skip((yield))


@pytest.hookimpl(wrapper=True)
def pytest_make_collect_report():
    return without_skip((yield))


def without_skip(report):
    """No test passes by doing nothing: one that lacks something fails, and says what."""
    if report.skipped:
        report.outcome, report.longrepr = "failed", f"tests may not be skipped or expected to fail: {report.longrepr}"
        vars(report).pop("wasxfail", None)
    return report


def pytest_collection_modifyitems(config, items):
    """The full list: everything over https, and over http what differs there or has chosen that scheme."""

    def is_wanted(item):
        if SHORT:
            return not f"{item.path.name}::{item.name}".startswith(FULL_ONLY)
        scheme = item.callspec.params.get("cluster") if hasattr(item, "callspec") else None
        is_http_only = any(mark.args[0] == "cluster" for mark in item.iter_markers("parametrize"))
        return scheme != "http" or is_http_only or item.path.name in PLAIN_HTTP

    left_out = [item for item in items if not is_wanted(item)]
    config.hook.pytest_deselected(items=left_out)
    items[:] = [item for item in items if is_wanted(item)]


@pytest.fixture(scope="session", params=["http"] if SHORT else ["http", "https"])
def cluster(base, request):
    """One cluster of each scheme for the flows that do not need an empty one."""
    tls = ["--tls"] if request.param == "https" else []
    cluster = Cluster(base / f"cluster-{request.param}", "--nodes", "3", "--replicas", "3", *tls)
    yield cluster
    cluster.close()


@pytest.fixture
def empty_cluster(base):
    cluster = Cluster(base / f"cluster-{random.getrandbits(32):08x}", "--nodes", "3", "--replicas", "3")
    yield cluster
    cluster.close()


@pytest.fixture
def bucket(cluster):
    """A new bucket of the shared cluster."""
    name = f"b-{random.getrandbits(40):010x}"
    cluster.cli("mb", name)
    return name


@pytest.fixture(scope="session")
def files(base):
    """Regular files of this machine's /usr, chosen by the seed, with odd names added."""
    folder = base / "files"
    chosen, total = [], 0
    candidates = []
    for parent, folders, names in os.walk("/usr"):
        folders.sort()
        for name in sorted(names):
            path = os.path.join(parent, name)
            try:
                path.encode()
                status = os.lstat(path)
            except (OSError, UnicodeError):
                continue
            if stat.S_ISREG(status.st_mode) and os.access(path, os.R_OK) and status.st_size <= 64 << 20:
                candidates.append((path, status.st_size))
    random.Random(SEED).shuffle(candidates)
    for path, size in candidates:
        if len(chosen) == FILES - len(ODD_NAMES):
            break
        if total + size <= FILES_BYTES:
            chosen.append(path)
            total += size
    for path in chosen:
        target = folder / path.lstrip("/")
        target.parent.mkdir(parents=True, exist_ok=True)
        shutil.copyfile(path, target)
    dice = random.Random(SEED)
    for number, name in enumerate(ODD_NAMES):
        target = folder / ("odd names" if number % 2 else "odd") / name
        target.parent.mkdir(parents=True, exist_ok=True)
        target.write_bytes(b"" if name == "empty" else dice.randbytes(dice.choice([1, 100, 20_000, 70_000, 1_500_000])))
    return folder


@pytest.fixture(scope="session")
def large(base):
    """One large file, in a folder of its own."""
    folder = base / "large"
    folder.mkdir()
    dice, left = random.Random(SEED + 1), LARGE_BYTES
    with open(folder / "large file", "wb") as file:
        while left:
            block = dice.randbytes(min(left, 8 << 20))
            file.write(block)
            left -= len(block)
    return folder


def tree(folder):
    """Digest of every file below a folder, by name."""
    digests = {}
    for parent, _, names in os.walk(os.fsencode(folder)):
        for name in names:
            path = os.path.join(parent, name)
            with open(path, "rb") as file:
                digests[os.path.relpath(path, os.fsencode(folder))] = hashlib.file_digest(file, "blake2b").hexdigest()
    return digests


def assert_same(expected, found):
    """Compares two results of tree()."""
    missing, extra = sorted(expected.keys() - found.keys()), sorted(found.keys() - expected.keys())
    assert not missing and not extra, f"missing {missing[:5]} ({len(missing)}), extra {extra[:5]} ({len(extra)})"
    other = [name for name, digest in expected.items() if found[name] != digest]
    assert not other, f"other bytes in {other[:5]} ({len(other)})"


def eventually(look, seconds=120):
    """What `look` returns, as soon as that is true."""
    deadline = time.monotonic() + seconds
    while not (found := look()):
        assert time.monotonic() < deadline, f"not within {seconds} s"
        time.sleep(0.05)
    return found


def record(cluster, kind, *words):
    lines = map(json.loads, cluster.cli("--json", *words).stdout.splitlines())
    return next(line for line in lines if line["type"] == kind)


def converted(cluster):
    """The status of the code, once chunks are stored in it: a writer that meets a slow node, or knows an earlier code, makes other forms."""

    def look():
        status = record(cluster, "code", "admin", "code", "status")
        return status["chunks_to_convert"] == 0 and status

    return eventually(look)


def import_bucket(stores, *options, check=True):
    """Runs `cairn import` on the new store; returns its exit code and what it printed."""
    old, new = stores
    environment = {**os.environ, "AWS_ACCESS_KEY_ID": old.access, "AWS_SECRET_ACCESS_KEY": old.secret, "CAIRN_S3_ENDPOINT": new.s3}
    done = new.cli("--json", "import", *options, check=False, env=environment)
    lines = [json.loads(line) for line in done.stdout.splitlines() + done.stderr.splitlines()]
    assert done.returncode == 0 or not check, lines
    return done.returncode, lines
