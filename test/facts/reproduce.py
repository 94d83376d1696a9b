#!/usr/bin/env python3
"""Rebuilds the tables of api/facts/ from empty ones, release by release, and compares them. It downloads Go modules.

The order of the rows is not compared, because it does not come from upstream.
"""

import contextlib
import io
import pathlib
import shutil
import sys
import tempfile

from tools.facts import tables, update


def main(copy: pathlib.Path) -> bool:
    shutil.copytree(update.FACTS, copy)
    paths = [f"{directory}kube-{name}.tsv" for name in update.READERS for directory in ("", "earlier/")]
    for path in paths:
        tables.write(copy / path, tables.read(copy / path)[:1])
    versions = list(tables.read_versions(copy).values())
    tables.write_versions(copy, versions[:1])
    for version in versions:
        print("reading", version, flush=True)
        with contextlib.redirect_stdout(io.StringIO()):
            update.run(copy, version)
    committed, rebuilt = (
        {(path, *row) for path in paths for row in tables.read(root / path)[1:]} for root in (update.FACTS, copy)
    )
    for row in sorted(committed ^ rebuilt):
        print("only committed:" if row in committed else "only upstream:", "|".join(row))
    print(f"{len(committed)} rows, {len(committed ^ rebuilt)} different")
    return committed != rebuilt


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as scratch:
        sys.exit(main(pathlib.Path(scratch, "facts")))
