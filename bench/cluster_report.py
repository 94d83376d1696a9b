"""The output of the cluster benchmark: rows of measurements, goals, and plots."""

import dataclasses
import pathlib
import re
import statistics
import subprocess
from collections.abc import Callable, Iterator

from bench.cluster_load import Json

COLUMNS = (
    "| phase | s | CPU s | cores | peak MB | pods | watches | requests | watch events | lease p99 ms | API p99 ms "
    "| errors | load's CPU s | notes |"
)
NOTES = {
    "startup_p99_ms": "pod startup p99 {} ms",
    "client_p99_ms": "create and delete p99 {} ms",
    "relist_s": "done in {} s",
    "stop_s": "stopped in {} s",
    "ready_s": "ready in {} s",
    "watching_s": "all watching after {} s",
    "reads_per_s": "{} reads/s",
    "gain_over_one_connection": "{} times the reads of one connection",
    "nodes_not_ready": "{} nodes NotReady",
    "pods_evicted": "{} pods evicted",
}
# The kube-controller-manager's --node-monitor-grace-period, and time to act on it.
NOT_READY_AFTER_S = 60


def number(value: float | None) -> str:
    if value is None:
        return "-"
    return f"{value:,.0f}" if abs(value) >= 100 else f"{value:.3g}"


def spread(values: list[float]) -> str:
    """The median, and the range of several values."""
    median = number(statistics.median(values))
    return median if len(values) == 1 else f"{median} ({number(min(values))} to {number(max(values))})"


def title(run: Json) -> str:
    return f"{run['name']}: {run['nodes']:,} nodes, {run['pods']:,} pods, {run['services']:,} Services"


def header(run: Json) -> str:
    heading = ", ".join([title(run), *run["settings"]])
    return f"\n### {heading}\n\n{COLUMNS}\n{'|---' * (COLUMNS.count('|') - 1)}|"


def row(phase: Json) -> str:
    figures = [phase["seconds"], phase["cpu_s"], phase["cpu_s"] / max(phase["seconds"], 1e-3)]
    keys = ("peak_mb", "pods", "watches", "requests", "watch_events", "lease_p99_ms", "api_p99_ms", "errors")
    figures += [phase[key] for key in (*keys, "load_cpu_s")]
    notes = [f"FAILED: {phase['failure']}"] if "failure" in phase else []
    notes += [text.format(number(phase[key])) for key, text in NOTES.items() if phase.get(key)]
    busiest = sorted(phase["threads"].items(), key=lambda entry: -float(entry[1]))
    notes += [", ".join(f"{name} {number(cpu)}" for name, cpu in busiest if cpu >= 0.05 * phase["cpu_s"])]
    notes += [f"last error: {phase['last_error'].strip()[-120:]}"] if phase["last_error"] else []
    return f"| {phase['phase']} | {' | '.join(map(number, figures))} | {'; '.join(notes)} |"


class NotRun(Exception):
    pass


class Missed(Exception):
    pass


@dataclasses.dataclass
class Evidence:
    """Looks up the figures of one goal, and notes where the runs differ from what the goal states."""

    runs: dict[str, Json]
    deviations: list[str] = dataclasses.field(default_factory=list)

    def phase(self, run: str, name: str, nodes: int | None) -> Json:
        found = self.runs.get(run, {"phases": []})
        phase: Json | None = next((phase for phase in found["phases"] if phase["phase"] == name), None)
        if phase is None:
            raise NotRun
        if nodes is not None and (found["nodes"], found["pods"]) != (nodes, 30 * nodes):
            self.deviations.append(f"{found['nodes']:,} nodes and {found['pods']:,} pods")
        if "failure" in phase:
            raise Missed(phase["failure"])
        return phase

    def large(self, name: str) -> Json:
        return self.phase("large", name, 4900)

    def figure(self, phase: Json, key: str) -> float:
        if phase[key] is None:
            raise NotRun
        return float(phase[key])

    def churn(self) -> Json:
        phase = self.large("churn")
        if phase["rate"] < 50:
            self.deviations.append(f"{phase['rate']} pods a second")
        return phase

    def versus_upstream(self, key: str) -> float:
        return float(self.phase("upstream", "pods", 200)[key] / self.phase("small", "pods", 200)[key])

    def cpu_per_pod(self, run: str, nodes: int) -> float:
        idle, pods = self.phase(run, "idle", nodes), self.phase(run, "pods", nodes)
        return float((pods["cpu_s"] - idle["cpu_s"] / idle["seconds"] * pods["seconds"]) / pods["pods"])

    def heartbeat_percent(self) -> float:
        steady = self.large("steady")
        return float(100 * steady["cpu_s"] / steady["seconds"])

    def peak_gb(self) -> float:
        self.large("pods")
        at_rest = ("pods", "settle", "steady")
        return float(max(p["peak_mb"] for p in self.runs["large"]["phases"] if p["phase"] in at_rest) / 1000)

    def api_p99_ms(self) -> float:
        return max(self.figure(self.churn(), key) for key in ("api_p99_ms", "client_p99_ms"))

    def startup_p99_s(self) -> float:
        churn = self.churn()
        if churn["started"] < 0.99 * churn["created"]:
            raise Missed(f"only {churn['started']:,} of {churn['created']:,} pods started before their deletion")
        return self.figure(churn, "startup_p99_ms") / 1000

    def failover(self, key: str) -> float:
        phase = self.phase("failover", "failover", 1000)
        if phase["observed_s"] < NOT_READY_AFTER_S:
            self.deviations.append(f"{phase['observed_s']} s of observation")
        return float(phase[key])

    def serial_percent(self, name: str) -> float:
        """Of the member's own process: the controllers and the scheduler are clients."""
        threads = self.phase("two workers", name, None)["threads"]
        own = {thread: cpu for thread, cpu in threads.items() if not thread.endswith("(child)")}
        serial = sum(cpu for thread, cpu in own.items() if not re.fullmatch(r"api-\d+", thread))
        return float(100 * serial / sum(own.values()))

    def read_gain(self) -> float:
        """The run with one worker shows how much of the gain is due to the number of connections alone."""
        phases = [self.phase(run, "reads", None) for run in ("two workers", "one worker")]
        two, one = (phase.get("gain_over_one_connection") for phase in phases)
        if two is None or one is None:  # in the results file of an earlier version
            raise NotRun
        return float(two / max(one, 1))


def elsewhere(_: Evidence) -> float:
    raise NotRun


# What is measured, the comparison, the bound, and how to get the figure.
GOALS: list[tuple[str, str, float, Callable[[Evidence], float]]] = [
    ("200 nodes: times less CPU than upstream to start the pods", ">=", 25, lambda e: e.versus_upstream("cpu_s")),
    ("200 nodes: times less memory than upstream", ">=", 15, lambda e: e.versus_upstream("peak_mb")),
    (
        "CPU a pod without heartbeats, 4,900 nodes over 200",
        "<=",
        1.3,
        lambda e: e.cpu_per_pod("large", 4900) / e.cpu_per_pod("small", 200),
    ),
    ("4,900 nodes: minutes until 147,000 pods run", "<=", 12, lambda e: e.figure(e.large("pods"), "seconds") / 60),
    ("4,900 nodes: resident GB", "<=", 3, Evidence.peak_gb),
    ("4,900 nodes: heartbeats, % of a core", "<", 20, Evidence.heartbeat_percent),
    ("Churn of 50 pods a second: API p99, ms", "<", 100, Evidence.api_p99_ms),
    ("Churn of 50 pods a second: pod startup p99, s", "<", 1, Evidence.startup_p99_s),
    ("All nodes relist: seconds", "<=", 60, lambda e: e.figure(e.large("relist"), "relist_s")),
    ("All nodes relist: lease p99, s", "<", 1, lambda e: e.figure(e.large("relist"), "lease_p99_ms") / 1000),
    ("Restart: seconds until ready", "<=", 10, lambda e: e.figure(e.large("restart"), "ready_s")),
    ("Restart: seconds to stop gracefully", "<=", 5, lambda e: e.figure(e.large("restart"), "stop_s")),
    ("Leader killed at 1,000 nodes: nodes NotReady", "<=", 0, lambda e: e.failover("nodes_not_ready")),
    ("Leader killed at 1,000 nodes: pods evicted", "<=", 0, lambda e: e.failover("pods_evicted")),
    ("CPU outside the API workers while pods start, %", "<=", 20, lambda e: e.serial_percent("pods")),
    ("CPU outside the API workers under reads, %", "<=", 20, lambda e: e.serial_percent("reads")),
    ("CPU-bound reads, two workers over one", ">=", 1.7, Evidence.read_gain),
    ("Pods per CPU second over kube-scheduler (tools/dev bench scheduler)", ">=", 10, elsewhere),
    ("Transactions of 100 keys over etcd (tools/dev bench store)", ">=", 3, elsewhere),
]


def goals(runs: dict[str, Json]) -> Iterator[Json]:
    """A goal that was measured at another size shows its figure, but counts as not run."""
    for goal, comparison, bound, measure in GOALS:
        evidence, value, notes = Evidence(runs), None, []
        try:
            value = measure(evidence)
            is_met = {">=": value >= bound, "<=": value <= bound, "<": value < bound}[comparison]
            verdict = "met" if is_met else "missed"
        except Missed as reason:
            verdict, notes = "missed", [str(reason)]
        except NotRun:
            verdict, evidence.deviations = "not run", []
        if evidence.deviations:
            verdict = "not run"
            notes.append("measured with " + "; ".join(dict.fromkeys(evidence.deviations)))
        target = f"{comparison} {bound}"
        yield {"goal": goal, "target": target, "value": value, "verdict": verdict, "note": "; ".join(notes)}


def goals_table(runs: dict[str, Json]) -> str:
    lines = ["\n### Goals\n", "| goal | target | measured | verdict | note |", "|---|---|---|---|---|"]
    for goal in goals(runs):
        lines.append(
            f"| {goal['goal']} | {goal['target']} | {number(goal['value'])} | {goal['verdict']} | {goal['note']} |"
        )
    return "\n".join(lines)


def plot(run: Json, path: pathlib.Path) -> None:
    keys = ("s", "pods", "api_p99_ms", "lease_p99_ms", "cores", "rss_mb")
    data = "\n".join(" ".join("NaN" if s[key] is None else str(s[key]) for key in keys) for s in run["samples"])
    starts = [phase for phase in run["phases"] if phase["phase"] != "settle"]
    marks = ", ".join(f'"{phase["phase"]}" {phase["began_s"]}' for phase in starts)
    script = f"""
$samples << EOD
{data}
EOD
set terminal svg size 900,900 font "sans,12" background "white"
set output "{path}"
set multiplot layout 4,1 title "{title(run)}"
set lmargin 12
set xrange [0:{run["samples"][-1]["s"]}]
set link x2
set x2tics ({marks}) left font ",9"
set grid x2tics ytics
set yrange [0:*]
set ylabel "running pods"
plot $samples using 1:2 with lines lw 2 notitle
set ylabel "CPU, cores"
plot $samples using 1:5 with lines lw 2 notitle
set ylabel "resident MB"
plot $samples using 1:6 with lines lw 2 notitle
set ylabel "p99 of each second, ms"
set xlabel "seconds"
set yrange [0.1:*]
set logscale y
plot $samples using 1:3 with points pt 7 ps 0.4 title "all API calls", \\
     $samples using 1:4 with points pt 7 ps 0.4 title "lease renewals"
unset multiplot
"""
    subprocess.run(["gnuplot"], input=script, text=True, check=True)
