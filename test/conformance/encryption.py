#!/usr/bin/env python3
"""Coxswain and kube-apiserver each fill a datastore under the same EncryptionConfiguration, with a KMS plugin that
is built on k8s.io/kms. Then they swap datastores. --record saves kube-apiserver's values for the unit tests."""

import base64
import json
import pathlib
import sys

from harness import COXSWAIN, SOURCE, equal, eventually, main, upstream
from harness.api_servers import LoneApi, ask_and_wait
from harness.stores import root, spawn

DATA = SOURCE / "test/data/encryption"
CORE = "/api/v1/namespaces/default/"
# The collection, its datastore prefix, and the prefix of its values.
CASES = [
    (CORE + "secrets", "secrets", b"k8s:enc:aescbc:v1:cbc32:"),
    (CORE + "limitranges", "limitranges", b"k8s:enc:aescbc:v1:cbc16:"),
    (CORE + "configmaps", "configmaps", b"k8s:enc:aesgcm:v1:gcm24:"),
    ("/apis/example.test/v1/namespaces/default/widgets", "example.test/widgets", b"k8s:enc:secretbox:v1:box:"),
    (CORE + "serviceaccounts", "serviceaccounts", b"k8s:enc:kms:v2:plugin:"),
    (CORE + "resourcequotas", "resourcequotas", b"k8s\0"),
    (CORE + "endpoints", "services/endpoints", b"k8s:enc:aesgcm:v1:gcm32:"),
]
CRD = {
    "metadata": {"name": "widgets.example.test"},
    "spec": {
        "group": "example.test",
        "scope": "Namespaced",
        "names": {"plural": "widgets", "kind": "Widget"},
        "versions": [
            {"name": "v1", "served": True, "storage": True, "schema": {"openAPIV3Schema": {"type": "object"}}}
        ],
    },
}
servers = []


def stored(api):
    found = json.loads(api.store.etcdctl("get", "--prefix", "/registry/", "-w", "json"))["kvs"]
    return {base64.b64decode(kv["key"]).decode(): base64.b64decode(kv.get("value", "")) for kv in found}


def both_start_with_the_plugin():
    program = upstream.program("kube-apiserver")
    plugin, socket = f"{root}/kms_plugin", pathlib.Path(root, "kms.sock")
    upstream.go("build", "-o", plugin, SOURCE / "test/conformance/kms_plugin/main.go")
    spawn([plugin, socket], "kms.log")
    eventually("the plugin listens", socket.exists)
    config = pathlib.Path(root, "config.yaml")
    config.write_text((DATA / "config.yaml").read_text().replace("/kms.sock", str(socket)))
    for name, path in (("upstream", program), ("ours", COXSWAIN)):
        api = LoneApi(name, path, f"--encryption-provider-config={config}")
        servers.append(api)
        checks = [api.answers(f"/{probe}/kms-providers") for probe in ("healthz", "readyz", "livez")]
        equal(checks, [True, True, False], name)


def both_use_the_same_providers():
    for api in servers:
        path = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions"
        ask_and_wait(api, {"method": "POST", "path": path, "body": CRD})
        for path, _, _ in CASES:
            kind = {"apiVersion": "example.test/v1", "kind": "Widget"} if "widgets" in path else {}
            api.expect(201, "POST", path, {**kind, "metadata": {"name": "vector", "labels": {"canary": api.name}}})
        values = stored(api)
        for _, folder, prefix in CASES:
            equal(values[f"/registry/{folder}/default/vector"][: len(prefix)], prefix, api.name)
    theirs, ours = map(stored, servers)
    equal([key for key in theirs.keys() & ours.keys() if theirs[key][:15] != ours[key][:15]][:5], [], "providers")
    if "--record" in sys.argv:
        lines = [f"{key} {base64.b64encode(value).decode()}\n" for key, value in theirs.items() if "/vector" in key]
        (DATA / "vectors.txt").write_text("".join(lines))


def each_reads_what_the_other_wrote():
    for api in servers:
        api.process.kill()
        api.process.wait()
    for api, other in (servers, servers[::-1]):
        api.command = [word.replace(api.store.client, other.store.client) for word in api.command]
        api.start()
        for path, _, _ in CASES:
            eventually(f"{api.name} lists {path}", lambda api=api, path=path: api.answers(path))
            equal(api.expect(200, "GET", path + "/vector")["metadata"]["labels"], {"canary": other.name})


main([both_start_with_the_plugin, both_use_the_same_providers, each_reads_what_the_other_wrote])
