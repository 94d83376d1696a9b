#!/usr/bin/env python3
"""--admission-control-config-file, the optional plugins, and other kube-apiserver flags that installers set."""

import pathlib
import shutil

from harness import COXSWAIN, contains, equal, eventually, main
from harness.configured_api import NS, ConfiguredApi, bearer, certificate, config, write
from harness.https_server import Json, serve
from harness.stores import Store, spawn

CLIENT = certificate("client")
SECURITY = config("PodSecurityConfiguration", "pod-security.admission.config.k8s.io/v1alpha1")
LIMITS = config("Configuration", "eventratelimit.admission.k8s.io/v1alpha1")
CRITICAL = {"scopeName": "PriorityClass", "operator": "In", "values": ["system-node-critical"]}


class Hook(Json):
    def answer(self, path, review):
        caller = f"{self.headers['authorization']} {(self.connection.getpeercert() or {}).get('subject')}"
        warnings = [path + caller, "", path + caller]  # the client gets one
        return {**review, "response": {"uid": review["request"]["uid"], "allowed": True, "warnings": warnings}}


def config_flag(*more, **plugins):
    entries = [{"name": name, "configuration": value} for name, value in plugins.items()]
    return "--admission-control-config-file=" + write(
        "admission.yaml", config("AdmissionConfiguration", plugins=[*entries, *more])
    )


def credentials(file, users):
    path = write(file, config("Config", "v1", users=[{"name": name, "user": user} for name, user in users.items()]))
    return config("WebhookAdmissionConfiguration", kubeConfigFile=path)


def pod(**spec):
    return {"metadata": {"generateName": "p"}, "spec": {"containers": [{"name": "c", "image": "web:1"}], **spec}}


def post(path, body):
    return api.ask({"method": "POST", "path": path, "body": body})


def post_event(namespace, query=""):
    event = {"metadata": {"generateName": "e"}, "involvedObject": {"kind": "Pod", "namespace": namespace, "name": "p"}}
    return post(f"/api/v1/namespaces/{namespace}/events{query}", event)


port, ca = serve(Hook, "hook.default.svc", client_ca=CLIENT[0])
write("limits.yaml", {**LIMITS, "limits": [{"type": "Namespace", "qps": 1, "burst": 3}]})
api = ConfiguredApi(
    "admission",
    "--enable-admission-plugins=AlwaysPullImages,EventRateLimit",
    "--enable-bootstrap-token-auth",
    "--event-ttl=2s",
    config_flag(
        {"name": "EventRateLimit", "path": "limits.yaml"},
        PodSecurity={
            **SECURITY,
            "defaults": {"enforce": "baseline", "enforce-version": "v1.30", "warn": "restricted"},
            "exemptions": {"namespaces": ["infra"], "usernames": ["ops"], "runtimeClasses": ["kata"]},
        },
        ResourceQuota=config(
            "ResourceQuotaConfiguration",
            limitedResources=[
                {"resource": "pods", "matchScopes": [CRITICAL]},
                {"resource": "services", "matchContains": ["nodeports"]},
            ],
        ),
        MutatingAdmissionWebhook=credentials("mutating", {"*": {"token": "any"}, "other.test": {"token": "other"}}),
        ValidatingAdmissionWebhook=credentials(
            "validating",
            {"*": {"token": "any"}, f"localhost:{port}": {"client-certificate": CLIENT[0], "client-key": CLIENT[1]}},
        ),
    ),
)


def pod_security_has_defaults_and_exemptions():
    contains(api.expect(403, "POST", NS + "/pods", pod(hostPID=True))["message"], 'PodSecurity "baseline:v1.30"')
    contains(post(NS + "/pods", pod())["warnings"][0], "restricted:latest")
    for name, level in (("open", "privileged"), ("infra", "restricted")):
        made = post(
            "/api/v1/namespaces", {"metadata": {"name": name, "labels": {"pod-security.kubernetes.io/enforce": level}}}
        )
        api.expect(201, "POST", f"/api/v1/namespaces/{name}/pods", pod(hostPID=True))
    contains(made["warnings"][0], "the policy (enforce=restricted:v1.30) will be ignored")
    api.expect(201, "POST", NS + "/pods", pod(hostPID=True), Impersonate_User="ops", Impersonate_Group="system:masters")
    api.expect(201, "POST", "/apis/node.k8s.io/v1/runtimeclasses", {"metadata": {"name": "kata"}, "handler": "kata"})
    api.expect(201, "POST", NS + "/pods", pod(hostPID=True, runtimeClassName="kata"))


def images_are_always_pulled():
    spec = api.expect(
        201, "POST", NS + "/pods", pod(initContainers=[{"name": "i", "image": "i:1", "imagePullPolicy": "Never"}])
    )["spec"]
    equal([one["imagePullPolicy"] for one in spec["initContainers"] + spec["containers"]], ["Always"] * 2)


def events_are_limited_and_expire():
    equal([post_event("open")["status"] for _ in range(3)], [201] * 3)
    message = eventually("the limit is reached", lambda: post_event("open")["body"]["message"], pause=0)
    equal(message, "Too many requests: limit reached on type Namespace for key open")
    equal([post_event("open", "?dryRun=All")["status"], post_event("infra")["status"]], [201, 201])
    eventually("they expire", lambda: not api.expect(200, "GET", "/api/v1/namespaces/open/events")["items"])
    equal(post_event("open")["status"], 201)


def limited_resources_need_a_quota():
    service = {"metadata": {"name": "s"}, "spec": {"type": "NodePort", "ports": [{"port": 80}]}}
    for resource, body, name, scope, message in [
        (
            "pods",
            pod(priorityClassName="system-node-critical"),
            "pods",
            {"matchExpressions": [CRITICAL]},
            "match these scopes: [{PriorityClass In [system-node-critical]}]",
        ),
        ("services", service, "services.nodeports", None, "consume: services.nodeports"),
    ]:
        path = f"{NS}/{resource}"
        contains(post(path, body)["body"]["message"], "insufficient quota to " + message)
        api.expect(
            201,
            "POST",
            NS + "/resourcequotas",
            {"metadata": {"name": name}, "spec": {"hard": {name: "5"}, "scopeSelector": scope}},
        )
        api.expect(
            200, "PATCH", f"{NS}/resourcequotas/{name}/status", {"status": {"hard": {name: "5"}, "used": {name: "0"}}}
        )
        eventually("the quota covers it", lambda path=path, body=body: api.expect(201, "POST", path, body))


def webhooks_get_their_own_credentials():
    rule = {"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"], "resources": ["podtemplates"]}
    for kind in ("mutating", "validating"):
        hook = {"name": "a.example.test", "rules": [rule], "sideEffects": "None", "admissionReviewVersions": ["v1"]}
        hook["clientConfig"] = {"url": f"https://localhost:{port}/{kind}", "caBundle": ca}
        api.expect(
            201,
            "POST",
            f"/apis/admissionregistration.k8s.io/v1/{kind}webhookconfigurations",
            {"metadata": {"name": "a"}, "webhooks": [hook]},
        )
    path, template = "/api/v1/namespaces/infra/podtemplates?dryRun=All", {"metadata": {"name": "t"}, "template": pod()}
    eventually("both are called", lambda: len(post(path, template)["warnings"]) == 2)
    mutating, validating = post(path, template)["warnings"]
    contains(mutating, "Bearer any None")
    contains(validating, "None ((('commonName', 'client'),),)")


def tolerations_privileges_and_bootstrap_tokens_have_flags():
    data = {"token-id": "abcdef", "token-secret": "0" * 16, "usage-bootstrap-authentication": "true"}
    secret = {
        "metadata": {"name": "bootstrap-token-abcdef"},
        "type": "bootstrap.kubernetes.io/token",
        "stringData": data,
    }
    api.expect(201, "POST", "/api/v1/namespaces/kube-system/secrets", secret)
    before = api.whoami(bearer("abcdef." + "0" * 16))
    api.configure(
        "--disable-admission-plugins=ServiceAccount",
        "--default-not-ready-toleration-seconds=7",
        "--default-unreachable-toleration-seconds=0",
        "--allow-privileged=false",
        "--enable-bootstrap-token-auth=false",
    )
    equal([one["tolerationSeconds"] for one in post(NS + "/pods", pod())["body"]["spec"]["tolerations"]], [7, 0])
    privileged = pod(containers=[{"name": "c", "image": "c", "securityContext": {"privileged": True}}])
    contains(
        api.expect(422, "POST", NS + "/pods", privileged)["message"],
        "spec.containers[0].securityContext.privileged: Forbidden: disallowed by cluster policy",
    )
    equal((before["username"], api.whoami(bearer("abcdef." + "0" * 16))), ("system:bootstrap:abcdef", 401))


def a_namespace_selects_the_nodes_of_its_pods():
    flags = ("--enable-admission-plugins=PodNodeSelector", "--disable-admission-plugins=ServiceAccount")
    selectors = {"clusterDefaultNodeSelector": "pool=common", "team": "pool=team, disk=ssd"}
    api.configure(*flags, config_flag(PodNodeSelector={"podNodeSelectorPluginConfig": selectors}))
    annotations = {"scheduler.alpha.kubernetes.io/node-selector": "pool=team"}
    api.expect(201, "POST", "/api/v1/namespaces", {"metadata": {"name": "team", "annotations": annotations}})
    for space, pool, rejected in ("default", "common", {"pool": "team"}), ("team", "team", {"disk": "hdd"}):
        path = f"/api/v1/namespaces/{space}/pods"
        made = api.expect(201, "POST", path, pod(nodeSelector={"disk": "ssd"}))
        equal(made["spec"]["nodeSelector"], {"disk": "ssd", "pool": pool})
        api.expect(403, "POST", path, pod(nodeSelector=rejected))


def settings_without_effect_are_reported():
    api.configure(
        config_flag(EventRateLimit={**LIMITS, "limits": [{"type": "Server", "qps": 1, "burst": 1}]}),
        "--service-cluster-ip-range=10.200.0.0/16",
    )
    for text in (
        "EventRateLimit in --admission-control-config-file have no effect",
        "it has 10.96.0.0/12, so --service-cluster-ip-range=10.200.0.0/16 has no effect",
    ):
        contains(api.log(), text)
    api.expect(200, "DELETE", NS + "/services/kubernetes")
    api.process.terminate()
    api.process.wait(60)
    api.process = spawn(api.command, api.name + ".log")
    eventually("it is ready without that Service", lambda: api.answers("/readyz"))
    contains(api.log(), "cannot create or update the Service kubernetes")
    api.configure()


def an_ignored_entry_is_an_error_unless_it_is_stored():
    second = {"name": "PodSecurity", "configuration": SECURITY}
    api.rejects("plugin PodSecurity: it has two entries", config_flag(second, PodSecurity=None))
    api.rejects("plugin PodSecurity: it has both a path and", config_flag({**second, "path": "limits.yaml"}))
    api.rejects("plugin NodeRestriction: it takes no configuration", config_flag(NodeRestriction={"a": 1}))
    api.rejects("plugin MutatingAdmissionPolicy: apiVersion", config_flag(MutatingAdmissionPolicy={"dir": "/a"}))
    flag = config_flag(second, PodSecurity=None, NodeRestriction={"a": 1}, MutatingAdmissionPolicy={"dir": "/a"})
    name, file = flag.split("=")
    stored = pathlib.Path(file).with_name("spec-files")
    stored.mkdir()
    api.configure(f"{name}={shutil.copy(file, stored)}")


def errors_name_the_plugin():
    api.rejects("EventRateLimit requires limits", "--enable-admission-plugins=EventRateLimit")
    api.rejects(
        "plugin EventRateLimit: limits[0].qps", config_flag(EventRateLimit={**LIMITS, "limits": [{"type": "User"}]})
    )
    api.rejects(
        "plugin PodSecurity: defaults.enforce", config_flag(PodSecurity={**SECURITY, "defaults": {"enforce": "x"}})
    )
    api.rejects('unknown field "default"', config_flag(PodSecurity={**SECURITY, "default": {}}))
    for key in "staticManifestsDir", "StaticManifestsDir":
        api.rejects("Policy: apiVersion", config_flag(ValidatingAdmissionPolicy={key: "/policies"}))
    selectors = config_flag(PodNodeSelector={"podNodeSelectorPluginConfig": {"a": "b"}})
    api.rejects("podNodeSelectorPluginConfig.a", "--enable-admission-plugins=PodNodeSelector", selectors)
    api.rejects("plugin PodSecurty", config_flag(PodSecurty=SECURITY))
    api.rejects("missing.yaml", config_flag({"name": "PodSecurity", "path": "missing.yaml"}))


def the_datastore_has_its_own_certificates():
    cert, key = certificate("etcd")
    store = Store("secure")
    store.security = ("--ca-file", cert, "--cert-file", cert, "--key-file", key)
    store.start()
    api.command = [COXSWAIN, "apiserver", f"--store={store.client}", f"--listen-api=127.0.0.1:{api.port}"]
    api.command += [word for word in api.base if word.startswith(("--tls-", "--client-ca"))]
    api.command += [f"--etcd-cafile={cert}", f"--etcd-certfile={cert}", f"--etcd-keyfile={key}"]
    api.restart()
    equal(api.whoami({}, api)["username"], "admin")
    equal(api.whoami({}, api.with_certificate((cert, key))), 401)


main(
    [
        pod_security_has_defaults_and_exemptions,
        images_are_always_pulled,
        events_are_limited_and_expire,
        limited_resources_need_a_quota,
        webhooks_get_their_own_credentials,
        tolerations_privileges_and_bootstrap_tokens_have_flags,
        a_namespace_selects_the_nodes_of_its_pods,
        settings_without_effect_are_reported,
        an_ignored_entry_is_an_error_unless_it_is_stored,
        errors_name_the_plugin,
        the_datastore_has_its_own_certificates,
    ]
)
