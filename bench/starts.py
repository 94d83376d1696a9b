#!/usr/bin/env python3
"""Starts many clusters with `coxctl cluster run`, several at a time. Exits with 1 if one fails or leaves a file.

Each must have all its nodes and its default ServiceAccount at the first request.
"""

import argparse
import concurrent.futures
import os
import subprocess
import sys
import tempfile
import time

from bench.cluster import SOURCE, absolute, positive
from bench.cluster_report import spread

PROBE = """
cd "$COXCTL_CLUSTER_DIR/pki" && curl --silent --show-error --fail --fail-early --noproxy '*' \
  --cacert ca.crt --cert kubernetes-admin.crt --key kubernetes-admin.key \
  "$(grep -o 'https://[0-9.:]*' "$KUBECONFIG")/api/v1/{$0}"
"""
OBJECTS = "namespaces/default/serviceaccounts/default,nodes/hollow-node-0,nodes/hollow-node-1,nodes/hollow-node-2"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--starts", type=positive, default=1000)
    parser.add_argument("--parallel", type=positive, default=20)
    parser.add_argument("--bin", type=absolute, default=SOURCE / "build/tools", help="directory of coxswain and coxctl")
    options = parser.parse_args()
    command = [options.bin / "coxctl", "cluster", "run", "--hollow-nodes=3", "--", "sh", "-c", PROBE, OBJECTS]

    def start(directory: str) -> tuple[int, float]:
        began = time.monotonic()
        code = subprocess.call(command, stdout=subprocess.DEVNULL, env=os.environ | {"TMPDIR": directory})
        return code, time.monotonic() - began

    with (
        tempfile.TemporaryDirectory(prefix="coxswain-bench-") as directory,
        concurrent.futures.ThreadPoolExecutor(options.parallel) as pool,
    ):
        results = list(pool.map(start, [directory] * options.starts))
        left = len(os.listdir(directory))
    failed = sum(code != 0 for code, _ in results)
    print(f"{options.starts} starts, {options.parallel} at a time: {failed} failed, {left} directories left")
    print("Seconds for each, median (range):", spread([seconds for _, seconds in results]))
    sys.exit(1 if failed or left else 0)


if __name__ == "__main__":
    main()
