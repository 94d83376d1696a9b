#!/usr/bin/env python3
"""The components as separate processes on hosts. The commands are those of the manual, with no other flag."""

import json
import os
import pathlib
import re
import shlex
import shutil
import subprocess
from typing import Any

from harness import (
    BUILD,
    KUBECTL,
    ROLE_FORBIDDEN,
    contains,
    equal,
    eventually,
    kubectl,
    kubectl_env,
    main,
    namespaces,
)
from harness.manual import log_in, shells
from separate_page import PAGE, commands

namespaces.isolate()
ENV = kubectl_env(os.devnull) | {"PATH": f"{BUILD / 'tools'}:{pathlib.Path(KUBECTL).parent}:{os.environ['PATH']}"}
NUMBERS = {"db1": 11, "db2": 12, "db3": 13, "api1": 21, "ctl1": 31, "ctl2": 32}
LEASES = {"controllers": "kube-controller-manager", "scheduler": "kube-scheduler"}


class Machine(namespaces.NamespaceHost):
    """A host that runs the manual's command lines."""

    def __init__(self, name: str) -> None:
        super().__init__(name, NUMBERS[name], disk_mb=512)
        self.use_default_paths()
        log_in(self)
        shells[name].home = self.disk
        self.kubectl_flags = ["--request-timeout=10s"]
        self.servers: dict[str, tuple[str, subprocess.Popen[bytes]]] = {}

    def shell(self, line: str, **how: Any) -> Any:
        return self.run("sh", "-ec", f"cd {self.disk}; {line}", env=ENV, timeout=120, **how)

    def shell_fails(self, line: str, reason: str) -> None:
        code, output = self.shell(line, check=False)
        equal(code != 0, True, output)
        contains(output, reason)

    def serve(self, line: str) -> None:
        role = line.split()[1]
        script = f"cd {self.disk}; echo $$ >{role}.pid; exec {line} >>{role}.log 2>&1"
        self.servers[role] = line, self.start("sh", "-ec", script, env=os.environ | ENV)

    def stop(self, role: str) -> str:
        """Returns the command that had started it."""
        line, process = self.servers.pop(role)
        self.shell(f"kill $(cat {role}.pid)")
        equal(process.wait(60), 0, f"the exit code of {line}")
        return line

    def kubectl(self, *args: str, config: str = "etc/coxswain/admin.kubeconfig", **how: Any) -> Any:
        return super().kubectl(*args, config=str(self.disk / config), **how)


machines = {name: Machine(name) for name in NUMBERS}
db1, api1, ctl1, ctl2 = (machines[name] for name in ("db1", "api1", "ctl1", "ctl2"))


def scp(source: Machine, directory: str, target: str) -> None:
    address, path = target.split(":/")
    machine = next(one for one in machines.values() if one.address == address)
    shutil.copytree(source.disk / directory, machine.disk / path)


def follow(names: list[str], line: str) -> None:
    for machine in (machines[name] for name in names):
        if line.startswith("coxswain "):
            machine.serve(line)
        elif line.startswith("scp -r "):
            scp(machine, *shlex.split(line)[2:])
        else:
            PAGE.run_step(next(step for step in PAGE.steps if step.command == line))
    if line.startswith("coxswain store"):
        eventually("the datastore has a leader", lambda: "leader=true" in db1.shell("coxctl status"))
    if line.startswith("coxswain apiserver"):
        wait_ready(db1)


def wait_ready(client: Machine, *flags: str) -> None:
    eventually("the API server is ready", lambda: client.kubectl(*flags, "get", "--raw=/readyz"), 60)


def leader(role: str, client: Machine = db1) -> str:
    lease = json.loads(client.kubectl("get", "lease", LEASES[role], "-n=kube-system", "-o=json"))
    return str(lease["spec"]["holderIdentity"].split("_")[0])


def check_deployment(name: str) -> None:
    """There are no nodes, so the scheduler marks each pod."""
    db1.kubectl("create", "deployment", name, "--image=web", "--replicas=10")
    query = "get", "pods", f"-l=app={name}", "-o=jsonpath={.items[*].status.conditions[*].reason}"
    eventually("10 pods are tried", lambda: db1.kubectl(*query).split() == ["Unschedulable"] * 10, 60)


def is_rejected(client: Machine, config: str, *flags: str) -> bool:
    return "You must be logged in" in client.kubectl(*flags, "get", "secrets", config=config, check=False)[1]


def the_steps_start_a_cluster() -> None:
    for names, line in commands("On hosts"):
        follow(names, line)
    equal(db1.shell("coxctl status").count("name=db"), 3)
    check_deployment("web")
    for role in LEASES:
        logs = "".join((one.disk / f"{role}.log").read_text() for one in (ctl1, ctl2))
        equal(logs.count("became the leader"), 1, role)
        equal(ROLE_FORBIDDEN.search(logs), None, role)
    scheduler_files = sorted(file.name for file in (ctl1.disk / "etc/coxswain-scheduler").iterdir())
    equal(scheduler_files, ["cluster.yaml", "config.yaml", "kubeconfig", "separate-role"])


def the_standbys_take_over() -> None:
    for role in LEASES:
        machines[leader(role)].stop(role)
    check_deployment("after")


def the_api_server_follows_revocations_and_keys() -> None:
    def key_of(secret: str) -> str:
        db1.kubectl("create", "secret", "generic", secret, "--from-literal=a=b")
        stored = db1.shell(f"coxctl get /registry/secrets/default/{secret} | tr -cd '[:print:]'")
        return str(re.findall(r"k8s:enc:secretbox:v1:([\w-]+):", stored)[0])

    first_key = key_of("first")
    issue, revoke, rotate = commands("Revoke credentials and rotate keys")
    follow(*issue)
    contains(db1.kubectl("get", "secrets", config="ann.kubeconfig"), "first")
    follow(*revoke)
    eventually("ann is locked out", lambda: is_rejected(db1, "ann.kubeconfig"))
    follow(*rotate)
    equal(key_of("second") != first_key, True, "a new key")
    equal(db1.kubectl("get", "secret/first", "-o=jsonpath={.data.a}"), "Yg==")


def an_api_server_catches_up_before_it_serves() -> None:
    db1.shell("coxctl kubeconfig create --user bob --group system:masters >bob.kubeconfig")
    line = api1.stop("apiserver")
    machines["db2"].shell("coxctl revoke user bob")
    api1.serve(line)
    wait_ready(db1)
    equal(is_rejected(db1, "bob.kubeconfig"), True, "bob is locked out from the start")


def a_member_joins_later() -> None:
    db1.shell(f"coxctl member add --learner --peer-urls https://{ctl2.address}:2380")
    line = db1.shell(f"coxctl separate issue store --name db4 --address {ctl2.address} --to db4")
    scp(db1, "db4", f"{ctl2.address}:/etc/coxswain")
    ctl2.serve(line.strip())
    eventually("it is a member", lambda: "db4" in db1.shell("coxctl member list"))


def mistakes_are_named() -> None:
    for line, reason in (
        ("separate init --store db1 --api-address a", "--store: expected NAME=HOST"),
        ("separate init --store a=b,c=b --api-address a", "--store: c=b repeats"),
        ("separate init --store a=b --api-address a", "--name"),
        (f"separate init --store db1={db1.address} --api-address a", "the data of an earlier cluster"),
        ("separate issue store --name db9 --to new", "--name db9 is not an initial member"),
        ("separate issue apiserver --to new", "--address"),
        ("separate issue scheduler --address 10.0.0.1 --to new", "--address does not apply"),
        ("separate issue scheduler --set wrong --to new", "--set"),
        ("separate issue scheduler --to etc", "is not empty"),
        ("restart", "belongs to a separate store process"),
        ("revoke keys", "belongs to a separate store process"),
    ):
        db1.shell_fails("coxctl " + line, reason)
    equal((db1.disk / "new").exists(), False)


def processes_join_a_control_plane_node() -> None:
    for machine in reversed(machines.values()):
        for role in list(machine.servers):
            machine.stop(role)
    (ctl1.disk / "tokens.csv").write_text("secret,carol,1,system:masters\n")
    (ctl1.disk / "spec.yaml").write_text("token-auth-file: $FILES/tokens.csv\n")
    ctl1.shell("coxctl init --control-plane-nodes 1 --config spec.yaml")
    line = ctl1.shell(f"coxctl separate issue apiserver --address {api1.address} --install-dir /etc/api --to api")
    scp(ctl1, "api", f"{api1.address}:/etc/api")
    api1.serve(line.strip())
    server = f"--server=https://{api1.address}:6443"
    wait_ready(ctl1, server)
    whoami = "--insecure-skip-tls-verify", "--token=secret", "auth", "whoami"
    contains(kubectl(server, *whoami), "carol")
    ctl1.shell("coxctl kubeconfig create --user ann --group system:masters >ann.kubeconfig")
    ctl1.kubectl(server, "create", "secret", "generic", "shared", config="ann.kubeconfig")
    ctl1.kubectl("get", "secret/shared")
    ctl1.shell("coxctl revoke user ann")
    eventually("ann is locked out", lambda: is_rejected(ctl1, "ann.kubeconfig", server))
    ctl1.shell("coxctl separate issue scheduler --to scheduler")
    equal([file.name for file in (ctl1.disk / "scheduler").iterdir() if "tokens" in file.name + file.read_text()], [])


def new_keys_lock_a_separate_api_server_out() -> None:
    shutil.copy(ctl1.disk / "etc/coxswain/admin.kubeconfig", ctl1.disk / "old.kubeconfig")
    server = f"--server=https://{api1.address}:6443"
    cached = server, "get", "--raw=/api/v1/secrets?resourceVersion=0"
    contains(ctl1.kubectl(*cached, config="old.kubeconfig"), "shared")
    ctl1.shell("coxctl revoke keys")
    eventually("no cached read", lambda: ctl1.kubectl(*cached, config="old.kubeconfig", check=False)[0] != 0)


main(
    [
        the_steps_start_a_cluster,
        the_standbys_take_over,
        the_api_server_follows_revocations_and_keys,
        an_api_server_catches_up_before_it_serves,
        a_member_joins_later,
        mistakes_are_named,
        processes_join_a_control_plane_node,
        new_keys_lock_a_separate_api_server_out,
    ]
)
