#!/usr/bin/env python3
"""coxctl upgrade, from the programs in $COXSWAIN_EARLIER. By default, those are this build's with another version."""

import json
import os
import pathlib
import re
import shutil

from harness import COXCTL, COXSWAIN, contains, equal, main, run
from harness.loopback import ROOT, LoopbackHost, start

a, b, c = nodes = [LoopbackHost(name, 11 + i) for i, name in enumerate("abc")]
NEW = run(COXSWAIN, "--version").split()[1]
EARLIER = pathlib.Path(os.environ.get("COXSWAIN_EARLIER", ROOT))
STOP = f"export COXSWAIN_HOST_DIR={ROOT}/$NODE_NAME && {COXCTL} stop"
INSTALL = f"{STOP} && {COXCTL} start"
UPGRADE = ("upgrade", "--to", NEW, "--rollback", f"{STOP} && {EARLIER}/coxctl start", "--install")


def upgraded() -> int:
    return sum(member["version"] == NEW for member in json.loads(a.coxctl("status", "--output=json"))["members"])


def a_command_that_installs_nothing_fails() -> None:
    if EARLIER == ROOT:
        for program in COXCTL, COXSWAIN:
            copy = pathlib.Path(shutil.copy(program, ROOT))
            copy.write_bytes(copy.read_bytes().replace(NEW.encode(), b"0.0.0" + NEW[5:].encode()))
    for node in nodes:
        node.program = str(EARLIER / "coxctl")
    start(nodes, "--set=event-ttl: 2h")
    for node in nodes:
        node.program = COXCTL
    a.kubectl("create", "secret", "generic", "kept")
    a.coxctl(*UPGRADE, INSTALL, "--dry-run")
    a.fails("upgrade", "--to", NEW, "--install=true", "--timeout=1s", reason=f"instead of {NEW}")
    equal(upgraded(), 0)


def a_release_whose_scheduler_does_not_work_is_rolled_back() -> None:
    config = {"apiVersion": "kubescheduler.config.k8s.io/v1", "kind": "KubeSchedulerConfiguration"}
    (ROOT / "idle").write_text(json.dumps({**config, "profiles": [{"schedulerName": "other"}]}))
    broken = f"export COXSWAIN_SCHEDULER_CONFIG={ROOT}/idle; {INSTALL}"
    a.fails(*UPGRADE, broken, "--timeout=10s", reason="was rolled back: The scheduler did not act")
    equal(upgraded(), 0)


def a_stopped_upgrade_continues_with_the_leader_last() -> None:
    a.coxctl("move-leader", "b")
    a.fails("upgrade", "--to", NEW, "--install", f"[ $NODE_ADDRESS = {a.address} ] && {INSTALL}", reason="failed for c")
    a.names(version=f"{NEW} on a")
    output = a.coxctl(*UPGRADE, INSTALL, errors=True)
    equal((re.findall(r"upgrading (\w)", output), upgraded()), (["c", "b"], 3))
    a.coxctl("snapshot", "status", re.search(r"saved (.*)", output)[1])
    a.kubectl("get", "secret", "kept")
    a.is_healthy()


def upgraded_nodes_have_a_specification() -> None:
    contains(a.coxctl("config", "diff"), "All nodes follow")
    (ROOT / "spec").write_text(a.coxctl("config", "get").replace("2h", "3h"))
    a.coxctl("config", "apply", ROOT / "spec")
    equal([node.flag("event-ttl") for node in nodes], ["3h"] * 3)


main(
    [
        a_command_that_installs_nothing_fails,
        a_release_whose_scheduler_does_not_work_is_rolled_back,
        a_stopped_upgrade_continues_with_the_leader_last,
        upgraded_nodes_have_a_specification,
    ]
)
