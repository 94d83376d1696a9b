#!/usr/bin/env python3
"""Runs kube-prometheus' control-plane rules and dashboards against three members, healthy and with five faults."""

import argparse
import http.client
import json
import os
import pathlib
import re
import signal
import ssl
import time
import urllib.parse

from conformance.kube_prometheus import Manifests, Prometheus
from harness import Cluster, equal, eventually, free_port, main, run, scratch

# Queries that have no data with upstream's components under this load either, except for the Go runtime's.
WITHOUT_DATA = {
    r"go_goroutines": "there is no Go runtime",
    r"scheduler_volume_scheduling_duration_seconds": "upstream has removed the metric",
    r'code=~"3\.\."': "nothing redirects",
    r'rest_client_requests_total.*code=~"5\.\."': "no request of the scheduler or the controllers fails with 5xx",
    r'rest_client_requests_total{job="kube-scheduler".*code=~"4\.\."': "no request of the scheduler is rejected",
    r'rate\(apiserver_request_sli_duration_seconds_bucket{[^}]*le=~"30': "kube-prometheus drops that bucket",
}

options = argparse.ArgumentParser(description=__doc__)
options.add_argument("--repository", required=True, metavar="DIR", help="a local clone of kube-prometheus")
manifests = Manifests(options.parse_args().repository)
cluster = Cluster("--members", "3", "--hollow-nodes", "3")
cluster.expects_crashes = True
status = cluster.status()
pki = pathlib.Path(cluster.dir, "pki")


def apply(manifest):
    cluster.kubectl("apply", "-f", "-", stdin=manifest if isinstance(manifest, str) else json.dumps(manifest))


def connect(identity):
    context = ssl.create_default_context(cafile=status["ca"])
    context.load_cert_chain(f"{identity}.crt", f"{identity}.key")
    port = urllib.parse.urlsplit(status["members"][0]["api"]).port
    return http.client.HTTPSConnection("127.0.0.1", port, context=context, timeout=30)


def call(connection, method, path, body=None):
    kind = "application/merge-patch+json" if method == "PATCH" else "application/json"
    connection.request(method, path, body and json.dumps(body), {"Content-Type": kind})
    response = connection.getresponse()
    response.read()
    return response.status


cluster.kubectl("create", "namespace", "monitoring")
for name in ("serviceAccount", "clusterRole", "clusterRoleBinding"):
    apply(manifests.text(f"prometheus-{name}"))
cluster.kubectl("create", "deployment", "web", "--image=web")
admin = connect(pki / "kubernetes-admin")
rule_groups = manifests.rule_groups()
targets = {
    "apiserver": [urllib.parse.urlsplit(member["api"]).netloc for member in status["members"]],
    "kube-scheduler": [f"127.0.0.{i}:10259" for i in (1, 2, 3)],
    "kube-controller-manager": [f"127.0.0.{i}:10257" for i in (1, 2, 3)],
}
token = cluster.kubectl("create", "token", "prometheus-k8s", "--namespace=monitoring").strip()
prometheus = Prometheus(manifests.scrape_configs(targets, token, status["ca"]), rule_groups)


def expect_alerts(expected, keep_failing=lambda: None):
    """These alerts start to fire, and no others."""
    before = set(fired)

    def all_fire():
        keep_failing()
        fired.update(prometheus.alerts("firing"))
        return expected <= fired

    equal(expected & before, set(), "alerts that fired before their fault")
    eventually(f"{expected} fire", all_fire, seconds=90, pause=0.5)
    equal(fired - before, expected, "new alerts")


fired = set()


def a_healthy_cluster_raises_no_alert():
    eventually("all 18 targets are up", lambda: len(prometheus.query("up == 1")) == 18, pause=0.5)
    # The API server's own work queues are idle without CRDs or APIServices.
    schema = {"openAPIV3Schema": {"type": "object"}}
    spec = {"group": "example.com", "scope": "Cluster", "names": {"plural": "things", "kind": "Thing"}}
    spec["versions"] = [{"name": "v1", "served": True, "storage": True, "schema": schema}]
    definition = {"metadata": {"name": "things.example.com"}, "spec": spec}
    equal(call(admin, "POST", "/apis/apiextensions.k8s.io/v1/customresourcedefinitions", definition), 201)
    for step in range(40):
        scale = {"spec": {"replicas": 1 + step % 4 * 3}}
        equal(call(admin, "PATCH", "/apis/apps/v1/namespaces/default/deployments/web/scale", scale), 200)
        for path in ("/api/v1/pods", "/api/v1/namespaces/default/pods", "/api/v1/namespaces/default", "/readyz"):
            equal(call(admin, "GET", path), 200, path)
        equal(call(admin, "GET", "/api/v1/namespaces/missing"), 404)
        time.sleep(1)
        equal(prometheus.alerts("pending|firing"), set(), "alerts")


def a_dead_webhook_burns_the_error_budget():
    webhook = {
        "name": "dead.example.com",
        "clientConfig": {"url": f"https://127.0.0.1:{free_port()}/"},
        "rules": [{"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"], "resources": ["secrets"]}],
        "admissionReviewVersions": ["v1"],
        "sideEffects": "None",
    }
    kind = {"apiVersion": "admissionregistration.k8s.io/v1", "kind": "ValidatingWebhookConfiguration"}
    apply(kind | {"metadata": {"name": "dead"}, "webhooks": [webhook]})

    def write():
        for _ in range(25):
            equal(call(admin, "POST", "/api/v1/namespaces/default/secrets", {"metadata": {"name": "s"}}), 500)

    expect_alerts({"KubeAPIErrorBudgetBurn"}, write)


def the_rules_and_panels_have_data():
    # Reads that fail, for the panel of read errors.
    for _ in range(2):
        equal(call(admin, "GET", "/api/v1/pods?resourceVersion=999999999&resourceVersionMatch=NotOlderThan"), 504)
        time.sleep(5)
    time.sleep(5)
    records = [rule for group in rule_groups for rule in group["rules"] if "record" in rule]
    subjects = [("recording rules", rule["record"], [rule["expr"]]) for rule in records] + list(manifests.panels())
    counts, unexplained = {}, []
    for source, title, queries in subjects:
        empty = [query for query in queries if not prometheus.query(query)]
        counts.setdefault(source, []).append(len(empty) < len(queries))
        for query in empty:
            reasons = [why for pattern, why in WITHOUT_DATA.items() if re.search(pattern, query)]
            print(f"# no data in {source}, {title}: {reasons[0] if reasons else query}")
            if not reasons:
                unexplained.append(title)
    for source, have_data in counts.items():
        print(f"# {source}: {sum(have_data)} of {len(have_data)} have data")
    equal(unexplained, [], "rules and panels without data")


def an_unavailable_aggregated_api_is_reported():
    spec = {"group": "gone.example.com", "version": "v1", "groupPriorityMinimum": 100, "versionPriority": 1}
    spec |= {"service": {"namespace": "default", "name": "gone"}, "insecureSkipTLSVerify": True}
    kind = {"apiVersion": "apiregistration.k8s.io/v1", "kind": "APIService"}
    apply(kind | {"metadata": {"name": "v1.gone.example.com"}, "spec": spec})
    expect_alerts({"KubeAggregatedAPIDown"})


def an_expiring_client_certificate_is_reported():
    identity = f"{scratch()}/expiring"
    key = ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-nodes", "-keyout", f"{identity}.key"]
    request = run("openssl", "req", "-new", *key, "-subj", "/CN=expiring")
    signer = ["-CA", pki / "users-ca.crt", "-CAkey", pki / "users-ca.key"]
    run("openssl", "x509", "-req", *signer, "-days", "2", "-out", f"{identity}.crt", stdin=request)
    client = connect(identity)
    expect_alerts({"KubeClientCertificateExpiration"}, lambda: [call(client, "GET", "/version") for _ in range(20)])


def a_hung_scheduler_is_reported():
    log = pathlib.Path(cluster.dir, "m2/log").read_text()
    os.kill(int(re.findall(r"started the scheduler process \(pid (\d+)\)", log)[-1]), signal.SIGSTOP)
    expect_alerts({"KubeSchedulerInstanceUnreachable", "TargetDown"})


def a_lost_member_is_reported():
    cluster.cluster("kill-member", "m3")
    expect_alerts({"KubeAPIInstanceUnreachable", "KubeControllerManagerInstanceUnreachable"})


main(
    [
        a_healthy_cluster_raises_no_alert,
        a_dead_webhook_burns_the_error_budget,
        the_rules_and_panels_have_data,
        an_unavailable_aggregated_api_is_reported,
        an_expiring_client_certificate_is_reported,
        a_hung_scheduler_is_reported,
        a_lost_member_is_reported,
    ]
)
