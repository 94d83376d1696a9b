#!/usr/bin/env python3
"""coxctl cluster with --separate, by the manual's commands, and how its subcommands find their cluster."""

import atexit
import json
import os
import pathlib
import re
import signal
import subprocess
from typing import Any

from harness import (
    COXCTL,
    KUBECTL,
    ROLE_FORBIDDEN,
    contains,
    equal,
    eventually,
    kubectl,
    kubectl_env,
    main,
    run,
    scratch,
)
from separate_page import PAGE, commands

WORK = pathlib.Path(scratch())
DEMO, CLONE = WORK / "demo", WORK / "clone"
UP, STATUS, KILL, UP_AGAIN = (line for _, line in commands("On one machine"))
for each in DEMO, CLONE:
    atexit.register(run, COXCTL, "cluster", "down", "--cluster", each, check=False)


def shell(line: str, **variables: str) -> subprocess.CompletedProcess[str]:
    env = {**os.environ, "PATH": f"{pathlib.Path(COXCTL).parent}:{os.environ['PATH']}", **variables}
    return subprocess.run(["sh", "-ec", line], cwd=WORK, env=env, capture_output=True, text=True, check=False)


def succeeds(line: str, **variables: str) -> subprocess.CompletedProcess[str]:
    done = shell(line, **variables)
    equal(done.returncode, 0, f"{line}\n{done.stderr}")
    return done


def follow(line: str) -> subprocess.CompletedProcess[str]:
    """Also compares the output with the page."""
    done = succeeds(line)
    printed = (done.stderr + done.stdout).replace(str(WORK), "~").splitlines()
    PAGE.compare(next(step for step in PAGE.steps if step.command == line), printed)
    return done


def status(directory: pathlib.Path = DEMO) -> Any:
    return json.loads(succeeds("coxctl cluster status -o json", COXCTL_CLUSTER_DIR=str(directory)).stdout)


def states(role: str, directory: pathlib.Path = DEMO) -> list[str]:
    return sorted(one["state"] for one in status(directory)["processes"] if one["role"] == role)


def deploy(name: str, directory: pathlib.Path = DEMO) -> None:
    config = str(directory / "admin.kubeconfig")
    kubectl("create", "deployment", name, "--image=web", "--replicas=4", config=config)
    kubectl("rollout", "status", f"deployment/{name}", "--timeout=50s", config=config)
    equal(len(kubectl("get", "pods", "-l", f"app={name}", "-o", "name", config=config).split()), 4, "pods")


def each_component_is_a_process() -> None:
    exports = [f"export KUBECONFIG={DEMO}/admin.kubeconfig", f"export COXCTL_CLUSTER_DIR={DEMO}"]
    equal(follow(UP).stdout.splitlines(), [*exports, "kubectl get nodes"])
    contains(follow(STATUS).stdout, "standby")
    now = status()
    running = [
        pathlib.Path(f"/proc/{one['pid']}/cmdline").read_text().split("\0")[1]
        for one in now["members"] + now["processes"]
    ]
    equal(running, ["store"] * 3 + ["apiserver"] * 3 + ["controllers"] * 2 + ["scheduler"] * 2)
    for role in "controllers", "scheduler":
        equal(states(role), ["leader", "standby"], role)
    deploy("web")


def up_replaces_a_killed_leader() -> None:
    leader = status()["scheduler_leader"]
    killed = follow(KILL)
    equal(killed.stdout, leader + "\n")
    contains(killed.stderr, f"killed {leader} (pid ")
    equal(states("scheduler").count("stopped"), 1)
    follow(UP_AGAIN)
    equal(states("scheduler"), ["leader", "standby"])


def the_cures_for_api_servers_spare_the_datastore() -> None:
    before = status()
    os.kill(before["processes"][1]["pid"], signal.SIGSTOP)
    findings = json.loads(shell("coxctl doctor --cluster demo -o json").stdout)["findings"]
    [cure] = [finding["cure"] for finding in findings if finding["check"] == "apiserver" and finding["subject"] == "m2"]
    succeeds(re.match(r"Run (.*?)\. If", cure)[1])
    for number in 1, 2, 3:
        succeeds(f"coxctl cluster kill-member apiserver-{number} --cluster demo")
    dead = shell("coxctl cluster status --cluster demo")
    equal(dead.returncode, 1)
    succeeds(dead.stderr.split("no API server is running. To start them, run ")[1])
    equal([member["pid"] for member in status()["members"]], [member["pid"] for member in before["members"]])


def standbys_take_over() -> None:
    for role in "controllers", "scheduler":
        contains(succeeds(f"coxctl cluster stop-member {role} --dir demo").stderr, f"stopped {role}-")
    contains(succeeds("coxctl cluster kill-member leader --dir demo").stderr, "which was the leader")
    eventually("a new leader", lambda: any(member["leader"] for member in status()["members"]))
    eventually("the API servers use the other members", lambda: states("apiserver") == ["ready"] * 3)
    deploy("after")
    stopped = next(one["name"] for one in status()["processes"] if one["state"] == "stopped")
    succeeds(f"coxctl cluster start-member {stopped} --cluster demo")
    equal(states("controllers"), ["leader", "standby"])


def a_clone_has_separate_processes_too() -> None:
    succeeds("coxctl cluster clone --cluster demo --to clone")
    # The flag takes precedence over the variable.
    succeeds("coxctl cluster down --cluster demo", COXCTL_CLUSTER_DIR=str(CLONE))
    equal(states("scheduler", CLONE), ["leader", "standby"])
    deploy("cloned", CLONE)
    for log in WORK.glob("*/*/log"):
        equal(ROLE_FORBIDDEN.search(log.read_text()), None, str(log))


def status_fails_without_a_quorum() -> None:
    for member in "m1", "m2":
        succeeds(f"coxctl cluster kill-member {member} --cluster clone")
    for name in "clone", "demo":
        table = shell(f"coxctl cluster status --cluster {name}")
        equal(table.returncode, 1)
        contains(table.stdout, "m3")
        contains(table.stderr, "the cluster has no quorum")
    stopped = json.loads(shell("coxctl cluster status --cluster demo -o json").stdout)
    equal({one["pid"] for one in stopped["members"] + stopped["processes"]}, {0})
    succeeds("coxctl cluster down --remove", COXCTL_CLUSTER_DIR=str(CLONE))
    contains(shell("coxctl cluster status").stderr, "--cluster is required")


def settings_reach_the_processes_that_have_them() -> None:
    settings = "--set 'leader-elect-lease-seconds: 77' --set 'event-ttl: 7m'"
    script = f"coxctl cluster status; {KUBECTL} get --raw /flagz; {KUBECTL} get leases -n kube-system -o yaml"
    output = succeeds(f"coxctl cluster run --separate {settings} -- sh -ec '{script}'", **kubectl_env("")).stdout
    equal((output.count(" standby\n"), output.count("leaseDurationSeconds: 77")), (2, 2), output)
    equal(bool(re.search(r"^event-ttl\W+7m$", output, re.M)), True, output)
    for setting, reason in (
        ("scheduler-config: /missing", "/missing"),
        ("listen-apy: x", 'unknown key "listen-apy"'),
    ):
        failed = shell(f"coxctl cluster run --separate --insecure --set '{setting}' -- true")
        equal(failed.returncode, 125, setting)
        contains(failed.stderr, reason)


main(
    [
        each_component_is_a_process,
        up_replaces_a_killed_leader,
        the_cures_for_api_servers_spare_the_datastore,
        standbys_take_over,
        a_clone_has_separate_processes_too,
        status_fails_without_a_quorum,
        settings_reach_the_processes_that_have_them,
    ]
)
