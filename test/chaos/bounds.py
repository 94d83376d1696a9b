"""How long a client may wait during each fault. The table in the manual is the only source."""

import re

from chaos.report import Row
from harness import SOURCE

PAGE = SOURCE / "docs/internals/failure-testing.md"


def bound(role: str, fault: str) -> float:
    """In seconds. A row for ROLE:FAULT goes before one for FAULT. KeyError if the table has neither."""
    rows = re.findall(r"^\|.*\|(.*)\| ([\d.]+) s \|$", PAGE.read_text(), re.M)
    bounds = {name: float(seconds) for names, seconds in rows for name in re.findall(r"`(.+?)`", names)}
    return bounds.get(f"{role}:{fault}") or bounds[fault]


def long_waits(rows: list[Row], vip: bool = False) -> list[str]:
    """One line for each measured row that exceeds its bound. With `vip`, any node may be the load balancer."""
    return [
        f"{row.role}:{row.fault}: a client waited {row.gap:.2f} s, and the bound is {most:g} s"
        for row in rows
        if row.gap > (most := bound("balancer" if vip else row.role, row.fault))
    ]
