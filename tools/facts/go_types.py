"""Parses the type declarations of a Go package that is formatted with gofmt."""

import dataclasses
import re

from tools.facts.modules import match

COMMENTS = r"(?:[ \t]*//.*\n)*"


@dataclasses.dataclass
class Declaration:
    """A type, or a field of a struct."""

    name: str = ""  # Empty for an embedded field.
    type: str = ""
    markers: list[str] = dataclasses.field(default_factory=list)  # "listType=map" for the comment "+listType=map".
    tags: dict[str, str] = dataclasses.field(default_factory=dict)
    fields: list["Declaration"] = dataclasses.field(default_factory=list)

    def marker(self, name: str) -> str:
        """The marker's values, separated by commas."""
        return ",".join(text.partition("=")[2] for text in self.markers if text.startswith(name + "="))


def markers(comments: str) -> list[str]:
    return re.findall(r"^\s*// *\+(\w.*?)\s*$", comments, re.M)


def struct_fields(body: str, where: str) -> list[Declaration]:
    fields = []
    for comments, line in re.findall(rf"^({COMMENTS})\t(\*?\w.*)", body, re.M):
        name, kind, tags = match(r"(?:(\w+(?:, \w+)*) +)?([^`/ ][^`/]*?) *(?:`(.*)`)? *(?://.*)?", line, where).groups(
            ""
        )
        fields.append(Declaration(name, kind, markers(comments), dict(re.findall(r'(\w+):"(.*?)"', tags))))
    return fields


def parse(code: str) -> dict[str, Declaration]:
    # A type's markers may also be in a separate paragraph above its comment.
    pattern = r"^((?://.*\n|\n)*)(?:type (\w+) (?:= )?(?:struct ?\{\}|struct \{.*\n((?s:.*?))^\}|(\S+)))?"
    return {
        name: Declaration(name, other or "struct", markers(comments), fields=struct_fields(body, f"type {name}"))
        for comments, name, body, other in re.findall(pattern, code, re.M)
        if name
    }
