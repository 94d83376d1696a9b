#!/usr/bin/env python3
"""Rewrites the build.ninja of a Meson build, so that each target compiles a few large units instead of each file.

    join_build.py BUILD-DIR

The result runs this program again whenever a source file changes. It does nothing to a build that it has rewritten.
"""

import collections
import json
import os
import pathlib
import re
import shlex
import sys
import typing

import join_sources

# Each unit parses its headers and optimizes their inline functions again, so a few large units cost least.
UNIT_LINES = 14000
# The beginnings of the paths of files that stay alone.
APART = (
    # Users of the libraries then need no Abseil, and get nothing that only the programs use.
    "base/schedule.cc",
    "base/time_zone.cc",
    "base/huge_pages.cc",
    "base/overload.cc",
    "base/text_file.cc",
    "base/fmt_impl.cc",
    # A unit would include the headers of every architecture.
    "base/crc32c.cc",
    # Only these need OpenSSL's X.509 headers.
    "base/pem.cc",
    "base/x509.cc",
    # Each new condition changes it.
    "base/conditions.cc",
    # Only this may call the library's comparison.
    "api/codec/json_equal.cc",
    # Joined tests have no coverage counters (test/fuzz/unreached.txt).
    "test/fuzz/",
    # Other projects' files are not formatted as join_sources expects.
    "subprojects/",
    "../",
)
COMPILATION = re.compile(r"^build (?P<object>\S+): cpp_COMPILER (?P<input>\S+)(?P<rest>.*\n(?: .*\n)*)", re.M)
REGENERATION = "build build.ninja: REGENERATE_BUILD"

Source: typing.TypeAlias = join_sources.File | join_sources.Generated


def can_join_messages(build: pathlib.Path) -> bool:
    """The files of later versions of protoc have private names in common."""
    found = json.loads((build / "meson-info/intro-dependencies.json").read_text())
    return any(library["name"] == "protobuf" and library["version"].startswith("3.21.") for library in found)


def source_of(build: pathlib.Path, name: str, with_messages: bool) -> Source | None:
    """What a compilation's input is to join_sources, or None if it stays alone."""
    path = (build / name).resolve()
    if not path.is_relative_to(build):
        return None if os.path.relpath(path, join_sources.ROOT).startswith(APART) else join_sources.read(path)
    messages = join_sources.ROOT / name.replace(".pb.cc", ".proto")
    return join_sources.Generated(messages) if with_messages and messages.exists() else None


def write_unit(build: pathlib.Path, unit: list[Source], first: re.Match[str], inputs: list[str]) -> str:
    """Writes its source file, and returns its statement.

    It takes the object of its first file, because Meson deletes each output that its own build.ninja lacks.
    All units have the same file name, so that the profile still knows a private function that moves to another.
    """
    path = build / "joined" / first["object"].replace("/", "_") / "joined.cc"
    path.parent.mkdir(exist_ok=True)
    text = "\n".join(join_sources.lines_of(unit)) + "\n"
    if not path.exists() or path.read_text() != text:
        path.write_text(text)
    rest = first["rest"].removeprefix(" | ") if first["rest"].startswith(" | ") else first["rest"].lstrip(" ")
    return f"build {first['object']}: cpp_COMPILER {path.relative_to(build)} | {' '.join(inputs)} {rest}"


def joined(build: pathlib.Path, manifest: str) -> str:
    with_messages = can_join_messages(build)
    targets: dict[str, dict[Source, re.Match[str]]] = collections.defaultdict(dict)
    for compilation in COMPILATION.finditer(manifest):
        if source := source_of(build, compilation["input"], with_messages):
            targets[compilation["object"].rpartition("/")[0]][source] = compilation

    statements: dict[str, str] = {}  # by object; empty if its file is now part of another object
    for target in targets.values():
        for unit in join_sources.units_of(list(target), UNIT_LINES):
            first, *others = (compilation for source, compilation in target.items() if source in unit)
            if others:
                statements[first["object"]] = write_unit(build, unit, first, [c["input"] for c in (first, *others)])
                statements |= {other["object"]: "" for other in others}
    manifest = COMPILATION.sub(lambda old: statements.get(old["object"], old[0]), manifest)
    manifest = re.sub(r" (\S+\.o)(?=\s)", lambda word: "" if statements.get(word[1]) == "" else word[0], manifest)

    # Which files can share a unit depends on their contents.
    files = {source.name for target in targets.values() for source in target if isinstance(source, join_sources.File)}
    watched = ninja_paths(build, [*sorted(files), pathlib.Path(__file__), pathlib.Path(join_sources.__file__)])
    return f"{manifest.replace(REGENERATION, f'{REGENERATION} {watched}')}build {watched}: phony\n"


def ninja_paths(build: pathlib.Path, files: list[pathlib.Path]) -> str:
    return " ".join(os.path.relpath(join_sources.ROOT / file, build) for file in files)


def main(directory: str) -> None:
    build = pathlib.Path(directory).resolve()
    manifest = (build / "build.ninja").read_text()
    again = " && " + shlex.join([sys.executable, __file__, "."]).replace("$", "$$")
    if again in manifest:
        return
    (build / "joined").mkdir(exist_ok=True)
    manifest = re.sub(r"^rule REGENERATE_BUILD\n command = .*", lambda rule: rule[0] + again, manifest, flags=re.M)
    (build / "joined/build.ninja").write_text(joined(build, manifest))
    (build / "joined/build.ninja").replace(build / "build.ninja")


if __name__ == "__main__":
    main(*sys.argv[1:])
