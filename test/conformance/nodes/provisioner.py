"""A minimal external provisioner: a default StorageClass whose PVs are host directories on one node."""

import json
import threading
import time

from harness import Failure

NAME = "example.test/host-path"
STORAGE_CLASS = {
    "apiVersion": "storage.k8s.io/v1",
    "kind": "StorageClass",
    "metadata": {"name": "standard", "annotations": {"storageclass.kubernetes.io/is-default-class": "true"}},
    "provisioner": NAME,
}


def volume_for(claim, node):
    meta, spec = claim["metadata"], claim["spec"]
    on_node = {"key": "kubernetes.io/hostname", "operator": "In", "values": [node]}
    return {
        "apiVersion": "v1",
        "kind": "PersistentVolume",
        "metadata": {"name": "pvc-" + meta["uid"], "annotations": {"pv.kubernetes.io/provisioned-by": NAME}},
        "spec": {
            "accessModes": spec["accessModes"],
            "capacity": spec["resources"]["requests"],
            "claimRef": {key: meta[key] for key in ("namespace", "name", "uid")},
            "hostPath": {"path": "/var/lib/volumes/" + meta["uid"], "type": "DirectoryOrCreate"},
            "nodeAffinity": {"required": {"nodeSelectorTerms": [{"matchExpressions": [on_node]}]}},
            "persistentVolumeReclaimPolicy": "Delete",
            "storageClassName": spec["storageClassName"],
        },
    }


def reconcile(cluster):
    for item in json.loads(cluster.kubectl("get", "pvc,pv", "--all-namespaces", "-o", "json"))["items"]:
        annotations, phase = item["metadata"].get("annotations", {}), item["status"].get("phase")
        if phase == "Pending" and annotations.get("volume.kubernetes.io/storage-provisioner") == NAME:
            cluster.kubectl("create", "-f", "-", stdin=json.dumps(volume_for(item, cluster.workers[0].name)))
        elif phase == "Released" and annotations.get("pv.kubernetes.io/provisioned-by") == NAME:
            cluster.kubectl("delete", "pv", item["metadata"]["name"], "--wait=false")


def start(cluster):
    def loop():
        while True:
            time.sleep(2)
            try:
                reconcile(cluster)
            except Failure as error:
                print(f"provisioner: {error}", flush=True)

    cluster.kubectl("create", "-f", "-", stdin=json.dumps(STORAGE_CLASS))
    threading.Thread(target=loop, daemon=True).start()
