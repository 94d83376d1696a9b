#!/usr/bin/env python3
"""Lease renewals, and a lock after a failover, beside etcd. docs/internals/benchmarks.md has the method."""

import argparse
import base64
import math
import pathlib
import struct
import subprocess
import sys
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor

from bench.faults import CERTIFICATE, KEY, NUMBERS, Member, Trial, make_certificate
from harness import SOURCE, Skip, eventually, namespaces, run

FIRST_ID = 1 << 14  # IDs from here to 2**21 are varints of three bytes
LONG_TTL_SECONDS, LOCK_TTL_SECONDS = 3600, 4
GIVE_UP_SECONDS = 30


def grant(member: Member, lease: int, ttl_seconds: int) -> None:
    def is_granted() -> bool:
        return bool(
            member.post("lease/grant", {"ID": lease, "TTL": ttl_seconds})
            or (member.post("lease/timetolive", {"ID": lease}) or {}).get("grantedTTL")
        )

    eventually(f"lease {lease} is granted", is_granted)


def renew_all(member: Member, leases: range) -> float:
    """Seconds until one gRPC stream has a response with the full TTL for each lease."""
    fields = (bytes([0x08, lease & 127 | 128, lease >> 7 & 127 | 128, lease >> 14]) for lease in leases)
    requests = b"".join(struct.pack(">BI", 0, len(field)) + field for field in fields)
    command = f"curl -sS --http2 --cacert {CERTIFICATE} --cert {CERTIFICATE} --key {KEY} --max-time {GIVE_UP_SECONDS}"
    command += " -H content-type:application/grpc -H te:trailers --data-binary @-"
    url = f"https://{member.address}:2379/etcdserverpb.Lease/LeaseKeepAlive"
    began = time.monotonic()
    done = subprocess.run([*command.split(), url], input=requests, capture_output=True)
    took = time.monotonic() - began
    if done.returncode == 28:  # curl's timeout
        return math.inf
    full_ttl = bytes([0x18, LONG_TTL_SECONDS & 127 | 128, LONG_TTL_SECONDS >> 7])
    renewed, at = 0, 0
    while at < len(done.stdout):
        at += 5 + struct.unpack_from(">I", done.stdout, at + 1)[0]
        renewed += done.stdout.endswith(full_ttl, 0, at)
    if renewed != len(leases):
        sys.exit(f"{member.name} renewed {renewed} of {len(leases)} leases: {done.stderr.decode()}")
    return took


def seconds_until(condition: Callable[[], object]) -> float:
    began = time.monotonic()
    while not condition():
        if time.monotonic() > began + GIVE_UP_SECONDS:
            return math.inf
        time.sleep(0.02)
    return time.monotonic() - began


def lock_after_failover(trial: Trial, lease: int) -> float:
    """Seconds from the election until the key of a lease that nobody renews is gone."""
    key = base64.b64encode(b"lock").decode()
    grant(trial.leader, lease, LOCK_TTL_SECONDS)
    if not trial.leader.post("kv/put", {"key": key, "lease": lease}):
        sys.exit("the lock was not acquired")
    trial.leader.signal("KILL")
    survivors = [member for member in trial.members if member is not trial.leader]
    leader = eventually("a new leader", lambda: next(filter(Member.is_leader, survivors), None), pause=0.02)
    read = {"key": key, "serializable": True}
    return seconds_until(lambda: (found := leader.post("kv/range", read)) and "kvs" not in found)


def measure(trial: Trial, count: int) -> list[float]:
    leases = range(FIRST_ID, FIRST_ID + count)
    with ThreadPoolExecutor(32) as pool:
        list(pool.map(lambda lease: grant(trial.leader, lease, LONG_TTL_SECONDS), leases))
    trial.slow_down(round_trip=0.05)
    time.sleep(1)
    trial.leader = eventually("a leader", lambda: next(filter(Member.is_leader, trial.members), None))
    follower = next(member for member in trial.members if member is not trial.leader)
    return [renew_all(trial.leader, leases), renew_all(follower, leases), lock_after_failover(trial, leases.stop)]


def main() -> None:
    flags = argparse.ArgumentParser(prog="tools/dev bench leases", description=__doc__)
    flags.add_argument("--etcd", type=pathlib.Path, default=SOURCE / ".cache/etcd/etcd", help="the etcd binary")
    flags.add_argument("--leases", type=int, default=10_000, help="how many leases there are (default: %(default)s)")
    options = flags.parse_args()
    if not 0 < options.leases <= 1_000_000:
        flags.error(f"--leases {options.leases}: expected 1 to 1000000")
    if not options.etcd.exists():
        flags.error(f"--etcd {options.etcd}: no such file")
    namespaces.isolate()
    tls = make_certificate()
    members = [Member(number, tls) for number in NUMBERS]
    columns = []
    for etcd in None, options.etcd.resolve():
        with Trial(members, etcd) as trial:
            times = measure(trial, options.leases)
        columns.append([f"over {GIVE_UP_SECONDS}" if math.isinf(took) else f"{took:.2f}" for took in times])
    version = run(options.etcd, "--version").split()[2]
    print(f"| With {options.leases:,} leases and 50 ms round trips (s) | Coxswain | etcd {version} |\n|---|---|---|")
    rows = (
        "All are renewed on one stream to the leader",
        "All are renewed on one stream to a follower",
        f"A lock with a TTL of {LOCK_TTL_SECONDS} s is free after an election",
    )
    for row in zip(rows, *columns, strict=True):
        print(f"| {' | '.join(row)} |")


if __name__ == "__main__":
    try:
        main()
    except Skip as reason:
        sys.exit(str(reason))
