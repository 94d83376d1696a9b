#!/usr/bin/env python3
"""Requests that upstream's servers have answered (tools/dev conformance [built-in] --record): ours answers the same."""
import json

from conformance import built_in, cel
from conformance.differences import Differences
from harness import COXSWAIN, SOURCE, Cluster, Failure, equal, main
from harness.api_servers import LoneApi, api_of, ask_and_wait


def expect_none(differences):
    if differences.kinds:
        differences.print()
        raise Failure(f"{sum(map(len, differences.kinds.values()))} answers differ from upstream's")


def custom_resources_are_answered_as_upstream_does():
    api = api_of(Cluster("--members", "1"))
    differences = Differences()
    for number, line in enumerate((SOURCE / "test/data/upstream_answers.jsonl").read_text().splitlines(), 1):
        kept = json.loads(line)
        differences.add(kept["request"], kept["answer"], ask_and_wait(api, kept["request"]), {"seed": f"line {number}"})
    expect_none(differences)


def built_in_kinds_are_answered_as_upstream_does():
    asked, differences = built_in.compare()
    print(f"# {asked - sum(map(len, differences.kinds.values()))} of {asked} answers are kube-apiserver's")
    built_in.drop_open(differences)
    expect_none(differences)


def cel_has_the_results_and_costs_of_upstream():
    equal(cel.differences(LoneApi("cel", COXSWAIN), cel.recorded()), [])


main([custom_resources_are_answered_as_upstream_does, built_in_kinds_are_answered_as_upstream_does, cel_has_the_results_and_costs_of_upstream])
