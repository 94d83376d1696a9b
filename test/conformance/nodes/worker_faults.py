#!/usr/bin/env python3
"""Faults of workers, and recoveries of hosts that run pods. The worker repairs each, or doctor prints its evidence."""

import shutil
import socket
import threading

from conformance.nodes.node_host import STATE, NodeHost, join_line
from harness import COXCTL, contains, equal, eventually, main
from harness.namespaces import DISKS, NETWORK, OWN, isolate

isolate()
first, second, spare = (NodeHost(f"n{i}", 10 + i).install() for i in (1, 2, 3))
VIP = f"{NETWORK}.9"
for host in first, spare:
    host.sh("mkdir /var/lib/haproxy")


def refuse_queries() -> None:
    """The hosts' resolver."""
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as server:
        server.bind((OWN, 53))
        while True:
            query, client = server.recvfrom(512)
            server.sendto(query[:2] + b"\x81\x85" + query[4:], client)


def names(text: str, *but_not: str, here: NodeHost = first) -> None:
    here.await_doctor(text)
    report = here.coxctl("doctor", "--timeout=30s", check=False)[1]
    print("\n".join(f"# {line}" for line in report.splitlines()))
    equal([word for word in but_not if word in report], [], report)


def drop(rule: str) -> None:
    second.run("nft", f"add table t; add chain t c {{ type filter hook input priority 0; {rule} drop; }}")


def init_prints_a_control_plane_token_only_on_request() -> None:
    init = "init", "--worker", "--set=shutdown-delay-duration: 0s"
    printed = spare.coxctl(*init)
    equal([line.split()[-1] for line in printed.splitlines() if "--token" in line], ["--worker-only"])
    spare.coxctl("leave", "--delete-cluster")
    printed = first.coxctl(*init, "--vip", VIP, "--control-plane-nodes=2")
    equal([line.split()[-1] for line in printed.splitlines() if "--token" in line], ["--worker", "--worker-only"])
    second.coxctl(*join_line(printed, "--worker-only"))
    first.serve("web", nodeName=first.name)
    first.serve("client", nodeName=second.name)
    equal(first.fetch("client", "web"), "web")
    first.await_doctor()


def lost_routes_of_flannel_return() -> None:
    second.sh("ip link set flannel.1 down; ip link set flannel.1 up")
    equal(first.fetch("client", "web"), "web")


def host_ports_return_after_a_firewall_reload() -> None:
    first.serve("edge", {"ports": [{"containerPort": 8080, "hostPort": 8081}]}, nodeName=second.name)
    second.run("nft", "flush ruleset")
    fetch = "timeout", "2", "busybox", "wget", "-qO-", f"http://{second.address}:8081"
    eventually("the port serves", lambda: first.run(*fetch).strip() == "edge", 60, 1)
    first.kubectl("delete", "pod/edge", "--now")
    first.await_doctor()


def a_resolver_that_is_lost_is_named() -> None:
    for text, problem in (f"nameserver {NETWORK}.99\n", f"responds to a query: {NETWORK}.99"), ("", "no resolver"):
        second.write("/etc/resolv.conf", text)
        names(problem)
    second.write("/etc/resolv.conf", f"nameserver {OWN}\n")
    first.await_doctor()


def dropped_packets_are_told_apart() -> None:
    for rule, text, *others in (
        ("udp dport 8472 meta length > 1400", "but those of the full MTU are lost", "Allow"),
        ("udp dport 8472", "[table ip t chain c: udp dport 8472 drop]", "MTU"),
        ("iifname eth0 tcp dport 10250", f"Allow TCP to {second.address}:10250", "8472"),
    ):
        drop(rule)
        names(text, *others)
        second.run("nft", "delete table t")
        first.await_doctor()


def leaked_addresses_are_named_and_released() -> None:
    prefix = first.field(".spec.podCIDR", "node/n2").removesuffix("0/24")
    leak = f"for i in $(seq 2 254); do [ -e {prefix}$i ] || echo gone$i >{prefix}$i; done"
    second.sh(f"cd /run/coxswain-worker/addresses/coxswain; {leak}")
    first.kubectl("run", "late", "--image=example.test/busybox:1", '--overrides={"spec": {"nodeName": "n2"}}')
    names("the pod default/late had the event FailedCreatePodSandBox")
    first.kubectl("wait", "pod/late", "--for=condition=Ready", "--timeout=180s")
    equal(first.fetch("client", "web"), "web")
    first.await_doctor()


def a_node_that_is_not_ready_keeps_the_error_of_its_runtime() -> None:
    database = f"{STATE}/containerd/root/io.containerd.metadata.v1.bolt/meta.db"
    second.sh(f"mv {database} /opt; yes | head -c 65536 >{database}; kill -KILL $(cat {STATE}/containerd/pid)")
    names("1 of 2 Nodes is not ready, such as n2: the kubelet reports")
    names("invalid database", "Allow")
    second.sh(f"mv /opt/meta.db {database}")
    first.await_doctor()


def dns_outlives_a_stop_and_a_service_that_exits_says_why() -> None:
    second.coxctl("stop")
    squatter = second.start("busybox", "httpd", "-f", "-p", "127.0.0.1:6447")
    eventually("it listens", lambda: ":6447" in second.run("ss", "-ltn"))
    contains(second.coxctl("start", check=False)[1], "port 6447 is used by busybox")
    second.sh("kill $(ss -ltnp | sed -n '/:6447 /s/.*pid=\\([0-9]*\\).*/\\1/p')")
    squatter.wait()
    contains(second.run("busybox", "nslookup", "-type=a", "web.default.svc.cluster.local", "10.96.0.10"), "Name:")
    second.coxctl("start")


def a_copy_of_a_worker_leaves_the_node_alone() -> None:
    files = f"etc/coxswain-worker {STATE[1:]}/pki {STATE[1:]}/profile"
    second.sh(f"tar -C / -cf {DISKS}/copy.tar {files}")
    spare.sh(f"tar -C / -xf {DISKS}/copy.tar")
    start = spare.start(COXCTL, "start")
    names(f"Two hosts use the same Node name n2: {second.address} and {spare.address}", "8472", "keeps exiting")
    equal(first.field(".status.addresses[0].address", "node/n2"), second.address)
    start.kill()
    spare.coxctl("leave")
    first.kubectl("delete", "events", "--field-selector=reason=DuplicateNodeName")


def a_drained_and_deleted_node_returns_only_cordoned() -> None:
    first.kubectl("delete", "pod/late", "pod/client", "--now")
    first.kubectl("cordon", "n2")
    first.kubectl("delete", "node", "n2")
    names("The Node was deleted, and may have been drained", here=second)
    second.coxctl("restart")
    equal(first.field(".spec.unschedulable", "node/n2"), "true")
    first.kubectl("uncordon", "n2")
    second.coxctl("restart")
    second.coxctl("stop")
    first.kubectl("cordon", "n2")
    first.kubectl("delete", "node", "n2")
    second.coxctl("start")
    equal(first.field(".spec.unschedulable", "node/n2"), "true")
    first.kubectl("uncordon", "n2")


def a_restore_keeps_its_worker_and_the_others_find_it_through_the_vip() -> None:
    contains(first.coxctl("runbook", "lost-all"), "--control-plane-nodes 1 --worker")
    first.coxctl("snapshot", "save", DISKS / "backup.db")
    key = shutil.copy(first.dir / "cluster.key", DISKS)
    first.power_off()
    printed = spare.coxctl("restore", DISKS / "backup.db", "--cluster-key", key, "--worker", "--control-plane-nodes=2")
    spare.serve("restored", nodeName=spare.name)
    spare.serve("stranded", nodeName=second.name)
    first.power_on()
    first.coxctl("leave", "--force", "--delete-cluster")
    first.coxctl(*join_line(printed, "--worker"))
    spare.serve("returned", nodeName=first.name)


def a_replacement_keeps_the_role_without_the_node() -> None:
    spare.kubectl("delete", "node", "n1")
    contains(spare.coxctl("token", "create", "--replace", "n1"), " --worker --replace n1")
    contains(spare.coxctl("runbook", "lost-n1"), "has `--worker`")


threading.Thread(target=refuse_queries, daemon=True).start()
main(
    [
        init_prints_a_control_plane_token_only_on_request,
        lost_routes_of_flannel_return,
        host_ports_return_after_a_firewall_reload,
        a_resolver_that_is_lost_is_named,
        dropped_packets_are_told_apart,
        leaked_addresses_are_named_and_released,
        a_node_that_is_not_ready_keeps_the_error_of_its_runtime,
        dns_outlives_a_stop_and_a_service_that_exits_says_why,
        a_copy_of_a_worker_leaves_the_node_alone,
        a_drained_and_deleted_node_returns_only_cordoned,
        a_restore_keeps_its_worker_and_the_others_find_it_through_the_vip,
        a_replacement_keeps_the_role_without_the_node,
    ]
)
