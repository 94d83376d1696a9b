#!/usr/bin/env python3
"""The behaviours that upstream's conformance tests check, on one cluster that all share. With words: those whose name has one of them, or of that file."""
import importlib
import pathlib
import sys

HERE = pathlib.Path(__file__).resolve().parent
sys.path.insert(0, str(HERE.parent / "integration"))

from behaviour import main  # noqa: E402

for file in sorted(HERE.glob("*.py")):
    if file.stem not in ("run", "api", "behaviour", "objects"):
        importlib.import_module(file.stem)
main(sys.argv[1:])
