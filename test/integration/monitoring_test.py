#!/usr/bin/env python3
"""Upstream's metric names and labels, the diagnostic pages, and the ports of the scheduler and the controllers."""

import http.client
import json
import pathlib
import re
import socket
import ssl
import subprocess
import urllib.parse

from harness import COXSWAIN, Cluster, Failure, contains, equal, eventually, free_port, main, run
from harness.https_server import Json, serve

SCHEDULER, CONTROLLERS = free_port(), free_port()
PORTS = ["--set", f"scheduler-secure-port: {SCHEDULER}", "--set", f"controllers-secure-port: {CONTROLLERS}"]
cluster = Cluster("--members", "1", "--hollow-nodes", "2", *PORTS, "--set", "logging-format: json")
API = urllib.parse.urlsplit(cluster.status()["members"][0]["api"]).port
PKI = pathlib.Path(cluster.dir, "pki")
CONFIG_MAPS = "/api/v1/namespaces/default/configmaps"
TRACEPARENT = "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01"
webhook_headers = []


def connect(port, admin=True):
    context = ssl.create_default_context(cafile=PKI / "ca.crt")
    if admin:
        context.load_cert_chain(PKI / "kubernetes-admin.crt", PKI / "kubernetes-admin.key")
    return http.client.HTTPSConnection("127.0.0.1", port, context=context, timeout=30)


def call(port, path, body=None, admin=True, **headers):
    connection = connect(port, admin)
    try:
        headers["Content-Type"] = "application/json"
        connection.request("POST" if body else "GET", path, body and json.dumps(body), headers)
        response = connection.getresponse()
        return response.status, response.read().decode()
    except OSError as error:
        raise Failure(f"port {port}: {error}") from error
    finally:
        connection.close()


def expect_series(port, *lines, path="/metrics"):
    """Waits until each of `lines` begins a line of the page."""

    def check():
        page = call(port, path)[1]
        equal([line for line in lines if f"\n{line}" not in page], [], "missing series")
        return page

    return eventually("the series appear", check, pause=0.2)


def request_series(name, verb, resource, scope, first="", group="", dry_run=None):
    dry_run = "" if dry_run is None else f'dry_run="{dry_run}",'
    labels = f'group="{group}",resource="{resource}",scope="{scope}",subresource="",verb="{verb}",version="v1"'
    return f'apiserver_{name}{{{first}component="apiserver",{dry_run}{labels}'


def requests_have_upstreams_labels():
    equal(call(API, CONFIG_MAPS + "?dryRun=All", {"metadata": {"name": "dry"}})[0], 201)
    for path in ("/api/v1/namespaces/default/limitranges", "/api/v1/endpoints"):
        equal(call(API, path)[0], 200)
    for path in ("/api/v1/invented", "/apis/invented/v1/things", "/invented", CONFIG_MAPS + "/a/invented"):
        equal(call(API, path)[0], 404)
    lists = ("LIST", "limitranges", "namespace")
    page = expect_series(
        API,
        request_series("request_total", "POST", "configmaps", "resource", 'code="201",', dry_run="All") + "} 1",
        request_series("request_duration_seconds_bucket", *lists, dry_run="") + ',le="60"} 1',
        request_series("request_sli_duration_seconds_bucket", *lists) + ',le="30"} 1',
        request_series("response_sizes_bucket", *lists) + ',le="1e+06"} 1',
        'apiserver_requested_deprecated_apis{group="",removed_release="",resource="endpoints"',
        'apiserver_resource_objects{group="",resource="namespaces"} 4',
        'apiserver_storage_objects{resource="namespaces"} 4',
        'apiserver_storage_size_bytes{storage_cluster_id="etcd-0"}',
        'apiserver_client_certificate_expiration_seconds_bucket{le="2.592e+06"} 0',
        'apiserver_admission_step_admission_duration_seconds_count{operation="CREATE",rejected="false",type="admit"}',
        'apiserver_admission_controller_admission_duration_seconds_count{name="NamespaceLifecycle",operation="CREATE"',
        'aggregator_unavailable_apiservice{name="v1.apps"} 0',
    )
    equal("invented" in page, False, "a client's word in a label")
    families = re.findall(r"^# TYPE (\w+)", page, re.M)
    equal(len(families), len(set(families)), "each family occurs once")


def a_watch_is_long_running_until_it_ends():
    watch = ("WATCH", "limitranges", "namespace")
    connection = connect(API)
    connection.request("GET", "/api/v1/namespaces/default/limitranges?watch=1")
    response = connection.getresponse()
    expect_series(API, request_series("longrunning_requests", *watch) + "} 1")
    response.close()
    connection.close()
    ended = request_series("request_duration_seconds_count", *watch, dry_run="") + "} 1"
    expect_series(API, request_series("longrunning_requests", *watch) + "} 0", ended)


def clusterloader2_finds_its_series():
    path = "/api/v1/namespaces/default/podtemplates"
    labels = 'group="",resource="podtemplates"'
    size = f"apiserver_resource_size_estimate_bytes{{{labels}}} "
    template = {"spec": {"containers": [{"name": "main", "image": "x" * 10_000}]}}
    for name in "ab":
        equal(call(API, path, {"metadata": {"name": name}, "template": template})[0], 201)
    query = "?watch=1&sendInitialEvents=true&resourceVersionMatch=NotOlderThan&timeoutSeconds=1"
    equal(call(API, path + query)[0], 200)
    page = expect_series(
        API,
        f'apiserver_watch_list_duration_seconds_count{{{labels},scope="namespace",version="v1"}} 1\n',
        f"apiserver_init_events_total{{{labels}}} ",
    )
    equal(20_000 < float(page.split(size)[1].split()[0]) < 24_000, True, "the size of both objects")
    cluster.kubectl("delete", "--raw", path)
    expect_series(API, size + "0\n")


class Webhook(Json):
    def answer(self, path, review):
        webhook_headers.append((self.headers["traceparent"], self.headers["tracestate"]))
        response = {"uid": review["request"]["uid"], "allowed": False, "status": {"code": 429}}
        return {"apiVersion": review["apiVersion"], "kind": "AdmissionReview", "response": response}


def webhooks_are_timed_and_get_the_trace_context():
    port, ca_bundle = serve(Webhook, "hook.default.svc")
    webhook = {
        "name": "deny.example.com",
        "clientConfig": {"url": f"https://127.0.0.1:{port}/", "caBundle": ca_bundle},
        "rules": [{"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"], "resources": ["podtemplates"]}],
        "admissionReviewVersions": ["v1"],
        "sideEffects": "None",
    }
    configurations = "/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations"
    equal(call(API, configurations, {"metadata": {"name": "deny"}, "webhooks": [webhook]})[0], 201)
    template = {"metadata": {"name": "t"}, "template": {"spec": {"containers": [{"name": "c", "image": "c"}]}}}
    for parent in (TRACEPARENT, "malformed"):
        path = "/api/v1/namespaces/default/podtemplates"
        equal(call(API, path, template, traceparent=parent, tracestate="a=b")[0], 429)
    equal(webhook_headers, [(TRACEPARENT, "a=b"), (None, None)])
    page = expect_series(
        API,
        'apiserver_admission_webhook_admission_duration_seconds_count{name="deny.example.com",operation="CREATE",'
        'rejected="true",type="validating"} 2',
        request_series("request_total", "POST", "podtemplates", "resource", 'code="429",', dry_run="") + "} 2",
    )
    equal("apiserver_request_terminations_total" in page, False, "a webhook's 429 as a termination")


def expect_component_metrics():
    cluster.kubectl("create", "job", "once", "--image=once")
    container = {"name": "c", "image": "c", "resources": {"requests": {"cpu": "9999500m"}}}
    for name, gates in (("huge", []), ("gated", [{"name": "example.com/gate"}])):
        pod = {"metadata": {"name": name}, "spec": {"containers": [container], "schedulingGates": gates}}
        equal(call(API, "/api/v1/namespaces/default/pods", pod)[0], 201)
    pending = ['scheduler_pending_pods{queue="unschedulable"} 1', 'scheduler_pending_pods{queue="gated"} 1']
    page = expect_series(
        SCHEDULER,
        *pending,
        'scheduler_schedule_attempts_total{profile="default-scheduler",result="scheduled"} 1',
        'scheduler_pod_scheduling_sli_duration_seconds_count{attempts="',
        'scheduler_queue_incoming_pods_total{event="UnscheduledPodAdd",queue="active"} 2',
        'scheduler_framework_extension_point_duration_seconds_count{extension_point="Bind",'
        'profile="default-scheduler",status="Success"} 1',
        'leader_election_master_status{name="kube-scheduler"} 1',
        'rest_client_requests_total{code="201",host="',
    )
    equal(re.findall(r"^(?:apiserver|workqueue)_.*", page, re.M), [], "other components' metrics")
    expect_series(API, *pending)
    expect_series(
        SCHEDULER,
        'kube_pod_resource_request{namespace="default",node="",pod="huge",priority="0",resource="cpu",'
        'scheduler="default-scheduler",unit="cores"} 9999.5',
        path="/metrics/resources",
    )
    expect_series(
        CONTROLLERS,
        'workqueue_depth{name="job"} 0',
        'workqueue_queue_duration_seconds_bucket{name="job",le="9.999999999999999e-06"}',
        'job_controller_job_syncs_total{action="pods_created",completion_mode="NonIndexed",result="success"} 1',
        "node_collector_evictions_total{zone=",
        "process_cpu_seconds_total",
        "kubernetes_build_info{",
    )


def the_scheduler_and_the_controllers_serve_metrics():
    eventually("the default service account", lambda: cluster.kubectl("get", "serviceaccount", "default"))
    expect_component_metrics()


def their_ports_delegate_authentication_and_authorization():
    cluster.kubectl("create", "serviceaccount", "scraper")
    binding = ["--clusterrole=system:monitoring", "--serviceaccount=default:scraper"]
    cluster.kubectl("create", "clusterrolebinding", "scraper", *binding)
    scraper, other = (cluster.kubectl("create", "token", name).strip() for name in ("scraper", "default"))
    for port in (SCHEDULER, CONTROLLERS):
        equal(call(port, "/healthz", admin=False), (200, "ok"))
        equal(call(port, "/metrics", admin=False)[0], 403)
        for token, code in ((scraper, 200), (other, 403), ("invalid", 401)):
            equal(call(port, "/metrics", admin=False, Authorization=f"Bearer {token}")[0], code)
        equal(call(port, "/metrics/resources", admin=False, Authorization=f"Bearer {scraper}")[0], 403)


def all_components_have_the_diagnostic_pages():
    for port, name in ((API, "apiserver"), (SCHEDULER, "scheduler"), (CONTROLLERS, "controller-manager")):
        contains(call(port, "/livez?verbose")[1], "[+]ping ok\n[+]log ok\n")
        equal(call(port, "/livez/invented")[0], 404)
        expect_series(port, 'kubernetes_healthcheck{name="ping",type="livez"} 1', path="/metrics/slis")
        contains(call(port, "/statusz")[1], f"kube-{name} statusz")
        equal(call(port, "/statusz", Accept="application/json")[0], 406)
        flags = json.loads(call(port, "/flagz", Accept="application/json;g=config.k8s.io;v=v1beta1;as=Flagz")[1])
        equal([flags["flags"][flag] for flag in ("logging-format", "cluster-token")], ["json", "CLASSIFIED"])
    contains(call(API, "/readyz?verbose")[1], "[+]poststarthook/rbac/bootstrap-roles ok")


def json_logs_have_upstreams_keys():
    lines = [json.loads(line) for line in pathlib.Path(cluster.dir, "m1/log").read_text().splitlines()]
    equal({"ts", "logger", "msg", "v"} - lines[0].keys(), set())


def a_scheduler_alone_waits_for_its_port():
    identity = ["--ca-file", PKI / "ca.crt", "--cert-file", PKI / "m1.crt", "--key-file", PKI / "m1.key"]
    command = [COXSWAIN, "scheduler", "--name=alone", f"--server=127.0.0.1:{API}", *identity]
    contains(run(*command, "--bind-address=localhost", check=False)[1], "--bind-address: localhost is not an IP")
    port = free_port()
    command += [f"--secure-port={port}", "--client-ca-file", PKI / "users-ca.crt"]
    with socket.create_server(("127.0.0.1", port)) as taken, subprocess.Popen(command, stderr=subprocess.PIPE) as alone:
        try:
            contains(alone.stderr.readline().decode(), "starting coxswain")
            contains(alone.stderr.readline().decode(), "cannot serve health and metrics")
            taken.close()
            expect_series(port, 'leader_election_master_status{name="kube-scheduler"} 0')
        finally:
            alone.terminate()


def one_process_serves_the_same_metrics():
    global cluster, API, PKI
    cluster.cluster("down")
    cluster = Cluster("--members", "1", "--hollow-nodes", "2", *PORTS, "--set", "role-isolation: none")
    API, PKI = urllib.parse.urlsplit(cluster.status()["members"][0]["api"]).port, pathlib.Path(cluster.dir, "pki")
    the_scheduler_and_the_controllers_serve_metrics()
    their_ports_delegate_authentication_and_authorization()
    expect_series(API, request_series("request_total", "POST", "pods", "resource", 'code="201",', dry_run="") + "} 3")


main(
    [
        requests_have_upstreams_labels,
        a_watch_is_long_running_until_it_ends,
        clusterloader2_finds_its_series,
        webhooks_are_timed_and_get_the_trace_context,
        the_scheduler_and_the_controllers_serve_metrics,
        their_ports_delegate_authentication_and_authorization,
        all_components_have_the_diagnostic_pages,
        json_logs_have_upstreams_keys,
        a_scheduler_alone_waits_for_its_port,
        one_process_serves_the_same_metrics,
    ]
)
