#!/usr/bin/env python3
"""coxctl on a local cluster: its flag and variable, Kubernetes objects as YAML, and doctor with its cures."""

import base64
import contextlib
import copy
import json
import os
import pathlib
import re
import shutil
import signal
import subprocess
import tarfile
from collections.abc import Iterator

from harness import COXCTL, KUBECTL, SOURCE, Cluster, contains, equal, eventually, grpc, kubectl, kubectl_env, main, run
from harness.stores import Store
from terminals import on_terminal

cluster = Cluster("--hollow-nodes", "1")
directory = pathlib.Path(cluster.dir)
NO_HOST = {"COXSWAIN_HOST_DIR": cluster.root + "/no-host"}


def findings(of: Cluster, timeout: str = "60s") -> list[dict]:
    _, text = of.coxctl("doctor", "-o", "json", "--timeout", timeout, check=False)
    return json.loads(text)["findings"]


def cure(of: Cluster, check: str, timeout: str = "60s") -> str:
    """Runs the command in the cure of that check's finding."""
    found = eventually(check, lambda: [f for f in findings(of, timeout) if f["check"] == check], seconds=120)
    command = re.search(r"[Rr]un (.*?)\.(?: |$)", found[0]["cure"]).group(1)
    tools = os.pathsep.join([os.path.dirname(COXCTL), os.path.dirname(KUBECTL), os.environ["PATH"]])
    return run("sh", "-c", command, env={**kubectl_env(os.devnull), "PATH": tools}, timeout=120)


def recovers(of: Cluster) -> None:
    eventually("the cluster is healthy", lambda: of.coxctl("doctor", "--timeout", "60s"), seconds=90, pause=1)


@contextlib.contextmanager
def cured_copy(of: Cluster, check: str) -> Iterator[Cluster]:
    """The cluster that the cure creates."""
    clone = copy.copy(of)
    clone.dir += "-copy"
    try:
        cure(of, check)
        yield clone
    finally:
        clone.cluster("down", check=False)


def pid_of(name: str) -> int:
    return int((directory / name / "pid").read_text().split()[0])


def one_flag_and_one_variable_name_it() -> None:
    cluster.kubectl("run", "web", "--image", "nginx")
    variables = {"COXCTL_CLUSTER_DIR": cluster.dir, "KUBECONFIG": "/missing", "COXCTL_ENDPOINTS": "nonsense"}
    variables |= NO_HOST
    for command, word in (
        (["status"], "leader=true"),
        (["list", "/registry/pods/"], "default/web"),
        (["top", "-o", "json"], "controllerManager"),
        (["explain-scheduling", "web"], "hollow-node-0"),
        (["certs", "status"], f"{cluster.dir}/pki/m3.crt"),
        (["secrets", "status"], "encryption: disabled"),
        (["kubeconfig", "create", "--user", "ann"], cluster.status()["server"]),
    ):
        contains(run(COXCTL, *command, env=variables), word)
        contains(
            run(COXCTL, "--cluster", cluster.dir, *command, env={**NO_HOST, "COXCTL_CLUSTER_DIR": "/missing"}), word
        )
    contains(run(COXCTL, "doctor", "--timeout", "60s", env=variables), "The cluster is healthy.")


def every_command_takes_the_flag_or_says_why_not() -> None:
    local = "doctor top explain-scheduling get list put del watch txn lock lease user role auth member compact status"
    local += " hash move-leader defrag alarm import bench cluster"
    also_local = "snapshot save", "kubeconfig create", "certs status", "secrets status"
    reasons = {"cluster chaos": "temporary cluster", "snapshot status": "a file", "snapshot restore": "a file"}
    reasons["version"] = "coxctl status"
    names = re.findall(r"^##+ coxctl (.*)", (SOURCE / "docs/reference/coxctl.md").read_text(), re.M)
    for name in names:
        if name not in ("standby", "migrate") and any(other.startswith(name + " ") for other in names):
            continue
        if name == "cluster run":  # it has --from
            continue
        if name not in reasons and (name.split()[0] in local.split() or name in also_local):
            contains(run(COXCTL, *name.split(), "--help"), "--cluster")
            continue
        # The invalid flag keeps a command from running even if it accepted the other one.
        code, text = run(COXCTL, "--cluster", cluster.dir, *name.split(), "--no-such-flag", env=NO_HOST, check=False)
        equal((code, reasons.get(name, "is only for hosts") in text), (64, True), f"{name}: {text}")


def the_variable_is_never_ignored_silently() -> None:
    variables = {"COXCTL_CLUSTER_DIR": cluster.dir, **NO_HOST}
    for command in ["certs", "renew"], ["secrets", "rotate"], ["wake-clients", "--socket", cluster.root + "/none"]:
        contains(run(COXCTL, *command, env=variables, check=False)[1], "acts on this host")
    for command in ["certs", "status"], ["secrets", "status"], ["kubeconfig", "create", "--user", "ann"]:
        code, text = run(COXCTL, *command, env={**NO_HOST, "COXCTL_CLUSTER_DIR": cluster.root}, check=False)
        equal((code, "COXCTL_CLUSTER_DIR: " in text), (1, True), text)
        code, text = run(COXCTL, *command, "--dir", NO_HOST["COXSWAIN_HOST_DIR"], env=variables, check=False)
        equal((code, "no-host" in text), (1, True), text)


def credentials_of_a_local_cluster() -> None:
    # What this host runs is of no concern to them.
    host, own = cluster.root + "/scheduler", cluster.root + "/store"
    run(COXCTL, "separate", "init", "--dir", own, "--store=a=127.0.0.1", "--name=a", "--api-address=127.0.0.1")
    run(COXCTL, "separate", "issue", "scheduler", "--dir", own, "--to", host)
    how = {"env": {"COXSWAIN_HOST_DIR": host}}
    cluster.coxctl("doctor", "--timeout", "60s", **how)
    config = pathlib.Path(cluster.root, "ann.kubeconfig")
    config.write_text(cluster.coxctl("kubeconfig", "create", "--user", "ann", "--group", "dev", **how))
    user = json.loads(kubectl("auth", "whoami", "-o", "json", config=str(config)))["status"]["userInfo"]
    equal((user["username"], user["groups"]), ("ann", ["dev", "system:authenticated"]))
    rows = json.loads(cluster.coxctl("certs", "status", "-o", "json", **how))["certificates"]
    equal({row["file"] for row in rows}, set(map(str, directory.glob("pki/*.crt"))))
    contains(cluster.coxctl("certs", "status", **how), "\nuser CA ")
    cluster.kubectl("create", "secret", "generic", "one")
    equal(json.loads(cluster.coxctl("secrets", "status", "-o", "json", **how))["secrets"], {"plaintext": 1})


def certificates_have_flags_and_variables() -> None:
    status = cluster.status()
    url = status["members"][0]["client"]
    files = {"CACERT": status["ca"], "CERT": status["cert"], "KEY": status["key"]}
    identity = ("--cert", status["cert"], "--key", status["key"])
    for prefix in ("COXCTL_", "ETCDCTL_"):
        equal(run(COXCTL, "put", "a", "b", "--endpoints", url, env={prefix + k: v for k, v in files.items()}), "OK\n")
    address = url.removeprefix("https://")
    equal(run(COXCTL, "--endpoints", address, "--insecure-skip-tls-verify", *identity, "get", "a"), "a\nb\n")
    unverified = ("--endpoints", address, "--insecure-transport=false", *identity, "--timeout-ms", "1000")
    contains(run(COXCTL, *unverified, "get", "a", check=False)[1], "certificate")


def objects_are_yaml() -> None:
    key = "/registry/pods/default/web"
    shown = on_terminal(COXCTL, "get", key, "--cluster", cluster.dir)
    contains(shown, f"{key}\napiVersion: v1\nkind: Pod\nmetadata:\n")
    contains(shown, "- image: nginx\n")
    documents = cluster.coxctl("get", "/registry/namespaces/", "--prefix", "-o", "yaml")
    contains(documents, "# /registry/namespaces/default at revision ")
    names = cluster.kubectl("create", "--dry-run=client", "-o", "name", "-f", "-", stdin=documents)
    equal(names, cluster.kubectl("get", "namespaces", "-o", "name"))
    # Every kind that a cluster stores can be decoded.
    equal(re.findall(r"^key: .*", cluster.coxctl("get", "/registry/", "--prefix", "-o", "yaml"), re.M), [])
    stored = json.loads(cluster.coxctl("get", key, "-o", "json"))["kvs"][0]
    equal(base64.b64decode(stored["value_base64"])[:4], b"k8s\0")
    cluster.coxctl("put", "/custom", '{"apiVersion":"example.com/v1","kind":"Widget","metadata":{"name":"w"}}')
    contains(cluster.coxctl("get", "/custom", "-o", "yaml"), "kind: Widget\nmetadata:\n  name: w\n")
    cluster.coxctl("put", "/secret", "k8s:enc:aescbc:v1:key1:\x01\x1b")
    contains(on_terminal(COXCTL, "get", "/secret", "--cluster", cluster.dir), "provider aescbc with the key key1")
    contains(cluster.coxctl("get", "/secret", "-o", "yaml"), "encrypted:\n  key: key1\n  provider: aescbc\n")
    cluster.coxctl("put", "/corrupt", "-", stdin="k8s\0\x0a\x7f")
    contains(on_terminal(COXCTL, "get", "/corrupt", "--cluster", cluster.dir), "k8s\\x00")


def a_lock_outlives_its_member() -> None:
    lock = (COXCTL, "lock", "mutex", "--ttl", "60", "--cluster", cluster.dir, "--timeout-ms", "60000")
    with subprocess.Popen(lock, stdout=subprocess.PIPE, text=True) as holder:
        try:
            key = holder.stdout.readline()
            with subprocess.Popen([*lock, "echo", "next"], stdout=subprocess.PIPE, text=True) as waiter:
                try:
                    eventually("it waits", lambda: cluster.coxctl("list", "mutex/").count("\n") == 2)
                    cluster.cluster("kill-member", "m1")
                    contains(eventually("a leader", lambda: cluster.coxctl("list", "mutex/")), key)
                    equal((holder.poll(), waiter.poll()), (None, None))
                finally:
                    holder.terminate()
                equal((holder.wait(), waiter.stdout.read()), (0, "next\n"))
        finally:
            holder.kill()
    cure(cluster, "member")


def doctor_cures_members_and_the_quorum() -> None:
    facts = cluster.status()
    m1 = (
        "--endpoints",
        facts["members"][0]["client"],
        "--cacert",
        facts["ca"],
        "--cert",
        facts["cert"],
        "--key",
        facts["key"],
    )
    cluster.cluster("kill-member", "m3")
    os.kill(pid_of("m2"), signal.SIGSTOP)
    found = {(f["check"], f["subject"]) for f in findings(cluster, "10s")}
    equal(found, {("member", "m2"), ("member", "m3"), ("quorum", "")})
    eventually("m1 has no leader", lambda: run(COXCTL, "status", *m1, check=False)[0] == 1)
    cure(cluster, "quorum", "10s")
    recovers(cluster)


def doctor_cures_what_the_api_shows() -> None:
    os.kill(pid_of("hollow-nodes"), signal.SIGKILL)
    cure(cluster, "process")
    cluster.coxctl("put", "/coxswain/quarantine/scheduler/scheduling Pod default/gone", "")
    cure(cluster, "quarantine")
    cluster.kubectl("cordon", "hollow-node-0")
    cure(cluster, "nodes")
    service = {"namespace": "default", "name": "gone"}
    served = {"service": service, "group": "a.test", "version": "v1", "groupPriorityMinimum": 1, "versionPriority": 1}
    hook = {
        "name": "b.a.test",
        "clientConfig": {"service": service},
        "sideEffects": "None",
        "admissionReviewVersions": ["v1"],
    }
    hook["rules"] = [{"apiGroups": [""], "apiVersions": ["v1"], "resources": ["secrets"], "operations": ["CREATE"]}]
    for check, group, kind, fields in (
        ("apiservice", "apiregistration", "APIService", {"spec": served}),
        ("webhook", "admissionregistration", "ValidatingWebhookConfiguration", {"webhooks": [hook]}),
    ):
        broken = {"apiVersion": group + ".k8s.io/v1", "kind": kind, "metadata": {"name": "v1.a.test"}, **fields}
        cluster.kubectl("create", "--validate=false", "-f-", stdin=json.dumps(broken))
        contains(cure(cluster, check), "deleted")
    node = {"apiVersion": "v1", "kind": "Node", "metadata": {"name": "unready"}}
    node["status"] = {"conditions": [{"type": "Ready", "status": "False"}]}
    cluster.kubectl("create", "--validate=false", "-f-", stdin=json.dumps(node))
    contains(cure(cluster, "nodes"), "Conditions:")
    cluster.kubectl("delete", "node", "unready")
    recovers(cluster)
    cluster.coxctl("doctor", "--timeout", "60s", "--bundle", cluster.root + "/support.tar.gz")
    with tarfile.open(cluster.root + "/support.tar.gz") as archive:
        equal([os.path.basename(name) for name in archive.getnames()], ["findings.json", "m1.log", "m2.log", "m3.log"])


def doctor_cures_an_isolated_member() -> None:
    config = directory / "m3/config.yaml"
    settings = config.read_text()
    cluster.cluster("kill-member", "m3")
    config.write_text(settings.replace("listen-peer: 127.0.0.1:", "listen-peer: 127.0.0.3:"))
    cluster.cluster("start-member", "m3")
    eventually("it has read that", lambda: "isolated" in [f["check"] for f in findings(cluster, "3s")], seconds=120)
    config.write_text(settings)
    cure(cluster, "isolated", "3s")
    recovers(cluster)


def doctor_cures_different_and_lost_data() -> None:
    """No two of them agree, so none repairs itself."""
    cluster.cluster("down")
    settings = (directory / "m1/config.yaml").read_text()
    peers, token = re.findall(r"^  - (m\d=.*)", settings, re.M), re.search(r'cluster-token: "(.*)"', settings)[1]
    for name in "m1", "m2", "m3":
        source = Store(name).start()
        source.ready()
        run(COXCTL, "put", "key", name, "--endpoints", source.client)
        run(COXCTL, "snapshot", "save", directory / f"{name}.db", "--endpoints", source.client)
        source.stop()
        data, other = directory / name / "data", directory / name / "other"
        shutil.rmtree(data)
        flags = "--name", name, "--initial-cluster", ",".join(peers), "--initial-cluster-token", token
        run(COXCTL, "snapshot", "restore", directory / "m1.db", "--data-dir", data, *flags)
        run(COXCTL, "snapshot", "restore", directory / f"{name}.db", "--data-dir", other, *flags)
        shutil.rmtree(data / "db")
        shutil.move(other / "db", data)
    cluster.cluster("up")
    with cured_copy(cluster, "hash") as clone:
        recovers(clone)
        # A clone's Raft log cannot rebuild its database.
        for name in "m1", "m2", "m3":
            clone.cluster("kill-member", name)
        shutil.rmtree(clone.dir + "/m3/data/db")
        clone.cluster("start-member", "m3")
        cure(clone, "repair", "3s")
        recovers(clone)
    cluster.close()


def doctor_cures_a_single_member() -> None:
    single = Cluster("--members", "1", "--insecure", "--set", "quota-backend-bytes: 3000000")
    contains(single.coxctl("kubeconfig", "create", "--user", "ann", check=False)[1], "--insecure")
    equal(json.loads(single.coxctl("certs", "status", "-o", "json")), {"certificates": []})
    config = pathlib.Path(single.dir, "m1/config.yaml")
    while json.loads(single.coxctl("status", "-o", "json"))["members"][0]["db_size"] < 2_500_000:
        single.coxctl("put", "filler", stdin=os.urandom(100_000).hex())
    config.write_text(config.read_text().replace("bytes: 3000000", "bytes: 5000000"))
    cure(single, "quota", "5s")
    recovers(single)
    while single.coxctl("put", "filler", stdin="x" * 500_000, check=False)[0] == 0:
        pass
    config.write_text(config.read_text().replace("bytes: 5000000", "bytes: 300000000"))
    cure(single, "alarm", "5s")
    recovers(single)
    facts = single.status()["members"][0]
    # An AlarmRequest that activates CORRUPT for this member, whose ID is a varint.
    varint = bytes(int(facts["id"], 16) >> shift & 0x7F | (0x80 if shift < 63 else 0) for shift in range(0, 64, 7))
    grpc(
        facts["client"].removeprefix("http://"),
        "/etcdserverpb.Maintenance/Alarm",
        b"\x08\x01\x10" + varint + b"\x18\x02",
    )
    contains(single.coxctl("alarm", "list"), "CORRUPT")
    cure(single, "alarm", "5s")
    recovers(single)
    member = single.status()["members"][0]["pid"]
    for children in pathlib.Path(f"/proc/{member}/task").glob("*/children"):  # its controllers and its scheduler
        for child in children.read_text().split():
            os.kill(int(child), signal.SIGSTOP)
    cure(single, "scheduler", "3s")
    recovers(single)
    single.cluster("down")
    equal(single.coxctl("doctor", check=False)[0], 1)
    cure(single, "quorum")
    os.remove(single.kubeconfig)
    with cured_copy(single, "endpoint") as clone:
        contains(run(COXCTL, "doctor", "--timeout", "60s", "--dir", clone.dir), "healthy")
    single.cluster("down")
    os.rename(single.dir, single.dir + "-moved")
    single.dir += "-moved"
    cure(single, "host")
    recovers(single)


main(
    [
        one_flag_and_one_variable_name_it,
        every_command_takes_the_flag_or_says_why_not,
        the_variable_is_never_ignored_silently,
        credentials_of_a_local_cluster,
        certificates_have_flags_and_variables,
        objects_are_yaml,
        a_lock_outlives_its_member,
        doctor_cures_members_and_the_quorum,
        doctor_cures_what_the_api_shows,
        doctor_cures_an_isolated_member,
        doctor_cures_different_and_lost_data,
        doctor_cures_a_single_member,
    ]
)
