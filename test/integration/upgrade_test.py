#!/usr/bin/env python3
"""From an earlier version to this one and back, a master at a time, while clients write: `tools/dev upgrade [COMMIT]` builds the earlier one and runs this."""
import http.client
import json
import os
import ssl
import threading
import time
import urllib.parse

from harness import COXCTL, Cluster, Skip, contains, equal, eventually, main, run

OLD = os.environ.get("COXSWAIN_OLD", "")  # where its programs are
NEW = os.path.dirname(COXCTL)
c = None
load = None


class Load(threading.Thread):
    """Creates ConfigMaps through HAProxy, one after the other. A request that failed counts as one that may or may not have happened."""

    def __init__(self, status):
        super().__init__(daemon=True)
        self.url = urllib.parse.urlparse(json.loads(run(COXCTL, "cluster", "status", "--dir", c.dir, "-o", "json"))["haproxy"]["api"])
        self.tls = ssl.create_default_context(cafile=status["ca"])
        self.tls.load_cert_chain(status["cert"], status["key"])
        self.made, self.errors, self.gap, self.stopping = [], [], 0.0, False
        self.start()

    def run(self):
        connection, last, i = None, time.monotonic(), 0
        while not self.stopping:
            i += 1
            body = json.dumps({"metadata": {"name": f"load-{i}"}, "data": {"number": str(i)}})
            try:
                connection = connection or http.client.HTTPSConnection(self.url.hostname, self.url.port, context=self.tls, timeout=20)
                connection.request("POST", "/api/v1/namespaces/default/configmaps", body, {"Content-Type": "application/json"})
                answer = connection.getresponse()
                text = answer.read().decode()
                if answer.status != 201:
                    raise OSError(f"{answer.status} {text[:200]}")
                self.made.append(f"configmap/load-{i}")
                self.gap = max(self.gap, time.monotonic() - last)
                last = time.monotonic()
            except (OSError, http.client.HTTPException) as e:
                self.errors.append(repr(e))
                connection = None
            time.sleep(0.005)

    def told(self):
        print(f"# {len(self.made)} written, {len(self.errors)} errors {self.errors[:3]}, longest gap {self.gap:.2f} s")
        self.errors, self.gap = [], 0.0


def coxctl(version, *args, **kw):
    return run(f"{version}/coxctl", *args, timeout=120, **kw)


def everything_is_there():
    made = set(load.made)
    there = set(c.kubectl("get", "configmaps", "-o", "name").split())
    equal(sorted(made - there), [], "what is missing")
    eventually("all members have the same", lambda: len({m["hash"] for m in json.loads(c.coxctl("hash", "-o", "json"))["members"]}) == 1)


def the_earlier_version_runs():
    global c, load
    if not OLD:
        raise Skip("COXSWAIN_OLD names no earlier version")
    c = Cluster("--haproxy", "--hollow-nodes", "2", program=f"{OLD}/coxctl")
    load = Load(c.status())
    c.kubectl("create", "deployment", "web", "--image=nginx", "--replicas=0")
    c.kubectl("set", "serviceaccount", "deployment", "web", "default")
    c.kubectl("scale", "deployment", "web", "--replicas=3")
    eventually("its pods run", lambda: c.kubectl("get", "deployment", "web", "-o", "jsonpath={.status.readyReplicas}") == "3")


def each_master_is_replaced(before, after):
    for name in [m["name"] for m in c.status()["members"]]:
        coxctl(before, "cluster", "stop-member", "--dir", c.dir, name)
        coxctl(after, "cluster", "start-member", "--dir", c.dir, name)
        eventually(f"{name} is healthy", c.healthy, seconds=60)
    load.told()
    everything_is_there()


def this_version_takes_its_place():
    if not OLD:
        raise Skip("no earlier version")
    sets = c.kubectl("get", "replicasets", "-o", "name")
    each_master_is_replaced(OLD, NEW)
    c.kubectl("label", "deployments,replicasets,pods", "--all", "written=again")
    c.kubectl("scale", "deployment", "web", "--replicas=5")
    eventually("its pods run", lambda: c.kubectl("get", "deployment", "web", "-o", "jsonpath={.status.readyReplicas}") == "5")
    equal(c.kubectl("get", "replicasets", "-o", "name"), sets, "replica sets: defaults that are new roll nothing out")


def the_earlier_one_comes_back():
    if not OLD:
        raise Skip("no earlier version")
    each_master_is_replaced(NEW, OLD)
    c.kubectl("scale", "deployment", "web", "--replicas=2")
    eventually("two pods are left", lambda: len(c.kubectl("get", "pods", "-o", "name").split()) == 2)
    contains(c.kubectl("get", "nodes"), "hollow-node-1")
    load.stopping = True


main([the_earlier_version_runs, this_version_takes_its_place, the_earlier_one_comes_back])
