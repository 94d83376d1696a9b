#!/usr/bin/env python3
"""What a control plane with three hollow nodes costs at rest: one member, and three members behind HAProxy."""

import argparse
import collections
import pathlib
import re
import subprocess
import sys
import time

from harness import BUILD, Skip, equal, eventually, namespaces
from harness.api import Api, Credentials

NODES = 3
Counters = collections.Counter[tuple[str, str]]  # by quantity and by thread or link


def start(
    binaries: pathlib.Path,
    members: list[namespaces.NamespaceHost],
    balancer: namespaces.NamespaceHost | None,
    nodes: namespaces.NamespaceHost,
) -> Api:
    """Sets up a cluster as the manual describes it, and returns a client."""

    def coxctl(host: namespaces.NamespaceHost, *words: str) -> str:
        return str(host.run(binaries / "coxctl", *words, env={"COXSWAIN_HOST_DIR": str(host.disk / "c")}, timeout=120))

    first = members[0]
    printed = coxctl(first, "init", "--api-address", (balancer or first).address)
    for member in members[1:]:
        coxctl(member, *re.findall(r"^coxctl (join .*)$", printed, re.M)[0].split())
    if balancer:
        (first.disk / "haproxy.cfg").write_text(coxctl(first, "haproxy-config"))
        balancer.start("haproxy", "-q", "-db", "-f", first.disk / "haproxy.cfg")
    user = Credentials(first.disk / "c/admin.kubeconfig")
    command = [binaries / "coxswain", "hollow-nodes", "--server", user.server, "--count", NODES]
    for flag, text in ("ca-file", user.authority), ("cert-file", user.certificate), ("key-file", user.key):
        (first.disk / flag).write_text(text)
        command += [f"--{flag}", first.disk / flag]
    nodes.start(*command, stderr=subprocess.DEVNULL)
    direct = user.client(f"{first.address}:6443")
    eventually("the nodes register", lambda: len(direct.request("GET", "/api/v1/nodes")[1]["items"]) == NODES)
    return user.client()


def read_counters(measured: list[namespaces.NamespaceHost]) -> Counters:
    out: Counters = collections.Counter()
    for host in measured:
        for task in pathlib.Path(f"/proc/{host.init_pid}/root/proc").glob("[0-9]*/task/*"):
            name = "/".join((path / "comm").read_text().strip() for path in (task.parents[1], task))
            out["ns", name] += int((task / "schedstat").read_text().split()[0])
            out["wake-ups", name] += int(re.findall(r"\nvoluntary\S+\s+(\d+)", (task / "status").read_text())[0])
        sent = re.findall(r"eth0:(.*)", pathlib.Path(f"/proc/{host.init_pid}/net/dev").read_text())[0].split()[8:]
        out["bytes", host.name], out["packets", host.name] = int(sent[0]), int(sent[1])
    return out


def measure(binaries: pathlib.Path, count: int, options: argparse.Namespace) -> None:
    def new_host() -> namespaces.NamespaceHost:
        number = 10 + len(namespaces.NamespaceHost.all)
        return namespaces.NamespaceHost(f"h{number}", number, disk_mb=768)

    members, nodes = [new_host() for _ in range(count)], new_host()
    balancer = new_host() if count > 1 else None
    api = start(binaries, members, balancer, nodes)
    measured = [*members, balancer] if balancer else members
    time.sleep(15)
    before = read_counters(measured)
    time.sleep(options.seconds)
    used = read_counters(measured) - before
    equal(api.request("GET", "/readyz")[0], 200, "the cluster still serves")
    for host in *measured, nodes:
        host.power_off()

    def rate(quantity: str, only: str = "") -> float:
        return float(sum(n for key, n in used.items() if key[0] == quantity and only in ("", key[1])) / options.seconds)

    print(
        f"| {binaries} | {'Three members and HAProxy' if balancer else 'One member'} | {rate('ns') / 1e7:.2f} | "
        f"{rate('wake-ups'):.1f} | {rate('bytes') * 86400 / 1e9:.2f} | {rate('packets'):.0f} |",
        flush=True,
    )
    for name in sorted(name for quantity, name in used if quantity == "ns" and options.threads):
        print(f"| | {name} | {rate('ns', name) / 1e7:.2f} | {rate('wake-ups', name):.1f} | | |")


def main() -> None:
    flags = argparse.ArgumentParser(prog="tools/dev bench idle", description=__doc__)
    flags.add_argument(
        "binaries", nargs="*", type=pathlib.Path, default=[BUILD / "tools"], help="directories with coxswain and coxctl"
    )
    flags.add_argument("--seconds", type=float, default=60, help="the duration of each measurement")
    flags.add_argument("--threads", action="store_true", help="also print a row for each thread name")
    options = flags.parse_args()
    namespaces.isolate()
    print("| Binaries | At rest | CPU (% of a core) | Wake-ups/s | Sent (GB/day) | Packets/s |\n" + "|---" * 6 + "|")
    for count in 1, 3:
        for binaries in options.binaries:
            measure(binaries.resolve(), count, options)


if __name__ == "__main__":
    try:
        main()
    except Skip as reason:
        sys.exit(str(reason))
