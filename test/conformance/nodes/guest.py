"""Stock Debian hosts under QEMU, with their own kernel, systemd and cgroup v2, on the switch of namespaces.isolate().
They have no way out, and none of this machine's programs."""

import os
import pathlib
import re
import shlex
import shutil
import socket
import subprocess
from collections.abc import Sequence

from harness import BUILD, SOURCE, Failure, equal, run
from harness.namespaces import DISKS, NETWORK, OWN

LONG_S = 1800
DOWNLOADS = "/opt/downloads"


def debian_root(release: str, downloads: Sequence[str] = ()) -> pathlib.Path:
    """The base system, as Debian's installer leaves it without any task. The packages `downloads` and their
    dependencies are in its directory DOWNLOADS, and not installed. Call it before isolate(): it needs the network."""
    root = SOURCE / ".cache" / "-".join(["debian", release, *downloads])
    if root.exists():
        return root
    part = root.with_name(root.name + ".part")
    shutil.rmtree(part, ignore_errors=True)
    flags = ["--variant=important", "--include=linux-image-cloud-amd64,apparmor,dbus,ca-certificates,zstd"]
    if downloads:
        get = f"apt-get install -y --download-only --no-install-recommends -o Dir::Cache::archives={DOWNLOADS}"
        flags.append(f'--customize-hook=mkdir "$1{DOWNLOADS}" && chroot "$1" {get} {" ".join(downloads)}')
    run("unshare", "--mount", "mmdebstrap", *flags, release, part, timeout=LONG_S)
    return part.rename(root)


def has_kvm() -> bool:
    """A virtual machine may have /dev/kvm without the CPU's support, and a stock kernel does not boot on that."""
    flags = pathlib.Path("/proc/cpuinfo").read_text().split()
    return os.access("/dev/kvm", os.W_OK) and ("vmx" in flags or "svm" in flags)


class Guest:
    """It has a root shell on its second serial port, and serves as a harness.manual.Shell. Its console is written to
    guest-NAME.log in the build directory."""

    home = pathlib.Path("/root")

    def __init__(self, name: str, number: int, root: pathlib.Path, files: dict[str, bytes]) -> None:
        """Makes its disk of `root` and these files, by absolute path."""
        self.name, self.number, self.address, self.root = name, number, f"{NETWORK}.{number}", root
        self.printed = ""  # by all commands so far
        interface = f"auto eth0\niface eth0 inet static\naddress {self.address}/24\ngateway {OWN}\n"
        settings = {"/etc/hostname": f"{name}\n", "/etc/resolv.conf": "", "/etc/network/interfaces.d/eth0": interface}
        own, merged = DISKS / name / "own", DISKS / name / "merged"
        for path, content in ({path: text.encode() for path, text in settings.items()} | files).items():
            (own / path[1:]).parent.mkdir(parents=True, exist_ok=True)
            (own / path[1:]).write_bytes(content)
        merged.mkdir()
        run("mount", "-t", "overlay", "-o", f"lowerdir={own}:{root}", "root", merged)
        run("mke2fs", "-q", "-t", "ext4", "-d", merged, DISKS / name / "disk", "4G", timeout=LONG_S)
        run("ip", "tuntap", "add", name, "mode", "tap")
        run("ip", "link", "set", name, "master", "switch", "up")

    def boot(self) -> None:
        self.port, theirs = socket.socketpair()
        self.port.settimeout(LONG_S)
        speed = "-enable-kvm -cpu host" if has_kvm() else ""
        command = f"""qemu-system-x86_64 {speed} -m 2G -display none -no-reboot
            -nic tap,model=virtio,ifname={self.name},script=no,downscript=no,mac=02:00:00:00:00:{self.number:02x}
            -drive file={DISKS}/{self.name}/disk,format=raw,if=virtio -device virtio-rng
            -serial file:{BUILD}/guest-{self.name}.log
            -chardev socket,id=shell,fd={theirs.fileno()} -serial chardev:shell
            -kernel {self.root}/vmlinuz -initrd {self.root}/initrd.img
            -append 'root=/dev/vda rw console=ttyS0 net.ifnames=0 systemd.debug_shell=ttyS1'"""
        with theirs:
            self.qemu = subprocess.Popen(shlex.split(command), pass_fds=[theirs.fileno()], stdin=subprocess.DEVNULL)
        self._read_until("# ")
        self.sh("stty -F /dev/ttyS1 -echo; bind 'set enable-bracketed-paste off'; PS1= PS2=")
        self.sh("export HOME=/root; cd; systemctl is-system-running --wait")

    def reboot(self) -> None:
        self.port.sendall(b"reboot; exit\n")
        self.qemu.wait(LONG_S)
        self.port.close()
        self.boot()

    def run(self, command: str) -> tuple[int, list[str]]:
        """The exit code, and the lines of the output and the errors."""
        report = 'c=$?; printf "@exit $c@"; cat /run/out; echo "@end $c@"'
        self.port.sendall(f"{{ {command}\n}} </dev/null >/run/out 2>&1; {report}\n".encode())
        code, output = self._read_until(r"@exit (\d+)@(.*)@end \d+@").groups()
        print(*(f"# {line}" for line in [f"{self.name}# {command}", *output.splitlines()]), sep="\n", flush=True)
        self.printed += output
        return int(code), output.splitlines()

    def sh(self, command: str, exits_with: int = 0) -> str:
        code, lines = self.run(command)
        equal(code, exits_with, command)
        return "\n".join(lines)

    def _read_until(self, pattern: str) -> re.Match[str]:
        text = ""
        while not (found := re.search(pattern, text, re.S)):
            if not (more := self.port.recv(65536)):
                raise Failure(f"{self.name} has stopped: {text}")
            text += more.decode(errors="replace").replace("\r", "")
        return found
