#!/usr/bin/env python3
"""Executes docs/tutorial.md on a stock Debian 13 guest under QEMU, and reboots it. The guest has no way out, so the
page's image is made of this machine's BusyBox, and put into the folder for archives."""

import argparse
import os
import pathlib
import re
import shlex
import shutil
import socket
import subprocess

from conformance.nodes.images import Archive, busybox, layer
from conformance.nodes.node_host import STATE, WAIT
from harness import BUILD, SOURCE, Failure, contains, equal, eventually, main, run
from harness.manual import page
from harness.namespaces import DISKS, isolate

DEBIAN = SOURCE / ".cache/debian-13"
PAGE = page("tutorial.md")
(INSTALL,) = re.findall(r"^```sh\n(.*?)\n```", PAGE.path.read_text(), re.M | re.S)
LONG_S = 1800
# It adds a line to its page at each start.
COUNTER = f"""
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {{name: counter}}
spec: {{accessModes: [ReadWriteOnce], resources: {{requests: {{storage: 1Mi}}}}}}
---
apiVersion: v1
kind: Pod
metadata: {{name: counter}}
spec:
  volumes: [{{name: data, persistentVolumeClaim: {{claimName: counter}}}}]
  containers:
  - name: counter
    image: busybox:stable
    command: [sh, -c, "cd /data; echo started >>index.html; httpd; {WAIT[2]}"]
    ports: [{{containerPort: 80, hostPort: 8080}}]
    volumeMounts: [{{name: data, mountPath: /data}}]
"""


def install_debian() -> None:
    """The base system, as Debian's installer leaves it without any task."""
    if DEBIAN.exists():
        return
    part = DEBIAN.with_suffix(".part")
    shutil.rmtree(part, ignore_errors=True)
    packages = "--include=linux-image-cloud-amd64,apparmor,dbus,ca-certificates,zstd"
    run("unshare", "--mount", "mmdebstrap", "--variant=important", packages, "trixie", part, timeout=LONG_S)
    (part / "etc/hostname").write_text("guest\n")
    (part / "etc/resolv.conf").write_text("")
    (part / "etc/network/interfaces.d/eth0").write_text("auto eth0\niface eth0 inet dhcp\n")
    part.rename(DEBIAN)


def make_disk(packages: list[pathlib.Path]) -> None:
    own, root = DISKS / "own", DISKS / "root"
    for directory in own / "root", own / STATE[1:] / "images", root:
        directory.mkdir(parents=True)
    for package in packages:
        shutil.copy(package, own / "root")
    (own / "root/counter.yaml").write_text(COUNTER)
    images = Archive()
    images.add("busybox:stable", [layer(busybox())])
    images.write(own / STATE[1:] / "images/tutorial.tar")
    run("mount", "-t", "overlay", "-o", f"lowerdir={own}:{DEBIAN}", "root", root)
    run("mke2fs", "-q", "-t", "ext4", "-d", root, DISKS / "disk", "6G", timeout=LONG_S)


class Guest:
    """With a root shell on its second serial port."""

    def boot(self) -> None:
        self.port, theirs = socket.socketpair()
        self.port.settimeout(LONG_S)
        # Under emulation, its clock counts instructions, so that nothing times out.
        speed = "-enable-kvm -cpu host" if os.access("/dev/kvm", os.W_OK) else "-icount shift=0,sleep=off"
        command = f"""qemu-system-x86_64 {speed} -m 2G -display none -no-reboot -nic user,model=virtio,ipv6=off
            -drive file={DISKS}/disk,format=raw,if=virtio -device virtio-rng -serial file:{BUILD}/guest.log
            -chardev socket,id=shell,fd={theirs.fileno()} -serial chardev:shell
            -kernel {DEBIAN}/vmlinuz -initrd {DEBIAN}/initrd.img
            -append 'root=/dev/vda rw console=ttyS0 net.ifnames=0 systemd.debug_shell=ttyS1'"""
        with theirs:
            self.qemu = subprocess.Popen(shlex.split(command), pass_fds=[theirs.fileno()], stdin=subprocess.DEVNULL)
        self.read_until("# ")
        self.run("stty -F /dev/ttyS1 -echo; bind 'set enable-bracketed-paste off'; PS1= PS2=")
        self.run("export HOME=/root; cd; systemctl is-system-running --wait")

    def read_until(self, pattern: str) -> re.Match[str]:
        text = ""
        while not (found := re.search(pattern, text, re.S)):
            if not (more := self.port.recv(65536)):
                raise Failure(f"the guest has stopped: {text}")
            text += more.decode(errors="replace").replace("\r", "")
        return found

    def run(self, command: str) -> str:
        self.port.sendall(
            f'{{ {command}\n}} </dev/null >/run/out 2>&1; c=$?; cat /run/out; echo "@exit $c@"\n'.encode()
        )
        output, code = self.read_until(r"^(.*)@exit (\d+)@").groups()
        print(*(f"# {line}" for line in [f"$ {command}", *output.splitlines()]), sep="\n", flush=True)
        equal(code, "0", command)
        return output

    def run_section(self, heading: str) -> str:
        return "".join(self.run(step.command) for step in PAGE.section(heading))

    def await_traffic(self) -> None:
        self.run(PAGE.section("Create the cluster")[-1].command)
        get = "sleep 10; kubectl exec deployment/web -- timeout 5 wget -qO- web"
        eventually("the Service responds", lambda: "hello" in self.run(get), LONG_S / 3)

    def count_starts(self) -> int:
        get = r"sleep 3; (printf 'GET / HTTP/1.0\r\n\r\n' >&0; cat) <>/dev/tcp/10.0.2.15/8080"
        return eventually("the hostPort responds", lambda: self.run(get).count("started"), LONG_S / 3)


def three_commands_make_a_ready_node() -> None:
    equal(len(PAGE.section("Create the cluster")), 2)
    equal("warning:" in guest.run(INSTALL) + guest.run_section("Create the cluster"), False)
    contains(guest.run("kubectl get nodes -o wide"), " Ready ")
    contains(guest.run("stat -fc %T /sys/fs/cgroup"), "cgroup2")


def the_workload_runs() -> None:
    guest.run_section("Run a workload")
    guest.await_traffic()
    output = guest.run_section("Check the result")
    contains(output, "hello")
    contains(output, "The cluster is healthy")


def a_pod_has_a_volume_and_a_host_port() -> None:
    guest.run("kubectl create -f counter.yaml")
    equal(guest.count_starts(), 1)


def pods_outlive_the_service() -> None:
    guest.run("systemctl restart coxswain-worker")
    guest.await_traffic()
    equal(guest.count_starts(), 1)


def all_returns_after_a_reboot() -> None:
    guest.port.sendall(b"reboot; exit\n")
    guest.qemu.wait(LONG_S)
    guest.boot()
    guest.await_traffic()
    equal(guest.count_starts(), 2)
    eventually("it is healthy", lambda: guest.run("sleep 5; coxctl doctor"), LONG_S / 6)


def leave_removes_it() -> None:
    guest.run_section("Remove the cluster")
    left = guest.run("ps -eo comm=; nft list tables; ip -br a; ls /etc /etc/systemd/system /run; findmnt -lo target")
    equal(re.findall(r"\S*(?:kube|coxswain|containerd|httpd|veth|flannel|cni_)\S*", left), [])
    contains(guest.run(f"cat {STATE}/volumes/*/index.html"), "started")
    guest.run("apt purge -y coxswain coxswain-node && ! ls /usr/bin/kubectl")


parser = argparse.ArgumentParser(description=__doc__)
parser.add_argument("directory", type=pathlib.Path, help="with the packages coxswain and coxswain-node")
found_packages = sorted(parser.parse_args().directory.glob("coxswain*.deb"))
equal(len(found_packages), 2, "packages")
install_debian()
isolate()
make_disk(found_packages)
guest = Guest()
guest.boot()
main(
    [
        three_commands_make_a_ready_node,
        the_workload_runs,
        a_pod_has_a_volume_and_a_host_port,
        pods_outlive_the_service,
        all_returns_after_a_reboot,
        leave_removes_it,
    ]
)
