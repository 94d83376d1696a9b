#!/usr/bin/env python3
"""Details of responses that client-go acts on. With the argument `upstream`, this runs against kube-apiserver."""

import base64
import hashlib
import json

from harness import contains, equal, eventually, main
from harness.api_servers import judged_api

api = judged_api()
NS = "/api/v1/namespaces/default"
BUDGETS = "/apis/policy/v1/namespaces/default/poddisruptionbudgets"
WIDGETS = "/apis/example.test/v1/namespaces/default/widgets"
PROTOBUF = "application/vnd.kubernetes.protobuf"


def set_up():
    api.send("POST", NS + "/serviceaccounts", {"Content-Type": "application/json"}, b'{"metadata":{"name":"default"}}')
    api.expect(201, "POST", NS + "/configmaps", {"metadata": {"name": "one"}, "data": {"k": "payload"}})
    version = {"name": "v1", "served": True, "storage": True, "schema": {"openAPIV3Schema": {"type": "object"}}}
    names = {"plural": "widgets", "kind": "Widget"}
    spec = {"group": "example.test", "scope": "Namespaced", "names": names, "versions": [version]}
    definition = {"metadata": {"name": "widgets.example.test"}, "spec": spec}
    api.expect(201, "POST", "/apis/apiextensions.k8s.io/v1/customresourcedefinitions", definition)
    widget = {"apiVersion": "example.test/v1", "kind": "Widget", "metadata": {"name": "one"}}
    eventually("the CRD is served", lambda: api.expect(201, "POST", WIDGETS, widget))


def only_custom_list_items_carry_their_type():
    items = api.expect(200, "GET", NS + "/configmaps?fieldSelector=metadata.name%3Done")["items"]
    equal([sorted(item) for item in items], [["data", "metadata"]])
    equal(api.expect(200, "GET", WIDGETS)["items"][0]["kind"], "Widget")


def partial_metadata_is_served_as_protobuf():
    for collection in (NS + "/configmaps", WIDGETS):
        uid = api.expect(200, "GET", collection + "/one")["metadata"]["uid"].encode()
        for suffix, kind in (("/one", ""), ("", "List"), ("?watch=1&timeoutSeconds=1", "")):
            accept = f"{PROTOBUF};as=PartialObjectMetadata{kind};g=meta.k8s.io;v=v1"
            status, _, body = api.send("GET", collection + suffix, {"Accept": accept}, None)
            equal(status, 200, collection + suffix)
            for part in (b"k8s\0", f"PartialObjectMetadata{kind}".encode(), uid):
                contains(body, part)
            equal(b"payload" in body, False, "the data is left out")


def custom_resources_have_a_storage_version_hash():
    wanted = base64.b64encode(hashlib.sha256(b"example.test/v1/Widget").digest()[:8]).decode()
    equal(api.expect(200, "GET", "/apis/example.test/v1")["resources"][0]["storageVersionHash"], wanted)


def a_create_is_validated_before_its_resource_version_is_rejected():
    api.expect(422, "POST", NS + "/configmaps", {"metadata": {"name": "Bad_Name", "resourceVersion": "5"}})
    body = json.dumps({"metadata": {"name": "valid", "resourceVersion": "5"}}).encode()
    _, _, answer = api.send("POST", NS + "/configmaps", {"Content-Type": "application/json"}, body)
    contains(answer, b"resourceVersion should not be set")


def add_pod(name, phase, ready):
    spec = {"nodeName": "n", "containers": [{"name": "c", "image": "i"}]}
    api.expect(201, "POST", NS + "/pods", {"metadata": {"name": name}, "spec": spec})
    status = {"phase": phase, "conditions": [{"type": "Ready", "status": ready}]}
    api.expect(200, "PATCH", f"{NS}/pods/{name}/status", {"status": status})


def evict(name):
    """(status, Retry-After)."""
    body = json.dumps({"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": name}}).encode()
    status, headers, _ = api.send("POST", f"{NS}/pods/{name}/eviction", {"Content-Type": "application/json"}, body)
    return status, {key.lower(): value for key, value in dict(headers).items()}.get("retry-after")


def conditions(path):
    return {c["type"]: (c["status"], c.get("reason")) for c in api.expect(200, "GET", path)["status"]["conditions"]}


def only_a_stale_budget_makes_clients_retry_an_eviction():
    for name in ("a", "b"):
        add_pod(name, "Running", "True")
    spec = {"minAvailable": 1, "selector": {}, "unhealthyPodEvictionPolicy": "AlwaysAllow"}
    api.expect(201, "POST", BUDGETS, {"metadata": {"name": "all"}, "spec": spec})
    equal(evict("a"), (429, "10"))
    api.expect(200, "PATCH", BUDGETS + "/all/status", {"status": {"observedGeneration": 1, "disruptionsAllowed": 1}})
    equal(evict("a"), (201, None))
    equal(conditions(BUDGETS + "/all")["DisruptionAllowed"], ("False", "InsufficientPods"))
    equal(evict("b"), (429, None))


def pods_that_are_exempt_from_the_budget_are_marked_as_evicted():
    for name, phase in (("unready", "Running"), ("pending", "Pending")):
        add_pod(name, phase, "False")
        equal(evict(name), (201, None))
        equal(conditions(f"{NS}/pods/{name}")["DisruptionTarget"], ("True", "EvictionByEvictionAPI"))


def policies_judge_an_eviction_but_not_its_writes_to_the_pod():
    admission = "/apis/admissionregistration.k8s.io/v1/"
    for name in ("guarded", "pinned"):
        add_pod(name, "Pending", "False")
    resources = ["pods", "pods/status", "pods/eviction"]
    rule = {"apiGroups": [""], "apiVersions": ["v1"], "operations": ["*"], "resources": resources}
    allowed = "request.operation == 'CREATE' && request.name != 'pinned'"
    spec = {"matchConstraints": {"resourceRules": [rule]}, "validations": [{"expression": allowed}]}
    api.expect(201, "POST", admission + "validatingadmissionpolicies", {"metadata": {"name": "p"}, "spec": spec})
    binding = {"metadata": {"name": "p"}, "spec": {"policyName": "p", "validationActions": ["Deny"]}}
    api.expect(201, "POST", admission + "validatingadmissionpolicybindings", binding)
    eventually("the policy applies", lambda: api.expect(422, "DELETE", NS + "/pods/guarded?dryRun=All"))
    equal(evict("pinned"), (422, None))
    equal(evict("guarded"), (201, None))
    equal(conditions(NS + "/pods/guarded")["DisruptionTarget"], ("True", "EvictionByEvictionAPI"))


main(
    [
        set_up,
        only_custom_list_items_carry_their_type,
        partial_metadata_is_served_as_protobuf,
        custom_resources_have_a_storage_version_hash,
        a_create_is_validated_before_its_resource_version_is_rejected,
        only_a_stale_budget_makes_clients_retry_an_eviction,
        pods_that_are_exempt_from_the_budget_are_marked_as_evicted,
        policies_judge_an_eviction_but_not_its_writes_to_the_pod,
    ]
)
