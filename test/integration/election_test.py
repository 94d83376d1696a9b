#!/usr/bin/env python3
"""Each candidate in a leader election has an identity of its own, whatever its name."""

import json
import pathlib
from typing import Any

from harness import COXSWAIN, Cluster, equal, eventually, free_port, kubectl, main, stores

ROLES = {"controllers": "kube-controller-manager", "scheduler": "kube-scheduler"}


def lease(name: str, *connection: str) -> Any:
    path = f"/apis/coordination.k8s.io/v1/namespaces/kube-system/leases/{name}"
    return json.loads(kubectl(*connection, "get", "--raw", path))["spec"]


def check_hand_over(role: str, api: str) -> None:
    command = [COXSWAIN, role, "--insecure", "--server", api, "--name", "twin", "--secure-port", "0"]
    log = pathlib.Path(stores.root) / f"{role}.log"
    first = stores.spawn(command, log.name)
    before = eventually("the first one leads", lambda: lease(ROLES[role], "--server", api))
    stores.spawn(command, log.name)
    eventually("the second one has started", lambda: log.read_text().count("starting coxswain") > 1)
    first.terminate()
    first.wait()
    eventually(
        "the second one leads under another identity",
        lambda: lease(ROLES[role], "--server", api)["holderIdentity"] not in ("", before["holderIdentity"]),
    )
    after = lease(ROLES[role], "--server", api)
    equal(after["holderIdentity"].split("_")[0], "twin")
    equal(after["leaseTransitions"], before["leaseTransitions"] + 1, "the term, which fences the first one")


def candidates_with_equal_names_are_distinct() -> None:
    store = stores.Store("store").start()
    store.ready()
    address = f"127.0.0.1:{free_port()}"
    stores.spawn([COXSWAIN, "apiserver", "--insecure", "--store", store.client, "--listen-api", address], "api.log")
    for role in ROLES:
        check_hand_over(role, f"http://{address}")


def check_restart(isolation: str) -> None:
    settings = f"--set=role-isolation: {isolation}", "--set=leader-elect-lease-seconds: 3600"
    cluster = Cluster("--members=1", "--insecure", *settings)

    def holders() -> set[str]:
        return {lease(name, "--kubeconfig", cluster.kubeconfig)["holderIdentity"] for name in ROLES.values()}

    before = eventually("the member leads", holders)
    cluster.cluster("kill-member", "m1")
    cluster.cluster("up")
    eventually("the new process leads", lambda: not holders() & {"", *before})
    status = cluster.status()
    equal((status["controllers_leader"], status["scheduler_leader"]), ("m1", "m1"))
    cluster.cluster("down")


def a_member_that_restarts_does_not_wait_for_its_own_leases() -> None:
    for isolation in "process", "none":
        check_restart(isolation)


main([candidates_with_equal_names_are_distinct, a_member_that_restarts_does_not_wait_for_its_own_leases])
