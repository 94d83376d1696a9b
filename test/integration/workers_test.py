#!/usr/bin/env python3
"""An API server with several workers behaves like one server, and its cache serves what the datastore would."""

import collections
import concurrent.futures
import json
import os
import pathlib
import urllib.parse

from harness import Cluster, contains, equal, eventually, main
from harness.api_servers import api_of

WORKERS = 3
os.environ["COXSWAIN_API_WORKERS"] = str(WORKERS)
cluster = Cluster("--members", "1", "--hollow-nodes", "2")
member = cluster.status()["members"][0]
first = api_of(cluster)
# New connections go to the workers in turn.
apis = [first.new_connection() for _ in range(2 * WORKERS)]
RBAC = "/apis/rbac.authorization.k8s.io/v1"


def config_maps(namespace):
    first.expect(201, "POST", "/api/v1/namespaces", {"metadata": {"name": namespace}})
    return f"/api/v1/namespaces/{namespace}/configmaps"


def watch(path):
    response = first.stream(path)
    equal(response.status, 200, path)
    return response


def cpu_by_thread():
    tasks = pathlib.Path(f"/proc/{member['pid']}/task").iterdir()
    return {(t / "comm").read_text().strip(): int((t / "schedstat").read_text().split()[0]) for t in tasks}


def every_worker_serves_requests():
    before = cpu_by_thread()
    for api in apis * 5:
        api.expect(200, "GET", RBAC + "/clusterroles")
        equal(
            api.expect(200, "GET", "/api")["serverAddressByClientCIDRs"][0]["serverAddress"], f"127.0.0.1:{first.port}"
        )
    used = {name: cpu - before[name] for name, cpu in cpu_by_thread().items() if name in before}
    for i in range(1, WORKERS + 1):
        equal(used[f"api-{i}"] > 1e6, True, f"nanoseconds by thread: {used}")


def pods_that_admission_takes_from_their_owner_are_created_once():
    config_maps("taken")
    policies = "/apis/admissionregistration.k8s.io/v1/mutatingadmissionpolic"
    rule = {"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"], "resources": ["pods"]}
    labels = {"taken": "yes"}
    patch = '["ownerReferences", "labels"].map(name, JSONPatch{op: "remove", path: "/metadata/" + name})'
    spec = {
        "reinvocationPolicy": "Never",
        "matchConstraints": {"resourceRules": [rule], "objectSelector": {"matchLabels": labels}},
        "mutations": [{"patchType": "JSONPatch", "jsonPatch": {"expression": patch}}],
    }
    first.expect(201, "POST", policies + "ies", {"metadata": {"name": "take"}, "spec": spec})
    first.expect(201, "POST", policies + "ybindings", {"metadata": {"name": "take"}, "spec": {"policyName": "take"}})
    sets = "/apis/apps/v1/namespaces/taken/replicasets"
    template = {"metadata": {"labels": labels}, "spec": {"containers": [{"name": "c", "image": "i"}]}}
    spec = {"replicas": 2, "selector": {"matchLabels": labels}, "template": template}
    first.expect(201, "POST", sets, {"metadata": {"name": "a"}, "spec": spec})

    def is_synced():
        found = first.expect(200, "GET", sets + "/a")
        return found["status"]["observedGeneration"] == found["metadata"]["generation"]

    for seconds in (1, 2):
        first.expect(200, "PATCH", sets + "/a", {"spec": {"minReadySeconds": seconds}})
        eventually("the ReplicaSet is synced", is_synced)
    equal(len(first.expect(200, "GET", "/api/v1/namespaces/taken/pods")["items"]), 2)


def a_request_sees_what_another_worker_acknowledged():
    maps = config_maps("seen")
    bindings = RBAC + "/namespaces/seen/rolebindings"
    role = {"apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": "cluster-admin"}
    for i in range(60):
        writer, reader = apis[i % len(apis)], apis[(i + 1 + i // len(apis)) % len(apis)]
        binding = {"metadata": {"name": "ann"}, "roleRef": role, "subjects": [{"kind": "User", "name": "ann"}]}
        writer.expect(201, "POST", bindings, binding)
        reader.expect(200, "GET", maps + "?resourceVersion=0", Impersonate_User="ann")
        writer.expect(200, "DELETE", bindings + "/ann")
        reader.expect(403, "GET", maps + "?resourceVersion=0", Impersonate_User="ann")


def all_watchers_get_all_events_in_order():
    maps = config_maps("ordered")
    since = first.expect(200, "GET", maps)["metadata"]["resourceVersion"]
    # More than a worker sends to immediately.
    watches = [watch(f"{maps}?watch=1&labelSelector=a&resourceVersion={since}") for _ in range(80 * WORKERS)]

    def write(index):
        made = [{"metadata": {"name": f"m{index}-{i}", "labels": {"a": "b"}}} for i in range(10)]
        return [apis[index].expect(201, "POST", maps, one)["metadata"]["resourceVersion"] for one in made]

    with concurrent.futures.ThreadPoolExecutor(len(apis)) as pool:
        written = sorted((v for some in pool.map(write, range(len(apis))) for v in some), key=int)
    for response in watches:
        equal([json.loads(response.readline())["object"]["metadata"]["resourceVersion"] for _ in written], written)
        response.close()


def a_crd_that_one_worker_shows_as_established_is_served_by_all():
    schema = {"openAPIV3Schema": {"type": "object"}}
    versions = [{"name": v, "served": True, "storage": v == "v1", "schema": schema} for v in ("v1", "v2")]
    spec = {"group": "example.test", "scope": "Cluster", "names": {"plural": "widgets", "kind": "Widget"}}
    crds = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions"
    events = watch(crds + "?watch=1")
    first.expect(
        201, "POST", crds, {"metadata": {"name": "widgets.example.test"}, "spec": {**spec, "versions": versions}}
    )
    while b'"InitialNamesAccepted"' not in events.readline():
        pass
    for i, api in enumerate(apis):
        widget = {
            "apiVersion": "example.test/v1",
            "kind": "Widget",
            "metadata": {"name": f"w{i}", "labels": {"a": "b"}},
        }
        api.expect(201, "POST", "/apis/example.test/v1/widgets", widget)
    for api in apis:
        items = api.expect(200, "GET", "/apis/example.test/v2/widgets?labelSelector=a%3Db")["items"]
        equal([item["apiVersion"] for item in items], ["example.test/v2"] * len(apis))


def openapi_is_built_once_and_off_the_workers() -> None:
    def fetch(api) -> tuple[str, str]:
        _, headers, text = api.send("GET", "/openapi/v2", {}, None)
        return headers["etag"], json.loads(text)["definitions"]["test.example.v1.Widget"].get("description", "")

    def cpu_of_builder() -> int:
        return cpu_by_thread()["api-openapi"]

    with concurrent.futures.ThreadPoolExecutor(len(apis)) as pool:
        found = set(pool.map(fetch, apis))
    equal(len(found), 1)
    whole = cpu_of_builder()
    patch = [{"op": "add", "path": "/spec/versions/0/schema/openAPIV3Schema/description", "value": "Changed."}]
    crd = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions/widgets.example.test"
    equal(first.send("PATCH", crd, {"Content-Type": "application/json-patch+json"}, json.dumps(patch))[0], 200)
    changed = {fetch(api) for api in apis}
    equal(([text for _, text in changed], changed == found), (["Changed."], False))
    equal(cpu_of_builder() - whole < whole / 2, True, f"nanoseconds: {whole}, then {cpu_of_builder() - whole}")


def pages_show_the_revision_of_the_first_page():
    maps = config_maps("paged")
    eventually("the CA is published", lambda: first.expect(200, "GET", maps + "/kube-root-ca.crt"))
    for i in range(0, 40, 2):
        first.expect(201, "POST", maps, {"metadata": {"name": f"m{i:02}", "labels": {"even": str(i % 4 == 0)}}})
    for start, selector in ((0, ""), (1, "&labelSelector=even%3DTrue")):
        whole = first.expect(200, "GET", f"{maps}?limit=100{selector}")["items"]
        items, token = [], ""
        for i, api in enumerate(apis * 5):
            page = api.expect(200, "GET", f"{maps}?limit=3{selector}&continue={urllib.parse.quote(token)}")
            items += page["items"]
            token = page["metadata"].get("continue")
            if not token:
                break
            equal(page["metadata"].get("remainingItemCount"), None if selector else len(whole) - len(items))
            api.expect(201, "POST", maps, {"metadata": {"name": f"m{39 - 2 * i}-{start}", "labels": {"even": "True"}}})
            api.expect(200, "DELETE", f"{maps}/{whole[-1 - i]['metadata']['name']}")
            api.expect(200, "PATCH", f"{maps}/{whole[3]['metadata']['name']}", {"data": {"i": f"{start}-{i}"}})
        equal(items, whole)


def controllers_and_the_scheduler_work_through_the_workers():
    cluster.kubectl("create", "deployment", "web", "--image=web", "--replicas=4")
    cluster.kubectl("rollout", "status", "deployment/web", "--timeout=50s")
    sli = 'apiserver_request_sli_duration_seconds_count{component="apiserver",group="",resource="pods",scope="resource"'
    contains(cluster.kubectl("get", "--raw", "/metrics"), sli + ',subresource="binding",verb="POST",version="v1"} 4')


def transactions() -> int:
    """The datastore refreshes its metrics every second, so this waits until they include every write so far."""

    def sample(name: str) -> float:
        lines = first.call("GET", "/metrics", accept="*/*").splitlines()
        return next(float(line.split()[1]) for line in lines if line.startswith(name + " "))

    revision = int(first.call("GET", "/api/v1/podtemplates")["metadata"]["resourceVersion"])
    eventually("the metrics are fresh", lambda: sample("etcd_debugging_mvcc_current_revision") >= revision)
    return int(sample("etcd_mvcc_txn_total"))


def at_once(requests: list[tuple[str, str, object]]) -> tuple[dict[int, int], int]:
    """How many responses have each status, and the datastore's transactions meanwhile."""
    before = transactions()
    with concurrent.futures.ThreadPoolExecutor(len(requests)) as pool:
        statuses = collections.Counter(pool.map(lambda r: first.new_connection().request(*r)[0], requests))
    used = transactions() - before
    print(f"# {len(requests)} times {requests[0][0]} {requests[0][1]}: {used} transactions")
    return dict(statuses), used


def writers_of_one_key_do_not_repeat_their_transactions() -> None:
    """The bounds leave room for the controllers' own writes. Without a queue, the counts are 500 to 4,000."""
    at = config_maps("contended").removesuffix("/configmaps")
    first.expect(201, "POST", at + "/resourcequotas", {"metadata": {"name": "q"}, "spec": {"hard": {"secrets": "80"}}})
    eventually("the quota is counted", lambda: first.call("GET", at + "/resourcequotas/q")["status"].get("used"))
    statuses, used = at_once([("POST", at + "/secrets", {"metadata": {"name": f"s{i}"}}) for i in range(100)])
    equal((statuses, used < 400), ({201: 80, 403: 20}, True), f"{used} transactions")

    secret = at + "/secrets/" + first.call("GET", at + "/secrets")["items"][0]["metadata"]["name"]
    statuses, used = at_once([("PATCH", secret, {"metadata": {"labels": {f"l{i}": ""}}}) for i in range(100)])
    equal((statuses, used < 300), ({200: 100}, True), f"{used} transactions")

    pod = {"containers": [{"name": "c", "image": "i"}]}
    for i in range(60):
        first.expect(201, "POST", at + "/pods", {"metadata": {"name": f"p{i}", "labels": {"a": "b"}}, "spec": pod})
    budgets = "/apis/policy/v1/namespaces/contended/poddisruptionbudgets"
    budget = {"minAvailable": 20, "selector": {"matchLabels": {"a": "b"}}}
    first.expect(201, "POST", budgets, {"metadata": {"name": "b"}, "spec": budget})
    eventually("all pods are ready", lambda: first.call("GET", budgets + "/b")["status"]["disruptionsAllowed"] == 40)
    eviction = {"apiVersion": "policy/v1", "kind": "Eviction"}
    requests = [("POST", f"{at}/pods/p{i}/eviction", eviction | {"metadata": {"name": f"p{i}"}}) for i in range(60)]
    statuses, used = at_once(requests)
    equal((statuses, used < 350), ({201: 40, 429: 20}, True), f"{used} transactions")
    first.expect(200, "DELETE", at)
    eventually("the namespace is gone", lambda: not first.answers(at))


def watches_end_cleanly_and_a_restart_loads_many_keys():
    # More keys than are loaded without first finding where the pages end.
    maps = config_maps("many")
    count = 5400

    def write(index):
        for i in range(index, count, len(apis)):
            apis[index].expect(201, "POST", maps, {"metadata": {"name": f"m{i}", "labels": {"a": "b"}}})

    with concurrent.futures.ThreadPoolExecutor(len(apis)) as pool:
        list(pool.map(write, range(len(apis))))
    watches = [watch("/api/v1/namespaces/many/secrets?watch=1") for _ in range(WORKERS)]
    cluster.cluster("down")
    equal([response.read() for response in watches], [b""] * WORKERS)
    cluster.cluster("up")
    for api in apis[:WORKERS]:
        equal(len(api.expect(200, "GET", maps + "?labelSelector=a")["items"]), count)
        api.expect(200, "GET", "/apis/example.test/v2/widgets/w0")


main(
    [
        every_worker_serves_requests,
        a_request_sees_what_another_worker_acknowledged,
        all_watchers_get_all_events_in_order,
        a_crd_that_one_worker_shows_as_established_is_served_by_all,
        openapi_is_built_once_and_off_the_workers,
        pages_show_the_revision_of_the_first_page,
        controllers_and_the_scheduler_work_through_the_workers,
        pods_that_admission_takes_from_their_owner_are_created_once,
        writers_of_one_key_do_not_repeat_their_transactions,
        watches_end_cleanly_and_a_restart_loads_many_keys,
    ]
)
