#!/usr/bin/env python3
"""What the controllers do for unmodified kubectl, on one master; and who watched it goes on after it was killed."""
import json

from harness import Cluster, contains, equal, eventually, main

c = Cluster("--members", "1", "--hollow-nodes", "3")
MASTER = c.status()["members"][0]["name"]
ROLES = """
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: all-of-it}
aggregationRule: {clusterRoleSelectors: [{matchLabels: {part: "of-it"}}]}
rules: []
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: a-part, labels: {part: "of-it"}}
rules: [{apiGroups: [""], resources: [pods], verbs: [get]}]
"""
BY_HAND = """
apiVersion: v1
kind: Service
metadata: {name: outside}
spec: {ports: [{port: 5432}]}
---
apiVersion: v1
kind: Endpoints
metadata: {name: outside}
subsets: [{addresses: [{ip: 192.0.2.7}], ports: [{port: 5432}]}]
"""


def an_aggregated_role_holds_its_parts():
    c.kubectl("apply", "-f", "-", stdin=ROLES)
    eventually("the part's rules", lambda: c.kubectl_json("get", "clusterrole", "all-of-it")["rules"][0]["resources"] == ["pods"])
    entries = c.kubectl_json("get", "clusterrole", "all-of-it", "--show-managed-fields")["metadata"]["managedFields"]
    equal([(e["manager"], e["operation"]) for e in entries if "f:rules" in e["fieldsV1"]], [("clusterrole-aggregation-controller", "Apply")])
    c.kubectl("delete", "clusterrole", "a-part")
    eventually("no rules", lambda: not c.kubectl_json("get", "clusterrole", "all-of-it").get("rules"))


def a_parallel_stateful_set_shrinks_although_its_quota_is_full() -> None:
    template = {"metadata": {"labels": {"a": "b"}}, "spec": {"containers": [{"name": "c", "image": "web:1"}], "terminationGracePeriodSeconds": 0}}
    spec = {"replicas": 4, "podManagementPolicy": "Parallel", "selector": {"matchLabels": {"a": "b"}}, "template": template}
    kubectl = lambda *args, **how: c.kubectl("-n", "tight", *args, **how)
    pods = lambda: kubectl("get", "pods", "-o", "name").split()
    kubectl("create", "namespace", "tight")
    kubectl("create", "-f", "-", stdin=json.dumps({"apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": {"name": "s"}, "spec": spec}))
    eventually("four pods", lambda: len(pods()) == 4, seconds=60)
    kubectl("create", "quota", "q", "--hard=pods=3")
    eventually("the quota counts", lambda: kubectl("get", "quota", "q", "-o", "jsonpath={.status.used.pods}") == "4", seconds=60)
    kubectl("delete", "pod", "s-0")
    kubectl("scale", "statefulset", "s", "--replicas=2")
    eventually("two pods", lambda: pods() == ["pod/s-0", "pod/s-1"], seconds=60)
    kubectl("delete", "statefulset", "s", "--cascade=foreground")


def endpoints_made_by_hand_reach_proxies():
    c.kubectl("apply", "-f", "-", stdin=BY_HAND)
    slices = lambda: c.kubectl_json("get", "endpointslices", "-l", "kubernetes.io/service-name=outside")["items"]
    equal(eventually("a slice", slices)[0]["endpoints"][0]["addresses"], ["192.0.2.7"])


def a_drain_waits_for_the_budget_and_ends():
    # A pod that finds no node waits longer each time.
    eventually("three nodes take pods", lambda: [n["spec"].get("taints") for n in c.kubectl_json("get", "nodes")["items"]] == [None] * 3)
    c.kubectl("create", "deploy", "web", "--image=example.test/a", "--replicas=2")
    c.kubectl("create", "pdb", "web", "--selector=app=web", "--max-unavailable=1")
    c.kubectl("rollout", "status", "deploy/web", "--timeout=30s")
    eventually("one may go", lambda: c.kubectl_json("get", "pdb", "web")["status"]["disruptionsAllowed"] == 1)
    nodes = lambda: [p["spec"]["nodeName"] for p in c.kubectl_json("get", "pods", "-l", "app=web")["items"]]
    drained = nodes()[0]
    c.kubectl("drain", drained, "--ignore-daemonsets", "--timeout=40s", timeout=60)
    equal(drained in nodes(), False)
    c.kubectl("uncordon", drained)


def a_watch_goes_on_after_its_master_was_killed():
    c.kubectl("create", "configmap", "old", "--from-literal=is=there")
    maps = "/api/v1/namespaces/default/configmaps"
    version = json.loads(c.kubectl("get", "--raw", maps))["metadata"]["resourceVersion"]
    c.kubectl("create", "configmap", "new")
    c.kubectl("delete", "configmap", "old")
    c.cluster("kill-member", MASTER)
    c.cluster("start-member", MASTER)
    watch = f"{maps}?watch=1&timeoutSeconds=1&resourceVersion={version}"
    events = [json.loads(line) for line in eventually("it answers", lambda: c.kubectl("get", "--raw", watch)).splitlines()]
    equal([(e["type"], e["object"]["metadata"]["name"]) for e in events], [("ADDED", "new"), ("DELETED", "old")])
    equal(events[1]["object"]["data"], {"is": "there"})


def objects_that_lie_there_as_json_are_served():
    c.etcdctl("put", "/registry/configmaps/default/json",
              '{"kind":"ConfigMap","apiVersion":"v1","metadata":{"name":"json","namespace":"default"},"data":{"a":"b"}}')
    equal(c.kubectl_json("get", "configmap", "json")["data"], {"a": "b"})
    c.kubectl("label", "configmap", "json", "now=protobuf")
    definition = {"kind": "CustomResourceDefinition", "apiVersion": "apiextensions.k8s.io/v1beta1", "metadata": {"name": "olds.example.com", "uid": "1"},
                  "spec": {"group": "example.com", "version": "v1", "scope": "Namespaced", "names": {"plural": "olds", "kind": "Old"},
                           "validation": {"openAPIV3Schema": {"type": "object", "properties": {"a": {"type": "integer"}}}}},
                  "status": {"acceptedNames": {"plural": "olds", "kind": "Old"}, "storedVersions": ["v1"],
                             "conditions": [{"type": t, "status": "True"} for t in ("NamesAccepted", "Established")]}}
    c.etcdctl("put", "/registry/apiextensions.k8s.io/customresourcedefinitions/olds.example.com", json.dumps(definition))
    old = '{"kind": "Old", "apiVersion": "example.com/v1", "metadata": {"name": "x"}, "a": 1}'
    eventually("it is served", lambda: c.kubectl("create", "--raw", "/apis/example.com/v1/namespaces/default/olds", "-f", "-", stdin=old))
    contains(c.kubectl("get", "crd", "olds.example.com"), "olds")


main([an_aggregated_role_holds_its_parts, a_parallel_stateful_set_shrinks_although_its_quota_is_full,
      endpoints_made_by_hand_reach_proxies, a_drain_waits_for_the_budget_and_ends,
      a_watch_goes_on_after_its_master_was_killed, objects_that_lie_there_as_json_are_served])
