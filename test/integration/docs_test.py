#!/usr/bin/env python3
"""The manual is true: its examples print what it shows, its generated pages are current, and its site builds.
tools/dev conformance manual runs the examples of the other task pages."""

import difflib
import json
import pathlib
import re

from harness import (
    BUILD,
    COXCTL,
    KUBECTL,
    SOURCE,
    Cluster,
    Failure,
    Skip,
    contains,
    equal,
    eventually,
    main,
    namespaces,
    require,
    run,
    scratch,
)
from harness.manual import Shell, new_host, no_command_was_left_out, page, shells
from simulations import pdb, spread, workload
from tools import build_site
from tools import generate_reference as reference

try:
    namespaces.isolate()
    no_hosts = None
except Skip as reason:
    no_hosts = reason

MDBOOK = SOURCE / ".cache/mdbook/bin/mdbook"
shells[""] = Shell()
metrics = {}


def the_reference_is_current():
    for file, text in reference.pages(BUILD / "tools").items():
        difference = "".join(difflib.unified_diff(file.read_text().splitlines(True), text.splitlines(True), n=0))
        if difference:
            raise Failure(
                f"{file} is stale; run `tools/dev docs`, or `tools/generate_reference.py {BUILD}/tools`\n{difference}"
            )


def the_simulation_examples_run():
    """The chart of the pull request drops the rule that spreads its pods over zones."""
    require(KUBECTL, pathlib.Path(KUBECTL).with_name("helm"))
    shell = shells[""]
    (shell.home / "examples").symlink_to(SOURCE / "examples")
    for chart, rules in {"main/chart": spread("web"), "chart": {}}.items():
        objects = workload("web", 3, **rules), pdb("web", maxUnavailable=1)
        shell.write(f"{chart}/Chart.yaml", "{apiVersion: v2, name: web, version: 1.0.0}")
        shell.write(f"{chart}/templates/web.yaml", "\n---\n".join(map(json.dumps, objects)))
    cluster = Cluster("--members", 1, "--hollow-nodes", 2)
    cluster.kubectl("create", "deployment", "cart", "--image=cart")
    cluster.kubectl("expose", "deployment/cart", "--port=80")
    cluster.kubectl("rollout", "status", "deployment/cart")
    shell.write(".kube/config", pathlib.Path(cluster.kubeconfig).read_text())
    page("simulate.md").run()
    cluster.close()
    (shell.home / ".kube/config").unlink()
    contains((shell.home / "report.html").read_text(), "evictedPods")
    contains((shell.home / "comment.md").read_text(), "default/web")


def the_examples_without_hosts_run():
    if no_hosts:
        raise no_hosts  # they use the default ports
    require("etcdctl")
    try:
        for name in "command-line.md", "coxctl.md", "locks.md", "scheduler.md":
            page(name).run()
        page("datastore-auth.md").run("Before you enable it")
    finally:
        shells[""].run("coxctl cluster down")
    shells[""].exports = ""
    with shells[""].running(page("datastore.md").scripts["Try it"]):
        eventually("it serves", lambda: run(COXCTL, "status", "--endpoints=127.0.0.1:2379"))
        page("datastore.md").run()
        page("datastore-auth.md").run()


def the_install_examples_run():
    if no_hosts:
        raise no_hosts
    first, second, *_ = (new_host(*one) for one in {"cp1": 11, "cp2": 12, "cp3": 13, "laptop": 100}.items())
    page("install.md").run()
    page("kubectl.md").run()
    metrics["page"] = first.kubectl("get", "--raw=/metrics")
    equal(sorted(re.findall(r"\bcp\d", second.coxctl("member", "list"))), ["cp1", "cp2"], "after coxctl leave")


def the_site_builds():
    require(MDBOOK)
    site = pathlib.Path(scratch(), "site")
    build_site.build(MDBOOK, site)
    contains((site / "docs/index.html").read_text(), 'href="concepts.html"')
    contains("".join(file.read_text() for file in site.glob("searchindex*")), "docs/registries.html#log-in")


def a_broken_link_fails_the_site():
    require(MDBOOK)
    root = pathlib.Path(scratch(), "manual").resolve()
    (root / "docs").mkdir(parents=True)
    (root / "README.md").write_text("# Start\n")
    for rest, expected in {
        "| [A](a.md) | [b](a.md#no-heading) |": "broken link: a.html#no-heading",
        "| [A](a.md) | [b](no-page.md) |": "broken link: no-page.md",
        "": "docs/a.md is in no table",
    }.items():
        (root / "docs/README.md").write_text(f"# Manual\n\n## Part\n\n| Page | Covers |\n|---|---|\n{rest}\n")
        (root / "docs/a.md").write_text("# A\n")
        try:
            build_site.build(MDBOOK, root / "site", root)
            raise Failure(f"the site builds with {rest!r}")
        except build_site.Failure as failure:
            contains(str(failure), expected)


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
        the_simulation_examples_run,
        the_examples_without_hosts_run,
        the_install_examples_run,
        no_command_was_left_out,
        the_metrics_reference_matches_a_running_server,
        the_site_builds,
        a_broken_link_fails_the_site,
    ]
)
