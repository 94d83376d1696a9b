#!/usr/bin/env python3
"""`coxswain simulate`: dumps in the forms that people have, live clusters, and traces with other columns."""

import json
import shutil
import sys
import tarfile

from harness import COXSWAIN, Cluster, contains, equal, main, run
from simulations import HERE, deployed, left_out, manifest, node, play, runs_of, simulate, summarizes, workload, write

IDLE = write("idle.json", {"duration": "1m", "expect": "readyPods==1"})
LOGS = "{not json\n".join(f"==== {end} logs for container c of pod default/web ====\n" for end in ("START", "END"))


def listed(one):
    item = {key: value for key, value in one.items() if key not in ("kind", "apiVersion")}
    return json.dumps({"kind": one["kind"] + "List", "apiVersion": one["apiVersion"], "items": [item]}, indent=4) + "\n"


LISTS = {one["kind"].lower() + "s": listed(one) for one in [node("a"), *deployed("web", "a")]}
LISTS["daemonsets"] = '{"kind": "DaemonSetList", "apiVersion": "apps/v1", "items": null}\n'


def load(path, code=0):
    return simulate(IDLE, "--cluster", path, code=code)


def bundle(name):
    for resource, text in LISTS.items():
        write(f"{name}/{'long-' * 30}/{resource}.json", text)
    write(f"{name}/version.json", {"major": "1"})
    write(f"{name}/redacted.yaml", "kind: ConfigMap\napiVersion: v1\nmetadata: {name: a}\ndata:\n  ip: ***HIDDEN***")
    write(f"{name}/output.json", "not: [json")
    write(f"{name}/web/logs.txt", "hello")
    return HERE / name


def the_output_of_cluster_info_dump_loads_from_a_file_or_a_pipe():
    text = LOGS.join(LISTS.values())
    run(COXSWAIN, "simulate", IDLE, IDLE, "--cluster", "-", stdin=text)
    (HERE / "powershell.txt").write_bytes(text.replace("\n", "\r\n").encode("utf-16"))
    load(HERE / "powershell.txt")
    contains(load(write("cut.txt", text[: text.rindex("{not json")]), 3), "cut.txt ends in a container's log")
    partial = "".join(json.dumps({"kind": kind + "List", "items": []}) for kind in ("Event", "ReplicationController"))
    contains(load(write("partial.txt", text + partial * 2), 3), "without --all-namespaces")
    contains(load(write("cut.txt", text[:-20]), 2), "cut.txt: the value from line")


def foreign_files_are_listed_and_damaged_ones_are_not_taken_for_empty():
    [result] = runs_of(IDLE, "--cluster", bundle("mixed"))
    equal({name.split("/")[-1] for name in left_out(result)}, {"version.json", "output.json", "*.txt"})
    for text in ("", "Error from server (Forbidden): no", {"kind": "Status", "code": 403}):
        write("mixed/statefulsets.json", text)
        contains(load(HERE / "mixed", 3), "statefulsets.json (--assume unreadable)")
    write("mixed/statefulsets.json", LISTS["pods"][:-20])
    contains(load(HERE / "mixed", 2), "statefulsets.json")


def old_bundles_have_beta_versions_and_lists_without_a_kind():
    write("old/nodes.json", json.loads(LISTS["nodes"])["items"])
    write("old/pods/default.json", json.loads(LISTS["pods"])["items"])
    write("old/deployments/default.json", LISTS["deployments"].replace("apps/v1", "extensions/v1beta1"))
    runs_of(IDLE, "--cluster", HERE / "old", "--expect", "deployments-available")


def archives_give_the_same_run_as_their_directory():
    directory = bundle("packed")
    with tarfile.open(HERE / "gnu.tar", "w", format=tarfile.GNU_FORMAT) as archive:
        archive.add(directory, "packed")
    paths = [shutil.make_archive(directory, form, directory) for form in ("tar", "gztar", "xztar", "zip")]
    equal(len({runs_of(IDLE, "--cluster", p)[0]["traceHash"] for p in [directory, HERE / "gnu.tar", *paths]}), 1)
    for path in paths:
        content = (HERE / path).read_bytes()
        (HERE / "cut").write_bytes(content[: len(content) // 3])
        contains(load(HERE / "cut", 2), "cut: ")


def archives_have_limits():
    for name, size, error in (("../a.json", 0, "leaves the archive"), ("a.json", 3 << 30, "more than 2 GiB")):
        member = tarfile.TarInfo(name)
        member.size = size
        (HERE / "bad.tar").write_bytes(member.tobuf() + bytes(1024))
        contains(load(HERE / "bad.tar", 2), error)


PLUGIN = """import json, os, sys
request = json.loads(os.environ["KUBERNETES_EXEC_INFO"])
assert request["spec"]["cluster"]["certificate-authority-data"] and not request["spec"]["interactive"]
print(json.dumps(request | {"status": json.loads(os.environ["STATUS"])}))
"""


def a_live_cluster_is_listed_with_a_credential_plugin():
    cluster = Cluster("--members", "1")
    objects = [manifest("v1", "Node", "a"), workload("web", 1), manifest("v1", "Secret", "login")]
    objects += [manifest("scheduling.k8s.io/v1", "PriorityClass", f"p{i:03}", value=i) for i in range(501)]
    for one in objects[3::10]:
        one["description"] = "d" * 700_000  # more than one response may have
    objects[1]["spec"]["template"]["spec"]["priorityClassName"] = "p500"
    cluster.kubectl("create", "--validate=false", "-f", "-", stdin="\n".join(map(json.dumps, reversed(objects))))
    cluster.kubectl("create", "serviceaccount", "viewer")
    cluster.kubectl("create", "clusterrole", "few", "--verb=list", "--resource=pods,nodes")
    cluster.kubectl("create", "clusterrolebinding", "few", "--clusterrole=few", "--serviceaccount=default:viewer")
    status = cluster.status()

    def kubeconfig(credentials, **more):
        plugin = {"apiVersion": "client.authentication.k8s.io/v1", "command": sys.executable, "args": ["-c", PLUGIN]}
        plugin |= {"env": [{"name": "STATUS", "value": json.dumps(credentials)}], "provideClusterInfo": True}
        server = {"server": status["members"][0]["api"], "certificate-authority": status["ca"]}
        user = {"exec": plugin | {"interactiveMode": "Never", **more}}
        parts = {"cluster": server, "user": user, "context": {"cluster": "x", "user": "x"}}
        path = write("kubeconfig", {kind + "s": [{"name": "x", kind: part}] for kind, part in parts.items()})
        return ["--kubeconfig", path, "--context", "x"]

    pair = {
        "clientCertificateData": (HERE / status["cert"]).read_text(),
        "clientKeyData": (HERE / status["key"]).read_text(),
    }
    contains(cluster.kubectl("get", "nodes", *kubeconfig(pair)), "NAME")
    names = left_out(runs_of(IDLE, *kubeconfig(pair))[0])
    equal(names & {"default/login", "PriorityClass p500"}, set())
    token = {"token": cluster.kubectl("create", "token", "viewer").strip()}
    contains(simulate(IDLE, *kubeconfig(token), "-o", "json", code=3), "poddisruptionbudgets (HTTP 403)")
    contains(simulate(IDLE, *kubeconfig({"token": "wrong"}), code=2), "list pods: ")
    contains(simulate(IDLE, *kubeconfig({}), code=2), "must return a token")
    contains(simulate(IDLE, *kubeconfig({}, command="./absent", installHint="Install it."), code=2), "Install it.")
    cluster.cluster("down")


def a_trace_takes_a_column_mapping_with_units():
    write(
        "jobs.csv",
        'note,created,deleted,milli,mib\n"a, b",1700000000,1700000060,3.00E+03,512\n'
        + ",1700000000,1700000060,3000,512\n" * 2,
    )
    units = {"at": ("created", "s"), "end": ("deleted", "s"), "cpu": ("milli", "m"), "memory": ("mib", "Mi")}
    columns = {name: {"column": column, "unit": unit} for name, (column, unit) in units.items()}
    result = play([], [{"jobs": {"trace": "jobs.csv", "columns": columns}}])
    summarizes(result, completedJobs=3, waitedPods=1)
    equal(round(result["summary"]["maxWaitSeconds"], -1), 60)
    for name, (column, _) in units.items():
        scenario = {"duration": "1m", "steps": [{"jobs": {"trace": "jobs.csv", "columns": columns | {name: column}}}]}
        contains(simulate(write("ambiguous.json", scenario), code=2), f"is ambiguous; set columns.{name}.unit")


main(
    [
        the_output_of_cluster_info_dump_loads_from_a_file_or_a_pipe,
        foreign_files_are_listed_and_damaged_ones_are_not_taken_for_empty,
        old_bundles_have_beta_versions_and_lists_without_a_kind,
        archives_give_the_same_run_as_their_directory,
        archives_have_limits,
        a_live_cluster_is_listed_with_a_credential_plugin,
        a_trace_takes_a_column_mapping_with_units,
    ]
)
