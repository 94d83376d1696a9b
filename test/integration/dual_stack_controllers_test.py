"""The controllers and hollow nodes in a dual-stack cluster whose primary family is IPv6."""

import ipaddress
import json

from harness import Cluster, equal, eventually, main

SETTINGS = {
    "service-cluster-ip-range": "fd00:1::/112,10.96.0.0/24",
    "allocate-node-cidrs": "true",
    "cluster-cidr": "fd00:1::/62,10.96.0.0/22",
}
cluster = Cluster("--members=1", "--hollow-nodes=1", *(f'--set={key}: "{value}"' for key, value in SETTINGS.items()))


def get(*args):
    return cluster.kubectl_json("get", *args)


def create(kind, name, spec, version="v1"):
    body = {"apiVersion": version, "kind": kind, "metadata": {"name": name, "labels": {"app": name}}, "spec": spec}
    cluster.kubectl("create", "-f", "-", stdin=json.dumps(body))


def service(name, **spec):
    create("Service", name, {"selector": {"app": name}, "ports": [{"port": 80}], **spec})


def has_slices(name, **wanted):
    def matches():
        slices = get("endpointslices", "-l", "kubernetes.io/service-name=" + name)["items"]
        equal({one["addressType"]: [e["addresses"][0] for e in one["endpoints"] or []] for one in slices}, wanted)
        return True

    eventually("the EndpointSlices of " + name, matches)


def node_cidrs_avoid_both_service_ranges():
    cidrs = eventually("pod CIDRs", lambda: get("node", "hollow-node-0")["spec"]["podCIDRs"])
    equal(cidrs, ["fd00:1:0:1::/64", "10.96.1.0/24"])


def endpoints_follow_the_families_of_the_service():
    eventually("the default service account", lambda: get("serviceaccount", "default"))
    create("Pod", "web", {"containers": [{"name": "c", "image": "i"}]})
    v6, v4 = (one["ip"] for one in eventually("pod IPs", lambda: get("pod", "web")["status"]["podIPs"]))
    equal([ipaddress.ip_address(ip).version for ip in (v6, v4)], [6, 4])
    service("web")
    has_slices("web", IPv6=[v6])
    cluster.kubectl("patch", "service", "web", "-p", '{"spec": {"ipFamilyPolicy": "RequireDualStack"}}')
    has_slices("web", IPv6=[v6], IPv4=[v4])
    eventually("Endpoints", lambda: [a["ip"] for a in get("endpoints", "web")["subsets"][0]["addresses"]] == [v6])
    cluster.kubectl("patch", "service", "web", "-p", '{"spec": {"ipFamilyPolicy": "SingleStack"}}')
    has_slices("web", IPv6=[v6])


def addresses_are_published_in_canonical_form():
    create("Pod", "odd", {"schedulerName": "none", "containers": [{"name": "c", "image": "i"}]})
    status = {"status": {"podIP": "FD00:0::00A", "podIPs": [{"ip": "FD00:0::00A"}]}}
    cluster.kubectl("patch", "pod", "odd", "--subresource=status", "-p", json.dumps(status))
    service("odd", clusterIP="None", ipFamilyPolicy="PreferDualStack")
    has_slices("odd", IPv6=["fd00::a"], IPv4=[])


def a_service_cidr_stays_while_no_other_can_hold_its_address():
    # The address is the network address or the broadcast address of the smaller CIDR.
    for name, large, small, ip in (
        ("six", "fd00:2::/112", "fd00:2::100/120", "fd00:2::100"),
        ("four", "10.97.0.0/23", "10.97.0.0/24", "10.97.0.255"),
    ):
        create("ServiceCIDR", name, {"cidrs": [large]}, "networking.k8s.io/v1")
        create("ServiceCIDR", name + "-small", {"cidrs": [small]}, "networking.k8s.io/v1")
        cluster.kubectl("wait", "servicecidr", name, "--for=condition=Ready")
        service(name, clusterIP=ip)
        cluster.kubectl("delete", "servicecidr", name, "--wait=false")
        cluster.kubectl("wait", "servicecidr", name, "--for=condition=Ready=False")
    cluster.kubectl("delete", "service", "six", "four")
    eventually("both are deleted", lambda: len(get("servicecidrs")["items"]) == 3, pause=1)


main(
    [
        node_cidrs_avoid_both_service_ranges,
        endpoints_follow_the_families_of_the_service,
        addresses_are_published_in_canonical_form,
        a_service_cidr_stays_while_no_other_can_hold_its_address,
    ]
)
