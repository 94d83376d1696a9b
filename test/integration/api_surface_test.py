#!/usr/bin/env python3
"""Content negotiation, discovery, OpenAPI, warnings and bootstrap objects, as upstream's integration tests expect them.

With KUBE_APISERVER, it runs against upstream's server. The tests whose names end in its version need 1.37.
"""

import base64
import csv
import hashlib
import json
import pathlib
import re
import socket

from harness import SOURCE, contains, equal, eventually, main, run
from harness.configured_api import NS, RBAC, ConfiguredApi, certificate

api = ConfiguredApi("surface")
MAPS = NS + "/configmaps"
CRDS = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions"
META = ";g=meta.k8s.io;v="


def get(path, **headers):
    return api.expect(200, "GET", path, **headers)


def warnings(method, path, body, content_type="json"):
    headers = api.send(method, path, {"Content-Type": "application/" + content_type}, json.dumps(body))[1]
    return " ".join(value for name, value in headers.items() if name.lower() == "warning")


def define(group):
    version = {"name": "v1", "served": True, "storage": True, "schema": {"openAPIV3Schema": {"type": "object"}}}
    spec = {"group": group, "scope": "Cluster", "names": {"plural": "things", "kind": "Thing"}, "versions": [version]}
    metadata = {"name": "things." + group, "annotations": {"api-approved.kubernetes.io": "unapproved"}}
    api.expect(201, "POST", CRDS, {"metadata": metadata, "spec": spec})
    eventually("it is established", lambda: "InitialNamesAccepted" in str(get(f"{CRDS}/things.{group}")["status"]))


def metadata_and_tables_have_every_version_and_format():
    page = get("/api/v1/namespaces", Accept=f"application/json;as=PartialObjectMetadataList{META}v1beta1")
    equal({page["apiVersion"], page["items"][0]["apiVersion"]}, {"meta.k8s.io/v1beta1"})
    table = api.send("GET", "/api/v1/namespaces", {"Accept": f"application/yaml;as=Table{META}v1"}, None)[2]
    contains(table.decode(), "\nrows:\n- cells:\n  - default\n")


def malformed_options_are_rejected():
    api.expect(406, "GET", NS, Accept=f"application/json{META}v1")
    api.expect(406, "GET", "/api", Accept="application")
    api.expect(400, "GET", NS + "?includeObject=x", Accept=f"application/json;as=Table{META}v1")
    contains(api.expect(400, "GET", MAPS + "?continue=x&resourceVersion=1")["message"], "continue key is not valid")
    api.expect(400, "POST", NS + "/serviceaccounts/a/token", {"metadata": {"namespace": "other"}})


def strict_errors_name_the_line_of_a_duplicate():
    body = '{"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "a",\n"name": "a"}}'
    path = MAPS + "/a?fieldManager=a&fieldValidation=Strict"
    status = json.loads(api.send("PATCH", path, {"Content-Type": "application/apply-patch+yaml"}, body)[2])
    contains(status["message"], 'yaml: unmarshal errors:\n  line 2: key "name" already set in map')
    patch = [{"op": "test", "path": "/kind", "value": "Namespace", "extra": 1}]
    contains(warnings("PATCH", NS, patch, "json-patch+json"), "json patch unknown field")


def settings_without_effect_get_warnings_1_37():
    rule = {
        "operations": ["*"],
        "apiGroups": ["authentication.k8s.io"],
        "apiVersions": ["*"],
        "resources": ["tokenreviews"],
    }
    hook = {"name": "a.b.test", "clientConfig": {"url": "https://a.test"}, "rules": [rule], "sideEffects": "None"}
    body = {"metadata": {"name": "a"}, "webhooks": [hook | {"admissionReviewVersions": ["v1"]}]}
    path = "/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations?dryRun=All"
    contains(warnings("POST", path, body), "this rule will have no effect")


def an_unqualified_finalizer_gets_a_warning():
    define("a.test")
    thing = {"apiVersion": "a.test/v1", "kind": "Thing", "metadata": {"name": "a", "finalizers": ["mine"]}}
    contains(warnings("POST", "/apis/a.test/v1/things", thing), "prefer a domain-qualified finalizer name")


def discovery_is_ordered_by_priority_and_hides_shadowed_crds():
    define("node.k8s.io")
    equal([one["name"] for one in get("/apis/node.k8s.io/v1")["resources"]], ["runtimeclasses"])
    spec = {"group": "b.test", "version": "v1", "groupPriorityMinimum": 20000, "versionPriority": 1}
    service = {"metadata": {"name": "v1.b.test"}, "spec": spec | {"service": {"namespace": "a", "name": "a"}}}
    api.expect(201, "POST", "/apis/apiregistration.k8s.io/v1/apiservices", service)
    first = ["apiregistration.k8s.io", "b.test", "apps"]
    eventually("it is second", lambda: [one["name"] for one in get("/apis")["groups"][:3]] == first)


def openapi_has_defaults_enums_and_upstreams_operation_ids():
    document = get("/openapi/v3/api/v1")
    protocol = document["components"]["schemas"]["io.k8s.api.core.v1.ServicePort"]["properties"]["protocol"]
    equal((protocol["default"], protocol["enum"]), ("TCP", ["SCTP", "TCP", "UDP"]))
    equal(document["paths"]["/api/v1/pods"]["get"]["operationId"], "listCoreV1PodForAllNamespaces")


def descriptions() -> dict[tuple[str, str], str]:
    """The written texts, by type and field. The empty field is the type itself."""
    out, types = {}, []
    for file in (SOURCE / "api/schema/openapi/descriptions").iterdir():
        for line in file.read_text().splitlines():
            head, _, text = line.partition(": ")
            if not line.startswith((" ", "#")):
                types = head.split()
            for name in types if text and not line.startswith("#") else []:
                key = name, head.strip() if line.startswith(" ") else ""
                equal(out.setdefault(key, text), text, f"{key} has two descriptions")
    return out


def every_field_and_kind_is_described_1_37() -> None:
    written, used, missing = descriptions(), set(), []
    for name, schema in get("/openapi/v2")["definitions"].items():
        if not name.startswith("io.k8s.") or name.endswith((".Thing", ".ThingList")):
            continue
        parts = name.split(".")
        suffixes = [".".join(parts[i:]) for i in range(len(parts))] + ["*"]
        is_kind = "x-kubernetes-group-version-kind" in schema and not name.endswith("List")
        for field, facts in {"": schema, **schema.get("properties", {})}.items():
            if key := next(((one, field) for one in suffixes if (one, field) in written), None):
                used.add(key)
                equal(facts["description"][: len(written[key])], written[key], f"{name}.{field}")
            elif field or is_kind:
                missing.append(f"{name}.{field}")
    equal(missing, [], "without a description")
    equal(written.keys() - used, set(), "descriptions of no field")


def descriptions_name_deprecations_and_disabled_gates_1_37() -> None:
    def table(name: str) -> list[dict[str, str]]:
        return list(csv.DictReader((SOURCE / "api/facts" / name).read_text().splitlines(), delimiter="\t"))

    off = {row["gate"] for row in table("kube-gates.tsv") if row["default"] == "0"}
    gated = {(row["message"], row["proto_name"], row["gate"]) for row in table("kube-gated-fields.tsv")}
    fields = {
        (name.rpartition(".")[2], field): facts.get("description", "")
        for name, schema in get("/openapi/v2")["definitions"].items()
        for field, facts in schema.get("properties", {}).items()
    }
    pattern = r"no effect, because the feature gate (\w+) is off"
    named = {(*key, gate) for key, text in fields.items() for gate in re.findall(pattern, text)}
    equal(named ^ {row for row in gated if row[2] in off and row[:2] in fields}, set())
    for key in ("PodSpec", "serviceAccount"), ("Volume", "gitRepo"), ("ServiceSpec", "externalIPs"):
        equal(fields[key].startswith("Deprecated"), True, fields[key])


def openapi_describes_the_version_endpoint() -> None:
    v3 = get(get("/openapi/v3")["paths"]["version"]["serverRelativeURL"])
    v2 = get("/openapi/v2")
    for document, schemas in (v3, v3["components"]["schemas"]), (v2, v2["definitions"]):
        equal(document["paths"]["/version/"]["get"]["operationId"], "getCodeVersion")
        schema = schemas["io.k8s.apimachinery.pkg.version.Info"]
        equal(set(schema["required"]) <= get("/version/").keys() <= schema["properties"].keys(), True)


def the_server_has_an_identity_lease_and_tracks_legacy_tokens():
    parts = socket.gethostname().encode(), b"kube-apiserver"
    digest = hashlib.sha256(b"".join(len(part).to_bytes(2, "big") + part for part in parts)).digest()
    name = "apiserver-" + base64.b32encode(digest[:16]).decode().rstrip("=").lower()
    eventually("the Lease exists", lambda: get("/apis/coordination.k8s.io/v1/namespaces/kube-system/leases/" + name))
    tracking = get("/api/v1/namespaces/kube-system/configmaps/kube-apiserver-legacy-service-account-token-tracking")
    equal(list(tracking["data"]), ["since"])


def a_restored_binding_keeps_anonymous_users_out():
    bindings = RBAC + "/clusterrolebindings/system:"
    pinned = {"metadata": {"annotations": {"rbac.authorization.kubernetes.io/autoupdate": "false"}}}
    api.expect(200, "PATCH", bindings + "discovery", pinned)
    api.expect(200, "DELETE", bindings + "public-info-viewer")
    api.configure()
    equal([one["name"] for one in get(bindings + "public-info-viewer")["subjects"]], ["system:authenticated"])


def a_replaced_default_role_or_binding_is_not_taken_for_an_old_one():
    binding, view = RBAC + "/clusterrolebindings/system:node", RBAC + "/clusterroles/view"
    nodes = [{"apiGroup": "rbac.authorization.k8s.io", "kind": "Group", "name": "system:nodes"}]
    api.expect(200, "PUT", binding, get(binding) | {"metadata": {"name": "system:node"}, "subjects": nodes})
    rules = [{"apiGroups": ["a.test"], "resources": ["things"], "verbs": ["get"]}]
    api.expect(200, "PUT", view, get(view) | {"metadata": {"name": "view"}, "rules": rules})
    api.restart()
    equal(get(binding).get("subjects"), nodes)
    equal("a.test" in str(get(RBAC + "/clusterroles/system:aggregate-to-view")), False)


def built_in_groups_and_crds_have_api_services():
    services = "/apis/apiregistration.k8s.io/v1/apiservices/"
    equal(get(services + "v1.")["spec"], {"version": "v1", "groupPriorityMinimum": 18000, "versionPriority": 1})
    define("local.test")
    eventually(
        "it is available", lambda: get(services + "v1.local.test")["status"]["conditions"][0]["reason"] == "Local"
    )
    api.expect(200, "DELETE", CRDS + "/things.local.test")
    eventually("it is gone", lambda: api.expect(404, "GET", services + "v1.local.test"))


def excluding_an_unknown_health_check_is_reported():
    page = api.get("/livez?verbose&exclude=b&exclude=ping&exclude=a")["body"]
    contains(page, 'no matches for "a","b"\nlivez check passed')


def handshake(*options):
    return run("openssl", "s_client", "-connect", f"127.0.0.1:{api.port}", *options, stdin="", check=False)[1]


def presents(file, *options):
    return pathlib.Path(file).read_text() in handshake(*options)


def certificates_are_chosen_by_name_and_reloaded():
    wild, exact = certificate("wild"), certificate("a.b.test")
    flag = "--tls-sni-cert-key={},{}"
    api.configure(flag.format(*wild) + ":*.b.test,c.test", flag.format(*exact))
    for name, file in {"A.b.test": exact[0], "x.b.test": wild[0], "c.test": wild[0], "x.y.b.test": api.ca}.items():
        equal([presents(file, "-servername", name, version) for version in ("-tls1_2", "-tls1_3")], [True] * 2, name)
    certificate("wild")
    eventually("it is reloaded", lambda: presents(wild[0], "-servername", "c.test"))
    api.rejects("--tls-sni-cert-key", "--tls-sni-cert-key=a")


def hsts_curves_and_watch_timeouts_are_configurable_1_37():
    hsts = "--strict-transport-security-directives"
    api.configure(hsts + "=max-age=1,preload", "--tls-curve-preferences=23,24", "--min-request-timeout=1")
    equal(api.send("GET", MAPS + "?watch=1", {}, None)[1]["Strict-Transport-Security"], "max-age=1; preload")
    equal([presents(api.ca, "-tls1_3", "-groups", group) for group in ("P-384", "X25519")], [True, False])
    api.rejects(hsts, hsts + "=forever")
    api.rejects("curve", "--tls-curve-preferences=7")


def a_406_is_in_json_only_for_a_rejected_conversion():
    define("refuses.test")
    protobuf = "application/vnd.kubernetes.protobuf"
    for path, accept, wanted in (
        ("/apis/refuses.test/v1/things", protobuf, protobuf),
        (NS, f"{protobuf};as=PartialObjectMetadataList{META}v1", "application/json"),
    ):
        status, headers, _ = api.send("GET", path, {"Accept": accept}, None)
        equal((status, headers["Content-Type"]), (406, wanted))


main(
    [
        metadata_and_tables_have_every_version_and_format,
        malformed_options_are_rejected,
        strict_errors_name_the_line_of_a_duplicate,
        settings_without_effect_get_warnings_1_37,
        an_unqualified_finalizer_gets_a_warning,
        discovery_is_ordered_by_priority_and_hides_shadowed_crds,
        openapi_has_defaults_enums_and_upstreams_operation_ids,
        every_field_and_kind_is_described_1_37,
        descriptions_name_deprecations_and_disabled_gates_1_37,
        openapi_describes_the_version_endpoint,
        the_server_has_an_identity_lease_and_tracks_legacy_tokens,
        a_restored_binding_keeps_anonymous_users_out,
        a_replaced_default_role_or_binding_is_not_taken_for_an_old_one,
        built_in_groups_and_crds_have_api_services,
        excluding_an_unknown_health_check_is_reported,
        certificates_are_chosen_by_name_and_reloaded,
        hsts_curves_and_watch_timeouts_are_configurable_1_37,
        a_406_is_in_json_only_for_a_rejected_conversion,
    ]
)
