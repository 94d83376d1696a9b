#!/usr/bin/env python3
"""Clients that go on whatever happens, and write down all that they asked and saw, a file each: those of single keys (ConfigMaps), those who watch, one who rolls a
Deployment out again and again, one who makes and removes Services. Until SIGTERM."""
import argparse
import collections
import json
import pathlib
import random
import signal
import threading
import time

from harness.api import FAILED, Credentials

NAMESPACE = "/api/v1/namespaces/chaos"
MAPS = f"{NAMESPACE}/configmaps"
DEPLOYMENT = "/apis/apps/v1/namespaces/chaos/deployments"
REPLICAS, SURGE = 4, 1
KEY_SECONDS = 10  # then others are written: each unknown outcome makes a key harder to judge
SOAK_SLOWDOWN = 4
SOAK_KEYS = 100  # that a client keeps in a soak: it deletes older ones, so that the stored data does not grow
stopped = threading.Event()


def now_us():
    return time.monotonic_ns() // 1000


class Client:
    """One request at a time. What it was not answered has no `returned_us`."""

    def __init__(self, options, credentials, name):
        self.api, self.name, self.random = credentials.client(), name, random.Random(f"{options.seed} {name}")
        self.out = open(options.out / f"{name}.jsonl", "w", buffering=1 << 16)
        self.soak = options.soak

    def pause(self, seconds):
        stopped.wait(seconds * (SOAK_SLOWDOWN if self.soak else 1))

    def note(self, **record):
        self.out.write(json.dumps(record) + "\n")

    def ask(self, record, method, path, body=None, kind="application/json"):
        """The answer's status and object; notes what went wrong in `record`, which goes without an answer then."""
        record["invoked_us"] = now_us()
        try:
            status, found = self.api.request(method, path, body, kind)
            if status < 500 and status != 429:
                record["returned_us"] = now_us()
                return status, found
            record["error"] = f"{status} {found.get('message', '') if isinstance(found, dict) else found}"
            record["refused"] = "database space exceeded" in record["error"]  # certainly not done
        except FAILED as e:
            record["error"] = f"{type(e).__name__}: {e}"
        record["failed_us"] = now_us()
        return None, None

    def run(self):
        while not stopped.is_set():
            if not self.turn():
                stopped.wait(0.02)
        self.out.close()


class Keys(Client):
    """Of a few keys that all clients write, and of some that only it creates and nobody changes."""

    def __init__(self, options, credentials, number):
        super().__init__(options, credentials, f"client-{number}")
        self.process, self.known, self.made = number, {}, 0
        self.used = collections.OrderedDict()

    def note(self, **record):
        super().note(**record)
        self.used[record["key"]] = None

    def turn(self):
        self.pause(self.random.uniform(0.02, 0.06))
        if self.soak and len(self.used) > SOAK_KEYS:
            return self.delete_oldest()
        if self.random.random() < 0.2:
            return self.create_own()
        key = f"k{int(time.monotonic()) // KEY_SECONDS}-{self.random.randrange(4)}"
        record = {"process": self.process, "key": key}
        answered = self.random.choice((self.get, self.get, self.put, self.delete, self.swap, self.swap, self.swap))(record, key)
        if not answered:
            self.process += 1000  # what it asked may still happen
        self.note(**record)
        return answered

    def delete_oldest(self):
        key = next(iter(self.used))
        record = {"process": self.process, "key": key}
        answered = self.delete(record, key)
        self.note(**record)
        if answered:
            del self.used[key], self.known[key]
        else:
            self.process += 1000
        return answered

    def value(self, record):
        self.made += 1
        record["value"] = f"{self.name}.{self.made}"
        return {"metadata": {"name": record["key"]}, "data": {"v": record["value"]}}

    def create_own(self):
        record = {"process": self.process, "key": f"own-{self.name}-{self.made}", "op": "cas", "expected": 0}
        status, found = self.ask(record, "POST", MAPS, self.value(record))
        if status == 201:
            record.update(succeeded=True, revision=int(found["metadata"]["resourceVersion"]))
        elif status:
            record.update(succeeded=False)
        else:
            self.process += 1000
        self.note(**record)
        return status

    def get(self, record, key):
        record["op"] = "get"
        status, found = self.ask(record, "GET", f"{MAPS}/{key}")
        if status == 200:
            self.known[key] = int(found["metadata"]["resourceVersion"])
            record.update(found=True, seen_value=found["data"]["v"], seen_mod_revision=self.known[key])
        elif status:
            record.update(found=False)
            self.known[key] = 0
        return status

    def put(self, record, key):
        record["op"] = "put"
        status, found = self.ask(record, "PUT", f"{MAPS}/{key}", self.value(record))
        if status == 200:
            self.known[key] = record["revision"] = int(found["metadata"]["resourceVersion"])
        elif status == 404:  # it replaces only what is there
            del record["value"]
            record.update(op="get", found=False)
            self.known[key] = 0
        return status

    def delete(self, record, key):
        record["op"] = "delete"
        status, _ = self.ask(record, "DELETE", f"{MAPS}/{key}")
        if status:
            record["succeeded"] = status == 200
            self.known[key] = 0
        return status

    def swap(self, record, key):
        """On the condition that it is as it was seen last."""
        expected = self.known.get(key, 0)
        record.update(op="cas", expected=expected)
        body = self.value(record)
        if expected == 0:
            status, found = self.ask(record, "POST", MAPS, body)
        else:
            body["metadata"]["resourceVersion"] = str(expected)
            status, found = self.ask(record, "PUT", f"{MAPS}/{key}", body)
        if status:
            record["succeeded"] = status in (200, 201)
        if status in (200, 201):
            self.known[key] = record["revision"] = int(found["metadata"]["resourceVersion"])
        elif status == 409:
            self.get({}, key)
        elif status == 404:
            self.known[key] = 0
        return status


class Rollouts(Client):
    def turn(self):
        self.pause(1.5)
        record = {}
        template = {"metadata": {"annotations": {"turn": str(now_us())}}}
        status, _ = self.ask(record, "PATCH", f"{DEPLOYMENT}/web", {"spec": {"template": template}}, "application/merge-patch+json")
        self.note(**record)
        return status


class Services(Client):
    """Some are always there; the oldest goes when a new one comes."""

    def __init__(self, *args):
        super().__init__(*args)
        self.there = []

    def turn(self):
        self.pause(0.3)
        name, record = f"s{now_us()}", {}
        status, _ = self.ask(record, "POST", f"{NAMESPACE}/services", {"metadata": {"name": name}, "spec": {"ports": [{"port": 80}]}})
        self.note(**record)
        self.there.append(name)
        if len(self.there) > 8:
            record = {}
            status, _ = self.ask(record, "DELETE", f"{NAMESPACE}/services/{self.there.pop(0)}")
            self.note(**record)
        return status


class Janitor(Client):
    """Events last an hour, so they would pile up throughout a soak."""

    def turn(self):
        stopped.wait(20)
        return self.ask({}, "DELETE", f"{NAMESPACE}/events")[0]


def owner(o):
    return next((r["uid"] for r in o["metadata"].get("ownerReferences", ()) if r.get("controller")), "")


# What is watched: its path, and what of an object is kept.
WATCHED = {
    "configmaps": (MAPS, lambda o: {"value": o.get("data", {}).get("v", "")}),
    "services": (f"{NAMESPACE}/services", lambda o: {"ips": o["spec"].get("clusterIPs", [])}),
    "pods": (f"{NAMESPACE}/pods", lambda o: {"node": o["spec"].get("nodeName", ""), "owner": owner(o), "deleting": "deletionTimestamp" in o["metadata"],
                                             "phase": o["status"].get("phase", "")}),
    "replicasets": ("/apis/apps/v1/namespaces/chaos/replicasets", lambda o: {"replicas": o["spec"]["replicas"], "owner": owner(o)}),
    "events": (f"{NAMESPACE}/events", lambda o: {"by": o.get("reportingInstance", ""), "component": o.get("reportingComponent", ""), "reason": o.get("reason", "")}),
    "leases": ("/apis/coordination.k8s.io/v1/namespaces/kube-system/leases", lambda o: {
        "holder": o["spec"].get("holderIdentity", "").split("_")[0], "acquired": o["spec"].get("acquireTime", ""), "transitions": o["spec"].get("leaseTransitions", 0)}),
}


class Watcher(Client):
    """Goes on behind the last event that it was sent. `revision` 0: it lists first."""

    def __init__(self, options, credentials, what, number):
        super().__init__(options, credentials, f"watch-{what}-{number}")
        (self.path, self.kept), self.revision = WATCHED[what], 0

    def run(self):
        """To the end of the process: there is more to see when the others have stopped."""
        while True:
            self.turn()
            time.sleep(0.02)

    def keep(self, how, o):
        m = o["metadata"]
        self.note(type=how, at_us=now_us(), revision=int(m["resourceVersion"]), uid=m["uid"], name=m["name"], **self.kept(o))

    def turn(self):
        try:
            if self.revision == 0:
                status, found = self.api.request("GET", self.path)
                if status != 200:
                    return
                self.revision = int(found["metadata"]["resourceVersion"])
                self.note(type="LIST", at_us=now_us(), revision=self.revision)
                for o in found["items"]:
                    self.keep("LISTED", o)
            for event in self.api.watch(f"{self.path}?watch=true&allowWatchBookmarks=true&resourceVersion={self.revision}"):
                if event["type"] == "ERROR":
                    self.note(type="ERROR", at_us=now_us(), object=event["object"])
                    if event["object"].get("code") == 410:
                        self.revision = 0
                    return
                if event["type"] != "BOOKMARK":
                    self.keep(event["type"], event["object"])
                self.revision = int(event["object"]["metadata"]["resourceVersion"])
        except FAILED as e:
            self.note(type="BROKEN", at_us=now_us(), error=str(e))


def prepare(api, namespace="chaos"):
    labels = {"app": "web"}
    pod = {"metadata": {"labels": labels}, "spec": {"terminationGracePeriodSeconds": 0, "containers": [{"name": "c", "image": "nginx"}]}}
    strategy = {"type": "RollingUpdate", "rollingUpdate": {"maxSurge": SURGE, "maxUnavailable": 1}}
    spec = {"replicas": REPLICAS, "selector": {"matchLabels": labels}, "template": pod, "strategy": strategy, "revisionHistoryLimit": 2}
    for path, body in (("/api/v1/namespaces", {"metadata": {"name": namespace}}), (DEPLOYMENT.replace("chaos", namespace), {"metadata": {"name": "web"}, "spec": spec})):
        status, found = api.request("POST", path, body)
        if status != 201:
            raise SystemExit(f"{path}: {status} {found}")


def main():
    flags = argparse.ArgumentParser()
    flags.add_argument("--kubeconfig", required=True)
    flags.add_argument("--out", type=pathlib.Path, required=True)
    flags.add_argument("--seed", required=True)
    flags.add_argument("--clients", type=int, default=8)
    flags.add_argument("--soak", action="store_true", help="a light load that stores no more as time goes on")
    options = flags.parse_args()
    credentials = Credentials(options.kubeconfig)
    prepare(credentials.client())
    clients = [Keys(options, credentials, i) for i in range(options.clients)]
    clients += [Rollouts(options, credentials, "rollouts"), Services(options, credentials, "services")]
    clients += [Janitor(options, credentials, "janitor")] if options.soak else []
    clients += [Watcher(options, credentials, what, i) for what in WATCHED for i in range(3 if what == "configmaps" else 1)]
    signal.signal(signal.SIGTERM, lambda *_: stopped.set())
    for client in clients:
        # Those who watch wait for events, and end with the process.
        client.thread = threading.Thread(target=client.run, daemon=True)
        client.thread.start()
    print("running", flush=True)
    stopped.wait()
    watchers = [client for client in clients if isinstance(client, Watcher)]
    for client in clients:
        if client not in watchers:
            client.thread.join(20)
    catch_up(credentials.client(), watchers)


def catch_up(api, watchers):
    """Each is told of a last change. One whose connection died unnoticed finds that out by its keepalive; those to whom nothing is sent are helped."""
    status, last = api.request("POST", MAPS, {"metadata": {"name": "the-last"}})
    if status != 201:
        raise SystemExit(f"the last change: {status} {last}")
    behind = [w for w in watchers if w.path == MAPS]
    for watcher in set(watchers) - set(behind):
        watcher.api.hang_up()
    until = time.monotonic() + 40
    while any(w.revision < int(last["metadata"]["resourceVersion"]) for w in behind) and time.monotonic() < until:
        time.sleep(0.1)
    time.sleep(1)
    for watcher in watchers:
        watcher.out.flush()


if __name__ == "__main__":
    main()
