#!/usr/bin/env python3
"""Changes of the setting manifests: their validation, their rollout, and what a repeated apply leaves alone."""

import json
import pathlib

from harness import contains, equal, eventually, main
from harness.loopback import ROOT, LoopbackHost, start

a, b = nodes = [LoopbackHost(name, 11 + i) for i, name in enumerate("ab")]
RBAC = "apiVersion: rbac.authorization.k8s.io/v1"
VIEW = "roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: view}"
start(nodes)


def spec_with(*documents: str) -> pathlib.Path:
    file = ROOT / "cluster.yaml"
    text = json.dumps("\n---\n".join(documents))
    file.write_text(f"{a.version_comment()}shutdown-delay-duration: 0s\nmanifests: $FILES/m\n$FILES/m: {text}\n")
    return file


def apply(*documents: str) -> None:
    """Returns when a node has applied them."""
    name = "version-" + a.version_comment().split()[-2]
    a.coxctl("config", "apply", spec_with(*documents, f"{{apiVersion: v1, kind: Secret, metadata: {{name: {name}}}}}"))
    eventually("they are applied", lambda: a.kubectl("get", "secret", name), pause=0.3)


def field(name: str, path: str) -> str:
    return str(a.kubectl("get", name, f"-o=jsonpath={{{path}}}"))


def what_the_api_server_rejects_is_not_rolled_out() -> None:
    before = a.coxctl("config", "get")
    space = "{apiVersion: v1, kind: Namespace, metadata: {name: new}}"
    for document, reason in (
        ("{apiVersion: v1, kind: ConfigMap, metadata: {name: c, namespace: new}, date: {}}", ".date"),
        ("{apiVersion: v1, kind: ConfigMap, metadata: {name: c, namespace: nwe}}", '"nwe" not found'),
        ("{apiVersion: v1, kind: Service, metadata: {name: s}}", "spec.ports: Required"),
        ("{apiVersion: v1, kind: Service, metadata: {name: s, namespace: new}}", "spec.ports: Required"),
        ("{apiVersion: v1, kind: ConfigMapp, metadata: {name: c}}", "has no such kind"),
    ):
        a.fails("config", "apply", "--dry-run", spec_with(space, document), reason=reason)
    a.fails("config", "apply", ROOT / "cluster.yaml", reason="manifests: m: ConfigMapp c: ")
    equal((a.coxctl("config", "get"), "new" in a.kubectl("get", "namespaces")), (before, False))


def a_change_of_manifests_restarts_no_server() -> None:
    def starts() -> list[str]:
        metrics = (node.kubectl("get", "--raw=/metrics").splitlines() for node in nodes)
        return [line for lines in metrics for line in lines if line.startswith("process_start_time_seconds")]

    before = starts()
    version = "{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object}}}"
    names = "{kind: Widget, plural: widgets}"
    apply(
        "{apiVersion: a.test/v1, kind: Widget, metadata: {name: w, namespace: new}}",
        "{apiVersion: v1, kind: ConfigMap, metadata: {name: c, namespace: new}}",
        "{apiVersion: v1, kind: Namespace, metadata: {name: new}}",
        "{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, metadata: {name: widgets.a.test}, "
        f"spec: {{group: a.test, scope: Namespaced, names: {names}, versions: [{version}]}}}}",
    )
    eventually("the others follow", lambda: a.kubectl("get", "-n=new", "widget/w", "configmap/c"), pause=0.5)
    unnamed = spec_with("a: 1", "b: 2")
    unnamed.write_text(unnamed.read_text().replace("manifests: $FILES/m\n", ""))
    a.coxctl("config", "apply", "--dry-run", unnamed)
    apply()
    equal((len(before), starts()), (2, before))
    contains(a.coxctl("config", "diff", spec_with()), "Changes to the specification")
    equal([one for one in a.findings() if one["check"] in ("edited", "settings", "condition")], [])


def a_binding_that_leaves_grants_nothing() -> None:
    def binding(kind: str, name: str, where: str = "") -> str:
        subjects = f"subjects: [{{kind: User, name: {name}}}]"
        return f"{{{RBAC}, kind: {kind}, metadata: {{name: {name}, {where}}}, {VIEW}, {subjects}}}"

    def allowed() -> list[str]:
        users = "ann", "bob", "cy", "dan", "eve"
        return [one for one in users if a.kubectl("auth", "can-i", "get", "pods", "--as", one, check=False)[0] == 0]

    kept = binding("ClusterRoleBinding", "ann", "namespace: ignored"), binding("RoleBinding", "bob")
    apply(*kept, binding("ClusterRoleBinding", "cy"), binding("RoleBinding", "dan"))
    equal(allowed(), ["ann", "bob", "cy", "dan"])
    a.kubectl("create", "-f-", stdin=binding("RoleBinding", "eve", 'labels: {coxswain-manifest: "true"}'))
    apply(*kept)
    eventually("only the others remain", lambda: allowed() == ["ann", "bob", "eve"], pause=0.3)
    apply(*(one.replace("name: view", "name: system:discovery") for one in kept))
    eventually("they have the other role", lambda: allowed() == ["eve"], pause=0.3)
    equal(field("rolebinding/bob", ".roleRef.name"), "system:discovery")


def exported_objects_settle() -> None:
    a.kubectl("create", "job", "once", "--image=a")
    a.kubectl("create", "deployment", "web", "--image=web:1")
    revision = r".metadata.annotations.deployment\.kubernetes\.io/revision"
    eventually("it has a revision", lambda: field("deployment/web", revision) == "1")
    exported = [a.kubectl("get", name, "-oyaml").replace("web:1", "web:2") for name in ("job/once", "deployment/web")]
    apply(*exported)
    eventually("it has the next", lambda: field("deployment/web", revision) == "2")
    a.kubectl("patch", "deployment/web", "--subresource=scale", "--field-manager=scaler", '-p={"spec":{"replicas":3}}')
    a.kubectl("set", "image", "deployment/web", "*=web:3")
    a.kubectl("delete", "job/once")
    apply(*exported)
    equal(field("job/once", ".spec.selector.matchLabels.*"), field("job/once", ".metadata.uid"))
    equal([field("deployment/web", path) for path in (".spec.replicas", ".spec..image")], ["3", "web:2"])


main(
    [
        what_the_api_server_rejects_is_not_rolled_out,
        a_change_of_manifests_restarts_no_server,
        a_binding_that_leaves_grants_nothing,
        exported_objects_settle,
    ]
)
