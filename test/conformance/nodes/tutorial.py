#!/usr/bin/env python3
"""Executes docs/tutorial.md on two guests, with Debian 13 and 12, and reboots them. Then the second one joins again as
a host that has been used for other things. The page's image is made of this machine's BusyBox, and put into the folder
for archives."""

import argparse
import pathlib
import re

from conformance.nodes.guest import DOWNLOADS, Guest, debian_root
from conformance.nodes.images import Archive, busybox, layer
from conformance.nodes.node_host import STATE, WAIT
from harness import contains, equal, eventually, main, run
from harness.manual import no_command_was_left_out, page, shells
from harness.namespaces import DISKS, OWN, isolate

PAGE = page("tutorial.md")
(INSTALL,) = re.findall(r"^```sh\n(.*?)\n```", PAGE.path.read_text(), re.M | re.S)
PATIENCE_S = 600
# Each start adds a line to its page. NAME is its Node's.
COUNTER = f"""
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {{name: NAME}}
spec: {{accessModes: [ReadWriteOnce], resources: {{requests: {{storage: 1Mi}}}}}}
---
apiVersion: v1
kind: Service
metadata: {{name: on-NAME}}
spec: {{selector: {{counter: NAME}}, ports: [{{port: 80}}]}}
---
apiVersion: v1
kind: Pod
metadata: {{name: NAME, labels: {{counter: NAME}}}}
spec:
  nodeSelector: {{kubernetes.io/hostname: NAME}}
  volumes: [{{name: data, persistentVolumeClaim: {{claimName: NAME}}}}]
  containers:
  - name: counter
    image: busybox:stable
    command: [sh, -c, "cd /data; echo NAME started >>index.html; httpd; {WAIT[2]}"]
    ports: [{{containerPort: 80, hostPort: 8080}}]
    volumeMounts: [{{name: data, mountPath: /data}}]
"""


def new_guest(name: str, number: int, root: pathlib.Path) -> Guest:
    images = Archive()
    images.add("busybox:stable", [layer(busybox())])
    images.write(DISKS / "images.tar")
    files = {f"/root/{package.name}": package.read_bytes() for package in packages}
    files[f"{STATE}/images/tutorial.tar"] = (DISKS / "images.tar").read_bytes()
    files["/root/counter.yaml"] = COUNTER.encode()
    shells[name] = guest = Guest(name, number, root, files)
    guest.boot()
    return guest


def start_counter(guest: Guest) -> None:
    first.sh(f"sed s/NAME/{guest.name}/g counter.yaml | kubectl create -f -")


def count_starts(guest: Guest) -> int:
    """Through the hostPort."""
    get = "curl", "-sm5", "--noproxy", "*", f"{guest.address}:8080"
    return int(eventually("the hostPort responds", lambda: run(*get).count("started"), PATIENCE_S, 1))


def await_output(command: str, text: str) -> None:
    eventually(f"{command} prints {text}", lambda: text in "\n".join(first.run(command)[1]), PATIENCE_S, 5)


def await_traffic() -> None:
    """In both directions, through DNS and a Service."""
    for client, server in (first, second), (second, first):
        get = f"kubectl exec {client.name} -- timeout 5 wget -qO- on-{server.name}"
        await_output(get, f"{server.name} started")
    await_output("coxctl doctor", "The cluster is healthy")


def leftovers(guest: Guest) -> list[str]:
    left = guest.sh("ps -eo comm=; nft list tables; ip -br a; ls /etc /etc/systemd/system /run; findmnt -lo target")
    return re.findall(r"\S*(?:kube|coxswain|containerd|httpd|veth|flannel|cni_)\S*", left)


def both_packages_install_on_stock_hosts() -> None:
    for guest, release in (first, "13"), (second, "12"):
        equal(guest.sh("cut -d. -f1 /etc/debian_version; stat -fc %T /sys/fs/cgroup").split(), [release, "cgroup2fs"])
        equal("warning:" in guest.sh(INSTALL), False)
        guest.sh("! command -v iptables")


def a_containers_busy_cgroup_is_named_with_its_cure() -> None:
    def in_container(script: str, exits_with: int) -> str:
        enter = "systemd-run --quiet --pipe --wait --property Delegate=yes unshare --cgroup --mount sh /root/script"
        mount = "umount /sys/fs/cgroup; mount -t cgroup2 none /sys/fs/cgroup"
        return first.sh(f"echo '{mount}; {script}; coxctl init --worker --dry-run' >script; {enter}", exits_with)

    (cure,) = re.findall(r"in its top cgroup.* Move them with: (.*)", in_container("true", 1))
    in_container(cure, 0)


def init_makes_a_ready_node() -> None:
    equal(len(PAGE.section("Create the cluster")), 2)
    PAGE.run("Create the cluster")
    equal("warning:" in first.printed, False)
    contains(first.sh("kubectl get nodes -o wide"), " Ready ")


def the_workload_runs() -> None:
    PAGE.run("Run a workload", "Check the result")


def a_pod_on_the_second_host_reaches_it() -> None:
    PAGE.run("Add a second host")
    equal("warning:" in second.printed, False)
    first.sh("kubectl delete pod/client deployment/web --now")  # they ignore SIGTERM, which would delay a reboot


def pods_have_volumes_and_host_ports_and_reach_each_other() -> None:
    for guest in first, second:
        start_counter(guest)
        equal(count_starts(guest), 1)
    await_traffic()


def pods_outlive_the_service() -> None:
    for guest in first, second:
        guest.sh("systemctl restart coxswain-worker")
    await_traffic()
    equal([count_starts(first), count_starts(second)], [1, 1])


def all_returns_after_a_reboot() -> None:
    for guest in first, second:
        guest.reboot()
    first.sh(PAGE.section("Create the cluster")[-1].command)
    await_traffic()
    equal([count_starts(first), count_starts(second)], [2, 2])


def a_worker_leaves_nothing_behind() -> None:
    first.sh("kubectl delete pod/w1 pvc/w1 service/on-w1")
    second.sh("coxctl leave")
    first.sh("kubectl delete node w1")
    equal(leftovers(second), [])


def a_used_host_is_rejected_with_cures() -> None:
    """It has Docker, a resolver, another cluster's CNI configuration, and a route into the Service range."""
    second.sh(f"apt install -y {DOWNLOADS}/*.deb >/dev/null")
    calico = '{"cniVersion": "0.3.1", "name": "old", "plugins": [{"type": "calico"}]}'
    second.sh(f"mkdir -p /etc/cni/net.d; echo '{calico}' >/etc/cni/net.d/10-calico.conflist")
    second.reboot()  # Docker drops forwarded packets only if it finds forwarding off
    contains(second.sh("iptables -S FORWARD"), "-P FORWARD DROP")
    second.sh(f"ip route add 10.100.0.0/16 via {OWN}")
    output = second.sh(first.sh("coxctl token create --worker"), exits_with=1)
    for text in "10.100.0.0/16 overlaps", "for dnsmasq, set bind-interfaces and listen-address":
        contains(output, text)


def pods_work_beside_docker_and_a_resolver() -> None:
    second.sh("ip route delete 10.100.0.0/16")
    settings = r"bind-interfaces\nlisten-address=127.0.0.1\nhost-record=office.test,192.0.2.7\n"
    second.sh(f"printf '{settings}' >/etc/dnsmasq.d/own.conf; systemctl restart dnsmasq")
    second.sh("echo nameserver 127.0.0.1 >/etc/resolv.conf")
    second.sh(first.sh("coxctl token create --worker"))
    start_counter(second)
    await_traffic()
    second.reboot()
    await_traffic()
    await_output("kubectl exec w1 -- nslookup -type=a office.test.", "192.0.2.7")
    equal(count_starts(second), 2)
    second.sh("docker info >/dev/null")


def a_volume_that_fills_the_disk_is_named_and_can_be_deleted() -> None:
    volume = first.sh("kubectl get pvc cp1 -o jsonpath={.spec.volumeName}")
    first.run("kubectl exec cp1 -- sh -c 'cat /dev/zero >/data/big'")
    await_output("coxctl doctor", f"its largest volume is {volume}")
    first.sh("kubectl delete pod/cp1 pvc/cp1 service/on-cp1 --ignore-not-found --wait=false")
    await_output(f"ls {STATE}/volumes/{volume}", "No such file")
    await_output("coxctl doctor", "The cluster is healthy")
    start_counter(first)
    await_traffic()


def leave_removes_it() -> None:
    second.sh("coxctl leave")
    equal("10.244." in second.sh("iptables -S"), False)
    first.sh("kubectl delete node w1")
    PAGE.run("Remove the cluster")
    equal(leftovers(first), [])
    for guest in first, second:
        contains(guest.sh(f"cat {STATE}/volumes/*/index.html"), "started")
        guest.sh("apt purge -y coxswain coxswain-node && ! ls /usr/bin/kubectl")


parser = argparse.ArgumentParser(description=__doc__)
parser.add_argument("directory", type=pathlib.Path, help="with the packages coxswain and coxswain-node")
packages = sorted(parser.parse_args().directory.glob("coxswain*.deb"))
equal(len(packages), 2, "packages")
debian_13, debian_12 = debian_root("trixie"), debian_root("bookworm", downloads=["docker.io", "dnsmasq"])
isolate()
first, second = new_guest("cp1", 11, debian_13), new_guest("w1", 12, debian_12)
main(
    [
        both_packages_install_on_stock_hosts,
        a_containers_busy_cgroup_is_named_with_its_cure,
        init_makes_a_ready_node,
        the_workload_runs,
        a_pod_on_the_second_host_reaches_it,
        pods_have_volumes_and_host_ports_and_reach_each_other,
        pods_outlive_the_service,
        all_returns_after_a_reboot,
        a_worker_leaves_nothing_behind,
        a_used_host_is_rejected_with_cures,
        pods_work_beside_docker_and_a_resolver,
        a_volume_that_fills_the_disk_is_named_and_can_be_deleted,
        leave_removes_it,
        no_command_was_left_out,
    ]
)
