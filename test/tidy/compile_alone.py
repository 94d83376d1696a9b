#!/usr/bin/env python3
"""Checks that source files compile alone, as `tools/dev test NAME` compiles them. Prints TAP.

A joined unit hides a missing include. Only the files that changed since a commit are checked, and a file is skipped
if it has passed with the same content, headers and flags.
"""

import argparse
import concurrent.futures
import json
import os
import pathlib
import shlex
import subprocess
import sys
import tempfile

from lint import PASSED, stamps_of

ROOT = pathlib.Path(__file__).resolve().parents[2]


def git(*arguments):
    return subprocess.check_output(["git", *arguments], cwd=ROOT, text=True).splitlines()


def changed_sources(since):
    """A header counts for the source file of its name."""
    names = git("ls-files", "--others", "--exclude-standard") + git("diff", "--name-only", "HEAD")
    names += git("log", "--format=", "--name-only", f"{since}..HEAD")
    return list(dict.fromkeys((ROOT / name).with_suffix(".cc") for name in names if name.endswith((".cc", ".h"))))


def compiler_commands(build):
    """For each source file, the compiler and its flags, without ccache and the names of files."""
    commands = {}
    for entry in json.loads((build / "compile_commands.json").read_text()):
        words = shlex.split(entry["command"])
        commands[(build / entry["file"]).resolve()] = [word for word in words[: words.index("-MD")] if word != "ccache"]
    return commands


def errors(build, command, file):
    done = subprocess.run(
        [ROOT / "tools/run_compiler", *command, "-fsyntax-only", "-Qunused-arguments", "-fno-color-diagnostics", file],
        cwd=build,
        capture_output=True,
        text=True,
    )
    return f"{done.stderr}exit status {done.returncode}\n" if done.returncode else ""


def errors_unless_passed(build: pathlib.Path, command: list[str], file: pathlib.Path, stamp: pathlib.Path) -> str:
    output = "" if stamp.exists() else errors(build, command, file)
    if not output:
        stamp.touch()
    return output


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument(
        "build", type=pathlib.Path, help="a build without precompiled headers, and its generated headers"
    )
    parser.add_argument("since", help="check all files that changed since this commit")
    options = parser.parse_args()
    build = options.build.resolve()
    commands = compiler_commands(build)
    files = [file for file in changed_sources(options.since) if file in commands]
    PASSED.mkdir(parents=True, exist_ok=True)
    stamps = stamps_of(files, {word for command in commands.values() for word in command})
    with concurrent.futures.ThreadPoolExecutor(int(os.environ.get("JOBS", os.cpu_count()))) as pool:
        found = "".join(pool.map(lambda file: errors_unless_passed(build, commands[file], file, stamps[file]), files))
    with tempfile.NamedTemporaryFile("w", suffix=".cc") as planted:
        print("int square(int side, int unused) { return side * side; }", file=planted, flush=True)
        missed = "" if "unused" in errors(build, commands[ROOT / "base/error.cc"], planted.name) else "it compiled"
    print("1..2")
    for number, title, output in (1, f"{len(files)} files compile alone", found), (2, "a planted fault", missed):
        print(f"{'not ok' if output else 'ok'} {number} - {title}")
        print("".join(f"# {line}\n" for line in output.splitlines()), end="")
    return int(bool(found or missed))


if __name__ == "__main__":
    sys.exit(main())
