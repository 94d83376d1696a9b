#!/usr/bin/env python3
"""Runs h2spec against the API port. It must pass what kube-apiserver (or KUBE_APISERVER) does."""

import os
import pathlib
import sys
from xml.etree import ElementTree

from harness import COXSWAIN, SOURCE, run, scratch, upstream
from harness.api_servers import LoneApi

MODULE = "github.com/summerwind/h2spec"
PROGRAM = SOURCE / ".cache/h2spec/h2spec"


def passed_cases(name: str, program: object) -> set[str]:
    api, report = LoneApi(name, program), pathlib.Path(scratch(), name + ".xml")
    target = "--host=127.0.0.1", f"--port={api.port}", "--path=/livez", "--tls", "--insecure"
    run(PROGRAM, *target, "--strict", f"--junit-report={report}", check=False, timeout=600)
    api.process.kill()
    cases = list(ElementTree.parse(report).iter("testcase"))
    passed = [f"{case.get('package')} {case.get('classname')}" for case in cases if len(case) == 0]
    print(f"{name} passes {len(passed)} of {len(cases)}")
    return set(passed)


def main() -> int:
    if not PROGRAM.exists():
        env = {**os.environ, "GOBIN": str(PROGRAM.parent), "CGO_ENABLED": "0"}
        run("go", "install", MODULE + "/cmd/h2spec@v2.2.1+incompatible", env=env, timeout=900)
    wanted = passed_cases("upstream", os.environ.get("KUBE_APISERVER") or upstream.program("kube-apiserver"))
    missed = wanted - passed_cases("ours", COXSWAIN)
    print(*sorted(missed), f"only upstream passes {len(missed)}", sep="\n")
    return 1 if missed else 0


if __name__ == "__main__":
    sys.exit(main())
