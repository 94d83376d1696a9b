"""Grows the lists, maps and strings of an ordinary document, alone and in pairs. It knows no particular fault."""

import itertools
import json
from collections.abc import Iterator, Sequence
from typing import Any


class Map(dict[str, Any]):
    """A JSON object whose keys are data."""


def growable(value: Any, name: str = "") -> Iterator[str]:
    """Fields of one name grow together, and so do all labels and selectors, which keeps a document consistent."""
    if isinstance(value, (list, Map)) or value == "text":
        yield field_name(name)
    if isinstance(value, (list, dict)):
        for key, member in value.items() if isinstance(value, dict) else ((name + "[]", item) for item in value):
            yield from growable(member, key)


def field_name(key: str) -> str:
    return "labels" if key in ("matchLabels", "selector") else key


def choices(document: Any) -> list[tuple[str, ...]]:
    names = sorted(set(growable(document)))
    return [*zip(names), *itertools.combinations(names, 2)]


def grown(document: Any, chosen: Sequence[str], count: int, emptied: bool = False) -> str:
    """JSON. A list repeats its last element, and a map its last entry. In each copy, "~" becomes another number."""

    def copies(unit: str) -> list[str]:
        unit = unit.replace('"~"', "~")
        return [unit.replace("~", str(i + 2)) for i in range(count)] if "~" in unit else [unit] * count

    def text(value: Any, name: str) -> str:
        grows = field_name(name) in chosen
        if isinstance(value, list):
            more = copies(json.dumps(type(value[-1])() if emptied else value[-1])) if grows else []
            return "[" + ",".join([text(item, name + "[]") for item in value] + more) + "]"
        if isinstance(value, dict):
            more = copies(json.dumps(dict([*value.items()][-1:]))[1:-1]) if grows and isinstance(value, Map) else []
            return "{" + ",".join([f'"{key}":{text(member, key)}' for key, member in value.items()] + more) + "}"
        return json.dumps(value * 5 * count if grows and value == "text" else value)

    return text(document, "").replace('"~"', "1").replace("~", "1")
