#!/usr/bin/env python3
"""A project as kubebuilder makes it: its own tests, its manifests and its manager, all unchanged."""
import base64
import pathlib
import shutil
import sys

from conformance.operators.cert_manager_parts import MODULE as CERT_MANAGER
from conformance.operators.cert_manager_parts import VERSION as CERT_MANAGER_VERSION
from conformance.operators.kubebuilder_parts import VERSION, scaffold
from conformance.operators.programs import (
    CACHE,
    LONG_S,
    Program,
    apart,
    as_account,
    envtest_assets,
    go,
    installed,
    lead_here,
    module,
)
from harness import BUILD, KUBECTL, Cluster, contains, equal, eventually, free_port, main, run, scratch

NAMESPACE = "garden-system"
PROJECT = CACHE / f"garden-{VERSION}"
PINNED_VERSION = "v4.10.1"  # its go.mod names Kubernetes 1.34
PINNED = CACHE / f"garden-{PINNED_VERSION}"


def make(target, **env):
    return run("make", target, cwd=PROJECT, timeout=LONG_S, env={**env, "KUBECTL": KUBECTL})


def make_project():
    """The same one each time; its tools are kept."""
    if (PROJECT / "made").exists():
        return
    scaffold(PROJECT)
    make("manifests")
    make("generate")
    make("kustomize")
    make("envtest")
    go("build", "-o", "bin/manager", "./cmd", cwd=PROJECT)
    go("test", "-run=^$", "./internal/...", cwd=PROJECT)
    (PROJECT / "made").touch()


def make_pinned_project():
    program = installed("sigs.k8s.io/kubebuilder/v4", PINNED_VERSION, "kubebuilder")
    if (PINNED / "made").exists():
        return
    shutil.rmtree(PINNED, ignore_errors=True)
    PINNED.mkdir(parents=True)
    for command in (f"{program} init --domain=example.com --repo=example.com/garden --project-name=garden",
                    f"{program} create api --group=garden --version=v1 --kind=Flower --resource --controller"):
        run(*command.split(), cwd=PINNED, timeout=LONG_S)
    # Its Makefile would install this tool from a branch, which is not a fixed version.
    (PINNED / "bin/setup-envtest").symlink_to(shutil.copy(PROJECT / "bin/setup-envtest", PINNED / "bin/setup-envtest-release-0.22"))
    (PINNED / "made").touch()


def its_own_tests_pass():
    """Those of controllers and webhooks, by envtest; there is one more, for none of webhooks comes with a project."""
    shutil.copy(pathlib.Path(__file__).parent / "kubebuilder_project/asked_test.go", PROJECT / "internal/webhook/v1")
    out = go("test", "-count=1", "./internal/...", cwd=PROJECT, env={"KUBEBUILDER_ASSETS": str(envtest_assets())})
    for suite in ("internal/controller", "internal/webhook/v1"):
        contains(out, f"ok  \texample.com/garden/{suite}")


def make_test_passes_with_the_archives():
    """The Makefile takes ENVTEST_K8S_VERSION from go.mod, and uses an archive that setup-envtest has already installed."""
    Program(sys.executable, "-m", "http.server", 8000, "--bind", "127.0.0.1", "-d", BUILD / "envtest")
    for minor, project in ("1.34", PINNED), ("1.37", PROJECT):
        run(project / "bin/setup-envtest", "cleanup", "--bin-dir", project / "bin", "<2.0")
        use = (project / "bin/setup-envtest", "use", minor, "--bin-dir", project / "bin", "--index", "http://127.0.0.1:8000/index.yaml", "-p", "path")
        equal(pathlib.Path(eventually("the index is served", lambda: run(*use)), "emulated-version").read_text(), minor + "\n")
        contains(run("make", "test", cwd=project, timeout=LONG_S), "ok  \texample.com/garden/internal/controller")


def its_manifests_are_applied():
    """What `make deploy` does. They ask cert-manager for certificates."""
    c.kubectl("apply", "--server-side", "-f", module(CERT_MANAGER, CERT_MANAGER_VERSION) / "deploy/crds")
    make("deploy", KUBECONFIG=c.kubeconfig)
    c.kubectl("rollout", "status", "deployment/garden-controller-manager", "-n", NAMESPACE, "--timeout=60s", timeout=90)


def certificate():
    """The one that cert-manager would issue, as a kubelet would lay it for the manager."""
    run("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-nodes", "-keyout", f"{scratch()}/tls.key", "-out", f"{scratch()}/tls.crt",
        "-days", "2", "-subj", "/CN=garden", "-addext", f"subjectAltName=DNS:garden-webhook-service.{NAMESPACE}.svc")
    return base64.b64encode(pathlib.Path(scratch(), "tls.crt").read_bytes()).decode()


def its_manager_runs_with_their_rights():
    port = free_port()
    lead_here(c, NAMESPACE, "garden-webhook-service", port, certificate())
    running.append(Program(PROJECT / "bin/manager", f"--health-probe-bind-address=127.0.0.1:{free_port()}", f"--webhook-port={port}",
                           f"--webhook-cert-path={scratch()}", KUBECONFIG=as_account(c, NAMESPACE, "garden-controller-manager")))
    eventually("it works", lambda: "Starting workers" in running[0].said(), seconds=60)


def its_objects_go_through_its_webhooks():
    """Its samples, with a field where they say that fields are to be added."""
    for sample in sorted((PROJECT / "config/samples").glob("garden_*.yaml")):
        text = sample.read_text().replace("# TODO(user): Add fields here", "foo: bar").replace("-sample", f"-{sample.stem[7:9]}")
        eventually("the webhooks answer", lambda: c.kubectl("apply", "-f", "-", stdin=text), seconds=30)
    for what in ("Defaulting", "Validation"):
        contains(running[0].said(), f"{what} for Flower")


def its_versions_are_converted():
    for version in ("v1", "v2"):
        contains(c.kubectl("get", f"trees.{version}.garden.example.com", "-o", "jsonpath={.items[*].apiVersion}"), f"garden.example.com/{version} garden.example.com/{version}")
    contains(running[0].said(), "Converting Tree from")


running = []
apart(lambda: (make_project(), make_pinned_project(), module(CERT_MANAGER, CERT_MANAGER_VERSION)))
c = Cluster("--members", "1", "--hollow-nodes", "1")
main([
    its_own_tests_pass,
    make_test_passes_with_the_archives,
    its_manifests_are_applied,
    its_manager_runs_with_their_rights,
    its_objects_go_through_its_webhooks,
    its_versions_are_converted,
])
