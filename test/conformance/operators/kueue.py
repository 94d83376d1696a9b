#!/usr/bin/env python3
"""Kueue, installed by its chart, runs in a pod of a real node and admits jobs as their quota allows."""
import json

from conformance.nodes.images import Archive, layer, with_libraries
from conformance.nodes.node_host import BUSYBOX
from conformance.nodes.real_cluster import RealCluster
from conformance.operators.cert_manager_parts import HELM
from conformance.operators.programs import installed, module
from harness import equal, eventually, kubectl_env, main, run
from harness.namespaces import isolate

MODULE, VERSION = "sigs.k8s.io/kueue", "v0.17.0"
IMAGE = {"repository": "example.test/kueue", "tag": VERSION, "pullPolicy": "Never"}


def apply(kind, name, spec, version="kueue.x-k8s.io/v1beta2", **metadata):
    return c.kubectl("apply", "-f", "-", stdin=json.dumps({"apiVersion": version, "kind": kind, "metadata": {"name": name, **metadata}, "spec": spec}))


def add_job(name, *command):
    container = {"name": "c", "image": BUSYBOX, "command": command, "resources": {"requests": {"cpu": "100m"}}}
    apply("Job", name, {"template": {"spec": {"restartPolicy": "Never", "containers": [container]}}}, "batch/v1", labels={"kueue.x-k8s.io/queue-name": "team"})


def its_chart_is_installed():
    images = Archive()
    images.add("{repository}:{tag}".format(**IMAGE), [c.base, layer({**with_libraries("true"), "/manager": program})], User="65532:65532")
    c.load(images)
    run(HELM, "install", "kueue", chart, "-n", "kueue-system", "--create-namespace", "--wait", "--set-json", "controllerManager.manager.image=" + json.dumps(IMAGE),
        env=kubectl_env(str(c.kubeconfig)), timeout=400)


def a_job_is_admitted():
    eventually("its webhook answers", lambda: apply("ResourceFlavor", "plain", {}), seconds=120)
    quota = {"coveredResources": ["cpu"], "flavors": [{"name": "plain", "resources": [{"name": "cpu", "nominalQuota": "100m"}]}]}
    apply("ClusterQueue", "all", {"namespaceSelector": {}, "resourceGroups": [quota]})
    apply("LocalQueue", "team", {"clusterQueue": "all"})
    add_job("first", "sh", "-c", "until [ -e /tmp/end ]; do sleep 1; done")
    c.kubectl("wait", "job/first", "--for=jsonpath={.status.ready}=1", "--timeout=120s")


def the_next_one_waits_for_its_turn():
    add_job("second", "true")
    waiting = "/apis/visibility.kueue.x-k8s.io/v1beta2/clusterqueues/all/pendingworkloads"
    eventually("its own API server tells of it", lambda: "job-second" in c.kubectl("get", "--raw", waiting), seconds=60)
    equal(c.field(".spec.suspend", "job/second"), "true")
    c.kubectl("exec", "job/first", "--", "touch", "/tmp/end")
    c.kubectl("wait", "jobs", "--all", "--for=condition=Complete", "--timeout=120s")


def its_webhook_converts():
    equal(c.field(".items[*].spec.queueName", "workloads.v1beta1.kueue.x-k8s.io"), "team team")


program, chart = installed(MODULE + "/cmd/kueue", VERSION), module(MODULE, VERSION) / "charts/kueue"
isolate()
c = RealCluster()
c.join()
c.add_proxy_and_dns()
main([its_chart_is_installed, a_job_is_admitted, the_next_one_waits_for_its_turn, its_webhook_converts])
