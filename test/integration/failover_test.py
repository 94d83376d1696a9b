#!/usr/bin/env python3
"""kill -9 of the leading member during writes: nothing acknowledged is lost, and everything carries on."""
import json
import os
import re
import signal
import threading
import time

from harness import Cluster, contains, equal, eventually, main

c = Cluster("--haproxy", "--hollow-nodes", "2")
killed = {}


class Writer(threading.Thread):
    """Writes one key after another, and keeps those that were acknowledged."""

    def __init__(self, write):
        super().__init__(daemon=True)
        self.write, self.acknowledged, self.gap, self.stopped = write, [], 0.0, False

    def run(self):
        last = time.monotonic()
        i = 0
        while not self.stopped:
            try:
                if self.write(i):
                    self.acknowledged.append(i)
                    now = time.monotonic()
                    self.gap, last = max(self.gap, now - last), now
            except Exception:  # noqa: BLE001: a write that fails is not acknowledged
                pass
            i += 1


def nothing_acknowledged_is_lost_when_the_leader_dies():
    survivors = ",".join(m["client"] for m in c.status()["members"] if not m["leader"])
    etcd = Writer(lambda i: "OK" in c.etcdctl("put", f"/chaos/{i}", str(i), endpoint=survivors, timeout=10))
    kube = Writer(lambda i: "created" in c.kubectl("create", "configmap", f"chaos-{i}", "--from-literal=i=x", timeout=15))
    etcd.start(), kube.start()
    time.sleep(2)
    s = c.status()
    killed.update(next(m for m in s["members"] if m["leader"]))
    killed["controllers"] = s["controllers_leader"]
    c.cluster("kill-member", "leader")
    time.sleep(6)
    eventually("there are enough writes to say anything", lambda: len(etcd.acknowledged) >= 10 and len(kube.acknowledged) >= 5)
    etcd.stopped = kube.stopped = True
    etcd.join(20), kube.join(20)
    print(f"# {len(etcd.acknowledged)} puts and {len(kube.acknowledged)} objects acknowledged; longest gap between acknowledged puts {etcd.gap:.2f} s")
    keys = set(c.etcdctl("get", "--prefix", "/chaos/", "--keys-only", endpoint=survivors).split())
    equal([i for i in etcd.acknowledged if f"/chaos/{i}" not in keys], [], "lost puts")
    names = set(c.kubectl("get", "cm", "-o", "name").split())
    equal([i for i in kube.acknowledged if f"configmap/chaos-{i}" not in names], [], "lost objects")


def controllers_and_scheduler_carry_on_elsewhere():
    eventually("another master has both", lambda: all(c.status()[k] not in ("", killed["name"]) for k in ("controllers_leader", "scheduler_leader")))
    c.kubectl("create", "deployment", "after", "--image=nginx:1", "--replicas=2")
    c.kubectl("rollout", "status", "deployment/after", "--timeout=40s", timeout=60)


def a_master_that_wakes_up_changes_nothing():
    """It was stopped in the middle of its work, and another has finished it."""
    c.kubectl("create", "deployment", "many", "--image=nginx:1", "--replicas=200")
    s = c.status()
    holder = next(m for m in s["members"] if m["name"] == s["controllers_leader"])
    os.kill(holder["pid"], signal.SIGSTOP)
    try:
        began = time.monotonic()
        eventually("another one has it", lambda: c.status()["controllers_leader"] not in ("", holder["name"]))
        print(f"# after {time.monotonic() - began:.1f} s")
        c.kubectl("rollout", "status", "deployment/many", "--timeout=60s", timeout=80)

        def pods():
            return sorted(c.kubectl("get", "pods", "-l", "app=many", "-o", "jsonpath={.items[*].metadata.uid}").split())
        before = pods()
    finally:
        os.kill(holder["pid"], signal.SIGCONT)
    time.sleep(2)
    equal(len(before), 200)
    equal(pods(), before)


def the_killed_member_rejoins_with_the_same_content():
    equal(c.cluster("start-member", killed["id"]).strip(), killed["name"])
    eventually("it is healthy", lambda: all(m["healthy"] for m in c.status()["members"]))

    def agree():
        revision = min(m["revision"] for m in c.status()["members"])
        rows = json.loads(c.coxctl("hash", "--rev", str(revision), "-o", "json"))["members"]
        return len({m["hash"] for m in rows}) == 1 and len(rows) == 3

    eventually("the three hashes agree", agree)


def a_member_stopped_in_good_order_costs_nothing():
    leader = next(m for m in c.status()["members"] if m["leader"])
    c.cluster("stop-member", leader["name"])
    contains(c.kubectl("create", "configmap", "while-one-is-away"), "created")
    c.cluster("start-member", leader["name"])
    eventually("all are healthy", lambda: all(m["healthy"] for m in c.status()["members"]))


def haproxys_checks_go_before_other_handshakes():
    def recognized():
        return re.search(r"^coxswain_prioritized_health_checks_total [1-9]", c.kubectl("get", "--raw", "/metrics"), re.M)

    eventually("the API server recognizes them", recognized)


main([haproxys_checks_go_before_other_handshakes, nothing_acknowledged_is_lost_when_the_leader_dies, controllers_and_scheduler_carry_on_elsewhere,
      the_killed_member_rejoins_with_the_same_content, a_master_that_wakes_up_changes_nothing, a_member_stopped_in_good_order_costs_nothing])
