#!/usr/bin/env python3
"""Joins a library's source files into a few units, so that their headers and templates are compiled a few times only. Meson runs it (-Djoined=true).

    join_sources.py BUILD-DIR FILE…      prints the units, one a line

Files have private helpers of the same names. In Meson's own unity builds these clash, or one file calls another's overload. Here two files share a unit
only if neither uses a name that the other keeps to itself; private constants get names of their own. Declarations are found by their format: they
begin in the first column.
"""
import functools
import pathlib
import re
import sys

ROOT = pathlib.Path(__file__).resolve().parents[1]
# Larger units leave cores idle, and take long to compile after a small change.
MOST_LINES = 4000
NO_CODE = re.compile(r'''//[^\n]*|R"(\w*)\(.*?\)\1"|"(?:\\.|[^"\\\n])*"|'(?:\\.|[^'\\])\'''', re.S)
DECLARED = re.compile(r"^(?:(?:enum class|enum|class|struct|#define) (\w+)\b(?!::)|(?!namespace|using|template)(?=[\w\[}])[^(={;\n]*?(?<![:\w])(\w+)(?:[(\[{;]| =))", re.M)
ALIAS = re.compile(r"^(?:using|namespace) (?:(\w+) =\s+([^;]+)|([\w:]+::(\w+)));", re.M)
# Local variables hide what other files declare, and members are looked up elsewhere.
USED = re.compile(r"(?<![.:\w])(?<!->)(\w+(?=\(|::)|k?[A-Z]\w*)")


class File:
    def __init__(self, path):
        text = path.read_text()
        code = NO_CODE.sub("", text)
        self.name, self.lines, self.code = path.relative_to(ROOT), text.count("\n"), code
        self.includes = re.findall(r"^#include (?!.*\.inc).*", text, re.M)
        self.included = [ROOT / name for name in re.findall(r'^#include "(.*\.h)"', text, re.M) if (ROOT / name).exists()]
        self.aliases = {name or last: meant or whole for name, meant, whole, last in ALIAS.findall(code)}
        self.declared = {a or b for a, b in DECLARED.findall(code)} | self.aliases.keys()
        self.used = set(USED.findall(code)) | self.declared
        unnamed = "".join(re.findall(r"^namespace \{$.*?^\} +$", code, re.M | re.S))
        self.unnamed = {a or b for a, b in DECLARED.findall(unnamed)}

    @functools.cached_property
    def headers(self):
        return {header for path in self.included for header in (read(path), *read(path).headers)}

    @functools.cached_property
    def private(self):
        return self.unnamed | self.aliases.keys() | self.declared.difference(*(header.declared for header in self.headers))

    @functools.cached_property
    def renamed(self):
        return {name for name in self.unnamed if re.match("k[A-Z]", name) and not any(name in header.code for header in self.headers)}

    def disturbs(self, other):
        alike = {name for name, _ in self.aliases.items() & other.aliases.items()}
        return (self.private - self.renamed - alike) & other.used.union(*(header.declared for header in other.headers - self.headers))


read = functools.cache(File)


class Generated:
    """What protoc makes of a .proto file."""
    renamed = {"schemas", "file_default_instances"}

    def __init__(self, path):
        self.name, self.lines = path.relative_to(ROOT).with_suffix(".pb.cc"), 4 * path.read_text().count("\n")
        self.includes = [f'#include "{self.name.with_suffix(".h")}"']

    def disturbs(self, _other):
        return False


def lines_of(unit):
    for number, file in enumerate(unit):
        yield from file.includes
        yield from (f"#define {name} {name}_{number}" for name in sorted(file.renamed))
        yield f'#include "{file.name}"'
        yield from (f"#undef {name}" for name in sorted(file.renamed))


def units_of(files):
    units = []
    for file in files:
        fitting = (u for u in units if sum(f.lines for f in u) < MOST_LINES and not any(f.disturbs(file) or file.disturbs(f) for f in u))
        if unit := next(fitting, None):
            unit.append(file)
        else:
            units.append([file])
    return units


def main(build, *paths):
    for unit in units_of((Generated if path.endswith(".proto") else read)(pathlib.Path(path).resolve()) for path in paths):
        text = "\n".join(lines_of(unit)) + "\n"
        out = pathlib.Path(build, "joined", "_".join(unit[0].name.parts))
        out.parent.mkdir(exist_ok=True)
        if not out.exists() or out.read_text() != text:
            out.write_text(text)
        print(out)


if __name__ == "__main__":
    main(*sys.argv[1:])
