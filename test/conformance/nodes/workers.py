#!/usr/bin/env python3
"""Three members that are workers too, and one more worker, with the package coxswain-node and without a VIP."""

import json
import shutil
import time

from conformance.nodes.images import Archive, layer, with_libraries
from conformance.nodes.node_host import PACKAGE, STATE, NodeHost, start_cluster
from conformance.operators.programs import installed, module
from harness import COXCTL, contains, equal, eventually, main
from harness.namespaces import DISKS, NETWORK, isolate

METRICS_SERVER, METRICS_VERSION = "sigs.k8s.io/metrics-server", "v0.9.0"


def pid_of(program: str) -> str:
    return worker.sh(f"cat {STATE}/{program}/pid").strip()


def every_member_reaches_pods_on_another_node() -> None:
    first.serve("client", nodeName=worker.name)
    first.add_webhook(worker.name)
    for member in members:
        member.call_webhook()
    first.await_doctor()
    first.kubectl("delete", "validatingwebhookconfiguration/hook", "pod/hook", "--now")


def stock_metrics_server_trusts_the_kubelets() -> None:
    archive, files = Archive(), {**with_libraries("true"), "/metrics-server": metrics_server}
    name = f"registry.k8s.io/metrics-server/metrics-server:{METRICS_VERSION}"
    archive.add(name, [layer(files)], Entrypoint=["/metrics-server"])
    for node in *members, worker:
        node.import_images("metrics", archive)
    first.kubectl("apply", "-k", metrics_manifests)
    eventually("all report", lambda: first.kubectl("top", "nodes").count("Mi ") == 4, 180, 3)
    eventually("a pod has metrics", lambda: first.kubectl("top", "pod", "client"), 60, 3)
    contains(first.kubectl("get", "--raw", "/api/v1/nodes/n4/proxy/metrics/cadvisor"), 'container="client"')
    first.kubectl("delete", "-k", metrics_manifests)


def a_new_service_works_after_each_loss() -> None:
    for lost, other in zip(members, [*members[1:], first], strict=True):
        lost.power_off()
        began, name = time.monotonic(), f"on-{other.name}"
        other.serve(name, nodeName=other.name)
        equal(other.fetch("client", name), name)
        print(f"# without {lost.name}: {time.monotonic() - began:.0f} s")
        lost.power_on()
        lost.coxctl("start")
    for member in members:
        equal(first.fetch("client", f"on-{member.name}"), f"on-{member.name}")


def doctor_finds_a_firewall_that_drops_vxlan() -> None:
    worker.run("nft", "add table t; add chain t c { type filter hook input priority 0; udp dport 8472 drop; }")
    first.await_doctor("Allow UDP 8472")
    worker.run("nft", "delete table t")
    first.await_doctor()


def services_return_after_a_firewall_reload() -> None:
    worker.run("nft", "flush ruleset")
    equal(first.fetch("client", "on-n2"), "on-n2")


def an_upgrade_restarts_only_what_has_changed() -> None:
    shutil.copy(COXCTL, DISKS)
    worker.sh("mkdir /opt/new; sed -i 's|^programs:.*|programs: [/opt/new]|' /etc/coxswain-worker/config.yaml")
    worker.run(DISKS / "coxctl", "restart", timeout=200)
    kubelet, runtime = pid_of("kubelet"), pid_of("containerd")
    worker.write("/opt/new/kubelet", "#!/bin/sh\necho Kubernetes v1.99.0\n")
    worker.sh(
        f"chmod +x /opt/new/kubelet; ln -s {PACKAGE}/bin/containerd /opt/new; cp {COXCTL} /mnt/c; mv /mnt/c /mnt/coxctl"
    )
    first.await_doctor("(v1.99.0) is newer")
    eventually("the new service runs", lambda: worker.sh(f"readlink /proc/{pid_of('.')}/exe") == "/mnt/coxctl\n")
    worker.sh("rm /opt/new/kubelet")
    first.await_doctor()
    equal((pid_of("kubelet"), pid_of("containerd") == runtime), (kubelet, False))
    equal(first.field("..restartCount", "pod/client"), "0")


def a_worker_follows_its_address() -> None:
    new = f"{NETWORK}.40"
    worker.sh(f"ip address flush eth0; ip address add {new}/24 dev eth0; ip route add default via {NETWORK}.1")
    equal(first.fetch("client", "on-n2"), "on-n2")
    contains(worker.sh(f"openssl x509 -text -in {STATE}/pki/serving.pem"), f"  IP Address:{new}\n")


def workers_follow_a_ca_rotation() -> None:
    def issuers() -> set[str]:
        return {node.sh(f"openssl x509 -noout -issuer -in {STATE}/pki/serving.pem") for node in [*members, worker]}

    before = issuers()
    first.coxctl("certs", "renew", "--rotate-ca")
    eventually("all have new certificates", lambda: not issuers() & before, 120, 1)
    first.coxctl("revoke", "old-cas", "--force")
    first.serve("rotated", nodeName=worker.name)
    equal(first.fetch("on-n2", "rotated"), "rotated")


def a_new_join_replaces_revoked_credentials() -> None:
    first.coxctl("revoke", "user", "system:node:n4")
    worker.await_doctor("cannot use the API servers")
    worker.coxctl(*first.coxctl("token", "create", "--worker").split()[1:])
    equal(first.fetch("client", "rotated"), "rotated")


def workers_follow_the_membership() -> None:
    for member in members[:2]:
        member.coxctl("leave")
    equal(last.field(".items[*].metadata.name", "nodes"), "n3 n4")
    servers = [f"{last.address}:6443"]
    eventually("one is left", lambda: json.loads(worker.sh(f"cat {STATE}/profile"))["servers"] == servers, 150, 1)
    last.await_doctor()


def use_own_plugin(host: NodeHost) -> None:
    ipam = {"type": "host-local", "subnet": "10.244.9.0/24"}
    config = {"cniVersion": "1.0.0", "name": "own", "plugins": [{"type": "ptp", "ipam": ipam}]}
    host.write("/etc/cni/net.d/50-own.conflist", json.dumps(config))


def the_hosts_runtime_and_another_network_can_be_used() -> None:
    """With Debian's containerd, as it is configured."""
    with open(DISKS / "containerd.log", "w") as log:
        first.sh("sed -i '/grpc.v1.cri\"\\]/a restrict_oom_score_adj = true' /etc/containerd/config.toml")
        first.sh(
            'sed -i \'/grpc.v1.cri"\\]/a sandbox_image = "registry.k8s.io/pause:3.10.2"\' /etc/containerd/config.toml'
        )
        first.start("containerd", stdout=log, stderr=log)
    eventually("it runs", lambda: first.run("ctr", "version"))
    first.coxctl("init", "--worker", "--set=pod-network: external", "--runtime-socket=/run/containerd/containerd.sock")
    contains(first.kubectl("get", "nodes"), "NotReady")
    equal("enforced" in first.create_object("networking.k8s.io/v1", "NetworkPolicy", "p", spec={}), False)
    use_own_plugin(first)
    first.serve("own")
    contains(first.field(".status.podIP", "pod/own"), "10.244.9.")
    first.await_doctor("deployments/coredns has 0 of 2 pods ready")  # its image is missing
    first.coxctl("leave", "--delete-cluster")
    equal(first.run("ctr", "-n", "k8s.io", "containers", "list", "-q"), "")


metrics_server = installed(f"{METRICS_SERVER}/cmd/metrics-server", METRICS_VERSION)
metrics_manifests = module(METRICS_SERVER, METRICS_VERSION) / "manifests/overlays/release"
isolate()
*members, worker = start_cluster(members=3, workers=1)
first, last = members[0], members[-1]
main(
    [
        every_member_reaches_pods_on_another_node,
        stock_metrics_server_trusts_the_kubelets,
        a_new_service_works_after_each_loss,
        doctor_finds_a_firewall_that_drops_vxlan,
        services_return_after_a_firewall_reload,
        an_upgrade_restarts_only_what_has_changed,
        a_worker_follows_its_address,
        workers_follow_a_ca_rotation,
        a_new_join_replaces_revoked_credentials,
        workers_follow_the_membership,
        the_hosts_runtime_and_another_network_can_be_used,
    ]
)
