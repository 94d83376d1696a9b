#!/usr/bin/env python3
"""Runs the traffic and the validators of etcd's robustness tests on three members, under faults."""

import argparse
import contextlib
import itertools
import json
import os
import pathlib
import random
import shutil
import signal
import subprocess
import sys
import time
from collections.abc import Callable

from harness import SOURCE, Failure, contains, equal, eventually, main, run
from harness.network import Network
from harness.stores import Store, coxctl, endpoints, hashes, root, running, wait_for_voters

HERE = pathlib.Path(__file__).resolve().parent
WORK = SOURCE / ".cache/robustness"
TRAFFIC = ("kubernetes", "lease", "put", "delete", "create-delete")
FAULT_SECONDS = 1.5
network = Network()
numbers = itertools.count()


class Member(Store):
    def __init__(self, *flags: str) -> None:
        super().__init__(f"m{next(numbers)}")
        self.url = "http://" + network.way_to(self.peer)
        self.flags = (*flags, "--advertise-peer", self.url)

    def leads(self) -> bool:
        status = json.loads(self.etcdctl("endpoint", "status", "-w", "json"))[0]["Status"]
        self.id = network.ids[self.peer] = status["header"]["member_id"]
        return status.get("leader") == self.id

    def snapshots(self) -> int:
        return self.said().count("installed a snapshot")


class Cluster:
    """Each fault takes its victim, and ends before it returns."""

    def __init__(self, *flags: str) -> None:
        self.flags = flags
        self.members = [Member(*flags) for _ in range(3)]
        self.past = list(self.members)
        self.logs = pathlib.Path(root, "logs")
        for member in self.members:
            member.start("--initial-cluster", ",".join(f"{m.name}={m.url}" for m in self.members))

    def keep_logs(self) -> None:
        """Links the segments, so that they outlast compaction."""
        for member in self.past:
            (self.logs / member.name).mkdir(parents=True, exist_ok=True)
            for segment in pathlib.Path(member.directory).glob("log/*.wal"):
                with contextlib.suppress(FileExistsError, FileNotFoundError):
                    os.link(segment, self.logs / member.name / segment.name)

    def others(self, member: Member) -> list[Member]:
        return [m for m in self.members if m is not member]

    def leader(self) -> Member:
        for member in self.members:
            member.ready()
        return eventually("a leader", lambda: [m for m in self.members if m.leads()])[0]

    def change(self, through: list[Member], *args: str) -> None:
        eventually(" ".join(args), lambda: coxctl(*args, "--endpoints", endpoints(through)), 60, 0.5)

    def cut(self, senders: list[Member], receivers: list[Member]) -> None:
        network.cut([m.id for m in senders], [m.id for m in receivers])

    def kill(self, *victims: Member) -> None:
        for member in victims:
            member.kill()
        time.sleep(FAULT_SECONDS)
        for member in victims:
            member.start()

    def kill_all(self, _: Member) -> None:
        self.kill(*self.members)

    def pause(self, victim: Member) -> None:
        victim.process.send_signal(signal.SIGSTOP)
        time.sleep(FAULT_SECONDS)
        victim.process.send_signal(signal.SIGCONT)

    def deafen(self, victim: Member) -> None:
        self.cut(self.members, [victim])
        time.sleep(FAULT_SECONDS)
        network.mend()

    def isolate(self, victim: Member) -> None:
        self.cut([victim], self.members)
        self.deafen(victim)

    def cut_one_link(self, victim: Member) -> None:
        pair = [victim, self.others(victim)[0]]
        self.cut(pair, pair)
        time.sleep(FAULT_SECONDS)
        network.mend()

    def defragment(self, victim: Member) -> None:
        victim.etcdctl("defrag", "--command-timeout=30s")

    def snapshot(self, victim: Member) -> None:
        """The victim keeps its clients, while the others compact the entries that it lacks."""
        self.cut([victim], self.members)
        self.cut(self.members, [victim])
        time.sleep(FAULT_SECONDS)
        before, others = victim.snapshots(), self.others(victim)
        needed = [max(pathlib.Path(m.directory).glob("log/*.wal")) for m in others]

        def fill() -> bool:
            self.keep_logs()
            others[0].refused("key not found", "put", "log-filler", "--ignore-lease", stdin="x" * 1_400_000)
            return not any(segment.exists() for segment in needed)

        eventually("the logs are compacted", fill, 180, 0)
        self.keep_logs()
        network.mend()
        eventually("a snapshot is installed", lambda: victim.snapshots() > before, 60)

    def join(self, new: Member, *flags: str) -> None:
        self.change(self.members, "member", "add", "--peer-urls", new.url, *flags)
        self.past.append(new.start("--join", endpoints(self.members)))

    def replace(self, victim: Member) -> None:
        """A new member takes over the victim's client address."""
        self.members.remove(victim)
        self.change(self.members, "member", "remove", victim.name)
        victim.kill()
        new = Member(*self.flags)
        new.client = victim.client
        self.join(new)
        self.members.append(new)
        wait_for_voters(new, 3)

    def grow_and_shrink(self, _: Member) -> None:
        """A learner is promoted, leads, and is removed."""
        new = Member(*self.flags)
        self.join(new, "--learner")
        self.change(self.members, "member", "promote", new.name)
        self.change(self.members, "move-leader", new.name)
        self.change(self.members, "member", "remove", new.name)
        new.kill()


FAULTS = (
    "kill",
    "kill_all",
    "pause",
    "deafen",
    "isolate",
    "cut_one_link",
    "defragment",
    "snapshot",
    "replace",
    "grow_and_shrink",
)


def judge(traffic: str, read_mode: str, faults: list[tuple[str, str]], *flags: str) -> tuple[int, str]:
    """Returns the checker's exit status and output."""
    cluster = Cluster("--read-mode", read_mode)
    try:
        cluster.leader()
        history = WORK / f"{os.getpid()}-{cluster.members[0].name}.html"
        command = [WORK / "checker", "-traffic", traffic, "-logs", cluster.logs, "-history", history, *flags]
        checker = subprocess.Popen(
            [*command, *(m.client for m in cluster.members)], text=True, stdin=subprocess.PIPE, stdout=subprocess.PIPE
        )
        running.append(checker)
        equal(checker.stdout.readline(), "started\n")
        for fault, role in faults:
            time.sleep(FAULT_SECONDS)
            leader = cluster.leader()
            cluster.keep_logs()
            getattr(cluster, fault)(leader if role == "leader" else cluster.others(leader)[0])
        cluster.leader()
        time.sleep(FAULT_SECONDS)
        print(file=checker.stdin, flush=True)
        equal(checker.stdout.readline(), "stopped\n")
        equal(len(hashes(cluster.members, cluster.members[0].revision())), 1, "different hashes")
        for member in cluster.members:
            member.stop()
        cluster.keep_logs()
        output = checker.communicate()[0].strip()
        return checker.returncode, output
    except Failure:
        for member in cluster.past:
            print(member.name, member.said()[-3000:], file=sys.stderr)
        raise
    finally:
        network.mend()
        for process in running:
            process.kill()
            process.wait()
        for directory in (cluster.logs, *(m.directory for m in cluster.past)):
            shutil.rmtree(directory, ignore_errors=True)


def round_of(traffic: str, read_mode: str, faults: list[tuple[str, str]]) -> Callable[[], None]:
    def test() -> None:
        status, output = judge(traffic, read_mode, faults)
        equal(status, 0, output)
        print("#", output)

    test.__name__ = f"{traffic}, {read_mode} reads: " + ", ".join(map(" ".join, faults))
    return test


def repeated_entries_are_noticed() -> None:
    status, output = judge("put", "index", [], "-repeat-entries")
    equal(status, 1, output)
    contains(output, "=Failure")


def a_timeout_is_not_a_pass() -> None:
    status, output = judge("put", "index", [], "-timeout=1ns")
    equal(status, 1, output)
    contains(output, "undecided")


parser = argparse.ArgumentParser(description=__doc__)
parser.add_argument("--rounds", type=int, default=10, help="Ten rounds inject each fault twice.")
parser.add_argument("--seed", type=int, default=1, help="Selects the order of the faults.")
options = parser.parse_args()
shutil.copytree(HERE, WORK, dirs_exist_ok=True)
run("go", "build", "-mod=mod", "-buildvcs=false", "-o", "checker", cwd=WORK, timeout=3600)
every = list(itertools.product(FAULTS, ("leader", "follower")))
chance = random.Random(options.seed)
order = (fault for _ in itertools.count() for fault in chance.sample(every, len(every)))
rounds = [
    round_of(TRAFFIC[i % len(TRAFFIC)], ("index", "lease")[i % 2], [next(order), next(order)])
    for i in range(options.rounds)
]
main([repeated_entries_are_noticed, a_timeout_is_not_a_pass, *rounds])
