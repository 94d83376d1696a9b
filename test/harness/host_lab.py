"""The hosts of a cluster with a VIP in namespaces, their faults, and an operator who does what doctor says."""

import json
import pathlib
import re
import shutil
import subprocess
import sys
import threading
import time
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from harness import COXCTL, COXSWAIN, KUBECTL, Failure, Skip, clocks, eventually, namespaces, run
from harness.ha_cluster import PROGRAMS, Master
from harness.host import Host
from harness.namespaces import FLOATING

VIP = f"{FLOATING}:6443"
SHARED = namespaces.DISKS
# The same programs with another version. serve_installs() stands in for ssh and the package manager.
NEXT_RELEASE, VERSION = SHARED / "next", run(COXSWAIN, "--version").split()[1]
UPGRADE = (
    f"upgrade --to 9{VERSION[1:]} --install "
    f"'touch {SHARED}/$NODE_NAME.install; while [ -e {SHARED}/$NODE_NAME.install ]; do sleep 0.2; done'"
)
SERVER, ARBITER, STANDBY = "server", "arbiter", "standby"
REPLACE_AFTER_RESTORE = "join it again with coxctl token create --replace NAME."
clock_env: dict[str, str] = {}


class LabHost(Master):
    def __init__(self, number: int) -> None:
        self.role = SERVER  # in which it joins
        self.clock_offset = 0
        self.has_moved = False  # whether the cluster may still have an earlier address of it
        super().__init__(f"m{number}", 10 + number)
        self.dropped: dict[str, str] = {}  # firewall rules, by what a cure must allow
        self.programs = SHARED / f"{self.name}.bin"
        self.programs.mkdir()
        self.program, self.kubectl_flags = "coxctl", ["--request-timeout=5s"]
        self.env = {
            "COXSWAIN_HOST_DIR": str(self.dir),
            "HOME": str(self.disk),
            "PATH": f"{self.programs}:{PROGRAMS}:/usr/bin:/usr/sbin",
            **clock_env,
        }
        threading.Thread(target=self.serve_installs, daemon=True).start()

    def install(self, release: pathlib.Path) -> None:
        for name in "coxctl", "coxswain":
            run("ln", "-f", release / name, self.programs / name)

    def serve_installs(self) -> None:
        request = SHARED / f"{self.name}.install"
        while True:
            if request.exists():
                if self.is_on():
                    self.install(NEXT_RELEASE)
                    self.shell("coxctl restart --force")  # as the package does
                request.unlink()
            time.sleep(0.2)

    def is_on(self) -> bool:
        return self.holder.poll() is None

    def boot(self) -> None:
        if not self.is_on():
            for file in self.dir.glob("state/**/pid"):
                file.unlink()
            self.power_on()
            self.set_clock(self.clock_offset)

    def set_clock(self, offset: int) -> None:
        """In seconds ahead of the correct time. It outlasts a power loss, and needs isolate(own_clocks=True)."""
        self.clock_offset = offset
        if self.is_on():
            clocks.set_offset(self, offset)

    def pause(self, seconds: float) -> threading.Timer:
        """Returns at once. The server continues when the timer has ended."""
        self.pkill("STOP", "coxswain")
        timer = threading.Timer(seconds, lambda: self.is_on() and self.pkill("CONT", "coxswain"))
        timer.start()
        return timer

    def move(self, address: str) -> None:
        """The host must be off, and gets that address when it boots."""
        self.address, self.has_moved = address, True

    def start_command(self) -> str:
        return "coxctl start" + (f" --address {self.address}" if self.has_moved else "")

    def role_flags(self) -> list[str]:
        """Of coxctl token create."""
        return [] if self.role == SERVER else [f"--{self.role}"]

    def join(self, other: Host, *token_flags: str, **how: Any) -> Any:
        role = [flag for flag in self.role_flags() if flag not in token_flags]
        return super().join(other, *role, *token_flags, **how)

    def shell(self, line: str) -> tuple[int, str]:
        return self.run("sh", "-c", line, env=self.env, check=False, timeout=400)

    def interrupted(
        self, command: str, lines: int = 0, fault: Callable[[], object] = tuple, kills: bool = False
    ) -> int:
        """The fault comes once the command has printed so many lines, or has ended. Returns the exit code."""
        pipes: dict[str, Any] = {"stdout": subprocess.PIPE, "stderr": subprocess.STDOUT, "text": True}
        with self.start("sh", "-c", "echo $$; exec " + command, env=self.env, **pipes) as process:
            pid = process.stdout.readline()
            output = "".join(process.stdout.readline() for _ in range(lines))
            fault()
            if kills and process.poll() is None:
                self.shell("kill -KILL " + pid)
            output += process.stdout.read()
        print(f"# {self.name}: {command[:40]}: exit code {process.returncode}", output.splitlines()[-2:], flush=True)
        return process.returncode

    def drop(self, what: str, rule: str | None) -> None:
        """Adds an inbound firewall rule, or removes it."""
        self.dropped = {name: text for name, text in (self.dropped | {what: rule}).items() if text}
        rules = "".join(f"iifname eth0 {text} drop;" for text in self.dropped.values())
        self.run(
            "nft", f"flush ruleset; add table ip t; add chain ip t c {{ type filter hook input priority 0; {rules} }}"
        )

    def block(self, port: int, address: str = "", source: str = "0.0.0.0/0") -> None:
        address = address or self.address
        self.drop(f"TCP to {address}:{port}", f"ip saddr {source} ip daddr {address} tcp dport {port}")

    def isolate(self) -> None:
        namespaces.cut([self], nodes)
        namespaces.cut(nodes, [self])

    def fill_disk(self) -> None:
        # It fails if the member has written meanwhile.
        size, file = lambda: shutil.disk_usage(self.disk).free - (1 << 20), self.disk / "filler"
        eventually("the disk is full", lambda: run("fallocate", "-l", size(), file) == "")

    def take_image(self) -> None:
        """Of all its files, as a snapshot of a virtual machine has them."""
        shutil.rmtree(SHARED / f"{self.name}.image", ignore_errors=True)
        self.pkill("STOP", "coxswain")
        run("cp", "-a", "--sparse=always", self.dir, SHARED / f"{self.name}.image")
        self.pkill("CONT", "coxswain")

    def revert_to_image(self) -> None:
        self.power_off()
        time.sleep(0.5)
        shutil.rmtree(self.dir)
        run("cp", "-a", SHARED / f"{self.name}.image", self.dir)

    def diagnosis(self) -> dict[str, Any]:
        # Log lines may follow, such as that a certificate has expired.
        return json.loads(self.coxctl("doctor", "-o", "json", "--timeout=10s", check=False)[1].partition("\n")[0])


nodes: list[LabHost] = []  # the hosts that the cluster should have
_hosts: list[LabHost] = []


def servers() -> list[LabHost]:
    return [node for node in nodes if node.role == SERVER]


def isolate(own_clocks: bool = False) -> None:
    """Restarts the program in its own namespaces, and creates three hosts."""
    try:
        namespaces.isolate()
        PROGRAMS.mkdir()
        programs = [pathlib.Path(shutil.copy(program, PROGRAMS)) for program in (COXCTL, COXSWAIN)]
        clock_env.update(clocks.install(programs) if own_clocks else {})
    except Skip as reason:
        print(f"1..0 # SKIP {reason}")
        sys.exit()
    NEXT_RELEASE.mkdir()
    for program in programs:
        copy = pathlib.Path(shutil.copy(program, NEXT_RELEASE))
        copy.write_bytes(copy.read_bytes().replace(VERSION.encode(), b"9" + VERSION[1:].encode()))
    (PROGRAMS / "kubectl").symlink_to(KUBECTL)
    _hosts.extend(LabHost(number) for number in (1, 2, 3))
    nodes.extend(_hosts)


def start(*init_flags: object, roles: Sequence[str] = (SERVER,) * 3) -> None:
    """Replaces any earlier cluster with one that has a host for each role. The first must be a server."""
    namespaces.mend()
    for number, host in enumerate(_hosts, 1):
        if host.dir.exists() or host.has_moved:
            if host.is_on():
                host.power_off()
            host.address, host.has_moved, host.clock_offset = f"{namespaces.NETWORK}.{10 + number}", False, 0
            host.dropped.clear()
    _hosts.extend([LabHost(number + 1) for number in range(len(_hosts), len(roles))])
    nodes[:] = _hosts[: len(roles)]
    for node, role in zip(nodes, roles, strict=True):
        node.role = role
        node.install(PROGRAMS)
        node.boot()
        run("find", node.disk, "-mindepth", 1, "-delete")
    nodes[0].create("init", "--vip", FLOATING, "--set=shutdown-delay-duration: 0s", *init_flags)
    for node in nodes[1:]:
        node.join(nodes[0])


def start_together(hosts: Sequence[LabHost], prefix: str = "") -> list[tuple[int, str]]:
    """Boots the hosts, and runs coxctl start on all at once, after `prefix`. Returns the exit codes and outputs."""
    for host in hosts:
        host.boot()
    with ThreadPoolExecutor(len(hosts)) as pool:
        return list(pool.map(lambda host: host.shell(prefix + host.start_command()), hosts))


def join_missing(here: LabHost) -> bool:
    """Joins each host that is no member. Returns whether there was one."""
    members = here.coxctl("member", "list")
    missing = [node for node in nodes if f"//{node.address}:" not in members]
    for node in missing:
        node.boot()
        namespaces.mend()
        node.shell("coxctl leave --force")
        node.join(here)
    return bool(missing)


def replace(node: LabHost, here: LabHost, *token_flags: str) -> None:
    node.coxctl("leave", "--force")
    if node.role == STANDBY:  # its token takes no --replace
        here.coxctl("member", "remove", node.name)
        token_flags = ()
    node.join(here, *token_flags)


def correct_clocks(hosts: Sequence[LabHost]) -> bool:
    """Returns whether one of them was wrong."""
    wrong = [host for host in hosts if host.clock_offset]
    for host in wrong:
        host.set_clock(0)
    return bool(wrong)


def follow(finding: dict[str, str], here: LabHost) -> bool:
    """Does what the cure says. Returns whether it has an instruction that a program can follow."""
    cure, named = finding["cure"], namespaces.NamespaceHost.all
    if match := re.search(r"Allow (VRRP|TCP to \S+)|(large packets)", cure):
        walls = [node for node in nodes if (match[1] or match[2]) in node.dropped]
        for node in walls:
            node.drop(match[1] or match[2], None)
        return bool(walls)
    if "timedatectl set-ntp true on both" in cure:
        return correct_clocks([here, named[finding["subject"]]])
    if "timedatectl set-ntp true on each" in cure:
        return correct_clocks(nodes)
    if "but TLS fails" in cure and correct_clocks([named[finding["subject"]]]):
        return True
    if "Repair the network between them" in cure:
        namespaces.mend()
    elif cure.startswith(("Run coxctl start on each node", "Run coxctl start on the stopped nodes")):
        start_together(nodes)
    elif "run coxctl start --address NEW here" in cure:
        start_together([here])
    elif cure.endswith("and join the new cluster."):
        successor = named[re.search(r" on (m\d) \(", finding["problem"])[1]]
        here.coxctl("leave", "--force")
        here.join(successor)
    elif match := re.search(r"un (coxctl recover --keep-this-cluster) on a node of the", cure):
        return here.shell(match[1])[0] == 0
    elif "If it still lists this node" in cure:
        kept = named[re.search(r" on (m\d) \(", finding["problem"])[1]]
        is_listed = f"//{here.address}:" in kept.coxctl("member", "list")
        replace(here, kept, *["--replace", here.name] * is_listed)
    elif cure.endswith(REPLACE_AFTER_RESTORE):
        replace(here, servers()[servers().index(here) - 1], "--replace", here.name)
    elif cure.startswith("Finish the upgrade"):
        here.interrupted("coxctl " + UPGRADE)
    elif cure.startswith(("Add a third control-plane node", "Add a control-plane node")):
        join_missing(here)
    elif match := re.match(r"Run coxctl start there, or (.*) here", cure):
        node = next(node for node in nodes if node.address in finding["problem"])
        node.boot()
        # A standby starts even if it cannot reach the cluster.
        if (node.role == STANDBY and node.pkill(0, "coxswain")) or node.shell("coxctl start")[0] != 0:
            here.shell(match[1])
    elif match := re.match(r"Start the host (m\d), or repair the network", cure):
        named[match[1]].boot()
        namespaces.mend()
        if named[match[1]].has_moved:
            start_together([named[match[1]]])
    elif cure.startswith("Free some space"):
        (named[finding["subject"].split()[0]].disk / "filler").unlink(missing_ok=True)
    elif match := re.search(r"Run coxctl leave --force on (m\d), and join it with coxctl token create (.*)\.", cure):
        replace(named[match[1]], here, *match[2].split())
    elif match := re.search(r"Run coxctl doctor on (m\d)", cure):
        if "coxctl leave --force here, and join it again" not in str(named[match[1]].diagnosis()):
            return False
        replace(named[match[1]], here, "--replace", match[1])
    elif match := re.match(
        r"(?:Run|Unless .*?, run|Correct that error, and run) "
        r"((?:chmod|rm|coxctl) (?!doctor)(?:(?! on |, ).)*?)(?: on (m\d))?\.(?: |$)",
        cure,
    ):
        node = named[match[2]] if match[2] else here
        node.boot()
        code, output = node.shell(node.start_command() if match[1] == "coxctl start" else match[1])
        print(f"# {node.name}: {match[1]}: exit code {code}", output.splitlines()[-2:] if code else "", flush=True)
        if code != 0 and REPLACE_AFTER_RESTORE in output and node is not here:
            replace(node, here, "--replace", node.name)
    else:
        return False
    return True


def cure_all(here: LabHost, tolerated: str = "") -> None:
    """Follows the first usable cure again and again, until the cluster is healthy."""
    for _ in range(15):
        report = here.diagnosis()
        print(f"# doctor on {here.name}:", *(f"{one['check']} {one['subject']};" for one in report["findings"]))
        if report["verdict"] == "healthy" or {one["check"] for one in report["findings"]} == {tolerated}:
            return
        if "Run coxctl doctor on another node" in str(report):
            here = servers()[servers().index(here) - 1]
            here.boot()
        elif not any(follow(finding, here) for finding in report["findings"]):
            time.sleep(2)
    raise Failure(f"the cures do not help: {report}")
