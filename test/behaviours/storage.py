"""What volumes are made of."""
from behaviour import behaviour, condition, eventually, refused, true
from harness import equal
from objects import lives, pod, template


@behaviour("CSIDriver, lifecycle")
def drivers(p):
    lives(p, "csidrivers", lambda name: {"spec": {"volumeLifecycleModes": ["Ephemeral"], "podInfoOnMount": True}}, lambda x: x["spec"].update(requiresRepublish=True))


@behaviour("CSIInlineVolumes should support Pods with inline volumes")
def inline(p):
    name = f"{p.name}.example.com"
    p.things("csidrivers").create({"metadata": {"name": name}, "spec": {"volumeLifecycleModes": ["Ephemeral"]}})
    volume = {"name": "v", "csi": {"driver": name, "volumeAttributes": {"a": "b"}, "readOnly": True}}
    lives(p, "pods", lambda x: {**template(nodeSelector={"is": "nowhere"}, volumes=[volume])})
    made = p.things("pods").create(pod("x", nodeSelector={"is": "nowhere"}, volumes=[volume]))
    equal([v for v in made["spec"]["volumes"] if v["name"] == "v"], [volume])
    p.things("csidrivers").delete(name)


@behaviour("CSINode, lifecycle")
def csi_nodes(p):
    driver = {"name": "driver.example.com", "nodeID": "n", "topologyKeys": ["example.com/zone"], "allocatable": {"count": 5}}
    lives(p, "csinodes", lambda name: {"spec": {"drivers": [driver]}}, lambda x: x["spec"].update(drivers=[]))


@behaviour("CSIStorageCapacity API")
def capacities(p):
    lives(p, "csistoragecapacities", lambda name: {"storageClassName": "fast", "capacity": "1Gi", "nodeTopology": {"matchLabels": {"zone": "a"}}}, lambda x: x.update(capacity="2Gi"))
    p.things("csistoragecapacities").create({"metadata": {"name": "x"}, "storageClassName": "fast"})
    equal(refused(422, p.things("csistoragecapacities").patch, "x", {"storageClassName": "slow"}).reason, "Invalid")


@behaviour("StorageClass, lifecycle")
def classes(p):
    made = lives(p, "storageclasses", lambda name: {"provisioner": "example.com/none"}, lambda x: x.update(allowVolumeExpansion=True))
    equal((made["reclaimPolicy"], made["volumeBindingMode"], made["allowVolumeExpansion"]), ("Delete", "Immediate", True))


@behaviour("VolumeAttributesClass, lifecycle")
def attributes(p):
    lives(p, "volumeattributesclasses", lambda name: {"driverName": "driver.example.com", "parameters": {"iops": "100"}})
    things = p.things("volumeattributesclasses")
    things.create({"metadata": {"name": p.name}, "driverName": "driver.example.com", "parameters": {"iops": "100"}})
    equal(refused(422, things.patch, p.name, {"parameters": {"iops": "200"}}).reason, "Invalid")
    things.delete(p.name)


def attachment(p):
    return {"spec": {"attacher": f"{p.name}.example.com", "nodeName": "elsewhere", "source": {"persistentVolumeName": "none"}}}


@behaviour("VolumeAttachment, lifecycle")
def attachments(p):
    lives(p, "volumeattachments", lambda name: attachment(p))


@behaviour("VolumeAttachment, apply changes to a volumeattachment status")
def attached(p):
    things = p.things("volumeattachments")
    things.create({"metadata": {"name": p.name}, **attachment(p)})
    equal(things.patch(p.name, {"status": {"attached": True}}, sub="status")["status"]["attached"], True)
    things.change(p.name, lambda x: x["status"].update(attached=False, attachError={"message": "out of order"}), "status")
    now = things.get(p.name, "status")["status"]
    equal((now["attached"], now["attachError"]["message"]), (False, "out of order"))
    equal(refused(422, things.patch, p.name, {"spec": {"nodeName": "other"}}).reason, "Invalid")
    things.delete(p.name)


def volume(p, name=None):
    return {"metadata": {"name": name or p.name, "labels": {"place": p.name}},
            "spec": {"capacity": {"storage": "1Gi"}, "accessModes": ["ReadWriteOnce"], "persistentVolumeReclaimPolicy": "Retain", "storageClassName": p.name,
                     "csi": {"driver": "driver.example.com", "volumeHandle": "x"}}}


def claim(p, name="x"):
    return {"metadata": {"name": name, "labels": {"place": p.name}},
            "spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}, "storageClassName": p.name}}


@behaviour("PersistentVolumes(Claims), lifecycle")
def volumes(p):
    each, claims = p.things("persistentvolumes"), p.things("persistentvolumeclaims")
    each.create(volume(p))
    claims.create(claim(p))
    eventually("they find each other", lambda: (claims.get("x")["status"]["phase"], each.get(p.name)["status"]["phase"]) == ("Bound", "Bound"))
    equal((claims.get("x")["spec"]["volumeName"], each.get(p.name)["spec"]["claimRef"]["name"]), (p.name, "x"))
    for things, name in ((each, p.name), (claims, "x")):
        equal(things.patch(name, {"metadata": {"labels": {"patched": "yes"}}})["metadata"]["labels"]["patched"], "yes")
        things.change(name, lambda x: x["metadata"]["annotations"].update(updated="yes"))
    equal(refused(422, claims.patch, "x", {"spec": {"accessModes": ["ReadOnlyMany"]}}).reason, "Invalid")
    claims.delete("x")
    eventually("it is gone", lambda: claims.gone("x"))
    eventually("its volume is kept", lambda: each.get(p.name)["status"]["phase"] == "Released")
    each.delete(p.name)
    eventually("until it is deleted, too", lambda: each.gone(p.name))
    claims.create(claim(p, "y"))
    claims.delete_all(labelSelector=f"place={p.name}")
    each.create(volume(p))
    each.delete_all(labelSelector=f"place={p.name}")
    eventually("so do all of a label", lambda: claims.gone("y") and each.gone(p.name))


@behaviour("PersistentVolumes(Claims), apply changes to a pv/pvc status")
def volume_status(p):
    each, claims = p.things("persistentvolumes"), p.things("persistentvolumeclaims")
    each.create(volume(p))
    claims.create(claim(p))
    eventually("they find each other", lambda: claims.get("x")["status"]["phase"] == "Bound")
    said = {"type": "StatusPatched", "status": "True", "reason": "E2E", "message": "Set from a test"}
    equal(condition(claims.patch("x", {"status": {"conditions": [said]}}, sub="status"), "StatusPatched"), ("True", "E2E"))
    claims.change("x", lambda c: c["status"]["conditions"].append({**said, "type": "StatusUpdated"}), "status")
    now = claims.get("x", "status")
    equal([condition(now, kind)[0] for kind in ("StatusPatched", "StatusUpdated")], ["True", "True"])
    equal(each.patch(p.name, {"status": {"message": "patched", "reason": "E2E"}}, sub="status")["status"]["message"], "patched")
    each.change(p.name, lambda v: v["status"].update(message="updated"), "status")
    equal((each.get(p.name)["status"]["message"], each.get(p.name)["status"]["phase"]), ("updated", "Bound"))
    claims.delete("x")
    each.delete(p.name)


def mounted(p, count, resource):
    """Volumes of so many objects, which it makes."""
    kind = {"configmaps": lambda n: {"configMap": {"name": n}}, "secrets": lambda n: {"secret": {"secretName": n}}}
    for i in range(count):
        p.things(resource).create({"metadata": {"name": f"v{i}"}})
    return [{"name": f"{resource}-{i}", **kind[resource](f"v{i}")} for i in range(count)]


@behaviour("EmptyDir Wrapper Volume, ConfigMap volumes, no race")
def many_volumes(p):
    made = pod("x", volumes=mounted(p, 50, "configmaps"))
    made["spec"]["containers"][0]["volumeMounts"] = [{"name": v["name"], "mountPath": f"/etc/{v['name']}"} for v in made["spec"]["volumes"]]
    pods = p.things("pods")
    for i in range(5):
        pods.create({**made, "metadata": {"name": f"x{i}"}})
    eventually("all run", lambda: [x["status"]["phase"] for x in pods.items()] == ["Running"] * 5)


@behaviour("EmptyDir Wrapper Volume, Secret and ConfigMap volumes, no conflict")
def both_volumes(p):
    made = p.things("pods").create(pod("x", volumes=mounted(p, 1, "secrets") + mounted(p, 1, "configmaps")))
    equal([v["secret"]["defaultMode"] for v in made["spec"]["volumes"] if "secret" in v], [0o644])
    eventually("it runs", lambda: p.things("pods").get("x")["status"]["phase"] == "Running")
    true([v["name"] for v in made["spec"]["volumes"] if "projected" in v], "the account's token is there beside them")
