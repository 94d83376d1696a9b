#!/usr/bin/env python3
"""Controllers that are seldom needed: migrations of stored versions, eviction from tainted devices, classes of volumes' attributes."""
import json

from harness import Cluster, contains, equal, eventually, main

c = Cluster("--members", "1", "--hollow-nodes", "1")
DEVICES = "resource.k8s.io/v1"


def thing(version, kind, name, **fields):
    return {"apiVersion": version, "kind": kind, "metadata": {"name": name}, **fields}


def apply(*things):
    return c.kubectl("apply", "--server-side", "-f", "-", stdin=json.dumps({"apiVersion": "v1", "kind": "List", "items": things}))


def field(path, *what):
    return c.kubectl("get", *what, "-o", f"jsonpath={{{path}}}")


def define(*versions):
    """The last one is stored."""
    listed = [{"name": v, "served": True, "storage": v == versions[-1], "schema": {"openAPIV3Schema": {"type": "object"}}} for v in versions]
    spec = {"group": "example.test", "scope": "Cluster", "names": {"plural": "widgets", "kind": "Widget"}, "versions": listed}
    apply(thing("apiextensions.k8s.io/v1", "CustomResourceDefinition", "widgets.example.test", spec=spec))


def objects_are_written_again_in_the_stored_version():
    define("v1")
    eventually("they are served", lambda: apply(*(thing("example.test/v1", "Widget", f"w{i}") for i in range(150))))
    define("v1", "v2")
    for plural, end in (("widgets", "Succeeded"), ("gadgets", "Failed")):
        apply(thing("storagemigration.k8s.io/v1", "StorageVersionMigration", plural, spec={"resource": {"group": "example.test", "resource": plural}}))
        c.kubectl("wait", "storageversionmigration", plural, "--for=condition=" + end)
    stored = [json.loads(line)["apiVersion"] for line in c.etcdctl("get", "--prefix", "/registry/example.test/", "--print-value-only").splitlines()]
    equal(stored, ["example.test/v2"] * 150)
    c.kubectl("wait", "crd", "widgets.example.test", "--for=condition=StorageMigrating=False")
    define("v2")


def pods_leave_tainted_devices_as_their_tolerations_say():
    patience = {"at-once": [], "later": [{"operator": "Exists", "effect": "NoExecute", "tolerationSeconds": 3}], "stays": [{"key": "broken", "operator": "Exists"}]}

    def offer(**more):
        spec = {"driver": "example.test", "allNodes": True, "pool": {"name": "p", "generation": 1, "resourceSliceCount": 1}, "devices": [{"name": f"d{i}", **more} for i in range(3)]}
        apply(thing(DEVICES, "ResourceSlice", "s", spec=spec), thing(DEVICES, "DeviceClass", "any", spec={}))
    offer()
    for name, tolerations in patience.items():
        apply(thing(DEVICES, "ResourceClaim", name, spec={"devices": {"requests": [{"name": "r", "exactly": {"deviceClassName": "any", "tolerations": tolerations}}]}}),
              thing("v1", "Pod", name, spec={"containers": [{"name": "c", "image": "i"}], "resourceClaims": [{"name": "r", "resourceClaimName": name}]}))
    c.kubectl("wait", "pods", "--all", "--for=condition=Ready")
    for effect, said, left in (("None", "2 pods would be evicted", "at-once later stays"), ("NoExecute", "Completed", "stays")):
        apply(thing(DEVICES, "DeviceTaintRule", "r", spec={"deviceSelector": {"pool": "p"}, "taint": {"key": "broken", "effect": effect}}))
        eventually(said, lambda: said in field(".status", "devicetaintrule/r") and field(".items[*].metadata.name", "pods") == left)
    offer(taints=[{"key": "hot", "effect": "NoExecute"}])
    eventually("the driver's own taint counts, too", lambda: field(".items[*]", "pods") == "")


def a_class_of_attributes_stays_while_a_claim_names_it():
    spec = {"accessModes": ["ReadWriteOnce"], "storageClassName": "", "resources": {"requests": {"storage": "1Gi"}}, "volumeAttributesClassName": "used"}
    apply(thing("v1", "PersistentVolumeClaim", "data", spec=spec),
          *(thing("storage.k8s.io/v1", "VolumeAttributesClass", name, driverName="example.test", parameters={"a": "b"}) for name in ("used", "unused")))
    c.kubectl("delete", "vac/used", "--wait=false")
    c.kubectl("delete", "vac/unused")
    contains(field(".metadata.finalizers", "vac/used"), "kubernetes.io/vac-protection")
    c.kubectl("delete", "pvc/data")
    eventually("it goes", lambda: field(".items[*]", "vac") == "")


def a_volume_is_available_again_once_its_own_recycler_succeeds():
    def release(name):
        # No node matches, so the test decides how the pod ends.
        nowhere = {"required": {"nodeSelectorTerms": [{"matchExpressions": [{"key": "none", "operator": "Exists"}]}]}}
        spec = {"accessModes": ["ReadWriteOnce"], "capacity": {"storage": "20Gi"}, "nfs": {"server": "nfs.test", "path": "/a"}, "nodeAffinity": nowhere,
                "persistentVolumeReclaimPolicy": "Recycle", "claimRef": {"namespace": "default", "name": "gone", "uid": "1"}}
        apply(thing("v1", "PersistentVolume", name, spec=spec))
        eventually("the recycler starts", lambda: field(".spec.activeDeadlineSeconds", "pod/recycler-for-" + name) == "600")
        equal(field(".status.phase", "pv", name), "Released")

    def finish(name, phase):
        c.kubectl("patch", "pod/recycler-for-" + name, "--subresource=status", "-p", json.dumps({"status": {"phase": phase}}))

    apply(thing("v1", "Pod", "recycler-for-a", spec={"containers": [{"name": "c", "image": "i"}], "schedulerName": "none"}))
    finish("a", "Succeeded")
    for name, outcome, phase in (("a", "Succeeded", "Available"), ("b", "Failed", "Failed")):
        release(name)
        finish(name, outcome)
        eventually(phase, lambda: field(".status.phase", "pv", name) == phase)
    c.kubectl("delete", "pod/recycler-for-b", "--wait=false")
    eventually("it is retried", lambda: field(".status.phase", "pod/recycler-for-b") == "Pending")
    c.kubectl("patch", "pv/b", "-p", '{"spec": {"persistentVolumeReclaimPolicy": "Retain"}}')
    eventually("no recycler is left", lambda: "recycler" not in field(".items[*].metadata.name", "pods"))


main([objects_are_written_again_in_the_stored_version, pods_leave_tainted_devices_as_their_tolerations_say, a_class_of_attributes_stays_while_a_claim_names_it,
      a_volume_is_available_again_once_its_own_recycler_succeeds])
