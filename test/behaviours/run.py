#!/usr/bin/env python3
"""The behaviours that upstream's conformance tests check, on one cluster that all share. With words: those whose name has one of them, or of that file."""
import importlib
import pathlib
import sys

from behaviour import main

HERE = pathlib.Path(__file__).resolve().parent

for file in sorted(HERE.glob("*.py")):
    if file.stem not in ("run", "things", "behaviour", "objects"):
        importlib.import_module(file.stem)
main(sys.argv[1:])
