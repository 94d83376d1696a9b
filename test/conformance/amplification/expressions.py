"""Trials of texts that the server interprets: each CEL function on strings gets each form of text, grown."""

import functools
import itertools
import json
import re
from collections.abc import Callable, Iterator

from conformance.amplification.plane import Plane, Trial
from harness import SOURCE, equal, eventually

COUNT, COPIES = 400, 8
NAMESPACE = "/namespaces/default"
ADMISSION = "/apis/admissionregistration.k8s.io/v1"
# The elements of regular expressions, numbers, durations and URLs, and the ways to make more of one.
ATOMS = ("a", "9", "9h", "é", "%41", ".", "[a-z]", "[^a]", r"\w", r"\pL", "(?i:k)", "(a|b)")
GROWTHS: dict[str, Callable[[str, int], str]] = {
    "repeated": lambda atom, n: atom * n,
    "counted": lambda atom, n: f"{atom}{{{n}}}",
    "optional": lambda atom, n: f"{atom}{{0,{n}}}",
    "nested": lambda atom, n: "(" * (n // 4) + atom + ")*" * (n // 4),
}
# No two texts are equal, so that no cache hides their cost.
SERIALS = itertools.count()


def calls() -> list[str]:
    """Each function of the source's tables that takes only strings, with TEXT as its last argument."""
    source = "".join(file.read_text() for file in sorted(SOURCE.glob("api/schema/cel/functions_*.cc")))
    out = []
    for receiver, name, parameters in re.findall(r'\{"(\(string\)\.)?([a-zA-Z.]+)\(((?:string(?:, )?)*)\):', source):
        arguments = ["SUBJECT"] * (bool(receiver) + parameters.count("string"))
        if arguments and not name.startswith("jsonpatch."):  # only mutations have that library
            arguments[-1] = "TEXT"
            out.append(f"{arguments.pop(0) + '.' if receiver else ''}{name}({', '.join(arguments)})")
    equal(len(out) > 30, True, f"the functions: {out}")
    return out


def post(plane: Plane, collection: str, body: object) -> int:
    status = plane.post(collection + "?dryRun=All", body)
    equal(status in (201, 422), True, f"{collection}: {status}")
    return len(json.dumps(body))


def in_selectors(plane: Plane, texts: Callable[[], list[str]]) -> int:
    """As literals, which validation may interpret."""
    size = 0
    for call in calls():
        terms = (call.replace("SUBJECT", "device.driver").replace("TEXT", f"r'{text}'") for text in texts())
        selectors = [{"cel": {"expression": f"[{term}].size() > 0"}} for term in terms]
        request = {"name": "r", "exactly": {"deviceClassName": "c", "selectors": selectors}}
        claim = {"metadata": {"name": "c"}, "spec": {"devices": {"requests": [request]}}}
        size += post(plane, f"/apis/resource.k8s.io/v1{NAMESPACE}/resourceclaims", claim)
    return size


def in_objects(plane: Plane, texts: Callable[[], list[str]]) -> int:
    """As values that a policy passes to the functions."""
    return sum(post(plane, f"/api/v1{NAMESPACE}/configmaps", config_map(i, texts())) for i in range(len(calls())))


def in_schemas(plane: Plane, texts: Callable[[], list[str]]) -> int:
    fields = {f"f{i}": {"type": "string", "pattern": text} for i, text in enumerate(texts())}
    schema = {"openAPIV3Schema": {"type": "object", "properties": fields}}
    versions = [{"name": "v1", "served": True, "storage": True, "schema": schema}]
    spec = {"group": "a.test", "scope": "Cluster", "names": {"plural": "as", "kind": "A"}, "versions": versions}
    crd = {"metadata": {"name": "as.a.test"}, "spec": spec}
    return post(plane, "/apis/apiextensions.k8s.io/v1/customresourcedefinitions", crd)


def config_map(function: int, texts: list[str]) -> object:
    metadata = {"name": f"f{function}", "labels": {"expressions": ""}}
    return {"metadata": metadata, "data": {f"k{i}": text for i, text in enumerate(texts)}}


def add_policy(plane: Plane) -> None:
    """It calls the function that a ConfigMap's name selects, and rejects the name f-1."""
    terms = (call.replace("SUBJECT", "'a'").replace("TEXT", "object.data[k]") for call in calls())
    checks = ["false", *(f"object.data.all(k, [{term}].size() > 0)" for term in terms)]
    rule = {"operations": ["CREATE"], "apiGroups": [""], "apiVersions": ["v1"], "resources": ["configmaps"]}
    spec = {
        "matchConstraints": {"resourceRules": [rule], "objectSelector": {"matchLabels": {"expressions": ""}}},
        "validations": [{"expression": f"object.metadata.name != 'f{i}' || {c}"} for i, c in enumerate(checks, -1)],
    }
    plane.create(ADMISSION + "/validatingadmissionpolicies", "expressions", spec=spec)
    binding = {"policyName": "expressions", "validationActions": ["Deny"]}
    plane.create(ADMISSION + "/validatingadmissionpolicybindings", "expressions", spec=binding)
    path = f"/api/v1{NAMESPACE}/configmaps?dryRun=All"
    eventually("the policy is in force", lambda: plane.post(path, config_map(-1, [])) == 422)


def run(
    plane: Plane, place: Callable[[Plane, Callable[[], list[str]]], int], atom: str, growth: str, share: float
) -> int:
    grown = GROWTHS[growth](atom, max(1, int(share * COUNT)))
    return place(plane, lambda: [f"{grown}{next(SERIALS)}" for _ in range(COPIES)])


def trials(plane: Plane) -> Iterator[tuple[str, Trial]]:
    add_policy(plane)
    for place, atom, growth in itertools.product((in_selectors, in_objects, in_schemas), ATOMS, GROWTHS):
        yield f"expressions {place.__name__} {atom} {growth}", functools.partial(run, plane, place, atom, growth)
