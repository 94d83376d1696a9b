#!/usr/bin/env python3
"""Counts the instructions that one member executes for each kind of request, with callgrind.

The counts cover all threads in user space, the controllers and the scheduler included. Each request is counted until
the next one arrives, and the median leaves out periodic work. A row is marked if it is 3% above its count in
instructions.json, which holds for the default build on Debian 12 and amd64. Run it on idle cores: when requests
take longer, more periodic work falls into each."""

import argparse
import copy
import dataclasses
import json
import pathlib
import re
import statistics
import subprocess
import sys
from typing import Any

from bench.custom import SPEC, widget
from bench.writes import DEFINITION, WIDGETS
from harness import COXSWAIN, Cluster, eventually, run
from harness.api_servers import ComparedApi, api_of

RECORDED = pathlib.Path(__file__).with_suffix(".json")
MARKED_RISE = 0.03
COUNT = 41  # the recorded cost of a list depends on it
# Only requests from the network reach it. The controllers and the scheduler call the API server directly.
EACH_REQUEST = "net::ServerConnection::dispatch(std::shared_ptr<net::ExchangeBase> const&)"
CORE = "/api/v1/namespaces/default"
LEASES = "/apis/coordination.k8s.io/v1/namespaces/default/leases"
MERGE = "application/merge-patch+json"
TABLE = "application/json;as=Table;g=meta.k8s.io;v=v1"
STRATEGIC = "application/strategic-merge-patch+json"


@dataclasses.dataclass
class Request:
    """In the path and the body, # stands for the number of the request."""

    method: str
    path: str
    body: object = None
    content_type: str = "application/json"
    accept: str = "application/vnd.kubernetes.protobuf,application/json"

    def send(self, api: ComparedApi, number: int) -> None:
        headers = {
            "Content-Type": self.content_type,
            "Accept": self.accept,
            "User-Agent": "kubelet" if self.path.endswith("/status") else "controller",
        }
        body = None if self.body is None else json.dumps(self.body).replace("#", f"{number:03}")
        status, _, response = api.send(self.method, self.path.replace("#", f"{number:03}"), headers, body)
        if status not in (200, 201):
            sys.exit(f"{self.method} {self.path}: {status} {response!r}")


def pod_requests(size: str, containers: int, variables: int) -> dict[str, Request]:
    container: dict[str, object] = {
        "image": "registry.example/app:v1",
        "resources": {"requests": {"cpu": "100m", "memory": "64Mi"}},
        "env": [{"name": f"SETTING_{n}", "value": f"value-{n}"} for n in range(variables)],
    }
    metadata = {"name": f"{size}-#", "labels": {"app": size, "tier": "web"}}
    spec = {"schedulerName": "none", "containers": [dict(container, name=f"c{i}") for i in range(containers)]}
    path = f"{CORE}/pods/{size}-#"

    def ready(value: str) -> Request:
        return Request(
            "PATCH", path + "/status", {"status": {"conditions": [{"type": "Ready", "status": value}]}}, STRATEGIC
        )

    steps = {
        "create": Request("POST", CORE + "/pods", {"metadata": metadata, "spec": spec}),
        "bind": Request("POST", path + "/binding", {"metadata": {"name": f"{size}-#"}, "target": {"name": "node"}}),
        "get": Request("GET", path),
        "first status patch": ready("False"),
        "later status patch": ready("True"),
        "label patch": Request("PATCH", path, {"metadata": {"labels": {"tier": "old"}}}, MERGE),
        "table of ten": Request("GET", CORE + "/pods?limit=10", accept=TABLE),
        "JSON list of ten": Request("GET", CORE + "/pods?limit=10", accept="application/json"),
        "delete": Request("DELETE", path + "?gracePeriodSeconds=0"),
    }
    return {f"{size} pod: {step}": request for step, request in steps.items()}


def custom_requests(size: str, settings: int) -> dict[str, Request]:
    def with_size(number: int) -> dict[str, Any]:
        out: dict[str, Any] = json.loads(widget(number))
        out["metadata"]["name"] = f"{size}-#"
        out["spec"]["settings"] = {f"key{n}": "v" * 20 for n in range(settings)}
        return out

    path = f"{WIDGETS}/{size}-#"
    apply = path + "?fieldManager=bench&force=true"
    steps = {
        "create": Request("POST", WIDGETS, with_size(1)),
        "status patch": Request("PATCH", path + "/status", {"status": {"size": 1}}, MERGE),
        "label patch": Request("PATCH", path, {"metadata": {"labels": {"app": "old"}}}, MERGE),
        "apply": Request("PATCH", apply, with_size(2), "application/apply-patch+yaml"),
    }
    return {f"{size} custom resource: {step}": request for step, request in steps.items()}


def all_requests() -> dict[str, Request]:
    """In the order in which they must run."""
    event = {"metadata": {"name": "e-#"}, "involvedObject": {"kind": "Pod", "namespace": "default", "name": "p-#"}}
    return {
        **pod_requests("small", 1, 3),
        **pod_requests("large", 5, 50),
        "Event: create": Request("POST", CORE + "/events", event),
        "token: create": Request("POST", CORE + "/serviceaccounts/default/token", {"spec": {}}),
        "Lease: create": Request("POST", LEASES, {"metadata": {"name": "l-#"}}),
        "Lease: patch": Request("PATCH", LEASES + "/l-#", {"spec": {"holderIdentity": "node-#"}}, MERGE),
        "Leases: list": Request("GET", LEASES),
        **custom_requests("small", 5),
        **custom_requests("large", 250),
    }


def prepare(api: ComparedApi) -> None:
    definition: dict[str, Any] = copy.deepcopy(DEFINITION)
    version = definition["spec"]["versions"][0]
    part = {"type": "object", "properties": SPEC}
    version["schema"]["openAPIV3Schema"]["properties"] = {"spec": part, "status": part}
    version["subresources"] = {"status": {}}
    api.expect(201, "POST", "/apis/apiextensions.k8s.io/v1/customresourcedefinitions", definition)
    api.expect(201, "POST", "/api/v1/nodes", {"metadata": {"name": "node"}})


def count_each(api: ComparedApi, request: Request, count: int, directory: pathlib.Path) -> list[int]:
    """Sends it `count` times. callgrind writes a profile to `directory` as each request arrives."""
    first = len(list(directory.glob("profile.*"))) + 2
    for number in range(count):
        request.send(api, number)
    Request("GET", "/livez").send(api, 0)
    profiles = [directory / f"profile.{first + number}" for number in range(count)]
    if not profiles[-1].exists():
        sys.exit(f"callgrind wrote no profile: {COXSWAIN} lacks the function {EACH_REQUEST}")
    return [int(re.findall(rb"^totals: (\d+)", profile.read_bytes(), re.MULTILINE)[0]) for profile in profiles]


def row(name: str, thousands: int, recorded: int | None) -> str:
    if recorded is None:
        return f"| {name} | {thousands:,} | | |"
    change = thousands / recorded - 1
    return f"| {name} | {thousands:,} | {recorded:,} | {change:+.1%}{' RISE' if change >= MARKED_RISE else ''} |"


def measure(api: ComparedApi, pid: int, directory: pathlib.Path, count: int) -> dict[str, int]:
    """Prints the table, and returns the thousands of instructions of each kind of request."""
    requests, recorded, counts = all_requests(), json.loads(RECORDED.read_text()), {}
    # The first use of a type builds its tables.
    for request in requests.values():
        request.send(api, count)
    run("callgrind_control", "--instr=on", pid)
    print("| Request | Thousand instructions | Recorded | Change |\n|---|---|---|---|")
    for name, request in requests.items():
        counts[name] = round(statistics.median(count_each(api, request, count, directory)) / 1000)
        print(row(name, counts[name], recorded.get(name)), flush=True)
    return counts


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--count", type=int, default=COUNT, help="requests of each kind (default: %(default)s)")
    parser.add_argument("--out", type=pathlib.Path, help="keep the profiles in this directory, one for each request")
    parser.add_argument("--record", action="store_true", help=f"save the counts in {RECORDED.name}")
    options = parser.parse_args()
    if options.count < 1 or (options.record and options.count != COUNT):
        parser.error("--count must be at least 1, and the default with --record")
    if options.out and any(options.out.glob("profile.*")):
        parser.error(f"--out: {options.out} already has profiles")
    cluster = Cluster("--members", "1", "--hollow-nodes", "0")
    api, directory = api_of(cluster), options.out or pathlib.Path(cluster.root)
    prepare(api)
    cluster.cluster("down")
    directory.mkdir(parents=True, exist_ok=True)
    # Valgrind 3.19 cannot read Clang's DWARF 5.
    run("objcopy", "--strip-debug", COXSWAIN, directory / "coxswain")
    valgrind = ["valgrind", "--tool=callgrind", "--instr-atstart=no", "--fair-sched=yes"]
    valgrind += [f"--dump-before={EACH_REQUEST}", f"--callgrind-out-file={directory}/profile", f"{directory}/coxswain"]
    flags = ["--config", f"{cluster.dir}/m1/config.yaml", "--role-isolation=none", "--api-workers=1"]
    flags += ["--node-startup-grace-period=24h"]  # its Node has no kubelet
    log = directory / "log"
    with log.open("w") as output, subprocess.Popen([*valgrind, "server", *flags], stderr=output) as server:
        try:
            eventually("the controllers start", lambda: "controllers started" in log.read_text(), 300)
            eventually("the CRD is served", lambda: api.answers(WIDGETS), 60)
            counts = measure(api, server.pid, directory, options.count)
        finally:
            server.kill()
    if options.record:
        RECORDED.write_text(json.dumps(counts, indent=1) + "\n")


if __name__ == "__main__":
    main()
