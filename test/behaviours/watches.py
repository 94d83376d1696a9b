"""Lists and watches: what a client that follows objects relies on."""
import threading

from behaviour import behaviour, eventually, refused, true
from harness import equal

TABLE = "application/json;as=Table;v=v1;g=meta.k8s.io"
ONLY_METADATA = "application/json;as=PartialObjectMetadata;v=v1;g=meta.k8s.io"


def config_map(name, labels=None, **data):
    return {"metadata": {"name": name, "labels": labels or {}}, "data": data}


@behaviour("watch-configmaps-with-multiple-watchers")
def several_watchers(p):
    maps = p.things("configmaps")
    with maps.watch(labelSelector="w=a") as a, maps.watch(labelSelector="w=b") as b, maps.watch(labelSelector="w in (a, b)") as both:
        for name in ("a", "b"):
            maps.create(config_map(name, {"w": name}))
            maps.patch(name, {"data": {"changed": "once"}})
            maps.delete(name)
        expected = lambda name: [("ADDED", name), ("MODIFIED", name), ("DELETED", name)]
        equal((a.seen(3), b.seen(3), both.seen(6)), (expected("a"), expected("b"), expected("a") + expected("b")))


@behaviour("watch-configmaps-from-resource-version")
def from_a_version(p):
    maps = p.things("configmaps")
    maps.create(config_map("x"))
    first = maps.patch("x", {"data": {"mutation": "1"}})
    maps.patch("x", {"data": {"mutation": "2"}})
    maps.delete("x")
    with maps.watch(resourceVersion=first["metadata"]["resourceVersion"]) as watch:
        changed, gone = watch.next(), watch.next()
    equal((changed["type"], changed["object"]["data"], gone["type"], gone["object"]["data"]), ("MODIFIED", {"mutation": "2"}, "DELETED", {"mutation": "2"}))
    true(int(gone["object"]["metadata"]["resourceVersion"]) > int(changed["object"]["metadata"]["resourceVersion"]), "a deletion has a version of its own")


@behaviour("watch-configmaps-closed-and-restarted")
def restarted(p):
    maps = p.things("configmaps")
    with maps.watch(labelSelector="w=r") as watch:
        maps.create(config_map("x", {"w": "r"}))
        maps.patch("x", {"data": {"mutation": "1"}})
        watch.next()
        last = watch.next()["object"]["metadata"]["resourceVersion"]
    maps.patch("x", {"data": {"mutation": "2"}})
    maps.delete("x")
    with maps.watch(labelSelector="w=r", resourceVersion=last) as watch:
        equal(watch.seen(2), [("MODIFIED", "x"), ("DELETED", "x")])


@behaviour("watch-configmaps-label-changed")
def label_changed(p):
    maps = p.things("configmaps")
    with maps.watch(labelSelector="w=in") as watch:
        maps.create(config_map("x", {"w": "in"}, mutation="0"))
        maps.patch("x", {"data": {"mutation": "1"}})
        equal(watch.seen(2), [("ADDED", "x"), ("MODIFIED", "x")])
        maps.patch("x", {"metadata": {"labels": {"w": "out"}}, "data": {"mutation": "2"}})
        left = watch.next()
        equal((left["type"], left["object"]["data"]["mutation"]), ("DELETED", "1"), "it left as it was seen last")
        maps.patch("x", {"data": {"mutation": "3"}})
        maps.patch("x", {"metadata": {"labels": {"w": "in"}}})
        back = watch.next()
        equal((back["type"], back["object"]["data"]["mutation"]), ("ADDED", "3"))
        maps.patch("x", {"data": {"mutation": "4"}})
        maps.delete("x")
        equal(watch.seen(2), [("MODIFIED", "x"), ("DELETED", "x")])


@behaviour("watch-consistency")
def same_order(p):
    maps, count = p.things("configmaps"), 60

    def write():
        for i in range(count // 3):
            maps.create(config_map(f"x{i}", {"w": "many"}))
            maps.patch(f"x{i}", {"data": {"a": "b"}})
            maps.delete(f"x{i}")
    with maps.watch(labelSelector="w=many") as whole:
        writer = threading.Thread(target=write)
        writer.start()
        versions = lambda watch, n: [watch.next()["object"]["metadata"]["resourceVersion"] for _ in range(n)]
        seen = versions(whole, 10)
        # Each begins where another one was.
        later = [(at, maps.watch(labelSelector="w=many", resourceVersion=seen[at])) for at in range(10)]
        seen += versions(whole, count - 10)
        writer.join()
        for at, watch in later:
            with watch:
                equal(versions(watch, count - at - 1), seen[at + 1:], f"from {at}")
    equal(seen, sorted(seen, key=int))


@behaviour("API Chunking, server should return chunks of results for list calls", alone="chunks")
def chunks(p):
    templates, count = p.things("podtemplates"), 40
    for i in range(count):
        templates.create({"metadata": {"name": f"template-{i:04}"}, "template": {"spec": {"containers": [{"name": "c", "image": "i"}]}}})
    page, found, version = templates.list(limit=17), [], None
    while True:
        meta = page["metadata"]
        version = version or meta["resourceVersion"]
        equal(meta["resourceVersion"], version, "all are of one moment")
        found += [i["metadata"]["name"] for i in page["items"]]
        if not meta.get("continue"):
            break
        equal((len(page["items"]), meta["remainingItemCount"]), (17, count - len(found)))
        if len(found) == 17:
            templates.delete("template-0039")
        page = templates.list(**{"limit": 17, "continue": meta["continue"]})
    equal(found, [f"template-{i:04}" for i in range(count)], "what was deleted meanwhile is there")
    equal(len(templates.list(limit=count + 1)["items"]), count - 1)


@behaviour("API Chunking, server should support continue listing from the last key even if the original version has been compacted away", alone="chunks", slow=True)
def compacted(p):
    templates, count = p.things("podtemplates"), 40
    for i in range(count):
        templates.create({"metadata": {"name": f"template-{i:04}"}, "template": {"spec": {"containers": [{"name": "c", "image": "i"}]}}})
    first = templates.list(limit=15)
    token = first["metadata"]["continue"]
    templates.delete("template-0039")
    latest = p.things("configmaps").create({"metadata": {"name": "later"}})["metadata"]["resourceVersion"]
    p.cluster.coxctl("compact", latest)
    gone = eventually("its moment is forgotten", lambda: refused(410, templates.list, **{"limit": 15, "continue": token}), seconds=90)
    equal(gone.reason, "Expired")
    again = gone.status["metadata"]["continue"]
    true(again not in ("", token), "the refusal says how to go on")
    second = templates.list(**{"limit": 15, "continue": again})
    third = templates.list(**{"limit": 15, "continue": second["metadata"]["continue"]})
    equal([i["metadata"]["name"] for i in second["items"] + third["items"]], [f"template-{i:04}" for i in range(15, count - 1)], "as things are now")
    equal((second["metadata"]["remainingItemCount"], third["metadata"].get("continue", "")), (count - 31, ""))
    versions = [int(page["metadata"]["resourceVersion"]) for page in (first, second, third)]
    true(versions[0] < versions[1] == versions[2], "and of one moment again")


@behaviour("API metadata HTTP return")
def no_metadata(p):
    review = {"apiVersion": "authorization.k8s.io/v1", "kind": "SelfSubjectAccessReview", "spec": {"resourceAttributes": {"verb": "get", "resource": "pods"}}}
    path = "/apis/authorization.k8s.io/v1/selfsubjectaccessreviews"
    no = refused(406, p.api.call, "POST", path, review, accept=TABLE)
    equal(no.reason, "NotAcceptable")
    maps = p.things("configmaps")
    maps.create(config_map("x", a="b"))
    table = p.api.call("GET", maps.path, accept=TABLE)
    equal((table["kind"], [c["name"] for c in table["columnDefinitions"]]), ("Table", ["Name", "Data", "Age"]))
    equal([r["cells"][:2] for r in table["rows"] if r["cells"][0] == "x"], [["x", 1]])
    only = p.api.call("GET", maps.at("x"), accept=ONLY_METADATA)
    equal((only["kind"], "data" in only), ("PartialObjectMetadata", False))
