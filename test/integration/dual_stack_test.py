#!/usr/bin/env python3
"""IPv6 and dual-stack Services, node port ranges, and allocation beside a kube-apiserver.

With KUBE_APISERVER set, this records that server's responses in test/data/dual_stack.txt.
"""

import concurrent.futures
import difflib
import itertools
import json
import re
import time

from harness import COXSWAIN, SOURCE, Skip, contains, equal, eventually, main
from harness.configured_api import NS, PROGRAM, ConfiguredApi

SERVICES = NS + "/services"
NETWORKING = "/apis/networking.k8s.io/v1"
RECORDED = SOURCE / "test/data/dual_stack.txt"
V4, V6 = "10.96.0.0/16", "fd00:96::/108"
WORDS = {
    "single": {"ipFamilyPolicy": "SingleStack"},
    "prefer": {"ipFamilyPolicy": "PreferDualStack"},
    "require": {"ipFamilyPolicy": "RequireDualStack"},
    "headless": {"clusterIP": "None"},
    "manual": {"clusterIP": "None", "selector": None},
    "nodeport": {"type": "NodePort"},
    "external": {"type": "ExternalName", "externalName": "example.test"},
    "no-ips": {"clusterIPs": None},
}
for order in ("4", "6", "46", "64"):
    addresses = [{"4": "10.96.0.9", "6": "fd00:96::9"}[digit] for digit in order]
    WORDS["v" + order] = {"ipFamilies": ["IPv" + digit for digit in order]}
    WORDS["ip" + order] = {"clusterIP": addresses[0], "clusterIPs": addresses}


def spec(words):
    return {key: value for word in words.split() for key, value in WORDS[word].items()}


def service(name, words="", **more):
    return {
        "metadata": {"name": name},
        "spec": {"selector": {"a": "b"}, "ports": [{"port": 80}], **spec(words), **more},
    }


def node_port(name, port):
    return service(name, "nodeport", ports=[{"port": 80, "nodePort": port}])


def outcome(api, method, path, body):
    kind = "application/merge-patch+json" if method == "PATCH" else "application/json"
    got = api.ask({"method": method, "path": path, "body": body, "type": kind})["body"]
    if got.get("code", 422) != 422:
        return got["message"]
    if got["kind"] == "Status":
        return "; ".join(f"{cause['field']} {cause['message'].split(': ')[-1]}" for cause in got["details"]["causes"])
    got = got["spec"]
    text = " ".join([got.get("ipFamilyPolicy", "-"), *got.get("ipFamilies", []), *got.get("clusterIPs", [])])
    return re.sub(r"(10\.96\.(?!0\.9\b)|fd00:96:(?!:9(?: |$)))\S+", r"\1*", text)


def outcomes(api, with_updates):
    shapes = ["", "v4", "v6", "v46", "v64", "ip6", "ip46", "headless", "headless v6", "manual", "manual v6"]
    cases = [(f"{policy} {shape}".strip(), "") for policy in ("", "prefer", "require") for shape in shapes]
    starts = ["ip4", "prefer ip46", "require ip64", "headless", "headless require", "external"]
    changes = ["single", "prefer", "require ip46", "v4", "v46", "ip4", "single ip4", "single v6", "no-ips"]
    if with_updates:
        cases += itertools.product(starts, [*changes, "nodeport prefer", "external"])
    for start, change in cases:
        result = outcome(api, "POST", SERVICES, service("s", start))
        if change:
            result = outcome(api, "PATCH", SERVICES + "/s", {"spec": spec(change)})
        yield f"{start or 'default'}{change and ', then ' + change}: {result}"
        api.send("DELETE", SERVICES + "/s", {}, None)


def allocated(api):
    return {item["metadata"]["name"] for item in api.expect(200, "GET", NETWORKING + "/ipaddresses")["items"]}


def families_are_chosen_and_changed_as_upstream():
    lines = []
    for number, ranges in enumerate([V4, V6, f"{V4},{V6}", f"{V6},{V4}"]):
        api = ConfiguredApi(f"ranges{number}", "--service-cluster-ip-range=" + ranges)
        own = api.expect(200, "GET", SERVICES + "/kubernetes")["spec"]["clusterIPs"]
        lines += [f"# {ranges}, kubernetes at {own}", *outcomes(api, number == 2)]
        equal(allocated(api), set(own), "the addresses that remain")
        api.process.kill()
        api.store.kill()
    if PROGRAM != COXSWAIN:
        RECORDED.write_text("\n".join(lines) + "\n")
    differences = "\n".join(difflib.unified_diff(RECORDED.read_text().splitlines(), lines, n=0))
    assert not differences, differences


def a_cluster_becomes_dual_stack_and_single_stack_again():
    api = ConfiguredApi("upgraded", "--service-cluster-ip-range=" + V4)

    def change(name, **fields):
        return api.expect(200, "PATCH", f"{SERVICES}/{name}", {"spec": fields})["spec"]["clusterIPs"]

    api.expect(201, "POST", SERVICES, service("old", "prefer"))
    dual = f"--service-cluster-ip-range={V4},fd00:96::/125"
    api.configure(dual)
    equal(api.expect(200, "GET", NETWORKING + "/servicecidrs/kubernetes")["spec"]["cidrs"], [V4, "fd00:96::/125"])
    equal(len(change("old", selector={"a": "c"})), 1, "PreferDualStack is not upgraded by itself")
    both = change("old", ipFamilyPolicy="RequireDualStack")
    respelled = service("twin", clusterIP=both[1].upper().replace("::", ":0::"))
    contains(api.expect(422, "POST", SERVICES, respelled)["message"], "already allocated")
    for i in range(6):
        api.expect(201, "POST", SERVICES, service(f"s{i}", "v6"))
    before = allocated(api)
    contains(api.expect(500, "POST", SERVICES, service("more", "require"))["message"], "range is full")
    equal(allocated(api), before, "the IPv4 address of the rejected Service is released")
    api.expect(201, "POST", NETWORKING + "/servicecidrs", {"metadata": {"name": "x"}, "spec": {"cidrs": ["fd01::/64"]}})
    api.expect(200, "GET", NETWORKING + "/servicecidrs/x")
    contains(api.expect(201, "POST", SERVICES, service("more", "require"))["spec"]["clusterIPs"][1], "fd01::")
    api.expect(201, "POST", SERVICES, service("last", clusterIP="fd01::ffff:ffff:ffff:ffff"))
    api.expect(200, "DELETE", f"{NETWORKING}/ipaddresses/{both[1]}")
    api.configure("--service-cluster-ip-range=" + V4)
    eventually("the IPAddress is repaired", lambda: both[1] in allocated(api))
    equal(change("old", selector={"a": "d"}), both)
    equal(change("old", ipFamilyPolicy="SingleStack"), both[:1])
    equal(both[1] in allocated(api), False)
    external = {"spec": {"type": "ExternalName", "externalName": "a.example", "clusterIP": ""}}
    equal(api.expect(200, "PATCH", SERVICES + "/old", external)["spec"].get("ipFamilies"), None)
    api.rejects("at most one CIDR of each IP family", f"--service-cluster-ip-range={V4},10.0.0.0/24")


def node_ports_come_from_the_configured_range():
    api = ConfiguredApi("ports", "--service-node-port-range=80-81")
    api.expect(201, "POST", SERVICES, node_port("a", 81))
    equal(api.expect(201, "POST", SERVICES, node_port("b", 0))["spec"]["ports"][0]["nodePort"], 80)
    contains(api.expect(500, "POST", SERVICES, node_port("c", 0))["message"], "range is full")
    contains(api.expect(422, "POST", SERVICES, node_port("c", 30000))["message"], "valid ports is 80-81")
    for wrong in ("9-8", "1-65536", "65535+1", "a"):
        api.rejects(f"--service-node-port-range: {wrong} is not", "--service-node-port-range=" + wrong)


def a_kube_apiserver_shares_the_datastore():
    program = SOURCE / ".cache/kubernetes/bin/kube-apiserver"
    if not program.exists():
        raise Skip("no kube-apiserver")
    theirs = ConfiguredApi(
        "theirs", "--endpoint-reconciler-type=lease", "--advertise-address=192.0.2.1", program=program
    )
    ours = ConfiguredApi("ours")
    ours.configure("--etcd-servers=http://" + theirs.store.client, "--advertise-address=192.0.2.2")
    for port, (first, second) in enumerate([(ours, theirs), (theirs, ours)], 30500):
        first.expect(201, "POST", SERVICES, node_port("a", port))
        second.expect(422, "POST", SERVICES, node_port("b", port))
        second.expect(200, "DELETE", SERVICES + "/a")
        first.expect(201, "POST", SERVICES, node_port(f"again-{port}", port))

    def create(api, port):
        body = json.dumps(node_port(f"{api.name}-{port}", port))
        return api.send("POST", SERVICES, {"Content-Type": "application/json"}, body)[0]

    with concurrent.futures.ThreadPoolExecutor() as pool:
        for port in range(31000, 31020):
            equal(sorted(pool.map(create, (ours, theirs), (port, port))), [201, 422], f"a race for {port}")

    def lease():
        return theirs.store.etcdctl("get", "/registry/masterleases/192.0.2.1", "--hex")

    def both_servers_agree():
        """kube-apiserver reconciles the Endpoints right after it has renewed its lease."""
        before, renewed = ours.expect(200, "GET", NS + "/endpoints/kubernetes"), lease()
        equal(before["subsets"][0]["addresses"], [{"ip": "192.0.2.1"}, {"ip": "192.0.2.2"}])
        eventually("it renews its lease", lambda: lease() != renewed, pause=1)
        time.sleep(1)
        return ours.expect(200, "GET", NS + "/endpoints/kubernetes") == before

    eventually("neither server removes the other", both_servers_agree, seconds=60)
    trust = ours.expect(200, "GET", "/api/v1/namespaces/kube-system/configmaps/extension-apiserver-authentication")
    equal(trust["data"]["client-ca-file"].count("BEGIN"), 2)


OURS = [
    a_cluster_becomes_dual_stack_and_single_stack_again,
    node_ports_come_from_the_configured_range,
    a_kube_apiserver_shares_the_datastore,
]
main([families_are_chosen_and_changed_as_upstream, *(OURS if PROGRAM == COXSWAIN else [])])
