#!/usr/bin/env python3
"""Runs clang-format, clang-tidy, ruff and mypy on every file that unlinted.txt does not list. Prints TAP.

lint.py BUILD-DIR [FILE...]   BUILD-DIR has a Clang compile_commands.json and the generated headers
lint.py --quick               only clang-format and ruff, which take seconds and need no build
lint.py --format              formats the files instead
"""

import collections
import concurrent.futures
import functools
import hashlib
import json
import os
import pathlib
import shlex
import shutil
import subprocess
import sys
import tempfile

from tools import join_sources

ROOT = pathlib.Path(__file__).resolve().parents[2]
RUFF = ROOT / ".cache/ruff/bin/ruff"
CLANG_FORMAT = ROOT / ".cache/clang_format/clang_format/data/bin/clang-format"
DPKG_STATUS = pathlib.Path("/var/lib/dpkg/status")
CPP, PYTHON = (".cc", ".h"), (".py",)
UNIT_LINES = 14000
PASSED = ROOT / ".cache/lint"  # an empty file for each fingerprint that clang-tidy has passed
LIBRARY_HEADERS = "base/pch/libraries_pch.h", "boost/asio.hpp", "boost/algorithm/string.hpp", "gtest/gtest.h"


def complaints(*command):
    """The output of a command that fails, or ""."""
    done = subprocess.run(list(map(str, command)), cwd=ROOT, capture_output=True, text=True)
    return f"{done.stdout}{done.stderr}exit status {done.returncode}\n" if done.returncode else ""


def exempt_files():
    lines = (ROOT / "test/tidy/unlinted.txt").read_text().splitlines()
    return {ROOT / line for line in lines if not line.startswith("#")}


def files_of_tree():
    folders = [f for f in ROOT.iterdir() if not f.name.startswith((".", "build", "subprojects"))]
    return {file for folder in folders for file in folder.rglob("*")}


def linted_files():
    return sorted(file for file in files_of_tree() - exempt_files() if file.suffix in CPP + PYTHON)


def compiler_flags(build):
    """The union of all targets' include paths and macros, since one unit joins files of several targets."""
    flags = {}
    for entry in json.loads((build / "compile_commands.json").read_text()):
        for word in shlex.split(entry["command"]):
            if word.startswith(("-D", "-isystem", "-std=")):
                flags[word] = None
    # clang-tidy 22 rejects the consteval code of fmt 10. The compiler checks the format strings.
    # Only a build with fuzzers defines the other macro.
    warnings = "-Wno-everything", "-Wreserved-identifier"
    return [f"-I{ROOT}", f"-isystem{build}", *warnings, "-DFMT_CONSTEVAL=", "-DSERVER_OPTIMIZATION=0", *flags]


def group_of(source: join_sources.File) -> str:
    """Only files of one group share a unit. Test programs have helper headers whose names clash with each other's."""
    if source.name.parts[0] != "test":
        return "product"
    folders = {header.name.parent for header in source.headers} - {pathlib.Path("test/support")}
    if not any(folder.parts[0] == "test" for folder in folders):
        return "tests without helpers"
    return str(source.name if source.name.stem.endswith("_target") else source.name.parent)


def units_of(files):
    """Source texts that together include all files, each with its .cc files.

    They are few, because clang-tidy walks the whole precompiled header twice for each, which takes three seconds.
    """
    sources = [join_sources.read(file) for file in files if file.suffix == ".cc"]
    included = {ROOT / header.name for source in sources for header in source.headers}
    headers = [file for file in files if file.suffix == ".h" and file not in included]
    groups = collections.defaultdict(list)
    for source in sources:
        groups[group_of(source)].append(source)
    for group in groups.values():
        for unit in join_sources.units_of(group, UNIT_LINES):
            yield "\n".join(join_sources.lines_of(unit)) + "\n", [ROOT / source.name for source in unit]
    if headers:
        yield "".join(f'#include "{header}"\n' for header in headers), []


def digest(*parts):
    return hashlib.sha256(repr(parts).encode()).hexdigest()


def stamps_of(files, flags):
    """For each file, a path in PASSED that depends on all that decides its result, but not on the checkout's place."""
    generators = sorted(file for file in files_of_tree() if file.suffix in (".proto", ".inc"))
    texts = [file.read_bytes() for file in (ROOT / ".clang-tidy", pathlib.Path(__file__), *generators)]
    version = subprocess.check_output(["clang-tidy-22", "--version"])
    common = digest(texts, version, sorted(flag for flag in flags if str(ROOT) not in flag))
    content = functools.cache(lambda source: digest(str(source.name), (ROOT / source.name).read_bytes()))
    sources = {file: join_sources.read(file) for file in files}
    return {file: PASSED / digest(common, sorted(map(content, {s, *s.headers}))) for file, s in sources.items()}


def precompiled_header(build, flags):
    """The libraries and the messages. As in clangd, it lacks their function bodies, which no check reports on."""
    messages = sorted(build.glob("api/proto/*.pb.h"))
    inputs = [file.stat().st_mtime for file in (*messages, ROOT / LIBRARY_HEADERS[0], DPKG_STATUS) if file.exists()]
    text = f"// {digest(inputs, flags)}\n" + "".join(
        f"#include <{name}>\n" for name in ("boost/json.hpp", *LIBRARY_HEADERS)
    )
    text += "".join(f"#include <{file.relative_to(build)}>\n" for file in messages)
    header, out = build / "lint.h", build / "lint.pch"
    if not out.exists() or header.read_text() != text:
        out.unlink(missing_ok=True)
        header.write_text(text)
        command = ["clang++-22", *flags, "-Xclang", "-skip-function-bodies", "-xc++-header", header, "-o", out]
        subprocess.run(command, check=True)
    return out


def clang_tidy(files, build):
    flags = compiler_flags(build)
    stamps = stamps_of(files, flags)
    files = [file for file in files if not stamps[file].exists()]
    flags += ["-include-pch", precompiled_header(build, flags)]
    # Version 22 skips system headers, where earlier ones spend three quarters of their time.
    # An entry without lines admits the whole file, and the filter hides all other files.
    only = json.dumps([{"name": "/" + str(file.relative_to(ROOT))} for file in files])
    command = [ROOT / "tools/run_compiler", "clang-tidy-22", "--quiet"]
    command += [f"--config-file={ROOT}/.clang-tidy", f"--line-filter={only}"]
    jobs = int(os.environ.get("JOBS", os.cpu_count()))
    with tempfile.TemporaryDirectory() as scratch, concurrent.futures.ThreadPoolExecutor(jobs) as pool:

        def record(output, checked):
            for file in [] if output else checked:
                stamps[file].touch()
            return output

        def check(number, text, sources):
            unit = pathlib.Path(scratch, f"unit{number}.cc")
            unit.write_text(text)
            return record(complaints(*command, unit, "--", *flags), sources)

        runs = [pool.submit(check, number, *unit) for number, unit in enumerate(units_of(files))]
        return record("".join(run.result() for run in runs), files)


def clang_format(files, _build):
    return complaints(CLANG_FORMAT, "--dry-run", "--Werror", *files)


def ruff(files, _build):
    return complaints(RUFF, "check", "--no-cache", *files) + complaints(RUFF, "format", "--no-cache", "--diff", *files)


def mypy(files, build):
    sources = [file for file in files if not file.is_relative_to(ROOT / "test")]
    options = ["--strict", "--allow-untyped-calls", "--follow-imports=silent", "--ignore-missing-imports"]
    # mypy takes what is on PYTHONPATH for installed libraries, and reports no error in those.
    command = ["env", "--unset=PYTHONPATH", "MYPYPATH=test", "/usr/bin/mypy", "--no-namespace-packages"]
    # One run for each directory, because scripts in different ones may have the same module name.
    groups = collections.defaultdict(list)
    for file in sources:
        groups[file.parent].append(file)
    options.append(f"--cache-dir={build}/mypy")
    return "".join(complaints(*command, *options, *group) for group in groups.values())


# Each linter with its program, the files it reads, and a fault that it must report under that name.
QUICK_LINTERS = [
    (clang_format, CLANG_FORMAT, CPP, "int  spaced;\n", "clang-format-violations"),
    (ruff, RUFF, PYTHON, "import os\n", "F401"),
]
LINTERS = [
    *QUICK_LINTERS,
    (mypy, "/usr/bin/mypy", PYTHON, 'number: int = ""\n', "[assignment]"),
    (clang_tidy, "clang-tidy-22", CPP, "int* none() { return 0; }\n", "modernize-use-nullptr"),
]


def misses_planted_fault(linter, suffix, fault, name, build):
    # In the tree, where the linters' configuration applies.
    with tempfile.TemporaryDirectory(dir=ROOT / ".cache") as scratch:
        file = pathlib.Path(scratch, "planted" + suffix)
        file.write_text(fault)
        output = linter([file], build)
    return "" if name in output else f"expected {name}, got: {output}"


def results(linters, build, files):
    yield "unlinted.txt lists only files that exist", "\n".join(str(f) for f in exempt_files() if not f.exists())
    for linter, program, suffixes, fault, name in linters:
        if not shutil.which(program):
            yield f"{linter.__name__} # SKIP it is not installed; run tools/dev setup", ""
            continue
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
    PASSED.mkdir(parents=True, exist_ok=True)
    linters = QUICK_LINTERS if first == "--quick" else LINTERS
    failed = False
    for number, (title, output) in enumerate(results(linters, pathlib.Path(first).resolve(), files), 1):
        failed |= bool(output)
        print(f"{'not ok' if output else 'ok'} {number} - {title}")
        print("".join(f"# {line}\n" for line in output.splitlines()), end="", flush=True)
    print(f"1..{number}")
    return int(failed)


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]) if sys.argv[1:] else __doc__)
