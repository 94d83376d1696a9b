#!/usr/bin/env python3
"""Compares CEL with kube-apiserver's: results, costs, and what each environment compiles."""

import argparse
import bisect
import functools
import json
import pathlib
import re
import sys

from conformance import cel_corpus
from harness import COXSWAIN, upstream
from harness.api_servers import LoneApi

# Columns: a key of PROBES, an expression, and kube-apiserver's answer.
RECORDED = pathlib.Path(__file__).resolve().parents[1] / "data/cel_answers.tsv"
# The rules of the corpus that Coxswain is known to answer differently.
KNOWN = {
    r"\}\[(dyn\(b''\)|null)\]": "a constant map key of an unsupported type compiles",
    r"exists\(y, \.y ==": "a name with a leading dot may be a loop variable",
    r"\[.*optional\.of\(dyn\(1\)\)": "the elements of a list may differ in a type parameter that is dyn",
    r'"%e".*NaN': "%e does not pad NaN",
    r'quantity\("9{37}.*(Integer|compareTo)': "quantities are capped at 2^63-1",
}
ADMISSION = "admissionregistration.k8s.io/v1/"
PODS = {"operations": ["CREATE"], "apiGroups": [""], "apiVersions": ["v1"], "resources": ["pods"]}
TEXT = {"type": "string", "maxLength": 50}
INTEGER = {"type": "integer"}
ITEM = {"type": "object", "properties": {"name": TEXT, "port": INTEGER}}
# The schema and the value of each field of `self`.
FIELDS = {
    "n": (INTEGER, 3),
    "s": (TEXT, "the quick brown fox jumps over it"),
    "ip": (TEXT, "192.168.10.1"),
    "enum": ({"type": "string", "enum": ["TCP", "SCTP"]}, "TCP"),
    "time": ({"type": "string", "format": "date-time"}, "2026-01-01T00:00:00Z"),
    "ints": ({"type": "array", "maxItems": 20, "items": INTEGER}, list(range(10))),
    "words": ({"type": "array", "maxItems": 20, "items": TEXT}, ["one", "two", "three"]),
    "map": ({"type": "object", "maxProperties": 20, "additionalProperties": TEXT}, {"a": "b", "c": "d"}),
    "item": (ITEM, {"name": "http", "port": 80}),
    "items": ({"type": "array", "maxItems": 20, "items": ITEM}, [{"name": "a"}, {"name": "b", "port": 1}]),
}


def errors(api, resource, body):
    """The message with which a dry run is rejected, or ""."""
    body = {"metadata": {"name": "probes.example.com"}, **body}
    answer = api.ask({"method": "POST", "path": f"/apis/{resource}?dryRun=All", "body": body})
    assert answer["status"] in (201, 422), (body, answer)
    return answer["body"].get("message", "")


def schema_errors(api, schema):
    root = {"openAPIV3Schema": {"type": "object", "properties": {"spec": schema}}}
    spec = {"group": "example.com", "scope": "Cluster", "names": {"plural": "probes", "kind": "Probe"}}
    spec["versions"] = [{"name": "v1", "served": True, "storage": True, "schema": root}]
    return errors(api, "apiextensions.k8s.io/v1/customresourcedefinitions", {"spec": spec})


def with_rule(rule, padding=0):
    """A schema whose default the server checks against the rule. `self.pad` has `padding` characters."""
    fields = {**FIELDS, "pad": ({"type": "string", "enum": ["x" * padding]}, "x" * padding)}
    fields = {name: field for name, field in fields.items() if "self." + name in rule.replace("?", "")}
    return {
        "type": "object",
        "properties": {name: schema for name, (schema, _) in fields.items()},
        "default": {name: value for name, (_, value) in fields.items()},
        "x-kubernetes-validations": [{"rule": rule, "message": "is false"}],
    }


def result(api, rule):
    schema = with_rule(rule)
    message = schema_errors(api, schema)
    # An invalid default hides the errors of the rule itself.
    del schema["default"]
    if message and (own := schema_errors(api, schema)):
        if "exceeds budget" not in own:
            return "rejected"
        if own == message:
            return "too expensive"
    return "true" if not message else "false" if re.search(r"(?<!rule): is false$", message) else "error"


def padded(expression):
    return f"self.pad.contains(self.pad) && type({expression}) != type"


@functools.cache
def padded_estimate(api, expression):
    """Just above the limit of 10 million, the error message has the estimate to seven digits."""
    items = with_rule(padded(expression), 3170)
    del items["default"]
    message = schema_errors(api, {"type": "array", "maxItems": 100, "items": items})
    factor = re.search(r"rule cost exceeds budget by factor of (more than |[\d.]+)", message)
    assert factor, message
    return float("inf") if factor[1] == "more than " else round(float(factor[1]) * 100_000)


@functools.cache
def headroom(api, expression):
    """How much more a padded rule could cost before it is cancelled."""

    def is_cancelled(extra):
        rule = f"lists.range({extra}).size() >= 0 && {padded(expression)}"
        return "cost limit exceeded" in schema_errors(api, with_rule(rule, 9985))

    return bisect.bisect(range(2047), False, key=is_cancelled)


def cost(api, expression):
    """The estimated and the actual cost, as a difference from those of `self.n`, which are both 2."""
    estimate = 2 + padded_estimate(api, expression) - padded_estimate(api, "self.n")
    return f"{estimate} {2 + headroom(api, 'self.n') - headroom(api, expression)}"


def compiles(resource, body):
    """A probe that puts the expression in the place of "$"."""

    def probe(api, expression):
        filled = json.loads(json.dumps(body).replace('"$"', json.dumps(expression)))
        return "rejected" if errors(api, resource, filled) else "accepted"

    return probe


def policy(kind, **spec):
    spec |= {"matchConstraints": {"resourceRules": [PODS]}, "variables": [{"name": "one", "expression": "1"}]}
    return compiles(f"{ADMISSION}{kind}admissionpolicies", {"spec": spec})


WEBHOOK = {
    "name": "a.example.com",
    "sideEffects": "None",
    "admissionReviewVersions": ["v1"],
    "clientConfig": {"service": {"namespace": "default", "name": "none"}},
    "matchConditions": [{"name": "a", "expression": "$"}],
}
PATCH = {"patchType": "JSONPatch", "jsonPatch": {"expression": "$"}}
PROBES = {
    "rule": result,
    "cost": cost,
    "validation": policy("validating", validations=[{"expression": "$"}]),
    "message": policy("validating", validations=[{"expression": "true", "messageExpression": "$"}]),
    "audit": policy("validating", auditAnnotations=[{"key": "a", "valueExpression": "$"}]),
    "patch": policy("mutating", reinvocationPolicy="Never", mutations=[PATCH]),
    "condition": compiles(ADMISSION + "validatingwebhookconfigurations", {"webhooks": [WEBHOOK]}),
    "device": compiles("resource.k8s.io/v1/deviceclasses", {"spec": {"selectors": [{"cel": {"expression": "$"}}]}}),
}


def recorded():
    return [line.split("\t") for line in RECORDED.read_text().splitlines()]


def agrees(probe, expected, got):
    """Coxswain's actual cost may be lower, because that rejects nothing that upstream accepts."""
    if probe != "cost":
        return expected == got
    (estimate, actual), (our_estimate, our_actual) = expected.split(), got.split()
    return estimate == our_estimate and int(our_actual) <= int(actual)


def differences(api, rows):
    """Describes each row that `api` answers differently. A fourth column is Coxswain's known, different answer."""
    return [
        f"{probe}: {expression}: expected {answers[-1]}, got {got}"
        for probe, expression, *answers in rows
        if not agrees(probe, answers[-1], got := PROBES[probe](api, expression))
    ]


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--record", action="store_true", help=f"update kube-apiserver's answers in {RECORDED.name}")
    options = parser.parse_args()
    theirs = LoneApi("upstream", upstream.program("kube-apiserver"))
    rows = [[probe, text, PROBES[probe](theirs, text), *answers[1:]] for probe, text, *answers in recorded()]
    if options.record:
        RECORDED.write_text("".join("\t".join(row) + "\n" for row in rows))
    for rule in cel_corpus.rules():
        if reason := next((why for pattern, why in KNOWN.items() if re.search(pattern, rule)), None):
            print("not compared:", reason)
        else:
            rows.append(["rule", rule, result(theirs, rule)])
    found = differences(LoneApi("ours", COXSWAIN), rows)
    print(*found, f"{len(rows)} expressions: {len(found)} differ", sep="\n")
    sys.exit(bool(found))


if __name__ == "__main__":
    main()
