#!/usr/bin/env python3
"""The manual is true: the examples of docs/install.md and docs/simulate.md run, and docs/reference/ is current."""

import difflib
import os
import pathlib
import re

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
    namespaces,
    run,
    scratch,
)
from tools import generate_reference as reference

try:
    namespaces.isolate()
    no_hosts = None
except Skip as reason:
    no_hosts = reason

# Commands that cannot run in a test, and what runs instead. package_test.py covers the package.
REPLACED = {
    "tools/dev package": "true",
    "apt install ./coxswain_*.deb": "true",
    "apt remove coxswain": "true",
}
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
            elif command in REPLACED or command.startswith(("coxctl ", "kubectl ")):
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


def the_simulation_example_runs():
    command = re.search(r"^coxswain simulate check examples/.*", (SOURCE / "docs/simulate.md").read_text(), re.M)[0]
    work = pathlib.Path(scratch())
    (work / "examples").symlink_to(SOURCE / "examples")
    run("bash", "-c", f"{BUILD}/tools/{command} || test $? = 1", cwd=work, env=env)
    contains((work / "report.html").read_text(), "evictedPods")


def new_host(number):
    host = namespaces.NamespaceHost(f"cp{number}", 10 + number, disk_mb=512)
    host.use_default_paths()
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
        the_simulation_example_runs,
        the_install_examples_run,
        the_metrics_reference_matches_a_running_server,
    ]
)
