#!/usr/bin/env python3
"""Executes the CIS section of docs/security.md in a scratch directory, and checks the items that it can observe."""

import atexit
import os
import pathlib
import re

from harness import BUILD, COXCTL, contains, equal, eventually, free_port, kubectl, main, run, scratch
from harness.manual import page

root = pathlib.Path(scratch())
directory, api = root / "etc/coxswain", free_port()


def admin(*args, **how):
    return kubectl(*args, config=str(directory / "admin.kubeconfig"), **how)


def the_documented_commands_create_a_cluster():
    steps = page("security.md").section("CIS benchmark")
    for path, text in steps[0].files.items():
        file = root / path.lstrip("/")
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(text)
    script = "\n".join(step.command for step in steps)
    where = f"--dir {directory} --name a --address 127.0.0.1 --api-port {api}"
    where += f" --client-port {free_port()} --peer-port {free_port()}"
    script = re.sub(r" /(etc|var)/", rf" {root}/\1/", script).replace("coxctl init", "coxctl init " + where)
    atexit.register(run, COXCTL, "stop", "--dir", directory, check=False)
    run("sh", "-ec", script, env={"PATH": f"{BUILD}/tools:{os.environ['PATH']}"}, timeout=120)


def only_ca_certificates_are_readable_by_others():
    files = [directory, *directory.iterdir(), directory / "state/data"]
    equal({file.name for file in files if file.stat().st_mode & 0o077} - {"ca.crt", "users-ca.crt"}, set())


def the_settings_are_in_force():
    curl = ("curl", "-s", "--noproxy", "*", "--cacert", directory / "ca.crt", f"https://127.0.0.1:{api}/version")
    contains(run(*curl, "--tls-max", "1.2", "--ciphers", "ECDHE-ECDSA-CHACHA20-POLY1305"), "Unauthorized")
    equal(run(*curl, "--tls-max", "1.2", "--ciphers", "ECDHE-ECDSA-AES128-SHA", check=False)[0], 35)
    policy = eventually("a pod", lambda: admin("run", "p", "--image=a:1", "-o=jsonpath={..imagePullPolicy}"))
    equal(policy, "Always")
    contains(admin("expose", "pod/p", "--port=80", "--external-ip=192.0.2.1", check=False)[1], "external IPs")
    contains(admin("get", "--raw=/debug/pprof/", check=False)[1], "NotFound")
    eventually("an audit event", lambda: "coxswain:cluster-admins" in (root / "var/log/coxswain/audit.log").read_text())


main([the_documented_commands_create_a_cluster, only_ca_certificates_are_readable_by_others, the_settings_are_in_force])
