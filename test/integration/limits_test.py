#!/usr/bin/env python3
"""Limits count what a request builds, not what it sends (docs/limits.md)."""

import json
import pathlib
import re
import urllib.parse

from harness import COXSWAIN, contains, equal, eventually, main
from harness.api_servers import LoneApi

api = LoneApi("limits", COXSWAIN)
NS = "/api/v1/namespaces/default"
CRDS = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions"
ADMISSION = "/apis/admissionregistration.k8s.io/v1"
REVIEWS = "/apis/authorization.k8s.io/v1/selfsubjectaccessreviews"
YAML, APPLY = "application/yaml", "application/apply-patch+yaml"
PROTOBUF = "application/vnd.kubernetes.protobuf"
JSON_PATCH, MERGE, STRATEGIC = (f"application/{t}-patch+json" for t in ("json", "merge", "strategic-merge"))
ELEMENTS, BYTES, DEPTH = "limit of 250000 elements", "decoded bytes", "max depth of 512"
ANY = {"type": "object", "x-kubernetes-preserve-unknown-fields": True}


def compact(value):
    return json.dumps(value, separators=(",", ":"))


def send(method, path, body, kind="application/json"):
    body = body if isinstance(body, (str, bytes)) else compact(body)
    status, _, text = api.send(method, path, {"Content-Type": kind}, body)
    return status, text.decode()


def rejected(status, limit, *request):
    got, text = send(*request)
    equal((got, limit in text), (status, True), text[:300])


def field(number, content):
    size, length = len(content), b""
    while size > 127:
        size, length = size >> 7, length + bytes([size & 127 | 128])
    return bytes([number << 3 | 2]) + length + bytes([size]) + content


def definition(kind, spec, **version):
    schema = {"openAPIV3Schema": {"type": "object", "properties": {"spec": spec, "status": ANY}}}
    versions = [{"name": "v1", "served": True, "storage": True, "schema": schema, **version}]
    names = {"plural": kind.lower(), "kind": kind}
    spec = {"group": "a.test", "scope": "Cluster", "names": names, "versions": versions}
    return {"metadata": {"name": kind.lower() + ".a.test"}, "spec": spec}


def define(kind, spec, **version):
    """The path of a new custom resource."""
    api.expect(201, "POST", CRDS, definition(kind, spec, **version))
    path = "/apis/a.test/v1/" + kind.lower()
    eventually("the CRD is served", lambda: api.answers(path))
    return path


def custom(kind, spec, **metadata):
    return {"apiVersion": "a.test/v1", "kind": kind, "metadata": {"name": "a", **metadata}, "spec": spec}


def pod(**spec):
    return {"metadata": {"name": "p"}, "spec": {"containers": [{"name": "c", "image": "i"}], **spec}}


def chain(first, rounds, around):
    """YAML in which each line has `around` an alias of the line before."""
    return f"a0: &a0 {first}\n" + "".join(
        f"a{i + 1}: &a{i + 1} {around.replace('@', f'*a{i} ')}\n" for i in range(rounds)
    )


DEEP_ALIASES = chain("x", 200, "[" * 500 + "@" + "]" * 500)
LONG_ALIASES = chain("x" * 100_000, 1, "[" + ",".join("@" * 4000) + "]")


def yaml_is_bounded_in_depth_elements_and_bytes():
    for limit, text in (
        (DEPTH, DEEP_ALIASES),
        (BYTES, LONG_ALIASES),
        (ELEMENTS, chain("x", 9, "[" + ",".join("@" * 9) + "]")),
        (BYTES, chain("{k: " + "x" * 100_000 + "}", 400, "{<<: @}")),
        (BYTES, "".join(f"&a{i} [" for i in range(400)) + "x" * 100_000 + "]" * 400),
        (BYTES, f"%TAG !a! {'x' * 100_000}\n---\n[{'!a!b c,' * 4000}]"),
        ("%TAG directives", "".join(f"%TAG !a{i}! b\n" for i in range(100_000)) + "---\na"),
    ):
        rejected(400, limit, "POST", REVIEWS, text, YAML)


def text_in_a_response_is_not_parsed():
    for text in (DEEP_ALIASES, LONG_ALIASES):
        path = "/api/v1/nodes/" + urllib.parse.quote(text, safe="[]*&:,")
        equal(api.without_certificate().send("GET", path, {"Accept": YAML}, None)[0], 403)


def every_decoder_counts_what_it_builds():
    many = {"apiVersion": "v1", "kind": "Pod", **pod(containers=[{}] * 200_000)}
    rejected(413, BYTES, "POST", NS + "/pods", many)
    rejected(413, BYTES, "POST", NS + "/pods", many, YAML)
    rejected(413, BYTES, "POST", NS + "/pods", b"k8s\0" + field(2, field(2, field(2, b"") * 200_000)), PROTOBUF)
    rejected(413, "limit of 500000 elements", "POST", NS + "/pods", pod(containers=[{"args": [""] * 900_000}]))
    api.expect(201, "POST", NS + "/pods", pod())
    rejected(413, BYTES, "PATCH", NS + "/pods/p", many, MERGE)
    tolerations = {"apiVersion": "v1", "kind": "Pod", **pod(hostAliases=[], volumes=[], tolerations=[{}] * 400_000)}
    rejected(413, BYTES, "PATCH", NS + "/pods/p?fieldManager=a", tolerations, APPLY)


def patches_are_bounded_in_depth_elements_and_bytes():
    def patch(first, *round_, rounds=400):
        operations = [{"op": "add", "path": "/a", "value": first}, *round_ * rounds]
        return "PATCH", NS + "/pods/p", operations, JSON_PATCH

    nested = {"op": "add", "path": "/b", "value": json.loads("[" * 300 + "]" * 300)}
    inward = {"op": "move", "from": "/a", "path": "/b" + "/0" * 300}
    rejected(400, DEPTH, *patch(0, nested, inward, {"op": "move", "from": "/b", "path": "/a"}, rounds=100))
    rejected(413, BYTES, *patch("x" * 100_000, {"op": "copy", "from": "/a", "path": "/b"}))
    rejected(413, "limit of 500000 elements", *patch([0] * 2000, {"op": "copy", "from": "/a", "path": "/b"}))
    again = [{"name": "c", "env": [{"name": f"e{i}"}]} for i in range(5000)]
    rejected(413, "exceeded the limit", "PATCH", NS + "/pods/p", {"spec": {"containers": again}}, STRATEGIC)


def defaults_are_bounded():
    spec = {"type": "object"}
    for _ in range(12):
        spec = {"type": "object", "properties": {"a": {"type": "array", "default": [{}] * 10, "items": spec}}}
    rejected(413, "exceeded the limit", "POST", define("Nested", spec) + "?dryRun=All", custom("Nested", {}))


def indentation_is_bounded():
    path, wide, lines = define("Deep", ANY), [0] * 100_000, "a\n" * 100_000
    for _ in range(400):
        wide, lines = {"a": wide}, {"a": lines}
    rejected(413, BYTES, "POST", path, custom("Deep", wide))
    api.expect(201, "POST", path, custom("Deep", lines))
    equal(len(api.send("GET", path + "/a", {"Accept": YAML}, None)[2]) < 1_000_000, True)


def error_lists_are_bounded():
    selector = {"requirements": [{}] * 50_000}
    review = {"spec": {"resourceAttributes": {"verb": "list", "resource": "pods", "labelSelector": selector}}}
    rejected(422, "and at least 801 more", "POST", REVIEWS, review)
    rule = {"type": "integer", "x-kubernetes-validations": [{"rule": "self > 0"}]}
    path = define(
        "Ruled",
        {
            "type": "object",
            "additionalProperties": {"type": "array", "items": rule, "maxItems": 5000},
            "maxProperties": 1,
        },
    )
    status, text = send("POST", path, custom("Ruled", {"k" * 1_000_000: [0] * 5000}))
    equal((status, len(text) < 1_000_000), (422, True))


def errors_that_quote_a_long_value_stop_early():
    """Each character or element is an error that quotes all of them."""
    more = "too many validation errors"
    rejected(422, more, "POST", NS + "/configmaps?fieldManager=" + "%01" * 8000, {"metadata": {"name": "a"}})
    for spec in (
        {"scopes": ["Unknown"] * 200_000},
        {"scopeSelector": {"matchExpressions": [{"scopeName": "BestEffort"}] * 20_000}},
    ):
        hard = {f"hugepages-{i}Mi": "1" for i in range(10_000)}
        rejected(422, more, "POST", NS + "/resourcequotas", {"metadata": {"name": "a"}, "spec": {"hard": hard, **spec}})
    owned = {"metadata": {"name": "a", "ownerReferences": [{"controller": True}] * 40_000}}
    rejected(422, more, "POST", NS + "/configmaps", owned)
    hook = {"name": "a.b.test", "clientConfig": {"service": {"namespace": "a", "name": "a", "path": "/" * 30_000}}}
    hooks = {"metadata": {"name": "a"}, "webhooks": [hook]}
    rejected(422, more, "POST", ADMISSION + "/validatingwebhookconfigurations", hooks)
    keyed = {"type": "array", "items": ANY, "x-kubernetes-list-type": "map"}
    rejected(422, more, "POST", CRDS, definition("Keyed", {**keyed, "x-kubernetes-list-map-keys": ["a"] * 200_000}))


def two_long_lists_are_not_multiplied():
    addresses = [{"ip": f"10.0.{i >> 8}.{i & 255}"} for i in range(15_000)]
    subset = {"addresses": addresses, "ports": [{"name": f"p{i}", "port": i} for i in range(1, 15_001)]}
    api.expect(201, "POST", NS + "/endpoints", {"metadata": {"name": "a"}, "subsets": [subset]})
    table = api.expect(200, "GET", NS + "/endpoints/a", Accept="application/json;as=Table;g=meta.k8s.io;v=v1")
    equal(table["rows"][0]["cells"][1], "10.0.0.0:1,10.0.0.0:2,10.0.0.0:3 + 224999997 more...")
    limits = [{"type": "Container", "default": {f"a.test/r{i}": "1" for i in range(5000)}}]
    api.expect(201, "POST", NS + "/limitranges", {"metadata": {"name": "a"}, "spec": {"limits": limits}})
    many = pod(containers=[{"name": f"c{i}", "image": "i"} for i in range(1000)])
    rejected(403, "have 10000 entries, and at most 20 can", "POST", NS + "/pods?dryRun=All", many)
    api.expect(200, "DELETE", NS + "/limitranges/a")


def the_path_of_a_schema_is_bounded():
    status, text = send("POST", CRDS, definition("Long", {"type": "object", "properties": {"a" * 1_000_000: {}}}))
    equal((status, max(len(cause["field"]) for cause in json.loads(text)["details"]["causes"]) < 3000), (422, True))


def cel_compile_errors_are_bounded():
    rule = {"operations": ["CREATE"], "apiGroups": [""], "apiVersions": ["v1"], "resources": ["pods"]}
    spec = {"matchConstraints": {"resourceRules": [rule]}, "validations": [{"expression": f"[{'a,' * 3000}]"}]}
    policy = {"metadata": {"name": "a"}, "spec": spec}
    rejected(422, "more errors were truncated", "POST", ADMISSION + "/validatingadmissionpolicies", policy)
    spec |= {
        "validations": [{"expression": "true"}],
        "variables": [{"name": f"a{i}", "expression": "1"} for i in range(501)],
    }
    rejected(422, "must have at most 500 items", "POST", ADMISSION + "/validatingadmissionpolicies", policy)


def cel_types_are_bounded():
    expression = "[1]" + ".map(a, {a: a})" * 20 + " + 'x'"
    policy = {"metadata": {"name": "a"}, "spec": {"validations": [{"expression": expression}]}}
    status, text = send("POST", ADMISSION + "/validatingadmissionpolicies", policy)
    equal((status, len(text) < 10_000), (422, True))


def with_policy(name, check, **spec):
    """Calls `check` with the request that the policy applies to, until it passes."""
    rule = {"operations": ["CREATE"], "apiGroups": [""], "apiVersions": ["v1"], "resources": ["configmaps"]}
    match = {"resourceRules": [rule], "objectSelector": {"matchLabels": {"policy": name}}}
    path = ADMISSION + ("/mutating" if "mutations" in spec else "/validating")
    api.expect(
        201,
        "POST",
        path + "admissionpolicies",
        {"metadata": {"name": name}, "spec": {"matchConstraints": match, **spec}},
    )
    binding = {"policyName": name, "validationActions": ["Deny"]}
    api.expect(201, "POST", path + "admissionpolicybindings", {"metadata": {"name": name}, "spec": binding})
    body = {"metadata": {"name": "c", "labels": {"policy": name}}, "data": {"a": "x" * 9000}}
    check(*send("POST", NS + "/configmaps?dryRun=All", body))


def denies(why):
    return lambda status, text: equal((status, why in text), (422, True), text[-300:])


def cel_values_are_bounded():
    doubled = "[dyn(1)]" + ".map(x, dyn([x, x]))" * 60
    for name, why, expression in (
        ("pattern", "of CPU time", "'a'.matches(object.data.a.replace('x', '(a{1000}){1000}'))"),
        ("deep", DEPTH, "[dyn(1)]" + f".map(x, dyn({'[' * 20}x{']' * 20}))" * 30 + " != []"),
        ("replaced", BYTES, "object.data.a.replace('', object.data.a) != ''"),
    ):
        with_policy(name, denies(why), validations=[{"expression": expression}])
    patch = {"expression": f"[JSONPatch{{op: 'add', path: '/a', value: {doubled}}}]"}
    mutations = [{"patchType": "JSONPatch", "jsonPatch": patch}]
    with_policy("printed", denies(ELEMENTS), mutations=mutations, reinvocationPolicy="Never")


def a_slow_policy_is_evaluated_on_another_thread() -> None:
    """It compares 8 million lists, for which upstream charges nothing."""
    doubled = "[dyn(1)]" + ".map(x, dyn([x, x]))" * 22
    with_policy(
        "slow", lambda status, text: equal(status, 201, text), validations=[{"expression": f"{doubled} == {doubled}"}]
    )
    threads = pathlib.Path(f"/proc/{api.process.pid}/task").glob("*/comm")
    contains([thread.read_text() for thread in threads], "api-cel\n")


def policies_and_match_conditions_have_a_total_cost():
    def checks(count):
        return [{"name": f"c{i}", "expression": "authorizer.path('/').check('get').allowed()"} for i in range(count)]

    def allows(status, text):
        equal(status, 201, text)

    exhausted = denies("running out of cost budget")
    with_policy("validations-28", allows, validations=checks(28))
    with_policy("validations-29", exhausted, validations=checks(29))
    every = " && ".join(f"variables.c{i}" for i in range(29))
    with_policy("variables", exhausted, variables=checks(29), validations=[{"expression": every}])
    with_policy("unread", allows, variables=checks(29), validations=[{"expression": "variables.c28"}])
    with_policy("conditions-7", allows, matchConditions=checks(7), validations=[{"expression": "true"}])
    with_policy("conditions-8", exhausted, matchConditions=checks(8), validations=[{"expression": "true"}])


def what_is_stored_has_a_bounded_decoded_size():
    def terms(count):
        required = {"nodeSelectorTerms": [{}] * count}
        return pod(affinity={"nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": required}})

    template = {"metadata": {"name": "t"}, "template": terms(30_000)}
    rejected(413, "24 times its size", "POST", NS + "/podtemplates", template)
    padded = terms(40_000)
    padded["metadata"]["annotations"] = {"a": "x" * 250_000}
    rejected(413, "24 times its size plus 2097152", "POST", NS + "/pods", padded)
    env = [{"name": f"VARIABLE_{i}", "value": str(i)} for i in range(5000)]
    equal(
        send(
            "POST",
            NS + "/pods?dryRun=All",
            {**pod(containers=[{"name": "c", "image": "i", "env": env}]), "metadata": {"name": "q"}},
        )[0],
        201,
    )


def a_map_that_cannot_be_stored_is_rejected_while_it_is_parsed():
    """The namespace does not exist, so a body that reaches admission gets a 404."""
    keys = {f"k{i}": "" for i in range(120_000)}
    maps, things = (path.replace("/default/", "/absent/") for path in (NS + "/configmaps", define("Wide", ANY)))
    rejected(413, BYTES, "POST", maps, {"data": keys})
    rejected(413, BYTES, "POST", things, {"spec": keys})
    entries = b"".join(field(2, field(1, key.encode())) for key in keys)
    rejected(413, BYTES, "POST", maps, b"k8s\0" + field(2, entries), PROTOBUF)
    # managedFields repeats neither the keys in an atomic list nor its own.
    things = things.replace("/absent/", "/default/") + "?dryRun=All"
    for spec in {"list": [{"id": 1, "port": 2, "on": 3}] * 40_000}, {str(i): {"a": 1, "b": 2} for i in range(18_000)}:
        body = {"apiVersion": "/".join(things.split("/")[2:4]), "kind": "Wide", "metadata": {"name": "a"}, "spec": spec}
        for _ in range(2):
            status, body = send("POST", things, body)
            equal(status, 201, body[:300])


def an_object_stored_above_the_limits_can_be_read_and_deleted():
    path = define("Old", ANY)
    stored = custom(
        "Old",
        {"a": [0] * 260_000},
        uid="u",
        finalizers=["a.test/a", "a.test/b"],
        generation=1,
        creationTimestamp="2025-01-01T00:00:00Z",
    )
    api.store.etcdctl("put", "/registry/a.test/old/a", stdin=compact(stored))
    equal(len(api.expect(200, "GET", path + "/a")["spec"]["a"]), 260_000)
    rejected(413, ELEMENTS, "PATCH", path + "/a", {"spec": {"b": 1}}, MERGE)
    deleting = api.expect(200, "DELETE", path + "/a")
    deleting["metadata"]["finalizers"].pop()
    status, text = send("PUT", path + "/a", deleting)
    equal(status, 200, text[:300])
    equal(send("PATCH", path + "/a", [{"op": "remove", "path": "/metadata/finalizers"}], JSON_PATCH)[0], 200)
    api.expect(404, "GET", path + "/a")


def an_object_at_the_limit_cannot_grow_through_its_status():
    path = define("Full", ANY, subresources={"status": {}})
    stored = custom("Full", {"a": [0] * 250_000}, uid="u", generation=1, creationTimestamp="2025-01-01T00:00:00Z")
    api.store.etcdctl("put", "/registry/a.test/full/a", stdin=compact(stored))
    equal(send("PATCH", path + "/a/status", {"status": {"phase": "Ready"}}, MERGE)[0], 200)
    rejected(413, ELEMENTS, "PATCH", path + "/a/status", {"status": {"b": [0] * 10_000}}, MERGE)
    api.expect(200, "DELETE", path + "/a")


def variables_beyond_the_limit_can_be_kept_but_not_changed():
    path = "/apis/admissionregistration.k8s.io/v1/validatingadmissionpolicies/old"
    variables = [{"name": f"v{i}", "expression": "1"} for i in range(501)]
    policy = {"apiVersion": "admissionregistration.k8s.io/v1", "kind": "ValidatingAdmissionPolicy"}
    policy |= {"metadata": {"name": "old", "uid": "u"}, "spec": {"variables": variables}}
    api.store.etcdctl("put", "/registry/validatingadmissionpolicies/old", stdin=compact(policy))
    api.expect(200, "PATCH", path, {"metadata": {"labels": {"a": "b"}}})
    variables[0]["expression"] = "("
    api.expect(422, "PATCH", path, {"spec": {"variables": variables}})
    api.expect(200, "DELETE", path)


def comparing_a_deep_value_does_not_copy_it():
    path, spec = define("Compared", ANY), "x" * 1_000_000
    for _ in range(400):
        spec = {"a": spec}
    api.expect(201, "POST", path, custom("Compared", spec | {"b": 1}))
    equal(api.expect(200, "PATCH", path + "/a", {"spec": {"b": 2}})["metadata"]["generation"], 2)
    none_of_this_took_much_memory()


def none_of_this_took_much_memory():
    status = pathlib.Path(f"/proc/{api.process.pid}/status").read_text()
    peak = int(re.search(r"VmHWM:\s+(\d+)", status)[1]) >> 10
    equal(peak < 256, True, f"a peak of {peak} MiB")


main(
    [
        yaml_is_bounded_in_depth_elements_and_bytes,
        text_in_a_response_is_not_parsed,
        every_decoder_counts_what_it_builds,
        patches_are_bounded_in_depth_elements_and_bytes,
        defaults_are_bounded,
        indentation_is_bounded,
        error_lists_are_bounded,
        errors_that_quote_a_long_value_stop_early,
        two_long_lists_are_not_multiplied,
        the_path_of_a_schema_is_bounded,
        cel_compile_errors_are_bounded,
        cel_types_are_bounded,
        cel_values_are_bounded,
        a_slow_policy_is_evaluated_on_another_thread,
        policies_and_match_conditions_have_a_total_cost,
        what_is_stored_has_a_bounded_decoded_size,
        a_map_that_cannot_be_stored_is_rejected_while_it_is_parsed,
        an_object_stored_above_the_limits_can_be_read_and_deleted,
        an_object_at_the_limit_cannot_grow_through_its_status,
        variables_beyond_the_limit_can_be_kept_but_not_changed,
        comparing_a_deep_value_does_not_copy_it,
        none_of_this_took_much_memory,
    ]
)
