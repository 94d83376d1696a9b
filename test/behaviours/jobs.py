"""Jobs and CronJobs."""
import time

from behaviour import behaviour, condition, eventually, refused, true
from harness import equal
from objects import LONG, lives, owned, running, template


def job(name, annotations=None, policy="Never", **spec):
    return {"metadata": {"name": name}, "spec": {"template": template({"job": name}, annotations, restartPolicy=policy), **spec}}


def cron(name, annotations=None, schedule="* * * * *", **spec):
    return {"metadata": {"name": name}, "spec": {"schedule": schedule, "jobTemplate": {"spec": job("", annotations)["spec"]}, **spec}}


@behaviour("Jobs, orphan pods, re-adoption")
def adoption(p):
    jobs, pods = p.things("jobs"), p.things("pods")
    made = jobs.create(job("work", LONG, parallelism=2, completions=2))
    name = running(pods, 2)[0]["metadata"]["name"]
    pods.patch(name, {"metadata": {"ownerReferences": None}})
    eventually("it is adopted again", lambda: name in [x["metadata"]["name"] for x in owned(pods, made)])
    pods.patch(name, {"metadata": {"labels": None}})
    eventually("it is released", lambda: not pods.get(name)["metadata"].get("ownerReferences"))
    eventually("another one takes its place", lambda: len(owned(pods, made)) == 2)


@behaviour("Jobs, apply changes to status")
def status(p):
    jobs = p.things("jobs")
    jobs.create(job("work", LONG, parallelism=2, completions=4, backoffLimit=6))
    eventually("they are active", lambda: jobs.get("work")["status"].get("active") == 2)
    custom = {"type": "CustomConditionType", "status": "True", "reason": "E2E", "message": "Set from a test"}
    patched = jobs.patch("work", {"metadata": {"annotations": {"patchedstatus": "true"}}, "status": {"conditions": [custom]}}, sub="status")
    equal((condition(patched, "CustomConditionType"), patched["metadata"]["annotations"]["patchedstatus"]), (("True", "E2E"), "true"))

    def later(thing):
        thing["status"]["conditions"][0]["reason"] = "Updated"
    jobs.change("work", later, "status")
    equal(condition(jobs.get("work", "status"), "CustomConditionType"), ("True", "Updated"))
    jobs.create(job("rests", suspend=True))
    eventually("it is suspended", lambda: condition(jobs.get("rests"), "Suspended")[0] == "True")
    equal(jobs.patch("rests", {"status": {"startTime": "2026-01-01T00:00:00Z"}}, sub="status")["status"]["startTime"], "2026-01-01T00:00:00Z")
    equal(jobs.change("rests", lambda j: j["status"].update(startTime="2026-01-01T00:00:01Z"), "status")["status"]["startTime"], "2026-01-01T00:00:01Z")
    wrong = {"status": {"startTime": None, "conditions": [{"type": "Complete", "status": "True"}, {"type": "Failed", "status": "True"}]}}
    equal(refused(422, jobs.patch, "work", wrong, sub="status").reason, "Invalid")


@behaviour("Ensure Pods of an Indexed Job get a unique index.")
def indexed(p):
    jobs, pods = p.things("jobs"), p.things("pods")
    jobs.create(job("work", parallelism=2, completions=4, completionMode="Indexed"))
    done = eventually("it completes", lambda: condition(jobs.get("work"), "Complete")[0] == "True" and jobs.get("work"))
    equal((done["status"]["succeeded"], done["status"]["completedIndexes"]), (4, "0-3"))
    index = "batch.kubernetes.io/job-completion-index"
    said = sorted((x["metadata"]["annotations"][index], x["metadata"]["labels"][index], x["spec"]["hostname"]) for x in pods.items())
    equal(said, [(str(i), str(i), f"work-{i}") for i in range(4)])
    variable = pods.items()[0]["spec"]["containers"][0]["env"][0]
    equal((variable["name"], variable["valueFrom"]["fieldRef"]["fieldPath"]), ("JOB_COMPLETION_INDEX", f"metadata.labels['{index}']"))


@behaviour("Jobs, active pods, graceful termination")
def deleted(p):
    jobs, pods = p.things("jobs"), p.things("pods")
    jobs.create(job("work", LONG, parallelism=2, completions=4))
    equal({tuple(x["metadata"]["finalizers"]) for x in running(pods, 2)}, {("batch.kubernetes.io/job-tracking",)})
    jobs.delete("work", propagationPolicy="Foreground")
    eventually("it is gone", lambda: jobs.gone("work"))
    equal(pods.names(), [])


@behaviour("Jobs, manage lifecycle")
def lifecycle(p):
    lives(p, "jobs", lambda name: job(name, suspend=True), lambda x: x["spec"].update(activeDeadlineSeconds=100))
    jobs = p.things("jobs")
    jobs.create(job("work", parallelism=2, completions=4, suspend=True))
    eventually("it is suspended", lambda: condition(jobs.get("work"), "Suspended") == ("True", "JobSuspended"))
    equal(p.things("pods").names(), [])
    with jobs.watch(resourceVersion=jobs.patch("work", {"spec": {"suspend": False}})["metadata"]["resourceVersion"]) as watch:
        done = watch.until(lambda j: condition(j, "Complete")[0] == "True")
    equal((condition(done, "Suspended")[0], done["status"]["succeeded"]), ("False", 4))
    true(done["status"]["startTime"] and done["status"]["completionTime"], "it says when")
    equal(refused(422, jobs.patch, "work", {"spec": {"completions": 9}}).reason, "Invalid")
    jobs.delete("work", propagationPolicy="Background")
    eventually("its pods go with it", lambda: not p.things("pods").names())


@behaviour("Ensure that job with successPolicy succeeded when all indexes succeeded")
def success_policy(p):
    jobs = p.things("jobs")
    jobs.create(job("all", parallelism=2, completions=2, completionMode="Indexed", successPolicy={"rules": [{"succeededIndexes": "0-1"}]}))
    jobs.create(job("first", parallelism=2, completions=2, completionMode="Indexed", successPolicy={"rules": [{"succeededCount": 1}]}))
    for name in ("all", "first"):
        done = eventually("it completes", lambda: condition(jobs.get(name), "Complete")[0] == "True" and jobs.get(name))
        equal((condition(done, "SuccessCriteriaMet"), condition(done, "Complete")), (("True", "SuccessPolicy"), ("True", "SuccessPolicy")))
    equal(jobs.get("all")["status"]["completedIndexes"], "0,1")


def missed(p, name, **kw):
    """A CronJob whose last start was missed: it begins at once, and again with the next minute."""
    eventually("the next minute is not imminent", lambda: time.time() % 60 < 55)
    crons = p.things("cronjobs")
    made = crons.create(cron(name, LONG, **kw))
    before = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(time.time() - 120))
    crons.patch(name, {"status": {"lastScheduleTime": before}}, sub="status")
    eventually("it starts", lambda: len(owned(p.things("jobs"), made)) == 1)
    return crons, made


def active(crons, name):
    return [a["name"] for a in crons.get(name)["status"].get("active", [])]


@behaviour("CronJob AllowConcurrent", slow=True)
def allowed(p):
    crons, made = missed(p, "tick", concurrencyPolicy="Allow")
    eventually("two run", lambda: len(active(crons, "tick")) == 2, seconds=90)
    equal(sorted(active(crons, "tick")), sorted(j["metadata"]["name"] for j in owned(p.things("jobs"), made)))


@behaviour("CronJob ForbidConcurrent", slow=True)
def forbidden(p):
    crons, made = missed(p, "tick", concurrencyPolicy="Forbid")
    first = active(crons, "tick") or eventually("it says what runs", lambda: active(crons, "tick"))
    events = lambda: [e for e in p.things("events").items() if e["reason"] == "JobAlreadyActive"]
    eventually("the next one is left out", events, seconds=90)
    equal((active(crons, "tick"), len(owned(p.things("jobs"), made))), (first, 1))


@behaviour("CronJob ReplaceConcurrent", slow=True)
def replaced(p):
    crons, made = missed(p, "tick", concurrencyPolicy="Replace")
    first = eventually("it says what runs", lambda: active(crons, "tick"))
    eventually("the next one takes its place", lambda: len(active(crons, "tick")) == 1 and active(crons, "tick") != first, seconds=90)
    eventually("the first is gone", lambda: p.things("jobs").gone(first[0]))


@behaviour("CronJob Suspend", slow=True)
def suspended(p):
    crons, jobs = p.things("cronjobs"), p.things("jobs")
    made = crons.create(cron("rests", suspend=True))
    before = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(time.time() - 120))
    crons.patch("rests", {"status": {"lastScheduleTime": before}}, sub="status")
    missed(p, "runs")
    time.sleep(62)
    equal((owned(jobs, made), crons.get("rests")["status"].get("lastScheduleTime")), ([], before), "a minute began, and nothing with it")
    crons.patch("rests", {"spec": {"suspend": False}})
    eventually("it goes on", lambda: owned(jobs, made))


@behaviour("CronJob API Operations")
def operations(p):
    lives(p, "cronjobs", lambda name: cron(name, schedule="0 0 1 1 *"), lambda x: x["spec"].update(schedule="0 0 2 1 *"))
    crons = p.things("cronjobs")
    crons.create(cron("tick", schedule="0 0 1 1 *"))
    now = "2020-01-01T00:00:00Z"
    patched = crons.patch("tick", {"metadata": {"annotations": {"patchedstatus": "true"}}, "status": {"lastScheduleTime": now}}, sub="status")
    equal((patched["status"]["lastScheduleTime"], patched["metadata"]["annotations"]["patchedstatus"]), (now, "true"))
    crons.change("tick", lambda c: c["status"].update(lastScheduleTime="2021-01-01T00:00:00Z"), "status")
    equal(crons.get("tick", "status")["status"]["lastScheduleTime"], "2021-01-01T00:00:00Z")
    equal(refused(422, crons.patch, "tick", {"spec": {"schedule": "when it rains"}}).reason, "Invalid")
