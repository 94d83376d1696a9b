#!/usr/bin/env python3
"""coxctl's workers, one at a time, with the node programs of Debian and conda-forge."""

import http.server
import json
import os
import socketserver
import sys
import threading

from conformance.nodes.node_host import STATE, NodeHost, join_line
from harness import BUILD, COXCTL, SOURCE, contains, equal, eventually, kubectl, main, require, run
from harness.namespaces import DISKS, OWN, isolate
from harness.readme_blocks import INIT

KUBERNETES, COREDNS = SOURCE / ".cache/kubernetes/bin", SOURCE / ".cache/coredns/bin"
require("containerd", "runc", "busybox", "iptables", "/usr/lib/cni/ptp", KUBERNETES / "kubelet", COREDNS / "coredns")
isolate()
os.environ["PATH"] += f":{KUBERNETES}:{COREDNS}"
first, second = (NodeHost(name, number).install(has_package=False) for name, number in (("a", 11), ("b", 12)))
printed: list[str] = []


class ClientAddress(http.server.BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        self.wfile.write(b"HTTP/1.0 200 OK\r\n\r\n" + self.client_address[0].encode())


def refused(host: NodeHost, *args: object) -> str:
    code, output = host.coxctl(*args, check=False)
    equal(code, 1, output)
    return output


def volumes() -> list[str]:
    return first.sh(f"ls {STATE}/volumes").split()


def an_unfit_host_is_not_changed() -> None:
    first.write("/opt/new/kubelet", "#!/bin/sh\necho Kubernetes v1.99.0\n")
    first.sh(f"chmod +x /opt/new/kubelet; ip route add 10.244.7.0/24 dev eth0; mount -o bind,noexec {STATE} {STATE}")
    first.run("nft", "add table inet wall; add chain inet wall f { type filter hook forward priority 0; policy drop; }")
    output = refused(first, "init", "--worker", "--programs=/opt/new")
    for text in "(v1.99.0) is newer", "10.244.7.0/24 overlaps", f"{STATE} is on a read-only or noexec", "(wall f)":
        contains(output, text)
    contains(refused(first, "init", "--worker", "--set=cluster-cidr: fd00::/48"), "needs one IPv4 CIDR")
    equal(first.sh("echo /etc/coxswain*; cat /proc/sys/net/ipv4/ip_forward").split(), ["/etc/coxswain*", "0"])
    first.sh(f"ip route delete 10.244.7.0/24; mount -o remount,bind,rw,exec {STATE}; nft flush ruleset")


def a_wildcard_resolver_and_a_route_into_the_service_range_are_named() -> None:
    def check(address: str) -> tuple[int, str]:
        listen = f"import socket, subprocess, sys; s = socket.create_server(('{address}', 53))"
        script = f"{listen}; sys.exit(subprocess.call(sys.argv[1:]))"
        code, output = first.run(sys.executable, "-c", script, COXCTL, "init", "--worker", "--dry-run", check=False)
        return code, output

    first.sh(f"ip route add 10.100.0.0/16 via {OWN}")
    for text in "A resolver listens on port 53 of every address", "10.100.0.0/16 overlaps":
        contains(check("0.0.0.0")[1], text)
    first.sh("ip route delete 10.100.0.0/16")
    equal(check("127.0.0.53")[0], 0)


def an_unprivileged_container_is_named() -> None:
    read_only = "unshare", "--mount", "sh", "-c", 'mount -o bind,ro /proc/sys /proc/sys; exec "$@"', "sh"
    for confine, cause in (
        (("setpriv", "--bounding-set=-sys_admin,-net_admin"), "root lacks CAP_SYS_ADMIN, root lacks CAP_NET_ADMIN"),
        (read_only, "/proc/sys/net is read-only"),
        (("unshare", "--map-root-user"), "root is that of a user namespace"),
    ):
        code, output = first.run(*confine, COXCTL, "init", "--worker", "--dry-run", check=False)
        contains(output, f"an unprivileged container: {cause}.")
        equal((code, "modprobe" in output), (1, False), output)


def a_flanneld_that_needs_iptables_is_reported() -> None:
    def check(version: str) -> str:
        first.write("/opt/flannel/flanneld", f"#!/bin/sh\necho {version} >&2\n")
        first.sh("chmod +x /opt/flannel/flanneld")
        return str(first.coxctl("init", "--worker", "--programs=/opt/flannel", "--dry-run", errors=True))

    first.sh("mv /etc/alternatives/ip6tables /etc/ip6tables.hidden")
    contains(check("v0.28.11"), "Install the package iptables")
    equal("package iptables" in check("v0.28.11+coxswain"), False)
    first.sh("mv /etc/ip6tables.hidden /etc/alternatives/ip6tables")
    equal("package iptables" in check("v0.28.11"), False)


def init_ends_with_a_ready_node() -> None:
    first.write("/etc/cni/net.d/00-old.conflist", '{"cniVersion": "0.3.1", "name": "o", "plugins": [{"type": "gone"}]}')
    printed.append(first.sh(f"PATH={BUILD}/tools:$PATH\n{INIT}", timeout=300, errors=True))
    equal(printed[0].count("--token"), 1, "only the workers' token, which yields no keys")
    contains(printed[0], "without systemd, nothing starts this node after a reboot")
    contains(first.run("nft", "list", "ruleset"), "10.96.0.1 ")
    equal(first.kubectl("get", "nodes", "--no-headers").split()[:3], ["a", "Ready", "control-plane"])


def a_policy_that_no_program_enforces_fails_closed() -> None:
    equal("enforced" in first.create_object("networking.k8s.io/v1", "NetworkPolicy", "p", spec={}), False)
    first.await_doctor("On a: kube-router is missing")
    first.serve("new")
    reach_api = "exec", "new", "--", "nc", "-w1", "10.96.0.1", 443, "-e", "true"
    equal(first.kubectl(*reach_api, check=False)[0], 1)
    first.kubectl("delete", "networkpolicy", "p")
    eventually("the new pod has its network", lambda: first.kubectl(*reach_api) == "", 30, 0.2)
    first.kubectl("delete", "pod/new", "service/new", "--now")


def snapshot_list_shows_local_files() -> None:
    first.sh("mkdir -p /var/lib/coxswain/snapshots")
    first.coxctl("snapshot", "save", "/var/lib/coxswain/snapshots/own.db")
    contains(first.coxctl("snapshot", "list"), "/own.db")


def pods_have_dns_services_egress_host_ports_and_volumes() -> None:
    for name in "web", "local":
        claim = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Mi"}}}
        first.create_object("v1", "PersistentVolumeClaim", name, spec=claim)
        container = {"volumeMounts": [{"name": "data", "mountPath": "/tmp"}], "securityContext": {"runAsUser": 1000}}
        container["ports"] = [{"containerPort": 8080, "hostPort": 80 if name == "web" else 8080}]
        volume = {"name": "data", "persistentVolumeClaim": {"claimName": name}}
        first.serve(name, container, volumes=[volume], hostNetwork=name == "local", dnsPolicy="ClusterFirstWithHostNet")
    equal([first.fetch("web", "web"), first.fetch("local", "web")], ["web", "web"])
    equal(first.kubectl("logs", "web"), "serving\n")
    equal(run("curl", "-s", "--noproxy", "*", first.address), "web\n")
    threading.Thread(target=socketserver.TCPServer((OWN, 8080), ClientAddress).serve_forever, daemon=True).start()
    equal(first.fetch("web", OWN), first.address)
    first.kubectl("delete", "pv", first.field(".spec.volumeName", "pvc/local"), "--wait=false")
    first.kubectl("delete", "pod/local", "pvc/local")
    kept = first.field(".spec.volumeName", "pvc/web")
    eventually("its PV is deleted", lambda: first.field("..metadata.name", "pv") == kept, 90, 1)
    equal(volumes(), [kept])
    # As a disk that is mounted there would have it.
    first.sh(f"chmod 755 {STATE}/volumes")
    eventually("it is private", lambda: first.sh(f"stat -c %a {STATE}/volumes").strip() == "700", 60, 1)
    eventually("the Node names no PV", lambda: "volumes.coxswain" not in first.field(".metadata.annotations", "node/a"))


def a_load_balancer_gets_a_free_port_of_the_node() -> None:
    for port in 81, 80, 10256:
        first.kubectl(
            "expose", "pod/web", f"--name=p{port}", "--type=LoadBalancer", f"--port={port}", "--target-port=8080"
        )
    eventually("it is served", lambda: run("curl", "-s", "--noproxy", "*", f"{first.address}:81") == "web\n", 60)
    for port in 80, 10256:  # the pod's hostPort, and kube-proxy's health check
        first.kubectl("wait", f"service/p{port}", "--for=jsonpath={.status.conditions[0].reason}=PortConflict")
    first.kubectl("delete", "service", "p80", "p10256")


def source_ranges_hold_for_every_way_into_a_service() -> None:
    first.kubectl("patch", "service/p81", "-p", '{"spec": {"externalIPs": ["10.77.9.9"]}}')
    cluster_ip, node_port = (first.field(f".spec.{name}", "service/p81") for name in ("clusterIP", "ports[0].nodePort"))
    first.sh("ip address add 10.77.9.1/32 dev eth0")
    for network in "10.77.9.0/24", cluster_ip:
        run("ip", "route", "add", network, "via", first.address)
    ways = [f"{ip}:81" for ip in (first.address, "10.77.9.9", cluster_ip)]
    ways += [f"{ip}:{node_port}" for ip in (first.address, "10.77.9.1")]

    def await_responses(count: int, patch: dict[str, object]) -> None:
        first.kubectl("patch", "service/p81", "-p", json.dumps(patch))
        curl = "curl", "-sZ", "--parallel-immediate", "-m1", "--noproxy", "*", *ways
        eventually(f"{count} ways are open", lambda: run(*curl, check=False)[1].count("web") == count)

    annotation = "service.beta.kubernetes.io/load-balancer-source-ranges"
    await_responses(len(ways), {})
    await_responses(0, {"metadata": {"annotations": {annotation: "192.0.2.0/24, 2001:db8::/32"}}})
    equal(first.kubectl("exec", "web", "--", "wget", "-qO-", "p81:81"), "web\n")
    await_responses(len(ways), {"spec": {"loadBalancerSourceRanges": ["10.77.0.0/16", f"{OWN}/32"]}})
    await_responses(0, {"spec": {"loadBalancerSourceRanges": ["10.77.0.2/32"]}})
    first.kubectl("delete", "service/p81")
    first.sh("ip address delete 10.77.9.1/32 dev eth0")


def a_host_port_does_not_open_the_hosts_loopback() -> None:
    get, in_pod = "curl -sm2 --noproxy '*' 127.0.0.1", "nsenter --net --target $(pgrep -or S httpd)"
    equal(first.sh(f"{get}; {get}:10248/healthz"), "web\nok")
    first.sh(f"{in_pod} sh -ec 'ip address flush lo; sysctl net.ipv4.conf.eth0.route_localnet=1'")
    equal(first.sh(f"{in_pod} {get}:10248/healthz", check=False), (28, ""))


def pods_can_verify_the_kubelet() -> None:
    (DISKS / "ca").write_text(first.kubectl("exec", "web", "--", "sh", "-c", "cat /var/run/secrets/*/*/ca.crt"))
    curl = "curl", "-sS", "--noproxy", "*", "--cacert", DISKS / "ca"
    equal(run(*curl, f"https://{first.address}:10250/metrics/resource").strip(), "Unauthorized")
    contains(run(*curl, "-d{}", f"https://{first.address}:6443/coxswain/v1/serving-certificate"), "is required")


def the_kubelets_metrics_name_containers() -> None:
    contains(first.kubectl("get", "--raw", "/api/v1/nodes/a/proxy/metrics/cadvisor"), 'container="web"')


def a_workers_token_has_only_a_nodes_permissions() -> None:
    line = join_line(printed[0], "--worker-only")
    with_token = f"--server=https://{line[1]}", "--token", line[3], "--certificate-authority", DISKS / "ca"
    contains(kubectl(*with_token, "get", "secrets", check=False)[1], "forbidden")
    as_node = "--as=system:node:a", "--as-group=system:nodes"
    contains(first.kubectl(*as_node, "get", "secrets", check=False)[1], "forbidden")
    contains(refused(second, *line[:-1]), "token")
    contains(refused(second, *line[:3], "abcdef." + "0" * 16, *line[4:]), "it has expired")
    contains(refused(second, *line, "--name=A"), "kubectl delete node a")
    contains(
        refused(second, *first.coxctl("token", "create").split()[1:], "--worker", "--name=a"), "kubectl delete node a"
    )
    equal(first.coxctl("status").count("\n"), 1)


def coredns_has_neither_root_nor_the_nodes_key() -> None:
    status = first.sh(f"cat /proc/$(cat {STATE}/coredns/pid)/status")
    for line in "Uid:\t60853\t60853", "CapEff:\t0000000000000400", "CapBnd:\t0000000000000400", "NoNewPrivs:\t1":
        contains(status, line)
    as_dns = "setpriv --reuid=60853 --regid=60853 --clear-groups"
    contains(first.sh(f"{as_dns} cat {STATE}/pki/node.pem", check=False)[1], "Permission denied")
    contains(first.sh(f"{as_dns} openssl x509 -noout -subject -in {STATE}/coredns/pki/node.pem"), "system:dns:a")


def a_bad_drop_in_is_taken_back() -> None:
    first.write("/etc/coxswain-worker/coredns.d/a.conf", "no-such-plugin\n")
    first.await_doctor("On a: coredns fails with the files in /etc/coxswain-worker/coredns.d")
    equal(first.fetch("web", "web"), "web")
    first.write("/etc/coxswain-worker/coredns.d/a.conf", "rewrite name a.test web.default.svc.cluster.local\n")
    first.await_doctor()
    equal(first.fetch("web", "a.test."), "web")


def the_worker_repairs_dockers_firewall_and_names_another() -> None:
    first.sh("iptables -P FORWARD DROP")
    eventually("the repair", lambda: "-d 10.244.0.0/16 -j ACCEPT" in first.sh("iptables -S FORWARD"), 90, 0.5)
    first.run("nft", "add table inet wall; add chain inet wall f { type filter hook forward priority 0; policy drop; }")
    first.await_doctor("On a: Pods cannot reach each other")
    first.run("nft", "delete table inet wall")
    first.await_doctor()


def pods_outlive_a_restart() -> None:
    first.kubectl("exec", "web", "--", "touch", "/var/tmp/same")
    first.coxctl("stop")
    equal(first.run("pgrep", "-x", "kubelet", "--runstates=R,S,D", check=False)[0], 1)
    equal(first.run("pgrep", "-x", "coredns", "--runstates=R,S,D", check=False)[0], 0)
    equal(run("curl", "-s", "--noproxy", "*", first.address), "web\n")
    first.coxctl("start")
    equal(first.fetch("web", "web"), "web")
    first.kubectl("exec", "web", "--", "ls", "/var/tmp/same")


def leave_keeps_volumes_and_mounted_data() -> None:
    contains(refused(first, "leave"), "--delete-cluster")
    first.sh("mkdir /var/lib/precious; touch /var/lib/precious/file")
    for path in "/var/lib/kubelet/plugins/csi", "/var/lib/kubelet/disk":
        first.sh(f"mkdir -p {path}; mount --bind /var/lib/precious {path}")
    contains(first.coxctl("leave", "--delete-cluster", errors=True), "/var/lib/kubelet/disk is a mount point")
    equal(first.sh(f"cat /var/lib/precious/file {STATE}/volumes/*/index.html"), "web\n")
    equal(first.sh(f"ls {STATE}; ls /var/lib/kubelet").split(), ["images", "volumes", "disk"])
    left = first.sh("ip -brief address; nft list tables; iptables -S; ls /run /etc/cni/net.d")
    equal([word for word in ("veth", "10.96.", "10.244.", "coxswain", "kube") if word in left], [], left)
    eventually("all end", lambda: first.run("pgrep", "-r", "R,S,D", "kube|cont|core|cox|httpd", check=False)[0] == 1)


def a_member_that_is_no_worker_reaches_webhooks() -> None:
    off = "--set=network-policy: false", "--set=service-load-balancer: false"
    output = second.coxctl("init", "--set=pod-network: flannel", "--set=shutdown-delay-duration: 0s", *off)
    line = join_line(output, "--worker-only")
    contains(refused(first, *line, "--node-label=node-role.kubernetes.io/a="), "--node-label: a node may not")
    contains(refused(first, *line, "--node-taint=a=b"), "--node-taint: expected KEY[=VALUE]:EFFECT")
    contains(refused(first, *line, "--node-label=a=b", "--node-label=a=c"), "--node-label: a is given twice")
    joined = first.coxctl(*line, "--node-label=disk=ssd", "--node-taint=slow=true:PreferNoSchedule", errors=True)
    contains(joined, "without systemd, nothing starts")
    equal(second.field(".metadata.labels.disk", "node/a"), "ssd")
    equal(second.field('.spec.taints[?(@.key=="slow")].value', "node/a"), "true")
    contains(second.create_object("networking.k8s.io/v1", "NetworkPolicy", "p", spec={}), "is not enforced")
    contains(
        second.kubectl("--as=system:node:a", "--as-group=system:nodes", "get", "pods", check=False)[1], "forbidden"
    )
    second.kubectl("create", "service", "loadbalancer", "pending", "--tcp=81")
    second.add_webhook("a")
    second.call_webhook()
    equal(second.field(".status", "service/pending"), '{"loadBalancer":{}}')
    second.await_doctor()
    first.await_doctor("This worker is healthy")


def a_pod_is_deleted_without_a_free_block() -> None:
    """The runtime must record that its container has ended."""
    used_mb = int(run("df", "-m", "--output=used", first.disk).split()[1])
    run("mount", "-o", f"remount,size={used_mb + 4}m", first.disk)
    contains(first.sh("cat /dev/zero >/var/lib/filler", check=False)[1], "No space left")
    second.kubectl("delete", "pod/hook", "--grace-period=1", "--timeout=150s")
    run("mount", "-o", "remount,size=4096m", first.disk)


def a_worker_leaves_without_its_control_plane() -> None:
    second.coxctl("stop")
    first.coxctl("leave", "--delete-volumes")
    equal(first.sh(f"ls {STATE}"), "images\n")


main(
    [
        an_unfit_host_is_not_changed,
        a_wildcard_resolver_and_a_route_into_the_service_range_are_named,
        an_unprivileged_container_is_named,
        a_flanneld_that_needs_iptables_is_reported,
        init_ends_with_a_ready_node,
        a_policy_that_no_program_enforces_fails_closed,
        snapshot_list_shows_local_files,
        pods_have_dns_services_egress_host_ports_and_volumes,
        a_load_balancer_gets_a_free_port_of_the_node,
        source_ranges_hold_for_every_way_into_a_service,
        a_host_port_does_not_open_the_hosts_loopback,
        pods_can_verify_the_kubelet,
        the_kubelets_metrics_name_containers,
        a_workers_token_has_only_a_nodes_permissions,
        coredns_has_neither_root_nor_the_nodes_key,
        a_bad_drop_in_is_taken_back,
        the_worker_repairs_dockers_firewall_and_names_another,
        pods_outlive_a_restart,
        leave_keeps_volumes_and_mounted_data,
        a_member_that_is_no_worker_reaches_webhooks,
        a_pod_is_deleted_without_a_free_block,
        a_worker_leaves_without_its_control_plane,
    ]
)
