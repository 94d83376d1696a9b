#!/usr/bin/env python3
"""Two control-plane nodes with a VIP, and a slow, distant arbiter. docs/internals/benchmarks.md has the method."""

import argparse
import itertools
import math
import multiprocessing
import os
import pathlib
import re
import shutil
import statistics
import subprocess
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor

from bench.clone import PODS_PER_NODE, list_pods, ready_pods
from bench.cluster_load import REPLICAS, Workload
from harness import COXCTL, COXSWAIN, Failure, Skip, eventually, namespaces
from harness.api import FAILED, Api, Credentials
from harness.ha_cluster import Master
from harness.slowness import SlowDisk, slow_disks, slow_links

FSYNC_S, ROUND_TRIP_S = 0.1, 0.05
CONFIG_MAPS = "/api/v1/namespaces/default/configmaps"
OUTAGE_S, REST_S = 12, 30
numbers = itertools.count()


def install(name: str, number: int, disk: SlowDisk | None = None) -> Master:
    """Each host has its own copy of the programs, so that it shares no pages with another one."""
    host = Master(name, number, disk)
    programs = namespaces.DISKS / f"{name}.bin"
    programs.mkdir()
    for program in COXCTL, COXSWAIN:
        shutil.copy(program, programs)
    host.program = programs / "coxctl"
    return host


def server_pss(host: Master) -> str:
    pid = host.run("pgrep", "-x", "coxswain").strip()
    rollup = pathlib.Path(f"/proc/{host.init_pid}/root/proc/{pid}/smaps_rollup").read_text()
    total, anonymous = (int(kib) * 1024e-6 for kib in re.findall(r"^Pss(?:_Anon)?: +(\d+) kB", rollup, re.M))
    return f"{total:.0f} MB, of which {anonymous:.0f} MB is anonymous"


def populate(first: Master, pods: int) -> None:
    deployments = math.ceil(pods / REPLICAS)
    user = Credentials(first.kubeconfig)
    command = [COXSWAIN, "hollow-nodes", "--server", user.server, "--count", math.ceil(pods / PODS_PER_NODE) + 1]
    for flag, text in {"ca-file": user.authority, "cert-file": user.certificate, "key-file": user.key}.items():
        (namespaces.DISKS / flag).write_text(text)
        command += [f"--{flag}", namespaces.DISKS / flag]
    namespaces.NamespaceHost("nodes", 31).start(*command, stderr=subprocess.DEVNULL)
    api = user.client()
    eventually("the nodes register", lambda: api.read("/api/v1/nodes")["items"])
    workload = Workload(api, deployments * REPLICAS, deployments // 10, None)
    workload.create_namespaces()
    for number in range(deployments):
        workload.deploy(number)
    eventually("all pods are ready", lambda: len(ready_pods(list_pods(api))) == workload.pods, 600, 2)


def try_write(api: Api) -> str | None:
    """Returns the name of the ConfigMap if its creation was acknowledged."""
    name = f"w-{os.getpid()}-{next(numbers)}"
    try:
        return name if api.request("POST", CONFIG_MAPS, {"metadata": {"name": name}})[0] == 201 else None
    except FAILED:
        return None


def median_write_ms(kubeconfig: pathlib.Path) -> float:
    """In a process of its own, because this one's threads carry the slow link's packets."""
    with multiprocessing.get_context("spawn").Pool(1) as pool:
        return pool.apply(time_writes, (kubeconfig,))


def time_writes(kubeconfig: pathlib.Path) -> float:
    api, times = Credentials(kubeconfig).client(), []
    for _ in range(2000):
        began = time.monotonic()
        if try_write(api) is None:
            raise Failure("a write has failed although all members are up")
        times.append(time.monotonic() - began)
    return 1000 * statistics.median(times)


def write_until(api: Api, done: threading.Event) -> tuple[float, set[str]]:
    """Returns the longest time between two acknowledgements, and the acknowledged names."""
    times, names = [time.monotonic()], set()
    while not done.is_set():
        if name := try_write(api):
            times.append(time.monotonic())
            names.add(name)
        time.sleep(0.02)
    return max(b - a for a, b in itertools.pairwise([*times, time.monotonic()])), names


def lose(host: Master, user: Credentials) -> tuple[float, int]:
    """The host falls silent, as in a power loss. Returns the longest pause, and the number of lost writes."""
    done = threading.Event()
    with ThreadPoolExecutor(1) as pool:
        writing = pool.submit(write_until, user.client(timeout=1), done)
        time.sleep(1)
        silence = "add chain netdev off c { type filter hook egress device eth0 priority 0; policy drop; }"
        host.run("nft", "add table netdev off; " + silence)
        host.run("pkill", "-KILL", "^(coxswain|coxctl|haproxy|keepalived)")
        time.sleep(OUTAGE_S)
        done.set()
        pause, names = writing.result()
    stored = {item["metadata"]["name"] for item in user.client().read(CONFIG_MAPS)["items"]}
    host.run("ip", "address", "del", f"{namespaces.FLOATING}/32", "dev", "eth0", check=False)
    host.run("nft", "delete table netdev off")
    host.start_again()
    # The hollow nodes' kubelets are not reachable.
    eventually("it is back", lambda: {one["check"] for one in host.findings()} <= {"nodes"}, 60)
    return pause, len(names - stored)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--pods", type=int, default=2000, help="(default: %(default)s)")
    parser.add_argument("--runs", type=int, default=3, help="of each loss (default: %(default)s)")
    options = parser.parse_args()
    try:
        namespaces.isolate()
        disk = SlowDisk()
    except Skip as reason:
        sys.exit(str(reason))
    servers, arbiter = [install("m1", 11), install("m2", 12)], install("m3", 13, disk)
    servers[0].create("init", "--vip", namespaces.FLOATING)
    servers[1].join(servers[0])
    arbiter.join(servers[0], "--arbiter")
    user = Credentials(servers[0].kubeconfig)
    populate(servers[0], options.pods)
    print(f"The arbiter's PSS once {options.pods} pods are ready: {server_pss(arbiter)}")
    time.sleep(REST_S)
    print(f"The arbiter's PSS {REST_S} s later: {server_pss(arbiter)}")
    print(f"Median write, with a fast arbiter: {median_write_ms(servers[0].kubeconfig):.1f} ms", flush=True)

    def with_role(is_leader: bool) -> Master:
        host: Master = eventually("a server leads", lambda: [h for h in servers if h.store()["leader"] == is_leader][0])
        return host

    with slow_disks([disk], FSYNC_S), slow_links([(host, arbiter) for host in servers], ROUND_TRIP_S):
        print(f"Median write, with a slow arbiter: {median_write_ms(servers[0].kubeconfig):.1f} ms", flush=True)
        for role, is_leader in ("the leader", True), ("the other server", False), ("the arbiter", None):
            runs = [lose(arbiter if is_leader is None else with_role(is_leader), user) for _ in range(options.runs)]
            pauses = ", ".join(f"{pause:.2f}" for pause, _ in runs)
            print(f"Loss of {role}: pauses of {pauses} s, {sum(lost for _, lost in runs)} writes lost", flush=True)
            if any(lost for _, lost in runs):
                sys.exit("Acknowledged writes were lost.")
    print(f"The arbiter's PSS at the end: {server_pss(arbiter)}")


if __name__ == "__main__":
    main()
