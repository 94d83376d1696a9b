#!/usr/bin/env python3
"""`coxctl cluster run` on a freshly scaffolded kubebuilder project, whose manager serves its webhooks."""

import os
import pathlib
import shutil
import subprocess

from conformance.operators.kubebuilder_parts import VERSION, scaffold
from conformance.operators.programs import CACHE, LONG_S, QUICKLY, Program, apart, go
from harness import COXCTL, KUBECTL, contains, equal, eventually, free_port, kubectl, main, run, scratch

PROJECT = CACHE / f"garden-run-{VERSION}"
RUN = [COXCTL, "cluster", "run"]
os.environ["PATH"] = f"{os.path.dirname(KUBECTL)}:{os.environ['PATH']}"


def make_project() -> None:
    if (PROJECT / "bin/manager").exists():
        return
    scaffold(PROJECT)
    run("make", "manifests", "generate", cwd=PROJECT, timeout=LONG_S)
    go("build", "-buildvcs=false", *QUICKLY, "-o", "bin/manager", "./cmd", cwd=PROJECT)


def its_crds_and_samples_load() -> None:
    """The samples of Tree would need the conversion webhook. The others lack only a field of their own."""
    samples = shutil.copytree(PROJECT / "config/samples", pathlib.Path(scratch(), "samples"))
    for sample in samples.glob("garden_*.yaml"):
        sample.write_text(sample.read_text().replace("# TODO(user): Add fields here", "foo: bar"))
    listing = samples / "kustomization.yaml"
    listing.write_text("".join(line for line in listing.open() if "tree" not in line))
    flags = ["--manifests=config/crd", "--manifests=config/webhook", "--manifests", samples]
    contains(
        run(*RUN, *flags, "--", "kubectl", "get", "flowers", "--cache-dir", scratch(), cwd=PROJECT), "flower-sample"
    )


def its_installer_lacks_the_crds_of_cert_manager() -> None:
    code, text = run(*RUN, "--manifests=config/default", "--", "true", cwd=PROJECT, check=False)
    equal(code, 125, text)
    contains(text, 'in "cert-manager.io/v1" is missing')


def its_manager_serves_its_webhooks() -> None:
    port = free_port()
    command = [*RUN, "--manifests=config/crd", "--manifests=config/webhook", f"--webhook-port={port}", "--until-eof"]
    with subprocess.Popen(command, cwd=PROJECT, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as owner:
        config = owner.stdout.readline().strip()
        flags = [f"--webhook-port={port}", f"--webhook-cert-path={os.path.dirname(config)}/webhook"]
        manager = Program(PROJECT / "bin/manager", "--health-probe-bind-address=0", *flags, KUBECONFIG=config)
        eventually("the manager runs", lambda: "Starting workers" in manager.said(), seconds=60)
        for kind in "Flower", "Tree":
            sample = f"{{apiVersion: garden.example.com/v1, kind: {kind}, metadata: {{name: a}}, spec: {{foo: b}}}}"
            kubectl("create", "-f", "-", stdin="---\n" + sample, config=config)
        contains(kubectl("get", "trees.v2.garden.example.com/a", "-o", "yaml", config=config), "garden.example.com/v2")
        for line in "Defaulting for Flower", "Validation for Flower", "Converting Tree from":
            contains(manager.said(), line)
        manager.stop()


apart(make_project)
main([its_crds_and_samples_load, its_installer_lacks_the_crds_of_cert_manager, its_manager_serves_its_webhooks])
