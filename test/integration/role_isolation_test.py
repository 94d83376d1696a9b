#!/usr/bin/env python3
"""A crash or a hang of the scheduler or the controllers costs neither the API nor a store member, and each role and
controller acts under its own identity."""

import contextlib
import http.client
import json
import os
import pathlib
import re
import signal
import ssl
import threading
import urllib.parse

from harness import COXSWAIN, Cluster, contains, equal, eventually, free_port, kubectl, main, run, scratch, stores

CRASH = "scheduling Pod default/poison"
HANG = "deployment-controller: syncing default/stuck"
os.environ["COXSWAIN_FAILPOINT"] = f"abort:{CRASH};hang:{HANG}"
policy = pathlib.Path(scratch(), "audit.yaml")
policy.write_text("apiVersion: audit.k8s.io/v1\nkind: Policy\nrules: [{level: Metadata, verbs: [create, update]}]\n")
SETTINGS = [
    "leader-elect-lease-seconds: 5",
    "leader-elect-renew-seconds: 4",
    "leader-elect-retry-seconds: 1",
    f"audit-policy-file: {policy}",
    'audit-log-path: "-"',
]
cluster = Cluster("--hollow-nodes", "1", *(word for setting in SETTINGS for word in ("--set", setting)))
cluster.expects_crashes = True
members = cluster.status()["members"]
pki = pathlib.Path(cluster.dir, "pki")


def log_of(member):
    return pathlib.Path(cluster.dir, member["name"], "log").read_text()


def all_logs():
    return "".join(map(log_of, members))


def connect(url, certificate="kubernetes-admin"):
    context = ssl.create_default_context(cafile=pki / "ca.crt")
    context.load_cert_chain(pki / f"{certificate}.crt", pki / f"{certificate}.key")
    return http.client.HTTPSConnection(urllib.parse.urlparse(url).netloc, context=context, timeout=30)


def request(connection, method, path, body=None):
    connection.request(method, path, body and json.dumps(body), {"Content-Type": "application/json"})
    response = connection.getresponse()
    return response.status, response.read().decode()


@contextlib.contextmanager
def clients_write_without_an_error():
    """One for each member, over a single connection."""
    done, results = threading.Event(), []

    def write(member):
        connection = connect(member["api"])
        while not done.wait(0.1):
            try:
                results.append(
                    request(
                        connection,
                        "POST",
                        "/api/v1/namespaces/default/configmaps",
                        {"metadata": {"generateName": "load-"}},
                    )[0]
                )
            except (OSError, http.client.HTTPException) as error:
                results.append(repr(error))

    threads = [threading.Thread(target=write, args=(member,)) for member in members]
    for thread in threads:
        thread.start()
    try:
        yield
    finally:
        done.set()
        for thread in threads:
            thread.join()
    equal(set(results), {201}, "responses")
    equal([m["pid"] for m in cluster.status()["members"]], [m["pid"] for m in members], "the members' processes")


def a_deployment_becomes_available(name):
    cluster.kubectl("create", "deployment", name, "--image=nginx")
    cluster.kubectl("wait", "--for=condition=Available", f"deployment/{name}", "--timeout=90s", timeout=100)


def audit_events():
    return [json.loads(line) for line in all_logs().splitlines() if line.startswith("{") and line.endswith("}")]


def each_controller_acts_as_its_own_service_account():
    a_deployment_becomes_available("first")
    account = "system:serviceaccount:kube-system:"

    def creators():
        events = [e for e in audit_events() if e["verb"] == "create" and e["objectRef"].get("namespace") == "default"]
        return {(e["objectRef"].get("subresource", e["objectRef"]["resource"]), e["user"]["username"]) for e in events}

    expected = {
        ("replicasets", account + "deployment-controller"),
        ("pods", account + "replicaset-controller"),
        ("binding", "system:kube-scheduler"),
        ("serviceaccounts", account + "service-account-controller"),
    }
    eventually("the audit log names them", lambda: expected <= creators())
    privileged = {e["user"]["username"] for e in audit_events() if "system:masters" in e["user"]["groups"]}
    equal(privileged, {"kubernetes-admin"})
    cluster.kubectl("get", "serviceaccount", "-n", "kube-system", "replicaset-controller")


def a_crash_that_follows_leadership_costs_no_member():
    with clients_write_without_an_error():
        cluster.kubectl("run", "poison", "--image=nginx")
        report = f'the scheduler process was killed by signal 6 (Aborted) during "{CRASH}"'
        eventually("the pod is quarantined", lambda: f'skipping "{CRASH}"' in all_logs(), 90)
        crashed = next(m for m in members if report in log_of(m))
        contains(log_of(crashed), " scheduler::")
        contains(log_of(crashed), f"crash: activity: {CRASH}\n")
        a_deployment_becomes_available("after-crash")
        equal(cluster.kubectl("get", "pod", "poison", "-o=jsonpath={.spec.nodeName}"), "", "the skipped pod's node")
        contains(cluster.kubectl("get", "events", "-n=kube-system", "--field-selector=reason=Quarantined"), CRASH)

        def backs_off():
            cluster.coxctl("del", f"/coxswain/quarantine/scheduler/{CRASH}")
            return report + "; restarting it in 2 s" in all_logs()

        eventually("without the quarantine, the back-off grows", backs_off, 90, 1)
        cluster.kubectl("delete", "pod", "poison")
    metrics = request(connect(crashed["api"]), "GET", "/metrics")[1]
    equal(bool(re.search(r'^coxswain_role_restarts_total\{role="scheduler"\} [1-9]', metrics, re.M)), True)


def a_hung_controller_is_killed_and_named():
    with clients_write_without_an_error():
        cluster.kubectl("create", "deployment", "stuck", "--image=nginx")
        report = f'the controllers process hung for 10 s and was killed during "{HANG}"'
        eventually("the supervisor notices", lambda: report in all_logs(), 60)
        cluster.kubectl("delete", "deployment", "stuck")
        a_deployment_becomes_available("after-hang")


def the_roles_port_requires_the_secret():
    sockets = run("ss", "-Hltnp").splitlines()
    ports = {line.split()[3] for line in sockets if f"pid={members[0]['pid']}," in line}
    (private,) = {port for port in ports if port not in pathlib.Path(cluster.dir, "m1/config.yaml").read_text()}
    contains(private, "127.0.0.1:")
    for token in ("", "0" * 64, "0" * 64 + "replicaset-controller"):
        connection = http.client.HTTPConnection(private, timeout=10)
        connection.request("GET", "/api/v1/secrets", headers={"Authorization": "Bearer " + token})
        equal(connection.getresponse().status, 401)


def completes_handshake(address, certificate):
    """By TLS 1.2, where the client learns of a rejected certificate during the handshake."""
    flags = ["-tls1_2", "-connect", address, "-cert", pki / f"{certificate}.crt", "-key", pki / f"{certificate}.key"]
    return run("openssl", "s_client", *flags, stdin="", check=False)[0] == 0


def the_kubelet_client_certificate_opens_nothing_else():
    equal(request(connect(members[0]["client"], "admin"), "POST", "/v3/kv/range", {"key": "eA=="})[0], 200)
    for port in ("client", "peer"):
        url = re.search(rf"listen-{port}: (.*)", pathlib.Path(cluster.dir, "m1/config.yaml").read_text())[1]
        equal((completes_handshake(url, "m2"), completes_handshake(url, "kubelet-client")), (True, False), port)
    api = connect(members[0]["api"], "kubelet-client")
    equal(request(api, "GET", "/api/v1/secrets")[0], 403)
    contains(
        cluster.kubectl(
            "auth", "can-i", "get", "nodes", "--subresource=proxy", "-A", "--as=kube-apiserver-kubelet-client"
        ),
        "yes",
    )
    contains(cluster.kubectl("logs", "deployment/first"), "first")


def role_processes_end_with_their_server():
    def running(pid):
        with contextlib.suppress(OSError):
            return pathlib.Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[0] != "Z"
        return False

    def children():
        return run("pgrep", "-P", members[2]["pid"]).split()

    roles = eventually("both roles run", lambda: len(found := children()) == 2 and found, 60)
    os.kill(members[2]["pid"], signal.SIGKILL)
    eventually("they have ended", lambda: not any(map(running, roles)))


def separate_controllers_use_service_account_tokens():
    """With the credentials that kubeadm gives kube-controller-manager."""
    cluster.cluster("stop-member", "m1"), cluster.cluster("stop-member", "m2")
    root, store, api = pathlib.Path(scratch()), stores.Store("separate").start(), f"127.0.0.1:{free_port()}"
    store.ready()
    run(
        "openssl",
        "req",
        "-x509",
        "-newkey",
        "ec",
        "-pkeyopt",
        "ec_paramgen_curve:P-256",
        "-nodes",
        "-days",
        "1",
        "-subj",
        "/CN=system:kube-controller-manager",
        "-CA",
        pki / "ca.crt",
        "-CAkey",
        pki / "ca.key",
        "-keyout",
        root / "manager.key",
        "-out",
        root / "manager.crt",
    )
    stores.spawn(
        [
            COXSWAIN,
            "apiserver",
            "--store",
            "http://" + store.client,
            "--listen-api",
            api,
            "--ca-file",
            pki / "ca.crt",
            "--cert-file",
            pki / "m1.crt",
            "--key-file",
            pki / "m1.key",
            "--service-account-issuer",
            "https://test",
            "--service-account-signing-key-file",
            pki / "sa.key",
            "--audit-policy-file",
            policy,
            "--audit-log-path",
            root / "audit.log",
        ],
        "separate.log",
    )
    flags = [
        "--server",
        "https://" + api,
        "--certificate-authority",
        pki / "ca.crt",
        "--client-certificate",
        pki / "admin.crt",
        "--client-key",
        pki / "admin.key",
    ]
    eventually("the API server is ready", lambda: kubectl(*flags, "get", "--raw", "/readyz"))
    stores.spawn(
        [
            COXSWAIN,
            "controllers",
            "--server",
            "https://" + api,
            "--ca-file",
            pki / "ca.crt",
            "--cert-file",
            root / "manager.crt",
            "--key-file",
            root / "manager.key",
            "--use-service-account-credentials",
        ],
        "separate.log",
    )
    kubectl(*flags, "create", "deployment", "web", "--image=nginx")
    eventually("it has a pod", lambda: "web" in kubectl(*flags, "get", "pods", "-o", "name"))
    eventually(
        "the audit log names the account",
        lambda: '"system:serviceaccount:kube-system:replicaset-controller"' in (root / "audit.log").read_text(),
    )


def what_the_roles_hold_counts_against_the_memory_budget():
    """Each pod is within the size limits, but decodes to 20 times what the server stores."""
    small = Cluster("--members=1", "--set=memory-limit: 256Mi")
    terms = {"requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": [{}] * 5000}}
    spec = {"containers": [{"name": "c", "image": "i", "args": ["a" * 12000]}], "affinity": {"nodeAffinity": terms}}
    small.kubectl("create", "deployment", "wide", "--image=i", "--replicas=0")
    small.kubectl("patch", "deployment/wide", "--type=merge", "-p", json.dumps({"spec": {"template": {"spec": spec}}}))
    small.kubectl("scale", "deployment/wide", "--replicas=5000")

    def is_full():
        return "coxswain_memory_stored_pressure 1" in small.kubectl("get", "--raw", "/metrics").splitlines()

    eventually("the budget is used up", is_full, 120, 0.5)
    children = re.findall(r"process \(pid (\d+)\)", pathlib.Path(small.dir, "m1/log").read_text())
    status = "".join(pathlib.Path(f"/proc/{pid}/status").read_text() for pid in children)
    used_mib = sum(map(int, re.findall(r"RssAnon:\s+(\d+)", status))) >> 10
    # The ReplicaSet may have two bursts of 500 pods under way. All 5,000 would take 7 GiB.
    equal(85 < used_mib < 1500, True, f"{used_mib} MiB in the child processes")
    small.kubectl("delete", "deployment/wide")
    eventually("the memory is free again", lambda: not is_full(), 120, 0.5)
    small.close()


main(
    [
        each_controller_acts_as_its_own_service_account,
        the_roles_port_requires_the_secret,
        the_kubelet_client_certificate_opens_nothing_else,
        a_crash_that_follows_leadership_costs_no_member,
        a_hung_controller_is_killed_and_named,
        role_processes_end_with_their_server,
        separate_controllers_use_service_account_tokens,
        what_the_roles_hold_counts_against_the_memory_budget,
    ]
)
