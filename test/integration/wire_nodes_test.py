#!/usr/bin/env python3
"""Hollow nodes in wire mode, as the audit log shows them. The expected requests are those that the kubelet and
kube-proxy of Kubernetes 1.34 made for the same pod."""

import atexit
import collections
import json
import pathlib
import signal
import subprocess
import urllib.parse

from harness import COXSWAIN, Cluster, contains, equal, eventually, main, run, scratch

NODES = ["hollow-node-0", "hollow-node-1"]
KUBELET, PROXY = "system:node:hollow-node-0", "system:kube-proxy"
POLICY = """
apiVersion: audit.k8s.io/v1
kind: Policy
omitStages: [RequestReceived]
rules:
- {level: Request, userGroups: ["system:nodes"]}
- {level: Metadata, users: ["system:kube-proxy"]}
"""
CONTAINER = {"name": "main", "image": "app", "readinessProbe": {"exec": {"command": ["true"]}}}
VOLUMES = [{"name": "c", "configMap": {"name": "app"}}, {"name": "s", "secret": {"secretName": "app"}}]

policy, audit, reports = (pathlib.Path(scratch(), name) for name in ("policy.yaml", "audit.log", "reports"))
policy.write_text(POLICY)
cluster = Cluster("--members=1", f"--set=audit-policy-file: {policy}", f"--set=audit-log-path: {audit}")
pki = pathlib.Path(cluster.dir, "pki")
server = cluster.status()["members"][0]["api"]


def command(pair="users-ca", *flags):
    files = [f"--ca-file={pki}/ca.crt", f"--cert-file={pki}/{pair}.crt", f"--key-file={pki}/{pair}.key"]
    return [COXSWAIN, "hollow-nodes", "--wire", f"--server={server}", *files, *flags]


nodes = subprocess.Popen(
    command("users-ca", "--count=2", "--start-delay-ms=0", "--wire-report-ms=50", "--wire-concurrency=1"),
    stdout=reports.open("w"),
)
atexit.register(nodes.kill)


def all_reports():
    return [json.loads(line) for line in reports.read_text().split("\n")[:-1]]


def reported(**wanted):
    eventually(f"the nodes report {wanted}", lambda: equal({k: all_reports()[-1][k] for k in wanted}, wanted) or True)


def requests(user):
    """Each request once: a watch when it starts, and the others when they end."""
    events = [json.loads(line) for line in audit.read_text().split("\n")[:-1]]
    return [
        event
        for event in events
        if event["user"]["username"] == user and (event["stage"] == "ResponseStarted") == (event["verb"] == "watch")
    ]


def selected(user, verb):
    """The successful lists or watches, by resource and field selector."""
    return collections.Counter(
        (e["objectRef"]["resource"], *urllib.parse.parse_qs(e["requestURI"].split("?")[1]).get("fieldSelector", []))
        for e in requests(user)
        if e["verb"] == verb and e["responseStatus"]["code"] == 200
    )


def pod_requests():
    pod = [e for e in requests(KUBELET) if e["objectRef"].get("name") in ("web", "default")]
    return [f"{e['verb']} {e['objectRef'].get('subresource', 'pod')}" for e in pod if e["responseStatus"]["code"] < 300]


def pod_events():
    events = [e["requestObject"] for e in requests(KUBELET) if e["objectRef"]["resource"] == "events"]
    return [event["reason"] for event in events if event["involvedObject"]["kind"] == "Pod"]


def becomes(what, function, wanted):
    eventually(what, lambda: equal(function(), wanted, what) or True)


def create(kind, name, **fields):
    body = {"apiVersion": "v1", "kind": kind, "metadata": {"name": name}, **fields}
    cluster.kubectl("create", "--validate=false", "-f", "-", stdin=json.dumps(body))


def connections():
    """Those of the nodes. Descriptors 0 to 2 are inherited, and one connection watches for real Nodes."""
    files = [fd for fd in pathlib.Path(f"/proc/{nodes.pid}/fd").iterdir() if int(fd.name) > 2]
    return sum("socket" in str(fd.readlink()) for fd in files) - 1


def ready(*what):
    return cluster.kubectl("get", *what, "-o", 'jsonpath={.status.conditions[?(@.type=="Ready")].status}')


def each_node_has_the_identities_and_watches_of_a_kubelet_and_a_proxy():
    reported(nodes=2, watches=20)
    for node in NODES:
        own = [("nodes", f"metadata.name={node}"), ("services", "spec.clusterIP!=None")]
        own += [("csidrivers",), ("runtimeclasses",)]
        own += [(resource, f"spec.nodeName={node}") for resource in ("pods", "podcertificaterequests")]
        user = "system:node:" + node
        becomes("the kubelet's watches", lambda user=user: selected(user, "watch"), dict.fromkeys(own, 1))
        equal(selected(user, "list"), dict.fromkeys(own, 1))
        equal(requests(user)[0]["user"]["groups"], ["system:nodes", "system:authenticated"])
        created = {e["objectRef"]["resource"] for e in requests(user) if e["verb"] == "create"}
        equal(created - {"events"}, {"nodes", "csinodes", "leases"})
    shared = [("services", "spec.clusterIP!=None"), ("endpointslices",), ("servicecidrs",)]
    wanted = {**dict.fromkeys(shared, 2), **{("nodes", f"metadata.name={node}"): 1 for node in NODES}}
    becomes("the proxies' watches", lambda: selected(PROXY, "watch"), wanted)
    becomes("the surplus connections have closed", connections, 4)


def a_pod_starts_with_the_requests_of_a_kubelet():
    create("ConfigMap", "app")
    create("Secret", "app", immutable=True)
    eventually("the service account exists", lambda: cluster.kubectl("get", "serviceaccount", "default"))
    create("Pod", "web", spec={"nodeName": NODES[0], "containers": [CONTAINER], "volumes": VOLUMES})
    # The watch of the immutable Secret is closed.
    reported(pods=1, watches=22)
    change = ["get pod", "patch status"]
    becomes("the requests", pod_requests, [*change, "create token", *change, *change])
    becomes("the Events", pod_events, ["Pulled", "Created", "Started"])
    sources = {key for key in selected(KUBELET, "list") if key[0] in ("configmaps", "secrets")}
    names = [("configmaps", "app"), ("configmaps", "kube-root-ca.crt"), ("secrets", "app")]
    equal(sources, {(resource, f"metadata.name={name}") for resource, name in names})
    last_patch = [e for e in requests(KUBELET) if e["verb"] == "patch" and e["objectRef"]["resource"] == "pods"][-1]
    equal(
        set(last_patch["requestObject"]["status"]), {"$setElementOrder/conditions", "conditions", "containerStatuses"}
    )
    equal(ready("pod", "web"), "True")
    becomes("measured startups", lambda: sum(sum(r["latency_us"]["startup"].values()) for r in all_reports()), 1)


def a_status_that_another_client_changes_is_restored():
    patch = json.dumps({"status": {"conditions": [{"type": "Ready", "status": "False"}]}})
    cluster.kubectl("patch", "pod", "web", "--subresource=status", "-p", patch)
    becomes("the pod is Ready", lambda: ready("pod", "web"), "True")
    cluster.kubectl("patch", "node", NODES[1], "--subresource=status", "-p", patch)
    reported(nodes_not_ready=1)


def a_signal_makes_all_nodes_list_again():
    before = selected(KUBELET, "list")
    nodes.send_signal(signal.SIGUSR1)
    reported(nodes_relisted=2, watches=22, pods=1)
    mutable = before.keys() - {("secrets", "metadata.name=app")}
    becomes("the lists", lambda: selected(KUBELET, "list") - before, dict.fromkeys(mutable, 1))


def a_deleted_pod_is_stopped_and_removed():
    before = len(pod_requests())
    cluster.kubectl("delete", "pod", "web")
    change = ["get pod", "patch status"]
    becomes("the requests", lambda: pod_requests()[before:], [*change, *change, "get pod", "delete pod"])
    becomes("the Events", lambda: pod_events()[3:], ["Killing"])
    deletion = next(e["requestObject"] for e in requests(KUBELET) if e["verb"] == "delete")
    equal((deletion["gracePeriodSeconds"], list(deletion["preconditions"])), (0, ["uid"]))
    reported(pods=0, watches=20, pods_evicted=0)


def a_node_opens_another_connection_for_more_than_100_watches():
    volumes = [{"name": f"v{i}", "configMap": {"name": f"c{i}", "optional": True}} for i in range(110)]
    create("Pod", "many", spec={"nodeName": NODES[1], "containers": [CONTAINER], "volumes": volumes})
    reported(pods=1, watches=131)
    becomes("the surplus connections have closed", connections, 5)
    cluster.kubectl("delete", "pod", "many")
    reported(pods=0, watches=20)


def heartbeats_renew_the_lease_and_restore_the_node():
    user = "system:node:" + NODES[1]
    becomes("the node is Ready", lambda: ready("node", NODES[1]), "True")
    wanted = {("update", "leases", 200), ("patch", "nodes", 200)}
    seen = lambda: {(e["verb"], e["objectRef"]["resource"], e["responseStatus"]["code"]) for e in requests(user)}  # noqa: E731
    eventually("both are logged", lambda: wanted <= seen())
    eventually("the renewal is measured", lambda: any(report["latency_us"]["lease"] for report in all_reports()))


def a_stopping_server_gets_no_new_watches_and_nodes_resume_without_lists():
    watches, lists = selected(KUBELET, "watch"), selected(KUBELET, "list")
    cluster.cluster("stop-member", "m1")
    equal(selected(KUBELET, "watch"), watches)
    cluster.cluster("up")
    becomes("the watches have resumed", lambda: (selected(KUBELET, "watch") - watches).total(), 6)
    equal(selected(KUBELET, "list"), lists)


def a_watch_resumes_and_lists_again_when_its_version_has_expired():
    spec = {"nodeName": NODES[0], "containers": [CONTAINER]}
    create("Pod", "old", spec=spec)
    reported(pods=1)
    nodes.send_signal(signal.SIGSTOP)
    cluster.cluster("kill-member", "m1")
    cluster.cluster("up")
    cluster.kubectl("delete", "pod", "old", "--force")
    create("Pod", "new", spec=spec)
    cluster.etcdctl("compact", cluster.status()["members"][0]["revision"])
    # The API server then has no history, in its cache or in the datastore.
    cluster.cluster("stop-member", "m1")
    cluster.cluster("up")
    before = len(requests(KUBELET))
    nodes.send_signal(signal.SIGCONT)
    becomes("the new pod is Ready", lambda: ready("pod", "new"), "True")
    # The old pod is forgotten.
    reported(pods=1, watches=21, watches_pending=0)
    verbs = [e["verb"] for e in requests(KUBELET)[before:] if e["requestURI"].startswith("/api/v1/pods?")]
    equal(verbs[:2], ["watch", "list"])
    nodes.terminate()
    equal(nodes.wait(10), 0)


def unusable_flags_are_rejected():
    for words, message in (
        (command("kubernetes-admin"), "is not a CA certificate"),
        (command("users-ca", "--insecure"), "--wire cannot be used with --insecure"),
        (command("users-ca", f"--logs-file={policy}"), "--wire cannot be used with --stages"),
        (["prlimit", "--nofile=256", *command("users-ca", "--count=200")], "needs 432 open files"),
    ):
        code, output = run(*words, check=False)
        equal(code, 1, output)
        contains(output, message)


main(
    [
        each_node_has_the_identities_and_watches_of_a_kubelet_and_a_proxy,
        a_pod_starts_with_the_requests_of_a_kubelet,
        a_status_that_another_client_changes_is_restored,
        a_signal_makes_all_nodes_list_again,
        a_deleted_pod_is_stopped_and_removed,
        a_node_opens_another_connection_for_more_than_100_watches,
        heartbeats_renew_the_lease_and_restore_the_node,
        a_stopping_server_gets_no_new_watches_and_nodes_resume_without_lists,
        a_watch_resumes_and_lists_again_when_its_version_has_expired,
        unusable_flags_are_rejected,
    ]
)
