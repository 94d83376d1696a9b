#!/usr/bin/env python3
"""Builds and runs the tests that names select, for `tools/dev test NAME`.

A name is a folder or file under test/, a Meson test, suite:NAME, a GoogleTest suite or test, or a function of an
integration test.
"""

import argparse
import dataclasses
import difflib
import json
import os
import pathlib
import re
import subprocess
import sys
from typing import Any

ROOT = pathlib.Path(__file__).resolve().parents[1]


@dataclasses.dataclass
class Part:
    """The smallest piece of a Meson test that can be selected."""

    names: set[str]
    selector: str = ""  # empty for the whole test


@dataclasses.dataclass
class Test:
    name: str
    suite: str
    targets: set[str]
    parts: list[Part]


def names_of(file: pathlib.Path) -> set[str]:
    """Each end of its path, also without the suffixes, and each end of its folders' paths."""
    file = file.relative_to(ROOT)
    paths = [file, file.with_suffix(""), file.with_name(file.stem.removesuffix("_test")), *file.parents]
    return {"/".join(path.parts[i:]) for path in paths for i in range(len(path.parts))}


def parts_of(file: pathlib.Path) -> list[Part]:
    text, names = file.read_text(), names_of(file)
    if file.suffix == ".cc":
        cases = re.findall(r"^TEST(?:_F|_P)?\(\s*(\w+),\s*(\w+)\)", text, re.M)
        return [Part({*names, s, t, f"{s}.{t}"}, f"{s}.{t}:{s}.{t}/*:*/{s}.{t}/*") for s, t in cases]
    if file.parent.name == "behaviours":
        files = [f for f in sorted(file.parent.glob("*.py")) if "\n@behaviour" in f.read_text()]
        return [Part(names), *(Part(names_of(f), f.stem) for f in files)]
    listed = re.findall(r"\w+", text.rpartition("main(")[2]) if file.parent.name == "integration" else []
    return [Part(names), *(Part({name}, name) for name in listed if f"\ndef {name}()" in text)]


def sources_of(target: dict[str, Any]) -> list[pathlib.Path]:
    found = [pathlib.Path(name).resolve() for group in target["target_sources"] for name in group.get("sources", [])]
    return [file for file in found if file.is_relative_to(ROOT / "test")]


def read_tests(build: pathlib.Path) -> list[Test]:
    targets = {t["filename"][0]: t for t in json.loads((build / "meson-info/intro-targets.json").read_text())}
    outputs = {target["id"]: path for path, target in targets.items()}
    tests = []
    for entry in json.loads((build / "meson-info/intro-tests.json").read_text()):
        suites = [suite.split(":")[-1] for suite in entry["suite"]]
        needed = {os.path.relpath(outputs[target], build) for target in entry["depends"]}
        test = Test(entry["name"], suites[0], needed, [Part({entry["name"], *(f"suite:{s}" for s in suites)})])
        if target := targets.get(entry["cmd"][0]):
            test.parts[0].names |= names_of(pathlib.Path(target["defined_in"]).resolve())
            test.parts += [part for file in sources_of(target) for part in parts_of(file)]
        elif test.suite != "lint":
            test.parts += parts_of(next(pathlib.Path(word).resolve() for word in entry["cmd"] if word.endswith(".py")))
        tests.append(test)
    return tests


def select(tests: list[Test], names: set[str]) -> list[tuple[Test, list[str]]]:
    """Each matching test with its selectors, or with none if all of it runs. Exits if a name matches nothing."""
    known = {name for test in tests for part in test.parts for name in part.names}
    for name in sorted(names - known):
        similar = ", ".join(difflib.get_close_matches(name, known))
        sys.exit(f"tools/dev: no test matches '{name}'" + (similar and f"; similar names: {similar}"))
    matches = [(test, [part.selector for part in test.parts if part.names & names]) for test in tests]
    return [(test, found if all(found) else []) for test, found in matches if found]


def passes(build: pathlib.Path, tests: list[Test], selectors: list[str]) -> bool:
    """Several tests run concurrently, and take no selectors."""
    command = ["meson", "test", "-C", str(build), "--no-rebuild", "--print-errorlogs" if tests[1:] else "--verbose"]
    # The timeouts are meant for optimized code.
    command += ["--timeout-multiplier=5", f"--suite={tests[0].suite}", *(test.name for test in tests)]
    env = dict(os.environ)
    if selectors and tests[0].name == "behaviours":
        command.append("--test-args=" + " ".join(selectors))
    elif selectors and tests[0].suite in ("integration", "readme", "asan"):
        env["COXSWAIN_LAST_TEST"] = selectors[-1]
    elif selectors:
        env["GTEST_FILTER"] = ":".join(selectors)
    return subprocess.run(command, env=env, check=False).returncode == 0


def main() -> None:
    parser = argparse.ArgumentParser(prog="tools/dev test", description=__doc__)
    parser.add_argument("build", type=pathlib.Path, help=argparse.SUPPRESS)
    parser.add_argument("names", nargs="+", metavar="NAME")
    parser.add_argument("--list", action="store_true", help="Only print what the names select.")
    parser.add_argument("--targets", action="store_true", help="Only print the build targets that they need.")
    options = parser.parse_args()
    build = options.build.resolve()
    chosen = select(read_tests(build), {os.path.normpath(name) for name in options.names})
    if options.list:
        for test, selectors in chosen:
            print(f"{test.suite}: {test.name}", *(selector.split(":")[0] for selector in selectors))
        return
    targets = sorted({target for test, _ in chosen for target in test.targets})
    if options.targets:
        print(*targets)
        return
    ninja = ["ninja", "-C", str(build), "-j", os.environ.get("JOBS", "1"), *targets]
    if targets and subprocess.run(ninja, check=False).returncode != 0:
        sys.exit(1)
    runs = [([test], selectors) for test, selectors in chosen if selectors]
    whole = [test for test, selectors in chosen if not selectors]
    runs += [([t for t in whole if t.suite == suite], []) for suite in dict.fromkeys(t.suite for t in whole)]
    results = [passes(build, *run) for run in runs]
    if not all(results):
        sys.exit("tools/dev: some of the tests above failed")


if __name__ == "__main__":
    main()
