#!/usr/bin/env python3
"""Each of README's examples runs as it is printed, and prints what README shows."""

import atexit
import os
import pathlib
import re

from harness import BUILD, COXCTL, KUBECTL, SOURCE, Failure, equal, main, require, run, scratch

require(KUBECTL, "haproxy")
BLOCKS = re.findall(r"^```(\w*)\n(.*?)^```$", (SOURCE / "README.md").read_text(), re.S | re.M)
# The commands of the sh blocks, which build or install, and the test that runs each.
RUN_ELSEWHERE = {
    "tools/dev up": ".ci/run",
    "tools/dev test": ".ci/run",
    "tools/dev package": "test/integration/package_test.py",
    "tools/dev node": "test/conformance/nodes/tutorial.py",
    "apt install ./coxswain*.deb": "test/conformance/nodes/tutorial.py",
    "coxctl init --worker": "test/integration/worker_node_test.py",
}
clone = pathlib.Path(scratch(), "coxswain")


def shape(line):
    """The line without what differs between runs: numbers, IDs, paths, and which member leads or fails."""
    line = re.sub(r"\b(kill|pause) (leader|follower)\b|\b(true|false)\b", "#", line.replace(" (new)", ""))
    return " ".join(re.sub(r"\S*(\d|/coxswain/)\S*", "#", line).split())


def examples():
    """Each command, with the exports that came before it, and the lines that README shows for it."""
    exports = ""
    for block in (block for language, block in BLOCKS if language == "console"):
        for example in re.split(r"^\$ ", block, flags=re.M)[1:]:
            command, *shown = example.splitlines()
            if command.startswith("export "):
                exports += command + "\n"
            else:
                yield exports, command, shown


def each_block_is_run():
    equal({language for language, _ in BLOCKS}, {"sh", "console"})
    commands = [line.split(" #")[0].strip() for kind, block in BLOCKS if kind == "sh" for line in block.splitlines()]
    equal(commands, list(RUN_ELSEWHERE))
    equal([test for test in RUN_ELSEWHERE.values() if not (SOURCE / test).exists()], [])


def the_examples_print_what_is_shown():
    for link, target in {
        "build/bin": BUILD / "tools",
        ".cache/kubectl": pathlib.Path(KUBECTL).parent,
    }.items():
        (clone / link).parent.mkdir(parents=True, exist_ok=True)
        (clone / link).symlink_to(target)
    atexit.register(run, COXCTL, "cluster", "down", "--cluster", clone / "build/demo", check=False)
    for name in [name for name in os.environ if name.startswith(("COXCTL_", "ETCDCTL_", "KUBE"))]:
        del os.environ[name]
    for exports, command, shown in examples():
        script = command
        if "Ctrl-C" in command:
            # It is stopped once it has printed as many lines.
            script = f"coproc {{ exec {command.split(' #')[0]}; }}; head -{len(shown)} <&$COPROC; kill $COPROC_PID"
        output = run("bash", "-ec", exports + script, cwd=clone, env={"HOME": scratch()}, errors=True, timeout=200)
        if missing := set(map(shape, shown)) - set(map(shape, output.splitlines())):
            raise Failure(f"{command} does not print {missing}:\n{output}")
    equal((clone / "build/demo").exists(), False, "the last example removes the cluster")


main([each_block_is_run, the_examples_print_what_is_shown])
