#!/usr/bin/env python3
"""Custom objects on one master, beside upstream's apiextensions-apiserver on one etcd: the same requests in turns, medians of the rounds."""
import argparse
import collections
import json
import os
import pathlib
import re
import statistics
import time

from bench.writes import DEFINITION, WIDGETS
from harness import BUILD, Cluster, run, upstream
from harness.api_servers import CustomApi, api_of, ask_and_wait
from harness.stores import Etcd

TEXT, NUMBER = {"type": "string"}, {"type": "integer", "minimum": 0}
PORT = {"type": "object", "required": ["name"], "properties": {"name": TEXT, "port": NUMBER, "protocol": {**TEXT, "enum": ["TCP", "UDP"], "default": "TCP"}}}
SPEC = {"size": NUMBER, "image": TEXT, "settings": {"type": "object", "additionalProperties": TEXT},
        "ports": {"type": "array", "items": PORT, "x-kubernetes-list-type": "map", "x-kubernetes-list-map-keys": ["name"]}}


def widget(size):
    """About 1 KB as it is stored."""
    spec = {"size": size, "image": "example.test/widget:1.2.3", "settings": {f"key{i}": "v" * 20 for i in range(5)}, "ports": [{"name": f"p{i}", "port": 80 + i} for i in range(2)]}
    return json.dumps({"apiVersion": "example.test/v1", "kind": "Widget", "metadata": {"name": "w#", "labels": {"app": "bench"}}, "spec": spec})


def loads(count):
    """Flags of api_load, in the order in which they run."""
    one = {"path": WIDGETS + "/w#", "requests": count}
    patch = {**one, "method": "PATCH", "type": "application/merge-patch+json"}
    watched = {**patch, "requests": min(count, 1000), "watchers": 1000, "watch": WIDGETS + "?watch=1&sendInitialEvents=false&resourceVersionMatch=NotOlderThan"}
    return {
        "creations/s": {**one, "method": "POST", "path": WIDGETS, "body": widget(1)},
        "gets/s": one,
        f"lists/s of {count:,}": {"path": WIDGETS, "requests": 20, "in-flight": 2},
        "patches/s": {**patch, "body": '{"spec":{"size":2}}'},
        "applies/s": {**patch, "path": one["path"] + "?fieldManager=bench&force=true", "type": "application/apply-patch+yaml", "body": widget(3)},
        "events/s to 1,000 watchers": {**watched, "body": '{"spec":{"size":4}}'},
        "events/s, with 5 patches in flight": {**watched, "body": '{"spec":{"size":5}}', "in-flight": 5},
    }


def peak_mb(*pids):
    """The sum of the processes' peaks, those of their role processes included."""
    own = sum(int(re.search(r"VmHWM:\s*(\d+)", pathlib.Path(f"/proc/{pid}/status").read_text())[1]) for pid in pids) / 1024
    children = [child for pid in pids for file in pathlib.Path(f"/proc/{pid}/task").glob("*/children") for child in file.read_text().split()]
    return own + sum(map(peak_mb, children))


def one_round(number, count):
    """(what, upstream's figure, ours), of new servers."""
    began = time.monotonic()
    cluster = Cluster("--members", "1")
    our_start, told, etcd = time.monotonic() - began, cluster.status(), Etcd(f"etcd{number}")
    theirs = CustomApi(cluster, etcd)
    began = time.monotonic()
    etcd.start().ready()
    both = theirs.start(), api_of(cluster)
    yield "from nothing to the first answer, s", time.monotonic() - began, our_start
    for api in both:
        ask_and_wait(api, {"method": "POST", "path": "/apis/apiextensions.k8s.io/v1/customresourcedefinitions", "body": DEFINITION})
    time.sleep(5)  # so long upstream's server holds up creations after a new definition
    for what, flags in loads(count).items():
        command = [BUILD / "bench/api_load", "--cert", told["cert"], "--key", told["key"], *(f"--{flag}={value}" for flag, value in flags.items())]
        yield what, *(float(run(*command, "--port", api.port, timeout=1800)) for api in both)
    yield "most resident MB, with the store", peak_mb(theirs.process.pid, etcd.process.pid), peak_mb(told["members"][0]["pid"])
    theirs.process.kill()
    etcd.kill()
    cluster.close()


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--objects", type=int, default=10000)
    parser.add_argument("--rounds", type=int, default=3)
    args = parser.parse_args()
    os.environ["PATH"] = f"{upstream.program('etcd').parent}:{os.environ['PATH']}"
    DEFINITION["spec"]["versions"][0]["schema"]["openAPIV3Schema"]["properties"]["spec"]["properties"] = SPEC
    figures = collections.defaultdict(list)
    for number in range(args.rounds):
        for what, *both in one_round(number, args.objects):
            figures[what].append(both)
    print("| | upstream | coxswain | better by |\n|---|---|---|---|")
    for what, rounds in figures.items():
        theirs, ours = map(statistics.median, zip(*rounds))
        shown = " | ".join(f"{x:,.0f}" if x >= 100 else f"{x:.3g}" for x in (theirs, ours))
        print(f"| {what} | {shown} | {ours / theirs if '/s' in what else theirs / ours:.1f} |")


if __name__ == "__main__":
    main()
