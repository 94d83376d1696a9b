"""Services, endpoints, ingresses, addresses."""
import statistics
import time

from behaviour import behaviour, condition, eventually, refused, true
from harness import equal
from objects import has_status, lives, pod, running, workload

SLICE = "kubernetes.io/service-name"


def service(name="web", port=80, **spec):
    return {"metadata": {"name": name}, "spec": {"selector": {"app": name}, "ports": [{"name": "http", "port": port, "targetPort": 8080}], **spec}}


@behaviour("kubernetes.default Endpoints and EndpointSlices")
def own_endpoints(p):
    address, port = p.api.address.split(":")
    subsets = p.api.things("endpoints", "default").get("kubernetes")["subsets"]
    equal([(s["addresses"], [x["port"] for x in s["ports"]]) for s in subsets], [([{"ip": address}], [int(port)])])
    slices = p.api.things("endpointslices", "default").items(labelSelector=f"{SLICE}=kubernetes")
    equal([(e["addresses"], s["ports"][0]["port"]) for s in slices for e in s["endpoints"]], [([address], int(port))])


@behaviour("Kubernetes Service")
def own_service(p):
    found = p.api.things("services", "default").get("kubernetes")["spec"]
    equal([(x["name"], x["port"], x["protocol"]) for x in found["ports"]], [("https", 443, "TCP")])
    true(found["clusterIP"] not in ("", "None"), found)


@behaviour("Find Kubernetes Service in default Namespace")
def found_service(p):
    true(("default", "kubernetes") in [(s["metadata"]["namespace"], s["metadata"]["name"]) for s in p.api.things("services").items()], "in the list of all")


def matching(p, seen):
    """Two services of two pods, one of which is not ready for both: seen(service) is the addresses that it has."""
    services, pods = p.things("services"), p.things("pods")
    services.create(service())
    services.create({"metadata": {"name": "named"}, "spec": {"selector": {"app": "web"}, "ports": [{"name": "a", "port": 3000, "targetPort": "a-port"}]}})
    equal(eventually("it is told that there are none", lambda: [seen("web")]), [[]])
    for i in range(2):
        made = pod(f"web-{i}", {"app": "web"})
        made["spec"]["containers"][0]["ports"] = [{"name": "a-port", "containerPort": 3000 + i}]
        pods.create(made)
    addresses = sorted(x["status"]["podIP"] for x in running(pods, 2))
    eventually("both are told", lambda: seen("web") == [(a, 8080) for a in addresses])
    eventually("each has its own port of a name", lambda: sorted(port for _, port in seen("named")) == [3000, 3001])
    pods.delete("web-0", gracePeriodSeconds=0)
    eventually("one has left", lambda: len(seen("web")) == 1)
    services.delete("web")


@behaviour("EndpointSlice, creation/deletion")
def slices_of_pods(p):
    slices = p.things("endpointslices")
    mine = lambda name: slices.items(labelSelector=f"{SLICE}={name}")
    matching(p, lambda name: sorted((a, s["ports"][0]["port"]) for s in mine(name) for e in s["endpoints"] or [] if e["conditions"]["ready"] for a in e["addresses"]))
    eventually("they go with their service", lambda: not mine("web"))
    left = mine("named")[0]
    equal((left["addressType"], left["metadata"]["labels"]["endpointslice.kubernetes.io/managed-by"], left["metadata"]["ownerReferences"][0]["kind"]),
          ("IPv4", "endpointslice-controller.k8s.io", "Service"))
    one = left["endpoints"][0]
    equal((one["targetRef"]["kind"], one["targetRef"]["name"], one["conditions"]), ("Pod", "web-1", {"ready": True, "serving": True, "terminating": False}))


@behaviour("Endpoints, creation/deletion")
def endpoints_of_pods(p):
    endpoints = p.things("endpoints")
    matching(p, lambda name: sorted((a["ip"], s["ports"][0]["port"]) for s in endpoints.get(name).get("subsets", []) for a in s.get("addresses", [])))
    eventually("they go with their service", lambda: endpoints.gone("web"))


@behaviour('EndpointSlice, "empty" Service')
def empty_slice(p):
    p.things("services").create(service())
    slices = p.things("endpointslices")
    found = eventually("it has one", lambda: slices.items(labelSelector=f"{SLICE}=web"))
    equal((len(found), found[0]["endpoints"] or []), (1, []))
    p.things("services").delete("web")
    eventually("it goes", lambda: not slices.items(labelSelector=f"{SLICE}=web"))


@behaviour('Endpoints, "empty" Service')
def empty_endpoints(p):
    p.things("services").create(service())
    endpoints = p.things("endpoints")
    equal(eventually("they are there", lambda: [endpoints.get("web").get("subsets", [])]), [[]])
    p.things("services").delete("web")
    eventually("they go", lambda: endpoints.gone("web"))


@behaviour("EndpointSlice API")
def slice_api(p):
    def make(name):
        return {"addressType": "IPv4", "endpoints": [{"addresses": ["10.9.8.7"]}], "ports": [{"name": "http", "port": 80}]}
    made = lives(p, "endpointslices", make, lambda x: x["endpoints"][0].update(addresses=["10.9.8.6"]))
    equal(made["ports"], [{"name": "http", "port": 80, "protocol": "TCP"}])


@behaviour("EndpointSlice Mirroring")
def mirroring(p):
    p.things("services").create({"metadata": {"name": "outside"}, "spec": {"ports": [{"port": 80}]}})
    endpoints, slices = p.things("endpoints"), p.things("endpointslices")
    mirrored = lambda: [(e["addresses"], s["ports"][0]["port"]) for s in slices.items(labelSelector=f"{SLICE}=outside,endpointslice.kubernetes.io/managed-by=endpointslicemirroring-controller.k8s.io")
                        for e in s["endpoints"] or []]
    endpoints.create({"metadata": {"name": "outside"}, "subsets": [{"addresses": [{"ip": "10.1.2.3"}], "ports": [{"port": 80}]}]})
    eventually("what is made", lambda: mirrored() == [(["10.1.2.3"], 80)])
    endpoints.change("outside", lambda e: e.update(subsets=[{"addresses": [{"ip": "10.2.3.4"}], "ports": [{"port": 81}]}]))
    eventually("what is changed", lambda: mirrored() == [(["10.2.3.4"], 81)])
    endpoints.delete("outside")
    eventually("what is deleted", lambda: not mirrored())


@behaviour("Endpoint resource lifecycle")
def endpoints_live(p):
    def make(name):
        return {"subsets": [{"addresses": [{"ip": "10.0.0.24"}], "ports": [{"name": "http", "port": 80, "protocol": "TCP"}]}]}
    lives(p, "endpoints", make, lambda x: x["subsets"][0]["addresses"][0].update(ip="10.0.0.25"))


def ingress(name):
    back = {"service": {"name": "default-backend", "port": {"number": 80}}}
    return {"spec": {"ingressClassName": "none", "defaultBackend": back, "rules": [{"host": "a.example.com", "http": {"paths": [
        {"path": "/", "pathType": "Prefix", "backend": back}]}}]}}


@behaviour("Ingress API")
def ingresses(p):
    lives(p, "ingresses", ingress, lambda x: x["spec"]["rules"][0].update(host="b.example.com"))
    things = p.things("ingresses")
    things.create({"metadata": {"name": "x"}, **ingress("")})
    balanced = {"loadBalancer": {"ingress": [{"ip": "169.1.1.1"}]}}
    equal(things.patch("x", {"metadata": {"annotations": {"patchedstatus": "true"}}, "status": balanced}, sub="status")["status"], balanced)
    things.change("x", lambda x: x["status"]["loadBalancer"]["ingress"][0].update(ip="169.1.1.2"), "status")
    equal(things.get("x", "status")["status"]["loadBalancer"]["ingress"], [{"ip": "169.1.1.2"}])


@behaviour("IngressClass API")
def ingress_classes(p):
    lives(p, "ingressclasses", lambda name: {"spec": {"controller": "example.com/controller"}}, lambda x: x["spec"].update(parameters={
        "apiGroup": "example.com", "kind": "Any", "name": "x", "scope": "Cluster"}))
    refused(422, p.things("ingressclasses").create, {"metadata": {"name": p.name}, "spec": {"controller": "no-domain"}})


@behaviour("IPAddress API")
def addresses(p):
    things = p.things("ipaddresses")
    parent = {"group": "", "resource": "services", "namespace": p.ns, "name": "none"}
    own = [f"2001:db8:{int(p.name[1:]):x}::{i}" for i in (1, 2)]
    made = things.create({"metadata": {"name": own[0], "labels": {"place": p.name}}, "spec": {"parentRef": parent}})
    equal(made["spec"]["parentRef"]["name"], "none")
    equal(refused(422, things.create, {"metadata": {"name": "10.0.0.01"}, "spec": {"parentRef": parent}}).reason, "Invalid", "one way to write it")
    things.patch(own[0], {"metadata": {"annotations": {"patched": "true"}}})
    things.change(own[0], lambda a: a["metadata"]["annotations"].update(updated="true"))
    equal(refused(422, things.patch, own[0], {"spec": {"parentRef": {"name": "other"}}}).reason, "Invalid")
    things.delete(own[0])
    things.create({"metadata": {"name": own[1], "labels": {"place": p.name}}, "spec": {"parentRef": parent}})
    things.delete_all(labelSelector=f"place={p.name}")
    eventually("all are gone", lambda: not things.names(labelSelector=f"place={p.name}"))
    p.things("services").create(service())
    given = p.things("services").get("web")["spec"]["clusterIP"]
    equal(things.get(given)["spec"]["parentRef"]["name"], "web", "each service's address is one")


@behaviour("ServiceCIDR API")
def ranges(p):
    things = p.things("servicecidrs")
    eventually("the cluster's own is ready", lambda: condition(things.get("kubernetes"), "Ready")[0] == "True")
    equal(things.get("kubernetes", "status")["metadata"]["uid"], things.get("kubernetes")["metadata"]["uid"])
    lives(p, "servicecidrs", lambda name: {"spec": {"cidrs": [f"10.{100 + int(p.name[1:]) % 100}.0.0/24"]}})
    things.create({"metadata": {"name": p.name}, "spec": {"cidrs": [f"10.{100 + int(p.name[1:]) % 100}.1.0/24"]}})
    eventually("it is ready", lambda: condition(things.get(p.name), "Ready")[0] == "True")
    has_status(p, things, p.name)
    refused(422, things.patch, p.name, {"spec": {"cidrs": ["10.0.0.0/8"]}})
    p.things("services").create(service(clusterIP=f"10.{100 + int(p.name[1:]) % 100}.1.7"))
    things.delete(p.name)
    eventually("it is held by a service", lambda: condition(things.get(p.name), "Ready") == ("False", "Terminating"))
    p.things("services").patch("web", {"metadata": {"labels": {"still": "changes"}}})
    p.things("services").delete("web")
    eventually("it is gone", lambda: things.gone(p.name))


@behaviour("Service, complete ServiceStatus lifecycle")
def service_status(p):
    things = p.things("services")
    things.create(service(type="LoadBalancer"))
    balanced = {"loadBalancer": {"ingress": [{"ip": "203.0.113.1"}]}}
    patched = things.patch("web", {"metadata": {"annotations": {"patchedstatus": "true"}}, "status": balanced}, sub="status")
    equal([i["ip"] for i in patched["status"]["loadBalancer"]["ingress"]], ["203.0.113.1"])
    said = {"type": "StatusUpdate", "status": "True", "reason": "E2E", "message": "Set from a test", "lastTransitionTime": "2020-01-01T00:00:00Z"}
    with things.watch(resourceVersion=patched["metadata"]["resourceVersion"]) as watch:
        things.change("web", lambda s: s["status"].update(conditions=[said]), "status")
        watch.until(lambda s: condition(s, "StatusUpdate") == ("True", "E2E"))
        things.patch("web", {"metadata": {"labels": {"test-service": "patched"}}})
        watch.until(lambda s: s["metadata"].get("labels", {}).get("test-service") == "patched")
        things.delete("web")
        watch.until("DELETED")


@behaviour("Service, deletes a collection of services")
def services(p):
    lives(p, "services", lambda name: {"spec": service(name)["spec"]}, lambda x: x["spec"]["ports"][0].update(port=81))


@behaviour("Service endpoint latency, thresholds")
def latency(p):
    """Each of many services gets its endpoints. The limit is upstream's, and part of what is promised."""
    p.things("replicationcontrollers").create({"metadata": {"name": "web"}, "spec": {"replicas": 1, "selector": {"app": "web"}, "template": workload("web")["spec"]["template"]}})
    address = running(p.things("pods"), 1)[0]["status"]["podIP"]
    services_, endpoints, count, took = p.things("services"), p.things("endpoints"), 100, {}
    with endpoints.watch(resourceVersion=endpoints.list()["metadata"]["resourceVersion"]) as watch:
        began = {}
        for i in range(count):
            began[f"latency-{i}"] = time.monotonic()
            services_.create({"metadata": {"name": f"latency-{i}"}, "spec": {"selector": {"app": "web"}, "ports": [{"port": 80}]}})
        while len(took) < count:
            found = watch.until(lambda e: e.get("subsets"))
            equal(found["subsets"][0]["addresses"][0]["ip"], address)
            took.setdefault(found["metadata"]["name"], time.monotonic() - began[found["metadata"]["name"]])
    true(statistics.median(took.values()) < 50, "upstream's greatest for the 99th percentile is 50 s")
