#!/usr/bin/env python3
"""Three hosts with default settings, 150 ms per fsync and 150 ms round trips roll out a Deployment through HAProxy.

Meanwhile the leader is killed, and then a member returns with an old disk. No acknowledged write may be lost.
"""

import contextlib
import itertools
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from chaos.load import DEPLOYMENT, MAPS, REPLICAS, prepare
from chaos.run import final_contents, keep_logs
from harness import BUILD, Failure, Skip, equal, eventually, main, namespaces
from harness.api import FAILED, Credentials
from harness.ha_cluster import Cluster
from harness.slowness import slow_disks, slow_links

try:
    namespaces.isolate()
    cluster = Cluster(slow_disks=True)
except Skip as reason:
    print(f"1..0 # SKIP {reason}")
    sys.exit(0)

credentials = Credentials(cluster.kubeconfig)
acknowledged: list[str] = []
stopped = threading.Event()


def write(prefix: str) -> None:
    api, numbers = credentials.client(), itertools.count()
    while not stopped.wait(0.1):
        name = f"{prefix}-{next(numbers)}"
        with contextlib.suppress(*FAILED):
            if api.request("POST", MAPS, {"metadata": {"name": name}, "data": {"v": name}})[0] == 201:
                acknowledged.append(name)


def writes_continue() -> None:
    wanted = len(acknowledged) + 10
    eventually("ten more writes", lambda: len(acknowledged) >= wanted, 60)


def deployment(method: str, patch: object = None) -> Any:
    try:
        status, found = credentials.client().request(method, f"{DEPLOYMENT}/web", patch, "application/merge-patch+json")
    except FAILED as error:
        raise Failure(error) from error
    equal(status, 200, found)
    return found


def set_image(image: str) -> None:
    patch = {"spec": {"template": {"spec": {"containers": [{"name": "c", "image": image}]}}}}
    eventually("the Deployment is changed", lambda: deployment("PATCH", patch), 60)


def wait_for_rollout(generation: int) -> None:
    def is_complete() -> bool:
        status = deployment("GET")["status"]
        fields = "observedGeneration", "replicas", "updatedReplicas", "availableReplicas"
        equal([status.get(field) for field in fields], [generation, REPLICAS, REPLICAS, REPLICAS])
        return True

    eventually("the rollout completes", is_complete, 120, pause=0.5)


def rollouts_complete_and_no_acknowledged_write_is_lost() -> None:
    prepare(credentials.client())
    wait_for_rollout(1)
    with contextlib.ExitStack() as stack:
        (logs := BUILD / "slow-hosts-test").mkdir(exist_ok=True)
        stack.callback(keep_logs, logs)
        stack.enter_context(slow_disks([m.fsyncs for m in cluster.masters], 0.15))
        stack.enter_context(slow_links(itertools.combinations(cluster.masters, 2), round_trip=0.15))
        writers = stack.enter_context(ThreadPoolExecutor(3)).map(write, "abc")
        stack.callback(stopped.set)
        for member in cluster.masters:
            member.save_disk()
            writes_continue()

        set_image("nginx:2")
        killed = cluster.leader()
        killed.pkill("KILL", "coxswain")
        writes_continue()
        wait_for_rollout(2)

        # The killed member lacks the latest writes, so the new leader is left with their only copy.
        set_image("nginx:3")
        reverted = next(m for m in cluster.masters if m is not killed and not m.store()["leader"])
        with ThreadPoolExecutor(1) as pool:
            returned = pool.submit(reverted.revert_disk)
            eventually("its disk is reverted", lambda: not (reverted.disk / "saved").exists())
            killed.start_again()
            returned.result()
        writes_continue()
        wait_for_rollout(3)
        stopped.set()
        list(writers)
        cluster.wait_healthy()
        contents, problems = final_contents(cluster)
    equal(problems, [])
    for member, values in contents.items():
        equal([name for name in acknowledged if values.get(name) != name], [], f"writes that {member} has lost")
    print(f"# {len(acknowledged)} acknowledged writes")


main([rollouts_complete_and_no_acknowledged_write_is_lost])
