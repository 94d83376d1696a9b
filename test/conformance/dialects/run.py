#!/usr/bin/env python3
"""Compares Coxswain's parsers and verifiers with the Go libraries that upstream uses, on generated inputs."""

import argparse
import os
import pathlib
import subprocess
import sys

from conformance.operators.programs import built
from harness import BUILD, SOURCE, run, scratch

SAMPLE_SIZE = 1500


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--count", type=int, default=20_000, help="The number of inputs for each dialect.")
    parser.add_argument(
        "--record", action="store_true", help="Rewrite the sample that the unit tests replay, and the Unicode table."
    )
    options = parser.parse_args()
    oracle = built(pathlib.Path(__file__).parent / "oracle", ".", "oracle")
    if options.record:
        (SOURCE / "api/schema/pattern/unicode.tsv").write_text(run(oracle, "unicode", timeout=600))
        run(oracle, SOURCE / "test/data/dialects", options.seed, SAMPLE_SIZE, timeout=600)
        return 0
    directory = scratch()
    run(oracle, directory, options.seed, options.count, timeout=3600)
    run("ninja", "-C", BUILD, "test/dialects/dialects_test", timeout=3600)
    return subprocess.call(
        [BUILD / "test/dialects/dialects_test"], env={**os.environ, "COXSWAIN_DIALECTS": str(directory)}
    )


sys.exit(main())
