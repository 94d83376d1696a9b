"""kube-prometheus' control-plane rules, dashboards and scrape settings, and a local Prometheus."""

import atexit
import json
import math
import pathlib
import re
import subprocess
import urllib.parse
import urllib.request

import yaml
from harness import Failure, eventually, free_port, run, scratch

COMMIT = "4d719f1dea8853540b3823ab1fbe6be74a9953b3"
SERVICE_MONITORS = {
    "apiserver": "Apiserver",
    "kube-scheduler": "KubeScheduler",
    "kube-controller-manager": "KubeControllerManager",
}
GROUPS = re.compile(r"apiserver|scheduler|controller-manager|^kubernetes-system$")
DASHBOARDS = ("apiserver.json", "scheduler.json", "controller-manager.json")
# The only changes: short intervals, and `for`. The range windows are as published.
INTERVAL = "2s"
FOR = "4s"


class Manifests:
    def __init__(self, repository):
        self.directory = repository
        if run("git", "-C", self.directory, "cat-file", "-e", COMMIT, check=False)[0] != 0:
            raise Failure(f"{repository} is not a clone of kube-prometheus that has commit {COMMIT}")

    def text(self, name):
        return run("git", "-C", self.directory, "show", f"{COMMIT}:manifests/{name}.yaml")

    def read(self, name):
        return yaml.safe_load(self.text(name))

    def rule_groups(self):
        published = self.read("kubernetesControlPlane-prometheusRule")["spec"]["groups"]
        groups = [group for group in published if GROUPS.search(group["name"])]
        general = self.read("kubePrometheus-prometheusRule")["spec"]["groups"][0]["rules"]
        groups.append({"name": "general", "rules": [rule for rule in general if rule["alert"] == "TargetDown"]})
        for group in groups:
            group["interval"] = INTERVAL
            for rule in group["rules"]:
                if "for" in rule:
                    rule["for"] = FOR
        return groups

    def panels(self):
        """The dashboard, title and queries of each panel that has queries."""
        variables = {"$cluster": "", "$instance": ".+", "$__rate_interval": "5m"}
        files = {}
        for config_map in self.read("grafana-dashboardDefinitions")["items"]:
            files |= config_map["data"]
        for name in DASHBOARDS:
            for panel in json.loads(files[name])["panels"]:
                queries = [re.sub(r"\$\w+", lambda v: variables[v[0]], t["expr"]) for t in panel.get("targets", [])]
                if queries:
                    yield name, panel["title"], queries

    def scrape_configs(self, targets, token, ca_file):
        """What the Prometheus Operator makes of the ServiceMonitors. `targets`: addresses by job."""
        for job, name in SERVICE_MONITORS.items():
            for endpoint in self.read(f"kubernetesControlPlane-serviceMonitor{name}")["spec"]["endpoints"]:
                path, tls = endpoint.get("path", "/metrics"), endpoint["tlsConfig"]
                yield {
                    "job_name": job + path,
                    "metrics_path": path,
                    "scheme": endpoint["scheme"],
                    "bearer_token": token,
                    "tls_config": {"insecure_skip_verify": True}
                    if tls.get("insecureSkipVerify")
                    else {"ca_file": ca_file, "server_name": tls["serverName"]},
                    "static_configs": [{"targets": targets[job], "labels": {"job": job, "metrics_path": path}}],
                    "metric_relabel_configs": [
                        {key.replace("sourceLabels", "source_labels"): value for key, value in rule.items()}
                        for rule in endpoint.get("metricRelabelings", [])
                    ],
                }


class Prometheus:
    def __init__(self, scrape_configs, rule_groups, address=None, interval=INTERVAL):
        directory = pathlib.Path(scratch())
        (directory / "rules.yaml").write_text(yaml.safe_dump({"groups": rule_groups}))
        config = {
            "global": {"scrape_interval": interval, "scrape_timeout": interval, "evaluation_interval": interval},
            "rule_files": ["rules.yaml"],
            "scrape_configs": list(scrape_configs),
        }
        (directory / "prometheus.yaml").write_text(yaml.safe_dump(config))
        self.address = address or f"127.0.0.1:{free_port()}"
        command = [
            "prometheus",
            f"--config.file={directory}/prometheus.yaml",
            f"--storage.tsdb.path={directory}/tsdb",
            f"--web.listen-address={self.address}",
            "--log.level=warn",
        ]
        self.process = subprocess.Popen(command)
        atexit.register(self.close)
        eventually("Prometheus has scraped a target", lambda: self.query("up"), seconds=60, pause=0.5)

    def query(self, expression):
        """The labels and the value of each series that has a number."""
        form = urllib.parse.urlencode({"query": expression}).encode()
        try:
            with urllib.request.urlopen(f"http://{self.address}/api/v1/query", form, timeout=30) as response:
                result = json.load(response)["data"]["result"]
        except OSError as error:
            raise Failure(f"{expression}: {error}") from error
        return [(one["metric"], float(one["value"][1])) for one in result if not math.isnan(float(one["value"][1]))]

    def alerts(self, state):
        return {labels["alertname"] for labels, _ in self.query(f'ALERTS{{alertstate=~"{state}"}}')}

    def close(self):
        self.process.terminate()
        self.process.wait()
