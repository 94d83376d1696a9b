#!/usr/bin/env python3
"""The audit log. With the argument `upstream`, kube-apiserver is asked for the same events."""
import base64
import json
import pathlib
import sys
import uuid

from harness import Skip, contains, equal, eventually, main, run, scratch
from harness.api_servers import judged_api
from harness.https_server import Json, serve

HEAD = "apiVersion: audit.k8s.io/v1\nkind: Policy\n"
POLICY = HEAD + """
metadata: {name: test}
omitManagedFields: true
rules:
- {level: None, users: ["system:apiserver"]}
- {level: None, nonResourceURLs: ["/readyz*", /version, /metrics]}
- {level: None, verbs: [get], resources: [{resources: [configmaps], resourceNames: [quiet]}]}
- {level: RequestResponse, namespaces: [default], resources: [{resources: [configmaps]}], omitStages: [RequestReceived]}
- {level: Request, userGroups: ["system:masters"], resources: [{group: apps, resources: ["*/scale"]}, {resources: ["pods/*"]}]}
- {level: Metadata}
"""
DEFAULT = "/api/v1/namespaces/default"
MAPS = DEFAULT + "/configmaps"
ADMISSION = "/apis/admissionregistration.k8s.io/v1/"
policy, log = pathlib.Path(scratch(), "policy.yaml"), pathlib.Path(scratch(), "logs/audit.log")
policy.write_text(POLICY)
api = judged_api(f"--audit-policy-file={policy}", f"--audit-log-path={log}", "--audit-log-maxsize=1", "--audit-log-maxbackup=2", "--audit-log-compress")


def written(audit_id):
    return [json.loads(line) for line in log.read_text().splitlines() if audit_id in line] if log.exists() else []


def events(*request, **headers):
    audit_id = str(uuid.uuid4())
    api.expect(*request, Audit_ID=audit_id, **headers)
    eventually("its end is logged", lambda: written(audit_id)[-1]["stage"] == "ResponseComplete")
    return written(audit_id)


def annotations(*request):
    told = events(*request)[-1]["annotations"]
    return {key: json.loads(value) if value[0] in "[{" else value for key, value in told.items() if not key.startswith(("auth", "apiserver.latency"))}


def named(name, **fields):
    return {"metadata": {"name": name}, **fields}


def creations_of(resource):
    return [{"operations": ["CREATE"], "apiGroups": [""], "apiVersions": ["v1"], "resources": [resource]}]


def metadata_says_who_did_what_and_shows_no_secret():
    first, last = events(201, "POST", DEFAULT + "/secrets", named("s", data={"key": "c2VjcmV0"}), User_Agent="me", X_Forwarded_For="192.0.2.1, nonsense")
    equal((first["stage"], last["level"], last["verb"], last["user"]["username"], last["userAgent"]), ("RequestReceived", "Metadata", "create", "admin", "me"))
    equal((last["sourceIPs"], last["responseStatus"]), (["192.0.2.1", "127.0.0.1"], {"metadata": {}, "code": 201}))
    equal(last["objectRef"], {"resource": "secrets", "namespace": "default", "name": "s", "apiVersion": "v1"})
    equal(("c2VjcmV0" in log.read_text(), log.stat().st_mode & 0o777), (False, 0o600))


def the_first_rule_that_applies_counts():
    api.expect(404, "GET", MAPS + "/quiet", Audit_ID="unseen")
    api.expect(200, "GET", "/version", Audit_ID="unseen")
    apps = "/apis/apps/v1/namespaces/default/deployments/a"
    for path, level in {MAPS + "/a": "RequestResponse", "/api/v1/namespaces/other/configmaps/a": "Metadata", apps: "Metadata", apps + "/scale": "Request",
                        DEFAULT + "/pods/a": "Request", DEFAULT + "/pods/a/status": "Request"}.items():
        equal(events(404, "GET", path)[-1]["level"], level, path)
    equal(written("unseen"), [])


def objects_are_shown():
    data = {"a": 'two\n"lines"'}
    (made,) = events(201, "POST", MAPS, named("m", data=data))
    equal((made["requestObject"]["data"], made["responseObject"]["kind"], "managedFields" in made["responseObject"]["metadata"]), (data, "ConfigMap", False))
    equal(events(200, "GET", MAPS + "/m")[0]["responseObject"], made["responseObject"])
    equal(events(200, "GET", MAPS)[0]["responseObject"]["items"][0]["data"], data)
    equal(events(200, "PATCH", MAPS + "/m", {"data": None})[0]["requestObject"], {"data": None})


def refusals_and_watches_are_told():
    last = events(403, "GET", MAPS, Impersonate_User="jane")[-1]
    equal((last["user"]["username"], last["impersonatedUser"]["username"], last["responseStatus"]["reason"]), ("admin", "jane", "Forbidden"))
    equal(last["annotations"]["authorization.k8s.io/decision"], "forbid")
    equal([e["stage"] for e in events(200, "GET", DEFAULT + "/pods?watch=1&timeoutSeconds=1")], ["RequestReceived", "ResponseStarted", "ResponseComplete"])
    _, headers, _ = api.without_certificate().send("GET", MAPS, {"Authorization": "Bearer wrong", "User-Agent": b"\xff\""}, None)
    (stranger,) = eventually("it is logged", lambda: written(headers["Audit-Id"]))
    equal((stranger["stage"], stranger["user"], stranger["responseStatus"]["code"], stranger["userAgent"]), ("ResponseStarted", {}, 401, '\ufffd"'))


def requests_that_are_not_logged_have_an_id_too():
    ids = [api.send("GET", MAPS + "/quiet", given, None)[1]["Audit-Id"] for given in ({}, {}, {"Audit-Id": "mine"})]
    equal((len(ids[0]), ids[0] == ids[1], ids[2]), (36, False, "mine"))


def webhooks_annotate():
    patch = [{"op": "add", "path": "/metadata/labels", "value": {"a": "b"}}]

    class Hook(Json):
        def answer(self, path, review):
            more = {"patchType": "JSONPatch", "patch": base64.b64encode(json.dumps(patch).encode()).decode()} if "mutating" in path else {}
            return {} if "broken" in path else {**review, "response": {"uid": review["request"]["uid"], "allowed": True, "auditAnnotations": {"seen": "yes", "no key": "x"}, **more}}
    port, authority = serve(Hook, "hook")
    for kind in ("mutating", "validating"):
        hooks = [{"name": name + ".example.test", "clientConfig": {"url": f"https://127.0.0.1:{port}/{name}", "caBundle": authority}, "failurePolicy": "Ignore",
                  "rules": creations_of("configmaps") + creations_of("secrets"), "sideEffects": "None", "admissionReviewVersions": ["v1"]} for name in (kind, "broken")]
        api.expect(201, "POST", f"{ADMISSION}{kind}webhookconfigurations", named("c", webhooks=hooks))
    at, hook = ".webhook.admission.k8s.io/round_0_index_", {"configuration": "c", "webhook": "mutating.example.test"}
    wanted = {"mutating.example.test/seen": "yes", "validating.example.test/seen": "yes",
              f"mutation{at}0": {**hook, "mutated": True}, f"mutation{at}1": {**hook, "webhook": "broken.example.test", "mutated": False},
              f"failed-open.mutation{at}1": "broken.example.test", f"failed-open.validating{at}1": "broken.example.test"}
    eventually("all are asked", lambda: not equal(annotations(201, "POST", DEFAULT + "/secrets?dryRun=All", named("a")), wanted), seconds=10, pause=0.5)
    equal(annotations(201, "POST", MAPS, named("a")), {**wanted, f"patch{at}0": {**hook, "patch": patch, "patchType": "JSONPatch"}})


def policies_annotate():
    notes = {"name": "' ' + string(object.metadata.name)", "none": "null", "size": "string(object.metadata.name) == 'b' ? string(1 / 0) : ''"}
    spec = {"matchConstraints": {"resourceRules": creations_of("serviceaccounts")}, "validations": [{"expression": "true"}, {"expression": "false", "message": "no"}],
            "auditAnnotations": [{"key": key, "valueExpression": value} for key, value in notes.items()]}
    api.expect(201, "POST", ADMISSION + "validatingadmissionpolicies", named("p", spec=spec))
    api.expect(201, "POST", ADMISSION + "validatingadmissionpolicybindings", named("b", spec={"policyName": "p", "validationActions": ["Audit"]}))
    accounts = DEFAULT + "/serviceaccounts?dryRun=All"
    failure = {"message": "no", "policy": "p", "binding": "b", "expressionIndex": 1, "validationActions": ["Audit"]}
    equal(eventually("it holds", lambda: annotations(201, "POST", accounts, named("a"))), {"p/name": "a", "validation.policy.admission.k8s.io/validation_failure": [failure]})
    # What is broken refuses, whatever the actions are.
    contains(api.expect(422, "POST", accounts, named("b"))["message"], "division by zero")
    api.expect(200, "PATCH", ADMISSION + "validatingadmissionpolicies/p", {"spec": {"paramKind": {"apiVersion": "v1", "kind": "ConfigMap"}}})
    api.expect(200, "PATCH", ADMISSION + "validatingadmissionpolicybindings/b", {"spec": {"paramRef": {"name": "none", "parameterNotFoundAction": "Deny"}}})
    eventually("its parameters are missed", lambda: "no params found" in api.expect(422, "POST", accounts, named("a"))["message"])


def pod_security_annotates():
    api.expect(201, "POST", "/api/v1/namespaces", {"metadata": {"name": "n", "labels": {"pod-security.kubernetes.io/audit": "baseline"}}})
    equal(annotations(201, "POST", "/api/v1/namespaces/n/pods", named("p", spec={"hostPID": True, "containers": [{"name": "c", "image": "i"}]})),
          {"pod-security.kubernetes.io/enforce-policy": "privileged:latest",
           "pod-security.kubernetes.io/audit-violations": 'would violate PodSecurity "baseline:latest": host namespaces (hostPID=true)'})


def large():
    return 200, "PATCH", MAPS + "/m", {"data": {"a": "x" * 300_000}}


def full_files_are_renamed_and_old_ones_go():
    old, others = log.with_name("audit-2001-01-01T00-00-00.000.log"), log.with_name("audit-notes.log")
    old.touch(), others.touch()
    events(*large()), events(*large())
    eventually("the old one is gone", lambda: not old.exists())
    for _ in range(3):
        events(*large())
    eventually("two stay", lambda: len(list(log.parent.glob("audit-2*"))) == 2 and others.exists())
    eventually("they are compressed", lambda: [file.suffix for file in log.parent.glob("audit-2*")] == [".gz"] * 2)
    contains(run("zcat", *log.parent.glob("*.gz")), "x" * 300_000)


def logs_that_were_left_uncompressed_are_compressed():
    left = log.with_name("audit-2999-01-01T00-00-00.000.log")
    left.write_text("left")
    events(*large()), events(*large())
    eventually("it is replaced", lambda: not left.exists())
    equal(run("zcat", f"{left}.gz"), "left")


def a_full_disk_loses_events_and_no_requests():
    code, said = run("mount", "-t", "tmpfs", "-o", "size=64k", "tmpfs", log.parent, check=False)
    if code != 0:
        raise Skip("no permission to mount: " + said.strip())
    try:
        log.write_text('{"cut short by a crash')
        api.expect(*large())
        events(404, "GET", MAPS + "/none")
        equal(len(log.read_text().splitlines()), 2)
        metrics = api.get("/metrics")["body"]
        contains(metrics, 'apiserver_audit_error_total{plugin="log"} 1\n')
        contains(metrics, 'code="404"')
    finally:
        run("umount", "--lazy", log.parent)


def a_wrong_policy_is_named():
    for rules, said in {"[]": "rules: Required value", "[{level: All}]": "rules[0].level", "[{level: None, user: [a]}]": 'unknown field "rules[0].user"', "[": "line",
                        "[{level: None, nonResourceURLs: ['']}]": "rules[0].nonResourceURLs", "[{level: None, resources: [{group: apps/v1}]}]": "rules[0].resources[0].group"}.items():
        policy.write_text(f"{HEAD}rules: {rules}")
        code, out = run(*api.command, check=False)
        equal((code, f"--audit-policy-file {policy}" in out, said in out), (1, True, True), out)


main([metadata_says_who_did_what_and_shows_no_secret, the_first_rule_that_applies_counts, objects_are_shown, refusals_and_watches_are_told,
      requests_that_are_not_logged_have_an_id_too, webhooks_annotate, policies_annotate,
      pod_security_annotates, full_files_are_renamed_and_old_ones_go, logs_that_were_left_uncompressed_are_compressed, *(() if sys.argv[1:] else (a_full_disk_loses_events_and_no_requests, a_wrong_policy_is_named))])
