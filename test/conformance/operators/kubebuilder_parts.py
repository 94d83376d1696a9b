"""Scaffolds the kubebuilder project that two suites use: two kinds, with admission and conversion webhooks."""

import pathlib
import shutil

from conformance.operators.programs import LONG_S, installed
from harness import run

VERSION = "v4.16.0"
KINDS = [("v1", "Flower"), ("v1", "Tree"), ("v2", "Tree")]
WEBHOOKS = [
    ("v1", "Flower", "--defaulting", "--programmatic-validation"),
    ("v1", "Tree", "--conversion", "--spoke=v2"),
]


def scaffold(project: pathlib.Path) -> None:
    """Replaces that directory. It generates neither code nor manifests."""
    program = installed("sigs.k8s.io/kubebuilder/v4", VERSION, "kubebuilder")
    shutil.rmtree(project, ignore_errors=True)
    project.mkdir(parents=True)

    def create(what: str, version: str, kind: str, *flags: str) -> None:
        names = ["--group=garden", f"--version={version}", f"--kind={kind}"]
        run(program, "create", what, *names, *flags, "--make=false", cwd=project, timeout=LONG_S)

    names = ["--domain=example.com", "--repo=example.com/garden", "--project-name=garden"]
    run(program, "init", *names, cwd=project, timeout=LONG_S)
    for version, kind in KINDS:
        create("api", version, kind, "--resource", f"--controller={str(version == 'v1').lower()}")
    for webhook in WEBHOOKS:
        create("webhook", *webhook)
