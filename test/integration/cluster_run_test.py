#!/usr/bin/env python3
"""`coxctl cluster run`, and what a test fixture needs from `up` and `clone`."""

import contextlib
import json
import os
import pathlib
import re
import shutil
import signal
import socket
import subprocess

from harness import COXCTL, SOURCE, Cluster, Skip, contains, equal, eventually, main, run
from simulations import HERE, ZONE, deployed, manifest, node, service, tools_environment, write

TEMPORARY = HERE / "temporary"
TEMPORARY.mkdir()
os.environ |= tools_environment() | {"TMPDIR": str(TEMPORARY)}
RUN = [COXCTL, "cluster", "run"]


def leftovers() -> list[pathlib.Path]:
    found = list(TEMPORARY.glob("coxswain-run-*"))
    for path in pathlib.Path("/proc").glob("[0-9]*/cmdline"):
        with contextlib.suppress(OSError):
            found += [path] * (bytes(TEMPORARY) in path.read_bytes())
    return found


def the_command_gets_a_ready_cluster_and_its_own_arguments() -> None:
    words = ["[a,b]", "", "--members", "--", "a b", "up", "++", "%%"]
    script = 'kubectl get nodes,serviceaccounts -o name | wc -l; printf "%s\\n" "$@"; exit 7'
    code, text = run(*RUN, "--hollow-nodes", 20, "--", "sh", "-c", script, "sh", *words, check=False)
    equal((code, text.splitlines(), leftovers()), (7, ["21", *words], []))
    equal(run(*RUN, "--set=controllers: deployment", "--", "/absent", check=False)[0], 127)
    contains(run(*RUN, "--", check=False)[1], "--until-eof")


def a_failed_start_names_its_cause_and_leaves_nothing() -> None:
    chart = write("chart/Chart.yaml", "name: a").parent
    for flag, error in {
        "--set=no-such-flag: 1": "no-such-flag",
        f"--manifests={chart}": "helm template",
        "--node-pool={name: a, count: 1, capacity: {cpus: 1}}": "capacity.cpus",
        "--node-pool={name: a, count: 1, taints: [{key: a, effect: Never}]}": "Never",
        "--node-pool={name: a, max: 3}": "no autoscaler",
    }.items():
        code, text = run(*RUN, flag, "--", "true", check=False)
        equal((code, error in text, leftovers()), (125, True, []), text)
    wrong = write("wrong.json", manifest("v1", "ConfigMap", "Not_Valid"))
    code, _ = run(COXCTL, "cluster", "up", "--members=1", "--dir", TEMPORARY / "c", "--manifests", wrong, check=False)
    equal((code, leftovers()), (1, []))


def it_needs_little_space_and_reports_a_full_disk() -> None:
    if os.getuid() != 0:
        raise Skip("mounting a small disk needs root")
    script = 'mount -t tmpfs -o size=$0 none $TMPDIR && exec "$@" -- true'
    run("unshare", "-m", "sh", "-c", script, "64m", *RUN)
    code, text = run("unshare", "-m", "sh", "-c", script, "128k", *RUN, check=False)
    equal((code, "has 0 MiB of free space" in text), (125, True), text)


def nothing_outlives_its_owner() -> None:
    waiting = [*RUN, "--", "sh", "-c", 'echo; exec tail -f "$KUBECONFIG"']
    foreground = [COXCTL, "cluster", "up", "--members=1", "--foreground", "--dir", TEMPORARY / "foreground"]
    for command, kill, number, code in (
        (waiting, os.kill, signal.SIGTERM, 143),
        (waiting, os.kill, signal.SIGKILL, -9),
        (waiting, os.killpg, signal.SIGKILL, -9),
        (foreground, os.kill, signal.SIGKILL, -9),
    ):
        with subprocess.Popen(command, stdout=subprocess.PIPE, start_new_session=True) as owner:
            assert owner.stdout.readline()
            kill(owner.pid, number)
            equal(owner.wait(), code)
            eventually("all is gone", lambda: not leftovers())


def a_chosen_port_is_never_free() -> None:
    with subprocess.Popen([*RUN, "--until-eof"], stdin=subprocess.PIPE, stdout=subprocess.PIPE) as owner:
        while not (configs := list(TEMPORARY.glob("coxswain-run-*/m1/config.yaml"))):
            assert owner.poll() is None
        with socket.socket() as other:
            with contextlib.suppress(OSError):
                other.bind(("127.0.0.1", int(re.search(r"listen-api: .*:(\d+)", configs[0].read_text())[1])))
            contains(owner.communicate()[0].decode(), "admin.kubeconfig")


def a_stopped_cluster_with_pools_and_a_dump_is_cloned() -> None:
    secret = manifest("v1", "Secret", "login", stringData={"a": "b"})
    secret["metadata"]["namespace"] = "implied"
    nested = write("config/crd/secret.json", secret).parents[1]
    dump = write("dump.json", [node("old", 3), *deployed("web", ["old"] * 2), service("web", clusterIP="192.0.2.1")])
    pool = "{name: gpu, count: 2, zones: [a, b], capacity: {cpu: 8}, taints: [{key: gpu, effect: NoSchedule}]}"
    base = Cluster("--members=1", "--node-pool", pool, "--manifests", nested, "--manifests", dump)
    base.cluster("down")
    cached = shutil.move(base.dir, HERE / "cached")
    status = json.loads(run(COXCTL, "cluster", "clone", "--dir", cached, "--to", TEMPORARY / "clone", "-o", "json"))
    try:
        base.kubeconfig = status["kubeconfig"]
        base.kubectl("rollout", "status", "deployment/web")
        base.kubectl("get", "secret/login", "-n", "implied")
        eventually("its kubelet serves logs", lambda: base.kubectl("logs", "service/web") is not None)
        equal(base.kubectl("get", "pods", "-o", "jsonpath={..nodeName}"), "old old")
        nodes = json.loads(base.kubectl("get", "nodes", "-o", "json"))["items"]
        shapes = [(one["metadata"]["labels"].get(ZONE), one["status"]["allocatable"]["cpu"]) for one in nodes]
        equal(shapes, [("a", "8"), ("b", "8"), (None, "3")])
    finally:
        run(COXCTL, "cluster", "down", "--dir", TEMPORARY / "clone")


def example(*command: str) -> str:
    if not shutil.which(command[0]):
        raise Skip(f"{command[0]} is not installed")
    directory = shutil.copytree(SOURCE / "examples/test-clusters", HERE / command[0])
    output = run(*RUN, "--manifests", "manifests.yaml", "--", *command, cwd=directory, timeout=300)
    equal(leftovers(), [])
    return output


def the_pytest_example_passes() -> None:
    contains(example("pytest"), "2 passed")


def the_node_example_passes() -> None:
    contains(example("node", "--test"), "pass 2")


def the_go_example_passes() -> None:
    equal(example("go", "test", "-v", "-vet=off", "cluster_test.go").count("--- PASS"), 3)


main(
    [
        the_command_gets_a_ready_cluster_and_its_own_arguments,
        a_failed_start_names_its_cause_and_leaves_nothing,
        it_needs_little_space_and_reports_a_full_disk,
        nothing_outlives_its_owner,
        a_chosen_port_is_never_free,
        a_stopped_cluster_with_pools_and_a_dump_is_cloned,
        the_pytest_example_passes,
        the_node_example_passes,
        the_go_example_passes,
    ]
)
