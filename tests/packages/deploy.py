#!/usr/bin/env python3
"""Whether deploy/ is what Helm, Kubernetes and Compose take, with several values. No cluster is asked, and none runs."""
import json
import pathlib
import re

import compose_spec
import helm_python
import kubernetes_validate
import yaml

DEPLOY = pathlib.Path(__file__).parents[2] / "deploy"
CHART = DEPLOY / "helm/cairn"
# What the schemas of Kubernetes do not know: resources of the Prometheus operator.
FOREIGN = {"ServiceMonitor"}


def render(chart, **values):
    """The resources by kind and name. Each is checked against the schema of the newest and of the oldest Kubernetes that the chart is for."""
    chart.validate_schema(values)
    found = {}
    for name, text in chart.render(values, name="store", namespace="prod").items():
        for resource in yaml.safe_load_all(text) if name.endswith(".yaml") else ():
            if not resource:
                continue
            if resource["kind"] not in FOREIGN:
                for version in ("1.27", kubernetes_validate.latest_version()):
                    kubernetes_validate.validate(resource, version, strict=True)
            found[resource["kind"], resource["metadata"]["name"]] = resource
    return found


def refused(chart, **values):
    try:
        chart.validate_schema(values)
    except helm_python.HelmError:
        return True
    return False


def container(resource):
    return resource["spec"]["template"]["spec"]["containers"][0]


def variables(resource):
    return {each["name"]: each.get("value", each.get("valueFrom")) for each in container(resource)["env"]}


def chart():
    lint = helm_python.lint(str(CHART), strict=True)
    assert not lint["errors"], lint
    with helm_python.Chart.load(str(CHART)) as chart:
        plain = render(chart)
        nodes = plain["StatefulSet", "store-cairn"]
        assert not any(kind in ("Secret", "ServiceMonitor") for kind, _ in plain) and plain == render(chart), "a sync must not change the key"
        assert variables(nodes)["CAIRN_NEW_CLUSTER"] == "on-request"
        bare = render(chart, rbac={"create": False}, auth={"existingSecret": "key"})
        assert ("Role", "store-cairn") not in bare and "initContainers" not in bare["StatefulSet", "store-cairn"]["spec"]["template"]["spec"]
        assert "topology.kubernetes.io/zone" in variables(nodes)["CAIRN_ZONE"]["fieldRef"]["fieldPath"]

        pod = render(chart, shutdownDelay=60)["StatefulSet", "store-cairn"]
        assert variables(pod)["CAIRN_SHUTDOWN_DELAY"] == "60" and pod["spec"]["template"]["spec"]["terminationGracePeriodSeconds"] == 150

        rules = render(chart, ingress={"host": "store.example", "s3Host": "s3.example", "tlsSecret": "tls"})["Ingress", "store-cairn"]["spec"]["rules"]
        assert [(rule["host"], rule["http"]["paths"][0]["path"]) for rule in rules] == [("store.example", "/v1"), ("s3.example", "/")]
        assert ("Ingress", "store-cairn") not in plain

        alone = render(chart, replicas=1)["StatefulSet", "store-cairn"]
        assert "," not in variables(alone)["CAIRN_MASTERS"], "the first node waits for all that are named"

        # More or fewer nodes must restart none.
        more = render(chart, replicas=5)["StatefulSet", "store-cairn"]
        assert more["spec"].pop("replicas") == 5 and nodes["spec"].pop("replicas") == 3 and more["spec"] == nodes["spec"]

        fewer = render(chart, replicas=3, drainFrom=5, auth={"existingSecret": "key"})
        job = fewer["Job", "store-cairn-drain"]
        assert container(job)["command"][:3] == ["cairn-leave", "--keep", "3"]
        assert job["metadata"]["annotations"]["helm.sh/hook"] == "pre-upgrade,pre-rollback"
        assert variables(job)["CAIRN_SECRET_KEY"]["secretKeyRef"] == {"name": "key", "key": "secret-key", "optional": True}
        assert not any("secrets" in rule["resources"] for rule in fewer["Role", "store-cairn"]["rules"])

        tls = render(chart, tls={"existingSecret": "certificate"}, serviceMonitor={"enabled": True, "labels": {"team": "files"}, "existingSecret": "monitor"},
                     persistence={"size": "2Ti", "storageClass": "fast"}, buckets=["photos"], env={"CAIRN_SCRUB_RATE": 16, "CAIRN_DISK_CAPACITY": 5e10}, drainFrom=4)
        told = variables(tls["StatefulSet", "store-cairn"])
        assert told["CAIRN_ADVERTISE"].startswith("https://") and told["CAIRN_TLS_KEY"] == "/tls/tls.key" and told["CAIRN_SCRUB_RATE"] == "16"
        assert told["CAIRN_DISK_CAPACITY"] == "50000000000"
        monitor = tls["ServiceMonitor", "store-cairn"]
        endpoint, = monitor["spec"]["endpoints"]
        assert endpoint["basicAuth"]["password"] == {"name": "monitor", "key": "secret-key"}
        relabeling, = endpoint["relabelings"]
        wanted = re.findall(r'job=(~?)"([^"]*)"', (DEPLOY / "prometheus/alerts.yml").read_text())
        assert wanted and relabeling["targetLabel"] == "job"
        for is_pattern, job in wanted:
            assert re.fullmatch(job if is_pattern else re.escape(job), relabeling["replacement"]), f"an alert looks for the job {job}"
        asked = tls["Service", "store-cairn-nodes"]
        assert endpoint["scheme"] == "https" and endpoint["port"] in [port["name"] for port in asked["spec"]["ports"]]
        assert monitor["spec"]["selector"]["matchLabels"].items() <= asked["metadata"]["labels"].items()

        for wrong in ({"replicas": 0}, {"replica": 3}, {"persistence": {"size": "much"}}, {"env": {"lower": "x"}}, {"buckets": ["A"]}):
            assert refused(chart, **wrong), wrong


def compose():
    for name, services in (("one.yaml", {"cairn"}), ("three.yaml", {"first-start", "n1", "n2", "n3"})):
        # Compose puts variables in before it checks anything.
        text = re.sub(r"\$\{\w+:([-?])([^}]*)\}", lambda found: found[2] if found[1] == "-" else "given", (DEPLOY / "compose" / name).read_text())
        project = compose_spec.PyCompose.from_json(json.dumps(yaml.safe_load(text)))
        project.validate()
        project.to_spec()
        assert set(project.service_names()) == services


chart()
compose()
print("deploy/: the chart and the Compose files are what their schemas say")
