#!/usr/bin/env python3
"""A server on knative.dev/pkg makes its own certificate, and defaults, validates and converts custom resources."""

import json
import pathlib
from typing import Any

from conformance.operators.programs import Program, apart, built, lead_here
from harness import Cluster, contains, equal, eventually, free_port, main

NAMESPACE, WEBHOOK = "kites", "webhook.example.test"
CLIENT = {"service": {"namespace": NAMESPACE, "name": "webhook"}}


def server() -> pathlib.Path:
    return built(pathlib.Path(__file__).parent / "webhook_servers", ".", "knative")


def apply(version: str, kind: str, name: str, check: bool = True, **fields: Any) -> Any:
    text = json.dumps({"apiVersion": version, "kind": kind, "metadata": {"name": name}, **fields})
    return c.kubectl("apply", "-n", NAMESPACE, "-o", "json", "-f", "-", stdin=text, check=check)


def it_registers_itself() -> None:
    """As in Knative's manifests, the Secret is empty, and the configurations have no rules and no CA."""
    c.kubectl("create", "namespace", NAMESPACE)
    apply("v1", "Secret", "webhook-certs")
    apply("v1", "Service", "webhook", spec={"ports": [{"port": 443}]})
    for name in "config-logging", "config-observability":
        apply("v1", "ConfigMap", name)
    webhook = {
        "name": WEBHOOK,
        "clientConfig": CLIENT,
        "sideEffects": "None",
        "admissionReviewVersions": ["v1"],
        "timeoutSeconds": 30,
    }
    for kind in "Mutating", "Validating":
        apply("admissionregistration.k8s.io/v1", kind + "WebhookConfiguration", WEBHOOK, webhooks=[webhook])
    schema = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
    versions = [{"name": name, "served": True, "storage": name == "v1", "schema": schema} for name in ("v1", "v2")]
    conversion = {"strategy": "Webhook", "webhook": {"clientConfig": CLIENT, "conversionReviewVersions": ["v1"]}}
    spec = {
        "group": "example.test",
        "scope": "Namespaced",
        "names": {"plural": "kites", "kind": "Kite"},
        "versions": versions,
        "conversion": conversion,
    }
    apply("apiextensions.k8s.io/v1", "CustomResourceDefinition", "kites.example.test", spec=spec)
    port = free_port()
    lead_here(c, NAMESPACE, "webhook", port)
    program = Program(server(), "--disable-ha", KUBECONFIG=c.kubeconfig, SYSTEM_NAMESPACE=NAMESPACE, WEBHOOK_PORT=port)

    def has_written_its_ca() -> bool:
        program.said()
        return bool(
            c.kubectl("get", "mutatingwebhookconfigurations,validatingwebhookconfigurations,crds", "-o", "json").count(
                '"caBundle"'
            )
            == 3
        )

    eventually("it has written its CA", has_written_its_ca, seconds=120)


def it_sets_defaults() -> None:
    def defaulted() -> bool:
        kite = json.dumps({"apiVersion": "example.test/v1", "kind": "Kite", "metadata": {"name": "plain"}, "spec": {}})
        return bool(
            json.loads(c.kubectl("create", "--dry-run=server", "-o", "json", "-f", "-", stdin=kite))["spec"]
            == {"meters": 30}
        )

    eventually("the default is set", defaulted, seconds=60)


def it_has_nothing_to_patch() -> None:
    equal(json.loads(apply("example.test/v1", "Kite", "short", spec={"meters": 5}))["spec"], {"meters": 5})
    c.kubectl("label", "-n", NAMESPACE, "kites.v1.example.test/short", "color=red")


def it_rejects() -> None:
    contains(
        apply("example.test/v1", "Kite", "long", check=False, spec={"meters": 500})[1],
        "expected 1 <= 500 <= 100: spec.meters",
    )


def it_converts() -> None:
    equal(c.kubectl_json("get", "-n", NAMESPACE, "kites.v2.example.test/short")["spec"], {"centimeters": 500})
    apply("example.test/v2", "Kite", "other", spec={"centimeters": 700})
    equal(c.kubectl_json("get", "-n", NAMESPACE, "kites.v1.example.test/other")["spec"], {"meters": 7})


apart(server)
c = Cluster("--members", "1", "--hollow-nodes", "0")
main([it_registers_itself, it_sets_defaults, it_has_nothing_to_patch, it_rejects, it_converts])
