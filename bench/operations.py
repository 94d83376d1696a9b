#!/usr/bin/env python3
"""Compares the operations of people, GitOps tools and operators on Coxswain and on upstream.

Setups:
  plain       one member, ECDSA keys, and an administrator's client certificate
  production  three members, RSA keys, an audit log, encrypted Secrets, and a ServiceAccount under RBAC and flow control
"""

import argparse
import base64
import contextlib
import json
import os
import pathlib
import signal
import statistics
import subprocess
import sys
import tempfile
from typing import NamedTuple

import yaml  # type: ignore[import]

from bench import cluster
from bench.cluster_planes import Coxswain, Upstream, key_pair, run
from harness import Failure
from harness.api import Api

GATEWAY_API = "sigs.k8s.io/gateway-api@v1.4.0"
SERVER_NAME = "bench.test"


class Cost(NamedTuple):
    cpu_us: float
    latency_us: float
    memory_mb: float


Costs = dict[str, Cost]


def route_crd() -> str:
    module = pathlib.Path(json.loads(run("go", "mod", "download", "-json", GATEWAY_API))["Dir"])
    text = (module / "config/crd/standard/gateway.networking.k8s.io_httproutes.yaml").read_text()
    return json.dumps(yaml.safe_load(text))


def production_settings(directory: pathlib.Path) -> dict[str, str]:
    """Writes their files. Both control planes have flags of these names."""
    names = ("-addext", f"subjectAltName=DNS:{SERVER_NAME}")
    rsa = key_pair(directory / "rsa", f"/CN={SERVER_NAME}", *names, is_rsa=True)
    policy = {"apiVersion": "audit.k8s.io/v1", "kind": "Policy", "rules": [{"level": "Metadata"}]}
    key = {"name": "key", "secret": base64.b64encode(os.urandom(32)).decode()}
    encryption = {
        "apiVersion": "apiserver.config.k8s.io/v1",
        "kind": "EncryptionConfiguration",
        "resources": [{"resources": ["secrets"], "providers": [{"aescbc": {"keys": [key]}}]}],
    }
    (directory / "audit.json").write_text(json.dumps(policy))
    (directory / "encryption.json").write_text(json.dumps(encryption))
    return {
        "tls-sni-cert-key": f"{rsa}.crt,{rsa}.key",
        "service-account-key-file": rsa + ".key",
        "service-account-signing-key-file": rsa + ".key",
        "audit-policy-file": f"{directory}/audit.json",
        "audit-log-path": "-",
        "encryption-provider-config": f"{directory}/encryption.json",
    }


def operator_token(api: Api) -> str:
    accounts, metadata = "/api/v1/namespaces/default/serviceaccounts", {"name": "operator"}
    api.until_done("POST", "/api/v1/namespaces", {"metadata": {"name": "default"}})
    api.until_done("POST", accounts, {"metadata": metadata})
    binding = {
        "metadata": metadata,
        "roleRef": {"kind": "ClusterRole", "name": "cluster-admin"},
        "subjects": [{"kind": "ServiceAccount", "namespace": "default", **metadata}],
    }
    api.until_done("POST", "/apis/rbac.authorization.k8s.io/v1/clusterrolebindings", binding)
    response = api.until_done("POST", accounts + "/operator/token", {"spec": {}}, "application/json")
    return str(json.loads(response)["status"]["token"])


def measure(workers: int | None, directory: pathlib.Path, options: argparse.Namespace) -> Costs:
    """Measures Coxswain with so many API workers, or upstream."""
    is_upstream = workers is None
    is_production = options.setup == "production"
    settings, members = (production_settings(directory), 3) if is_production else ({}, 1)
    plane: Coxswain | Upstream
    if is_upstream:
        plane = Upstream(options.kubernetes, options.etcd, directory)
        plane.members, plane.api_flags = members, [f"--{key}={value}" for key, value in settings.items()]
    else:
        lines = [f'{key}: "{value}"' for key, value in settings.items()] + [f"api-workers: {workers}"]
        plane = Coxswain(options.bin, directory, members, lines)
        plane.flags = [flag for flag in plane.flags if flag != "--haproxy"]
    load, crd = str(directory / "load"), route_crd()
    run("go", "build", "-C", cluster.SOURCE / "bench/operations_load", "-buildvcs=false", "-o", load)
    with contextlib.closing(plane):
        access = plane.start()
        command = [load, f"-server={access.url}", f"-scale={options.scale}", "-pids=" + ",".join(map(str, plane.pids))]
        if is_production:
            command += [f"-ca={directory}/rsa.crt", f"-server-name={SERVER_NAME}"]
        else:
            command += [f"-ca={access.server_ca}", f"-client={access.admin_pair}"]
        token = {"TOKEN": operator_token(access.client())} if is_production else {}
        done = subprocess.run(command, input=crd, stdout=subprocess.PIPE, text=True, env=token)
    if done.returncode != 0:
        raise Failure(f"the load failed on {'upstream' if is_upstream else 'Coxswain'}, after:\n{done.stdout}")
    rows = (line.split("\t") for line in done.stdout.splitlines())
    return {name: Cost(*map(float, figures)) for name, *figures in rows}


def plot(ratios: dict[str, float], path: pathlib.Path) -> None:
    rows = "".join(f'"{name}" {ratios[name]}\n' for name in sorted(ratios, key=lambda name: -ratios[name]))
    script = f"""$rows << END\n{rows}END
        set terminal svg size 760,{18 * len(ratios) + 70} font "sans,12" background "white" noenhanced
        set logscale x; set xtics (0.5, 1, 2, 5, 10, 20, 50, 100); set grid xtics; set ytics scale 0; unset key
        set xlabel "Upstream's CPU time, divided by Coxswain's"; set style fill solid noborder
        plot [0.5:] [-1:{len(ratios)}] $rows using 2:0:(1):2:($0-.35):($0+.35):ytic(1) with boxxy lc rgb "#326ce5"
    """
    path.write_bytes(subprocess.check_output(["gnuplot"], input=script.encode()))


def report(ours: Costs, theirs: Costs, chart: pathlib.Path) -> None:
    if unmeasured := [name for costs in (ours, theirs) for name, cost in costs.items() if cost.cpu_us <= 0]:
        print(f"Within the noise of the idle use, and left out: {'; '.join(unmeasured)}. Raise --scale.\n")
    ratios = {name: theirs[name].cpu_us / cost.cpu_us for name, cost in ours.items() if name not in unmeasured}
    print("| Coxswain; upstream | CPU ratio | CPU (µs) | Median latency (µs) | PSS (MB) |\n|---|---|---|---|---|")
    for name, ratio in ratios.items():
        pairs = (f"{a:,.0f}; {b:,.0f}" for a, b in zip(ours[name], theirs[name], strict=True))
        print(f"| {name} | {ratio:.1f} | {' | '.join(pairs)} |")
    worst = min(ratios, key=lambda name: ratios[name])
    memory = max(cost.memory_mb for cost in theirs.values()) / max(cost.memory_mb for cost in ours.values())
    slower = [name for name in ours if ours[name].latency_us > theirs[name].latency_us]
    print(f"\nCPU ratio: geometric mean {statistics.geometric_mean(ratios.values()):.1f}")
    print(f"Worst row: {ratios[worst]:.1f} ({worst})\nMemory ratio: {memory:.1f}")
    print(f"Higher latency than upstream: {'; '.join(slower) or 'no row'}")
    plot(ratios, chart)
    print(f"Chart: {chart}")


def report_workers(one: Costs, many: Costs) -> None:
    print(f"| One API worker; {cluster.MANY_WORKERS} | CPU (µs) | PSS (MB) |\n|---|---|---|")
    for (name, a), b in zip(one.items(), many.values(), strict=True):
        print(f"| {name} | {a.cpu_us:,.0f}; {b.cpu_us:,.0f} | {a.memory_mb:,.0f}; {b.memory_mb:,.0f} |")
    ratios = [many[name].memory_mb / cost.memory_mb for name, cost in one.items()]
    print(f"\nThe ratio of their memory is {ratios[-1]:.2f} at the end, and {max(ratios):.2f} at most.\n")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--setup", choices=["plain", "production"], default="plain", help="(default: %(default)s)")
    parser.add_argument("--scale", type=float, default=1, help="multiplies all counts")
    parser.add_argument("--without-upstream", action="store_true", help="only compare one API worker with many")
    parser.add_argument("--plot", type=cluster.absolute, default=cluster.SOURCE / "build/operations.svg")
    cluster.add_programs(parser)
    options = parser.parse_args()
    peers = [] if options.without_upstream else [options.etcd, options.kubernetes / "kube-apiserver"]
    cluster.require(parser, options.bin / "coxctl", *peers)
    # An exception, unlike the default action, stops the clusters.
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    costs = []
    for workers in (1, cluster.MANY_WORKERS, None)[: 2 if options.without_upstream else 3]:
        print(f"measuring {f'Coxswain with api-workers: {workers}' if workers else 'upstream'}", file=sys.stderr)
        with tempfile.TemporaryDirectory(prefix="coxswain-bench-") as directory:
            costs.append(measure(workers, pathlib.Path(directory), options))
    report_workers(costs[0], costs[1])
    if not options.without_upstream:
        report(costs[0], costs[2], options.plot)


if __name__ == "__main__":
    try:
        main()
    except Failure as failure:
        sys.exit(f"operations: {failure}")
