#!/usr/bin/env python3
"""Jobs, CronJobs, DaemonSets and StatefulSets by unmodified kubectl, on one master and hollow nodes."""
import json
import time

from harness import Cluster, contains, equal, eventually, main

c = Cluster("--members", "1", "--hollow-nodes", "3")


def apply(*objects):
    c.kubectl("apply", "-f", "-", stdin="\n---\n".join(json.dumps(o) for o in objects))


def job(name, annotations=None, policy="Never", **spec):
    template = {"metadata": {"annotations": annotations or {}},
                "spec": {"restartPolicy": policy, "containers": [{"name": "main", "image": "example.test/a"}]}}
    return {"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": name}, "spec": {"template": template, **spec}}


def workload(kind, name, **spec):
    labels = {"app": name}
    template = {"metadata": {"labels": labels}, "spec": {"containers": [{"name": "main", "image": "example.test/a"}]}}
    return {"apiVersion": "apps/v1", "kind": kind, "metadata": {"name": name},
            "spec": {"selector": {"matchLabels": labels}, "template": template, **spec}}


def status(kind, name):
    return c.kubectl_json("get", kind, name)["status"]


def jobs_complete():
    apply(job("indexed", completions=5, parallelism=2, completionMode="Indexed", ttlSecondsAfterFinished=1),
          job("ones", completions=3, parallelism=3))
    c.kubectl("wait", "--for=condition=Complete", "job/ones", "--timeout=30s")
    equal(status("job", "ones")["succeeded"], 3)
    eventually("its Event", lambda: "Job completed" in c.kubectl("describe", "job", "ones"))
    pods = c.kubectl_json("get", "pods", "-l", "job-name=ones")["items"]
    equal([p["metadata"].get("finalizers") for p in pods], [None] * 3)
    eventually("its time is over, and its pods go with it", lambda: "indexed" not in c.kubectl("get", "jobs,pods", "-o", "name"))


def jobs_fail():
    apply(job("limit", {"hollow/exit-code": "3"}, backoffLimit=0),
          job("restarts", {"hollow/exit-code": "3"}, policy="OnFailure", backoffLimit=1),
          job("policy", {"hollow/exit-code": "42"},
              podFailurePolicy={"rules": [{"action": "FailJob", "onExitCodes": {"operator": "In", "values": [42]}}]}),
          job("late", {"hollow/run-for": "1h"}, activeDeadlineSeconds=1))
    reasons = {"limit": "BackoffLimitExceeded", "restarts": "BackoffLimitExceeded", "policy": "PodFailurePolicy", "late": "DeadlineExceeded"}
    for name, reason in reasons.items():
        c.kubectl("wait", "--for=condition=Failed", f"job/{name}", "--timeout=30s")
        equal([x["reason"] for x in status("job", name)["conditions"] if x["type"] == "Failed"], [reason], name)


def a_suspended_job_waits():
    apply(job("paused", suspend=True))
    eventually("it is suspended", lambda: status("job", "paused")["conditions"][0]["reason"] == "JobSuspended")
    c.kubectl("patch", "job", "paused", "--type=merge", "-p", '{"spec":{"suspend":false}}')
    c.kubectl("wait", "--for=condition=Complete", "job/paused", "--timeout=30s")


def a_cron_job_starts_jobs():
    c.kubectl("create", "cronjob", "tick", "--image=example.test/a", "--schedule=* * * * *")
    c.kubectl("create", "job", "by-hand", "--from=cronjob/tick")
    c.kubectl("wait", "--for=condition=Complete", "job/by-hand", "--timeout=30s")
    # As though the last start were long ago.
    c.kubectl("patch", "cronjob", "tick", "--subresource=status", "--type=merge", "-p", '{"status":{"lastScheduleTime":"2020-01-01T00:00:00Z"}}')
    c.kubectl("patch", "cronjob", "tick", "--type=merge", "-p", '{"spec":{"startingDeadlineSeconds":100}}')
    eventually("a start", lambda: status("cronjob", "tick")["lastSuccessfulTime"])
    code, said = c.kubectl("create", "cronjob", "bad", "--image=a", "--schedule=0 0 * * 7", check=False)
    equal(code, 1)
    contains(said, "day of the week")


def a_daemon_set_runs_everywhere_and_rolls():
    eventually("three nodes take pods", lambda: [n["spec"].get("taints") for n in c.kubectl_json("get", "nodes")["items"]] == [None] * 3)
    apply(workload("DaemonSet", "agent"))
    c.kubectl("rollout", "status", "ds/agent", "--timeout=30s")
    pods = lambda: c.kubectl_json("get", "pods", "-l", "app=agent")["items"]
    equal(sorted(p["spec"]["nodeName"] for p in pods()), ["hollow-node-0", "hollow-node-1", "hollow-node-2"])
    c.kubectl("set", "image", "ds/agent", "main=example.test/b")
    c.kubectl("rollout", "status", "ds/agent", "--timeout=60s")
    c.kubectl("rollout", "undo", "ds/agent")
    c.kubectl("rollout", "status", "ds/agent", "--timeout=60s")
    equal({p["spec"]["containers"][0]["image"] for p in pods()}, {"example.test/a"})
    contains(c.kubectl("rollout", "history", "ds/agent"), "3")


def a_stateful_set_grows_in_order_and_keeps_its_claims():
    claim = {"metadata": {"name": "data"}, "spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}}
    apply(workload("StatefulSet", "db", replicas=3, serviceName="db", volumeClaimTemplates=[claim]))
    c.kubectl("rollout", "status", "sts/db", "--timeout=30s")
    pods = c.kubectl_json("get", "pods", "-l", "app=db")["items"]
    times = [p["metadata"]["creationTimestamp"] for p in sorted(pods, key=lambda p: p["metadata"]["name"])]
    equal(times, sorted(times))
    c.kubectl("set", "image", "sts/db", "main=example.test/b")
    c.kubectl("rollout", "status", "sts/db", "--timeout=60s")
    c.kubectl("scale", "sts/db", "--replicas=1")
    eventually("one is left", lambda: c.kubectl("get", "pods", "-l", "app=db", "-o", "name") == "pod/db-0\n")
    equal(c.kubectl("get", "pvc", "-o", "name").split(), [f"persistentvolumeclaim/data-db-{i}" for i in range(3)])


def claims_get_volumes_and_both_stay_while_in_use():
    claim = lambda name, **spec: {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": name},
                                  "spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "2Gi"}}, **spec}}
    volume = lambda name, size: {"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": name},
                                 "spec": {"capacity": {"storage": size}, "accessModes": ["ReadWriteOnce", "ReadOnlyMany"], "hostPath": {"path": "/" + name}}}
    for made in (volume("small", "1Gi"), volume("large", "9Gi"), volume("right", "3Gi"), claim("by-hand", storageClassName=""), claim("made", storageClassName="hollow")):
        c.kubectl("apply", "-f", "-", stdin=json.dumps(made))
    of = lambda name: c.kubectl_json("get", "pvc", name)
    eventually("both are bound", lambda: [of(name)["status"]["phase"] for name in ("by-hand", "made")] == ["Bound", "Bound"])
    equal((of("by-hand")["spec"]["volumeName"], of("by-hand")["status"]["capacity"]), ("right", {"storage": "3Gi"}))
    provisioned = of("made")["spec"]["volumeName"]
    pod = {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "user"},
           "spec": {"containers": [{"name": "c", "image": "i"}], "volumes": [{"name": "v", "persistentVolumeClaim": {"claimName": "by-hand"}}]}}
    c.kubectl("apply", "-f", "-", stdin=json.dumps(pod))
    eventually("it runs", lambda: c.kubectl_json("get", "pod", "user")["status"]["phase"] == "Running")
    c.kubectl("delete", "pvc", "by-hand", "made", "--wait=false")
    eventually("the unused one is gone", lambda: "made" not in c.kubectl("get", "pvc", "-o", "name"))
    equal("deletionTimestamp" in of("by-hand")["metadata"], True)
    eventually("its volume goes, too", lambda: provisioned not in c.kubectl("get", "pv", "-o", "name"))
    c.kubectl("delete", "pod", "user", "--now")
    eventually("the other goes with its pod", lambda: "by-hand" not in c.kubectl("get", "pvc", "-o", "name"))
    eventually("its volume is kept", lambda: c.kubectl_json("get", "pv", "right")["status"]["phase"] == "Released")
    c.kubectl("delete", "pv", "small", "large", "right")


def a_field_that_is_set_to_zero_is_a_change():
    for kind in ("Deployment", "DaemonSet", "StatefulSet"):
        name = "zero-" + kind.lower()
        apply(workload(kind, name))
        c.kubectl("rollout", "status", kind, name)
        c.kubectl("patch", kind, name, "-p", '{"spec": {"template": {"spec": {"automountServiceAccountToken": false}}}}')
        eventually(f"the pods of {name} have it", lambda: {p["spec"].get("automountServiceAccountToken") for p in c.kubectl_json("get", "pods", "-l", "app=" + name)["items"]} == {False})
        contains(c.kubectl("rollout", "undo", kind, name, "--to-revision=2"), "skipped rollback")


def a_claims_class_may_stand_in_an_annotation():
    apply({"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "old", "annotations": {"volume.beta.kubernetes.io/storage-class": "slow"}},
           "spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}},
          {"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": "slow"},
           "spec": {"storageClassName": "slow", "capacity": {"storage": "1Gi"}, "accessModes": ["ReadWriteOnce"], "hostPath": {"path": "/a"}}})
    eventually("it is bound", lambda: c.kubectl_json("get", "pvc", "old")["spec"]["volumeName"] == "slow")


def what_has_settled_is_written_no_more():
    def stands():
        versions = lambda: [i["metadata"]["resourceVersion"] for i in c.kubectl_json("get", "jobs,ds,sts,pods,controllerrevisions")["items"]]
        before = versions()
        time.sleep(2)
        return before == versions()
    eventually("nothing changes for two seconds", stands)


main([jobs_complete, jobs_fail, a_suspended_job_waits, a_cron_job_starts_jobs, a_daemon_set_runs_everywhere_and_rolls,
      a_stateful_set_grows_in_order_and_keeps_its_claims, claims_get_volumes_and_both_stay_while_in_use, a_field_that_is_set_to_zero_is_a_change,
      a_claims_class_may_stand_in_an_annotation, what_has_settled_is_written_no_more])
