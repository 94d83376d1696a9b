"""Hosts made of namespaces: each has its own processes, network, name, /run and disk. They hang on one switch, which is this program's own network, and on which any
way can be cut. isolate() puts the program itself into namespaces first: whatever ends it, SIGKILL too, takes all of it away."""
import os
import pathlib
import shutil
import subprocess
import sys
import threading
import time

from harness import Failure, Skip, run
from harness.host import Host

INSIDE = "COXSWAIN_CHAOS_INSIDE"
NETWORK, OWN = "10.77.0", "10.77.0.1"
FLOATING = f"{NETWORK}.9"
DISKS = pathlib.Path("/mnt")
NEEDED = {"unshare": "util-linux", "nsenter": "util-linux", "ip": "iproute2", "nft": "nftables", "haproxy": "haproxy", "keepalived": "keepalived", "pkill": "procps"}


def isolate():
    """Comes back inside; raises Skip where that cannot be."""
    os.environ["PATH"] += ":/usr/sbin:/sbin"
    missing = sorted({package for program, package in NEEDED.items() if shutil.which(program) is None})
    if missing:
        raise Skip(f"packages are missing: {' '.join(missing)}")
    if INSIDE in os.environ:
        return make_switch()
    command = ["unshare", "--mount", "--net", "--pid", "--fork", "--kill-child", "--mount-proc"] + ([] if os.geteuid() == 0 else ["--map-root-user"])
    tried = subprocess.run([*command, "ip", "link", "add", "chaos", "type", "bridge"], capture_output=True, text=True)
    if tried.returncode != 0:
        raise Skip(f"namespaces cannot be made here: {tried.stderr.strip()}")
    sys.stdout.flush()
    os.environ[INSIDE] = "1"
    os.execvp(command[0], [*command, sys.executable, *sys.argv])


def make_switch():
    threading.Thread(target=go_first, daemon=True).start()
    run("mount", "-t", "tmpfs", "-o", "mode=755", "disks", DISKS)
    run("mount", "-t", "tmpfs", "run", "/run")
    # Names are not looked up elsewhere.
    (DISKS / "resolv.conf").touch()
    run("mount", "--bind", DISKS / "resolv.conf", "/etc/resolv.conf")
    run("ip", "link", "add", "name", "switch", "type", "bridge")
    run("ip", "address", "add", f"{OWN}/24", "dev", "switch")
    run("ip", "link", "set", "switch", "up")
    run("ip", "link", "set", "lo", "up")
    run("nft", "-f", "-", stdin="""table bridge chaos {
        set cut { typeof iifname . oifname; }
        chain forward { type filter hook forward priority 0; iifname . oifname @cut drop; }
    }""")


class NamespaceHost(Host):
    """`disk_mb`: the size of its disk, at /mnt/NAME, which outlives a loss of power; 0: it has none."""
    all = {}

    def __init__(self, name, number, disk_mb=0):
        self.disk = DISKS / name
        super().__init__(name, f"{NETWORK}.{number}", self.disk / "coxswain")
        if disk_mb:
            self.disk.mkdir()
            run("mount", "-t", "tmpfs", "-o", f"size={disk_mb}m", name, self.disk)
        self.power_on()
        NamespaceHost.all[name] = self

    def power_on(self):
        # The first process takes in orphans, as an init does.
        script = f"mount -t tmpfs run /run && hostname {self.name} && echo up && while :; do sleep 1000 & wait; done"
        self.holder = subprocess.Popen(["unshare", "--mount", "--net", "--uts", "--pid", "--fork", "--kill-child", "--mount-proc", "sh", "-c", script],
                                       stdout=subprocess.PIPE, start_new_session=True)
        if self.holder.stdout.readline() != b"up\n":
            raise Failure(f"the host {self.name} does not start")
        self.init_pid = int(pathlib.Path(f"/proc/{self.holder.pid}/task/{self.holder.pid}/children").read_text().split()[0])
        # A host keeps its MAC address through a reboot.
        mac = "02:00:" + ":".join(f"{int(part):02x}" for part in self.address.split("."))
        run("ip", "link", "add", "name", self.name, "type", "veth", "peer", "name", "eth0", "address", mac, "netns", self.init_pid)
        run("ip", "link", "set", "dev", self.name, "master", "switch", "up")
        for command in (f"address add {self.address}/24 dev eth0", "link set eth0 up", "link set lo up", f"route add default via {OWN}"):
            self.run("ip", *command.split())

    def power_off(self):
        """Its network first: nobody is told that its processes end."""
        run("ip", "link", "delete", "dev", self.name)
        self.holder.kill()
        self.holder.wait()

    def inside(self, command):
        return ["nsenter", "--target", str(self.init_pid), "--net", "--uts", "--mount", "--pid", "--", *map(str, command)]

    def start(self, *command, **kw):
        """Of what is returned only the end is of interest: signals are for pkill()."""
        return super().start(*command, start_new_session=True, **kw)

    def pkill(self, what, program):
        """A signal to all processes of that name; whether there was one."""
        # Not zombies: nsenter stops along with its child, and then never reaps it.
        return self.run("pkill", f"-{what}", "--runstates", "R,S,D,T", "-x", program, check=False)[0] == 0

    def has_address(self):
        """Whether it holds the floating address."""
        return f" {FLOATING}/" in self.run("ip", "-4", "address", "show", "eth0")

    def use_default_paths(self):
        """Gives it an /etc and a /var/lib of its own, on its disk, until it loses power."""
        script = """cd "$1"; mkdir lib; cp -r /etc . 2>/dev/null || true; rm -rf etc/coxswain*
                    mount --bind etc /etc; mount --bind lib /var/lib"""
        self.run("sh", "-ec", script, "sh", self.disk)
        self.dir, self.env = self.disk / "etc/coxswain", {}


def _links(action, froms, tos):
    pairs = [f'"{f.name}" . "{t.name}"' for f in froms for t in tos if f is not t]
    run("nft", f"{action} element bridge chaos cut {{ {', '.join(pairs)} }}")


def cut(froms, tos):
    """What one sends to another vanishes; nobody is told, as in a real network."""
    _links("add", froms, tos)


def mend():
    run("nft", "flush set bridge chaos cut")


def go_first():
    """Again and again: the hosts' processes come before other programs on this machine, since what is measured is the cluster. Linux shares the processors out by
    sessions."""
    while True:
        for process in pathlib.Path("/proc").glob("[0-9]*"):
            try:
                if os.getsid(int(process.name)) != 0:  # 0: that of whoever runs us
                    (process / "autogroup").write_text("-10")
            except OSError:
                pass  # it has ended, or we may not
        time.sleep(0.5)


def others(host):
    return [h for h in NamespaceHost.all.values() if h is not host]
