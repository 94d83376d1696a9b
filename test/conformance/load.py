#!/usr/bin/env python3
"""Runs clusterloader2's load test, unmodified, against one member with hollow nodes."""

import argparse
import json
import pathlib
import socket
import subprocess
import urllib.parse

import yaml

from conformance.kube_prometheus import Prometheus
from harness import Cluster, equal, eventually, main

ADDRESS = "198.51.100.2"  # of in_own_network. The Service proxy does not connect to loopback
PORT = 9090
OVERRIDES = {
    "CL2_ENABLE_VIOLATIONS_FOR_API_CALL_PROMETHEUS": True,
    "CL2_DEFAULT_QPS": 100,
    # These need containers that run, or kube-proxy.
    "CL2_ENABLE_IN_CLUSTER_NETWORK_LATENCY": False,
    "CL2_ENABLE_SLO_MEASUREMENT": False,
    "PROMETHEUS_SCRAPE_KUBE_PROXY": False,
}
# The test expects its Jobs to keep running, but hollow nodes finish them at once.
LONG_JOBS = """
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicy
metadata: {name: long-jobs}
spec:
  reinvocationPolicy: Never
  matchConstraints:
    resourceRules: [{apiGroups: [batch], apiVersions: [v1], operations: [CREATE], resources: [jobs]}]
  mutations:
  - patchType: ApplyConfiguration
    applyConfiguration:
      expression: >
        Object{spec: Object.spec{template: Object.spec.template{
          metadata: Object.spec.template.metadata{annotations: {"hollow/run-for": "24h"}}}}}
---
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicyBinding
metadata: {name: long-jobs}
spec: {policyName: long-jobs}
"""
# The test queries Prometheus through its Service, so a pod stands in for the local process.
PROMETHEUS_POD = f"""
apiVersion: v1
kind: Pod
metadata:
  name: prometheus-k8s-0
  namespace: monitoring
  labels: {{prometheus: k8s, app.kubernetes.io/managed-by: prometheus-operator}}
spec:
  schedulerName: none
  containers: [{{name: prometheus, image: prometheus, ports: [{{name: web, containerPort: {PORT}}}]}}]
"""


def parse_options():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--program", required=True, type=pathlib.Path, help="the clusterloader2 binary")
    parser.add_argument("--source", required=True, type=pathlib.Path, help="the clusterloader2 directory of perf-tests")
    parser.add_argument("--report", required=True, type=pathlib.Path, help="directory for the log and the results")
    parser.add_argument("--nodes", type=int, default=1000, help="number of hollow nodes (default: %(default)s)")
    parser.add_argument("--throughput", type=int, default=100, help="pods per second (default: %(default)s)")
    parsed = parser.parse_args()
    for path in (parsed.program, parsed.source / "testing/load/config.yaml"):
        if not path.is_file():
            parser.error(f"{path} does not exist")
    with socket.socket() as probe:
        try:
            probe.bind((ADDRESS, PORT))
        except OSError:
            parser.error("needs a network namespace of its own: run `tools/dev conformance load` as root")
    return parsed


options = parse_options()
options.report.mkdir(parents=True, exist_ok=True)
cluster = Cluster("--members", "1", "--hollow-nodes", str(options.nodes))


def start_prometheus():
    status, pki = cluster.status(), pathlib.Path(cluster.dir, "pki")
    targets = {
        "apiserver": urllib.parse.urlsplit(status["members"][0]["api"]).netloc,
        "kube-scheduler": "127.0.0.1:10259",
        "kube-controller-manager": "127.0.0.1:10257",
    }
    admin = pki / "kubernetes-admin"
    tls = {"insecure_skip_verify": True, "cert_file": f"{admin}.crt", "key_file": f"{admin}.key"}
    configs = [
        {"job_name": job, "scheme": "https", "tls_config": tls, "static_configs": [{"targets": [target]}]}
        for job, target in targets.items()
    ]
    # The test waits for four healthy targets.
    configs.append({"job_name": "prometheus", "static_configs": [{"targets": [f"{ADDRESS}:{PORT}"]}]})
    rules = yaml.safe_load((options.source / "pkg/prometheus/manifests/prometheus-rules.yaml").read_text())
    return Prometheus(configs, rules["spec"]["groups"], f"{ADDRESS}:{PORT}", "30s")


def the_cluster_and_prometheus_are_ready():
    ready = lambda: cluster.kubectl("get", "nodes", "--no-headers").count(" Ready ")  # noqa: E731
    eventually("all nodes are Ready", lambda: ready() == options.nodes, seconds=300, pause=1)
    prometheus = start_prometheus()
    eventually("all four targets are up", lambda: len(prometheus.query("up == 1")) == 4, seconds=90, pause=1)
    cluster.kubectl("create", "namespace", "monitoring")
    for manifest in (LONG_JOBS, PROMETHEUS_POD):
        eventually("the manifest is applied", lambda m=manifest: cluster.kubectl("apply", "-f", "-", stdin=m))
    running = {"phase": "Running", "podIP": ADDRESS, "conditions": [{"type": "Ready", "status": "True"}]}
    patch = ["--subresource=status", "--type=merge", "-p", json.dumps({"status": running})]
    cluster.kubectl("patch", "pod", "prometheus-k8s-0", "--namespace=monitoring", *patch)


def the_load_test_passes():
    report = options.report.resolve()
    (report / "overrides.yaml").write_text(yaml.safe_dump(OVERRIDES | {"CL2_LOAD_TEST_THROUGHPUT": options.throughput}))
    command = [
        options.program.resolve(),
        "--provider=kind",  # which skips what needs SSH, a control-plane Node or pprof
        f"--kubeconfig={cluster.kubeconfig}",
        f"--nodes={options.nodes}",
        f"--master-internal-ip={ADDRESS}",
        "--testconfig=testing/load/config.yaml",
        f"--testoverrides={report}/overrides.yaml",
        f"--report-dir={report}",
        "--enable-prometheus-server",
        "--tear-down-prometheus-server=false",
        "--enable-exec-service=false",
    ]
    with (report / "clusterloader2.log").open("w") as log:
        done = subprocess.run(command, cwd=options.source, stdout=log, stderr=log, check=False)
    (report / "metrics.txt").write_text(cluster.kubectl("get", "--raw", "/metrics"))
    (report / "coxswain.log").write_bytes(next(pathlib.Path(cluster.dir).glob("m*/log")).read_bytes())
    equal(done.returncode, 0, f"the exit code of clusterloader2 (see {report}/clusterloader2.log)")


main([the_cluster_and_prometheus_are_ready, the_load_test_passes])
