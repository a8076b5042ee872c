#!/usr/bin/env python3
"""Whether the dashboard and the alert rules of deploy/ show something: monitoring.py FOLDER, with the programs of Prometheus

Prometheus scrapes three nodes as deploy/packaging/examples/prometheus.yml says, with a key that may only monitor, and answers every expression of both
files with numbers. It listens on loopback alone, and ends with this program.
"""
import base64
import json
import math
import os
import pathlib
import re
import socket
import ssl
import subprocess
import sys
import tempfile
import threading
import time
import urllib.parse
import urllib.request

import yaml
from grafana_foundation_sdk.cog import plugins
from grafana_foundation_sdk.cog.encoder import JSONEncoder
from grafana_foundation_sdk.models.dashboard import Dashboard

TOP = pathlib.Path(__file__).resolve().parents[2]
PROMETHEUS = pathlib.Path(sys.argv[1])
ALERTS = TOP / "deploy/prometheus/alerts.yml"
DASHBOARD = json.loads((TOP / "deploy/grafana/cairn.json").read_text())
CONFIG = yaml.safe_load((TOP / "deploy/packaging/examples/prometheus.yml").read_text())
# Prometheus is a minute old here: what is asked about days is asked about this.
RANGE = "30s"
PATIENCE = 90


def run(*command, **more):
    done = subprocess.run(command, capture_output=True, text=True, timeout=300, **more)
    assert done.returncode == 0, f"{' '.join(map(str, command))}: {done.stdout}{done.stderr}"
    return done.stdout


def lost(given, kept, path=""):
    """Parts of a document that its reader did not understand."""
    if isinstance(given, dict) and isinstance(kept, dict):
        for name, value in given.items():
            if name in kept:
                yield from lost(value, kept[name], f"{path}.{name}")
            elif value not in (None, False, "", [], {}):
                yield f"{path}.{name}"
    elif isinstance(given, list) and isinstance(kept, list) and len(given) == len(kept):
        for index, (value, other) in enumerate(zip(given, kept)):
            yield from lost(value, other, f"{path}[{index}]")
    elif given != kept:
        yield path


def check_dashboard():
    plugins.register_default_plugins()
    unknown = list(lost(DASHBOARD, json.loads(JSONEncoder().encode(Dashboard.from_json(DASHBOARD)))))
    assert not unknown, f"Grafana does not know these parts of the dashboard: {unknown}"


def check_alerts_fire(folder):
    """On series that a healthy cluster does not have: each alert here, and no other."""
    cases = {
        "CairnErrors": {'cairn_gateway_requests_total{job="cairn",instance="a",status="503"}': "0+60x30"},
        "CairnGone": {'up{job="cairn/space/name",instance="a"}': "1x5 stale"},
        "CairnMemoryDamaged": {"cairn_read_cache_damaged_total": "0x10 1x20"},
        "CairnMasterDiskFull": {"cairn_master_disk_free_bytes": "1000000x30", "cairn_master_disk_size_bytes": "1000000000x30"},
    }
    tests = [
        {
            "interval": "1m",
            "input_series": [{"series": name, "values": values} for name, values in series.items()],
            "promql_expr_test": [
                {
                    "expr": 'count by (alertname) (ALERTS{alertstate="firing"})',
                    "eval_time": "25m",
                    "exp_samples": [{"labels": f'{{alertname="{alert}"}}', "value": 1}],
                }
            ],
        }
        for alert, series in cases.items()
    ]
    file = pathlib.Path(folder) / "alerts-test.yml"
    file.write_text(yaml.safe_dump({"rule_files": [str(ALERTS)], "tests": tests}))
    run(PROMETHEUS / "promtool", "test", "rules", file)


def expressions():
    """Each with where it stands, as it has an answer while nothing is wrong."""
    for panel in DASHBOARD["panels"]:
        for target in panel.get("targets", []):
            yield f"dashboard, {panel['title']}", target["expr"].replace("$job", "cairn").replace("$__rate_interval", RANGE)
    for group in yaml.safe_load(ALERTS.read_text())["groups"]:
        for rule in group["rules"]:
            # 0 in place of no answer, if nothing is to be told.
            answered = re.sub(r" (==|!=|<=|>=|<|>) (?!bool)", r" \1 bool ", rule["expr"])
            yield rule["alert"], answered.replace(" unless ", " and ")


class Cluster:
    def __init__(self, folder):
        self.folder = f"{folder}/cluster"
        last = run(TOP / "scripts/cluster", "up", self.folder, "--nodes", "3", "--tls").splitlines()[-1]
        self.facts = dict(word.split("=", 1) for word in last.split())
        self.trust = ssl.create_default_context(cafile=self.facts["ca"])
        self.key = base64.b64encode(f"{self.facts['access']}:{self.facts['secret']}".encode()).decode()

    def cli(self, *words):
        return run(TOP / "scripts/cluster", "cli", self.folder, *words)

    def apis(self):
        ready = pathlib.Path(self.folder).glob("*/ready")
        return [urllib.parse.urlsplit(json.loads(path.read_text())["api"]).netloc for path in ready]

    def ask(self, method, path, body=None):
        request = urllib.request.Request(f"{self.facts['api']}/v1/{path}", body, {"Authorization": f"Basic {self.key}"}, method=method)
        with urllib.request.urlopen(request, context=self.trust, timeout=30) as answer:
            return answer.read()

    def use(self, stop):
        """Requests of every kind, so that there is something to be counted."""
        while not stop.wait(0.1):
            self.ask("PUT", "objects/photos/a", os.urandom(100_000))
            self.ask("GET", "objects/photos/a")
            self.ask("GET", "objects/photos?list")
            self.ask("DELETE", "objects/photos/a")


class Prometheus:
    def __init__(self, folder, cluster):
        key = f"{folder}/cairn.key"
        cluster.cli("admin", "key", "create", "prometheus", "--grant", "monitoring", "--out", key)
        job, = CONFIG["scrape_configs"]
        assert job["basic_auth"]["password_file"] == "cairn.key"
        job.update(scrape_interval="1s", scheme="https", tls_config={"ca_file": cluster.facts["ca"]}, static_configs=[{"targets": cluster.apis()}])
        config = pathlib.Path(folder) / "prometheus.yml"
        config.write_text(yaml.safe_dump(CONFIG))
        (config.parent / CONFIG["rule_files"][0]).write_text(ALERTS.read_text())
        run(PROMETHEUS / "promtool", "check", "config", config)
        with socket.socket() as free:
            free.bind(("127.0.0.1", 0))
            address = f"127.0.0.1:{free.getsockname()[1]}"
        self.url = f"http://{address}/api/v1/query?query="
        options = [f"--config.file={config}", f"--storage.tsdb.path={folder}/data", f"--web.listen-address={address}"]
        with open(f"{folder}/prometheus.log", "wb") as log:
            self.process = subprocess.Popen([PROMETHEUS / "prometheus", *options], stdout=log, stderr=log)

    def values(self, expression):
        """The numbers that it answers."""
        try:
            with urllib.request.urlopen(self.url + urllib.parse.quote(expression), timeout=10) as answer:
                found = json.load(answer)["data"]["result"]
        except urllib.error.URLError as error:
            # It starts, or does not understand the question.
            assert getattr(error, "code", 503) == 503, f"{expression}: {error.read().decode()}"
            return []
        return [value for value in (float(one["value"][1]) for one in found) if not math.isnan(value)]

    def wait(self, wanted):
        """What it has no numbers for after a while, of names and expressions."""
        until = time.monotonic() + PATIENCE
        while (wanted := [(name, expression) for name, expression in wanted if not self.values(expression)]) and time.monotonic() < until:
            time.sleep(1)
        return wanted


def main():
    check_dashboard()
    with tempfile.TemporaryDirectory(prefix="cairn-test-monitoring-") as folder:
        check_alerts_fire(folder)
        cluster, stop = Cluster(folder), threading.Event()
        prometheus = None
        try:
            cluster.cli("mb", "photos")
            user = threading.Thread(target=cluster.use, args=(stop,), daemon=True)
            user.start()
            prometheus = Prometheus(folder, cluster)
            asked = list(expressions())
            # Days and hours become seconds, also of a question within a question.
            asked = [(name, re.sub(r"\[\d+[smhd]:\d+[smhd]\]", f"[{RANGE}:1s]", text)) for name, text in asked]
            asked = [(name, re.sub(r"\[\d+[smhd]\]", f"[{RANGE}]", text)) for name, text in asked]
            silent = prometheus.wait([*asked, ("every node is scraped", 'sum(up{job="cairn"}) == 3')])
            assert not silent, "no answer to:\n" + "\n".join(f"{name}: {expression}" for name, expression in silent)
            # What every process says of the cluster counts once.
            disks = prometheus.values("count(max by (job, node, disk) (cairn_disk_up))")
            assert disks == [3], disks
        finally:
            stop.set()
            if prometheus:
                prometheus.process.terminate()
                prometheus.process.wait(30)
            run(TOP / "scripts/cluster", "down", cluster.folder, "--wipe")
    print(f"deploy/: Prometheus answers all {len(asked)} expressions of dashboard and alerts")


main()
