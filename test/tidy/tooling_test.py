#!/usr/bin/env python3
"""The development tools reject what cannot work before they build, and never count a missing tool as a pass."""

import os
import sys

from conformance.integration.expectations import Expectations
from harness import SOURCE, Skip, contains, equal, main, run, scratch


def wrong_arguments_build_nothing() -> None:
    for command, message in {
        "tset": "unknown command 'tset'",
        "bench stor": "bench has no suite 'stor'",
        "fuzz 60 nothing": "usage: fuzz",
        "upgrade 0000000": "'0000000' is not a commit",
        "package /proc/out": "cannot write to /proc/out",
        "release example.com": "usage: release",
    }.items():
        code, output = run(SOURCE / "tools/dev", *command.split(), check=False)
        equal((code != 0, message in output, "ninja" in output), (True, True, False), output)


def each_suite_has_its_program_and_its_needs() -> None:
    functions = "".join(file.read_text() for file in (SOURCE / "tools/dev.d").glob("*.sh")) + "true()"
    for line in (SOURCE / "tools/dev.d/suites.txt").read_text().splitlines():
        if line.startswith("#"):
            continue
        command, name, needs, program, _ = line.split("|")
        script = SOURCE / ("bench" if command == "bench" else "test/conformance") / (program or f"{name}.py")
        equal(script.exists() or f"{script.name}()" in functions, True, line)
        equal([need for need in needs.split() if need[0] == "@" and f"need_{need[1:]}()" not in functions], [], line)


def gcc_12_is_rejected_with_the_command_to_use() -> None:
    if not os.path.exists("/usr/bin/g++-12"):
        raise Skip("no GCC 12")
    code, output = run("meson", "setup", scratch() + "/gcc", SOURCE, env={"CXX": "g++-12"}, check=False, timeout=200)
    equal(code, 1)
    cure = output.split("miscompiles the coroutines of the programs. Run: ")[1].splitlines()[0]
    run("sh", "-c", cure + " -Dtests=disabled", cwd=SOURCE, timeout=200)


def a_missing_tool_skips_what_depends_on_it() -> None:
    def output(code: str) -> str:
        env = {"COXSWAIN_SOURCE": scratch(), "COXSWAIN_MAY_SKIP": "1"}
        return run(sys.executable, "-c", "from harness import *; " + code, env=env)

    contains(output("kubectl()"), "1..0 # SKIP")
    in_thread = "import threading; t = threading.Thread(target=kubectl); main([t.start, t.join, lambda: 1 / 0])"
    contains(output(in_thread), "ok 3 - <lambda> # SKIP")
    equal(output("main([scratch, kubectl, free_port])").count("kubectl is not installed; run tools/dev setup"), 2)


def an_exception_to_upstreams_tests_accepts_only_its_own_failure() -> None:
    Expectations((SOURCE / "test/conformance/integration/expected.txt").read_text())
    expected = Expectations("fails: A reason.\n  job:TestA/b\n    => no such metric\n")
    log = "=== RUN   TestA/a\n{}\n=== RUN   TestA/b\n{}\n--- PASS: TestA/a (1s)\n--- FAIL: TestA/b (1s)\nFAIL\n"
    equal(expected.judge("job:TestA", log.format("", "no such metric")), ("known failure", []))
    equal(expected.judge("job:TestA", log.format("no such metric", "wrong user"))[0], "UNEXPECTED")


main(
    [
        wrong_arguments_build_nothing,
        each_suite_has_its_program_and_its_needs,
        gcc_12_is_rejected_with_the_command_to_use,
        a_missing_tool_skips_what_depends_on_it,
        an_exception_to_upstreams_tests_accepts_only_its_own_failure,
    ]
)
