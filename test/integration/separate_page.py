"""Reads the commands of docs/separate-processes.md."""

import re

from harness.manual import PROMPT, page

PAGE = page("separate-processes.md")


def commands(heading: str) -> list[tuple[list[str], str]]:
    """Each command of that section, with the hosts that its prompt or the comment before it names."""
    section = PAGE.path.read_text().split(f"\n## {heading}\n")[1].split("\n## ")[0]
    found: list[tuple[list[str], str]] = []
    for language, block in re.findall(r"^ *```(sh|console)\n(.*?)^ *```$", section, re.S | re.M):
        hosts: list[str] = []
        for line in map(str.strip, block.splitlines()):
            if language == "console":
                found += [([host], command) for host, command in PROMPT.findall(line) if PROMPT.fullmatch(line)]
            elif line.startswith("# On "):
                hosts = re.findall(r"[a-z]+\d", line)
            else:
                found.append((hosts, line))
    return found
