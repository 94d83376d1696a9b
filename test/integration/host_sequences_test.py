#!/usr/bin/env python3
"""Random commands during host faults, each followed by the cures of coxctl doctor.

COXSWAIN_SEED is the first seed, and COXSWAIN_SEEDS their number. With --long, there are more and longer sequences."""

import os
import random
import re
import shutil
import sys
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor

from harness import contains, equal, eventually, kubectl, main, run
from harness.host_lab import SHARED, UPGRADE, VIP, LabHost, cure_all, isolate, nodes, start

LONG = "--long" in sys.argv
SPEC, BACKUP = SHARED / "spec.yaml", SHARED / "backup.db"


def empty_disk(node: LabHost) -> None:
    node.power_off()
    node.boot()
    shutil.rmtree(node.dir / "state/data")


FAULTS: dict[str, Callable[[LabHost], object]] = {
    "nothing": lambda node: None,
    "a crash": lambda node: node.pkill("KILL", "coxswain"),
    "a power loss": LabHost.power_off,
    "a partition": LabHost.isolate,
    "a blocked peer port": lambda node: node.block(2380),
    "a blocked client port": lambda node: node.block(2379),
    "an empty disk": empty_disk,
    "a full disk": LabHost.fill_disk,
    "a rolled-back disk": LabHost.revert_to_image,
}
LOSSLESS = [name for name in FAULTS if name not in ("an empty disk", "a rolled-back disk")]
RESTORE = f"restore --in-place {BACKUP}"
COMMANDS = [
    *[f"config apply {SPEC}", f"config apply --force {SPEC}"] * 2,
    "restart --all",
    "upgrade --kubernetes 1.37",
    "revoke user ann",
    "secrets rotate",
    "certs renew --authority",
    RESTORE,
    "recover",
    "revoke keys",
    "leave",
    "stop",
]
OPERATIONS = sorted({*COMMANDS, UPGRADE, "rollout undo"} - {"recover", "leave", "stop"})


class Sequence:
    def __init__(self, seed: int) -> None:
        self.random = random.Random(seed)
        self.tokens = ["token-0"]
        self.written: set[str] = set()
        self.is_revoked = False
        SPEC.write_text("emulated-version: 1.36\ntoken-auth-file: $FILES/t\n$FILES/t: token-0,bob,1\n")
        start("--config", SPEC)
        (SHARED / "ann").write_text(nodes[0].coxctl("kubeconfig", "create", "--user=ann"))
        nodes[0].coxctl("snapshot", "save", BACKUP)
        for node in nodes:
            node.take_image()

    def write(self, node: LabHost) -> None:
        """Through the VIP, which must survive the fault of any one node."""
        body = '{"metadata": {"generateName": "w-"}}'
        create = "create", "--raw=/api/v1/namespaces/default/secrets", "-f-"
        made = eventually(f"a write at {VIP}", lambda: node.kubectl(*create, stdin=body), 60, 1)
        self.written.add("secret/" + re.search(r'"name":"(.*?)"', made)[1])

    def step(self) -> None:
        """One command, and one fault of another node."""
        here, victim = self.random.sample(nodes, 2)
        fault, command = self.random.choice(list(FAULTS)), self.random.choice(COMMANDS)
        when = self.random.choice(
            ["before", "after", *["during"] * (not command.startswith(("restore", "leave", "stop")))]
        )
        delay = self.random.uniform(0, 8)
        lines = self.random.choice([0, self.random.randint(1, 16)])
        print(f"# {here.name}: {command}, killed at line {lines or None}", flush=True)
        print(f"# {victim.name}: {fault} {when} it", flush=True)
        self.edit(here)
        if when == "before":
            FAULTS[fault](victim)
        self.write(here)
        if command in ("leave", "stop"):
            self.take_out(next(node for node in nodes if node not in (here, victim)), command, here)
        elif when == "during":
            with ThreadPoolExecutor() as pool:
                running = pool.submit(self.run, command, lines, here, here)
                time.sleep(delay)
                FAULTS[fault](victim)
                running.result()
        else:
            # recover cannot tell a complete partition from the loss of the others.
            self.run(command, lines, here, victim if when == "before" and fault != "a partition" else here)
        if when == "after":
            FAULTS[fault](victim)
        self.write(here)
        cure_all(here)
        self.check(here)

    def storm(self) -> None:
        """Two operators at once, and faults of any nodes in the middle, including their own."""
        pick = self.random
        first, second, here = pick.choices(nodes, k=3)
        command, other = pick.sample(OPERATIONS, 2)
        faults = dict(zip(pick.sample(nodes, pick.randint(1, 3)), pick.choices(LOSSLESS, k=3), strict=False))
        if pick.random() < 0.3:
            faults[next(iter(faults))] = "an empty disk"
        lines, delay, kills = pick.randint(1, 8), pick.expovariate(2), pick.random() < 0.5
        print(f"# {first.name}: {command}; {second.name}: {other}; {lines=} {kills=}")
        print("#", *(f"{node.name}: {fault};" for node, fault in faults.items()), flush=True)

        def strike() -> None:
            time.sleep(delay)
            for node, fault in faults.items():
                FAULTS[fault](node)

        self.edit(here)
        self.write(here)
        with ThreadPoolExecutor() as pool:
            running = pool.submit(first.interrupted, "coxctl " + command, lines, strike, kills)
            time.sleep(pick.uniform(0, 2))
            codes = {other: second.interrupted("coxctl " + other), command: running.result()}
        self.settle(here, codes)

    def settle(self, here: LabHost, codes: dict[str, int]) -> None:
        """After commands with those exit codes."""
        self.is_revoked |= any(name.startswith("revoke") and code == 0 for name, code in codes.items())
        here.boot()
        cure_all(here)
        if any(name.startswith("config") and code == 0 for name, code in codes.items()):
            equal(self.tokens[-1] in here.coxctl("config", "get"), True, "the change is stored")
        # A restore happens completely, or not at all.
        if RESTORE in codes and (codes[RESTORE] == 0 or not here.kubectl("get", "secrets", "-o=name")):
            equal(here.kubectl("get", "secrets", "-o=name"), "", "the Secrets after the restore")
            self.written.clear()
        self.check(here)

    def rejoin(self) -> None:
        """A node leaves and joins, and one of the two is interrupted, while another operation runs."""
        pick = self.random
        here, node = pick.sample(nodes, 2)
        other, fault = pick.choice(OPERATIONS), pick.choice(["nothing", "a crash", "a power loss", "a partition"])
        delay, head_start, kills = pick.expovariate(2), pick.uniform(0, 3), pick.random() < 0.5
        command = "coxctl leave"
        self.edit(here)
        self.write(here)
        if pick.random() < 0.7:
            node.coxctl("leave")
            command = here.coxctl("token", "create").strip()
        print(f"# {here.name}: {other}; {node.name}: {command[:12]}, {fault} after {delay:.2f} s, {kills=}", flush=True)
        with ThreadPoolExecutor() as pool:
            running = pool.submit(lambda: time.sleep(1) or here.interrupted("coxctl " + other))
            time.sleep(head_start)
            node.interrupted(command, 0, lambda: (time.sleep(delay), FAULTS[fault](node)), kills)
            self.settle(here, {other: running.result()})
        node.take_image()

    def disaster(self) -> None:
        """Two nodes are lost, and the third loses power as it recovers."""
        here, *lost = self.random.sample(nodes, 3)
        other, lines, polls = self.random.choice(OPERATIONS), self.random.randint(1, 8), self.random.randint(0, 20)
        print(f"# {here.name}: recover, after {lines} lines of {other}", flush=True)
        self.edit(here)
        self.write(here)
        here.interrupted("coxctl " + other, lines, lambda: [node.power_off() for node in lost], kills=True)
        state = here.dir / "state"
        before = set(state.glob("recovered*"))

        def strike() -> None:
            eventually("it has saved its data", lambda: set(state.glob("recovered*")) - before, 60, 0.001)
            time.sleep(polls / 2000)
            here.holder.kill()
            run("ip", "link", "delete", here.name, check=False)

        here.interrupted("coxctl recover", 0, strike)
        here.holder.wait()
        here.boot()
        peers = (here.dir / "peers").read_text().splitlines()[1:]
        code, output = here.shell("coxctl recover")
        equal(code, 0, output)
        for url in peers:
            contains(output, url + " belongs to the old cluster")
        for node in lost:
            node.boot()
            node.coxctl("leave", "--force")
            node.join(here)
        self.settle(here, {other: 1})
        for node in nodes:
            node.take_image()

    def edit(self, here: LabHost) -> None:
        self.tokens.append(f"token-{len(self.tokens)}")
        SPEC.write_text(re.sub(r"token-\d+", self.tokens[-1], here.coxctl("config", "get")))

    def take_out(self, node: LabHost, command: str, here: LabHost) -> None:
        """On a terminal, the command either refuses, or the others keep their quorum."""
        has_run = node.shell(f"script -qec 'coxctl {command}' /dev/null")[0] == 0
        self.write(here)
        if has_run and command == "leave":
            cure_all(here, tolerated="redundancy")
            node.join(here)
            node.take_image()
        elif has_run:
            cure_all(here)

    def run(self, command: str, lines: int, here: LabHost, victim: LabHost) -> None:
        if command == "recover":
            equal((victim if victim.is_on() else here).shell("coxctl recover")[0], 1, "recover beside a quorum")
        elif command.startswith("restore"):
            # From there on it is committed, even if a member then does not become ready.
            if "restarting the members with the restored data" in here.shell("coxctl " + command)[1]:
                self.written.clear()
        elif lines:
            here.interrupted("coxctl " + command, lines, kills=True)
        elif here.shell("coxctl " + command)[0] == 0:
            self.is_revoked |= command.startswith("revoke")
            if command.startswith("config"):
                equal(self.tokens[-1] in here.coxctl("config", "get"), True, "the change is stored")

    def check(self, here: LabHost) -> None:
        equal(here.coxctl("config", "diff"), "All nodes follow the specification.\n")
        valid = re.search(r"token-\d+", here.coxctl("config", "get"))[0]
        for node in nodes:
            server = f"https://{node.address}:6443"
            for token in self.tokens:
                status = run("curl", "-sko/dev/null", "-w%{http_code}", "--oauth2-bearer", token, server + "/api")
                equal(status, "200" if token == valid else "401", f"{token} on {node.name}")
            if self.is_revoked:
                # After revoke keys, a client that verifies the server would not even ask it.
                flags = "-s", server, "--insecure-skip-tls-verify"
                output = kubectl(*flags, "get", "--raw=/api", config=str(SHARED / "ann"), check=False)[1]
                equal("logged in" in output, True, f"the revoked user on {node.name}: {output}")
            stored = node.kubectl("-s", server, "get", "secrets", "-o=name").split()
            equal(self.written - set(stored), set(), f"the writes that {node.name} has lost")


def sequence(seed: int) -> Callable[[], None]:
    def test() -> None:
        one = Sequence(seed)
        for _ in range(2 if LONG else 1):
            one.step()
            one.random.choice([one.storm, one.storm, one.rejoin, one.disaster])()

    test.__name__ = f"hosts_converge_with_seed_{seed}"
    return test


isolate()
FIRST, COUNT = int(os.environ.get("COXSWAIN_SEED", 1)), int(os.environ.get("COXSWAIN_SEEDS", 10 if LONG else 1))
main([sequence(seed) for seed in range(FIRST, FIRST + COUNT)])
