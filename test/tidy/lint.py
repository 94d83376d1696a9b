#!/usr/bin/env python3
"""Runs clang-format, clang-tidy, ruff and mypy on every file that unlinted.txt does not list. Prints TAP.

lint.py BUILD-DIR [FILE...]   BUILD-DIR has a Clang compile_commands.json and the generated headers
lint.py --format              formats the files instead
"""

import collections
import concurrent.futures
import json
import os
import pathlib
import shlex
import subprocess
import sys
import tempfile

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "tools"))
import join_sources

RUFF = ROOT / ".cache/ruff/bin/ruff"
CLANG_FORMAT = ROOT / ".cache/clang_format/clang_format/data/bin/clang-format"
CPP, PYTHON = (".cc", ".h"), (".py",)
UNIT_LINES = 6000


def complaints(*command):
    """The output of a command that fails, or ""."""
    done = subprocess.run(list(map(str, command)), cwd=ROOT, capture_output=True, text=True)
    return f"{done.stdout}{done.stderr}exit status {done.returncode}\n" if done.returncode else ""


def exempt_files():
    lines = (ROOT / "test/tidy/unlinted.txt").read_text().splitlines()
    return {ROOT / line for line in lines if not line.startswith("#")}


def linted_files():
    folders = [f for f in ROOT.iterdir() if not f.name.startswith((".", "build", "subprojects"))]
    found = {file for folder in folders for file in folder.rglob("*") if file.suffix in CPP + PYTHON}
    return sorted(found - exempt_files())


def compiler_flags(build):
    """The union of all targets' include paths and macros, since one unit joins files of several targets."""
    flags = {}
    for entry in json.loads((build / "compile_commands.json").read_text()):
        for word in shlex.split(entry["command"]):
            if word.startswith(("-D", "-isystem", "-std=")):
                flags[word] = None
    # clang-tidy 22 rejects the consteval code of fmt 10. The compiler checks the format strings.
    # Only a build with fuzzers defines the other macro.
    return [f"-I{ROOT}", f"-isystem{build}", "-w", "-DFMT_CONSTEVAL=", "-DSERVER_OPTIMIZATION=0", *flags]


def units_of(files):
    """Source texts that together include all files. clang-tidy spends its time in headers, so they are few."""
    sources = [join_sources.read(file) for file in files if file.suffix == ".cc"]
    included = {ROOT / header.name for source in sources for header in source.headers}
    headers = [file for file in files if file.suffix == ".h" and file not in included]
    # Each test program has helpers of its own, under names that other programs use too.
    groups = collections.defaultdict(list)
    for source in sources:
        groups[source.name.parent if source.name.parts[0] == "test" else None].append(source)
    for group in groups.values():
        for unit in join_sources.units_of(group, UNIT_LINES):
            yield "\n".join(join_sources.lines_of(unit)) + "\n"
    if headers:
        yield "".join(f'#include "{header}"\n' for header in headers)


def clang_tidy(files, build):
    # Version 22 skips system headers, where earlier ones spend three quarters of their time.
    # An entry without lines admits the whole file, and the filter hides all other files.
    only = json.dumps([{"name": "/" + str(file.relative_to(ROOT))} for file in files])
    command = [ROOT / "tools/run_compiler", "clang-tidy-22", "--quiet"]
    command += [f"--config-file={ROOT}/.clang-tidy", f"--line-filter={only}"]
    flags = compiler_flags(build)
    jobs = int(os.environ.get("JOBS", os.cpu_count()))
    with tempfile.TemporaryDirectory() as scratch, concurrent.futures.ThreadPoolExecutor(jobs) as pool:

        def check(number, text):
            unit = pathlib.Path(scratch, f"unit{number}.cc")
            unit.write_text(text)
            return complaints(*command, unit, "--", *flags)

        runs = [pool.submit(check, number, text) for number, text in enumerate(units_of(files))]
        return "".join(run.result() for run in runs)


def clang_format(files, _build):
    return complaints(CLANG_FORMAT, "--dry-run", "--Werror", *files)


def ruff(files, _build):
    return complaints(RUFF, "check", "--no-cache", *files) + complaints(RUFF, "format", "--no-cache", "--diff", *files)


def mypy(files, _build):
    sources = [file for file in files if not file.is_relative_to(ROOT / "test")]
    options = ["--strict", "--allow-untyped-calls", "--follow-imports=silent", "--ignore-missing-imports"]
    # Otherwise the C++ folders api/ and hosts/ would pass for the Python modules of test/chaos.
    options.append("--no-namespace-packages")
    # One run for each directory, because scripts in different ones may have the same module name.
    groups = collections.defaultdict(list)
    for file in sources:
        groups[file.parent].append(file)
    return "".join(complaints("/usr/bin/mypy", *options, "--cache-dir=/dev/null", *group) for group in groups.values())


# Each linter with the files it reads, and a fault that it must report under that name.
LINTERS = [
    (clang_format, CPP, "int  spaced;\n", "clang-format-violations"),
    (clang_tidy, CPP, "int* none() { return 0; }\n", "modernize-use-nullptr"),
    (ruff, PYTHON, "import os\n", "F401"),
    (mypy, PYTHON, 'number: int = ""\n', "[assignment]"),
]


def misses_planted_fault(linter, suffix, fault, name, build):
    # In the tree, where the linters' configuration applies.
    with tempfile.TemporaryDirectory(dir=ROOT / ".cache") as scratch:
        file = pathlib.Path(scratch, "planted" + suffix)
        file.write_text(fault)
        output = linter([file], build)
    return "" if name in output else f"expected {name}, got: {output}"


def results(build, files):
    yield "unlinted.txt lists only files that exist", "\n".join(str(f) for f in exempt_files() if not f.exists())
    for linter, suffixes, fault, name in LINTERS:
        own = [file for file in files if file.suffix in suffixes]
        yield linter.__name__, linter(own, build) if own else ""
        yield f"{linter.__name__} finds a planted fault", misses_planted_fault(linter, suffixes[0], fault, name, build)


def main(first, *names):
    files = [pathlib.Path(name).resolve() for name in names] or linted_files()
    if first == "--format":
        output = ""
        for command, suffixes in ((CLANG_FORMAT, "-i"), CPP), ((RUFF, "format", "--no-cache"), PYTHON):
            # Without files, ruff would format the whole tree.
            if own := [file for file in files if file.suffix in suffixes]:
                output += complaints(*command, *own)
        return output or 0
    print(f"1..{1 + 2 * len(LINTERS)}")
    failed = False
    for number, (title, output) in enumerate(results(pathlib.Path(first).resolve(), files), 1):
        failed |= bool(output)
        print(f"{'not ok' if output else 'ok'} {number} - {title}")
        print("".join(f"# {line}\n" for line in output.splitlines()), end="", flush=True)
    return int(failed)


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]) if sys.argv[1:] else __doc__)
