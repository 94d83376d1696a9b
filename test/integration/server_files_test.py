#!/usr/bin/env python3
"""Static admission manifests, an external token signer, tracing, metric filters, and the reloading of their files."""

import base64
import hashlib
import json
import pathlib
import subprocess
import time

from fake_kms import FakeKms, fields, message
from harness import contains, equal, eventually, main, scratch
from harness.configured_api import NS, ConfiguredApi, bearer, certificate, config, write
from harness.https_server import Json, serve

GROUP = "admissionregistration.k8s.io"
POLICY, WEBHOOK = "ValidatingAdmissionPolicy", "ValidatingAdmissionWebhook"
MAPS = NS + "/configmaps"
ROOT = pathlib.Path(scratch())
OLD, NEW = certificate("old"), certificate("new")
STATIC = {"name": "a.static.k8s.io"}


def encode(data):
    return base64.urlsafe_b64encode(data).rstrip(b"=")


def openssl(*arguments, data=None):
    return subprocess.check_output(["openssl", *arguments], input=data)


class Signer(FakeKms):
    key = OLD[1]
    is_unpublished = 0

    def respond(self, request):
        if request:
            header = encode(json.dumps({"alg": "RS256", "typ": "JWT", "kid": self.key_id.decode()}).encode())
            return message(header, encode(openssl("dgst", "-sign", self.key, data=header + b"." + request[1])))
        key = message(self.key_id, openssl("pkey", "-in", self.key, "-pubout", "-outform", "DER"), self.is_unpublished)
        return message(7200) + message(key, message(1), 600)  # for both Metadata and FetchKeys


class Collector(FakeKms):
    received = b""

    def respond(self, request):
        self.received += request[1]
        return b""


class SlowHook(Json):
    def answer(self, _path, review):
        time.sleep(0.5)
        status = {"message": f"trace {self.headers['traceparent']}"}
        return {**review, "response": {"uid": review["request"]["uid"], "allowed": False, "status": status}}


def rules(group, resource):
    return [{"apiGroups": [group], "apiVersions": ["v1"], "operations": ["CREATE"], "resources": [resource]}]


def policy(denied, **more):
    spec = {"matchConstraints": {"resourceRules": rules("*", "*")}, **more}
    spec["validations"] = [{"expression": f"!has(object.metadata.name) || object.metadata.name != '{denied}'"}]
    return config(POLICY, GROUP + "/v1", metadata=STATIC, spec=spec)


def webhooks(**client):
    hook = {"name": "a.example.com", "sideEffects": "None", "admissionReviewVersions": ["v1"], "clientConfig": client}
    hook["rules"] = rules(GROUP, "validatingwebhookconfigurations")
    return config("ValidatingWebhookConfiguration", GROUP + "/v1", metadata=STATIC, webhooks=[hook])


def manifests(directory, *documents):
    (ROOT / directory).mkdir(exist_ok=True)
    write(directory + "/a.yaml", "\n---\n".join(one if isinstance(one, str) else json.dumps(one) for one in documents))
    return str(ROOT / directory)


def admission_flag(directories):
    kinds = {POLICY: POLICY + "Configuration", WEBHOOK: "WebhookAdmissionConfiguration"}
    plugins = [{"name": n, "configuration": config(kinds[n], staticManifestsDir=d)} for n, d in directories.items()]
    return "--admission-control-config-file=" + write(
        "admission.yaml", config("AdmissionConfiguration", plugins=plugins)
    )


def tracing_flag(**more):
    return "--tracing-config-file=" + write(
        "tracing.yaml", config("TracingConfiguration", endpoint=f"unix://{ROOT}/otlp", **more)
    )


def named(name):
    return {"metadata": {"name": name}}


BINDING = config(POLICY + "Binding", GROUP + "/v1", metadata=STATIC)
BINDING["spec"] = {"policyName": STATIC["name"], "validationActions": ["Deny"]}
signer, collector = Signer(f"{ROOT}/signer"), Collector(f"{ROOT}/otlp")
port, ca = serve(SlowHook, "localhost")
hooks = config("List", "v1", items=[webhooks(url=f"https://localhost:{port}", caBundle=ca)])
PROXY_FLAGS = ["--requestheader-client-ca-file=" + certificate("proxy")[0], "--requestheader-username-headers=X-User"]
api = ConfiguredApi("files", *PROXY_FLAGS)
api.base = [word for word in api.base if not (word.startswith("--service-account-") and "key-file" in word)]
api.configure(
    admission_flag(
        {POLICY: manifests("policies", "# comment", policy("a"), BINDING), WEBHOOK: manifests("hooks", hooks)}
    ),
    tracing_flag(),
    *PROXY_FLAGS,
    f"--service-account-signing-endpoint={ROOT}/signer",
    "--client-ca-file=" + write("clients.crt", pathlib.Path(api.ca).read_text()),
    "--authentication-config=" + write("authentication.yaml", config("AuthenticationConfiguration")),
    "--audit-policy-file=" + write("audit.yaml", config("Policy", "audit.k8s.io/v1", rules=[{"level": "Metadata"}])),
    f"--audit-log-path={ROOT}/audit.log",
    "--allow-metric-labels-manifest=" + write("labels.yaml", {"apiserver_request_total,code": "201,404"}),
    "--disabled-metrics=process_open_fds,process_max_fds",
)


def a_static_policy_also_guards_policies():
    contains(api.expect(422, "POST", MAPS, named("a"))["message"], STATIC["name"])
    path = f"/apis/{GROUP}/v1/validatingadmissionpolicies"
    contains(api.expect(422, "POST", path, policy("b") | named("a"))["message"], "denied request")
    equal(api.expect(200, "GET", path)["items"], [])


def files_are_reloaded_unless_they_are_invalid():
    manifests("policies", policy("b"), BINDING)
    manifests("hooks", "[")
    write("clients.crt", "".join(pathlib.Path(file).read_text() for file in (api.ca, NEW[0])))
    text = json.dumps(config("AuthenticationConfiguration", jwt=[]))
    write("authentication.yaml", text)
    wanted = [
        f'{POLICY}",status="success"}} 2\n',
        f'{WEBHOOK}",status="failure"}} 1\n',
        hashlib.sha256(text.encode()).hexdigest(),
    ]
    eventually("the reloads", lambda: all(one in api.metrics() for one in wanted))
    api.expect(201, "POST", MAPS, named("a"))
    api.expect(422, "POST", MAPS, named("b"))
    expect_published("client-ca-file", 2)


def expect_published(key, count):
    path = "/api/v1/namespaces/kube-system/configmaps/extension-apiserver-authentication"
    eventually(key, lambda: api.expect(200, "GET", path)["data"][key].count("BEGIN ") == count, seconds=10)


def a_replaced_client_ca_stays_published():
    beyond_the_clock = openssl("req", "-x509", "-key", OLD[1], "-subj", "/CN=lasting", "-days", "100000")
    write("clients.crt", pathlib.Path(api.ca).read_text() + beyond_the_clock.decode())
    expect_published("client-ca-file", 3)


def the_built_in_proxy_ca_is_published_once_it_is_needed():
    expect_published("requestheader-client-ca-file", 1)
    spec = {"group": "a.example", "version": "v1", "groupPriorityMinimum": 1, "versionPriority": 1}
    spec["service"] = {"namespace": "default", "name": "absent"}
    api.expect(201, "POST", "/apis/apiregistration.k8s.io/v1/apiservices", named("v1.a.example") | {"spec": spec})
    expect_published("requestheader-client-ca-file", 2)


def a_call_to_a_static_webhook_is_traced_and_audited():
    trace, untrusted, parent = "1a" * 16, "2b" * 16, "3c" * 8
    api.guest.send("GET", "/version", {"traceparent": f"00-{untrusted}-{parent}-01"}, None)
    path = f"/apis/{GROUP}/v1/validatingwebhookconfigurations"
    status = api.expect(400, "POST", path, named("c"), traceparent=f"00-{trace}-{parent}-01")
    span = status["message"].split("-")[-2]
    eventually("the span", lambda: message(bytes.fromhex(trace), bytes.fromhex(span)) in collector.received)
    equal([bytes.fromhex(one) in collector.received for one in (parent, untrusted)], [True, False])
    eventually("the latency", lambda: "apiserver.latency.k8s.io/total" in (ROOT / "audit.log").read_text())
    slow = next(line for line in (ROOT / "audit.log").read_text().splitlines() if path in line)
    contains(collector.received, json.loads(slow)["auditID"].encode())


def tokens_follow_the_keys_of_the_signer():
    def request(status):
        return api.expect(status, "POST", NS + "/serviceaccounts/s/token", {"spec": {"expirationSeconds": 9000}})

    api.expect(201, "POST", NS + "/serviceaccounts", named("s"))
    issued = request(201)
    equal(issued["spec"]["expirationSeconds"], 7200)
    old = issued["status"]["token"]
    equal(api.whoami(bearer(old))["username"], "system:serviceaccount:default:s")
    # Another API server issues the first token with the next key.
    signer.key, signer.key_id = NEW[1], b'"new"'
    claims = old.split(".")[1].encode()
    header, signature = fields(signer.respond({1: claims})).values()
    equal(
        api.whoami(bearer(b".".join([header, claims, signature]).decode()))["username"],
        "system:serviceaccount:default:s",
    )
    equal(api.whoami(bearer(old)), 401)
    equal([key["kid"] for key in json.loads(api.send("GET", "/openid/v1/jwks", {}, None)[2])["keys"]], ['"new"'])
    signer.key_id, signer.is_unpublished = b"legacy", 1
    contains(request(500)["message"], "excluded from OIDC discovery")


def metrics_are_filtered_and_count_impersonations():
    api.whoami({"Impersonate-User": "ann"})
    contains(api.expect(400, "GET", MAPS, Impersonate_Group="g")["message"], 'Groups:[]string{"g"}')
    page = api.metrics()
    contains(page, 'apiserver_impersonation_attempts_total{decision="denied",mode=""} 1')
    equal([f'apiserver_request_total{{code="{code}"' in page for code in (201, 200, "unexpected")], [True, False, True])
    equal("process_max_fds" in page, False)


def errors_name_the_setting():
    block = "".join(f"{key}: {json.dumps(value)}\n" for key, value in policy("a").items())
    for text, plugin, *documents in (
        ("must end with", POLICY, policy("a") | named("a")),
        ("another manifest", POLICY, policy("a"), policy("a")),
        ("another manifest", POLICY, policy("a"), "\ufeff" + block),
        ("spec.policyName", POLICY, BINDING),
        ("spec.paramKind", POLICY, policy("a", paramKind={})),
        ("spec.validations[0].expression", POLICY, policy("'")),
        ("unknown field", POLICY, policy("a", validation=[])),
        ("document", POLICY, json.dumps(policy("a")) + "\n" + json.dumps(BINDING)),
        ("already set", POLICY, "kind: a\nkind: b"),
        ("this directory is for", WEBHOOK, policy("a")),
        ("clientConfig.service", WEBHOOK, webhooks(service={})),
    ):
        api.rejects(text, admission_flag({plugin: manifests("invalid", *documents)}))
    api.rejects("staticManifestsDir", admission_flag({POLICY: f"{ROOT}/missing"}))
    api.rejects("samplingRatePerMillion", tracing_flag(samplingRatePerMillion=-1))
    api.rejects("METRIC,LABEL", "--allow-metric-labels=a=b")
    api.rejects(
        "cannot be combined",
        f"--service-account-signing-endpoint={ROOT}/signer",
        "--service-account-key-file=" + OLD[0],
    )


main(
    [
        a_static_policy_also_guards_policies,
        files_are_reloaded_unless_they_are_invalid,
        a_replaced_client_ca_stays_published,
        the_built_in_proxy_ca_is_published_once_it_is_needed,
        a_call_to_a_static_webhook_is_traced_and_audited,
        tokens_follow_the_keys_of_the_signer,
        metrics_are_filtered_and_count_impersonations,
        errors_name_the_setting,
    ]
)
