#!/usr/bin/env python3
"""HAProxy's health checks and the presence leases act on a failed member, but not when all members are slow."""

import contextlib
import functools
import os
import pathlib
import select
import signal
import sys
import time
from collections.abc import Iterator

from harness import Skip, equal, eventually, main, namespaces
from harness.api import FAILED, Api, Credentials
from harness.ha_cluster import LEASES, Cluster, Master
from harness.slowness import slow_disks, slow_links

try:
    namespaces.isolate()
    cluster = Cluster(nodes=0, slow_disks=True)
except Skip as reason:
    print(f"1..0 # SKIP {reason}")
    sys.exit(0)


@contextlib.contextmanager
def paused(members: list[Master]) -> Iterator[None]:
    """Without starting a process, so that the servers stop and continue together."""
    pids = []
    for process in pathlib.Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(OSError):
            command = (process / "cmdline").read_text()
            pids += [int(process.name) for m in members if "\0server\0" in command and str(m.dir) in command]
    equal(len(pids), len(members), "servers")
    for pid in pids:
        os.kill(pid, signal.SIGSTOP)
    try:
        yield
    finally:
        for pid in pids:
            os.kill(pid, signal.SIGCONT)


def metric(api: Api, name: str) -> float:
    return sum(
        float(line.split()[-1]) for line in api.request("GET", "/metrics")[1].split("\n") if line.startswith(name)
    )


def connect_to_each() -> list[Api]:
    """One connection through HAProxy to each member."""
    found: dict[float, Api] = {}

    def has_all() -> bool:
        with contextlib.suppress(*FAILED):
            api = Credentials(cluster.kubeconfig).client()
            found[metric(api, "process_start_time_seconds")] = api
        return len(found) == 3

    eventually("HAProxy uses all members", has_all)
    time.sleep(3)  # those of the fallback backend would react later
    found.clear()
    eventually("HAProxy uses all members", has_all)
    return list(found.values())


def closed(clients: list[Api]) -> int:
    return len(select.select([client.idle[0].sock for client in clients], [], [], 0)[0])


def health_checks_reuse_their_connections() -> None:
    """Also those that HAProxy opens while a server starts must end up with priority."""
    cluster.masters[0].stop()
    cluster.masters[0].start_again()
    connect_to_each()
    api, name = cluster.masters[0].api, "coxswain_prioritized_health_checks_total"

    def is_steady() -> bool:
        before = metric(api, name)
        time.sleep(2)
        equal(metric(api, name), before, "handshakes")
        return before > 0

    eventually("no handshake in 2 s", is_steady)


def a_pause_of_all_members_closes_no_connection() -> None:
    clients = connect_to_each()
    with paused(cluster.masters):
        time.sleep(1.2)
    time.sleep(2)
    equal(closed(clients), 0)


def a_hanging_member_loses_its_connections_even_if_all_are_distant() -> None:
    for round_trip in 0, 0.5:
        clients, victim = connect_to_each(), cluster.follower()
        with slow_links([(b, m) for b in cluster.balancers for m in cluster.masters], round_trip):
            time.sleep(6 * round_trip)
            equal(closed(clients), 0)
            with paused([victim]):
                eventually("its connection is closed", functools.partial(closed, clients))
                equal(closed(clients), 1)


def holders_keep_their_leases_on_slow_disks() -> None:
    def transitions() -> list[int]:
        names = "kube-controller-manager", "kube-scheduler"
        return [cluster.ask(f"{LEASES}/{name}")["spec"]["leaseTransitions"] for name in names]

    cluster.wait_healthy()
    before = transitions()
    with slow_disks([m.fsyncs for m in cluster.masters], 0.8):
        with paused(cluster.masters):
            time.sleep(1.5)
        time.sleep(15)
    equal(transitions(), before)


def doctor_names_a_slow_disk() -> None:
    here, slow, _ = cluster.masters
    with slow_disks([slow.fsyncs], 1.5):
        here.names("--timeout=10s", condition=f"{slow.name} cannot sync its Raft log")
        equal("MTU" in str(here.findings("--timeout=10s")), False)
    eventually("the condition ends", lambda: "cannot sync" not in str(here.findings()))


main(
    [
        health_checks_reuse_their_connections,
        holders_keep_their_leases_on_slow_disks,
        a_pause_of_all_members_closes_no_connection,
        a_hanging_member_loses_its_connections_even_if_all_are_distant,
        doctor_names_a_slow_disk,
    ]
)
