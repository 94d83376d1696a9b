"""What the behaviours share: how they are named, a place of its own for each, and how all run beside each other."""
import atexit
import concurrent.futures
import csv
import functools
import itertools
import os
import sys
import threading
import time
import traceback

import harness
from harness import SOURCE, Cluster, Failure
from harness.api import Refused
from things import DiscoveringApi

NAMES = SOURCE / "test/data/behaviours.tsv"
# Most of them wait for something.
WORKERS = int(os.environ.get("BEHAVIOURS_AT_A_TIME", "16"))
# Nodes that take all pods, and those that only take who asks for them.
SHARED, ALONE = 4, 4
found = []
# Much happens at the same time, and not only here.
eventually = functools.partial(harness.eventually, seconds=90, pause=0.1)


def behaviour(testname, slow=False, alone=""):
    """Upstream's name of it. The slow ones begin first; of those that are alone in something, one runs at a time."""
    def add(function):
        found.append((testname, function, slow, alone))
        return function
    return add


class Place:
    """What a behaviour works with: a namespace of its own, made when it is needed."""
    numbers = itertools.count(1)

    def __init__(self, cluster, api):
        self.cluster, self.api = cluster, api
        self.name = f"b{next(self.numbers)}"
        self.made = []

    @property
    def ns(self):
        return self.made[0] if self.made else self.namespace()

    def namespace(self, **labels):
        name = f"{self.name}-{len(self.made)}"
        self.api.things("namespaces").create({"metadata": {"name": name, "labels": {"place": self.name, **labels}}})
        self.made.append(name)
        # As upstream's framework does: otherwise these could turn up in a test's lists and watches.
        for resource, default in (("serviceaccounts", "default"), ("configmaps", "kube-root-ca.crt")):
            eventually(f"{name} has {default}", lambda: not self.api.things(resource, name).gone(default))
        return name

    def things(self, resource, namespace=None):
        return self.api.things(resource, namespace or (self.ns if self.api.resources()[resource][1] else None))

    def kubectl(self, *args, **kw):
        return self.cluster.kubectl("-n", self.ns, *args, **kw)

    def leave(self):
        for name in self.made:
            try:
                self.api.things("namespaces").delete(name)
            except Refused:
                pass  # it deleted it itself


def refused(code, call, *args, **kw):
    """That a call is refused with this code; the refusal."""
    try:
        call(*args, **kw)
    except Refused as e:
        if e.code != code:
            raise
        return e
    raise Failure(f"{args} was taken, where {code} was wanted")


def true(what, said=""):
    if not what:
        raise Failure(f"not so: {said}")


def condition(thing, kind):
    """A condition of its status as (status, reason); ("", "") without it."""
    return next(((c["status"], c.get("reason", "")) for c in thing.get("status", {}).get("conditions") or [] if c["type"] == kind), ("", ""))


def start():
    """A cluster with hollow nodes. Some are for those who do to a node what others would feel."""
    cluster = Cluster("--members", "1", "--hollow-nodes", str(SHARED + ALONE))
    atexit.register(cluster.close)
    api = DiscoveringApi.of_cluster(cluster.status())
    nodes = api.things("nodes")
    eventually("all nodes are ready", lambda: [condition(n, "Ready")[0] for n in nodes.items()] == ["True"] * (SHARED + ALONE), seconds=60)
    for i in range(SHARED, SHARED + ALONE):
        nodes.patch(f"hollow-node-{i}", {"metadata": {"labels": {"alone": str(i)}}, "spec": {"taints": [{"key": "alone", "effect": "NoSchedule"}]}})
    eventually("others take pods", lambda: sum(not n["spec"].get("taints") for n in nodes.items()) == SHARED, seconds=60)
    return cluster, api


locks = {}


def run(test, cluster, api):
    """Nothing when it holds, else why not."""
    testname, function, _, alone = test
    with locks.setdefault(alone, threading.Lock()) if alone else threading.Lock():
        place, began = Place(cluster, api), time.monotonic()
        try:
            function(place)
            return "", time.monotonic() - began
        except Exception:  # noqa: BLE001: whatever it is, the behaviour is not as it should be
            return traceback.format_exc(), time.monotonic() - began
        finally:
            place.leave()


def left_out(all_names):
    """Names that have neither test nor reason, and tests that have no name in the list."""
    tests = [t[0] for t in found]
    for row in all_names:
        if row["testname"] in tests:
            tests.remove(row["testname"])
        elif not row["reason"]:
            yield f"{row['testname']}: neither test nor reason"
    for name in tests:
        yield f"{name}: not in {NAMES.name}"


def main(only):
    harness.require(harness.KUBECTL)
    with open(NAMES) as file:
        names = list(csv.DictReader(file, delimiter="\t", quoting=csv.QUOTE_NONE))
    wanted = [t for t in found if not only or any(o in t[0] or o == t[1].__module__ for o in only)]
    missing = [] if only else list(left_out(names))
    print(f"1..{len(wanted) + 1}", flush=True)
    cluster, api = start()
    good = 0
    with concurrent.futures.ThreadPoolExecutor(WORKERS) as pool:
        running = {pool.submit(run, t, cluster, api): t for t in sorted(wanted, key=lambda t: not t[2])}
        for number, done in enumerate(concurrent.futures.as_completed(running), 1):
            why, took = done.result()
            good += not why
            print(f"{'not ok' if why else 'ok'} {number} - {running[done][0].replace('#', '')} ({took:.1f} s)", flush=True)
            for line in why.splitlines():
                print(f"# {line[:1000]}", flush=True)
    for line in missing:
        print(f"# {line}")
    print(f"{'not ok' if missing else 'ok'} {len(wanted) + 1} - each name has a test or a reason")
    print(f"# {good} of {len(names)}", flush=True)
    sys.exit(1 if missing or good < len(wanted) else 0)
