#!/usr/bin/env python3
"""What the control plane does for the built-in pod network: its defaults, the holders of ports, and what a node learns
of pods. The Nodes are only objects."""

import json
from typing import Any

from harness import contains, equal, eventually, main
from harness.api import PROTOBUF
from harness.namespaces import DISKS, NamespaceHost, isolate

isolate()
host = NamespaceHost("cp1", 11)
SERVICES, PODS = "/api/v1/namespaces/default/services", "/api/v1/namespaces/default/pods"
NODE_IP = "192.0.2.1"
AS_NODE = {"Impersonate-User": "system:node:other", "Impersonate-Group": "system:nodes"}


def apply_spec(text: str, *flags: str) -> tuple[int, str]:
    (DISKS / "spec.yaml").write_text(host.version_comment() + "shutdown-delay-duration: 0s\n" + text)
    code, output = host.coxctl("config", "apply", DISKS / "spec.yaml", *flags, check=False)
    return code, output


def the_defaults_follow_the_pod_network() -> None:
    host.create("init", "--set=pod-network: flannel", "--set=shutdown-delay-duration: 0s")
    equal([host.flag(name) for name in ("network-policy", "service-load-balancer")], ["true", "true"])
    before = host.coxctl("config", "get")
    contains(before, "node-port-addresses: 0.0.0.0/0")
    equal(apply_spec("pod-network: flannel\n")[0], 0)
    equal(host.coxctl("config", "get").partition("\n")[2], before.partition("\n")[2])
    code, output = apply_spec("pod-network: flannel\nnetwork-policy: false\n")
    equal(code, 1)
    contains(output, "opens the pods that policies isolate")
    equal(apply_spec("pod-network: flannel\nnode-port-addresses: 192.0.2.0/24\n")[0], 0)
    equal(apply_spec("pod-network: flannel\n")[0], 0)
    contains(host.coxctl("config", "get"), "node-port-addresses: 192.0.2.0/24")


def ports(*numbers: int) -> list[dict[str, object]]:
    return [{"name": f"p{number}", "port": number} for number in numbers]


def add_service(name: str, *numbers: int, **spec: object) -> tuple[int, Any]:
    return host.api.request("POST", SERVICES, {"metadata": {"name": name}, "spec": {"ports": ports(*numbers), **spec}})


def outcome(name: str) -> str:
    """Its address, or else why it has none."""
    status = host.api.call("GET", f"{SERVICES}/{name}")["status"]
    return str(status["loadBalancer"].get("ingress", [{"ip": status["conditions"][0]["message"]}])[0]["ip"])


def await_outcome(name: str, text: str) -> None:
    eventually(f"{name}: {text}", lambda: text in outcome(name))


def report_listening(text: str) -> None:
    host.api.call("PATCH", "/api/v1/nodes/w", {"metadata": {"annotations": {"coxswain-host-ports": text}}})


def add_pod(name: str, host_port: int, **spec: object) -> tuple[int, Any]:
    container = {"name": "c", "image": "i", "ports": [{"containerPort": 1, "hostPort": host_port}]}
    body = {"metadata": {"name": name}, "spec": {"containers": [container], "schedulerName": "none", **spec}}
    return host.api.request("POST", PODS, body)


def is_refused(response: tuple[int, Any], reason: str) -> None:
    equal(response[0], 403, response[1])
    contains(response[1]["message"], reason)


def a_newcomer_is_refused_a_published_port() -> None:
    metadata = {"name": "w", "labels": {"coxswain-worker": "true"}, "annotations": {"coxswain-host-ports": "TCP/22"}}
    addresses = [{"type": "InternalIP", "address": NODE_IP}]
    host.api.call("POST", "/api/v1/nodes", {"metadata": metadata, "status": {"addresses": addresses}})
    add_service("live", 80, 443, type="LoadBalancer")
    await_outcome("live", NODE_IP)
    taken = f"another Service has the port TCP/80 at {NODE_IP}"
    is_refused(add_service("external", 80, externalIPs=[NODE_IP]), taken)
    equal(add_service("elsewhere", 80, externalIPs=["192.0.2.2"])[0], 201)
    eventually("the namespace is ready", lambda: add_pod("waits", 80)[0] == 201)
    is_refused(add_pod("placed", 80, nodeName="w"), taken)
    binding = {"metadata": {"name": "waits"}, "target": {"name": "w"}}
    is_refused(host.api.request("POST", f"{PODS}/waits/binding", binding), taken)


def a_service_cannot_add_a_port_that_is_taken() -> None:
    add_service("other", 81, type="LoadBalancer")
    add_service("external", 82, externalIPs=[NODE_IP])
    equal(add_pod("first", 83, nodeName="w")[0], 201)
    await_outcome("other", NODE_IP)
    for port, reason in (81, "another Service"), (82, "another Service"), (83, "a hostPort"), (22, "a program"):
        is_refused(host.api.request("PATCH", f"{SERVICES}/live", {"spec": {"ports": ports(80, 443, port)}}), reason)
    host.api.call("PATCH", f"{SERVICES}/live", {"spec": {"ports": ports(80, 443, 84), "externalIPs": [NODE_IP]}})


def the_controller_leaves_each_port_with_its_holder() -> None:
    add_service("late", 82, type="LoadBalancer")
    await_outcome("late", f"The Service default/external has the port TCP/82 at its external IP {NODE_IP}")
    add_service("ssh", 22, type="LoadBalancer")
    await_outcome("ssh", "uses the port TCP/22")
    # A program comes too late for port 80, and the one on port 22 restarts.
    report_listening("TCP/80 TCP/85")
    add_service("marker", 85, type="LoadBalancer")
    await_outcome("marker", "uses the port TCP/85")
    equal(outcome("live"), NODE_IP)
    contains(outcome("ssh"), "uses the port TCP/22")


def a_daemon_set_has_its_port_on_a_node_that_it_has_yet_to_reach() -> None:
    container = {"name": "c", "image": "i", "ports": [{"containerPort": 1, "hostPort": 86}]}
    labels = {"app": "edge"}
    template = {"metadata": {"labels": labels}, "spec": {"containers": [container], "schedulerName": "none"}}
    template["spec"] |= {"tolerations": [{"operator": "Exists"}]}
    body = {"metadata": {"name": "edge"}, "spec": {"selector": {"matchLabels": labels}, "template": template}}
    host.api.call("POST", "/apis/apps/v1/namespaces/default/daemonsets", body)
    host.api.call("POST", "/api/v1/nodes", {"metadata": {"name": "reached"}})

    def pods_for_that_node() -> list[Any]:
        pods = host.api.call("GET", f"{PODS}?labelSelector=app%3Dedge")["items"]
        return [pod["metadata"]["name"] for pod in pods if "reached" in str(pod["spec"]["affinity"])]

    eventually("its pod waits", pods_for_that_node)
    [name] = pods_for_that_node()
    host.api.call("POST", f"{PODS}/{name}/binding", {"metadata": {"name": name}, "target": {"name": "reached"}})
    add_service("edge", 86, type="LoadBalancer")
    await_outcome("edge", "uses the port TCP/86")


def a_service_keeps_its_port_on_the_nodes_that_it_may_move_to() -> None:
    slices, other_ip = "/apis/discovery.k8s.io/v1/namespaces/default/endpointslices", "192.0.2.24"
    metadata = {"name": "x", "labels": {"coxswain-worker": "true"}, "annotations": {"coxswain-host-ports": ""}}
    addresses = [{"type": "InternalIP", "address": other_ip}]
    host.api.call("POST", "/api/v1/nodes", {"metadata": metadata, "status": {"addresses": addresses}})
    add_service("near", 87, type="LoadBalancer", externalTrafficPolicy="Local")
    metadata = {"name": "near", "labels": {"kubernetes.io/service-name": "near"}}
    endpoint = {"addresses": ["10.244.0.8"], "nodeName": "x"}
    host.api.call("POST", slices, {"metadata": metadata, "addressType": "IPv4", "endpoints": [endpoint]})
    await_outcome("near", other_ip)

    taken = f"another Service has the port TCP/87 at {NODE_IP}"
    is_refused(add_pod("second", 87, nodeName="w"), taken)
    is_refused(add_service("beside", 87, externalIPs=[NODE_IP]), taken)
    report_listening("TCP/87")
    host.api.call("PATCH", f"{slices}/near", {"endpoints": [{**endpoint, "nodeName": "w"}]})
    await_outcome("near", NODE_IP)
    host.api.call("DELETE", "/api/v1/nodes/x")
    eventually(
        "nothing is reserved", lambda: len(host.api.call("GET", f"{SERVICES}/near")["status"]["conditions"]) == 1
    )


def a_node_learns_only_the_network_of_other_pods() -> None:
    env = [{"name": "PASSWORD", "value": "hidden"}]
    main_ports = [{"containerPort": 1}, {"name": "http", "containerPort": 2}]
    sidecar = {"name": "s", "image": "i", "restartPolicy": "Always", "ports": [{"name": "side", "containerPort": 3}]}
    containers = [{"name": "hidden", "image": "hidden", "env": env, "ports": main_ports}]
    spec = {"nodeName": "w", "containers": containers, "initContainers": [sidecar]}
    metadata = {"name": "db", "labels": {"app": "db"}, "annotations": {"a": "hidden"}}
    host.api.call("POST", PODS, {"metadata": metadata, "spec": spec})
    host.api.call("PATCH", f"{PODS}/db/status", {"status": {"podIP": "10.244.0.9", "message": "hidden"}})

    def get(path: str, accept: str = "application/json", **who: str) -> tuple[int, bytes]:
        status, _, content = host.api.send("GET", path, {"Accept": accept, **(who or AS_NODE)})
        return status, content

    selected = "/api/v1/pods?labelSelector=app%3Ddb"
    [pod] = json.loads(get(selected)[1])["items"]
    equal((pod["spec"]["nodeName"], pod["status"]["podIPs"]), ("w", [{"ip": "10.244.0.9"}]))
    equal([port["name"] for port in pod["spec"]["containers"][0]["ports"]], ["http", "side"])
    meta = "application/json;g=meta.k8s.io;v=v1;as="
    for query, forms in ("&includeObject=Object", ["PartialObjectMetadataList"]), ("&watch=1&timeoutSeconds=1", []):
        for accept in PROTOBUF, *(meta + form for form in ["Table", *(forms or ["PartialObjectMetadata"])]):
            status, content = get(selected + query, accept)
            equal((status, b"db" in content, b"hidden" in content), (200, True, False), f"{query} {accept}")
    probing = "pods?fieldSelector=spec.serviceAccountName%3Ddefault"
    for path in f"{PODS}/db", f"/api/v1/{probing}", f"/api/v1/watch/{probing}":
        equal(get(path)[0], 403, path)
    equal(get(selected, **{"Impersonate-User": "ann"})[0], 403)
    own = AS_NODE | {"Impersonate-User": "system:node:w"}
    contains(get("/api/v1/pods?fieldSelector=spec.nodeName%3Dw", **own)[1].decode(), "hidden")


main(
    [
        the_defaults_follow_the_pod_network,
        a_newcomer_is_refused_a_published_port,
        a_service_cannot_add_a_port_that_is_taken,
        the_controller_leaves_each_port_with_its_holder,
        a_daemon_set_has_its_port_on_a_node_that_it_has_yet_to_reach,
        a_service_keeps_its_port_on_the_nodes_that_it_may_move_to,
        a_node_learns_only_the_network_of_other_pods,
    ]
)
