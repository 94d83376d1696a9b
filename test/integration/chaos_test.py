#!/usr/bin/env python3
"""The availability matrix in short: on hosts of their own, a load balancer's host loses its power, a master is killed, and one is stopped in order. Nothing that was
acknowledged may be lost, no invariant broken, and the floating address has to move. How long clients waited is printed only."""
import subprocess
import sys
import types

from chaos import bounds, faults
from harness import SOURCE, Failure, Skip, equal, main


def nothing_is_lost_and_the_address_moves():
    out = SOURCE / "build/chaos-test"
    command = [sys.executable, SOURCE / "test/chaos/run.py", "--seed", 1, "--clients", 4, "--out", out, "--ignore-waits",
               "--faults", "balancer:power,leader:kill,controllers:restart"]
    done = subprocess.run([str(c) for c in command], capture_output=True, text=True)
    if done.returncode == 77:
        raise Skip(done.stderr.strip())
    for line in done.stdout.splitlines():
        print(f"# {line}")
    if done.returncode != 0:
        raise Failure(f"{done.stdout}\n{done.stderr}\nlogs: {out}")


def each_fault_has_a_bound_that_a_starved_client_exceeds():
    rows = [bounds.Row(role, name, "m1", 10, 20, 60, 0) for name, fault in faults.ALL.items() for role in fault.roles]
    for last_response, too_long in (60, 0), (12, len(rows)):
        responses = [{"returned_us": tenth * 100_000} for tenth in range(last_response * 10)]
        seen = types.SimpleNamespace(operations=[], clients={"client-0": responses}, watches={"configmaps": []}, terms=lambda _: [])
        for row in rows:
            row.measure(seen, [])
        equal(len(bounds.long_waits(rows)), too_long)


main([each_fault_has_a_bound_that_a_starved_client_exceeds, nothing_is_lost_and_the_address_moves])
