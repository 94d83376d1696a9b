"""Where pods go: by an extender's word, by devices that they claim, by volumes; on a real master, asked by kubectl."""
import json

from harness import COXCTL, Cluster, contains, equal, eventually, main, run, scratch
from harness.https_server import Json, serve

GPU = """
apiVersion: resource.k8s.io/v1
kind: DeviceClass
metadata: {name: gpu}
spec: {selectors: [{cel: {expression: 'device.driver == "gpu.example.com"'}}]}
---
apiVersion: resource.k8s.io/v1
kind: ResourceSlice
metadata: {name: gpus}
spec:
  driver: gpu.example.com
  nodeName: hollow-node-1
  pool: {name: hollow-node-1, generation: 1, resourceSliceCount: 1}
  devices:
  - name: gpu-0
    attributes: {model: {string: A100}}
    capacity: {memory: {value: 80Gi}}
---
apiVersion: resource.k8s.io/v1
kind: ResourceClaimTemplate
metadata: {name: one-gpu}
spec:
  spec:
    devices:
      requests:
      - name: gpu
        exactly:
          deviceClassName: gpu
          selectors: [{cel: {expression: 'device.capacity["gpu.example.com"].memory.isGreaterThan(quantity("40Gi"))'}}]
"""
POD = """
apiVersion: v1
kind: Pod
metadata: {name: %s}
spec:
  terminationGracePeriodSeconds: 0
  containers: [{name: c, image: i, resources: {claims: [{name: gpu}]}}]
  resourceClaims: [{name: gpu, resourceClaimTemplateName: one-gpu}]
"""
LIMITED = """
apiVersion: v1
kind: Pod
metadata: {name: %s}
spec:
  terminationGracePeriodSeconds: 0
  containers: [{name: c, image: i, resources: {limits: {example.com/seat: 1}}}]
"""


class Extender(Json):
    """Has one seat, on hollow-node-2."""
    asked = []

    def answer(self, path, question):
        self.asked.append((path, question))
        names = question["NodeNames"]
        return {"NodeNames": [n for n in names if n == "hollow-node-2"], "FailedNodes": {n: "no seat" for n in names if n != "hollow-node-2"}}


port, authority = serve(Extender, "extender.example.com")
configuration = scratch() + "/scheduler.yaml"
with open(configuration, "w") as f:
    json.dump({"apiVersion": "kubescheduler.config.k8s.io/v1", "kind": "KubeSchedulerConfiguration",
               "extenders": [{"urlPrefix": f"https://localhost:{port}/seats", "filterVerb": "filter", "nodeCacheCapable": True, "enableHTTPS": True,
                              "tlsConfig": {"caData": authority}, "managedResources": [{"name": "example.com/seat", "ignoredByScheduler": True}]}]}, f)
c = Cluster("--members", "1", "--hollow-nodes", "3", "--set", "scheduler-config: " + configuration)


def node_of(pod):
    return c.kubectl_json("get", "pod", pod)["spec"].get("nodeName")


def explained(pod):
    return json.loads(run(COXCTL, "explain-scheduling", pod, "--kubeconfig", c.kubeconfig, "--scheduler-config", configuration, "-o", "json"))


def an_extender_says_where_its_pods_go():
    c.kubectl("apply", "-f", "-", stdin=LIMITED % "seated")
    eventually("the pod has a node", lambda: node_of("seated") == "hollow-node-2")
    path, question = Extender.asked[-1]
    equal((path, question["Pod"]["metadata"]["name"]), ("/seats/filter", "seated"))
    contains(question["NodeNames"], "hollow-node-2")


def a_pod_gets_the_device_that_its_template_asks_for():
    c.kubectl("apply", "-f", "-", stdin=GPU)
    c.kubectl("apply", "-f", "-", stdin=POD % "first")
    eventually("the pod runs", lambda: c.kubectl_json("get", "pod", "first")["status"]["phase"] == "Running")
    equal(node_of("first"), "hollow-node-1")
    claim = c.kubectl_json("get", "resourceclaims")["items"][0]
    equal(claim["status"]["allocation"]["devices"]["results"],
          [{"request": "gpu", "driver": "gpu.example.com", "pool": "hollow-node-1", "device": "gpu-0"}])
    equal(claim["status"]["reservedFor"][0]["name"], "first")
    contains(c.kubectl("get", "resourceclaims"), "allocated,reserved")


def the_next_one_waits_until_the_device_is_free():
    c.kubectl("apply", "-f", "-", stdin=POD % "second")
    eventually("it says why it waits", lambda: "3 cannot allocate all claims" in c.kubectl("describe", "pod", "second"))
    equal({n["refusedBy"] for n in explained("second")["nodes"]}, {"DynamicResources"})
    c.kubectl("delete", "pod", "first")
    eventually("the pod has a node", lambda: node_of("second") == "hollow-node-1")


def a_node_attaches_no_more_volumes_than_it_can():
    for i in range(3):
        c.kubectl("apply", "-f", "-", stdin=f"""
apiVersion: storage.k8s.io/v1
kind: CSINode
metadata: {{name: hollow-node-{i}}}
spec: {{drivers: [{{name: csi.example.com, nodeID: n{i}, topologyKeys: [], allocatable: {{count: 1}}}}]}}
---
apiVersion: v1
kind: PersistentVolume
metadata: {{name: disk-{i}}}
spec:
  capacity: {{storage: 1Gi}}
  accessModes: [ReadWriteOncePod]
  storageClassName: ""
  csi: {{driver: csi.example.com, volumeHandle: disk-{i}}}
  claimRef: {{namespace: default, name: disk-{i}}}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {{name: disk-{i}}}
spec: {{accessModes: [ReadWriteOncePod], storageClassName: "", volumeName: disk-{i}, resources: {{requests: {{storage: 1Gi}}}}}}
""")
    pod = """
apiVersion: v1
kind: Pod
metadata: {name: %s}
spec:
  terminationGracePeriodSeconds: 0
  nodeSelector: {kubernetes.io/hostname: hollow-node-0}
  containers: [{name: c, image: i}]
  volumes: [{name: v, persistentVolumeClaim: {claimName: %s}}]
"""
    c.kubectl("apply", "-f", "-", stdin=pod % ("one", "disk-0"))
    eventually("the pod has a node", lambda: node_of("one") == "hollow-node-0")
    c.kubectl("apply", "-f", "-", stdin=pod % ("two", "disk-1"))
    eventually("it says why it waits", lambda: "1 node(s) exceed max volume count" in c.kubectl("describe", "pod", "two"))
    c.kubectl("apply", "-f", "-", stdin=pod % ("three", "disk-0"))
    eventually("it says why it waits", lambda: "ReadWriteOncePod access mode already in-use" in c.kubectl("describe", "pod", "three"))


if __name__ == "__main__":
    main([an_extender_says_where_its_pods_go, a_pod_gets_the_device_that_its_template_asks_for, the_next_one_waits_until_the_device_is_free,
          a_node_attaches_no_more_volumes_than_it_can])
