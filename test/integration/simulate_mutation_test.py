#!/usr/bin/env python3
"""Looks for wrong verdicts of `coxswain simulate check --baseline`, with random changes to random manifests.

Each seed builds a chart with a sound Deployment, a sound ensemble and a weak workload. Each harmful change is made
once, among harmless ones, and must not pass. Harmless changes alone must pass. COXSWAIN_SEED is the first seed, and
COXSWAIN_SEEDS their number.
"""

import copy
import dataclasses
import os
import random
from collections.abc import Callable

from harness import COXSWAIN, equal, main, run
from simulations import ZONE, manifest, pdb, spread, workload, write

FIRST, COUNT = int(os.environ.get("COXSWAIN_SEED", 1)), int(os.environ.get("COXSWAIN_SEEDS", 1))
HOST = "kubernetes.io/hostname"
REQUIRED = "requiredDuringSchedulingIgnoredDuringExecution"
VERDICTS = {0: "PASS", 1: "FAIL", 3: "INCONCLUSIVE"}


@dataclasses.dataclass
class App:
    """The values of a chart. With the defaults, it survives every trial."""

    name: str
    replicas: int
    image: str = "app:1"
    is_ensemble: bool = False
    suffix: str = ""  # of the workload's name
    rule: str | None = "spread"  # or "anti-affinity"
    rule_is_required: bool = True
    rule_key: str = ZONE
    rule_selects: str | None = None
    max_skew: int = 1
    service_selects: str | None = None
    target_port: int | str = 80
    budget: dict | None = dataclasses.field(default_factory=lambda: {"maxUnavailable": 1})
    node_labels: dict = dataclasses.field(default_factory=dict)
    uses_node_affinity: bool = False
    storage_class: str | None = None
    hpa_minimum: int | None = None
    pod: dict = dataclasses.field(default_factory=dict)
    container: dict = dataclasses.field(default_factory=dict)
    has_workload: bool = True
    has_service: bool = True
    others: list = dataclasses.field(default_factory=list)

    def placement(self) -> dict:
        out: dict = {"affinity": {}}
        selected = self.rule_selects or self.name
        if self.rule == "spread":
            action = "DoNotSchedule" if self.rule_is_required else "ScheduleAnyway"
            out |= spread(selected, topologyKey=self.rule_key, maxSkew=self.max_skew, whenUnsatisfiable=action)
        elif self.rule:
            term = {"topologyKey": self.rule_key, "labelSelector": {"matchLabels": {"app": selected}}}
            preferred = {"preferredDuringSchedulingIgnoredDuringExecution": [{"weight": 100, "podAffinityTerm": term}]}
            out["affinity"]["podAntiAffinity"] = {REQUIRED: [term]} if self.rule_is_required else preferred
        if self.uses_node_affinity and self.node_labels:
            rules = [{"key": key, "operator": "In", "values": [value]} for key, value in self.node_labels.items()]
            out["affinity"]["nodeAffinity"] = {REQUIRED: {"nodeSelectorTerms": [{"matchExpressions": rules}]}}
        else:
            out["nodeSelector"] = self.node_labels
        return out

    def render(self) -> list[dict]:
        kind = "StatefulSet" if self.is_ensemble else "Deployment"
        owner = workload(self.name, self.replicas, kind, **self.placement(), **self.pod)
        owner["metadata"]["name"] += self.suffix
        owner["spec"]["template"]["spec"]["containers"][0] |= {"image": self.image, **self.container}
        if self.is_ensemble:
            claim = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
            claim |= {"storageClassName": self.storage_class} if self.storage_class else {}
            owner["spec"]["volumeClaimTemplates"] = [{"metadata": {"name": "data"}, "spec": claim}]
        out = [owner] * self.has_workload + self.others
        if self.has_service:
            ports = [{"port": 80, "targetPort": self.target_port}]
            spec = {"selector": {"app": self.service_selects or self.name}, "ports": ports}
            out.append(manifest("v1", "Service", self.name, spec=spec))
        if self.budget:
            out.append(pdb(self.name, **self.budget))
        if self.hpa_minimum:
            target = {"apiVersion": "apps/v1", "kind": kind, "name": self.name + self.suffix}
            spec = {"scaleTargetRef": target, "minReplicas": self.hpa_minimum, "maxReplicas": 9}
            out.append(manifest("autoscaling/v2", "HorizontalPodAutoscaler", self.name, spec=spec))
        return out


def requests(cpu: str) -> dict:
    return {"resources": {"requests": {"cpu": cpu}}}


# The fields that a change sets, or None if it does not apply to that app.
Change = Callable[[App], dict | None]
ONE_STAYS = {"minAvailable": 1}
DATABASE = manifest("postgresql.cnpg.io/v1", "Cluster", "db", spec={"instances": 1})
MONITOR = manifest("monitoring.coreos.com/v1", "ServiceMonitor", "all", spec={"endpoints": [{"port": "http"}]})
HOOK = {"apiVersion": "batch/v1", "kind": "Job", "metadata": {"generateName": "migrate-"}}
HOOK["spec"] = {"template": {"spec": {"restartPolicy": "Never", "containers": [{"name": "c", "image": "i"}]}}}

HARMFUL: dict[str, Change] = {
    "one replica": lambda app: {"replicas": 1, "hpa_minimum": None},
    "no replica": lambda app: {"replicas": 0},
    "two members": lambda app: {"replicas": 2} if app.is_ensemble else None,
    "an HPA that may leave one replica": lambda app: {"hpa_minimum": 1},
    "no zone rule": lambda app: {"rule": None},
    "large pods without a zone rule": lambda app: {"rule": None, "container": requests("20"), "budget": ONE_STAYS},
    "a zone rule that is only preferred": lambda app: {"rule_is_required": False},
    "a rule for nodes instead of zones": lambda app: {"rule_key": HOST},
    "a zone rule for other pods": lambda app: {"rule_selects": "other"},
    "a large skew": lambda app: {"rule": "spread", "max_skew": 2 if app.is_ensemble else app.replicas},
    "a pinned zone": lambda app: {"node_labels": app.node_labels | {ZONE: "eu-west-1a"}},
    "a Service for other pods": lambda app: {"service_selects": "other"},
    "a Service for another port": lambda app: {"target_port": "other"},
    "no workload": lambda app: {"has_workload": False},
    "no workload and no Service": lambda app: {"has_workload": False, "has_service": False},
    "pods that fit on no node": lambda app: {"container": requests("500")},
    "no PDB": lambda app: {"budget": None},
    "a PDB that allows every eviction": lambda app: {"budget": {"maxUnavailable": "100%"}},
    "a PDB that allows no eviction": lambda app: {"budget": {"maxUnavailable": 0}},
    "a database of one instance": lambda app: {"others": [*app.others, DATABASE]},
}
HARMLESS: dict[str, Change] = {
    "a new image": lambda app: {"image": app.image + ".1"},
    "a repeated variable": lambda app: {"container": {"env": [{"name": "LEVEL", "value": v} for v in "ab"]}},
    "a new name": lambda app: {"suffix": "-v2"},
    "more replicas": lambda app: {"replicas": app.replicas + 2} if app.rule == "spread" else None,
    "another pool": lambda app: {"node_labels": {"pool": "new"}},
    "another StorageClass": lambda app: {"storage_class": "fast"},
    "a PriorityClass": lambda app: {"pod": {"priorityClassName": "high"}},
    "a ServiceMonitor": lambda app: {"others": [*app.others, MONITOR]},
    "a hook": lambda app: {"others": [*app.others, HOOK]},
    "another sound app": lambda app: {"others": [*app.others, *App(app.name + "-api", 2).render()]},
}


def random_chart(dice: random.Random) -> list[App]:
    """The last app is weak, so the baseline has findings."""
    image = dice.choice(["zookeeper:3", "quay.io/coreos/etcd:v3", "mongo:8"])
    apps = [App("web", dice.randint(2, 6)), App("store", dice.choice([3, 5]), image, is_ensemble=True)]
    for app in apps:
        app.rule = dice.choice(["spread", "anti-affinity"]) if app.replicas <= 3 else "spread"
        app.node_labels = dice.choice([{}, {"pool": "apps"}, {"kubernetes.io/arch": "arm64"}])
        app.uses_node_affinity = dice.random() < 0.5
        app.storage_class = dice.choice([None, "gp3"])
    apps[0].hpa_minimum = dice.choice([None, apps[0].replicas])
    return [*apps, App("legacy", dice.randint(1, 3), is_ensemble=dice.random() < 0.5, rule=None, budget=None)]


def check(apps: list[App], *flags: object) -> tuple[str, str]:
    chart = write("chart.json", [one for app in apps for one in app.render()])
    code, text = run(COXSWAIN, "simulate", "check", chart, "--no-verify", "--nodes=1", *flags, check=False, timeout=300)
    return VERDICTS.get(code, f"exit code {code}"), text


def mutate(dice: random.Random, apps: list[App], name: str, change: Change) -> str:
    """Changes a sound app that it applies to, and says what it has done."""
    for app in dice.sample(apps[:-1], len(apps) - 1):
        if fields := change(app):
            vars(app).update(fields)
            return f"{app.name}: {name}"
    return "nothing"


def wrong_verdicts(seed: int) -> list[str]:
    dice = random.Random(seed)
    chart = random_chart(dice)
    verdict, report = check(chart, "-o", "json")
    equal(verdict == "PASS" or verdict.startswith("exit"), False, report[:500])
    baseline = write("baseline.json", report)
    harmless = dice.sample(list(HARMLESS), len(HARMLESS))
    requests = [(harmless[i::3], None) for i in range(3)] + [(dice.sample(harmless, 1), name) for name in HARMFUL]
    wrong = []
    for names, harm in requests:
        apps = copy.deepcopy(chart)
        changes = [mutate(dice, apps, name, HARMLESS[name]) for name in names]
        changes += [mutate(dice, apps, harm, HARMFUL[harm])] if harm else []
        dice.shuffle(apps)
        verdict, report = check(apps, "--baseline", baseline, "--seed", dice.randrange(1000))
        if verdict not in (("FAIL", "INCONCLUSIVE") if harm else ("PASS",)):
            wrong.append(f"COXSWAIN_SEED={seed}: {verdict} for {changes}" + ("" if harm else f"\n{report}"))
    return wrong


def no_harmful_change_passes_and_no_harmless_one_fails() -> None:
    wrong = [line for seed in range(FIRST, FIRST + COUNT) for line in wrong_verdicts(seed)]
    assert not wrong, "\n" + "\n".join(wrong)


main([no_harmful_change_passes_and_no_harmless_one_fails])
