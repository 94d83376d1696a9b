#!/usr/bin/env python3
"""Long lists share their encoded pieces, and still hold exactly what each request selects."""

import base64
import gzip
import itertools
import json
import random
import urllib.parse

from harness import Cluster, equal, eventually, main
from harness.api_servers import api_of

api = api_of(Cluster("--members", "1"))
PATH = "/api/v1/namespaces/default/configmaps"
PROTOBUF = "application/vnd.kubernetes.protobuf"
METADATA = PROTOBUF + ";as=PartialObjectMetadataList;g=meta.k8s.io;v=v1"
JSON_METADATA = METADATA.replace(PROTOBUF, "application/json")
FORMATS = "application/json", PROTOBUF, METADATA, JSON_METADATA, JSON_METADATA + "beta1"
rng = random.Random(1)


def write(method, name):
    labels = {"half": rng.choice("ab")}
    body = {"metadata": {"name": name, "labels": labels}, "data": {"a": rng.randbytes(rng.randrange(9000)).hex()}}
    body["metadata"]["annotations"] = {"note": rng.randbytes(800).hex()}  # only the metadata of all is long
    path = PATH if method == "POST" else f"{PATH}/{name}"
    content = None if method == "DELETE" else json.dumps(body).encode()
    equal(api.send(method, path, {"Content-Type": "application/json"}, content)[0] // 100, 2, f"{method} {name}")


def fields_of(message):
    """The length-delimited fields of a protobuf message, as pairs."""
    at = 0

    def varint():
        nonlocal at
        value = 0
        for shift in itertools.count(0, 7):
            value |= (message[at] & 0x7F) << shift
            at += 1
            if message[at - 1] < 0x80:
                return value

    while at < len(message):
        tag, size = varint(), varint()
        if tag & 7 == 2:
            equal(at + size <= len(message), True, "the field is whole")
            yield tag >> 3, message[at : at + size]
            at += size


def page(accept, query, encoding="identity"):
    """The items, and the token of the next page."""
    headers = {"Accept": accept, "Accept-Encoding": encoding}
    status, got, body = api.send("GET", f"{PATH}?{urllib.parse.urlencode(query)}", headers, None)
    equal(status, 200, query)
    body = gzip.decompress(body) if got["Content-Encoding"] else body
    if not accept.startswith(PROTOBUF):
        parsed = json.loads(body)
        return parsed["items"], parsed["metadata"].get("continue", "")
    (_, metadata), *items = fields_of(dict(fields_of(body[4:]))[2])
    return items, dict(fields_of(metadata)).get(3, b"").decode()


def listed(accept, selector, limit, encoding="identity"):
    items, token = page(accept, {"labelSelector": selector, "limit": limit}, encoding)
    while token:
        more, token = page(accept, {"labelSelector": selector, "limit": limit, "continue": token}, encoding)
        items += more
    return items


def long_lists_equal_short_pages_while_objects_change():
    names = [f"c{i:03}" for i in range(0, 200, 2)]
    for name in names:
        write("POST", name)
    for step in range(6):
        for accept, selector in itertools.product(FORMATS if step < 2 else FORMATS[:3], ("", "half=a")):
            short = listed(accept, selector, 6)
            equal(len(short) > 30, True, "the list is long")
            for limit, encoding in itertools.product((0, 0, 40), ("gzip", "identity")):
                equal(listed(accept, selector, limit, encoding) == short, True, (step, accept, selector, limit))
        write("DELETE", names.pop(0))
        write("DELETE", names.pop(rng.randrange(len(names))))
        write("PUT", rng.choice(names))
        write("POST", f"c{41 * step + 1 | 1:03}")


def lists_show_what_single_objects_do(path=PATH):
    def get(where, kind):
        status, _, body = api.send("GET", where, {"Accept": f"application/json;as={kind};g=meta.k8s.io;v=v1"}, None)
        equal(status, 200, body)
        return json.loads(body)

    item = get(path, "PartialObjectMetadataList")["items"][0]
    single = f"{path}/{item['metadata']['name']}"
    equal(item, get(single, "PartialObjectMetadata"))
    for include in "Metadata", "Object", "None":
        rows = [get(f"{where}?includeObject={include}", "Table")["rows"][0] for where in (path, single)]
        # The last cell is the age.
        equal(*[(row["cells"][:-1], row["object"]) for row in rows], include)


def paging_options_and_tokens_are_upstreams():
    roles, names = "/apis/rbac.authorization.k8s.io/v1/namespaces/default/roles", ["a", "b..c", "d"]
    for name in names:
        api.expect(201, "POST", roles, {"metadata": {"name": name}})

    def get(query):
        body = api.expect(200, "GET", f"{roles}?{query}")
        return [item["metadata"]["name"] for item in body["items"]], body["metadata"]

    def token(revision, start):
        text = json.dumps({"v": "meta.k8s.io/v1", "rv": revision, "start": start})
        return urllib.parse.quote(base64.urlsafe_b64encode(text.encode()).rstrip(b"="))

    _, first = get("limit=1")
    revision = int(first["resourceVersion"])
    equal(get("continue=" + first["continue"])[0], names[1:])
    equal("=" not in first["continue"], True, "kube-apiserver rejects padding")
    for start in ("/a\0", "/aa", "/aaa"):
        equal(get("continue=" + token(revision, start))[0], names[1:], "kube-apiserver's token")
    api.expect(504, "GET", f"{roles}?continue={token(revision + 10**6, 'b')}")
    for query in ("resourceVersion=0&limit=1", "limit=-1"):
        equal(get(query)[0], names, query)
    api.expect(400, "GET", roles + "?limit=-x")


def field_selectors_see_the_defaults_of_a_crd():
    def set_schema(method, path, color):
        spec = {"type": "object", "properties": {"color": {"type": "string", **color}}}
        version = {"name": "v1", "served": True, "storage": True, "selectableFields": [{"jsonPath": ".spec.color"}]}
        version["schema"] = {"openAPIV3Schema": {"type": "object", "properties": {"spec": spec}}}
        columns = {"string": ".spec.color", "date": ".metadata.creationTimestamp"}
        version["additionalPrinterColumns"] = [{"name": t, "type": t, "jsonPath": p} for t, p in columns.items()]
        crd = {"group": "a.test", "scope": "Cluster", "names": {"plural": "ws", "kind": "W"}, "versions": [version]}
        kind = "application/json" if method == "POST" else "application/merge-patch+json"
        body = json.dumps({"metadata": {"name": "ws.a.test"}, "spec": crd}).encode()
        equal(api.send(method, path, {"Content-Type": kind}, body)[0] // 100, 2)

    def count(selector):
        return len(api.expect(200, "GET", f"{things}?fieldSelector={selector}")["items"])

    crds, things = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions", "/apis/a.test/v1/ws"
    set_schema("POST", crds, {})
    eventually("it is served", lambda: api.expect(200, "GET", things))
    api.expect(201, "POST", things, {"apiVersion": "a.test/v1", "kind": "W", "metadata": {"name": "w"}, "spec": {}})
    equal((count("spec.color=red"), count("spec.color!=red")), (0, 1))
    lists_show_what_single_objects_do(things)
    set_schema("PATCH", crds + "/ws.a.test", {"default": "red"})
    eventually("the default applies", lambda: api.expect(200, "GET", things + "/w")["spec"] == {"color": "red"})
    equal((count("spec.color=red"), count("spec.color!=red")), (1, 0))
    lists_show_what_single_objects_do(things)
    api.expect(200, "DELETE", things + "?fieldSelector=spec.color!=red")
    equal(count(""), 1)


main(
    [
        long_lists_equal_short_pages_while_objects_change,
        lists_show_what_single_objects_do,
        paging_options_and_tokens_are_upstreams,
        field_selectors_see_the_defaults_of_a_crd,
    ]
)
