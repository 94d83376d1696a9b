"""An external cloud-controller-manager built on k8s.io/cloud-provider. Its controllers use the built-in RBAC roles."""

import json
import pathlib

from conformance.operators.programs import CACHE, QUICKLY, Program, apart, go, module
from harness import Cluster, equal, eventually, main

BINARY = CACHE / "bin/cloud-controller-manager"
SOURCE = pathlib.Path(__file__).resolve().parent / "cloud_controller/main.go"


def build():
    directory = module("k8s.io/cloud-provider", "v0.37.3")
    go("build", *QUICKLY, "-o", BINARY, SOURCE, cwd=directory, env={"CGO_ENABLED": "0"})


apart(build)
SETTINGS = ("cloud-provider: external", "allocate-node-cidrs: true", "cluster-cidr: 10.244.0.0/16")
cluster = Cluster("--members=1", "--set=node-grace-seconds: 3600", *("--set=" + line for line in SETTINGS))
manager = Program(
    BINARY,
    "--cloud-provider=fake",
    "--kubeconfig=" + cluster.kubeconfig,
    "--use-service-account-credentials",
    "--secure-port=0",
    "--allocate-node-cidrs",
    "--cluster-cidr=10.244.0.0/16",
    "--route-reconciliation-period=1s",
)


def get(*args):
    manager.said()
    return cluster.kubectl_json("get", *args)


def a_node_gets_pods_once_it_is_initialized_and_has_a_route():
    taint = {"key": "node.cloudprovider.kubernetes.io/uninitialized", "value": "true", "effect": "NoSchedule"}
    conditions = [{"type": name, "status": "True"} for name in ("Ready", "NetworkUnavailable")]
    node = {"apiVersion": "v1", "kind": "Node", "metadata": {"name": "vm"}, "spec": {"taints": [taint]}}
    node["status"] = {"capacity": {"pods": 10}, "conditions": conditions}
    cluster.kubectl("create", "-f", "-", stdin=json.dumps(node))
    eventually("a pod", lambda: cluster.kubectl("run", "web", "--image=i"))
    eventually("it is bound", lambda: get("pod", "web")["spec"]["nodeName"], 90, 0.5)
    node = get("node", "vm")
    equal(node["spec"]["providerID"], "fake://vm")
    equal(node["metadata"]["labels"]["topology.kubernetes.io/zone"], "zone-a")
    equal([one["reason"] for one in node["status"]["conditions"] if one["type"] != "Ready"], ["RouteCreated"])
    eventually("its address", lambda: get("node", "vm")["status"]["addresses"][0]["address"] == "192.0.2.10")


def a_load_balancer_is_created_and_deleted():
    cluster.kubectl("create", "service", "loadbalancer", "web", "--tcp=80")
    ingress = eventually("an address", lambda: get("service", "web")["status"]["loadBalancer"]["ingress"])
    equal((ingress[0]["ip"], ingress[0]["ipMode"]), ("192.0.2.1", "VIP"))
    equal(get("service", "web")["metadata"]["finalizers"], ["service.kubernetes.io/load-balancer-cleanup"])
    cluster.kubectl("delete", "service", "web")


def the_node_of_a_missing_instance_is_deleted():
    patch = {"status": {"conditions": [{"type": "Ready", "status": "False"}]}}
    cluster.kubectl("patch", "node", "vm", "--subresource=status", "-p", json.dumps(patch))
    eventually("it is deleted", lambda: not get("nodes")["items"], pause=0.5)
    equal([line for line in manager.said().splitlines() if "forbidden" in line], [])


main(
    [
        a_node_gets_pods_once_it_is_initialized_and_has_a_route,
        a_load_balancer_is_created_and_deleted,
        the_node_of_a_missing_instance_is_deleted,
    ]
)
