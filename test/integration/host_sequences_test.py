#!/usr/bin/env python3
"""Random commands during host faults, each followed by the cures of coxctl doctor.

COXSWAIN_SEED is the first seed, and COXSWAIN_SEEDS their number. With --long, there are more and longer sequences, on
all SHAPES and with all kinds of steps. COXSWAIN_SHAPE then selects one shape, and COXSWAIN_STEPS the steps, such as
"wrong_clock,move". --mistakes is the same with only the steps of an operator who makes ordinary MISTAKES."""

import os
import random
import re
import shutil
import sys
import textwrap
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor

from harness import clocks, contains, equal, eventually, main, namespaces, run
from harness.bucket import Bucket
from harness.clocks import MINUTE, YEAR
from harness.ha_cluster import PROGRAMS
from harness.host_lab import (
    ARBITER,
    SERVER,
    SHARED,
    STANDBY,
    UPGRADE,
    LabHost,
    cure_all,
    follow,
    isolate,
    join_missing,
    nodes,
    servers,
    start,
    start_together,
)
from harness.invariants import key_file
from harness.mistakes import MISTAKES, Mistakes

LONG = "--long" in sys.argv or "--mistakes" in sys.argv
HAS_CLOCKS = "--long" in sys.argv and clocks.IS_SUPPORTED
SPEC, BACKUP, KEY = SHARED / "spec.yaml", SHARED / "backup.db", SHARED / "cluster.key"
SHAPES = {
    "one": [SERVER],
    "three": [SERVER] * 3,
    "five": [SERVER] * 5,
    "arbiter": [SERVER, SERVER, ARBITER],
    "standby": [SERVER] * 3 + [STANDBY],
}
S3_URL, S3_CREDENTIALS = "s3://backups/lab", "[default]\naws_access_key_id = KEY\naws_secret_access_key = SECRET\n"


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
if LONG:
    FAULTS["a pause"] = lambda node: node.pause(10)
if HAS_CLOCKS:
    FAULTS["a clock that is minutes behind"] = lambda node: node.set_clock(-2 * MINUTE)
    FAULTS["a clock that is years ahead"] = lambda node: node.set_clock(20 * YEAR)
LOSSLESS = [name for name in FAULTS if name not in ("an empty disk", "a rolled-back disk")]
RESTORE = f"restore --in-place {BACKUP}"
COMMANDS = [
    *[f"config apply {SPEC}", f"config apply --force {SPEC}"] * 2,
    "restart --all",
    "upgrade --kubernetes 1.37",
    "revoke user ann",
    "secrets rotate",
    "certs renew --rotate-ca",
    RESTORE,
    "recover",
    "revoke keys",
    "leave",
    "stop",
]
OPERATIONS = sorted({*COMMANDS, UPGRADE, "rollout undo"} - {"recover", "leave", "stop"})


class Sequence(Mistakes):
    def __init__(self, seed: int, shape: str, has_bucket: bool) -> None:
        super().__init__(seed, SPARE)
        print(f"# shape: {shape}, {has_bucket=}", flush=True)
        self.has_bucket = has_bucket
        spec = "snapshot-keep: 9\nemulated-version: 1.36\ntoken-auth-file: $FILES/t\n$FILES/t: token-0,bob,1\n"
        if has_bucket:
            BUCKET.objects.clear()
            spec += f"snapshot-s3-url: {S3_URL}\nsnapshot-s3-endpoint: {BUCKET.endpoint}\n"
            spec += "snapshot-s3-credentials-file: $FILES/s3\n$FILES/s3: |\n" + textwrap.indent(S3_CREDENTIALS, "  ")
        SPEC.write_text(spec)
        start("--config", SPEC, roles=SHAPES[shape])
        self.issue(nodes[0], "ann")
        del self.valid["ann"]  # a command that fails may have revoked it
        self.issue(nodes[0], "carl")
        self.save_snapshot(nodes[0], BACKUP)
        self.take_images()

    def step(self) -> None:
        """One command, and one fault of another node."""
        here, victim = self.pick(2)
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
            # A recovery during a partition is one of the MISTAKES.
            self.run(command, lines, here, victim if when == "before" and fault != "a partition" else here)
        if when == "after":
            FAULTS[fault](victim)
        self.write(here)
        self.settle(here, {})

    def storm(self) -> None:
        """Two operators at once, and faults of any nodes in the middle, including their own."""
        pick = self.random
        first, second, here = pick.choices(servers(), k=3)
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
        if any(name.startswith("revoke") and code == 0 for name, code in codes.items()):
            self.revoked.add("ann")
        here.boot()
        cure_all(here)
        # Doctor cannot know that a cluster of four should have five members, or a standby.
        if len(nodes) > 3 and join_missing(here):
            cure_all(here)
        if any(name.startswith("config") and code == 0 for name, code in codes.items()):
            equal(self.tokens[-1] in here.coxctl("config", "get"), True, "the change is stored")
        # A restore happens completely, or not at all.
        if RESTORE in codes and (codes[RESTORE] == 0 or not here.kubectl("get", "secrets", "-o=name")):
            equal(here.kubectl("get", "secrets", "-o=name"), "", "the Secrets after the restore")
            self.written.clear()
        self.check(here)
        self.check_snapshots(SPARE)
        if not self.valid:
            self.issue(here, "carl")

    def rejoin(self) -> None:
        """A node leaves and joins, and one of the two is interrupted, while another operation runs."""
        pick = self.random
        here, node = self.pick(2)
        other, fault = pick.choice(OPERATIONS), pick.choice(["nothing", "a crash", "a power loss", "a partition"])
        delay, head_start, kills = pick.expovariate(2), pick.uniform(0, 3), pick.random() < 0.5
        command = "coxctl leave"
        self.edit(here)
        self.write(here)
        if pick.random() < 0.7:
            node.coxctl("leave")
            command = here.coxctl("token", "create", *node.role_flags()).strip()
        print(f"# {here.name}: {other}; {node.name}: {command[:12]}, {fault} after {delay:.2f} s, {kills=}", flush=True)
        with ThreadPoolExecutor() as pool:
            running = pool.submit(lambda: time.sleep(1) or here.interrupted("coxctl " + other))
            time.sleep(head_start)
            node.interrupted(command, 0, lambda: (time.sleep(delay), FAULTS[fault](node)), kills)
            self.settle(here, {other: running.result()})
        node.take_image()

    def disaster(self) -> None:
        """All nodes but one are lost, and that one loses power as it recovers."""
        here, *lost = self.pick(len(nodes))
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
        self.take_images()

    def wrong_clock(self) -> None:
        """One host's clock is off for a while. A user is revoked meanwhile, there or on another host."""
        pick = self.random
        here, victim = self.pick(2)
        offset = pick.choice([-110, 110, -10 * MINUTE, 10 * MINUTE, -3 * YEAR, 7 * YEAR, 20 * YEAR])
        operator, other = pick.choice([victim, victim, here]), pick.choice(OPERATIONS)
        reboots, seconds, user = pick.random() < 0.3, pick.uniform(5, 60), f"user-{len(self.tokens)}"
        print(f"# {victim.name}: {offset} s off for {seconds:.0f} s, {reboots=}; {operator.name}: revoke", flush=True)
        self.edit(here)
        self.issue(here, user)
        victim.set_clock(offset)
        if reboots:
            victim.power_off()
            start_together([victim], "timeout 10 ")
        code = operator.interrupted(f"coxctl revoke user {user}")
        if code == 0:
            del self.valid[user]
            self.revoked.add(user)
        time.sleep(seconds)
        self.check_certificates(here)
        self.write(here)
        self.settle(here, {other: here.interrupted("coxctl " + other)})

    def pauses(self) -> None:
        """A host stalls, as on a busy hypervisor, while the operator runs doctor there."""
        (node,) = self.pick(1)
        for seconds in [self.random.uniform(0.5, 4) for _ in range(4)]:
            print(f"# {node.name}: a pause of {seconds:.1f} s", flush=True)
            self.write(node)
            pause = node.pause(seconds)
            output = node.shell("coxctl doctor")[1]
            pause.join()
            equal(len(nodes) == 1 and "leave --force" in output, False, f"it would delete the only node: {output}")
        self.settle(node, {})

    def move(self) -> None:
        """One or two hosts get new addresses, or swap them. The first attempt to register them may fail."""
        pick = self.random
        here, *others = self.pick(len(nodes))
        moved = others[: pick.randint(1, 2)] or [here]
        free = sorted({f"{namespaces.NETWORK}.{number}" for number in range(50, 60)} - {n.address for n in nodes})
        swaps = len(moved) == 2 and pick.random() < 0.6
        addresses = [node.address for node in reversed(moved)] if swaps else pick.sample(free, len(moved))
        stopped = [node for node in nodes if node not in moved] if pick.random() < 0.6 else []
        patience, repeats = pick.uniform(0.1, 8), pick.random() < 0.5
        print("#", *(f"{node.name} to {to};" for node, to in zip(moved, addresses, strict=True)), end=" ")
        print(f"{len(stopped)} others are off, {patience=:.1f} {repeats=}", flush=True)
        self.write(here)
        for node in moved + stopped:
            node.power_off()
        for node, address in zip(moved, addresses, strict=True):
            node.move(address)
        start_together(moved, f"timeout {patience} ")
        if repeats:
            for code, output in start_together(nodes):
                equal(code, 0, f"coxctl start completes the change of address: {output}")
        self.settle(here, {})
        for node in moved:
            node.has_moved = False
        self.take_images()

    def comeback(self) -> None:
        """One host replaces the cluster. The lost hosts return in groups, between the operations on the new one."""
        pick = self.random
        here, *lost = self.pick(len(nodes))
        way = pick.choice(["recover", "restore", *["standby promote"] * (len(servers()) == len(nodes) - 1 == 3)])
        self.edit(here)
        self.write(here)
        if way == "standby promote":
            standby = next(node for node in nodes if node.role == STANDBY)
            eventually("it has caught up", lambda: standby.coxctl("standby", "status").startswith("0 revisions"), 60)
            here.role, standby.role = STANDBY, SERVER
            here, lost = standby, [node for node in nodes if node is not standby]
        cut = pick.randint(0, len(lost))
        events: list[str | list[LabHost]] = [group for group in (lost[:cut], lost[cut:]) if group]
        events += pick.sample(["restart", "revoke keys", "certs renew --rotate-ca", "secrets rotate"], 2)
        pick.shuffle(events)
        print(f"# {here.name}: {way}, then", [e if isinstance(e, str) else [n.name for n in e] for e in events])
        self.replace_cluster(here, lost, way if lost else "restore")
        for event in events:
            if isinstance(event, str):
                here.coxctl(*event.split())
            else:
                start_together(event, "timeout 15 ")
            self.check_one_cluster([node for node in servers() if node.is_on()])
        for node in lost:
            eventually(f"{node.name} steps down", lambda node=node: node.findings()[0]["check"] == "replaced", 90, 1)
            equal(follow(node.findings()[0], node), True)
        self.settle(here, {"revoke keys": 0} if "revoke keys" in events else {})
        self.take_images()

    def replace_cluster(self, here: LabHost, lost: list[LabHost], way: str) -> None:
        """Loses no write: the survivor or the snapshot has them all."""
        source: list[object] = [SHARED / "last.db"]
        if way == "restore":
            shutil.copy(here.dir / "cluster.key", KEY)
            saved = here.coxctl("snapshot", "save", S3_URL if self.has_bucket else source[0])
            if self.has_bucket:
                (SHARED / "s3").write_text(S3_CREDENTIALS)
                flags = "--snapshot-s3-endpoint", BUCKET.endpoint, "--snapshot-s3-credentials-file", SHARED / "s3"
                source = [saved.split()[1], *flags]
        elif way == "recover":
            self.check_one_cluster([here])
        for node in lost:
            node.power_off()
        if way == "restore":
            here.power_off()
            here.boot()
            run("find", here.disk, "-mindepth", 1, "-delete")
            here.create("restore", *source, "--cluster-key", KEY)
            self.snapshots = {path: key for path, key in self.snapshots.items() if key_file(key)}  # that disk is lost
        else:
            here.coxctl(*way.split())

    def edit(self, here: LabHost) -> None:
        self.tokens.append(f"token-{len(self.tokens)}")
        SPEC.write_text(re.sub(r"token-\d+", self.tokens[-1], here.coxctl("config", "get")))

    def take_out(self, node: LabHost, command: str, here: LabHost) -> None:
        """The command either refuses, or the others keep their quorum."""
        has_run = node.shell(f"coxctl {command}")[0] == 0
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
            if command.startswith("revoke"):
                self.revoked.add("ann")
            if command.startswith("config"):
                equal(self.tokens[-1] in here.coxctl("config", "get"), True, "the change is stored")


def long_steps(pick: random.Random, shape: str) -> list[str]:
    if "COXSWAIN_STEPS" in os.environ:
        return os.environ["COXSWAIN_STEPS"].split(",")
    mistakes = [name for name in MISTAKES if shape != "one" or name != "recover_in_partition"]
    if "--mistakes" in sys.argv:
        return pick.sample(mistakes, 2)
    kinds = ["pauses", "move", "comeback", *mistakes]
    if shape != "one":
        kinds += ["step", "step", "storm", "storm", "rejoin", "disaster", *["wrong_clock"] * HAS_CLOCKS]
    return pick.choices(kinds, k=4)


def sequence(seed: int) -> Callable[[], None]:
    def test() -> None:
        if not LONG:
            one = Sequence(seed, "three", has_bucket=False)
            one.step()
            one.without_terminal()
            one.random.choice([one.storm, one.storm, one.rejoin, one.disaster])()
            return
        pick = random.Random(f"plan {seed}")
        shape = os.environ.get("COXSWAIN_SHAPE", pick.choice([*SHAPES, "three", "arbiter"]))
        one = Sequence(seed, shape, has_bucket=pick.random() < 0.5)
        for name in long_steps(pick, shape):
            getattr(one, name)()

    test.__name__ = f"hosts_converge_with_seed_{seed}"
    return test


isolate(own_clocks=HAS_CLOCKS)
BUCKET, SPARE = Bucket(namespaces.OWN), LabHost(9)
SPARE.install(PROGRAMS)
FIRST, COUNT = int(os.environ.get("COXSWAIN_SEED", 1)), int(os.environ.get("COXSWAIN_SEEDS", 10 if LONG else 1))
main([sequence(seed) for seed in range(FIRST, FIRST + COUNT)])
