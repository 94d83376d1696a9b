"""Reads the commands of docs/separate-processes.md."""

import re

from harness import SOURCE

PAGE = SOURCE / "docs/separate-processes.md"


def commands(heading: str) -> list[tuple[list[str], str]]:
    """Each command of that section, with the hosts that the comment before it names."""
    section = PAGE.read_text().split(f"\n## {heading}\n")[1].split("\n## ")[0]
    found: list[tuple[list[str], str]] = []
    for block in re.findall(r"^ *```sh\n(.*?)^ *```$", section, re.S | re.M):
        hosts: list[str] = []
        for line in map(str.strip, block.splitlines()):
            if line.startswith("# On "):
                hosts = re.findall(r"[a-z]+\d", line)
            else:
                found.append((hosts, line))
    return found
