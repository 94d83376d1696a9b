"""The cluster that is made to suffer: three masters, two load balancers that share an address, hollow nodes, and clients, each on a host of its own. Everything is
made by the commands that docs/install.md and docs/high-availability.md name, with their defaults."""
import functools
import json
import re
import shutil
import subprocess

from harness import COXCTL, COXSWAIN, Failure, eventually, run
from harness.api import FAILED, Credentials
from harness.namespaces import DISKS, FLOATING, NETWORK, NamespaceHost
from harness.slowness import SlowDisk

LEASES = "/apis/coordination.k8s.io/v1/namespaces/kube-system/leases"
BALANCERS = {"b1": 21, "b2": 22}
DISK_MB = 768
PROGRAMS = DISKS / "bin"


class Master(NamespaceHost):
    """A control-plane node whose disk can be slow, and can be reverted."""

    def __init__(self, name, number, fsyncs=None):
        super().__init__(name, number, DISK_MB)
        self.program, self.fsyncs = PROGRAMS / "coxctl", fsyncs

    def coxctl(self, *args, **kw):
        call = functools.partial(super().coxctl, *args, **kw)
        return self.fsyncs.launch(call) if self.fsyncs else call()

    def start_again(self):
        self.coxctl("start", timeout=90)

    def stop(self):
        self.coxctl("stop", "--force")

    def save_disk(self):
        """As a snapshot of a virtual machine does."""
        self.pkill("STOP", "coxswain")
        run("cp", "-a", "--sparse=always", self.dir / "state/data", self.disk / "saved")
        self.pkill("CONT", "coxswain")

    def revert_disk(self):
        eventually(f"{self.name} has ended", lambda: not self.pkill("KILL", "coxswain"))
        shutil.rmtree(self.dir / "state/data")
        (self.disk / "saved").rename(self.dir / "state/data")
        self.start_again()

    def store(self):
        """Of this member alone: the others may be cut off."""
        own = ("--cacert", self.dir / "ca.crt", "--cert", self.dir / "master.pem", "--key-file", self.dir / "master.pem", "--endpoints", f"{self.address}:2379")
        code, text = self.coxctl("status", "-o", "json", "--timeout-ms", 1000, *own, check=False)
        if code != 0 and "has no leader" not in text:
            raise Failure(text)
        return json.loads(text.splitlines()[0])["members"][0]


class Balancer(NamespaceHost):
    def __init__(self, name, number):
        super().__init__(name, number, 1)

    def begin(self, master, flags=()):
        haproxy, keepalived = self.disk / "haproxy.cfg", self.disk / "keepalived.conf"
        haproxy.write_text(master.coxctl("haproxy-config", *flags, "--bind", f"{FLOATING}:6443", "--balancers", ",".join(f"{name}={NETWORK}.{number}" for name, number in BALANCERS.items())))
        keepalived.write_text(master.coxctl("keepalived-config", "--address", f"{FLOATING}/24", "--interface", "eth0"))
        self.commands = {"haproxy": ("haproxy", "-W", "-db", "-f", haproxy), "keepalived": ("keepalived", "--dont-fork", "--log-console", "-f", keepalived)}
        self.start_again()

    def start_again(self):
        """What does not run."""
        for program, command in self.commands.items():
            if not self.pkill(0, program):
                with open(DISKS / f"{self.name}-{program}.log", "a") as log:
                    self.start(*command, stdout=log, stderr=log)

    def stop(self):
        """The address goes first."""
        for program in ("keepalived", "haproxy"):
            self.pkill("TERM", program)


class Cluster:
    def __init__(self, nodes=4, settings=(), haproxy=(), vip=False, slow_disks=False):
        """`nodes`: hollow ones; `settings`: "flag: value" for the masters; `haproxy`: flags of coxctl haproxy-config.
        With `vip`, the control-plane nodes are the load balancers. With `slow_disks`, each has a SlowDisk as `fsyncs`."""
        # What is built meanwhile changes nothing, and keepalived runs only what nobody else may write.
        PROGRAMS.mkdir()
        for program in (COXCTL, COXSWAIN):
            shutil.copy(program, PROGRAMS)
        self.masters = [Master(f"m{i}", 10 + i, SlowDisk() if slow_disks else None) for i in (1, 2, 3)]
        self.balancers = self.masters if vip else [Balancer(name, number) for name, number in BALANCERS.items()]
        self.nodes, self.clients = NamespaceHost("nodes", 31), NamespaceHost("clients", 41)
        first, *rest = self.masters
        line = re.search(
            r"^coxctl (join .*)$",
            first.create("init", "--vip" if vip else "--api-address", FLOATING, *(f"--set={s}" for s in settings)),
            re.M,
        ).group(1)
        for master in rest:
            master.create(*line.split())
        for balancer in [] if vip else self.balancers:
            balancer.begin(first, haproxy)
        self.kubeconfig = first.kubeconfig
        through = Credentials(self.kubeconfig).client(timeout=2)
        eventually("the API answers through the floating address", through.is_ready)
        if nodes:
            self._start_nodes(nodes)

    def _start_nodes(self, count):
        user = Credentials(self.kubeconfig)
        files = {"--ca-file": user.authority, "--cert-file": user.certificate, "--key-file": user.key}
        flags = []
        for flag, text in files.items():
            (DISKS / flag[2:]).write_text(text)
            flags += [flag, DISKS / flag[2:]]
        self.nodes.start(PROGRAMS / "coxswain", "hollow-nodes", "--server", user.server, "--count", count, *flags, stdout=open(DISKS / "nodes.log", "w"), stderr=subprocess.STDOUT)

    # Who has which role now; asked from outside of the network that is cut.

    def ask(self, path):
        """Of the first master that answers."""
        for master in self.masters:
            try:
                status, found = master.api.request("GET", path)
                if status == 200:
                    return found
            except FAILED:
                pass
        return None

    def leader(self):
        return eventually("the store has a leader", lambda: next((m for m in self.masters if m.store()["leader"]), None))

    def follower(self):
        leader = self.leader()
        return next(m for m in self.masters if m is not leader)

    def holder(self, lease):
        found = eventually(f"somebody holds {lease}", lambda: self.ask(f"{LEASES}/{lease}"))
        return next(m for m in self.masters if m.name == found["spec"]["holderIdentity"].split("_")[0])

    def controllers(self):
        return self.holder("kube-controller-manager")

    def scheduler(self):
        return self.holder("kube-scheduler")

    def balancer(self):
        return eventually("one has the floating address", lambda: next((b for b in self.balancers if b.has_address()), None))

    def standby(self):
        active = self.balancer()
        return next(b for b in self.balancers if b is not active)

    def wait_healthy(self):
        """Until there is nothing left of a fault."""
        for master in self.masters:
            eventually(f"{master.name} is ready", master.api.is_ready, 60)
        eventually("one load balancer has the address", lambda: [b.has_address() for b in self.balancers].count(True) == 1)
