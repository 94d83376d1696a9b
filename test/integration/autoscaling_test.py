#!/usr/bin/env python3
"""HorizontalPodAutoscalers for unmodified kubectl: the metrics come from a server of the test's, as from another API server."""
import datetime
import json
import time
import urllib.parse

from harness import Cluster, equal, eventually, main
from harness.https_server import Json, serve

USE = {"cpu": "10m", "queue": "0"}  # of each pod; of all


class Metrics(Json):
    """metrics.k8s.io and external.metrics.k8s.io."""

    def do_GET(self):
        url = urllib.parse.urlparse(self.path)
        now = datetime.datetime.now(datetime.timezone.utc).strftime("%Y-%m-%dT%H:%M:%SZ")
        if url.path.count("/") == 3:
            return self.say({"kind": "APIResourceList", "apiVersion": "v1", "groupVersion": url.path.removeprefix("/apis/"), "resources": []})
        items = None
        if url.path == "/apis/metrics.k8s.io/v1beta1/namespaces/default/pods":
            selector = urllib.parse.parse_qs(url.query)["labelSelector"][0]
            items = [{"metadata": {"name": p["metadata"]["name"]}, "timestamp": now, "window": "1s",
                      "containers": [{"name": x["name"], "usage": {"cpu": USE["cpu"]}} for x in p["spec"]["containers"]]}
                     for p in c.kubectl_json("get", "pods", "-l", selector)["items"]]
        elif url.path == "/apis/external.metrics.k8s.io/v1beta1/namespaces/default/queue":
            items = [{"metricName": "queue", "timestamp": now, "value": USE["queue"]}]
        self.say({"items": items}, 404 if items is None else 200)


def put_behind(c, *versions):
    """The server, as another API server behind the cluster's."""
    port, _ = serve(Metrics, "metrics.default.svc")
    c.kubectl("create", "service", "externalname", "metrics", "--external-name=localhost")
    for version in versions:
        number, _, group = version.partition(".")
        c.kubectl("apply", "-f", "-", stdin=json.dumps({
            "apiVersion": "apiregistration.k8s.io/v1", "kind": "APIService", "metadata": {"name": version},
            "spec": {"group": group, "version": number, "groupPriorityMinimum": 100, "versionPriority": 100, "insecureSkipTLSVerify": True,
                     "service": {"name": "metrics", "namespace": "default", "port": port}}}))


c = Cluster("--members", "1", "--hollow-nodes", "3", "--set", "horizontal-pod-autoscaler-sync-period: 1s", "--set", "horizontal-pod-autoscaler-downscale-stabilization: 4s")
put_behind(c, "v1beta1.metrics.k8s.io", "v1beta1.external.metrics.k8s.io")
WIDGETS = """
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: widgets.example.com}
spec:
  group: example.com
  scope: Namespaced
  names: {plural: widgets, kind: Widget}
  versions:
  - name: v1
    served: true
    storage: true
    schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}
    subresources: {status: {}, scale: {specReplicasPath: .spec.size, statusReplicasPath: .status.size, labelSelectorPath: .status.selector}}
"""


def replicas(what, path="{.spec.replicas}"):
    return c.kubectl("get", what, "-o", f"jsonpath={path}")


def a_deployment_follows_its_use():
    c.kubectl("create", "deployment", "web", "--image=example.test/a")
    c.kubectl("set", "resources", "deployment", "web", "--requests=cpu=100m")
    c.kubectl("rollout", "status", "deployment/web", "--timeout=30s")
    c.kubectl("autoscale", "deployment", "web", "--cpu=50%", "--min=1", "--max=4")
    eventually("it is measured", lambda: "10%/50%" in c.kubectl("get", "hpa", "web"))
    USE["cpu"] = "90m"
    eventually("as many as may be", lambda: replicas("deployment/web") == "4")
    # It has two replicas for only one sync period, but the Event remains.
    step = "New size: 2; reason: cpu resource utilization (percentage of request) above target"
    eventually("the first step", lambda: step in c.kubectl("describe", "hpa", "web"))
    USE["cpu"] = "50m"
    eventually("it rests", lambda: "DesiredWithinRange" in c.kubectl("describe", "hpa", "web") and "50%/50%" in c.kubectl("get", "hpa", "web"))
    version = replicas("hpa/web", "{.metadata.resourceVersion}")
    time.sleep(3)
    equal(replicas("hpa/web", "{.metadata.resourceVersion}"), version, "what has settled is written no more")
    USE["cpu"] = "10m"
    eventually("fewer, after a while", lambda: replicas("deployment/web") == "1")


def any_kind_with_a_scale_follows_a_queue():
    c.kubectl("apply", "-f", "-", stdin=WIDGETS)
    widget = {"apiVersion": "example.com/v1", "kind": "Widget", "metadata": {"name": "w"}, "spec": {"size": 1}}
    eventually("a widget", lambda: c.kubectl("apply", "-f", "-", stdin=json.dumps(widget)))
    c.kubectl("patch", "widget", "w", "--subresource=status", "--type=merge", "-p", '{"status":{"size":1,"selector":"app=w"}}')
    scaler = {"apiVersion": "autoscaling/v2", "kind": "HorizontalPodAutoscaler", "metadata": {"name": "w"},
              "spec": {"scaleTargetRef": {"apiVersion": "example.com/v1", "kind": "Widget", "name": "w"}, "maxReplicas": 9,
                       "metrics": [{"type": "External", "external": {"metric": {"name": "queue"}, "target": {"type": "AverageValue", "averageValue": "10"}}}]}}
    c.kubectl("apply", "-f", "-", stdin=json.dumps(scaler))
    USE["queue"] = "35"
    eventually("four of them", lambda: replicas("widget/w", "{.spec.size}") == "4")


def what_cannot_be_measured_is_told():
    scaler = {"apiVersion": "autoscaling/v2", "kind": "HorizontalPodAutoscaler", "metadata": {"name": "none"},
              "spec": {"scaleTargetRef": {"apiVersion": "apps/v1", "kind": "Deployment", "name": "none"}, "maxReplicas": 3}}
    c.kubectl("apply", "-f", "-", stdin=json.dumps(scaler))
    eventually("there is no such deployment", lambda: 'deployments.apps "none" not found' in c.kubectl("describe", "hpa", "none"))


main([a_deployment_follows_its_use, any_kind_with_a_scale_follows_a_queue, what_cannot_be_measured_is_told])
