"""Three control-plane nodes with a VIP in namespaces, their faults, and an operator who does what doctor says."""

import json
import pathlib
import re
import shutil
import subprocess
import sys
import threading
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from harness import COXCTL, COXSWAIN, KUBECTL, Failure, Skip, eventually, namespaces, run
from harness.ha_cluster import PROGRAMS, Master
from harness.namespaces import FLOATING

VIP = f"{FLOATING}:6443"
SHARED = namespaces.DISKS
# The same programs with another version. serve_installs() stands in for ssh and the package manager.
NEXT_RELEASE, VERSION = SHARED / "next", run(COXSWAIN, "--version").split()[1]
UPGRADE = (
    f"upgrade --to 9{VERSION[1:]} --install "
    f"'touch {SHARED}/$NODE_NAME.install; while [ -e {SHARED}/$NODE_NAME.install ]; do sleep 0.2; done'"
)


class LabHost(Master):
    def __init__(self, number: int) -> None:
        super().__init__(f"m{number}", 10 + number)
        self.dropped: dict[str, str] = {}  # firewall rules, by what a cure must allow
        self.programs = SHARED / f"{self.name}.bin"
        self.programs.mkdir()
        self.program, self.kubectl_flags = "coxctl", ["--request-timeout=5s"]
        self.env = {
            "COXSWAIN_HOST_DIR": str(self.dir),
            "HOME": str(self.disk),
            "PATH": f"{self.programs}:{PROGRAMS}:/usr/bin:/usr/sbin",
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
                    self.shell("coxctl restart")
                request.unlink()
            time.sleep(0.2)

    def is_on(self) -> bool:
        return self.holder.poll() is None

    def boot(self) -> None:
        if not self.is_on():
            for file in self.dir.glob("state/**/pid"):
                file.unlink()
            self.power_on()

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
        return json.loads(self.coxctl("doctor", "-o", "json", "--timeout=10s", check=False)[1])


nodes: list[LabHost] = []


def isolate() -> None:
    """Restarts the program in its own namespaces, and creates the hosts."""
    try:
        namespaces.isolate()
    except Skip as reason:
        print(f"1..0 # SKIP {reason}")
        sys.exit()
    PROGRAMS.mkdir()
    NEXT_RELEASE.mkdir()
    for program in COXCTL, COXSWAIN:
        shutil.copy(program, PROGRAMS)
        copy = pathlib.Path(shutil.copy(program, NEXT_RELEASE))
        copy.write_bytes(copy.read_bytes().replace(VERSION.encode(), b"9" + VERSION[1:].encode()))
    (PROGRAMS / "kubectl").symlink_to(KUBECTL)
    nodes.extend(LabHost(number) for number in (1, 2, 3))


def start(*init_flags: object) -> None:
    """Replaces any earlier cluster."""
    namespaces.mend()
    for node in nodes:
        node.install(PROGRAMS)
        if node.dir.exists():
            if node.is_on():
                node.power_off()
            node.boot()
            node.dropped.clear()
            run("find", node.disk, "-mindepth", 1, "-delete")
    nodes[0].create("init", "--vip", FLOATING, "--set=shutdown-delay-duration: 0s", *init_flags)
    for node in nodes[1:]:
        node.join(nodes[0])


def follow(finding: dict[str, str], here: LabHost) -> bool:
    """Does what the cure says. Returns whether it has an instruction that a program can follow."""
    cure, named = finding["cure"], namespaces.NamespaceHost.all
    if match := re.search(r"Allow (VRRP|TCP to \S+)|(large packets)", cure):
        walls = [node for node in nodes if (match[1] or match[2]) in node.dropped]
        for node in walls:
            node.drop(match[1] or match[2], None)
        return bool(walls)
    if cure.startswith("Check the routes"):
        namespaces.mend()
    elif cure.startswith(("Run coxctl start on each node", "Run coxctl start on the stopped nodes")):
        for node in nodes:
            node.boot()
        with ThreadPoolExecutor() as pool:
            pool.map(lambda node: node.shell("coxctl start"), nodes)
    elif cure.startswith("Finish the upgrade"):
        here.interrupted("coxctl " + UPGRADE)
    elif cure.startswith("Add a third control-plane node"):
        members = here.coxctl("member", "list")
        node = next(node for node in nodes if node.address not in members)
        node.boot()
        namespaces.mend()
        node.shell("coxctl leave --force")
        node.join(here)
    elif match := re.match(r"Run coxctl start there, or (.*) here", cure):
        node = next(node for node in nodes if node.address in finding["problem"])
        node.boot()
        if node.shell("coxctl start")[0] != 0:
            here.shell(match[1])
    elif match := re.match(r"Start the host (m\d), or repair the network", cure):
        named[match[1]].boot()
        namespaces.mend()
    elif cure.startswith("Free some space"):
        (named[finding["subject"]].disk / "filler").unlink(missing_ok=True)
    elif match := re.search(r"Run coxctl leave --force on (m\d), and join it with coxctl token create (.*)\.", cure):
        named[match[1]].coxctl("leave", "--force")
        named[match[1]].join(here, *match[2].split())
    elif match := re.search(r"Run coxctl doctor on (m\d)", cure):
        if "coxctl leave --force here, and join it again" not in str(named[match[1]].diagnosis()):
            return False
        named[match[1]].coxctl("leave", "--force")
        named[match[1]].join(here, "--replace", match[1])
    elif match := re.match(
        r"(?:Run|Unless .*?, run) ((?:chmod|rm|coxctl) (?!doctor)(?:(?! on |, ).)*?)(?: on (m\d))?\.(?: |$)", cure
    ):
        node = named[match[2]] if match[2] else here
        node.boot()
        code, output = node.shell(match[1])
        print(f"# {node.name}: {match[1]}: exit code {code}", output.splitlines()[-2:] if code else "", flush=True)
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
            here = nodes[nodes.index(here) - 1]
            here.boot()
        elif not any(follow(finding, here) for finding in report["findings"]):
            time.sleep(2)
    raise Failure(f"the cures do not help: {report}")
