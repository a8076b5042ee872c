#!/usr/bin/env python3
"""tests/s3-tests/run.py CHECKOUT [s3|iam]: runs ceph/s3-tests, or one of its two parts, for `scripts/test --full s3-tests`.

Each part gets a new cluster of one node. The known failures are those that docs/s3-compatibility.md names with their reasons.
Any other failure, a known failure that passes, and other totals than that page has are errors.
"""

import base64
import collections
import configparser
import json
import os
import re
import subprocess
import sys
import tempfile
from pathlib import Path
from urllib.parse import urlsplit
from xml.etree import ElementTree

import boto3

TOP = Path(__file__).resolve().parents[2]
PAGE = "docs/s3-compatibility.md"
S3_FILES = ["s3tests/functional/test_s3.py", "s3tests/functional/test_headers.py"]
IAM_FILES = ["s3tests/functional/test_iam.py", "s3tests/functional/test_sts.py"]
PASS, SKIP, FAIL = "pass", "skip themselves", "do not pass"
# The suite waits for days of 10 seconds.
SETTINGS = 'new-bucket-ownership = "ObjectWriter"\nsignature-version-2 = "all"\ntest-lifecycle-day = 9\n'
# Its accounts, each a tenant. It reads all these sections, also where no test uses them.
ACCOUNTS = ["s3 main", "s3 alt", "s3 tenant", "iam", "iam root", "iam alt root"]


def cluster(*arguments):
    command = [TOP / "scripts/cluster", *arguments]
    return subprocess.run(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, text=True, check=True).stdout


def start(directory):
    """The fields of the last line of `scripts/cluster up`."""
    directory.mkdir()
    keys = directory / "kms-keys"
    keys.touch(mode=0o600)
    keys.write_text("".join(f"testkey-{n}:{base64.b64encode(os.urandom(32)).decode()}\n" for n in (1, 2)))
    (directory / "config.toml").write_text(f'kms-keys = "{keys}"\n{SETTINGS}')
    return dict(field.split("=", 1) for field in cluster("up", directory, "--nodes", "1", "--tls").splitlines()[-1].split())


def client(service, fields, key):
    credentials = {"aws_access_key_id": key["access_key"], "aws_secret_access_key": key["secret_key"]}
    return boto3.client(service, endpoint_url=fields["endpoint"], region_name=fields["region"], verify=fields["ca"], **credentials)


def account(directory, fields, tenant, options):
    created = cluster("cli", directory, "--json", "admin", "key", "create", f"s3-tests-{tenant}", "--tenant", str(tenant), *options)
    key = json.loads(created.splitlines()[0])
    owner = client("s3", fields, key).list_buckets()["Owner"]
    names = {"user_id": owner["ID"], "display_name": owner["DisplayName"], "email": f"{tenant}@example.com", "tenant": tenant}
    return {"access_key": key["access_key"], "secret_key": key["secret_key"], **names}


def configure(directory, fields, *options):
    """The suite's configuration. `options`: of the key of each account."""
    endpoint = urlsplit(fields["endpoint"])
    config = configparser.RawConfigParser({"host": endpoint.hostname, "port": endpoint.port, "is_secure": True, "ssl_verify": False})
    config["fixtures"] = {"bucket prefix": "cairn-{random}-"}
    for tenant, section in enumerate(ACCOUNTS, start=1):
        config[section] = account(directory, fields, tenant, options)
    config["s3 main"]["api_name"] = fields["region"]
    return config


def outcomes(checkout, directory, config, *selection):
    """What became of each test, by its name without `test_`: (outcome, message)."""
    path, report = directory / "s3tests.conf", directory / "report.xml"
    with path.open("w") as file:
        config.write(file)
    command = [sys.executable, "-m", "pytest", "-p", "no:cacheprovider", "-q", "--tb=no", "-rN", "--disable-warnings", f"--junitxml={report}"]
    code = subprocess.run([*command, *selection], cwd=checkout, env={**os.environ, "S3TEST_CONF": str(path)}, check=False).returncode
    # 1: some tests failed.
    if code not in (0, 1):
        sys.exit(f"s3-tests: pytest ended with exit code {code}")
    found = {}
    for case in ElementTree.parse(report).iter("testcase"):
        name = case.get("name").removeprefix("test_")
        if problems := case.findall("failure") + case.findall("error"):
            found[name] = (FAIL, problems[0].get("message", ""))
        else:
            found.setdefault(name, (PASS if case.find("skipped") is None else SKIP, ""))
    return found


def run_s3(checkout, directory, fields):
    return outcomes(checkout, directory, configure(directory, fields), *S3_FILES)


def run_iam(checkout, directory, fields):
    """Here [s3 alt] is a user in the account of [iam], and its id is its name."""
    config = configure(directory, fields, "--iam")
    iam, user = client("iam", fields, config["iam"]), {"UserName": "alt"}
    iam.create_user(**user)
    key = iam.create_access_key(**user)["AccessKey"]
    config["s3 alt"].update(access_key=key["AccessKeyId"], secret_key=key["SecretAccessKey"], user_id=key["UserName"])
    config["iam root"]["user_id"] = client("sts", fields, config["iam root"]).get_caller_identity()["Account"]

    def run(selected, action):
        text = json.dumps({"Version": "2012-10-17", "Statement": {"Effect": "Allow", "Action": action, "Resource": "*"}})
        iam.put_user_policy(**user, PolicyName="s3-tests", PolicyDocument=text)
        return outcomes(checkout, directory, config, *IAM_FILES, "-k", selected)

    # A test of an Allow proves nothing if the user has the right already, and one of a Deny nothing if it has not.
    # Before each test, the suite lists the buckets.
    found = run("test_allow_", "s3:ListAllMyBuckets")
    # It fails, and leaves its Deny and a bucket that no later test could clear away.
    last = "test_deny_multipart_actions_in_user_policy"
    return found | run(f"not test_allow_ and not {last}", "s3:*") | run(last, "s3:*")


# By name: the heading of its section of the page, and what runs it.
PARTS = {"s3": ("Ceph's S3 test suite", run_s3), "iam": ("Ceph's tests of IAM and STS", run_iam)}


def differences(section, found):
    """A line for everything that is not as a section of the page says."""
    names = re.sub(r"\*\*.*?\*\*", "", section.partition("\n### ")[2], flags=re.DOTALL).partition("\n- ")[2]
    known = set(re.findall(r"\w+", names))
    for name, (outcome, message) in sorted(found.items()):
        if outcome == FAIL and name not in known:
            yield f"{name} fails: {message[:300]}"
        elif outcome != FAIL and name in known:
            yield f"{name} does not fail any more: remove it from {PAGE}"
    for name in sorted(known - found.keys()):
        yield f"{name} is not in this checkout: take the commit that {PAGE} names"
    totals = collections.Counter(outcome for outcome, _ in found.values())
    for outcome in (PASS, SKIP, FAIL):
        written = int(re.search(rf"^\| {outcome} \| (\d+)", section, flags=re.MULTILINE)[1])
        if totals[outcome] != written:
            yield f"{totals[outcome]} tests {outcome}, and {PAGE} says {written}"


def check(checkout, heading, run):
    """Runs a part, and returns its differences from the page."""
    directory = Path(tempfile.mkdtemp(prefix="s3-tests-"), "cluster")
    fields = start(directory)
    # Some tests make their own connections, and ignore ssl_verify.
    os.environ.update(SSL_CERT_FILE=fields["ca"], REQUESTS_CA_BUNDLE=fields["ca"])
    try:
        found = run(checkout, directory, fields)
    finally:
        cluster("down", directory)
    return differences((TOP / PAGE).read_text().partition(f"\n## {heading}\n")[2].partition("\n## ")[0], found)


def main(checkout, parts):
    if not Path(checkout, S3_FILES[0]).is_file():
        sys.exit(f"s3-tests: {checkout} is no checkout of ceph/s3-tests: it lacks {S3_FILES[0]}")
    for name in [name for name in os.environ if name.startswith("AWS_")]:
        del os.environ[name]
    os.environ.update(AWS_CONFIG_FILE=os.devnull, AWS_SHARED_CREDENTIALS_FILE=os.devnull, AWS_EC2_METADATA_DISABLED="true")
    if wrong := [line for part in parts for line in check(checkout, *PARTS[part])]:
        sys.exit("\n".join(wrong))
    print(f"s3-tests: the failures are the known ones of {PAGE}")


if __name__ == "__main__":
    if len(sys.argv) < 2 or not PARTS.keys() >= set(sys.argv[2:]):
        sys.exit(__doc__)
    main(sys.argv[1], sys.argv[2:] or PARTS)
