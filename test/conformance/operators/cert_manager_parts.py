"""cert-manager beside a cluster: what its own test and those of others that need certificates share."""
import pathlib
import re

from conformance.operators.programs import CACHE, QUICKLY, Program, as_account, go, lead_here, module
from harness import KUBECTL, eventually, kubectl_env, run

MODULE, VERSION = "github.com/cert-manager/cert-manager", "v1.21.3"
NAMESPACE = "cert-manager"
SOURCE = pathlib.Path(__file__).resolve().parent / "cert_manager/programs_test.go"
HELM = pathlib.Path(KUBECTL).with_name("helm")


def built():
    """Its three programs in one file."""
    directory = CACHE / f"cert-manager-{VERSION}"
    directory.mkdir(parents=True, exist_ok=True)
    program, copy = directory / "programs", directory / SOURCE.name
    if not program.exists() or copy.read_text() != SOURCE.read_text():
        copy.write_text(SOURCE.read_text())
        (directory / "go.mod").write_text(f"module programs\n\ngo 1.26\n\nrequire {MODULE} {VERSION}\n")
        program.unlink(missing_ok=True)
        go("mod", "tidy", cwd=directory)
        go("test", "-c", "-vet=off", *QUICKLY, "-o", program, cwd=directory, env={"CGO_ENABLED": "0"})
    return program


def prepare():
    built()
    module(MODULE, VERSION)


def helm(cluster, *args):
    return run(HELM, *args, "-n", NAMESPACE, timeout=200, env=kubectl_env(cluster.kubeconfig))


def install(cluster, *flags):
    helm(cluster, "install", "cert-manager", module(MODULE, VERSION) / "deploy/charts/cert-manager", "--create-namespace", "--set=crds.enabled=true", "--wait", *flags)


def start(cluster, host="localhost"):
    """The programs, each with the rights that the chart gives it, once the API server believes the webhook."""
    accounts = {"TestController": "cert-manager", "TestInjector": "cert-manager-cainjector", "TestWebhook": "cert-manager-webhook"}
    started = [Program(built(), f"-test.run={test}$", "-test.timeout=0", KUBECONFIG=as_account(cluster, NAMESPACE, account)) for test, account in accounts.items()]
    port = eventually("the webhook listens", lambda: re.search(r"listening at https://.*:(\d+)", started[2].said()), seconds=60)
    lead_here(cluster, NAMESPACE, "cert-manager-webhook", int(port[1]), host=host)
    for kind in ("validatingwebhookconfiguration", "mutatingwebhookconfiguration"):
        bundle = lambda: cluster.kubectl("get", kind, "cert-manager-webhook", "-o", "jsonpath={.webhooks[*].clientConfig.caBundle}")
        eventually("the injector tells whom to believe", bundle, seconds=60)
    return started
