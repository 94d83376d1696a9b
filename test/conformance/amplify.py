#!/usr/bin/env python3
"""Looks for input that costs the control plane much more than its size. See docs/internals/api-fuzzer.md."""

import argparse
import itertools
import re
import sys
import time
from collections.abc import Iterable

from conformance.amplification import expressions, headers, objects, random_objects, responses
from conformance.amplification.plane import Plane, Trial


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("pattern", nargs="?", default="", help="Run only the trials whose names match.")
    parser.add_argument("--scale", type=float, default=1, help="Multiply all sizes.")
    parser.add_argument("--minutes", type=float, help="Instead, run random pairs of objects for this much CPU time.")
    parser.add_argument("--seed", type=int, default=1, help="Of the first random pair.")
    options = parser.parse_args()
    plane, ran, failed = Plane("--set=node-grace-seconds: 86400", "--set=api-workers: 1", *responses.flags()), 0, 0
    trials: Iterable[tuple[str, Trial]]
    if options.minutes is None:
        trials = itertools.chain(
            headers.trials(plane), responses.trials(plane), objects.trials(plane), expressions.trials(plane)
        )
    else:
        trials = random_objects.trials(plane, options.seed)
    for name, trial in trials:
        if re.search(options.pattern, name):
            # An expression may use its whole deadline, but not while others wait.
            judge = plane.stalls if name.startswith("expressions") else plane.faults
            faults = judge(trial, options.scale)
            print(f"{name}: {'; '.join(faults) or 'ok'}", flush=True)
            ran, failed = ran + 1, failed + bool(faults)
        minutes = (time.process_time() + sum(cost.seconds for cost in plane.usage().values())) / 60
        if options.minutes is not None and minutes >= options.minutes:
            break
    plane.cluster.check_logs()
    print(f"{ran} trials, {failed} amplify")
    return 1 if failed or not ran else 0


if __name__ == "__main__":
    sys.exit(main())
