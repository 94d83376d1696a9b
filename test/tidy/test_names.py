#!/usr/bin/env python3
"""What `tools/dev test NAME` selects, in the build directory that is the argument."""

import sys

from harness import SOURCE, contains, equal, main, run

LIST = (sys.executable, SOURCE / "tools/run_tests.py", "--list", sys.argv[1])


def a_name_selects_a_folder_a_file_or_a_test() -> None:
    equal(run(*LIST, "test/base/"), "unit: base\n")
    contains(run(*LIST, "resolver"), "unit: net ResolverTest.")
    equal(run(*LIST, "test/net/resolver_test.cc"), run(*LIST, "ResolverTest"))
    equal(run(*LIST, "TargetsMayBeLong"), "unit: net Ways.TargetsMayBeLong\n")
    equal(run(*LIST, "aggregation"), "integration: aggregation\n")
    equal(run(*LIST, "watches_stream"), "integration: aggregation watches_stream\n")
    equal(run(*LIST, "behaviours/jobs"), "integration: behaviours jobs\n")


def each_name_must_match() -> None:
    code, output = run(*LIST, "base", "resolvr", check=False)
    equal(code, 1)
    contains(output, "no test matches 'resolvr'; similar names: resolver")


main([a_name_selects_a_folder_a_file_or_a_test, each_name_must_match])
