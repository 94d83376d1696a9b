#!/usr/bin/env python3
"""How long a datastore client waits during each fault, beside etcd. docs/internals/benchmarks.md has the method."""

import argparse
import base64
import contextlib
import functools
import itertools
import math
import os
import pathlib
import queue
import shutil
import ssl
import subprocess
import sys
import threading
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from harness import COXSWAIN, SOURCE, Skip, eventually, namespaces, run
from harness.api import FAILED, Api
from harness.slowness import SlowDisk, slow_disks, slow_links

CERTIFICATE, KEY = namespaces.DISKS / "tls.crt", namespaces.DISKS / "tls.key"
NUMBERS = 11, 12, 13
GIVE_UP_SECONDS = 15


class Member(namespaces.NamespaceHost):
    """A datastore member on its own host, with TLS and default settings."""

    def __init__(self, number: int, tls: ssl.SSLContext) -> None:
        super().__init__(f"m{number}", number, disk_mb=768)
        self.fsyncs, self.data = SlowDisk(), self.disk / "data"
        self.gateway = Api(f"{self.address}:2379", tls, GIVE_UP_SECONDS)
        self.etcd: pathlib.Path | None = None

    def launch(self) -> None:
        client, peer = f"https://{self.address}:2379", f"https://{self.address}:2380"
        cluster = ",".join(f"m{n}=https://{namespaces.NETWORK}.{n}:2380" for n in NUMBERS)
        flags = f"--name {self.name} --data-dir {self.data} --initial-cluster {cluster}"
        flags += f" --cert-file {CERTIFICATE} --key-file {KEY}"
        if self.etcd:
            flags += f" --listen-client-urls {client} --advertise-client-urls {client} --listen-peer-urls {peer}"
            flags += f" --initial-advertise-peer-urls {peer} --peer-cert-file {CERTIFICATE} --peer-key-file {KEY}"
            flags += f" --trusted-ca-file {CERTIFICATE} --peer-trusted-ca-file {CERTIFICATE}"
        else:
            flags = f"store {flags} --ca-file {CERTIFICATE}"
            flags += f" --listen-client {self.address}:2379 --listen-peer {self.address}:2380"
        self.gateway = self.gateway.new_connection()
        command = self.etcd or COXSWAIN, *flags.split()
        self.fsyncs.launch(functools.partial(self.start, *command, stderr=subprocess.DEVNULL))

    def signal(self, name: str) -> bool:
        return bool(self.pkill(name, self.etcd.name[:15] if self.etcd else "coxswain"))

    def kill(self) -> None:
        eventually(f"{self.name} has ended", lambda: not self.signal("KILL"))

    def call(self, method: str, **fields: bytes) -> Any:
        return self.post(method, {name: base64.b64encode(value).decode() for name, value in fields.items()})

    def post(self, method: str, body: dict[str, Any]) -> Any:
        """Through the JSON gateway, from any thread. None if it fails."""
        with contextlib.suppress(*FAILED):
            status, found = self.gateway.request("POST", f"/v3/{method}", body)
            return found if status == 200 else None
        return None

    def is_leader(self) -> bool:
        status = self.call("maintenance/status")
        return bool(status and status.get("leader") == status["header"]["member_id"])


def time_to_success(call: Callable[[], object]) -> float:
    """Retries 50 ms after an error, and after each second of silence. A late response still counts."""
    began = time.monotonic()
    results: queue.SimpleQueue[object] = queue.SimpleQueue()
    while time.monotonic() < began + GIVE_UP_SECONDS:
        threading.Thread(target=lambda: results.put(call()), daemon=True).start()
        with contextlib.suppress(queue.Empty):
            if results.get(timeout=1):
                return time.monotonic() - began
            time.sleep(0.05)
    return math.inf


class Trial(contextlib.ExitStack):
    """A new cluster. Its faults last until the context ends."""

    def __init__(self, members: list[Member], etcd: pathlib.Path | None) -> None:
        super().__init__()
        self.members = members
        self.callback(namespaces.mend)
        for member in members:
            member.etcd = etcd
            member.launch()
            self.callback(shutil.rmtree, member.data)
            self.callback(member.kill)
        for member in members:
            eventually(f"{member.name} serves", functools.partial(member.call, "kv/put", key=b"k"))
        time.sleep(1)
        self.leader: Member = eventually("a leader", lambda: next(filter(Member.is_leader, members), None))
        self.follower = next(m for m in members if m is not self.leader)

    def longest_wait(self, fault: Callable[[], object], victim: Member | None = None) -> float:
        """Of a writer and a reader on each member but `victim`, from before `fault` until 5 s after it."""
        stopped = threading.Event()

        def client(member: Member, method: str) -> float:
            longest = 0.0
            while not stopped.wait(0.02):
                longest = max(longest, time_to_success(functools.partial(member.call, method, key=b"k")))
            return longest

        with ThreadPoolExecutor(6) as pool:
            served = [m for m in self.members if m is not victim]
            waits = [pool.submit(client, m, method) for m in served for method in ("kv/put", "kv/range")]
            try:
                time.sleep(1)
                fault()
                time.sleep(5)
            finally:
                stopped.set()
        return max(wait.result() for wait in waits)

    def slow_down(self, fsync: float = 0, only: Member | None = None, **link: float) -> "Trial":
        self.enter_context(slow_disks([m.fsyncs for m in ([only] if only else self.members)], fsync))
        if link:
            self.enter_context(slow_links(itertools.combinations(self.members, 2), **link))
        return self

    def signal_leader(self, name: str) -> float:
        return self.longest_wait(lambda: self.leader.signal(name), self.leader)

    def cut_off_leader(self) -> None:
        namespaces.cut([self.leader], self.members)
        namespaces.cut(self.members, [self.leader])

    def put_large_values(self) -> None:
        for _ in range(3):
            put = functools.partial(self.leader.call, "kv/put", key=b"large", value=os.urandom(1_000_000))
            eventually("a large put", put, 60)

    def revert_follower(self) -> None:
        member = self.follower
        member.signal("STOP")
        run("cp", "-a", "--sparse=always", member.data, member.disk / "saved")
        member.signal("CONT")
        time.sleep(2)
        member.kill()
        shutil.rmtree(member.data)
        (member.disk / "saved").rename(member.data)
        member.launch()


FAULTS: dict[str, Callable[[Trial], float]] = {
    "The leader is killed": lambda t: t.signal_leader("KILL"),
    "The leader hangs": lambda t: t.signal_leader("STOP"),
    "The leader is partitioned": lambda t: t.longest_wait(t.cut_off_leader, t.leader),
    "The leader's disk stalls": lambda t: t.longest_wait(lambda: t.slow_down(3600, t.leader), t.leader),
    "500 ms per fsync on the leader": lambda t: t.longest_wait(lambda: t.slow_down(0.5, t.leader)),
    "500 ms per fsync on all members": lambda t: t.longest_wait(lambda: t.slow_down(0.5)),
    "300 ms round trips": lambda t: t.longest_wait(lambda: t.slow_down(round_trip=0.3)),
    "10 Mbit/s, with three puts of 1 MB": lambda t: t.slow_down(mbit=10).longest_wait(t.put_large_values),
    "The leader is killed at 500 ms per fsync": lambda t: t.slow_down(0.5).signal_leader("KILL"),
    "The leader is killed at 300 ms round trips": lambda t: t.slow_down(round_trip=0.3).signal_leader("KILL"),
    "A follower returns with an old disk: its own clients": lambda t: t.longest_wait(t.revert_follower),
}


def make_certificate() -> ssl.SSLContext:
    names = ",".join(f"IP:{namespaces.NETWORK}.{n}" for n in NUMBERS)
    request = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=root"
    run(*request.split(), "-keyout", KEY, "-out", CERTIFICATE, "-addext", f"subjectAltName={names}")
    tls = ssl.create_default_context(cafile=CERTIFICATE)
    tls.load_cert_chain(CERTIFICATE, KEY)
    return tls


def main() -> None:
    flags = argparse.ArgumentParser(prog="tools/dev bench faults", description=__doc__)
    flags.add_argument("--etcd", type=pathlib.Path, default=SOURCE / ".cache/etcd/etcd", help="the etcd binary")
    flags.add_argument("--only", default="", help="run only the faults whose description contains this text")
    flags.add_argument("--runs", type=int, default=1, help="print the median of so many runs")
    options = flags.parse_args()
    chosen = {name: fault for name, fault in FAULTS.items() if options.only in name}
    if not chosen:
        flags.error(f"--only {options.only}: no fault matches")
    if not options.etcd.exists():
        flags.error(f"--etcd {options.etcd}: no such file")
    namespaces.isolate()
    tls = make_certificate()
    members = [Member(number, tls) for number in NUMBERS]
    version = run(options.etcd, "--version").split()[2]
    print(f"| Longest wait of a client (s) | Coxswain | etcd {version} |\n|---|---|---|")
    for name, fault in chosen.items():
        cells = []
        for etcd in None, options.etcd.resolve():
            waits = []
            for _ in range(options.runs):
                with Trial(members, etcd) as trial:
                    waits.append(fault(trial))
            median = sorted(waits)[len(waits) // 2]
            cells.append(f"over {GIVE_UP_SECONDS}" if math.isinf(median) else f"{median:.2f}")
        print(f"| {name} | {' | '.join(cells)} |", flush=True)


if __name__ == "__main__":
    try:
        main()
    except Skip as reason:
        sys.exit(str(reason))
