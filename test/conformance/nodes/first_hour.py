#!/usr/bin/env python3
"""What a new cluster is asked for first, on two hosts with the package coxswain-node: LoadBalancer Services, manifests,
registries, metrics-server and NetworkPolicy."""

import base64
import contextlib
import http.server
import json
import pathlib
import re
import socket
import socketserver
import threading
from typing import Any

from conformance.nodes.images import Archive, busybox, layer, with_libraries
from conformance.nodes.node_host import BUSYBOX, SERVE, STATE, NodeHost, join_line
from conformance.nodes.registry import REGISTRY, Registry, busybox_image, start_registry
from conformance.operators.programs import installed
from harness import KUBECTL, contains, equal, eventually, main, run
from harness.manual import log_in, page, shells
from harness.namespaces import DISKS, OWN, isolate

METRICS_VERSION = "v0.9.0"
SPEC = DISKS / "cluster.yaml"
# The custom resource comes before its CRD and its Namespace.
OBJECTS = """
{apiVersion: example.com/v1, kind: Widget, metadata: {name: w, namespace: kept}}
---
{apiVersion: v1, kind: ConfigMap, metadata: {name: c, namespace: kept}, data: {a: "1", b: "2"}}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: widgets.example.com}
spec:
  group: example.com
  scope: Namespaced
  names: {plural: widgets, kind: Widget}
  versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object}}}]
---
{apiVersion: v1, kind: List, items: [{apiVersion: v1, kind: Namespace, metadata: {name: kept}}]}
"""
settings: dict[str, object] = {"manifests": "$FILES/objects.yaml", "$FILES/objects.yaml": OBJECTS}


def write_spec(values: dict[str, object]) -> pathlib.Path:
    SPEC.write_text("".join(f"{key}: {json.dumps(value)}\n" for key, value in values.items()))
    return SPEC


def configure(changes: dict[str, object], *flags: str) -> None:
    """None removes a setting."""
    settings.update(changes)
    spec = write_spec({key: value for key, value in settings.items() if value is not None})
    spec.write_text(first.version_comment() + spec.read_text())
    first.coxctl("config", "apply", spec, *flags, timeout=300)


def rejection_of(changes: dict[str, object]) -> str:
    code, output = first.coxctl("config", "apply", write_spec(settings | changes), check=False)
    equal(code, 1, output)
    return str(output)


def get(address: str) -> str:
    """From outside of the cluster. "" if that fails."""
    return str(run("curl", "-sm3", "--noproxy", "*", address, check=False)[1]).strip()


def await_addresses(service: str, *hosts: NodeHost) -> None:
    def has_them() -> bool:
        equal(first.field(".status.loadBalancer..ip", "service", service).split(), [host.address for host in hosts])
        return True

    eventually(f"{service} has its addresses", has_them, 120, 0.5)


def await_conflict(service: str, text: str) -> None:
    eventually(text, lambda: text in first.field(".status.conditions[0].message", "service", service), 60, 0.5)
    eventually("it is an event", lambda: text in first.kubectl("events", "--for", f"service/{service}"), 60, 0.5)


def balance(name: str, port: int, **spec: object) -> None:
    ports = [{"port": port, "targetPort": 8080}]
    first.create_object(
        "v1", "Service", name, spec={"type": "LoadBalancer", "selector": {"run": "far"}, "ports": ports, **spec}
    )


def a_new_cluster_has_its_manifests_labels_and_taints() -> None:
    printed = first.coxctl("init", "--worker", "--config", write_spec(settings), timeout=400)
    flags = "--node-label=topology.kubernetes.io/zone=b", "--node-taint=slow:PreferNoSchedule"
    second.coxctl(*join_line(printed, "--worker-only"), *flags, timeout=400)
    equal(first.kubectl("get", "nodes", "-l", "topology.kubernetes.io/zone=b", "-oname"), "node/w1\n")
    equal(first.field(".spec.taints[*].key", "node/w1"), "slow")
    eventually("the objects exist", lambda: first.kubectl("get", "-n", "kept", "widget/w", "configmap/c"), 90, 1)
    settings.update(re.findall(r"^([a-z-]+): (.*)$", first.coxctl("config", "get"), re.M))
    first.serve("near", nodeName=first.name)
    first.serve("far", {"ports": [{"name": "http", "containerPort": 8080}]}, nodeName=second.name)
    for host in first, second:
        equal(host.run("pgrep", "-x", "kube-router", check=False)[0], 1)


def helm_waits_for_a_load_balancer() -> None:
    helm, chart = pathlib.Path(KUBECTL).with_name("helm"), DISKS / "chart"
    run(helm, "create", chart)
    images = Archive()
    images.add("example.test/web:1", [layer({**busybox(), "/index.html": b"chart\n"})], Cmd=["httpd", "-f", "-h", "/"])
    for host in first, second:
        host.import_images("chart", images)
    values = "service.type=LoadBalancer,image.repository=example.test/web,image.tag=1"
    run(helm, "--kubeconfig", first.kubeconfig, "install", "shop", chart, "--wait", "--set", values, timeout=400)
    await_addresses("shop-chart", first, second)
    for host in first, second:
        eventually("it is served", lambda address=host.address: get(address) == "chart", 60, 0.5)


def a_port_has_one_owner() -> None:
    balance("late", 80)
    await_conflict("late", "The Service default/shop-chart has the port TCP/80.")
    balance("api", 6443)
    await_conflict("api", "The cluster itself needs the port TCP/6443.")
    balance("classy", 81, loadBalancerClass="example.com/other")
    first.kubectl("delete", "service/shop-chart", "deployment/shop-chart")
    await_addresses("late", first, second)
    eventually("it is served", lambda: get(first.address) == "far", 60, 0.5)
    equal(first.field(".status", "service/classy"), '{"loadBalancer":{}}')


def a_port_stays_with_whoever_had_it_first() -> None:
    first.sh("mkdir /opt/www; echo host >/opt/www/index.html; busybox httpd -h /opt/www -p 80")
    first.sh("busybox httpd -h /opt/www -p 83")
    eventually("they are reported", lambda: "TCP/83" in first.field(".metadata.annotations", "node/cp1"), 60, 0.5)
    balance("later", 83)
    await_addresses("later", second)
    await_conflict("later", "uses the port TCP/83 on the Node cp1.")
    await_addresses("late", first, second)
    equal([get(first.address), get(f"{first.address}:83")], ["far", "host"])
    first.run("pkill", "-f", "httpd -h /opt/www")
    await_addresses("later", first, second)


def the_addresses_follow_the_pods_and_the_nodes() -> None:
    balance("local", 82, externalTrafficPolicy="Local")
    await_addresses("local", second)
    first.kubectl("patch", "service/local", "-p", '{"spec": {"selector": {"run": "near"}}}')
    await_addresses("local", first)
    eventually("it is served", lambda: get(f"{first.address}:82") == "near", 60, 0.5)
    first.kubectl("label", "node/w1", "node.kubernetes.io/exclude-from-external-load-balancers=")
    await_addresses("late", first)


def a_policy_isolates_a_pod() -> None:
    page("tutorial.md").run("Run a workload")
    page("network-policy.md").run()
    first.kubectl("delete", "networkpolicy/web", "deployment/web", "pod/visitor", "--wait=false")


def await_connections(*allowed: str) -> None:
    """Of all that are tried, exactly these work."""
    ip = {pod: first.field(".status.podIP", "pod", pod) for pod in ("near", "far")}
    tried = {
        "near>far": ("default", "near", f"{ip['far']}:8080"),
        "near>service": ("default", "near", "far:8080"),
        "far>near": ("default", "far", f"{ip['near']}:8080"),
        "guest>far": ("kept", "guest", f"{ip['far']}:8080"),
        "near>outside": ("default", "near", f"{OWN}:3128"),
    }

    def works(space: str, pod: str, target: str) -> bool:
        return bool(
            first.kubectl("exec", "-n", space, pod, "--", "timeout", 3, "wget", "-qO-", target, check=False)[0] == 0
        )

    def match() -> bool:
        equal({name for name, how in tried.items() if works(*how)}, set(allowed))
        return True

    eventually("the policies are in effect", match, 120, 1)


def set_policy(pod: str, **spec: object) -> None:
    policy = {"apiVersion": "networking.k8s.io/v1", "kind": "NetworkPolicy", "metadata": {"name": "p"}}
    first.kubectl(
        "apply",
        "-f-",
        stdin=json.dumps(
            {
                **policy,
                "spec": {
                    "podSelector": {"matchLabels": {"run": pod}},
                    "policyTypes": ["Egress" if "egress" in spec else "Ingress"],
                    **spec,
                },
            }
        ),
    )


def policies_hold_between_hosts() -> None:
    first.kubectl("run", "guest", "-n", "kept", "--image", BUSYBOX, "--overrides", '{"spec": {"nodeName": "w1"}}')
    others = "far>near", "near>outside"
    await_connections(*others, "near>far", "near>service", "guest>far")
    set_policy("far", ingress=[])
    await_connections(*others)
    set_policy(
        "far", ingress=[{"from": [{"podSelector": {"matchLabels": {"run": "near"}}}], "ports": [{"port": "http"}]}]
    )
    await_connections(*others, "near>far", "near>service")
    set_policy(
        "far", ingress=[{"from": [{"namespaceSelector": {"matchLabels": {"kubernetes.io/metadata.name": "kept"}}}]}]
    )
    await_connections(*others, "guest>far")
    set_policy("near", egress=[{"to": [{"ipBlock": {"cidr": "0.0.0.0/0", "except": [f"{OWN}/32"]}}]}])
    await_connections("far>near", "guest>far", "near>far", "near>service")
    set_policy("near", egress=[])
    await_connections("far>near", "guest>far")
    contains(first.kubectl("exec", "near", "--", "nslookup", "far.default.svc.cluster.local"), "10.")
    first.await_doctor()


def await_no_enforcement() -> None:
    for host in first, second:
        eventually("its rules are gone", lambda h=host: "kube-router" not in h.run("nft", "list tables"), 120, 1)
        equal(host.run("pgrep", "-x", "kube-router", "--runstates=R,S,D", check=False)[0], 1)


def settings_hand_both_jobs_to_others() -> None:
    off: dict[str, object] = {"service-load-balancer": "false", "network-policy": "false"}
    for text in "withdraws the addresses", "opens the pods":
        contains(rejection_of(off), text)
    configure(off, "--force")
    eventually("it is withdrawn", lambda: first.field(".status", "service/late") == '{"loadBalancer":{}}', 120, 1)
    eventually("it is closed", lambda: get(first.address) == "", 60, 1)
    await_no_enforcement()
    contains(first.create_object("networking.k8s.io/v1", "NetworkPolicy", "q", spec={}), "is not enforced")
    contains(
        first.kubectl("--as=system:node:w1", "--as-group=system:nodes", "get", "pods", check=False)[1], "forbidden"
    )


def mistakes_change_nothing() -> None:
    def registries(text: str) -> dict[str, object]:
        return {"registries": "$FILES/r.yaml", "$FILES/r.yaml": text}

    mistakes: list[tuple[dict[str, object], str]] = [
        ({"$FILES/objects.yaml": "{apiVersion: v1, kind: Secret}"}, "objects.yaml: object 1 has no name"),
        ({"$FILES/objects.yaml": OBJECTS + "---" + OBJECTS}, "objects.yaml: Widget w occurs twice"),
        ({"manifests": "/etc/hosts"}, "expected a file of the specification"),
        (registries("mirrors: {../a: {endpoint: ['https://a']}}"), 'expected HOST or HOST:PORT, not "../a"'),
        (registries("mirrors: {a: {endpoint: [a]}}"), "mirrors.a.endpoint: expected http or https URLs"),
        (registries("mirrors: {a: {rewrite: {}}}"), 'mirrors.a.rewrite: "rewrite" is not supported'),
        (registries("configs: {a: {auth: {username: a, password: [1]}}}"), "a.auth.password: expected a string"),
        (registries("configs: {a: {tls: {ca_file: $FILES/objects.yaml}}}"), "configs.a.tls.ca_file"),
        ({"registry-proxy": "ftp://a"}, "registry-proxy"),
    ]
    for changes, text in mistakes:
        contains(rejection_of(changes), text)


class Proxy(http.server.BaseHTTPRequestHandler):
    """The only way to the registry's name. It needs a password, and connects to nothing else."""

    LOGIN = "bob:secret"

    def do_GET(self) -> None:
        self.wfile.write(b"HTTP/1.0 200 OK\r\n\r\n")

    def do_CONNECT(self) -> None:
        login = "Basic " + base64.b64encode(self.LOGIN.encode()).decode()
        is_allowed = self.path == f"{REGISTRY}:5000" and self.headers["Proxy-Authorization"] == login
        self.send_response_only(200 if is_allowed else 403)
        self.end_headers()
        if is_allowed:
            with socket.create_connection((OWN, 5000)) as registry:
                threading.Thread(target=self.copy, args=(registry, self.connection), daemon=True).start()
                self.copy(self.connection, registry)

    @staticmethod
    def copy(source: socket.socket, target: socket.socket) -> None:
        with contextlib.suppress(OSError):
            while data := source.recv(65536):
                target.sendall(data)
            target.shutdown(socket.SHUT_WR)


def workers_pull_through_a_proxy_and_a_mirror() -> None:
    start_registry(DISKS / "registry-ca.crt")
    access = {"auth": {"username": "ann", "password": Registry.PASSWORD}, "tls": {"ca_file": "$FILES/registry-ca.crt"}}
    mirrors = {"mirrored.test": {"endpoint": [f"https://{REGISTRY}:5000"]}}
    text = json.dumps({"mirrors": mirrors, "configs": {f"{REGISTRY}:5000": access}})
    proxy = f"http://{Proxy.LOGIN}@{OWN}:3128"
    configure({"registries": "$FILES/r.yaml", "$FILES/r.yaml": text, "registry-proxy": proxy})
    eventually("the worker follows", lambda: second.sh(f"grep -q ann {STATE}/containerd/stamp") == "", 120, 1)
    for name, registry in ("direct", f"{REGISTRY}:5000"), ("mirrored", "mirrored.test"):
        first.serve(name, {"image": f"{registry}/shop/{name}:1", "command": SERVE}, nodeName=second.name)
    equal(first.field("..restartCount", "pod/far"), "0")
    maps = first.kubectl("get", "configmap/coxswain-workers", "-n", "kube-system", "-oyaml")
    equal([secret for secret in (Registry.PASSWORD, Proxy.LOGIN) if secret in maps], [])


def manifests_are_kept_applied() -> None:
    bad = "---\n{apiVersion: v1, kind: ConfigMap, metadata: {name: bad}, colour: red}\n"
    gone = {"registries": None, "$FILES/r.yaml": None, "registry-proxy": None}
    configure({"$FILES/objects.yaml": bad + "---" + OBJECTS.replace(', b: "2"', ""), **gone}, "--force")

    def data() -> Any:
        return json.loads(first.field(".data", "-n", "kept", "configmap/c"))

    eventually("the field is removed", lambda: data() == {"a": "1"}, 90, 1)
    first.kubectl("patch", "-n", "kept", "configmap/c", "-p", '{"data": {"a": "0", "own": "3"}}')
    first.kubectl("delete", "-n", "kept", "widget/w")
    eventually("the field is restored", lambda: data() == {"a": "1", "own": "3"}, 150, 1)
    eventually("the object is restored", lambda: first.kubectl("get", "-n", "kept", "widget/w"), 30, 1)
    first.await_doctor("objects.yaml: ConfigMap bad")


def removed_credentials_leave_the_workers() -> None:
    contains(first.kubectl("get", "secret/coxswain-workers", "-n", "kube-system", check=False)[1], "NotFound")
    files = f"{STATE}/profile {STATE}/containerd/config {STATE}/containerd/stamp {STATE}/containerd/certs.d"
    equal(second.sh(f"grep -rl -e {Registry.PASSWORD} -e {REGISTRY} {files}", check=False), (1, ""))


def one_command_enables_top_and_autoscaling() -> None:
    archive = Archive()
    files = {**with_libraries("true"), "/metrics-server": metrics_server}
    archive.add(
        f"registry.k8s.io/metrics-server/metrics-server:{METRICS_VERSION}",
        [layer(files)],
        Entrypoint=["/metrics-server"],
    )
    first.import_images("metrics", archive)
    page("metrics-server.md").run()
    contains(first.coxctl("addons", "upgrade", "metrics-server", errors=True), "up to date")
    first.kubectl(
        "create", "deployment", "busy", "--image", BUSYBOX, "--replicas=0", "--", "sh", "-c", "while :; do :; done"
    )
    first.kubectl("set", "resources", "deployment/busy", "--requests=cpu=10m", "--limits=cpu=50m")
    first.kubectl("scale", "deployment/busy", "--replicas=1")
    first.kubectl("autoscale", "deployment/busy", "--cpu=50%", "--max=2")
    eventually("it scales up", lambda: first.field(".spec.replicas", "deployment/busy") == "2", 300, 3)
    equal(first.kubectl("top", "nodes").count("Mi "), 2)


metrics_server = installed("sigs.k8s.io/metrics-server/cmd/metrics-server", METRICS_VERSION)
isolate()
first, second = NodeHost("cp1", 11).install(), NodeHost("w1", 21).install()
for node in first, second:
    node.sh("rm -f /etc/alternatives/ip*tables*")  # Debian's base system has none
    node.add_images("tutorial", busybox_image("busybox:stable"))
log_in(first)
shells["cp1"].run(f"export KUBECONFIG={first.kubeconfig}")
threading.Thread(target=socketserver.ThreadingTCPServer((OWN, 3128), Proxy).serve_forever, daemon=True).start()
main(
    [
        a_new_cluster_has_its_manifests_labels_and_taints,
        helm_waits_for_a_load_balancer,
        a_port_has_one_owner,
        a_port_stays_with_whoever_had_it_first,
        the_addresses_follow_the_pods_and_the_nodes,
        a_policy_isolates_a_pod,
        policies_hold_between_hosts,
        settings_hand_both_jobs_to_others,
        mistakes_change_nothing,
        workers_pull_through_a_proxy_and_a_mirror,
        manifests_are_kept_applied,
        removed_credentials_leave_the_workers,
        one_command_enables_top_and_autoscaling,
    ]
)
