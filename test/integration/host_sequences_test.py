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

from harness import equal, eventually, kubectl, main, run
from host_lab import SHARED, VIP, LabHost, cure_all, isolate, nodes, start

LONG = "--long" in sys.argv
SPEC, BACKUP = SHARED / "spec.yaml", SHARED / "backup.db"


def empty_disk(node: LabHost) -> None:
    node.power_off()
    node.boot()
    shutil.rmtree(node.dir / "state/data")


FAULTS: dict[str, Callable[[LabHost], object]] = {
    "nothing": lambda node: None,
    "a crash": lambda node: node.send("KILL", "coxswain"),
    "a power loss": LabHost.power_off,
    "a partition": LabHost.isolate,
    "a blocked peer port": lambda node: node.block(2380),
    "a blocked client port": lambda node: node.block(2379),
    "an empty disk": empty_disk,
    "a full disk": LabHost.fill_disk,
    "a rolled-back disk": LabHost.revert_to_image,
}
COMMANDS = [
    *[f"config apply {SPEC}", f"config apply --force {SPEC}"] * 2,
    "restart --all",
    "upgrade --kubernetes 1.37",
    "revoke user ann",
    "secrets rotate",
    "certs renew --authority",
    f"restore --in-place {BACKUP}",
    "recover",
    "revoke keys",
    "leave",
    "stop",
]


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
        here, victim = self.random.sample(nodes, 2)
        fault, command = self.random.choice(list(FAULTS)), self.random.choice(COMMANDS)
        when = self.random.choice(
            ["before", "after", *["during"] * (not command.startswith(("restore", "leave", "stop")))]
        )
        delay = self.random.uniform(0, 8)
        lines = self.random.choice([0, self.random.randint(1, 16)])
        print(f"# {here.name}: {command}, killed at line {lines or None}", flush=True)
        print(f"# {victim.name}: {fault} {when} it", flush=True)
        self.tokens.append(f"token-{len(self.tokens)}")
        SPEC.write_text(re.sub(r"token-\d+", self.tokens[-1], here.coxctl("config", "get")))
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
            here.killed_after(lines, "coxctl " + command)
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
        for _ in range(4 if LONG else 2):
            one.step()

    test.__name__ = f"hosts_converge_with_seed_{seed}"
    return test


isolate()
FIRST, COUNT = int(os.environ.get("COXSWAIN_SEED", 1)), int(os.environ.get("COXSWAIN_SEEDS", 10 if LONG else 1))
main([sequence(seed) for seed in range(FIRST, FIRST + COUNT)])
