"""Upstream's flags: the table, its translation, and servers that start from installers' command lines."""

import base64
import contextlib
import json
import os
import pathlib
import re
import ssl

import installers
from harness import COXSWAIN, Failure, contains, equal, eventually, free_port, kubectl, main, run, stores
from tools import generate_reference

COMMANDS = {"kube-apiserver": "apiserver", "kube-controller-manager": "controllers", "kube-scheduler": "scheduler"}
NEW_KEY = ["openssl", "req", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes"]
LOOPBACK = ["-addext", "subjectAltName=IP:127.0.0.1"]
PLACES = {name: free_port() for name in ("api_port", "controllers_port", "scheduler_port")}
PLACES["etcd"] = f"127.0.0.1:{free_port()}"
STORE = ["--ca-file=etcd-ca.crt", "--cert-file=etcd.crt", "--key-file=etcd.key", "--unsafe-no-fsync"]
STORE += ["--listen-client", PLACES["etcd"], "--listen-peer", f"127.0.0.1:{free_port()}"]


def write_files():
    os.chdir(stores.root)
    for ca, name, subject in (
        ("ca", "admin", "/O=system:masters/CN=admin"),
        ("server-ca", "server", "/CN=kube-apiserver"),
        ("etcd-ca", "etcd", "/CN=etcd"),
        ("proxy-ca", "proxy", "/CN=front-proxy-client"),
    ):
        run(*NEW_KEY, "-x509", "-subj", "/CN=" + ca, "-keyout", ca + ".key", "-out", ca + ".crt")
        issuer = ["-CA", ca + ".crt", "-CAkey", ca + ".key", "-addext", "basicConstraints=CA:FALSE"]
        run(*NEW_KEY, *issuer, *LOOPBACK, "-subj", subject, "-keyout", name + ".key", "-out", name + ".crt")
    run("openssl", "genrsa", "-out", "sa.key", "2048")
    for name, text in installers.FILES.items():
        pathlib.Path(name).write_text(text)
    pathlib.Path("admin.conf").write_text(f"""
clusters:
- {{name: c, cluster: {{server: "https://127.0.0.1:{PLACES["api_port"]}", certificate-authority: server-ca.crt}}}}
users: [{{name: u, user: {{client-certificate: admin.crt, client-key: admin.key}}}}]
contexts: [{{name: c, context: {{cluster: c, user: u}}}}]
current-context: c
""")


def admin(*args, **kw):
    return kubectl(*args, config="admin.conf", **kw)


def get(*args):
    return json.loads(admin("get", *args, "-o", "json"))


def create(version, kind, name, spec):
    body = {"apiVersion": version, "kind": kind, "metadata": {"name": name}, "spec": spec}
    admin("create", "--validate=false", "-f", "-", stdin=json.dumps(body))


def translate(text):
    return run(COXSWAIN, "translate-flags", *text.split())


def rejected(command, text):
    code, output = run(COXSWAIN, *command.split(), check=False)
    equal(code > 0, True, command)
    contains(output, text)


@contextlib.contextmanager
def running(name, *commands):
    """Yields the log, once the API server, the controllers and the scheduler have each done some work."""
    processes = [stores.spawn([COXSWAIN, *command], name + ".log") for command in commands]
    log = pathlib.Path(name + ".log")
    try:
        eventually("a start", lambda: any(p.poll() for p in processes) or get("serviceaccount", "default"), 90, 0.3)
        create("v1", "Pod", "p", {"containers": [{"name": "c", "image": "i"}]})
        eventually("the scheduler reports", lambda: get("pod", "p")["status"]["conditions"], 60, 0.3)
        yield log
    except Failure as error:
        raise Failure(f"{error}\n{log.read_text()[-2000:]}") from None
    finally:
        for process in reversed(processes):
            process.terminate()
            process.wait(60)


def server(name, lines, *more):
    text = " -- ".join(f"{program} {line.format(**PLACES)}" for program, line in zip(COMMANDS, lines, strict=True))
    pathlib.Path(name + ".yaml").write_text(translate(text))
    return running(name, ["server", "--config", name + ".yaml", "--data-dir", name, *STORE, *more])


def the_table_matches_the_commands():
    commands = generate_reference.read_commands(pathlib.Path(COXSWAIN))
    defined = {
        name.split()[-1]: {"help", *re.findall(r"--([\w-]+)", " ".join(flag.names for flag in command.flags))}
        for name, command in commands.items()
    }
    for flag in generate_reference.read_upstream_flags():
        alone = defined[(COMMANDS | {"etcd": "store"})[flag.component]]
        if flag.name in ("initial-cluster-state", "config-file", "peer-auto-tls"):  # only under the name etcd
            matches = flag.name not in alone
        elif flag.name == "force-new-cluster":  # a control-plane node has coxctl recover
            matches = flag.name in alone - defined["server"]
        elif flag.name == "etcd-prefix":  # it is fixed only with the embedded datastore
            matches = flag.name in alone
        elif flag.support == "same" or (flag.name, flag.support) == ("feature-gates", "checked"):
            matches = flag.name in alone & defined["server"]
        elif flag.support == "renamed":
            matches = flag.argument in alone | defined["server"]
        elif flag.support == "separate":
            matches = (flag.argument or flag.name) in alone
        else:
            matches = flag.name not in alone and bool(flag.note)
        equal(matches, True, str(flag))


def values_that_the_table_excludes_do_not_start_a_server():
    for flag in generate_reference.read_upstream_flags():
        for value in flag.argument.split() if flag.support == "same" else ():
            rejected(f"translate-flags {flag.component} --{flag.name}={value}", value + " is not supported")
            listen = "--listen-api=127.0.0.1:{api_port} --scheduler-secure-port=0".format(**PLACES)
            rejected(f"server {' '.join(STORE)} --data-dir=none {listen} --{flag.name}={value}", value)


def values_are_translated_as_upstream_parses_them():
    config = translate("""/bin/kube-apiserver --authorization-mode Node --authorization-mode=RBAC -v2 --bind-address=::1
        --anonymous-auth --anonymous_auth=F --service-account-issuer=a --service-account-issuer=b --admission-control=
        --feature-gates=DRAExtendedResource=true,kube:GenericWorkload=false,NodeSwap=false,EnvFiles=0
        --runtime-config=batch/v1,api/beta=false -- kube-controller-manager --node-monitor-grace-period=1m30s
        --feature-gates=HPAScaleToZero=false,EnvFiles=false""")
    for line in (
        'feature-gates: ["EnvFiles=false", "HPAScaleToZero=false"]',
        'authorization-mode: "Node,RBAC"',
        'anonymous-auth: "false"',
        'listen-api: "[::1]:6443"',
        'service-account-issuer: ["a", "b"]',
        'node-grace-seconds: "90"',
        'allow-privileged: "false"',
        'enable-bootstrap-token-auth: "false"',
        'controllers: "*"',
    ):
        contains(config.splitlines(), line)
    lease = "--leader-elect-lease-duration"
    contains(translate(f"kube-scheduler {lease}=2m -- kube-controller-manager {lease}=30s"), 'lease-seconds: "120"')
    text = "x\ninsecure: true"
    config = run(COXSWAIN, "translate-flags", "kube-scheduler", "--config", text, "--vmodule", text)
    equal(len(config.splitlines()), 2)


def what_is_missing_is_never_ignored():
    for flag in (
        "cors-allowed-origins=a",
        "audit-log-mode=blocking-strict",
        "etcd-prefix=/other",
        "etcd-prefix=",
        "etcd-servers-overrides=/secrets#e",
        "feature-gates=GenericWorkload=true",
        "feature-gates=UserNamespacesSupport=false",
        "feature-gates=NoSuchGate=true",
        "runtime-config=api/all=true",
        "runtime-config=batch/v1=false",
        "profiling=perhaps",
    ):
        rejected(f"translate-flags kube-apiserver --{flag}", flag)
        rejected(f"server --{flag}", flag)
        pathlib.Path("bad.yaml").write_text('{}: "{}"'.format(*flag.split("=", 1)))
        rejected("server --config bad.yaml", f"bad.yaml:1: --{flag}")
    for command, text in (
        ("translate-flags kube-scheduler --port=0", "--port=0"),
        ("translate-flags kube-scheduler --bind-address=a -- kube-controller-manager --bind-address=b", "one value"),
        ("server --v --anonymous-auth=false", "--v: a value is required"),
        ("server --etcd-servers=e", "built-in datastore"),
        ("server --secure-port=1", "--listen-api"),
        ("server --node-monitor-grace-period=1500ms", "whole seconds"),
        ("server --cluster-signing-cert-file=a --cluster-signing-kubelet-client-cert-file=b", "excludes"),
        ("controllers --kubeconfig=admin.conf --controllers=*,-nothing", "-nothing"),
        ("controllers --kubeconfig=missing.conf", "missing.conf"),
    ):
        rejected(command, text)


def kubeadm_command_lines_start_the_separate_components():
    lines = zip(COMMANDS.values(), installers.KUBEADM, strict=True)
    commands = [[command, *line.format(**PLACES).split()] for command, line in lines]
    with running("separate", ["store", "--data-dir=separate", *STORE], *commands) as log:
        contains(log.read_text(), "--cluster-name has no effect")
        for port in ("controllers_port", "scheduler_port"):
            equal(run("curl", "-sk", f"https://127.0.0.1:{PLACES[port]}/healthz"), "ok")
            equal(run("curl", "-skf", f"https://127.0.0.1:{PLACES[port]}/metrics", check=False)[0], 22)


def kubeadm_with_few_controllers():
    flags = ("--controllers=-ttl,serviceaccount,ttl-controller", "--cluster-token", "-very-unlike-klog")
    with server("kubeadm", installers.KUBEADM, *flags) as log:
        # Also the one that creates the controllers' accounts, and three whose parts are all disabled.
        eventually("the controllers start", lambda: "all 5 controllers started" in log.read_text())


def kubespray_with_a_short_startup_grace_period():
    with server("kubespray", installers.KUBESPRAY, "--node-startup-grace-period=1ms", "--node-monitor-grace-period=2s"):
        create("v1", "Node", "silent", {})
        eventually("it counts as lost", lambda: "NodeStatusNeverUpdated" in str(get("node", "silent")))
        silent = get("node", "silent")
        equal(silent["status"]["conditions"][0]["lastHeartbeatTime"], silent["metadata"]["creationTimestamp"])


def talos_with_its_tls_versions():
    with server("talos", installers.TALOS):
        for port, code in (("api_port", 0), ("controllers_port", 35), ("scheduler_port", 35)):
            equal(run("curl", "-sk", "--tls-max", "1.2", f"https://127.0.0.1:{PLACES[port]}/", check=False)[0], code)


def kops_with_a_low_pod_gc_threshold():
    with server("kops", installers.KOPS, "--terminated-pod-gc-threshold=1"):
        create("v1", "Pod", "q", {"containers": [{"name": "c", "image": "i"}]})
        for name in "pq":
            admin("patch", "pod", name, "--subresource=status", "-p", '{"status": {"phase": "Failed"}}')
        eventually("the newest is left", lambda: admin("get", "pods", "-o", "name").split() == ["pod/q"])


def issue(signer, usage, *names):
    request = run(*NEW_KEY, *names, "-subj", "/O=system:nodes/CN=system:node:n", "-keyout", "node.key")
    spec = {"signerName": "kubernetes.io/" + signer, "usages": ["digital signature", usage]}
    spec["request"] = base64.b64encode(request.encode()).decode()
    create("certificates.k8s.io/v1", "CertificateSigningRequest", signer, spec)
    admin("certificate", "approve", signer)
    eventually("a certificate", lambda: get("csr", signer)["status"]["certificate"])
    status = get("csr", signer)["status"]
    equal([condition["reason"] for condition in status["conditions"]], ["KubectlApprove"])
    return base64.b64decode(status["certificate"]).decode()


def k3s_with_a_ca_per_signer():
    api, controllers, scheduler = installers.K3S
    with server("k3s", (api, controllers + " --controllers=-csrapproving --cluster-signing-duration=2h", scheduler)):
        client = issue("kube-apiserver-client-kubelet", "client auth")
        run("openssl", "verify", "-CAfile", "ca.crt", stdin=client)
        run("openssl", "verify", "-CAfile", "server-ca.crt", stdin=issue("kubelet-serving", "server auth", *LOOPBACK))
        equal([run("openssl", "x509", "-checkend", s, stdin=client, check=False)[0] for s in (3600, 7300)], [0, 1])


def a_long_certificate_is_valid_for_exactly_its_duration():
    api, controllers, scheduler = installers.K3S
    with server("long", (api, controllers + " --controllers=-csrapproving --cluster-signing-duration=8h", scheduler)):
        dates = run("openssl", "x509", "-noout", "-dates", stdin=issue("kube-apiserver-client-kubelet", "client auth"))
        start, end = (ssl.cert_time_to_seconds(line.split("=")[1]) for line in dates.splitlines())
        equal(round((end - start) / 60), 8 * 60)


write_files()
main(
    [
        the_table_matches_the_commands,
        values_that_the_table_excludes_do_not_start_a_server,
        values_are_translated_as_upstream_parses_them,
        what_is_missing_is_never_ignored,
        kubeadm_command_lines_start_the_separate_components,
        kubeadm_with_few_controllers,
        kubespray_with_a_short_startup_grace_period,
        talos_with_its_tls_versions,
        kops_with_a_low_pod_gc_threshold,
        k3s_with_a_ca_per_signer,
        a_long_certificate_is_valid_for_exactly_its_duration,
    ]
)
