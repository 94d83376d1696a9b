#!/usr/bin/env python3
"""Gatekeeper, from its own manifest, makes its certificate, and validates and mutates objects."""

import base64
import json
import pathlib
from typing import Any

from conformance.operators.programs import Program, apart, as_account, built, lead_here, module
from harness import Cluster, contains, equal, eventually, free_port, main, scratch

# webhook_servers/go.mod has the version too.
MODULE, VERSION, NAMESPACE = "github.com/open-policy-agent/gatekeeper/v3", "v3.23.1", "gatekeeper-system"


def server() -> pathlib.Path:
    return built(pathlib.Path(__file__).parent / "webhook_servers", MODULE, "gatekeeper")


def create(version: str, kind: str, metadata: dict[str, Any], *flags: str, check: bool = True, **fields: Any) -> Any:
    text = json.dumps({"apiVersion": version, "kind": kind, "metadata": metadata, **fields})
    return c.kubectl("create", "-o", "json", "-f", "-", *flags, stdin=text, check=check)


def it_makes_its_certificate() -> None:
    c.kubectl("apply", "-f", module(MODULE, VERSION) / "deploy/gatekeeper.yaml")
    port = free_port()
    lead_here(c, NAMESPACE, "gatekeeper-webhook-service", port)
    # It reads its own pod, which stays pending here.
    pod = eventually("its pod exists", lambda: c.kubectl_json("get", "pods", "-n", NAMESPACE)["items"], seconds=60)[0][
        "metadata"
    ]["name"]
    operations = [
        f"--operation={name}" for name in ("webhook", "mutation-webhook", "generate", "status", "mutation-status")
    ]
    program = Program(
        server(),
        *operations,
        f"--port={port}",
        f"--cert-dir={scratch()}",
        f"--exempt-namespace={NAMESPACE}",
        KUBECONFIG=as_account(c, NAMESPACE, "gatekeeper-admin"),
        POD_NAMESPACE=NAMESPACE,
        POD_NAME=pod,
    )

    def secret() -> Any:
        program.said()
        return c.kubectl_json("get", "secret/gatekeeper-webhook-server-cert", "-n", NAMESPACE).get("data")

    # As a kubelet would mount it.
    for name, content in eventually("it has filled its Secret", secret, seconds=120).items():
        pathlib.Path(scratch(), name).write_bytes(base64.b64decode(content))
    exempt = {"name": "exempt", "labels": {"admission.gatekeeper.sh/ignore": "yes"}}

    def denied() -> bool:
        program.said()
        return "Only exempt namespace" in create("v1", "Namespace", exempt, "--dry-run=server", check=False)[1]

    eventually("its webhook for namespaces responds", denied, seconds=180)


def it_enforces_a_constraint() -> None:
    c.kubectl("apply", "-f", module(MODULE, VERSION) / "example/templates/k8srequiredlabels_template.yaml")
    spec = {
        "match": {"kinds": [{"apiGroups": [""], "kinds": ["Secret"]}], "namespaces": ["default"]},
        "parameters": {"labels": ["owner"]},
    }
    eventually(
        "it has made the CRD",
        lambda: create("constraints.gatekeeper.sh/v1beta1", "K8sRequiredLabels", {"name": "owned"}, spec=spec),
        seconds=120,
    )

    def unowned() -> Any:
        return create("v1", "Secret", {"name": "a"}, "--dry-run=server", check=False)

    eventually("it is in force", lambda: unowned()[0] != 0, seconds=120)
    contains(unowned()[1], 'admission webhook "validation.gatekeeper.sh" denied the request: [owned]')
    create("v1", "Secret", {"name": "a", "labels": {"owner": "ann"}})


def it_mutates() -> None:
    match = {"kinds": [{"apiGroups": [""], "kinds": ["ConfigMap"]}]}
    spec = {"match": match, "location": "metadata.labels.team", "parameters": {"assign": {"value": "blue"}}}
    create("mutations.gatekeeper.sh/v1", "AssignMetadata", {"name": "team"}, spec=spec)

    def labels(given: dict[str, str]) -> Any:
        made = create("v1", "ConfigMap", {"name": "a", "labels": given}, "--dry-run=server")
        return json.loads(made)["metadata"].get("labels")

    equal(eventually("it is in force", lambda: labels({}), seconds=120), {"team": "blue"})
    equal(labels({"team": "red"}), {"team": "red"})


apart(lambda: (server(), module(MODULE, VERSION)))
c = Cluster("--members", "1", "--hollow-nodes", "0")
main([it_makes_its_certificate, it_enforces_a_constraint, it_mutates])
