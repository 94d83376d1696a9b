#!/usr/bin/env python3
"""The control plane parses no JSON without a budget (api/codec/bounded.h), except its own (server_json.h)."""

import pathlib
import re
import sys
from collections.abc import Iterator

ROOT = pathlib.Path(__file__).resolve().parents[2]
FOLDERS = ("api", "apiserver", "controllers", "scheduler")
# The parsers, CEL's views of parsed values, and what reads the administrator's files.
EXEMPT = ("api/codec/", "api/schema/cel/", "scheduler/plugins/plugins.h", "apiserver/proxy/front_proxy.h")
CALL = re.compile(r"(?:(?<![\w:])(?:api::)?(?:parse_json|from_json)|json::parse)\(([^;]*);")


def unbounded_calls(source: str) -> Iterator[str]:
    for call in CALL.finditer(re.sub(r"//.*", "", source)):
        if not re.search("[Bb]udget", call[1]):
            yield call[0]


def main() -> int:
    assert len(list(unbounded_calls("api::parse_json(a); boost::json::parse(b); from_json(c, &d, budget);"))) == 2
    files = [str(file.relative_to(ROOT)) for folder in FOLDERS for file in (ROOT / folder).rglob("*.[ch]*")]
    faults = [
        f"{file}: needs a budget: {call}"
        for file in files
        if not file.startswith(EXEMPT)
        for call in unbounded_calls((ROOT / file).read_text())
    ]
    print(*faults, f"{len(files)} files", sep="\n")
    return 1 if faults or not files else 0


if __name__ == "__main__":
    sys.exit(main())
