#!/usr/bin/env python3
"""A custom resource whose versions say things otherwise, with a webhook of the test's own that converts them: on one master, with kubectl."""
import json
import os
import subprocess

from harness import KUBECTL, Cluster, contains, equal, eventually, kubectl_env, main
from harness.https_server import Json, serve

c = Cluster("--members", "1")
asked = []  # (desired version, number of objects), as they came
trouble = None  # what is answered instead

# v1 has spec.address "host:port"; v2 has both apart.


class Converter(Json):
    def answer(self, path, review):
        request = review["request"]
        asked.append((request["desiredAPIVersion"], len(request["objects"])))
        out = []
        for thing in request["objects"]:
            spec = thing.get("spec", {})
            if request["desiredAPIVersion"].endswith("/v2"):
                host, _, number = spec.pop("address", ":0").partition(":")
                spec |= {"host": host, "port": int(number)}
            else:
                spec["address"] = f"{spec.pop('host', '')}:{spec.pop('port', 0)}"
            thing |= {"apiVersion": request["desiredAPIVersion"], "spec": spec}
            out.append(thing)
        response = {"uid": request["uid"], "result": {"status": "Success"}, "convertedObjects": out}
        if trouble:
            response |= trouble(out)
        return {"apiVersion": review["apiVersion"], "kind": review["kind"], "response": response}


port, authority = serve(Converter, "hook.default.svc")


def version(name, storage, **properties):
    spec = {"type": "object", "properties": properties}
    return {"name": name, "served": True, "storage": storage, "subresources": {"status": {}}, "selectableFields": [{"jsonPath": ".spec." + field} for field in properties],
            "schema": {"openAPIV3Schema": {"type": "object", "properties": {"spec": spec, "status": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}}}}


def definition(stored="v1", to=None):
    return {"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition", "metadata": {"name": "links.net.example.com"}, "spec": {
        "group": "net.example.com", "scope": "Namespaced", "names": {"plural": "links", "kind": "Link"},
        "versions": [version("v1", stored == "v1", address={"type": "string"}),
                     version("v2", stored == "v2", host={"type": "string"}, port={"type": "integer"}, weight={"type": "integer"})],
        "conversion": {"strategy": "Webhook", "webhook": {
            "conversionReviewVersions": ["v1"], "clientConfig": {"url": f"https://127.0.0.1:{to or port}/convert", "caBundle": authority}}}}}


def apply(thing, *args, **kw):
    return c.kubectl("apply", *args, "-f", "-", stdin=json.dumps(thing), **kw)


def link(version, name, **spec):
    return {"apiVersion": f"net.example.com/{version}", "kind": "Link", "metadata": {"name": name}, "spec": spec}


def get(version, name=None):
    return json.loads(c.kubectl("get", f"links.{version}.net.example.com", *([name] if name else []), "-o", "json"))


def stored(name):
    return json.loads(c.coxctl("get", f"/registry/net.example.com/links/default/{name}").split("\n", 1)[1])


def what_is_written_in_one_version_is_read_in_the_other():
    apply(definition())
    c.kubectl("wait", "--for=condition=Established", "crd/links.net.example.com", "--timeout=30s")
    apply(link("v1", "one", address="a:1"))
    c.kubectl("create", "-f", "-", stdin=json.dumps(link("v2", "two", host="b", port=2)))
    equal(get("v2", "one")["spec"], {"host": "a", "port": 1})
    equal(get("v1", "two")["spec"], {"address": "b:2"})
    equal([stored(n)["apiVersion"] for n in ("one", "two")], ["net.example.com/v1"] * 2)
    equal(stored("two")["spec"], {"address": "b:2"})
    equal([(i["apiVersion"], i["spec"]["host"]) for i in get("v2")["items"]], [("net.example.com/v2", "a"), ("net.example.com/v2", "b")])


def changes_are_made_in_the_version_of_who_makes_them():
    written = c.kubectl_json("patch", "links.v2.net.example.com", "one", "--type=merge", "-p", '{"spec":{"port":5,"weight":1}}')
    equal(written["spec"], {"host": "a", "port": 5}, "the response lacks what the storage version cannot hold")
    c.kubectl("patch", "links.v2.net.example.com", "one", "--type=merge", "-p", '{"spec":{"port":11}}')
    equal(stored("one")["spec"], {"address": "a:11"})
    before = get("v2", "one")["metadata"]
    c.kubectl("patch", "links.v2.net.example.com", "one", "--type=merge", "-p", '{"spec":{"port":11}}')
    equal(get("v2", "one")["metadata"]["resourceVersion"], before["resourceVersion"])
    apply(link("v2", "three", host="c", port=3), "--server-side")
    apply(link("v2", "three", host="c", port=4), "--server-side")
    equal(get("v1", "three")["spec"], {"address": "c:4"})
    c.kubectl("patch", "links.v2.net.example.com", "three", "--subresource=status", "--type=merge", "-p", '{"status":{"up":true}}')
    equal((get("v1", "three")["status"], get("v1", "three")["spec"]), ({"up": True}, {"address": "c:4"}))


def dry_runs_and_no_ops_return_what_a_read_would():
    created = json.loads(apply(link("v2", "dry", host="d", port=1, weight=1), "--dry-run=server", "-o=json"))
    equal((created["spec"], created["metadata"].get("resourceVersion")), ({"host": "d", "port": 1}, None))
    for mode in ("server", "none"):
        patched = c.kubectl_json("patch", "links.v2.net.example.com", "one", "--type=merge", "-p", '{"spec":{"weight":1}}', "--dry-run=" + mode)
        equal(patched["spec"], {"host": "a", "port": 11})


def a_write_stays_if_its_response_cannot_be_converted():
    global trouble
    trouble = lambda out: {"convertedObjects": []} if out[0]["apiVersion"].endswith("/v2") else {}
    _, output = apply(link("v2", "kept", host="k", port=1), check=False)
    trouble = None
    contains(output, "returned 0 objects")
    equal(get("v2", "kept")["spec"], {"host": "k", "port": 1})


def fields_select_in_the_version_that_is_asked_for():
    path = "/apis/net.example.com/v2/links?fieldSelector=spec.host%3Db"
    listed = json.loads(c.kubectl("get", "--raw", path))
    equal([i["metadata"]["name"] for i in listed["items"]], ["two"])
    for address in ("x:1", "b:1", "b:2", "y:2", "z:2"):
        apply(link("v1", "moves", address=address))
    c.kubectl("delete", "links", "moves")
    events = map(json.loads, c.kubectl("get", "--raw", f"{path}&watch=1&timeoutSeconds=2&resourceVersion={listed['metadata']['resourceVersion']}").splitlines())
    equal([(e["type"], *e["object"]["spec"].values()) for e in events], [("ADDED", "b", 1), ("MODIFIED", "b", 2), ("DELETED", "b", 2)])


def many_are_converted_together_and_once():
    many = {"apiVersion": "v1", "kind": "List", "items": [link("v1", f"many-{i}", address=f"m:{i}") for i in range(1200)]}
    c.kubectl("create", "-f", "-", stdin=json.dumps(many), timeout=300)
    asked.clear()
    equal(len([i for i in get("v2")["items"] if i["spec"]["host"] == "m"]), 1200)
    equal(len(asked) < 10, True, asked)
    asked.clear()
    get("v2"), get("v2", "many-7")
    equal(asked, [])


def watches_show_the_version_that_they_are_of():
    watches = [subprocess.Popen(
        [KUBECTL, "get", "links.v2.net.example.com", "--field-selector=metadata.name=seen", "--watch", "-o", "jsonpath={.spec.host}{\"\\n\"}"],
        stdout=subprocess.PIPE, text=True, env={**os.environ, **kubectl_env(c.kubeconfig)}) for _ in range(5)]
    try:
        # The next change is seen by all, whenever they began.
        apply(link("v1", "seen", address="begun:1"))
        for watch in watches:
            equal(watch.stdout.readline().strip(), "begun")
        asked.clear()
        c.kubectl("patch", "links.v1.net.example.com", "seen", "--type=merge", "-p", '{"spec":{"address":"after:2"}}')
        for watch in watches:
            equal(watch.stdout.readline().strip(), "after")
        equal(asked, [("net.example.com/v2", 1)])
    finally:
        for watch in watches:
            watch.kill(), watch.wait()


def another_version_may_be_stored_from_now_on():
    apply(definition(stored="v2"))
    equal(json.loads(c.kubectl("get", "crd", "links.net.example.com", "-o", "json"))["status"]["storedVersions"], ["v1", "v2"])
    eventually("what is written is of the new version", lambda: (
        apply(link("v1", "new", address="n:1")), c.kubectl("delete", "links", "new") if stored("new")["apiVersion"].endswith("v1") else True)[1] is True)
    equal((stored("one")["apiVersion"], get("v2", "one")["spec"]["port"], get("v1", "one")["spec"]), ("net.example.com/v1", 11, {"address": "a:11"}))
    # To write it back as it is moves it, as migrations do.
    c.kubectl("replace", "-f", "-", stdin=json.dumps(get("v1", "one")))
    equal((stored("one")["apiVersion"], stored("one")["spec"]["port"]), ("net.example.com/v2", 11))


def wrong_answers_are_told_and_stop_nobody_else():
    global trouble
    whose = "conversion webhook for net.example.com/v2, Kind=Link"
    for wrong, text in (
            (lambda out: {"result": {"status": "Failure", "message": "not today"}}, f"{whose} failed: not today"),
            (lambda out: {"convertedObjects": []}, f"{whose} returned 0 objects, expected 1"),
            (lambda out: {"uid": "another"}, "expected response.uid="),
            (lambda out: {"convertedObjects": [{**o, "metadata": {**o["metadata"], "name": "else"}} for o in out]}, "must have the same name: fresh != else"),
            (lambda out: {"convertedObjects": [{**o, "apiVersion": "net.example.com/v3"} for o in out]}, "expected net.example.com/v1, received net.example.com/v3")):
        trouble = None
        apply(link("v2", "fresh", host="f", port=len(text)))
        trouble = wrong
        code, out = c.kubectl("get", "links.v1.net.example.com", "fresh", check=False)
        equal(code, 1)
        contains(out, text)
        equal(get("v2", "fresh")["spec"]["host"], "f")
    trouble = None


def what_nobody_converts_any_more_can_still_be_deleted():
    apply(definition(stored="v2", to=1))
    eventually("the webhook is gone", lambda: c.kubectl("get", "links.v1.net.example.com", "fresh", check=False)[0] == 1)
    contains(c.kubectl("get", "links.v1.net.example.com", "fresh", check=False)[1], "failed: Post \"https://127.0.0.1:1/convert?timeout=30s\"")
    c.kubectl("delete", "--raw", "/apis/net.example.com/v1/namespaces/default/links/two")
    c.kubectl("delete", "crd", "links.net.example.com", "--timeout=60s")
    equal(c.kubectl("get", "crd", "-o", "name"), "")


main([
    what_is_written_in_one_version_is_read_in_the_other,
    changes_are_made_in_the_version_of_who_makes_them,
    dry_runs_and_no_ops_return_what_a_read_would,
    a_write_stays_if_its_response_cannot_be_converted,
    fields_select_in_the_version_that_is_asked_for,
    many_are_converted_together_and_once,
    watches_show_the_version_that_they_are_of,
    another_version_may_be_stored_from_now_on,
    wrong_answers_are_told_and_stop_nobody_else,
    what_nobody_converts_any_more_can_still_be_deleted,
])
