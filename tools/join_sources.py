"""Decides which source files can be joined into one unit, so that their headers and templates are compiled a few times only.

Files have private helpers of the same names. In Meson's own unity builds these clash, or one file calls another's overload. Here a file follows another
only if it uses no name that the other keeps to itself; where it is safe, a macro gives such a name a number. Declarations are found by their format: they
begin in the first column.
"""
import functools
import pathlib
import re

ROOT = pathlib.Path(__file__).resolve().parents[1]
NO_CODE = re.compile(r'''//[^\n]*|R"(\w*)\(.*?\)\1"|"(?:\\.|[^"\\\n])*"|'(?:\\.|[^'\\])\'''', re.S)
DECLARED = re.compile(r"^(?:(?:enum class|enum|class|struct|#define) (\w+)\b(?!::)|(?!namespace|using|template)(?=[\w\[}])[^(={;\n]*?(?<![:\w])(\w+)(?:[(\[{;]| =))", re.M)
ALIAS = re.compile(r"^(?:using|namespace) (?:(\w+) =\s+([^;]+)|([\w:]+::(\w+)));", re.M)
# Local variables hide what other files declare, and members are looked up elsewhere.
USED = re.compile(r"(?<![.:\w])(?<!->)(\w+(?=\(|::)|k?[A-Z]\w*)")


def declared_in(code):
    return {a or b for a, b in DECLARED.findall(code) if not re.match("TEST|INSTANTIATE_|static_assert", b)}


class File:
    def __init__(self, path):
        text = path.read_text()
        code = NO_CODE.sub("", text)
        self.name, self.lines = path.relative_to(ROOT), text.count("\n")
        self.qualified = set(re.findall(r"(?:\.|->|::)(\w+)", code))
        self.includes = re.findall(r"^#include (?!.*\.inc).*", text, re.M)
        self.included = [ROOT / name for name in re.findall(r'^#include "(.*\.h)"', text, re.M) if (ROOT / name).exists()]
        self.aliases = {name or last: (meant or whole).removeprefix("::") for name, meant, whole, last in ALIAS.findall(code)}
        self.declared = declared_in(code) | self.aliases.keys()
        self.used = set(USED.findall(code)) | self.declared
        unnamed = "".join(re.findall(r"^namespace \{$.*?^\} +$", code, re.M | re.S))
        self.unnamed = declared_in(unnamed)

    @functools.cached_property
    def headers(self):
        return {header for path in self.included for header in (read(path), *read(path).headers)}

    @functools.cached_property
    def private(self):
        return self.unnamed | self.aliases.keys() | self.declared.difference(*(header.declared for header in self.headers))

    @functools.cached_property
    def renamable(self):
        """Private names that mean nothing else in this file."""
        return (self.unnamed | self.aliases.keys()).difference(self.qualified, *(header.used for header in self.headers))

    @functools.cached_property
    def declared_by_headers(self):
        return set().union(*(header.declared for header in self.headers))

    def clashes(self, later):
        """Names that would mean something else if `later` followed this file."""
        alike = {name for name, meant in self.aliases.items() & later.aliases.items() if self.unnamed.isdisjoint(USED.findall(meant))}
        return (self.private & later.used | later.brings(self) | self.brings(later)) - alike

    def brings(self, other):
        """Private names of `other` that a header declares which only this file includes."""
        return {name for name in other.private & self.declared_by_headers if any(name in header.declared for header in self.headers - other.headers)}


read = functools.cache(File)


class Generated:
    """What protoc makes of a .proto file."""
    renamable = {"schemas", "file_default_instances"}

    def __init__(self, path):
        self.name, self.lines = path.relative_to(ROOT).with_suffix(".pb.cc"), 4 * path.read_text().count("\n")
        self.includes = [f'#include "{self.name.with_suffix(".h")}"']

    def clashes(self, _later):
        return self.renamable


@functools.cache
def may_follow(first, later):
    return first.clashes(later) <= first.renamable | later.renamable


def lines_of(unit):
    for number, file in enumerate(unit):
        renamed = sorted(file.renamable & set().union(*(file.clashes(other) | other.clashes(file) for other in unit if other is not file)))
        yield from file.includes
        yield from (f"#define {name} {name}_{number}" for name in renamed)
        yield f'#include "{file.name}"'
        yield from (f"#undef {name}" for name in renamed)


def units_of(files, most_lines):
    units = []
    for file in files:
        places = ((unit, at) for unit in units if sum(f.lines for f in unit) < most_lines for at in range(len(unit), -1, -1)
                  if all(may_follow(f, file) for f in unit[:at]) and all(may_follow(file, f) for f in unit[at:]))
        unit, at = next(places, (None, 0))
        if unit:
            unit.insert(at, file)
        else:
            units.append([file])
    return units
