#!/usr/bin/env python3
"""cert-manager, installed by its chart: its controllers, webhook and injector, with the rights that the chart gives them, issue certificates."""
import base64
import json
import pathlib

from conformance.operators.cert_manager_parts import NAMESPACE, helm, install, prepare, start
from conformance.operators.programs import apart
from harness import Cluster, contains, equal, eventually, main, run, scratch


def apply(*things):
    c.kubectl("apply", "-f", "-", stdin=json.dumps({"apiVersion": "v1", "kind": "List", "items": things}))


def issuer(name, **spec):
    return {"apiVersion": "cert-manager.io/v1", "kind": "Issuer", "metadata": {"name": name, "namespace": "default"}, "spec": spec}


def certificate(name, by, **spec):
    return {"apiVersion": "cert-manager.io/v1", "kind": "Certificate", "metadata": {"name": name, "namespace": "default"},
            "spec": {"secretName": name, "dnsNames": [f"{name}.example.com"], "issuerRef": {"name": by}, **spec}}


def issued(name):
    """The files that its secret has."""
    c.kubectl("wait", f"certificate/{name}", "--for=condition=Ready", "--timeout=60s", timeout=90)
    directory = pathlib.Path(scratch())
    for key, value in c.kubectl_json("get", "secret", name)["data"].items():
        (directory / f"{name}-{key}").write_bytes(base64.b64decode(value))
    return directory / f"{name}-tls.crt", directory / f"{name}-ca.crt"


def its_chart_is_installed():
    install(c)
    equal(c.kubectl("get", "deployments", "-n", NAMESPACE, "-o", "jsonpath={.items[*].status.readyReplicas}"), "1 1 1")


def its_programs_run_with_the_charts_rights():
    running.extend(start(c))


def its_webhook_refuses_what_makes_no_sense():
    wrong = certificate("wrong", "nobody", duration="1s")
    code, out = eventually("it is asked", lambda: (r := c.kubectl("create", "-f", "-", stdin=json.dumps(wrong), check=False)) and "denied" in r[1] and r)
    equal(code, 1)
    contains(out, 'admission webhook "webhook.cert-manager.io" denied the request: spec.duration: Invalid value')


def a_self_signed_certificate_is_issued():
    apply(issuer("self", selfSigned={}), certificate("authority", "self", isCA=True, commonName="authority"))
    crt, _ = issued("authority")
    contains(run("openssl", "x509", "-in", crt, "-noout", "-text"), "CA:TRUE")
    run("openssl", "verify", "-CAfile", crt, crt)


def an_authority_issues_others():
    apply(issuer("house", ca={"secretName": "authority"}), certificate("door", "house"))
    crt, ca = issued("door")
    run("openssl", "verify", "-CAfile", ca, "-verify_hostname", "door.example.com", crt)
    request = c.kubectl_json("get", "certificaterequests", "-o", "json")["items"][-1]
    equal(request["spec"]["username"], f"system:serviceaccount:{NAMESPACE}:cert-manager", "the webhook says who asked")


def a_lost_secret_comes_again():
    before = c.kubectl("get", "secret", "door", "-o", "jsonpath={.metadata.uid}")
    c.kubectl("delete", "secret", "door")
    eventually("it is issued anew", lambda: c.kubectl("get", "secret", "door", "-o", "jsonpath={.metadata.uid}") not in ("", before))
    issued("door")
    for one in running:
        one.said()


def its_chart_goes():
    helm(c, "uninstall", "cert-manager", "--wait")
    eventually("nothing is left", lambda: c.kubectl("get", "all", "-n", NAMESPACE, "-o", "name") == "")


running = []
apart(prepare)
c = Cluster("--members", "1", "--hollow-nodes", "1")
main([
    its_chart_is_installed,
    its_programs_run_with_the_charts_rights,
    its_webhook_refuses_what_makes_no_sense,
    a_self_signed_certificate_is_issued,
    an_authority_issues_others,
    a_lost_secret_comes_again,
    its_chart_goes,
])
