#!/usr/bin/env python3
"""Seeded properties of stored objects. With KUBE_APISERVER, the first tests confirm them against upstream."""

import json
import os
import random
import time
from collections.abc import Callable
from typing import Any

from conformance.raw_json import shuffled
from harness import contains, equal, eventually, https_server, main
from harness.configured_api import NS, ConfiguredApi

Json = dict[str, Any]
IS_UPSTREAM = "KUBE_APISERVER" in os.environ
api = ConfiguredApi("invariants")
dice = random.Random(os.environ.get("COXSWAIN_SEED", "1"))
CRDS = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions"
ADMISSION = "/apis/admissionregistration.k8s.io/v1"
APPS = "/apis/apps/v1/namespaces/default"
ANY, TEXT = {"type": "object", "x-kubernetes-preserve-unknown-fields": True}, {"type": "string"}
APPLY, JSON_PATCH = {"Content_Type": "application/apply-patch+yaml"}, {"Content_Type": "application/json-patch+json"}


def fields(**properties: Json) -> Json:
    return {"type": "object", "properties": properties}


class Kind:
    """A new cluster-scoped custom resource."""

    def __init__(self, name: str, spec: Json = ANY) -> None:
        self.name, self.path, self.crd = name, f"/apis/a.test/v1/{name}", f"{CRDS}/{name}.a.test"
        names = {"plural": name, "kind": name.title()}
        crd = {"group": "a.test", "scope": "Cluster", "names": names, "versions": self.versions(spec)}
        api.expect(201, "POST", CRDS, {"metadata": {"name": name + ".a.test"}, "spec": crd})
        eventually("the CRD is served", lambda: api.answers(self.path))

    @staticmethod
    def versions(spec: Json) -> list[Json]:
        parts = {"status": {}, "scale": {"specReplicasPath": ".spec.n", "statusReplicasPath": ".status.n"}}
        schema = {"openAPIV3Schema": fields(spec=spec, status=ANY)}
        return [{"name": "v1", "served": True, "storage": True, "schema": schema, "subresources": parts}]

    def change(self, spec: Json) -> Json:
        changed = api.new_connection().expect(200, "PATCH", self.crd, {"spec": {"versions": self.versions(spec)}})
        time.sleep(1 if IS_UPSTREAM else 0)  # nothing tells when upstream uses it
        return changed

    def body(self, name: str, metadata: Json | None = None, **rest: Any) -> Json:
        return {
            "kind": self.name.title(),
            "apiVersion": "a.test/v1",
            "metadata": {"name": name, **(metadata or {})},
            **rest,
        }

    def create(self, name: str, metadata: Json | None = None, **rest: Any) -> str:
        api.expect(201, "POST", self.path, self.body(name, metadata, **rest))
        return f"{self.path}/{name}"


def random_map(depth: int = 2) -> Json:
    words = ["a", "B", "a&&b", "<c>", "\u00e9", "\u2028", "\\u0026", 'q"\n', "\U0001f600", "\uff5e", "\ufffd&"]
    values = [*words, 1, -2.5, True, *([random_map(depth - 1), [random_map(0)]] * 4 if depth else [])]
    return {key: dice.choice(values) for key in dice.sample(words, 4)}


def go_json(value: Any, sort_keys: bool = True) -> str:
    text = json.dumps(value, sort_keys=sort_keys, separators=(",", ":"), ensure_ascii=False)
    return text.translate({ord(mark): f"\\u{ord(mark):04x}" for mark in "<>&\u2028"})


def raw(path: str) -> str:
    return api.send("GET", path, {}, None)[2].decode()


def write_back_in_every_way(path: str) -> None:
    before = raw(path)
    stored = json.loads(before)
    for part, url in ("spec", path), ("status", path + "/status"):
        api.expect(200, "PUT", url, shuffled(stored, dice))
        api.expect(200, "PATCH", url, {part: shuffled(stored[part], dice)})
        api.expect(
            200, "PATCH", url, [{"op": "add", "path": "/" + part, "value": shuffled(stored[part], dice)}], **JSON_PATCH
        )
    equal(raw(path), before)


def equal_values_have_equal_bytes_and_make_no_revision() -> None:
    kind = Kind("equals")
    for i in range(10):
        spec, status = random_map(), random_map()
        path = kind.create(f"o{i}", spec=spec)
        api.expect(200, "PATCH", path + "/status", {"status": status})
        contains(raw(path), f'"spec":{go_json(spec)},"status":{go_json(status)}')
        write_back_in_every_way(path)
    changed = [kind.change(ANY | {"default": shuffled(spec, dice)})["metadata"] for _ in range(2)]
    equal(*changed)
    contains(raw(kind.crd), go_json(spec))


def raw_fields_keep_their_bytes() -> None:
    for i in range(10):
        path, data = f"{APPS}/controllerrevisions/r{i}", go_json(random_map(), sort_keys=i % 2 == 0)
        head = {"apiVersion": "apps/v1", "kind": "ControllerRevision", "metadata": {"name": f"r{i}"}}
        body = f'{json.dumps(head)[:-1]},"data":{data}}}'.encode()
        for method, url, status in ("POST", APPS + "/controllerrevisions", 201), ("PUT", path, 200):
            equal(api.send(method, url, {"Content-Type": "application/json"}, body)[0], status)
        api.expect(200, "PATCH", path, [{"op": "add", "path": "/revision", "value": 2}], **JSON_PATCH)
        if i % 2 == 0 or not IS_UPSTREAM:  # upstream would sort the keys, and then reject that change
            head["metadata"]["labels"] = {"a": "b"}
            api.expect(200, "PATCH", path + "?fieldManager=m", head, **APPLY)
        contains(raw(path), data)
        equal(data.encode() in api.send("GET", path, {"Accept": "application/vnd.kubernetes.protobuf"}, None)[2], True)


def an_equal_raw_field_keeps_its_revision_and_its_owner() -> None:
    classes, parameters = "/apis/resource.k8s.io/v1/deviceclasses", {"z": "x&y", "a": 1}
    body = {"apiVersion": "resource.k8s.io/v1", "kind": "DeviceClass"}
    body["spec"] = {"config": [{"opaque": {"driver": "a.b", "parameters": parameters}}]}
    for name, method, url, media in (
        ("applied", "PATCH", classes + "/applied", "apply-patch+yaml"),
        ("yaml", "POST", classes, "yaml"),
        *[("json", "POST", classes, "json")] * (not IS_UPSTREAM),  # upstream compares these bytes
    ):
        text = "---\n" * (media == "yaml") + json.dumps(body | {"metadata": {"name": name}})
        equal(api.send(method, url + "?fieldManager=m", {"Content-Type": "application/" + media}, text)[0], 201)
        before = raw(path := f"{classes}/{name}")
        equal(go_json(parameters) in before, media != "json", before)
        equal(api.send("PUT", path, {"Content-Type": "application/json"}, go_json(json.loads(before)))[0], 200)
        equal(raw(path), before)


def every_event_shows_what_a_get_would() -> None:
    def random_schema() -> Json:
        return fields(**{name: dice.choice([TEXT, TEXT | {"default": "d"}]) for name in dice.sample("abcdef", 4)})

    kind, paths, wanted = Kind("events", random_schema()), [], []
    for i in range(12):
        paths.append(kind.create(f"o{i}", {"labels": {"a": "b"}}, spec=dict.fromkeys(dice.sample("abcdef", 3), "v")))
        if i % 3 == 1:
            kind.change(random_schema())
    since = api.expect(200, "GET", kind.path)["metadata"]["resourceVersion"]
    for path in paths:
        event, method, labels = dice.choice(
            [("DELETED", "DELETE", None), ("DELETED", "PATCH", None), ("MODIFIED", "PATCH", {"c": "d"})]
        )
        wanted.append((event, api.expect(200, "GET", path)["spec"]))
        api.expect(200, method, path, {"metadata": {"labels": labels}} if method == "PATCH" else None)
    lines = raw(f"{kind.path}?watch=1&labelSelector=a&timeoutSeconds=2&resourceVersion={since}").splitlines()
    equal([(event["type"], event["object"]["spec"]) for event in map(json.loads, lines)], wanted)


def nobody_owns_what_a_write_could_not_change() -> None:
    def managers(path: str) -> list[tuple[str, str, list[str]]]:
        entries = api.expect(200, "GET", path)["metadata"]["managedFields"]
        return sorted((one["manager"], one.get("subresource", ""), list(one["fieldsV1"])) for one in entries)

    kind = Kind("owners")
    for part, subresource in ("spec", ""), ("status", "status"):
        path = kind.create(part, spec={"n": 1})
        api.expect(200, "PATCH", path + "/status", {"status": {"n": 1}})
        api.expect(200, "PATCH", path, {"metadata": {"managedFields": [{}]}})
        url = f"{path}/{subresource}".rstrip("/") + "?fieldManager=m"
        api.expect(200, "PATCH", url, kind.body(part, **{part: {"n": 1}}), **APPLY)
        equal(managers(path), [(name, subresource, ["f:" + part]) for name in ("before-first-apply", "m")])
    labels = {"a": "b"}
    template = {"metadata": {"labels": labels}, "spec": {"containers": [{"name": "c", "image": "i"}]}}
    deployment = {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "d"}}
    deployment["spec"] = {"selector": {"matchLabels": labels}, "template": template}
    api.expect(201, "PATCH", APPS + "/deployments/d?fieldManager=m", deployment, **APPLY)
    for unowned in path, APPS + "/deployments/d":
        before = managers(unowned)
        api.expect(200, "PATCH", unowned + "/scale", {"spec": {"replicas": 5}})
        equal(managers(unowned), before)
    scale = {"apiVersion": "autoscaling/v1", "kind": "Scale", "spec": {"replicas": 7}}
    api.expect(200, "PATCH", APPS + "/deployments/d", {"metadata": {"managedFields": [{}]}})
    url = APPS + "/deployments/d/scale?fieldManager=h"
    for status, force in (409, "false"), (200, "true"):
        api.expect(status, "PATCH", f"{url}&force={force}", scale | {"metadata": {"name": "d"}}, **APPLY)
    equal(managers(APPS + "/deployments/d"), [("h", "scale", ["f:spec"])])
    path, scale["metadata"] = kind.create("scaled", spec={"n": 1}), {"name": "scaled"}
    api.expect(409, "PATCH", path + "/scale?fieldManager=h", scale, **APPLY)
    if not IS_UPSTREAM:  # it returns 500
        api.expect(200, "PATCH", path + "/scale?fieldManager=h&force=true", scale, **APPLY)
        for spec in {}, {"replicas": None}:
            api.expect(500, "PATCH", path + "/scale?fieldManager=h", scale | {"spec": spec}, **APPLY)
        equal(api.expect(200, "GET", path)["spec"], {"n": 7})


def pod_spec(shape: str, count: int) -> Json:
    items = {
        "env": lambda i: {"name": f"V{i}", "valueFrom": {"secretKeyRef": {"name": "s", "key": f"k{i}"}}},
        "ports": lambda i: {"containerPort": 1 + i, "protocol": "UDP"},
        "args": lambda _: "",
    }
    if shape in items:
        return {"containers": [{"name": "c", "image": "i", shape: list(map(items[shape], range(count)))}]}
    if shape in ("emptyDir", "configMap"):
        source = {"name": "c"} if shape == "configMap" else {}
        return pod_spec("args", 0) | {"volumes": [{"name": f"v{i}", shape: source} for i in range(count)]}
    required = {"requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": [{}] * count}}
    return pod_spec("args", 0) | {"affinity": {"nodeAffinity": required}}


def accepts(collection: str, body: Json) -> bool:
    status, _, text = api.send("POST", collection + "?dryRun=All", {"Content-Type": "application/json"}, go_json(body))
    equal(status in (201, 413), True, text[:300])
    return status == 201


def the_pods_of_an_accepted_template_are_accepted() -> None:
    for shape in ["env", "ports", "args", "terms", "emptyDir", "configMap"] * 3:
        case = shape, int(2 ** dice.uniform(9, 13))
        metadata = {"name": "t", "annotations": {"padding": "x" * dice.choice([0, 200_000])}}
        if accepts(NS + "/podtemplates", {"metadata": metadata, "template": {"spec": pod_spec(*case)}}):
            equal(accepts(NS + "/pods", {"metadata": {"name": "p"}, "spec": pod_spec(*case)}), True, case)
        else:
            equal(case[0], "terms")


def ordinary_objects_that_upstream_can_store_are_accepted() -> None:
    for case in ("env", 40_000), ("ports", 65_000):
        equal(accepts(NS + "/pods", {"metadata": {"name": "p"}, "spec": pod_spec(*case)}), True, case)
    kind = Kind("maps")
    kind.create("a", spec={f"key-{i}": {"a": 1, "b": 2} for i in range(36_000)})


def searches_that_upstream_can_afford_are_accepted() -> None:
    numbers = fields(**{f"n{i}": {"type": "integer"} for i in range(45)})
    objects, texts = [dict.fromkeys(numbers["properties"], i) for i in range(450)], [f"{i:058}" for i in range(450)]
    for name, rule, item, values in (
        ("objects", "oldSelf.all(x, x in self)", numbers, objects),
        ("subsets", "sets.contains(self, oldSelf)", numbers, objects),
        ("overlaps", "sets.intersects(self, oldSelf)", numbers, objects),
        (
            "prefixes",
            "self.all(x, self.exists_one(y, y.indexOf(x) == 0))",
            TEXT | {"maxLength": 150},
            [f"{i:0150}" for i in range(189)],
        ),
        ("sums", "oldSelf.all(x, x in self + ['default'])", TEXT | {"maxLength": 63}, texts),
    ):
        rules = {"x-kubernetes-validations": [{"rule": rule}]}
        kind = Kind(name, fields(list={"type": "array", "maxItems": len(values), "items": item, **rules}))
        api.expect(200, "PATCH", kind.create("a", spec={"list": values[:-1]}), {"spec": {"list": values}})


def each_version_shows_its_own_fields_at_every_read() -> None:
    kind = Kind("versions", fields(a=TEXT, b=TEXT))
    path = kind.create("a", spec={"a": "v", "b": "v"})
    for _ in range(8):
        stored = {"a": TEXT, "b": TEXT, "c": dice.choice([TEXT, TEXT | {"default": "v"}])}
        shown = dict.fromkeys(dice.sample("abc", dice.randint(2, 3)), TEXT)
        other = kind.versions(fields(**shown))[0] | {"name": "v2", "storage": False}
        api.expect(200, "PATCH", kind.crd, {"spec": {"versions": [*kind.versions(fields(**stored)), other]}})
        time.sleep(1 if IS_UPSTREAM else 0)
        for version, names in dice.choices([("v1", stored), ("v2", shown)], k=6):
            read = api.expect(200, "GET", path.replace("v1", version))
            wanted = {name: "v" for name in names if name != "c" or "default" in stored["c"]}
            equal((read["apiVersion"], read["spec"]), ("a.test/" + version, wanted))


def an_object_is_read_in_the_version_that_stored_it() -> None:
    class Webhook(https_server.Json):
        def answer(self, _path: str, review: Json) -> Json:
            request = review["request"]
            renamed = [
                one | {"apiVersion": request["desiredAPIVersion"], "spec": {"b": one["spec"].get("a", "")}}
                for one in request["objects"]
            ]
            response = {"uid": request["uid"], "result": {"status": "Success"}, "convertedObjects": renamed}
            return review | {"response": response}

    port, ca = https_server.serve(Webhook, "hook")
    hook = {"clientConfig": {"url": f"https://127.0.0.1:{port}", "caBundle": ca}, "conversionReviewVersions": ["v1"]}
    kind = Kind("retired", fields(a=TEXT))
    path = kind.create("a", spec={"a": "kept"}).replace("v1", "v2")
    old = kind.versions(fields(a=TEXT, c=TEXT | {"default": "old"}))[0] | {"storage": False}
    new = kind.versions(fields(b=TEXT, c=TEXT, d=TEXT | {"default": "new"}))[0] | {"name": "v2"}
    for conversion, wanted in ({}, {"c": "old"}), ({"strategy": "Webhook", "webhook": hook}, {"b": "kept"}):
        for served in True, False:
            spec = {"versions": [old | {"served": served}, new], "conversion": conversion}
            api.expect(200, "PATCH", kind.crd, {"spec": spec})
            time.sleep(1 if IS_UPSTREAM else 0)
            equal(api.expect(200, "GET", path)["spec"], wanted, spec)
    equal(api.expect(200, "PATCH", path + "/status", {"status": {"n": 1}})["spec"], {"b": "kept", "d": "new"})


def a_manager_keeps_its_fields_when_its_version_is_not_served() -> None:
    kind = Kind("owned")
    path = kind.create("a", spec={"a": 1}).replace("v1", "v2")
    [version] = kind.versions(ANY)
    versions = [version | {"served": False, "storage": False}, version | {"name": "v2"}]
    api.expect(200, "PATCH", kind.crd, {"spec": {"versions": versions}})
    eventually("v2 is served", lambda: api.answers(path))
    body = kind.body("a", apiVersion="a.test/v2", spec={"a": 2})
    api.expect(409, "PATCH", path + "?fieldManager=other", body, **APPLY)


def a_rule_that_upstream_hardly_charges_is_accepted() -> None:
    kind = Kind("costly")
    path = kind.create("a", {"finalizers": ["a.test/f"]}, spec={"list": [f"{i:x>500}" for i in range(200)]})
    rule = {
        "x-kubernetes-validations": [{"rule": "self.all(x, size(self + oldSelf) > 0)"}],
        "x-kubernetes-list-type": "set",
    }
    kind.change(fields(list={"type": "array", "maxItems": 300, "items": TEXT, **rule}))
    api.expect(200, "PATCH", path, {"spec": {"list": [f"{i:y>500}" for i in range(200)]}})
    api.expect(200, "PATCH", path + "/status", {"status": {"n": 1}})
    api.expect(200, "DELETE", path)
    api.expect(200, "PATCH", path, {"metadata": {"finalizers": None}})
    api.expect(404, "GET", path)


def the_text_of_an_earlier_release_is_no_change() -> None:
    kind = Kind("earlier")
    for i in range(5):
        stored = kind.body(f"o{i}", {"uid": "u", "generation": 1}, spec=random_map(), status=random_map())
        api.put_stored(
            f"/registry/a.test/earlier/o{i}", json.dumps(stored, separators=(",", ":"), ensure_ascii=False).encode()
        )
        write_back_in_every_way(f"{kind.path}/o{i}")
        equal(
            api.expect(200, "PUT", f"{kind.path}/o{i}/status", json.loads(raw(f"{kind.path}/o{i}")) | {"status": {}})[
                "metadata"
            ]["generation"],
            1,
        )


def a_write_that_meets_a_changed_crd_starts_again() -> None:
    meanwhile: list[Callable[[], object]] = []

    class Webhook(https_server.Json):
        def answer(self, _path: str, review: Json) -> Json:
            while meanwhile:
                meanwhile.pop()()
            return review | {"response": {"uid": review["request"]["uid"], "allowed": True}}

    kind = Kind("racing", fields())
    port, ca = https_server.serve(Webhook, "hook")
    rule = {"apiGroups": ["a.test"], "apiVersions": ["*"], "resources": ["racing"], "operations": ["CREATE", "UPDATE"]}
    hook = {"name": "a.b.test", "rules": [rule], "sideEffects": "None", "admissionReviewVersions": ["v1"]}
    hook["clientConfig"] = {"url": f"https://127.0.0.1:{port}", "caBundle": ca}
    api.expect(
        201, "POST", ADMISSION + "/validatingwebhookconfigurations", {"metadata": {"name": "w"}, "webhooks": [hook]}
    )
    for i in range(16):
        method, is_valid, query = (
            dice.choice(["POST", "PUT", "PATCH"]),
            dice.random() < 0.7,
            dice.choice(["", "", "?dryRun=All"]),
        )
        path = kind.path if method == "POST" else kind.create(f"o{i}", spec={})
        body = (kind.body(f"o{i}") if method == "POST" else api.expect(200, "GET", path)) | {"spec": {f"f{i}": "xx"}}
        schema = fields(**{f"f{i}": TEXT | {"maxLength": 2 if is_valid else 1}})
        meanwhile.append(lambda schema=schema: kind.change(schema))
        written = api.expect(422 if not is_valid else 201 if method == "POST" else 200, method, path + query, body)
        equal(written.get("spec"), body["spec"] if is_valid else None, method + query)

    def delete_crd() -> None:
        other = api.new_connection()
        other.expect(200, "DELETE", kind.crd)
        eventually("the CRD is deleted", lambda: not other.answers(kind.crd))

    meanwhile.append(delete_crd)
    api.expect(404, "POST", kind.path, kind.body("late"))
    equal(api.expect(200, "GET", Kind("racing").path)["items"], [])


def a_mutation_sees_the_defaults_of_the_one_before() -> None:
    expressions = [
        "Object{spec: Object.spec{initContainers: [Object.spec.initContainers{name: 'i', image: 'i:1'}]}}",
        "Object{metadata: Object.metadata{labels: {'pull': object.spec.initContainers[0].imagePullPolicy}}}",
    ]
    rule = {"apiGroups": [""], "apiVersions": ["v1"], "resources": ["pods"], "operations": ["CREATE"]}
    mutations = [{"patchType": "ApplyConfiguration", "applyConfiguration": {"expression": e}} for e in expressions]
    policy = {"matchConstraints": {"resourceRules": [rule]}, "reinvocationPolicy": "Never", "mutations": mutations}
    for plural, spec in ("policies", policy), ("policybindings", {"policyName": "p"}):
        api.expect(201, "POST", f"{ADMISSION}/mutatingadmission{plural}", {"metadata": {"name": "p"}, "spec": spec})
    made = api.expect(201, "POST", NS + "/pods", {"metadata": {"name": "m"}, "spec": pod_spec("args", 0)})
    equal(made["metadata"]["labels"], {"pull": "IfNotPresent"})


def beta_objects_that_were_stored_as_json_keep_their_meaning() -> None:
    backend, request = {"serviceName": "s", "servicePort": "web"}, {"name": "r", "deviceClassName": "c"}
    ingress = {"backend": backend | {"servicePort": 80}, "rules": [{"http": {"paths": [{"backend": backend}]}}]}
    endpoints = {"addressType": "IPv4", "endpoints": [{"topology": {"topology.kubernetes.io/zone": "z"}}]}
    for group, kind, plural, content, *wanted in (
        ("policy", "PodDisruptionBudget", "poddisruptionbudgets", {"spec": {"selector": {}}}, "empty-selector-match"),
        (
            "networking.k8s.io",
            "Ingress",
            "ingresses",
            {"spec": ingress},
            '"defaultBackend":{"service":{"name":"s","port":{"number":80}}}',
            '"port":{"name":"web"}',
        ),
        ("discovery.k8s.io", "EndpointSlice", "endpointslices", endpoints, '"zone":"z"'),
        (
            "resource.k8s.io",
            "ResourceClaim",
            "resourceclaims",
            {"spec": {"devices": {"requests": [request]}}},
            '"exactly":{"deviceClassName":"c"',
        ),
    ):
        stored = {"apiVersion": group + "/v1beta1", "kind": kind, "metadata": {"name": "old", "namespace": "default"}}
        api.put_stored(
            f"/registry/{plural.replace('ingresses', 'ingress')}/default/old", go_json(stored | content).encode()
        )
        for text in wanted:
            contains(raw(f"/apis/{group}/v1/namespaces/default/{plural}/old"), text)


SHARED = [
    equal_values_have_equal_bytes_and_make_no_revision,
    raw_fields_keep_their_bytes,
    an_equal_raw_field_keeps_its_revision_and_its_owner,
    every_event_shows_what_a_get_would,
    each_version_shows_its_own_fields_at_every_read,
    an_object_is_read_in_the_version_that_stored_it,
    a_manager_keeps_its_fields_when_its_version_is_not_served,
    searches_that_upstream_can_afford_are_accepted,
    nobody_owns_what_a_write_could_not_change,
    beta_objects_that_were_stored_as_json_keep_their_meaning,
]
OURS = [
    the_pods_of_an_accepted_template_are_accepted,
    ordinary_objects_that_upstream_can_store_are_accepted,
    a_rule_that_upstream_hardly_charges_is_accepted,
    the_text_of_an_earlier_release_is_no_change,
    a_write_that_meets_a_changed_crd_starts_again,
    a_mutation_sees_the_defaults_of_the_one_before,
]
main(SHARED if IS_UPSTREAM else SHARED + OURS)
