#!/usr/bin/env python3
"""Each of README's examples runs as it is printed, and prints what README shows. Of the commands for a real host,
package_test.py executes the installation, and worker_node_test.py the initialization."""

import atexit
import os
import pathlib
import re

from harness import BUILD, COXCTL, KUBECTL, SOURCE, Failure, contains, equal, main, require, run, scratch
from harness.manual import as_script, missing_lines
from harness.readme_blocks import BLOCKS, NODE_PACKAGE, PACKAGE, TEST, UP

require(KUBECTL, "haproxy")
clone = pathlib.Path(scratch(), "coxswain")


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


def the_build_commands_exist():
    """Here they would rebuild the programs under test. tools/dev conformance packages runs the last two."""
    equal({language for language, _ in BLOCKS}, {"sh", "console"})
    for line in UP, TEST, PACKAGE, NODE_PACKAGE:
        program, command = line.split("#")[0].split()
        contains(run(SOURCE / program, "help"), f"\n  {command} ")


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
        script = as_script(command, shown)
        output = run("bash", "-ec", exports + script, cwd=clone, env={"HOME": scratch()}, errors=True, timeout=200)
        if missing := missing_lines(shown, output.splitlines()):
            raise Failure(f"{command} does not print {missing}:\n{output}")
        if command == "coxctl cluster chaos":
            recorded = re.findall(r">([^<]*)</text>", (SOURCE / "docs/chaos.svg").read_text())
            equal(missing_lines(recorded, [f"$ {command}", *output.splitlines()]), set(), "docs/chaos.svg is stale")
    equal((clone / "build/demo").exists(), False, "the last example removes the cluster")


main([the_build_commands_exist, the_examples_print_what_is_shown])
