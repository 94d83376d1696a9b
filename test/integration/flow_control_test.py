#!/usr/bin/env python3
"""API Priority and Fairness, request timeouts, the memory budget and the log of slow requests."""

import concurrent.futures
import json
import pathlib
import re
import socket
import threading

from harness import COXSWAIN, Cluster, contains, equal, eventually, main, run, scratch
from harness.api_servers import api_of
from harness.https_server import Json, serve

MEMORY_LIMIT = 256 << 20
c = Cluster("--members", "1", "--set", "memory-limit: 256Mi", "--set", "slow-request-threshold: 200ms")
api = api_of(c)
FLOW = "/apis/flowcontrol.apiserver.k8s.io/v1"
MAPS = "/api/v1/namespaces/default/configmaps"
DUMP = "/debug/api_priority_and_fairness/dump_"
gate = threading.Event()


class Webhook(Json):
    def answer(self, _, review):
        gate.wait(60)
        response = {"uid": review["request"]["uid"], "allowed": True}
        return {"apiVersion": "admission.k8s.io/v1", "kind": "AdmissionReview", "response": response}


def send(user, method, path, body=None):
    """(status, headers, text), on a new connection."""
    headers = {"Content-Type": "application/json", **({"Impersonate-User": user} if user else {})}
    status, got, text = api.new_connection().send(method, path, headers, body and json.dumps(body).encode())
    return status, got, text.decode()


def text_of(path):
    return send("", "GET", path)[2]


def log():
    return pathlib.Path(c.dir, "m1/log").read_text()


def metric(name):
    return sum(float(value) for value in re.findall(rf"^{name}\S* (\S+)$", text_of("/metrics"), re.M))


def blocked_write(user, name, query=""):
    """It waits in the webhook until the gate opens."""
    return send(user, "POST", MAPS + query, {"metadata": {"name": name, "labels": {"blocked": "yes"}}})


def dangling(name):
    conditions = api.expect(200, "GET", f"{FLOW}/flowschemas/{name}")["status"].get("conditions", [])
    return [condition["status"] for condition in conditions if condition["type"] == "Dangling"]


def set_up():
    c.kubectl("create", "clusterrolebinding", "all", "--clusterrole=edit", "--group=system:authenticated")
    port, ca_bundle = serve(Webhook, "hook.default.svc")
    hook = {
        "name": "slow.example.test",
        "clientConfig": {"url": f"https://127.0.0.1:{port}/", "caBundle": ca_bundle},
        "rules": [{"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"], "resources": ["configmaps"]}],
        "objectSelector": {"matchLabels": {"blocked": "yes"}},
        "sideEffects": "None",
        "admissionReviewVersions": ["v1"],
        "timeoutSeconds": 30,
    }
    path = "/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations"
    api.expect(201, "POST", path, {"metadata": {"name": "slow"}, "webhooks": [hook]})
    eventually("the role is aggregated", lambda: send("alice", "GET", MAPS)[0] == 200)


def the_defaults_exist_and_classify_requests():
    schemas = {one["metadata"]["name"]: one for one in api.expect(200, "GET", FLOW + "/flowschemas")["items"]}
    equal(len(schemas), 11)
    equal(dangling("system-nodes"), ["False"])
    level = api.expect(200, "GET", FLOW + "/prioritylevelconfigurations/global-default")
    headers = send("alice", "GET", "/version")[1]
    equal(headers["X-Kubernetes-PF-FlowSchema-UID"], schemas["global-default"]["metadata"]["uid"])
    equal(headers["X-Kubernetes-PF-PriorityLevel-UID"], level["metadata"]["uid"])
    equal(metric('apiserver_flowcontrol_nominal_limit_seats{priority_level="workload-low"'), 245)


def a_full_level_queues_then_rejects_and_spares_the_others():
    rule = {"verbs": ["*"], "apiGroups": ["*"], "resources": ["*"], "namespaces": ["*"]}
    spec = {
        "priorityLevelConfiguration": {"name": "jail"},
        "matchingPrecedence": 2,
        "rules": [{"subjects": [{"kind": "User", "user": {"name": "mallory"}}], "resourceRules": [rule]}],
    }
    api.expect(201, "POST", FLOW + "/flowschemas", {"metadata": {"name": "jail"}, "spec": spec})
    eventually("the FlowSchema is dangling", lambda: dangling("jail") == ["True"])
    equal(send("mallory", "GET", MAPS)[0], 200)
    response = {"type": "Queue", "queuing": {"queues": 1, "handSize": 1, "queueLengthLimit": 1}}
    spec = {"type": "Limited", "limited": {"nominalConcurrencyShares": 0, "limitResponse": response}}
    api.expect(201, "POST", FLOW + "/prioritylevelconfigurations", {"metadata": {"name": "jail"}, "spec": spec})
    eventually("the FlowSchema has its level", lambda: dangling("jail") == ["False"])

    def jail_has(waiting, executing):
        return re.search(
            rf"^jail, +\d+, +\w+, +false, +{waiting}, +{executing},", text_of(DUMP + "priority_levels"), re.M
        )

    with concurrent.futures.ThreadPoolExecutor() as pool:
        first = pool.submit(blocked_write, "mallory", "first")
        eventually("one request executes", lambda: jail_has(0, 1))
        equal(send("mallory", "GET", MAPS + "?timeout=1s")[0], 429)
        second = pool.submit(send, "mallory", "GET", MAPS + "/first")
        eventually("one request waits", lambda: jail_has(1, 1))
        status, headers, text = send("mallory", "GET", MAPS)
        equal((status, headers["Retry-After"], text), (429, "1", "Too many requests, please try again later.\n"))
        assert headers["X-Kubernetes-PF-PriorityLevel-UID"]
        equal(send("alice", "GET", MAPS)[0], 200)
        contains(text_of(DUMP + "requests?includeRequestDetails=1"), MAPS + "/first")
        contains(text_of(DUMP + "queues"), "jail,")
        mallory = next(row for row in json.loads(text_of("/debug/load"))["users"] if row["name"] == "mallory")
        equal((mallory["priorityLevel"], mallory["queued"]), ("jail", 1))
        equal(send("alice", "GET", "/debug/load")[0], 403)
        gate.set()
        equal((first.result()[0], second.result()[0]), (201, 200))
    for reason in ("time-out", "queue-full"):
        labels = f'flow_schema="jail",priority_level="jail",reason="{reason}"'
        equal(metric("apiserver_flowcontrol_rejected_requests_total{" + labels), 1)
    eventually("the rejections are logged", lambda: 'user="mallory" priority_level=jail' in log())
    assert re.search(r'slow request: user="mallory" verb="create" .* webhook\["slow.example.test"\]=\d+', log())


def a_request_times_out_and_is_logged():
    gate.clear()
    status, _, text = blocked_write("alice", "late", "?timeout=300ms")
    gate.set()
    equal((status, json.loads(text)["reason"]), (504, "Timeout"))
    eventually(
        "the failure is logged", lambda: re.search(r'failed request: user="alice" .*status=504.*allotted', log())
    )
    equal(send("alice", "GET", MAPS + "/late")[0], 404)
    status, _, text = send("alice", "GET", "/version?timeout=soon")
    equal(status, 400)
    contains(text, "invalid timeout specified in the request URL")


def a_yaml_list_is_one_document():
    for name in ("yaml-1", "yaml-2"):
        metadata = {"name": name, "labels": {"yaml": "yes"}}
        api.expect(201, "POST", MAPS, {"metadata": metadata})
        api.expect(200, "PATCH", f"{MAPS}/{name}", {"metadata": {"annotations": {"a": "text\n\n\n"}}})
    for path in (MAPS + "?labelSelector=yaml", MAPS + "?labelSelector=none"):
        text = api.send("GET", path, {"Accept": "application/yaml"}, None)[2].decode()
        equal(re.findall(r"^(?:\w+|\.\.\.)", text, re.M), ["apiVersion", "items", "kind", "metadata"])
        equal(len(re.findall("^- ", text, re.M)), len(api.expect(200, "GET", path)["items"]))


def a_changed_default_is_reset_unless_it_is_marked():
    for name, marked in (("probes", "false"), ("service-accounts", "true")):
        metadata = {"annotations": {"apf.kubernetes.io/autoupdate-spec": marked}}
        patch = {"metadata": metadata, "spec": {"matchingPrecedence": 77}}
        api.expect(200, "PATCH", f"{FLOW}/flowschemas/{name}", patch)
    c.kubectl("delete", "prioritylevelconfigurations", "--all")
    equal(send("alice", "GET", MAPS)[0], 200)
    c.cluster("down")
    c.cluster("up")
    precedence = {
        one["metadata"]["name"]: one["spec"] for one in api.expect(200, "GET", FLOW + "/flowschemas")["items"]
    }
    equal([precedence[name]["matchingPrecedence"] for name in ("probes", "service-accounts")], [77, 9000])
    equal(dangling("service-accounts"), ["False"])


def only_a_flood_of_large_writes_is_paced():
    paced = 'coxswain_overload_actions_total{action="pace_large_writes"'

    def write(_):
        body = {"metadata": {"name": "large"}, "data": {"a": "x" * 900_000}}
        return send("paced", "POST", MAPS + "?dryRun=All", body)[0]

    equal(write(0), 201)
    equal(metric(paced), 0)
    with concurrent.futures.ThreadPoolExecutor(4) as pool:
        eventually("the writes are paced", lambda: set(pool.map(write, range(12))) == {201} and metric(paced) > 0)


def clients_that_never_read_are_shed_at_the_memory_limit():
    for i in range(12):
        api.expect(201, "POST", MAPS, {"metadata": {"name": f"big-{i}"}, "data": {"a": "x" * 1_000_000}})
    requests = [f"GET {MAPS}/big-0 HTTP/1.1\r\nHost: a\r\nImpersonate-User: eve\r\n\r\n" * 4] * 400
    connections = []
    for request in requests:
        plain = socket.socket()
        plain.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
        plain.connect(("127.0.0.1", api.port))
        connections.append(api.context.wrap_socket(plain, server_hostname="127.0.0.1"))
        connections[-1].sendall(request.encode())
    eventually("load is shed", lambda: metric("coxswain_memory_shed_total") > 0)
    equal(send("alice", "GET", MAPS + "/big-1")[0], 200)
    eventually("the server is within its budget", lambda: metric("coxswain_memory_used_bytes") < MEMORY_LIMIT)
    contains(log(), "shedding load")
    equal(metric('coxswain_overload_actions_total{action="shed_') > 0, True)
    for connection in connections:
        connection.close()


def stored_objects_cannot_outgrow_the_budget():
    """Each way adds to the stored objects although it looks cheap."""
    padding, leases = "x" * 60_000, "/apis/coordination.k8s.io/v1/namespaces/default/leases"
    connection = api.new_connection()

    def write(user, method, path, body):
        kind = "application/merge-patch+json" if method == "PATCH" else "application/json"
        headers = {"Content-Type": kind, "Impersonate-User": user}
        return connection.send(method, path, headers, json.dumps(body).encode())[0]

    def compressible(i):
        return write("copier", "POST", MAPS, {"metadata": {"name": f"copy-{i}"}, "data": {"a": padding[:48_000]}})

    def new_lease(i):
        return write("lessee", "POST", leases, {"metadata": {"name": f"l{i}", "annotations": {"a": padding}}})

    def small_patch(i):
        if i % 5 == 0:
            api.expect(201, "POST", MAPS, {"metadata": {"name": f"grown-{i // 5}"}})
        return write("patcher", "PATCH", f"{MAPS}/grown-{i // 5}", {"data": {f"k{i}": padding}})

    api.expect(201, "POST", leases, {"metadata": {"name": "held"}, "spec": {"holderIdentity": "a"}})
    equal(write("lessee", "PATCH", leases + "/held", {"spec": {"holderIdentity": "b"}}), 200)
    for attempt in (compressible, new_lease, small_patch):
        statuses = map(attempt, range(MEMORY_LIMIT // len(padding)))
        equal(next((status for status in statuses if status > 201), None), 429, attempt.__name__)

    containers = [{"name": "c", "image": "i", "args": [padding]}]
    template = {"metadata": {"labels": {"a": "b"}}, "spec": {"containers": containers, "nodeName": "none"}}
    spec = {"replicas": 5000, "selector": {"matchLabels": {"a": "b"}}, "template": template}
    sets = "/apis/apps/v1/namespaces/default/replicasets"
    api.expect(201, "POST", sets, {"metadata": {"name": "huge"}, "spec": spec})
    rejected = 'apiserver_flowcontrol_rejected_requests_total{flow_schema="kube-system-service-accounts"'
    eventually("the controller is stopped", lambda: metric(rejected) > 0, seconds=120)
    equal(write("lessee", "PATCH", leases + "/held", {"spec": {"holderIdentity": "c"}}), 200, "a renewal")
    equal(write("lessee", "DELETE", sets + "/huge", {}), 200)


def bad_settings_name_their_flag():
    for flag, value in (("--memory-limit", "10Mi"), ("--request-timeout", "soon"), ("--goaway-chance", "0.5")):
        contains(run(COXSWAIN, "server", "--insecure", "--data-dir", scratch(), flag, value, check=False)[1], flag)


main(
    [
        set_up,
        the_defaults_exist_and_classify_requests,
        a_full_level_queues_then_rejects_and_spares_the_others,
        a_request_times_out_and_is_logged,
        a_yaml_list_is_one_document,
        a_changed_default_is_reset_unless_it_is_marked,
        only_a_flood_of_large_writes_is_paced,
        clients_that_never_read_are_shed_at_the_memory_limit,
        stored_objects_cannot_outgrow_the_budget,
        bad_settings_name_their_flag,
    ]
)
