#!/usr/bin/env python3
"""The availability matrix: faults on hosts made of namespaces, under load through the floating address. docs/internals/failure-testing.md says how to read it."""
import argparse
import collections
import json
import pathlib
import random
import shutil
import subprocess
import sys
import time

from harness import SOURCE, Failure, Skip, eventually, namespaces

SETTLE = 2  # seconds between faults
CANNOT = 77  # exit code where there can be no namespaces


def parse():
    flags = argparse.ArgumentParser(prog="tools/dev chaos", description=__doc__)
    flags.add_argument("--seed", type=int, default=random.randrange(1 << 30), help="the order of faults and how long they last")
    flags.add_argument("--rounds", type=int, default=1, help="how often each fault happens")
    flags.add_argument("--minutes", type=float, default=0, help="soak: a light load and faults for so long, during which memory must stay flat")
    flags.add_argument("--faults", default="", help="FAULT, ROLE or ROLE:FAULT, with commas between them; default: all")
    flags.add_argument("--clients", type=int, help="default: 8, or 2 with --minutes")
    flags.add_argument(
        "--out", type=pathlib.Path, default=SOURCE / "build/chaos", help="what the clients saw, logs, timeline.svg"
    )
    flags.add_argument("--vip", action="store_true", help="use coxctl init --vip instead of separate load balancers")
    flags.add_argument("--ignore-waits", action="store_true", help="do not fail on long waits, as on a busy machine")
    flags.add_argument("--list", action="store_true", help="what can happen to whom")
    options = flags.parse_args()
    options.clients = options.clients or (2 if options.minutes else 8)
    return options


def chosen(words):
    """(role, fault) of everything that --faults names."""
    from chaos import faults
    everything = [(role, name) for name, fault in faults.ALL.items() for role in fault.roles]
    if not words:
        return everything
    out = []
    for word in words.split(","):
        found = [(role, name) for role, name in everything if word in (role, name, f"{role}:{name}")]
        if not found:
            raise SystemExit(f"--faults {word}: there is none; --list tells what there is")
        out += [f for f in found if f not in out]
    return out


def plan(options):
    """Faults in an order, each with its seconds, all from the seed."""
    from chaos import faults
    chance, begin, done = random.Random(options.seed), time.monotonic(), 0
    while time.monotonic() < begin + options.minutes * 60 if options.minutes else done < options.rounds:
        done += 1
        turn = chosen(options.faults)
        chance.shuffle(turn)
        for role, name in turn:
            seconds = chance.uniform(*faults.ALL[name].seconds)
            if options.minutes and time.monotonic() > begin + options.minutes * 60:
                return
            yield role, name, seconds


class Load:
    def __init__(self, cluster, options):
        for old in options.out.glob("*.jsonl"):
            old.unlink()
        command = [sys.executable, pathlib.Path(__file__).with_name("load.py"), "--kubeconfig", cluster.kubeconfig, "--out", options.out, "--seed", options.seed,
                   "--clients", options.clients, *(["--soak"] if options.minutes else [])]
        self.host = cluster.clients
        self.process = self.host.start(*command, stdout=subprocess.PIPE, text=True)
        if self.process.stdout.readline() != "running\n":
            raise Failure("the clients do not begin")

    def stop(self):
        self.host.run("pkill", "-TERM", "-f", "load.py")
        self.process.wait(60)


def suffer(cluster, options, soak):
    """One fault after the other, a row each; and what is wrong with where the floating address was. Ctrl-C ends it: what there is will be judged."""
    from chaos import faults
    from chaos.report import Row
    rows, wrong = [], []

    def row(role, fault, host, run):
        wall, began = time.time(), time.monotonic()
        run()
        mended = time.monotonic()
        cluster.wait_healthy()
        time.sleep(SETTLE)
        rows.append(Row(role, fault, host, began, mended, time.monotonic(), wall))

    row("-", "none", "", lambda: time.sleep(3))
    try:
        for role, name, seconds in plan(options):
            host = None if role in ("masters", "members") else getattr(cluster, role)()
            if soak and soak.spares(host, name):
                time.sleep(SETTLE)
                continue
            print(f"# {time.monotonic() - rows[0].began:6.1f} s  {role}{f' ({host.name})' if host else ''}: {name}, {seconds:.1f} s", flush=True)
            row(role, name, host.name if host else "", lambda: faults.ALL[name].run(cluster, host, seconds))
            # On a control-plane node, kill and hang affect only the server, and HAProxy keeps working.
            moves = ("power", "restart") if options.vip else faults.MOVES_ADDRESS
            if role == "balancer" and name in moves and cluster.balancer() is host:
                wrong.append(f"{name}: the address is still on {host.name}")
    except KeyboardInterrupt:
        namespaces.mend()
    return rows, wrong


def final_contents(cluster):
    """Each master's own; its store's hash has to be the others'."""
    def agree():
        revision = min(m.store()["revision"] for m in cluster.masters)
        return len({m["hash"] for m in json.loads(cluster.masters[0].coxctl("hash", "--rev", revision, "-o", "json"))["members"]}) == 1
    wrong = []
    try:
        eventually("the members' hashes are equal", agree)
    except Failure as e:
        wrong.append(str(e))
    path = "/api/v1/namespaces/chaos/configmaps"
    return {m.name: {o["metadata"]["name"]: o.get("data", {}).get("v") for o in m.api.request("GET", path)[1]["items"]} for m in cluster.masters}, wrong


def main():
    options = parse()
    if options.list:
        from chaos import faults
        for name, fault in faults.ALL.items():
            print(f"{name:<16} {fault.about}: {', '.join(fault.roles)}")
        return 0
    chosen(options.faults)
    namespaces.isolate()
    options.out.mkdir(parents=True, exist_ok=True)
    try:
        return measure(options)
    finally:
        keep_logs(options.out)


def measure(options):
    from chaos.bounds import long_waits
    from chaos.faults import NEED_SLOW_DISKS
    from chaos.judgement import Judgement
    from chaos.report import table, timeline
    from chaos.soak import Soak
    from harness.ha_cluster import Cluster
    began = time.monotonic()
    cluster = Cluster(vip=options.vip, slow_disks=any(name in NEED_SLOW_DISKS for _, name in chosen(options.faults)))
    print(
        f"# a cluster on {len(namespaces.NamespaceHost.all)} hosts after {time.monotonic() - began:.1f} s; seed {options.seed}",
        flush=True,
    )
    soak = Soak(cluster) if options.minutes else None
    load = Load(cluster, options)
    rows, stayed = suffer(cluster, options, soak)
    memory = soak.finish(options.out) if soak else {}
    load.stop()
    final, wrong = final_contents(cluster)
    judgement = Judgement(options.out, final)
    lost = judgement.lost()
    for row in rows:
        row.measure(judgement, lost)
    print(table(rows))
    for error, count in collections.Counter(e for row in rows for e in row.errors).most_common(10):
        print(f"# {count} times: {error[:160]}")
    (options.out / "timeline.svg").write_text(timeline(rows, judgement))
    waits = {} if options.ignore_waits else {"waits within their bounds": long_waits(rows, options.vip)}
    for what, found in {"contents of the masters": wrong, "floating address": stayed, **judgement.all(), **memory, **waits}.items():
        print(f"{'WRONG' if found else 'good '}  {what}" + "".join(f"\n       {line}" for line in found[:10]))
        wrong = wrong or found
    return 1 if wrong else 0


def keep_logs(directory):
    """They lie on disks that go with this program."""
    for log in [*namespaces.DISKS.glob("*.log"), *namespaces.DISKS.glob("*/coxswain/state/log")]:
        shutil.copy(log, directory / f"{'-'.join(log.relative_to(namespaces.DISKS).parts[:1]).removesuffix('.log')}.log")


if __name__ == "__main__":
    try:
        sys.exit(main())
    except Skip as e:
        print(f"chaos: {e}", file=sys.stderr)
        sys.exit(CANNOT)
