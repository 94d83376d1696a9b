#!/usr/bin/env python3
"""Objects as older Kubernetes releases stored them keep their meaning, and can be updated.

With KUBE_APISERVER, it runs against upstream's server.
"""

import json

from harness import contains, equal, eventually, main
from harness.configured_api import NS, ConfiguredApi

api = ConfiguredApi("old")
MARKER = "pdb.kubernetes.io/deprecated-v1beta1-empty-selector-match"


def varint(number):
    return bytes([number]) if number < 128 else bytes([number & 127 | 128]) + varint(number >> 7)


def protobuf(fields):
    """`fields` maps field numbers to numbers, strings, such maps, or lists of them."""
    out = b""
    for number, values in fields.items():
        for value in values if isinstance(values, list) else [values]:
            if isinstance(value, int):
                out += varint(number << 3) + varint(value)
            else:
                content = value.encode() if isinstance(value, str) else protobuf(value)
                out += varint(number << 3 | 2) + varint(len(content)) + content
    return out


def stored(version, kind, plural, fields, prefix=None):
    """Stores it as Go would, and returns it in v1. That must be the same after an update."""
    namespace = "" if kind in ("ResourceSlice", "ValidatingWebhookConfiguration") else "default"
    metadata = {1: "a", 3: namespace, 4: "", 5: "7c1f0a52-0000-4000-8000-000000000001", 8: {1: 1577836800}}
    key = f"/registry/{prefix or plural}/{namespace}/a".replace("//", "/")
    value = b"k8s\0" + protobuf({1: {1: version, 2: kind}, 2: {1: metadata, **fields}})
    api.put_stored(key, value)
    group = "/api" if version == "v1" else "/apis/" + version.split("/")[0]
    path = f"{group}/v1{namespace and '/namespaces/default'}/{plural}/a"
    read = api.expect(200, "GET", path)
    api.expect(200, "PATCH", path, {"metadata": {"labels": {"a": "b"}}})
    equal(api.expect(200, "GET", path) | {"metadata": None}, read | {"metadata": None})
    return read


def a_service_gets_its_families():
    spec = {1: {2: "TCP", 3: 80}, 3: "10.96.7.7", 4: "ClusterIP"}
    read = stored("v1", "Service", "services", {2: spec}, "services/specs")["spec"]
    equal((read["clusterIPs"], read["ipFamilies"], read["ipFamilyPolicy"]), (["10.96.7.7"], ["IPv4"], "SingleStack"))


def a_pvc_gets_its_data_source_ref():
    spec = {1: "ReadWriteOnce", 2: {2: {1: "storage", 2: {1: "1Gi"}}}, 7: {2: "PersistentVolumeClaim", 3: "b"}}
    read = stored("v1", "PersistentVolumeClaim", "persistentvolumeclaims", {2: spec})
    equal(read["spec"]["dataSourceRef"]["name"], "b")


def a_pdb_selects_the_same_pods():
    for old, new in (
        ({}, {"matchExpressions": [{"key": MARKER, "operator": "Exists"}]}),
        ({2: {1: MARKER, 2: "DoesNotExist"}}, {}),
        ({1: {1: "a", 2: "b"}}, {"matchLabels": {"a": "b"}}),
    ):
        read = stored("policy/v1beta1", "PodDisruptionBudget", "poddisruptionbudgets", {2: {2: old}})
        equal(read["spec"]["selector"], new)


def an_ingress_keeps_its_backends():
    path = {1: "/", 2: {1: "web", 2: {1: 1, 2: 0, 3: "http"}}}
    spec = {1: {1: "other", 2: {1: 0, 2: 80, 3: ""}}, 3: {1: "a.test", 2: {1: {1: path}}}}
    read = stored("networking.k8s.io/v1beta1", "Ingress", "ingresses", {2: spec}, "ingress")["spec"]
    equal(read["defaultBackend"], {"service": {"name": "other", "port": {"number": 80}}})
    backend = {"service": {"name": "web", "port": {"name": "http"}}}
    equal(read["rules"][0]["http"]["paths"], [{"path": "/", "pathType": "ImplementationSpecific", "backend": backend}])


def an_endpoint_keeps_its_zone_and_hints():
    topology = [{1: "topology.kubernetes.io/zone", 2: "z"}, {1: "kubernetes.io/hostname", 2: "n"}]
    fields = {2: {1: "10.0.0.1", 5: topology, 6: "n", 7: {1: {1: "y"}}}, 4: "IPv4"}
    [read] = stored("discovery.k8s.io/v1beta1", "EndpointSlice", "endpointslices", fields)["endpoints"]
    equal((read["zone"], read["hints"], read.get("deprecatedTopology")), ("z", {"forZones": [{"name": "y"}]}, None))


def a_webhook_gets_the_defaults_of_its_version():
    kind, fields = "ValidatingWebhookConfiguration", {2: {1: "a.b.test", 2: {3: "https://127.0.0.1:1"}}}
    [read] = stored("admissionregistration.k8s.io/v1beta1", kind, kind.lower() + "s", fields)["webhooks"]
    equal((read["admissionReviewVersions"], read["matchPolicy"], read["timeoutSeconds"]), (["v1beta1"], "Exact", 30))


def devices_and_their_claims_keep_their_fields():
    version = "resource.k8s.io/v1beta1"
    spec = {1: "d.test", 2: {1: "p", 2: 1, 3: 1}, 3: "n", 5: 0, 6: {1: "gpu", 2: {1: {1: "index", 2: {2: 3}}}}}
    read = stored(version, "ResourceSlice", "resourceslices", {2: spec})["spec"]
    equal((read["devices"], read.get("allNodes")), ([{"name": "gpu", "attributes": {"index": {"int": 3}}}], None))
    request = {1: "a", 2: "gpu", 4: "ExactCount", 5: 2}
    spec = {1: {1: [request, {1: "b", 2: "", 4: "", 5: 0, 7: request}]}}
    two = {"deviceClassName": "gpu", "allocationMode": "ExactCount", "count": 2}
    requests = [{"name": "a", "exactly": two}, {"name": "b", "firstAvailable": [{"name": "a", **two}]}]
    equal(stored(version, "ResourceClaim", "resourceclaims", {2: spec})["spec"]["devices"]["requests"], requests)
    read = stored(version, "ResourceClaimTemplate", "resourceclaimtemplates", {2: {2: spec}})
    equal(read["spec"]["spec"]["devices"]["requests"], requests)


def a_failure_to_renew_the_identity_lease_is_logged():
    leases = "/apis/coordination.k8s.io/v1/namespaces/kube-system/leases"
    [lease] = eventually("it exists", lambda: api.expect(200, "GET", leases)["items"])
    api.put_stored("/registry/leases/kube-system/" + lease["metadata"]["name"], b"corrupt")
    api.restart()
    eventually("it is logged", lambda: "cannot renew the identity Lease" in api.log())


def stored_crd(plural, field, **spec):
    """Stores a v1beta1 CRD whose schema has the field `a`, and returns its path."""
    name = plural + ".a.test"
    spec |= {
        "group": "a.test",
        "version": "v1",
        "scope": "Cluster",
        "names": {"plural": plural, "kind": plural.title()},
    }
    spec["validation"] = {"openAPIV3Schema": {"type": "object", "properties": {"a": field}}}
    crd = {"apiVersion": "apiextensions.k8s.io/v1beta1", "kind": "CustomResourceDefinition", "spec": spec}
    crd["metadata"] = {"name": name, "uid": plural}
    api.put_stored("/registry/apiextensions.k8s.io/customresourcedefinitions/" + name, json.dumps(crd).encode())
    eventually("it is served", lambda: api.answers("/apis/a.test/v1/" + plural))
    return "/apis/apiextensions.k8s.io/v1/customresourcedefinitions/" + name


def a_custom_resource_of_another_writer_is_pruned():
    stored_crd("pruned", {"type": "string"}, preserveUnknownFields=False)
    thing = {"apiVersion": "a.test/v1", "kind": "Pruned", "metadata": {"name": "x"}, "a": "1", "b": "2"}
    api.put_stored("/registry/a.test/pruned/x", json.dumps(thing).encode())
    equal(set(api.expect(200, "GET", "/apis/a.test/v1/pruned/x")), set(thing) - {"b"})


def a_non_structural_crd_gains_neither_rules_nor_pruning():
    path = stored_crd("loose", {})
    crd = api.expect(200, "PATCH", path, {"metadata": {"labels": {"a": "b"}}})
    versions = crd["spec"]["versions"]
    versions[0]["schema"]["openAPIV3Schema"]["x-kubernetes-validations"] = [{"rule": "true"}]
    for change in ({"versions": versions}, {"preserveUnknownFields": False}):
        contains(api.expect(422, "PATCH", path, {"spec": change})["message"], "properties[a].type")


def a_deleted_ip_address_is_soon_restored():
    api.restart()
    path = "/apis/networking.k8s.io/v1/ipaddresses/10.96.7.7"
    eventually("it is deleted", lambda: api.expect(200, "DELETE", path))
    eventually("it is back", lambda: api.answers(path), seconds=20)


def only_a_corrupt_object_can_be_deleted_unsafely_1_37():
    option = "ignoreStoreReadErrorWithClusterBreakingPotential"
    secrets, key, unsafe = NS + "/secrets", "/registry/secrets/default/s", {option: True}
    api.expect(201, "POST", secrets, {"metadata": {"name": "s", "finalizers": ["a.test/f"]}})
    api.expect(409, "DELETE", secrets + "/s", unsafe)
    api.put_stored(key, b"corrupt")
    status = api.expect(500, "GET", secrets)
    equal((status["reason"], status["details"]["causes"][0]["field"]), ("StorageReadError", key))
    api.grant("ann", "delete", "secrets")
    api.expect(403, "DELETE", secrets + "/s", unsafe, Impersonate_User="ann")
    api.expect(422, "DELETE", secrets, unsafe)
    api.expect(422, "DELETE", secrets + "/s", unsafe | {"preconditions": {"uid": "u"}})
    api.expect(200, "DELETE", secrets + "/s", unsafe | {"dryRun": ["All"]})
    api.expect(500, "DELETE", secrets + "/s")
    api.expect(200, "DELETE", f"{secrets}/s?{option}=true")
    equal(api.expect(200, "GET", secrets)["items"], [])


def a_controller_revision_needs_a_json_object_1_37():
    path = "/apis/apps/v1/namespaces/default/controllerrevisions"
    for data, status in (("{", 422), ("[]", 422), (" {}", 201)):
        body = b"k8s\0" + protobuf({1: {1: "apps/v1", 2: "ControllerRevision"}, 2: {1: {1: "a"}, 2: {1: data}}})
        equal(api.send("POST", path, {"Content-Type": "application/vnd.kubernetes.protobuf"}, body)[0], status, data)


main(
    [
        a_service_gets_its_families,
        a_pvc_gets_its_data_source_ref,
        a_pdb_selects_the_same_pods,
        an_ingress_keeps_its_backends,
        an_endpoint_keeps_its_zone_and_hints,
        a_webhook_gets_the_defaults_of_its_version,
        devices_and_their_claims_keep_their_fields,
        a_failure_to_renew_the_identity_lease_is_logged,
        a_custom_resource_of_another_writer_is_pruned,
        a_non_structural_crd_gains_neither_rules_nor_pruning,
        a_deleted_ip_address_is_soon_restored,
        only_a_corrupt_object_can_be_deleted_unsafely_1_37,
        a_controller_revision_needs_a_json_object_1_37,
    ]
)
