#!/usr/bin/env python3
"""--encryption-provider-config on an API server with three workers: reloads, stale objects, missing keys, and a KMS
plugin that fails."""

import base64
import json
import os
import pathlib
import re

from fake_kms import FakeKms
from harness import COXSWAIN, contains, equal, eventually, free_port, main, run
from harness.api import JSON, Api, encode
from harness.stores import Store, root, spawn

SECRETS = "/api/v1/namespaces/default/secrets"
MAPS = "/api/v1/namespaces/default/configmaps"
ACCOUNTS = "/api/v1/namespaces/default/serviceaccounts"
ADMISSION = "admissionregistration.k8s.io"
POD = {"metadata": {"name": "p"}, "spec": {"containers": [{"name": "c", "image": "web"}]}}
VOLUME = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
# Their admission reads other resources.
OTHERS = {
    "/api/v1/{}/services": {"spec": {"ports": [{"port": 80}]}},
    "/api/v1/{}/persistentvolumeclaims": {"spec": VOLUME},
    "/apis/networking.k8s.io/v1/{}/ingresses": {"spec": {"rules": [{"host": "a.test"}]}},
    "/apis/resource.k8s.io/v1/{}/resourceclaims": {"spec": {}},
    "/apis/scheduling.k8s.io/v1/priorityclasses": {"value": 1},
}
CONDITION = 'coxswain_standing_conditions{type="watch-cache"} '
IDENTITY = {"identity": {}}
KMS = {"kms": {"apiVersion": "v2", "name": "fake", "endpoint": f"unix://{root}/kms.sock", "timeout": "500ms"}}
store = Store("store").start()


def aes(*names):
    return {"aesgcm": {"keys": [{"name": n, "secret": base64.b64encode(n.encode() * 16).decode()} for n in names]}}


class Server:
    def __init__(self, name):
        self.name, self.port, self.process = name, free_port(), None
        self.api = Api(f"127.0.0.1:{self.port}", None, timeout=30)
        self.file = pathlib.Path(root, name + ".yaml")
        self.command = [COXSWAIN, "apiserver", "--insecure", "--store", store.client, "--api-workers", 3]
        self.command += ["--listen-api", f"127.0.0.1:{self.port}", "--encryption-provider-config", self.file]
        self.command += ["--encryption-provider-config-automatic-reload"]

    def configure(self, *providers, also=()):
        rules = [{"resources": ["secrets", *also], "providers": providers}]
        text = {"apiVersion": "apiserver.config.k8s.io/v1", "kind": "EncryptionConfiguration", "resources": rules}
        self.file.with_suffix(".new").write_text(json.dumps(text))
        os.replace(self.file.with_suffix(".new"), self.file)

    def reload(self, *providers):
        before = self.log().count("reloaded")
        self.configure(*providers)
        eventually("the reload", lambda: self.log().count("reloaded") > before)

    def start(self):
        if self.process:
            self.process.terminate()
            equal(self.process.wait(30), 0)
        self.process = spawn(self.command, self.name + ".log")

    def wait(self, path, status=200):
        eventually(f"{path} returns {status}", lambda: self.send("GET", path)[0] == status)

    def log(self):
        return pathlib.Path(root, self.name + ".log").read_text()

    def send(self, method, path, body=None):
        """On a new connection, so that the requests reach all workers."""
        status, _, text = self.api.new_connection().send(method, path, {"Content-Type": JSON}, encode(body))
        return status, text.decode()

    def statuses(self, *paths):
        return [self.send("GET", path)[0] for path in paths]

    def failed_checks(self, path):
        return re.findall(r"^\[-\](\S+)", self.send("GET", path)[1], re.MULTILINE)

    def watch(self, path):
        """Returns a function that gives the type of the next event."""
        version = json.loads(self.send("GET", "/api/v1/namespaces")[1])["metadata"]["resourceVersion"]
        response = self.api.stream(f"{path}?watch=1&resourceVersion={version}")
        equal(response.status, 200, path)
        return lambda: json.loads(response.readline())["type"]

    def create(self, name):
        status, text = self.send("POST", SECRETS, {"metadata": {"name": name}, "stringData": {"k": "canary"}})
        equal(status, 201, text)

    def replace(self, name):
        """An unchanged update. Returns whether it was written."""
        before = json.loads(self.send("GET", f"{SECRETS}/{name}")[1])
        equal(before["data"], {"k": "Y2FuYXJ5"})
        after = json.loads(self.send("PUT", f"{SECRETS}/{name}", before)[1])
        return after["metadata"]["resourceVersion"] != before["metadata"]["resourceVersion"]


a, b = Server("a"), Server("b")


def stored(key):
    found = json.loads(store.etcdctl("get", key if "/" in key else f"/registry/secrets/default/{key}", "-w", "json"))
    return base64.b64decode(found["kvs"][0]["value"]).decode("latin-1")


def an_invalid_file_stops_the_start():
    store.ready()
    a.configure({"aesgcm": {"keys": [{"name": "k", "secret": "c2hvcnQ="}]}})
    code, out = run(*a.command, check=False)
    equal(code, 1)
    contains(out, 'keys[0].secret: Invalid value: "REDACTED": secret is not of the expected length, got 5')


def an_unchanged_update_rewrites_only_a_stale_object():
    a.configure(IDENTITY)
    a.start()
    a.wait("/readyz")
    a.create("one")
    contains(stored("one"), "canary")
    a.reload(aes("k1"), IDENTITY)
    equal([a.replace("one"), a.replace("one")], [True, False])
    contains(stored("one"), "k8s:enc:aesgcm:v1:k1:")
    eventually("the front-proxy CA is rewritten", lambda: "PRIVATE KEY" not in stored("/coxswain/front-proxy"))
    contains(a.send("GET", "/metrics")[1], 'transformation_type="to_storage",transformer_prefix="k8s:enc:aesgcm:v1:"')


def a_missing_key_at_the_start_affects_only_its_resource():
    b.configure(aes("k2"), IDENTITY)
    b.start()
    eventually("the error", lambda: "default/one is encrypted with k8s:enc:aesgcm:v1:k1" in b.log())
    b.wait("/readyz?balancer")
    equal(b.statuses("/readyz", "/healthz", "/livez", SECRETS, MAPS), [500, 200, 200, 500, 200])
    b.reload(aes("k1"), IDENTITY)
    b.wait("/readyz")
    contains(b.send("GET", SECRETS)[1], '"one"')


def a_value_with_an_unknown_key_is_an_error_until_the_key_arrives():
    a.reload(aes("k2", "k1"))
    a.create("two")
    equal([b.send(method, path)[0] for method, path in (("GET", SECRETS), ("DELETE", SECRETS + "/two"))], [500, 500])
    equal(b.statuses("/readyz", SECRETS + "/one", SECRETS + "?watch=1"), [200, 200, 429])
    b.reload(aes("k1", "k2"))
    b.wait(SECRETS + "/two")


def a_file_that_drops_a_key_in_use_waits_for_the_rewrite():
    b.reload(aes("k2", "k1"))
    eventually("the front-proxy CA is rewritten", lambda: ":k2:" in stored("/coxswain/front-proxy"))
    reloads = a.log().count("reloaded")
    a.configure(aes("k2"))
    eventually("the error", lambda: "in use: /registry/secrets/default/one is encrypted with" in a.log())
    equal(a.log().count("reloaded"), reloads)
    equal(a.replace("one"), True)
    eventually("the reload", lambda: a.log().count("reloaded") > reloads)


def settings_without_effect_are_reported_and_the_legacy_kind_is_read():
    reloads, text = a.log().count("reloaded"), a.file.read_text()
    rules = [{"resources": ["secrets", "configmap", "deployments.app", "a.example.com"], "providers": [aes("k2")]}]
    legacy = json.dumps({"apiVersion": "v1", "kind": "EncryptionConfig", "resources": rules})
    a.file.write_text(legacy + "\n---\n" + text)
    eventually("the rejection", lambda: "a.yaml:3: a second YAML document" in a.log())
    a.file.write_text(legacy)
    eventually("the reload", lambda: a.log().count("reloaded") > reloads)
    equal(re.findall(r'"(\S+)" encrypts nothing', a.log()), ["configmap", "deployments.app"])


def a_file_with_an_unreachable_plugin_is_not_loaded():
    global kms
    a.configure(KMS, aes("k2", "k1"))
    eventually("the error", lambda: "the previous configuration stays in use: KMS provider fake" in a.log())
    equal(a.replace("two"), False)
    kms = FakeKms(f"{root}/kms.sock")
    eventually("the rewrite", lambda: a.replace("two"))
    contains(stored("two"), "k8s:enc:kms:v2:fake:")


def a_new_key_id_makes_objects_stale():
    kms.key_id = b"kek-2"
    b.configure(KMS, aes("k2", "k1"))
    b.start()
    b.wait("/readyz")
    eventually("the rewrite", lambda: b.replace("two"))
    contains(stored("two"), "kek-2")


def a_hanging_plugin_affects_only_the_values_that_need_it():
    a.start()
    a.wait("/readyz")
    probes = 'Service/Status",provider_name="fake"} 4'
    eventually("each loop has probed", lambda: probes in a.send("GET", "/metrics")[1])
    contains(a.send("GET", "/metrics")[1], 'Service/Encrypt",provider_name="fake"} 1\n')
    secrets, maps = b.watch(SECRETS), b.watch(MAPS)
    kms.hangs = True
    a.create("three")
    equal([a.send("GET", path)[0] for path in (SECRETS + "/three", SECRETS) * 2], [200] * 4)
    equal(b.send("GET", SECRETS + "/three")[0], 500)
    equal(b.send("GET", SECRETS + "/two")[0], 200)
    b.wait("/readyz/kms-providers", 500)
    contains(b.send("GET", "/readyz/kms-providers")[1], "internal server error: KMS provider fake: ")
    equal([b.send("GET", path)[0] for path in ("/healthz", "/livez", "/api/v1/configmaps")], [500, 200, 200])
    kms.hangs = False
    b.wait(SECRETS + "/three")
    b.wait("/readyz")
    equal(b.send("POST", MAPS, {"metadata": {"name": "m"}})[0], 201)
    equal([secrets(), maps()], ["ERROR", "ADDED"], "only the watch that missed an object ends")
    for _ in range(2):
        contains(b.send("GET", SECRETS)[1], '"three"')


def a_throttled_call_is_repeated():
    a.start()
    a.wait("/readyz")
    secrets = b.watch(SECRETS)
    kms.decrypts_to_fail = 1
    a.create("four")
    equal([secrets(), kms.decrypts_to_fail], ["ADDED", 0])


def a_server_that_starts_without_its_plugin_serves_the_other_resources():
    """The status codes are those of kube-apiserver 1.34.3 with the same plugin."""
    more = ["configmaps", "limitranges", "validatingwebhookconfigurations." + ADMISSION, "*.apiextensions.k8s.io"]
    for server in (a, b):
        server.configure(KMS, aes("k2", "k1"), IDENTITY, also=more)
    a.start()
    a.wait("/readyz")
    equal(a.send("POST", MAPS, {"metadata": {"name": "sealed"}})[0], 201)
    limits = {"metadata": {"name": "l"}, "spec": {"limits": [{"type": "Container", "max": {"cpu": "1"}}]}}
    equal(a.send("POST", "/api/v1/namespaces/default/limitranges", limits)[0], 201)
    for namespace in ("default", "kube-system"):
        equal(
            a.send("POST", f"/api/v1/namespaces/{namespace}/serviceaccounts", {"metadata": {"name": "default"}})[0], 201
        )
    kms.hangs = True
    b.start()
    b.wait("/readyz?balancer")
    equal(b.statuses("/livez", "/api", "/apis", "/api/v1/nodes", "/api/v1/namespaces/kube-public/secrets"), [200] * 5)
    equal(b.api.send("GET", "/readyz?balancer")[1]["coxswain-degraded"], "decryption")
    equal(a.api.send("GET", "/readyz?balancer")[1]["coxswain-degraded"], None)
    equal(b.failed_checks("/healthz"), ["kms-providers"])
    equal(b.failed_checks("/readyz")[:2], ["kms-providers", "informer-sync"])
    expected = {"": 500, "?limit=500": 500, "?resourceVersion=0": 429, "?resourceVersion=0&limit=500": 500}
    expected |= {"?watch=1": 429, "/four": 500, "/four?resourceVersion=0": 500, "/absent": 404}
    equal({query: b.send("GET", SECRETS + query)[0] for query in expected}, expected)
    equal(b.statuses(MAPS), [500])
    equal(b.send("POST", SECRETS, {"metadata": {"name": "new"}})[0], 500)
    equal(b.send("POST", "/api/v1/namespaces/kube-system/pods", POD)[0], 201)
    for path, spec in OTHERS.items():
        status, text = b.send("POST", path.format("namespaces/kube-system"), {"metadata": {"name": "o"}, **spec})
        equal(status, 201, text)
    status, text = b.send("POST", "/api/v1/namespaces/default/pods", POD)
    equal(status, 403, "a pod must not escape a LimitRange that cannot be read")
    contains(text, "some limitranges cannot be decrypted")
    eventually("the condition", lambda: CONDITION + "3" in b.send("GET", "/metrics")[1])
    kms.hangs = False
    b.wait("/readyz")
    for _ in range(4):
        contains(b.send("GET", SECRETS)[1], '"four"')
    equal(b.send("POST", "/api/v1/namespaces/default/pods", POD)[0], 201)
    eventually("the condition ends", lambda: CONDITION + "0" in b.send("GET", "/metrics")[1])


def no_watch_skips_a_change_that_cannot_be_decrypted():
    a.start()
    a.wait("/readyz")
    before = json.loads(b.send("GET", SECRETS)[1])["metadata"]["resourceVersion"]
    secrets, accounts = b.watch(SECRETS), b.watch(ACCOUNTS)
    kms.decrypt_hangs = True
    patch = {"Content-Type": "application/merge-patch+json"}
    equal(a.api.send("PATCH", SECRETS + "/four", patch, encode({"stringData": {"k": "new"}}))[0], 200)
    equal(a.send("DELETE", SECRETS + "/three")[0], 200)
    equal(a.send("POST", ACCOUNTS, {"metadata": {"name": "meanwhile"}})[0], 201)
    equal([secrets(), accounts()], ["ERROR", "ADDED"])
    equal(b.statuses(SECRETS + "/four?resourceVersion=0", SECRETS + "/three", SECRETS + "?watch=1"), [500, 404, 429])
    # The end of the datastore watch makes the server load all caches again.
    store.stop()
    store.start().ready()
    equal(accounts(), "ERROR")
    b.wait(ACCOUNTS + "/meanwhile")
    equal(b.statuses(SECRETS + "/four", SECRETS + "/two"), [500, 200])
    kms.decrypt_hangs = False
    b.wait(SECRETS)
    eventually("the new value", lambda: '"k":"bmV3"' in b.send("GET", SECRETS + "/four?resourceVersion=0")[1])
    contains(b.send("GET", f"{SECRETS}?watch=1&timeoutSeconds=5&resourceVersion={before}")[1], '"code":410')


def webhooks_and_crds_that_cannot_be_decrypted_are_not_taken_as_absent():
    a.start()
    a.wait("/readyz")
    kms.decrypts_to_fail = 1 << 30
    path = f"/apis/{ADMISSION}/v1/validatingwebhookconfigurations"
    version = {"name": "v1", "served": True, "storage": True, "schema": {"openAPIV3Schema": {"type": "object"}}}
    names = {"plural": "widgets", "kind": "Widget"}
    spec = {"group": "example.com", "scope": "Cluster", "names": names, "versions": [version]}
    crd = {"metadata": {"name": "widgets.example.com"}, "spec": spec}
    equal(a.send("POST", "/apis/apiextensions.k8s.io/v1/customresourcedefinitions", crd)[0], 201)
    equal(a.send("POST", path, {"metadata": {"name": "guard"}})[0], 201)
    b.wait(path, 500)
    status, text = b.send("POST", ACCOUNTS, {"metadata": {"name": "guarded"}})
    equal(status, 403, text)
    equal(b.statuses("/apis", "/apis/example.com/v1/widgets", "/api/v1/nodes"), [503, 503, 200])
    kms.decrypts_to_fail = 0
    b.wait("/apis/example.com/v1/widgets")
    eventually("the write", lambda: b.send("POST", ACCOUNTS, {"metadata": {"name": "guarded"}})[0] == 201)


main(
    [
        an_invalid_file_stops_the_start,
        an_unchanged_update_rewrites_only_a_stale_object,
        a_missing_key_at_the_start_affects_only_its_resource,
        a_value_with_an_unknown_key_is_an_error_until_the_key_arrives,
        a_file_that_drops_a_key_in_use_waits_for_the_rewrite,
        settings_without_effect_are_reported_and_the_legacy_kind_is_read,
        a_file_with_an_unreachable_plugin_is_not_loaded,
        a_new_key_id_makes_objects_stale,
        a_hanging_plugin_affects_only_the_values_that_need_it,
        a_throttled_call_is_repeated,
        a_server_that_starts_without_its_plugin_serves_the_other_resources,
        no_watch_skips_a_change_that_cannot_be_decrypted,
        webhooks_and_crds_that_cannot_be_decrypted_are_not_taken_as_absent,
    ]
)
