#!/usr/bin/env python3
"""The short form of `tools/dev bench overload`: every scenario on a small cluster, with outcomes instead of times."""

import contextlib
import pathlib

from bench.cluster_planes import Coxswain
from bench.overload_floods import SCENARIOS
from bench.overload_run import Setup, Testbed
from harness import BUILD, equal, main, scratch

BUDGET_BYTES = 512 << 20
SETUP = Setup(
    BUILD / "tools",
    BUILD / "bench/flood",
    nodes=20,
    pods_per_node=15,
    flood_s=1,
    cap_bytes=4 * BUDGET_BYTES,
    patience_s=60,
    recovery_s=0,
    window_s=0,
)


def survives(name):
    def test():
        scenario = SCENARIOS[name]
        figures = testbed.measure(scenario)
        equal(figures["server"], "running", "the server")
        equal(figures["not_ready"], 0, "nodes that turned NotReady")
        equal(figures["deletions_failed"], 0, "failed deletions")
        equal(figures["rejected"]["administrator"], 0, "429s for the administrator")
        assert figures["deletions"] > 0 and figures["rollout_s"] is not None, figures
        assert figures["peak_bytes"] < BUDGET_BYTES, figures
        if scenario.clients:
            equal(figures["top"], scenario.culprit(), "the first row of coxctl top")
            equal(figures["node_errors"], 0, f"failed requests of nodes ({testbed.nodes.last_error})")
            assert figures["flood"].keys() & ({"200", "201"} if scenario.account else {"401", "403"}), figures

    test.__name__ = f"the_cluster_works_during_{name.replace('-', '_')}"
    return test


with contextlib.ExitStack() as stack:
    directory = pathlib.Path(scratch())
    plane = Coxswain(SETUP.programs, directory, 1, [f"memory-limit: {BUDGET_BYTES >> 20}Mi"])
    testbed = Testbed(plane, directory, SETUP, stack)
    main([survives(name) for name in SCENARIOS])
