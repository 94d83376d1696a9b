#!/usr/bin/env python3
"""Runs upstream's test/integration/dualstack against Coxswain's API server and controllers. Only the tests' imports
change: dual_stack/servers.go takes the place of the packages that start upstream's servers."""

import json
import os
import pathlib
import re
import shutil
import sys

from operators.programs import CACHE, QUICKLY, apart, go
from upstream import LIBRARIES

# isort: split
from harness import COXSWAIN

DIRECTORY = CACHE / "dual-stack"


def build():
    module = json.loads(go("mod", "download", "-json", "k8s.io/kubernetes@" + LIBRARIES.replace("v0", "v1")))
    shutil.copytree(pathlib.Path(__file__).with_suffix(""), DIRECTORY / "servers", dirs_exist_ok=True)
    imports = re.compile(r'(?:(\w+) )?"k8s.io/kubernetes/.*/(\w+)"')
    for file in pathlib.Path(module["Dir"], "test/integration/dualstack").glob("dualstack*_test.go"):
        (DIRECTORY / file.name).write_text(imports.sub(lambda m: f'{m[1] or m[2]} "suite/servers"', file.read_text()))
    (DIRECTORY / "go.mod").write_text(f"module suite\ngo 1.26.0\nrequire k8s.io/client-go {LIBRARIES}\n")
    go("test", "-c", "-mod=mod", "-vet=off", *QUICKLY, cwd=DIRECTORY, env={"CGO_ENABLED": "0"})


apart(build)
os.execve(DIRECTORY / "suite.test", ["suite.test", "-test.v", *sys.argv[1:]], {**os.environ, "COXSWAIN": COXSWAIN})
