"""What the clients of load.py saw, judged: each method answers what is wrong, a line each, none if nothing is."""
import bisect
import collections
import json
import subprocess

from chaos.load import REPLICAS, SURGE
from harness import BUILD

CHECK_HISTORY = str(BUILD / "test/support/check_history")


class Judgement:
    def __init__(self, directory, final):
        """`final`: by master's name, the ConfigMaps' values by name that it has at the end."""
        self.directory, self.final = directory, final
        records = {f.stem: [json.loads(line) for line in f.read_text().splitlines()] for f in sorted(directory.glob("*.jsonl"))}
        self.clients = {name: r for name, r in records.items() if not name.startswith("watch-")}
        self.watches = {name: r for name, r in records.items() if name.startswith("watch-")}
        self.operations = [o for name, r in self.clients.items() if name.startswith("client-") for o in r]

    def _events(self, what):
        return [e for e in self.watches[f"watch-{what}-0"] if "uid" in e]

    def history(self):
        """Of single keys: linearizable or not. Reads without an answer say nothing."""
        file = self.directory / "history.json"
        with open(file, "w") as out:
            for o in self.operations:
                if "returned_us" in o or (o["op"] != "get" and not o.get("refused")):
                    out.write(json.dumps(o) + "\n")
        done = subprocess.run([CHECK_HISTORY, file], capture_output=True, text=True)
        return [] if done.returncode == 0 else [(done.stdout + done.stderr).strip()]

    def lost(self):
        """Acknowledged writes, with the reason why each counts as lost."""
        seen = {(e["revision"], e["name"]): e["value"] for name, r in self.watches.items() if "configmaps" in name for e in r if "value" in e}
        out = []
        # If a deletion does not find its key, the history is not linearizable.
        deleted = {o["key"] for o in self.operations if o["op"] == "delete"}
        for o in self.operations:
            if "returned_us" not in o or "revision" not in o or "value" not in o:
                continue
            if seen.get((o["revision"], o["key"])) != o["value"]:
                out.append((o, "no watcher was told of it"))
            elif o["key"].startswith("own-") and o["key"] not in deleted:
                out += [(o, f"{name} does not have it") for name, values in self.final.items() if values.get(o["key"]) != o["value"]]
        return out

    def watched(self):
        """Events come in order, none twice, and none is left out: all watchers of the same saw the same."""
        faults, seen = [], {}
        for name, records in self.watches.items():
            last = 0
            runs = seen.setdefault(name.rsplit("-", 1)[0], [])
            for e in records:
                if e["type"] == "LIST":
                    last = e["revision"]
                    runs.append((name, last, []))
                elif "uid" in e and e["type"] != "LISTED":
                    if e["revision"] <= last:
                        faults.append(f"{name} was sent revision {e['revision']} ({e['name']}) after {last}")
                    last = e["revision"]
                    runs[-1][2].append(last)
        for runs in seen.values():
            everything = sorted({r for _, _, revisions in runs for r in revisions})
            for name, begin, revisions in runs:
                if revisions:
                    missed = set(everything[bisect.bisect_right(everything, begin):bisect.bisect_right(everything, revisions[-1])]) - set(revisions)
                    faults += [f"{name} was not sent revision {r}" for r in sorted(missed)[:5]]
        return faults

    def bound_twice(self):
        nodes, faults = {}, []
        for e in self._events("pods"):
            if e["node"] != nodes.setdefault(e["uid"], e["node"]) and nodes[e["uid"]]:
                faults.append(f"the pod {e['name']} was bound to {nodes[e['uid']]}, then to {e['node']}")
            nodes[e["uid"]] = e["node"] or nodes[e["uid"]]
        return faults

    def too_many(self):
        """ReplicaSets together never want more than the rollout may have, and none has more pods than it ever wanted."""
        faults, wanted, most, pods = [], {}, collections.Counter(), collections.defaultdict(set)
        changes = sorted(self._events("replicasets") + self._events("pods"), key=lambda e: e["revision"])
        for e in changes:
            gone = e["type"] == "DELETED"
            if "replicas" in e:
                wanted[e["uid"]] = 0 if gone else e["replicas"]
                most[e["uid"]] = max(most[e["uid"]], e["replicas"])
                if sum(wanted.values()) > REPLICAS + SURGE:
                    faults.append(f"revision {e['revision']}: the ReplicaSets want {sum(wanted.values())} pods, and {REPLICAS + SURGE} are allowed")
                continue
            there = pods[e["owner"]]
            (there.discard if gone or e["deleting"] else there.add)(e["uid"])
            if len(there) > most[e["owner"]] and e["owner"] in most:
                faults.append(f"revision {e['revision']}: a ReplicaSet that wanted {most[e['owner']]} pods has {len(there)}")
        return faults

    def shared_addresses(self):
        holders, faults = {}, []
        for e in self._events("services"):
            for ip in e["ips"]:
                if e["type"] == "DELETED":
                    holders.pop(ip, None)
                elif ip != "None" and holders.setdefault(ip, e["uid"]) != e["uid"]:
                    faults.append(f"revision {e['revision']}: {ip} was given to {e['name']}, and another service has it")
        return faults

    def terms(self, lease):
        """(revision, holder, when it was acquired), each time that another took it."""
        out = []
        for e in self._events("leases"):
            if e["name"] == lease and e["holder"] and (not out or out[-1][1:] != (e["holder"], e["acquired"])):
                out.append((e["revision"], e["holder"], e["acquired"]))
        return out

    def two_leaders(self):
        """Who writes events as controller or scheduler holds the lease at that revision."""
        faults = []
        terms = {lease: self.terms(lease) for lease in ("kube-controller-manager", "kube-scheduler")}
        for e in self._events("events"):
            if not e["by"] or e["type"] in ("DELETED", "LISTED"):
                continue
            lease = terms["kube-scheduler" if "scheduler" in e["component"] else "kube-controller-manager"]
            at = bisect.bisect(lease, (e["revision"],)) - 1
            if at >= 0 and lease[at][1] != e["by"]:
                faults.append(f"revision {e['revision']}: {e['by']} wrote as {e['component']}, while {lease[at][1]} held the lease")
        return faults

    def all(self):
        return {"histories of single keys": self.history(), "acknowledged writes": [f"{o['key']} at {o['revision']}: {why}" for o, why in self.lost()],
                "watches": self.watched(), "pods bound once": self.bound_twice(), "replicas within the surge": self.too_many(),
                "cluster IPs given once": self.shared_addresses(), "one leader": self.two_leaders()}
