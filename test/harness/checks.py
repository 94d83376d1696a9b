"""Assertions and waiting."""

import json
import subprocess
import time


class Failure(Exception):
    """What a test or a benchmark expects does not hold."""


def eventually(what, condition, seconds=30, pause=0.05):
    """Waits until condition() is true (an exception counts as not yet); fails with the last reason."""
    began = time.monotonic()
    until = began + seconds
    last = None
    while True:
        try:
            value = condition()
            if value:
                return value
            last = value
        except (Failure, subprocess.TimeoutExpired, json.JSONDecodeError, KeyError, IndexError) as e:
            last = e
        if time.monotonic() > until:
            raise Failure(f"not within {seconds} s: {what}; last: {last}")
        # A long wait polls less often, and leaves the CPU to what it waits for.
        time.sleep(min(max(pause, (time.monotonic() - began) / 8), 10 * pause, pause + 0.5))


def equal(got, wanted, what=""):
    if got != wanted:
        raise Failure(f"{what}: got {got!r}, wanted {wanted!r}")


def contains(text, wanted):
    if wanted not in text:
        raise Failure(f"{wanted!r} is not in {text!r}")
