#!/usr/bin/env python3
"""The availability matrix in short: on hosts of their own, a load balancer's host loses its power, a master is killed, and one is stopped in order. Nothing that was
acknowledged may be lost, no invariant broken, and the floating address has to move. How long clients waited is printed only."""
import subprocess
import sys

from harness import SOURCE, Failure, Skip, main


def nothing_is_lost_and_the_address_moves():
    out = SOURCE / "build/chaos-test"
    command = [sys.executable, SOURCE / "test/chaos/chaos.py", "--seed", 1, "--clients", 4, "--out", out, "--faults", "balancer:power,leader:kill,controllers:restart"]
    done = subprocess.run([str(c) for c in command], capture_output=True, text=True)
    if done.returncode == 77:
        raise Skip(done.stderr.strip())
    for line in done.stdout.splitlines():
        print(f"# {line}")
    if done.returncode != 0:
        raise Failure(f"{done.stdout}\n{done.stderr}\nlogs: {out}")


main([nothing_is_lost_and_the_address_moves])
