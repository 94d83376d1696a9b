#!/usr/bin/env python3
"""Server-side apply with unmodified clients: kubectl 1.35 and helm 4, whose default it is."""
import json
import pathlib
import tempfile

from harness import KUBECTL, Cluster, contains, equal, eventually, kubectl_env, main, run, scratch

c = Cluster("--hollow-nodes", "2")
HELM = str(pathlib.Path(KUBECTL).parent / "helm")
WEB = """
apiVersion: apps/v1
kind: Deployment
metadata: {name: web, labels: {tier: front}}
spec:
  replicas: 1
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec: {containers: [{name: c, image: "nginx:1", ports: [{containerPort: 80}]}]}
"""
CHART = {
    "Chart.yaml": "apiVersion: v2\nname: shop\nversion: 1.0.0\n",
    "values.yaml": "replicas: 1\nimage: nginx:1\nextra: true\n",
    "templates/deployment.yaml": WEB.replace("web", "shop").replace("replicas: 1", "replicas: {{ .Values.replicas }}")
                                    .replace('"nginx:1"', "{{ .Values.image }}"),
    "templates/service.yaml": "apiVersion: v1\nkind: Service\nmetadata: {name: shop}\nspec: {selector: {app: shop}, ports: [{port: 80}]}\n",
    "templates/config.yaml": "{{ if .Values.extra }}\napiVersion: v1\nkind: ConfigMap\nmetadata: {name: shop}\ndata: {image: '{{ .Values.image }}'}\n{{ end }}\n",
}


def apply(manifest, *flags, **kw):
    return c.kubectl("apply", "--server-side", *flags, "-f", "-", stdin=manifest, **kw)


def managers(kind, name):
    """Who owns what: (manager, operation, subresource) → the fields."""
    entries = c.kubectl_json("get", kind, name, "--show-managed-fields")["metadata"]["managedFields"]
    return {(e["manager"], e["operation"], e.get("subresource", "")): e["fieldsV1"] for e in entries}


def what_is_not_there_is_created():
    equal(apply(WEB, "--dry-run=server"), "deployment.apps/web serverside-applied (server dry run)\n")
    contains(c.kubectl("get", "deploy", "web", check=False)[1], "NotFound")
    equal(apply(WEB), "deployment.apps/web serverside-applied\n")
    own = managers("deploy", "web")["kubectl", "Apply", ""]
    equal(own["f:metadata"], {"f:labels": {"f:tier": {}}})
    equal(own["f:spec"]["f:template"]["f:spec"]["f:containers"]['k:{"name":"c"}']["f:ports"],
          {'k:{"containerPort":80,"protocol":"TCP"}': {".": {}, "f:containerPort": {}}})
    equal("managedFields" in c.kubectl("get", "deploy", "web", "-o", "yaml"), False)
    c.kubectl("rollout", "status", "deployment/web", "--timeout=30s")


def the_same_again_changes_nothing():
    version = eventually("its status stands", lambda: c.kubectl("get", "deploy", "web", "-o", "jsonpath={.status.readyReplicas} {.metadata.resourceVersion}").split("1 ")[1])
    apply(WEB)
    equal(c.kubectl("get", "deploy", "web", "-o", "jsonpath={.metadata.resourceVersion}"), version)


def another_managers_value_is_a_conflict():
    c.kubectl("scale", "deploy", "web", "--replicas=2")
    equal(managers("deploy", "web")["kubectl", "Update", "scale"], {"f:spec": {"f:replicas": {}}})
    code, text = apply(WEB, check=False)
    equal(code, 1)
    contains(text, 'Apply failed with 1 conflict: conflict with "kubectl" with subresource "scale" using apps/v1: .spec.replicas')
    contains(text, "--force-conflicts")
    equal(apply(WEB, "--force-conflicts"), "deployment.apps/web serverside-applied\n")
    equal(("kubectl", "Update", "scale") in managers("deploy", "web"), False)
    equal(c.kubectl("get", "deploy", "web", "-o", "jsonpath={.spec.replicas}"), "1")


def who_gives_a_field_up_removes_it_unless_it_is_shared():
    mine = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: shared}\ndata: {a: one, b: two}\n"
    apply(mine)
    apply(mine.replace(", b: two", ""), "--field-manager=other")
    apply(mine.replace("a: one, ", ""))
    equal(c.kubectl_json("get", "cm", "shared")["data"], {"a": "one", "b": "two"})
    apply(mine.replace("{a: one, b: two}", "{c: three}"))
    equal(c.kubectl_json("get", "cm", "shared")["data"], {"a": "one", "c": "three"})


def client_side_apply_turns_server_side_and_back():
    manifest = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: moved}\ndata: {a: one, b: two}\n"
    c.kubectl("apply", "-f", "-", stdin=manifest)
    equal(("kubectl-client-side-apply", "Update", "") in managers("cm", "moved"), True)
    apply(manifest.replace("two", "three"))
    equal([m for m in managers("cm", "moved") if m[1] == "Apply" and m[0] == "kubectl"], [("kubectl", "Apply", "")])
    apply(manifest.replace(", b: two", ""))
    equal(c.kubectl_json("get", "cm", "moved")["data"], {"a": "one"})
    c.kubectl("apply", "-f", "-", stdin=manifest.replace("two", "four"))
    equal(c.kubectl_json("get", "cm", "moved")["data"], {"a": "one", "b": "four"})
    c.kubectl("apply", "-f", "-", stdin=manifest.replace("a: one, ", ""))
    equal(c.kubectl_json("get", "cm", "moved")["data"], {"b": "two"})


def subresources_are_applied_on_their_own():
    path = "/apis/apps/v1/namespaces/default/deployments/web"
    status = {"apiVersion": "apps/v1", "kind": "Deployment", "status": {"conditions": [{"type": "Seen", "status": "True"}]}}
    scale = {"apiVersion": "autoscaling/v1", "kind": "Scale", "spec": {"replicas": 3}}
    code, text = patch(path + "/scale", scale, "scaler")
    equal((code, text["reason"]), ("409", "Conflict"))
    equal(text["details"]["causes"], [{"reason": "FieldManagerConflict", "message": 'conflict with "kubectl"', "field": ".spec.replicas"}])
    code, text = patch(path + "/scale?force=true", scale, "scaler")
    equal((code, text["kind"], text["spec"]), ("200", "Scale", {"replicas": 3}))
    equal(managers("deploy", "web")["scaler", "Apply", "scale"], {"f:spec": {"f:replicas": {}}})
    equal(patch(path + "/status", status, "watcher")[0], "200")
    equal(managers("deploy", "web")["watcher", "Apply", "status"],
          {"f:status": {"f:conditions": {'k:{"type":"Seen"}': {".": {}, "f:status": {}, "f:type": {}}}}})


def patch(path, body, manager, content_type="application/apply-patch+yaml"):
    """An apply patch as it is: kubectl sends none to most subresources. The status code and the answer."""
    s = c.status()
    server = c.kubectl("config", "view", "--minify", "-o", "jsonpath={.clusters[0].cluster.server}")
    tls = ["--cacert", s["ca"], "--cert", s["cert"], "--key", s["key"]]
    separator = "&" if "?" in path else "?"
    out = run("curl", "-s", "-X", "PATCH", *tls, "-H", "content-type: " + content_type, "-w", "\n%{http_code}", "--data-binary", json.dumps(body),
              f"{server}{path}{separator}fieldManager={manager}")
    answer, code = out.rsplit("\n", 1)
    return code, json.loads(answer)


def what_is_asked_wrongly_is_refused():
    path = "/api/v1/namespaces/default/configmaps/refused"
    config = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "refused"}}
    contains(patch(path, config, "")[1]["message"], "fieldManager: Required value: is required for apply patch")
    contains(patch(path + "?force=true", {}, "a", "application/merge-patch+json")[1]["message"], "force: Forbidden")
    equal(patch(path, config, "a", "application/apply-patch+cbor")[0], "415")
    contains(patch(path, {**config, "metadata": {"name": "other"}}, "a")[1]["message"], "does not match the name on the URL")
    contains(patch(path, {**config, "metadata": {"managedFields": [{}]}}, "a")[1]["message"], "metadata.managedFields must be nil")
    contains(patch(path, {**config, "dta": {"a": "b"}}, "a")[1]["message"], ".dta: field not declared in schema")
    equal(patch(path, config, "a")[0], "201")
    stale = {**config, "metadata": {"name": "refused", "resourceVersion": "1"}, "data": {"a": "b"}}
    equal(patch(path, stale, "a")[0], "409")


def managed_fields_are_emptied_by_a_reset():
    c.kubectl("create", "cm", "reset", "--from-literal=a=b")
    equal(list(managers("cm", "reset")), [("kubectl-create", "Update", "")])
    c.kubectl("patch", "cm", "reset", "--type=merge", "-p", '{"metadata":{"managedFields":[{}]}}')
    equal("managedFields" in c.kubectl_json("get", "cm", "reset", "--show-managed-fields")["metadata"], False)
    apply("apiVersion: v1\nkind: ConfigMap\nmetadata: {name: reset}\ndata: {c: d}\n")
    equal(list(managers("cm", "reset")), [("kubectl", "Apply", ""), ("before-first-apply", "Update", "")])


def controllers_own_what_they_write():
    owners = managers("deploy", "web")
    equal(("kube-controller-manager", "Update", "status") in owners, True)
    pod = c.kubectl("get", "pods", "-l", "app=web", "-o", "jsonpath={.items[0].metadata.name}")
    equal(("kube-controller-manager", "Update", "") in managers("pod", pod), True)


def helm(*args):
    return run(HELM, *args, env={**kubectl_env(c.kubeconfig), "HELM_CACHE_HOME": scratch(), "HELM_CONFIG_HOME": scratch(), "HELM_DATA_HOME": scratch()}, timeout=90)


def helm_installs_upgrades_and_rolls_back():
    chart = pathlib.Path(tempfile.mkdtemp(dir=scratch()))
    for name, text in CHART.items():
        (chart / name).parent.mkdir(exist_ok=True)
        (chart / name).write_text(text)
    contains(helm("install", "shop", str(chart), "--wait", "--timeout=60s"), "STATUS: deployed")
    equal([m[:2] for m in managers("deploy", "shop") if m[0] == "helm"], [("helm", "Apply")])
    contains(helm("upgrade", "shop", str(chart), "--set=replicas=2,image=nginx:2,extra=false", "--wait", "--timeout=60s"), "REVISION: 2")
    image = "jsonpath={.spec.replicas} {.spec.template.spec.containers[0].image}"
    equal(c.kubectl("get", "deploy", "shop", "-o", image), "2 nginx:2")
    contains(c.kubectl("get", "cm", "shop", check=False)[1], "NotFound")
    contains(helm("rollback", "shop", "1", "--wait", "--timeout=60s"), "success")
    equal(c.kubectl("get", "deploy", "shop", "-o", image), "1 nginx:1")
    equal(c.kubectl_json("get", "cm", "shop")["data"], {"image": "nginx:1"})
    contains(helm("uninstall", "shop", "--wait", "--timeout=60s"), "uninstalled")

def a_status_write_neither_takes_nor_skips_what_is_not_its_own():
    def pod(**metadata):
        return json.dumps({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "owned", **metadata}, "spec": {"containers": [{"name": "c", "image": "i"}]}})

    def patch_status(kind, name, **metadata):
        return c.kubectl("patch", kind, name, "--subresource=status", "--type=merge", "-p", json.dumps({"metadata": metadata}), check=False)

    default = c.kubectl_json("get", "namespace", "default")
    apply(pod(ownerReferences=[{"apiVersion": "v1", "kind": "Namespace", "name": "default", "uid": default["metadata"]["uid"]}]))
    equal(patch_status("pod", "owned", ownerReferences=None)[0], 0)
    apply(pod())
    equal(c.kubectl_json("get", "pod", "owned")["metadata"].get("ownerReferences"), None)
    contains(patch_status("pod", "owned", generateName="B/%")[1], "metadata.generateName: Invalid value")
    contains(patch_status("pod", "owned", annotations={"controller.kubernetes.io/pod-deletion-cost": "x"})[1], "must be a 32bit integer")
    contains(patch_status("node", "hollow-node-0", annotations={"scheduler.alpha.kubernetes.io/preferAvoidPods": "{"})[1], "AvoidPods: Invalid value")
    default["metadata"]["labels"]["a b"] = "c"
    contains(c.kubectl("replace", "--raw", "/api/v1/namespaces/default/finalize", "-f", "-", stdin=json.dumps(default), check=False)[1], "metadata.labels: Invalid value")


main([a_status_write_neither_takes_nor_skips_what_is_not_its_own, what_is_not_there_is_created, the_same_again_changes_nothing, another_managers_value_is_a_conflict,
      who_gives_a_field_up_removes_it_unless_it_is_shared, client_side_apply_turns_server_side_and_back, subresources_are_applied_on_their_own,
      what_is_asked_wrongly_is_refused, managed_fields_are_emptied_by_a_reset, controllers_own_what_they_write, helm_installs_upgrades_and_rolls_back])
