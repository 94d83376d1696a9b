#!/usr/bin/env python3
"""NetworkPolicy on two workers with the package coxswain-node. Real connections under random policies are compared with
the API's rules. COXSWAIN_SEED is the first seed, and COXSWAIN_SEEDS their number."""

import concurrent.futures
import contextlib
import ctypes
import itertools
import json
import os
import re
import selectors
import socket
import threading
import time
from collections.abc import Callable
from typing import TypeVar

from conformance.nodes.node_host import BUSYBOX, start_cluster
from conformance.nodes.policy_model import NAMESPACES, PORTS, PROTOCOLS, End, Generator, Json, allows
from harness import COXCTL, contains, equal, eventually, main, run
from harness.namespaces import NETWORK, OWN, isolate

T = TypeVar("T")
Connection = tuple[str, str, str, int]  # the names of the client and the server, the protocol and the port
SEED, SEEDS = int(os.environ.get("COXSWAIN_SEED", "1")), int(os.environ.get("COXSWAIN_SEEDS", "60"))
KINDS = {"TCP": socket.SOCK_STREAM, "UDP": socket.SOCK_DGRAM}
POLICIES = "/apis/networking.k8s.io/v1/namespaces/{}/networkpolicies"
CLONE_NEWNET = 0x40000000
pods: list[End] = []
outside = [End("near", OWN), End("far", f"{NETWORK}.200")]
pids = {"near": os.getpid(), "far": os.getpid()}  # of a process in each one's network namespace
listeners = selectors.DefaultSelector()
received: list[bytes] = []  # by UDP


def inside(name: str, work: Callable[[], T]) -> T:
    def enter() -> T:
        with open(f"/proc/{pids[name]}/ns/net") as namespace:
            equal(ctypes.CDLL(None).setns(namespace.fileno(), CLONE_NEWNET), 0)
        return work()

    with concurrent.futures.ThreadPoolExecutor(1) as thread:
        return thread.submit(enter).result()


def listen(end: End) -> None:
    for protocol, port in itertools.product(PROTOCOLS, PORTS):
        server = socket.socket(type=KINDS[protocol])
        server.bind((end.ip, port))
        if protocol == "TCP":
            server.listen(100)
        listeners.register(server, selectors.EVENT_READ, protocol)


def respond() -> None:
    while True:
        for key, _ in listeners.select(0.1):
            server = key.fileobj
            assert isinstance(server, socket.socket)
            with contextlib.suppress(OSError):
                if key.data == "TCP":
                    with server.accept()[0] as client:
                        client.send(b"!")
                else:
                    data, address = server.recvfrom(100)
                    received.append(data)
                    server.sendto(b"!", address)


def working(wanted: list[tuple[End, End, str, int]]) -> set[Connection]:
    """Those that get a response."""
    waiting, out = selectors.DefaultSelector(), set()

    def connect(client: End) -> None:
        for server, protocol, port in (one[1:] for one in wanted if one[0] is client):
            own = socket.socket(type=KINDS[protocol] | socket.SOCK_NONBLOCK)
            own.bind((client.ip, 0))
            own.connect_ex((server.ip, port))
            if protocol == "UDP":
                own.send(b"?")
            waiting.register(own, selectors.EVENT_READ, (client.name, server.name, protocol, port))

    for client in {one[0].name: one[0] for one in wanted}.values():
        inside(client.name, lambda client=client: connect(client))
    sockets = [key.fileobj for key in waiting.get_map().values()]
    while ready := waiting.select(0.4):
        for key, _ in ready:
            waiting.unregister(key.fd)
            with contextlib.suppress(OSError):
                if os.read(key.fd, 1):
                    out.add(key.data)
    for own in sockets:
        assert isinstance(own, socket.socket)
        own.close()
    waiting.close()
    return out


def connects(client: End, server: End, port: int = 80) -> bool:
    return bool(working([(client, server, "TCP", port)]))


def await_model(policies: list[Json], what: str) -> None:
    pairs = [(a, b) for a, b in itertools.permutations(pods + outside, 2) if a.namespace or b.namespace]
    tried = [(*pair, protocol, port) for pair in pairs for protocol in PROTOCOLS for port in PORTS]
    allowed = {(one[0].name, one[1].name, *one[2:]) for one in tried if allows(policies, *one)}

    def agrees() -> bool:
        got = working(tried)
        equal({"open": sorted(got - allowed)[:5], "closed": sorted(allowed - got)[:5]}, {"open": [], "closed": []})
        return True

    eventually(f"{what}: the connections of {pods} follow {policies}", agrees, 30, 0.2)


def set_policies(policies: list[Json]) -> None:
    """Their names must be new."""
    old = api.call("GET", "/apis/networking.k8s.io/v1/networkpolicies")["items"]
    for policy in policies:
        api.call("POST", POLICIES.format(policy["metadata"]["namespace"]), policy)
    for policy in old:
        api.call("DELETE", POLICIES.format(policy["metadata"]["namespace"]) + "/" + policy["metadata"]["name"])


def denial(name: str, namespace: str, direction: str) -> Json:
    spec = {"podSelector": {}, "policyTypes": [direction], "ingress": [], "egress": []}
    return {"metadata": {"name": name, "namespace": namespace}, "spec": spec}


def create_pod(pod: End, node: str, script: str, **container: object) -> None:
    ports = [{"name": name, "protocol": kind, "containerPort": port} for name, (kind, port) in pod.named_ports.items()]
    main_container = {"name": "c", "image": BUSYBOX, "command": ["sh", "-c", script], "ports": ports, **container}
    spec = {"nodeName": node, "containers": [main_container], "terminationGracePeriodSeconds": 0}
    body = {"metadata": {"name": pod.name, "labels": pod.labels}, "spec": spec}
    eventually("it is created", lambda: api.call("POST", f"/api/v1/namespaces/{pod.namespace}/pods", body), 60, 0.5)


def await_pod(pod: End) -> None:
    first.kubectl("wait", "-n", pod.namespace, "pod", pod.name, "--for=condition=Ready", "--timeout=180s")
    pod.ip = api.call("GET", f"/api/v1/namespaces/{pod.namespace}/pods/{pod.name}")["status"]["podIP"]


def without_a_policy_all_connect() -> None:
    for name, labels in NAMESPACES.items():
        api.call("POST", "/api/v1/namespaces", {"metadata": {"name": name, "labels": labels}})
    generator = Generator(SEED)
    for number, namespace in enumerate([*NAMESPACES] * 3):
        pods.append(generator.pod(f"p{number}", namespace))
        create_pod(pods[-1], nodes[number % 2].name, f"exec sleep 9999{number}")
    for number, pod in enumerate(pods):
        await_pod(pod)
        pids[pod.name] = int(run("pgrep", "-xf", f"sleep 9999{number}"))
    run("ip", "address", "add", f"{outside[1].ip}/24", "dev", "switch")
    for node in nodes:
        run("ip", "route", "add", node_cidr(node.name), "via", node.address)
    for end in pods + outside:
        inside(end.name, lambda end=end: listen(end))
    threading.Thread(target=respond, daemon=True).start()
    eventually("the overlay works", lambda: connects(pods[0], pods[1]), 90, 0.5)
    await_model([], "no policy")


def node_cidr(name: str) -> str:
    return str(api.call("GET", f"/api/v1/nodes/{name}")["spec"]["podCIDR"])


def talking(name: str) -> str:
    """A script whose first command sends the name to the outside, and that goes on sending it."""
    return f"while :; do timeout 1 nslookup {name}. {OWN}:80; sleep 0.1; done"


def create_talker(name: str, namespace: str) -> End:
    pod = End(name, namespace=namespace)
    create_pod(pod, second.name, talking(name))
    return pod


def has_sent(name: str) -> bool:
    return any(name.encode() in data for data in received)


def the_first_policy_holds_from_a_pods_first_packet() -> None:
    set_policies([denial("first", "red", "Egress")])
    talkers = [create_talker(f"shut{number}", "red") for number in range(3)] + [create_talker("free", "blue")]
    for pod in talkers:
        await_pod(pod)
    eventually("a pod without a policy is admitted", lambda: has_sent("free"))
    equal(has_sent("shut"), False)


def a_pod_has_its_network_before_the_api_has_its_address() -> None:
    hook = {"postStart": {"exec": {"command": ["sh", "-c", f"until nc {OWN} 80 </dev/null; do sleep 1; done"]}}}
    pod = End("hooked", namespace="blue")
    create_pod(pod, first.name, "exec sleep 9999", lifecycle=hook)
    await_pod(pod)


def connections_follow_the_apis_rules() -> None:
    for seed in range(SEED, SEED + SEEDS):
        generator = Generator(seed)
        pod = generator.random.choice(pods)
        pod.labels = generator.labels()
        patch = {"metadata": {"labels": {"app": None, "tier": None, **pod.labels}}}
        api.call("PATCH", f"/api/v1/namespaces/{pod.namespace}/pods/{pod.name}", patch)
        policies = [generator.policy(f"s{seed}-{n}", pods + outside) for n in range(generator.random.randint(1, 6))]
        set_policies([*policies, denial(f"s{seed}", "default", "Egress")])
        await_model(policies, f"seed {seed}")


def a_pod_without_egress_has_no_other_way() -> None:
    policies = [denial("shut", "red", "Egress")]
    set_policies(policies)
    await_model(policies, "no egress")
    shut, free = pods[0], pods[2]
    pids[first.name] = first.init_pid
    address = "::", 31000
    server = inside(first.name, lambda: socket.create_server(address, family=socket.AF_INET6, dualstack_ipv6=True))
    link = first.sh(f"ip -o route get {shut.ip}").split()[2]
    link_local = first.sh(f"ip -o -6 address show dev {link}").split()[3].partition("/")[0]

    def reaches_host(pod: End, host: str) -> bool:
        with contextlib.suppress(OSError):
            inside(pod.name, lambda: socket.create_connection((host, address[1]), 1).close())
            return True
        return False

    with server:
        equal([reaches_host(free, host) for host in (first.address, "10.96.0.10")], [True, True])
        equal([reaches_host(shut, host) for host in (first.address, "10.96.0.10", f"{link_local}%eth0")], [False] * 3)
    in_pod = "exec", "-n", "red", shut.name, "--"
    contains(first.kubectl(*in_pod, "nslookup", "kubernetes.default.svc.cluster.local"), "10.96.0.1\n")
    equal(run("nsenter", "-n", "-t", pids[shut.name], "busybox", "ping", "-c1", "-W1", OWN, check=False)[0], 1)

    def forge() -> None:
        with socket.socket(type=socket.SOCK_DGRAM) as own:
            own.setsockopt(socket.SOL_IP, socket.IP_TRANSPARENT, 1)
            own.bind((free.ip, 0))
            own.sendto(b"forged", (OWN, 80))

    inside(shut.name, forge)
    equal((connects(free, outside[0]), has_sent("forged")), (True, False))


def make_nft_reject(text: str) -> None:
    """On the first host."""
    script = f"""[ "$*" = "-f -" ] || exec /usr/sbin/nft "$@"
        rules=$(cat); case $rules in *"{text}"*) echo "Error: planted" >&2; exit 1; esac
        echo "$rules" | /usr/sbin/nft "$@"
    """
    first.write("/opt/nft/nft.new", "#!/bin/sh\n" + script)
    first.sh("chmod +x /opt/nft/nft.new; mv /opt/nft/nft.new /opt/nft/nft")


def a_policy_that_cannot_be_programmed_fails_closed() -> None:
    make_nft_reject("red/bad")
    first.sh("sed -i 's|^programs:.*|programs: [/opt/nft]|' /etc/coxswain-worker/config.yaml")
    restart = "pkill -x kube-router; sleep 2; grep -q /opt/nft /proc/$(pgrep -x kube-router)/environ"
    eventually("kube-router uses it", lambda: first.sh(restart, check=False)[0] == 0, 60, 3)
    selected, other = pods[0], pods[2]
    policy = denial("bad", "red", "Ingress")
    policy["spec"]["ingress"] = [{"ports": [{"port": 80}]}]
    set_policies([policy])
    first.await_doctor("red/bad")
    equal([connects(outside[0], pod, port) for pod in (selected, other) for port in (80, 81)], [0, 0, 1, 1])
    make_nft_reject("podfw ")
    set_policies([denial("any", "red", "Ingress")])
    first.await_doctor("the pods that a policy selects have no network")
    equal([connects(pod, outside[0]) for pod in (selected, other)], [False, True])
    make_nft_reject("nothing")
    first.await_doctor()
    equal([connects(selected, outside[0]), connects(outside[0], selected)], [True, False])


def policies_return_after_a_firewall_reload() -> None:
    policies = [denial("again", "red", "Egress")]
    set_policies(policies)
    for flush in "flush ruleset", "flush table inet coxswain-gate":
        second.run("nft", flush)
        eventually("the gate is back", lambda: "jump from_pod" in second.run("nft", "list ruleset"))
        await_model(policies, flush)


def a_static_pod_needs_no_mirror_pod() -> None:
    container = {"name": "c", "image": BUSYBOX, "command": ["sh", "-c", talking("static")]}
    spec = {"containers": [container], "terminationGracePeriodSeconds": 0}
    pod = {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "static", "namespace": "absent"}, "spec": spec}
    second.write("/opt/static.json", json.dumps(pod))
    drop_in = {"apiVersion": "kubelet.config.k8s.io/v1beta1", "kind": "KubeletConfiguration"}
    drop_in["staticPodPath"] = "/opt/static.json"
    second.write("/etc/coxswain-worker/kubelet.d/static.conf", json.dumps(drop_in))
    eventually("it is admitted", lambda: has_sent("static"), 120)


def policies_hold_through_a_boot() -> None:
    """The pods get each other's previous addresses."""
    second.power_off()
    second.power_on()
    received.clear()
    second.coxctl("start")
    eventually("a pod without a policy is admitted", lambda: has_sent("free"), 180)
    for number in range(3):
        eventually("it runs", lambda n=number: run("pgrep", "-f", f"nslookup shut{n}"), 120, 1)
    time.sleep(3)
    equal(has_sent("shut"), False)


def the_last_policy_takes_the_rules_with_it() -> None:
    set_policies([])
    for node in nodes:
        eventually("its tables are gone", lambda n=node: not re.search("gate|router", n.run("nft", "list tables")))
        equal(node.run("pgrep", "-x", "kube-router", "--runstates=R,S,D", check=False)[0], 1)
    first.await_doctor()


def without_a_policy_a_boot_needs_no_api() -> None:
    for node in nodes:
        node.power_off()
    second.power_on()
    received.clear()
    start = second.start(COXCTL, "start")
    eventually("the static pod has its network", lambda: has_sent("static"), 120)
    start.kill()


isolate()
nodes = first, second = start_cluster(members=1, workers=1)
api = first.api
main(
    [
        without_a_policy_all_connect,
        the_first_policy_holds_from_a_pods_first_packet,
        a_pod_has_its_network_before_the_api_has_its_address,
        connections_follow_the_apis_rules,
        a_pod_without_egress_has_no_other_way,
        a_policy_that_cannot_be_programmed_fails_closed,
        policies_return_after_a_firewall_reload,
        a_static_pod_needs_no_mirror_pod,
        policies_hold_through_a_boot,
        the_last_policy_takes_the_rules_with_it,
        without_a_policy_a_boot_needs_no_api,
    ]
)
