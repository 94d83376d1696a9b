#!/usr/bin/env python3
"""The manual is true: the examples of README.md and docs/install.md run, and docs/reference/ is current."""

import atexit
import difflib
import os
import pathlib
import re
import sys

from harness import (
    BUILD,
    COXCTL,
    KUBECTL,
    SOURCE,
    Failure,
    Skip,
    contains,
    equal,
    kubectl_env,
    main,
    run,
    scratch,
)

sys.path += [str(SOURCE / "tools"), str(SOURCE / "test/chaos")]
import generate_reference as reference

import hosts

try:
    hosts.isolate()
    no_hosts = None
except Skip as reason:
    no_hosts = reason

CLUSTER_UP = "build/bin/coxctl cluster up --dir build/cluster --haproxy --hollow-nodes 3"
# Commands that cannot run in a test, and what runs instead. package_test.py covers the package.
REPLACED = {
    "tools/dev up": CLUSTER_UP,
    "tools/dev test": "true",
    "tools/dev package": "true",
    "apt install ./coxswain_*.deb": "true",
    # worker_node_test.py covers workers.
    "tools/dev node && tools/dev package": "true",
    "apt install ./build/coxswain*.deb": "true",
    "coxctl init --worker": "true",
    "apt remove coxswain": "true",
}
work = pathlib.Path(scratch())
env = kubectl_env(os.devnull)
metrics = {}


def examples(page):
    """The commands in a page's code blocks, each preceded by the `export` lines that came before it."""
    exports = ""
    for language, block in re.findall(r"^ *```(\w*)\n(.*?)^ *```$", (SOURCE / page).read_text(), re.S | re.M):
        if language == "text":
            continue
        equal(language, "sh", f"{page}: the language of a code block")
        for line in block.splitlines():
            command = line.split(" #")[0].strip()
            if command.startswith("export "):
                exports += command + "\n"
            elif command in REPLACED or command.startswith(("coxctl ", "kubectl ", "coxswain simulate ")):
                yield command, exports + REPLACED.get(command, command)
            else:
                raise Failure(f"{page}: cannot run {command!r}; add it to REPLACED in {__file__}")


def the_reference_is_current():
    for page, text in reference.pages(BUILD / "tools").items():
        difference = "".join(difflib.unified_diff(page.read_text().splitlines(True), text.splitlines(True), n=0))
        if difference:
            raise Failure(
                f"{page} is stale; run `tools/dev docs`, or `tools/generate_reference.py {BUILD}/tools`\n{difference}"
            )


def the_readme_examples_run():
    contains((SOURCE / "tools/dev").read_text().replace("$haproxy", "--haproxy"), CLUSTER_UP.split("build/cluster")[1])
    for link, target in (("build/bin", BUILD / "tools"), (".cache/kubectl", pathlib.Path(KUBECTL).parent)):
        (work / link).parent.mkdir()
        (work / link).symlink_to(target)
    (work / "examples").symlink_to(SOURCE / "examples")
    atexit.register(run, COXCTL, "cluster", "down", "--dir", work / "build/cluster", check=False)
    output = {}
    for command, script in examples("README.md"):
        verdict = " || test $? = 1" if "simulate check" in command else ""
        output[command] = run("bash", "-ec", script + verdict, cwd=work, env=env)
    equal(output["kubectl get nodes"].count("hollow-node-"), 3)
    equal(output["coxctl list /registry/pods/ --cluster build/cluster"].count("/default/web-"), 5)
    contains((work / "build/report.html").read_text(), "evictedPods")


def new_host(number):
    """A host with its own /etc and /var/lib, so that the default paths can be used."""
    host = hosts.Host(f"cp{number}", 10 + number, disk_mb=512)
    script = """cd "$1"; mkdir lib; cp -r /etc . 2>/dev/null || true; rm -rf etc/coxswain
                mount --bind etc /etc; mount --bind lib /var/lib"""
    host.run("sh", "-ec", script, "sh", host.disk)
    return host


def the_install_examples_run():
    if no_hosts:
        raise no_hosts
    first, *others = (new_host(number) for number in (1, 2, 3))
    path = {"PATH": f"{BUILD / 'tools'}:{pathlib.Path(KUBECTL).parent}:{os.environ['PATH']}"}
    output = {}
    for command, script in examples("docs/install.md"):
        if command.startswith("coxctl join"):
            token, digest = re.search(r"--token (\S+) --ca-hash sha256:(\S+)", output["coxctl init"]).groups()
            script = script.replace("10.0.0.1", first.address).replace("TOKEN", token).replace("HASH", digest)
        for host in others if command.startswith("coxctl join") else [first]:
            output[command] = host.run("bash", "-ec", script, env=env | path)
        if command.startswith("kubectl"):
            metrics["page"] = first.run(
                KUBECTL, "get", "--raw=/metrics", env=kubectl_env("/etc/coxswain/admin.kubeconfig")
            )
    equal((output["coxctl status"].count("name=cp"), output["coxctl status"].count("leader=true")), (3, 1))
    contains(output["kubectl get namespaces"], "kube-system")
    equal(sorted(re.findall(r"\bcp\d", others[0].run(COXCTL, "member", "list"))), ["cp2", "cp3"], "after coxctl leave")


def the_metrics_reference_matches_a_running_server():
    if no_hosts:
        raise no_hosts
    documented = reference.read_metrics()
    families = re.findall(r"^# HELP (\w+) (.*)\n# TYPE \w+ (\w+)\n(.*)", metrics["page"], re.M)
    equal(len(families) > len(documented) / 2, True, "most metrics are exposed")
    for name, text, kind, sample in families:
        labels = tuple(label for label in re.findall(r'[{,](\w+)="', sample) if label != "le")
        equal(documented.get(name), reference.Metric(kind, labels, text), name)


main(
    [
        the_reference_is_current,
        the_readme_examples_run,
        the_install_examples_run,
        the_metrics_reference_matches_a_running_server,
    ]
)
