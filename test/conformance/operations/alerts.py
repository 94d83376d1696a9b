#!/usr/bin/env python3
"""Prometheus scrapes a control-plane node, and evaluates the shipped alerts and the dashboard's queries."""

import atexit
import json
import subprocess
from typing import Any

from harness import SOURCE, equal, eventually, free_port, main, run
from harness.loopback import ROOT, LoopbackHost, start

FILES = SOURCE / "packaging/monitoring"
METRICS, PROMETHEUS = (f"127.0.0.1:{free_port()}" for _ in range(2))
node = LoopbackHost("a", 11)


def query(expression: str) -> list[Any]:
    reply = run("curl", "-sf", "--data-urlencode", "query=" + expression, f"http://{PROMETHEUS}/api/v1/query")
    return json.loads(reply)["data"]["result"]


def alerts_are(*names: str) -> None:
    # A shared test machine may really have one.
    active = 'ALERTS{alertname!="CoxswainSlowDisk"}'
    eventually("the alerts", lambda: not equal({a["metric"]["alertname"] for a in query(active)}, set(names)), pause=1)


def every_panel_has_data_and_no_alert_is_active() -> None:
    start([node], f"--set=listen-metrics-urls: http://{METRICS}", "--set=snapshot-schedule: 5s")
    config = {
        "global": {"scrape_interval": "1s", "evaluation_interval": "1s"},
        "rule_files": [str(FILES / "alerts.yaml")],
        "scrape_configs": [{"job_name": "cp", "static_configs": [{"targets": [METRICS]}]}],
    }
    (ROOT / "config").write_text(json.dumps(config))
    flags = ("--config.file=config", "--storage.tsdb.path=tsdb", f"--web.listen-address={PROMETHEUS}")
    atexit.register(subprocess.Popen(["prometheus", *flags, "--log.level=error"], cwd=ROOT).kill)
    for panel in json.loads((FILES / "dashboard.json").read_text())["panels"]:
        eventually(panel["title"], lambda p=panel: query(p["targets"][0]["expr"].replace("$job", "cp")), pause=1)
    alerts_are()
    equal(query("up")[0]["value"][1], "1")


def faults_raise_their_alerts() -> None:
    node.coxctl("stop")
    alerts_are("CoxswainNodeDown")
    bucket = f"snapshot-s3-url: s3://b\nsnapshot-s3-endpoint: http://127.0.0.1:{free_port()}\n"
    node.config.write_text(node.config.read_text() + bucket + "snapshot-s3-credentials-file: /dev/null\n")
    node.coxctl("start")
    alerts_are("CoxswainSnapshotUploadFailing")


main([every_panel_has_data_and_no_alert_is_active, faults_raise_their_alerts])
