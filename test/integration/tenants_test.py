#!/usr/bin/env python3
"""What one tenant or backend sends does not reach or stop the others."""

import json
import os
import pathlib
from typing import Any

from conformance.amplification import objects, responses
from conformance.amplification.plane import Plane
from harness import equal, eventually, main, scratch

INDEX = "indexing Pod a/poison"
os.environ["COXSWAIN_FAILPOINT"] = "abort:" + INDEX
policy, audit = pathlib.Path(scratch(), "policy.yaml"), pathlib.Path(scratch(), "audit.log")
policy.write_text("apiVersion: audit.k8s.io/v1\nkind: Policy\nrules: [{level: Metadata, verbs: [get, patch]}]\n")
plane = Plane(f"--set=audit-policy-file: {policy}", f"--set=audit-log-path: {audit}", *responses.flags())
api = plane.api
A, B = plane.add_namespace("a"), plane.add_namespace("b")
POD = {"containers": [{"name": "c", "image": "i"}]}


def log() -> str:
    return pathlib.Path(plane.cluster.dir, "m1/log").read_text()


def owned_by(name: str, owner: str) -> str:
    reference = {"apiVersion": "v1", "kind": "Namespace", "name": owner, "uid": name}
    return plane.create(A + "/configmaps", name, metadata={"name": name, "ownerReferences": [reference]})


def an_owners_name_is_no_path() -> None:
    plane.create(B + "/secrets", "private")
    dependent = owned_by("path", "b/secrets/private")
    eventually("the dependent is collected", lambda: not api.answers(dependent))
    equal("private" in audit.read_text(), False)


def a_long_name_fails_alone() -> None:
    dependent = owned_by("long", "{" * 100_000)
    eventually("the request fails in the client", lambda: "is longer than" in log())
    api.expect(200, "DELETE", dependent)
    metadata = {"name": "s", "annotations": {"kubernetes.io/service-account.name": "{" * 200_000}}
    secret = plane.create(A + "/secrets", "s", metadata=metadata, type="kubernetes.io/service-account-token")
    eventually("the Secret is deleted", lambda: not api.answers(secret))


def an_unknown_transfer_coding_is_rejected() -> None:
    for coding in "gzip", "gzip, chunked", "identity":
        equal(api.new_connection().send("GET", "/livez", {"Transfer-Encoding": coding}, None)[0], 501, coding)


def the_storage_migrator_names_itself() -> None:
    plane.create(
        "/apis/storagemigration.k8s.io/v1/storageversionmigrations", "m", spec={"resource": {"resource": "secrets"}}
    )
    eventually("it patches", lambda: "private?fieldManager=storage-version-migrator-controller" in audit.read_text())


def responses_and_derived_objects_take_little_memory() -> None:
    trials = dict([*responses.trials(plane), *objects.trials(plane)])
    for name, share in (
        ("responses /openapi/v2 description parameters", 1),
        ("responses /apis/mock.test/v1 resources", 1),
        (f"responses {responses.LISTED} items emptied", 1),
        ("responses /admit warnings emptied", 1),
        ("responses /admit causes emptied", 1),
        ("responses /convert list", 1),
        ("responses /filter NodeNames emptied", 1),
        ("objects statefulset labels volumeClaimTemplates", 0.2),
    ):
        equal(plane.faults(trials[name], share, is_timed=False), [], name)


def mirrored_slices_have_a_total_size() -> None:
    plane.create(A + "/services", "m", spec={"ports": [{"port": 80}]})
    subsets = [{"addresses": [{"ip": f"10.9.0.{i}"}], "ports": [{"port": i}]} for i in range(1, 100)]
    plane.create(A + "/endpoints", "m", metadata={"name": "m", "annotations": {"a": "x" * 200_000}}, subsets=subsets)
    eventually("the rest is skipped", lambda: "8 MiB. 57 addresses" in str(api.expect(200, "GET", A + "/events")))
    api.expect(200, "DELETE", A + "/services/m")


def a_webhooks_code_is_an_http_status() -> None:
    review = responses.DOCUMENTS["/admit"] | {"response": {"uid": "UID", "status": {"code": 99999}}}
    responses.pending["/admit"] = json.dumps(review)
    equal(plane.post(A + "/limitranges", {"metadata": {"name": "a"}}), 500)


def a_quarantined_name_is_no_other_key() -> None:
    starts = log().count("controllers started")
    plane.cluster.coxctl("put", "/coxswain/quarantine/controllers/handling a change of Role a/x neighbor", "x")
    eventually("the controllers restart", lambda: log().count("controllers started") > starts, 90)
    plane.add_namespace("neighbor")


def an_object_that_crashes_an_index_holds_back_only_its_namespace() -> None:
    def replicas(namespace: str) -> list[Any]:
        return api.expect(200, "GET", namespace + "/pods?labelSelector=a")["items"]

    plane.cluster.expects_crashes = True
    poison = plane.create(A + "/pods", "poison", spec=POD)
    eventually("the pod is quarantined", lambda: f'skipping "{INDEX}"' in log(), 90)
    starts = log().count("controllers started")
    for namespace in A, B:
        template = {"metadata": {"labels": {"a": "b"}}, "spec": POD}
        plane.create(namespace + "/replicationcontrollers", "r", spec={"template": template})
    eventually("the neighbor gets its pod", lambda: replicas(B), 90)
    equal((replicas(A), log().count("controllers started")), ([], starts))
    api.expect(200, "DELETE", poison + "?gracePeriodSeconds=0")
    eventually("everything resumes", lambda: replicas(A) and log().count("controllers started") > starts)


main(
    [
        an_owners_name_is_no_path,
        a_long_name_fails_alone,
        an_unknown_transfer_coding_is_rejected,
        the_storage_migrator_names_itself,
        responses_and_derived_objects_take_little_memory,
        mirrored_slices_have_a_total_size,
        a_webhooks_code_is_an_http_status,
        a_quarantined_name_is_no_other_key,
        an_object_that_crashes_an_index_holds_back_only_its_namespace,
    ]
)
