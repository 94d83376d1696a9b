#!/usr/bin/env python3
"""One control-plane host: bad input cannot lock the administrator out or reach other programs' files, a restore never
reuses revisions, and files are read as their authors meant them."""

import atexit
import json
import os
import pathlib
import re
import shutil
import signal
import subprocess
import threading

from harness import (
    COXCTL,
    COXSWAIN,
    HAPROXY_USER,
    Skip,
    contains,
    equal,
    eventually,
    free_port,
    kubectl,
    main,
    run,
    scratch,
)

root = pathlib.Path(scratch())
host = root / "a b;c"
api, store, peer, balancer = (free_port() for _ in range(4))
WHERE = [
    "--name",
    "m1",
    "--address",
    "127.0.0.1",
    "--control-plane-nodes",
    1,
    "--api-port",
    api,
    "--client-port",
    store,
    "--peer-port",
    peer,
]


def coxctl(*args, **how):
    return run(COXCTL, *args, env={"COXSWAIN_HOST_DIR": str(host)}, timeout=90, **how)


def rejected(expected, *args):
    code, out = coxctl(*args, check=False)
    equal(code, 1, out)
    contains(out, expected)


def admin(*args):
    return kubectl(*args, config=str(host / "admin.kubeconfig"))


def curl(path, *flags):
    return run("curl", "-s", "--cacert", host / "ca.crt", *flags, f"https://127.0.0.1:{api}{path}")


def init_rejects_bad_names_and_quotes_its_output():
    atexit.register(coxctl, "stop", check=False)
    rejected("--api-address", "init", *WHERE, "--api-address", "api.example\u00a0")
    rejected("--set cannot change listen-api", "init", *WHERE, "--set", "listen-api: 127.0.0.1:1")
    rejected(
        'unknown key "anonymous_auth"; did you mean anonymous-auth?', "init", *WHERE, "--set", "anonymous_auth: no"
    )
    (root / "audit.yaml").write_text("apiVersion: audit.k8s.io/v1\nkind: Policy\nrules: [{level: Metadata}]\n")
    settings = [
        "anonymous-auth: false",
        "shutdown-delay-duration: 0s",
        f"audit-policy-file: {root}/audit.yaml",
        f"audit-log-path: {root}/audit.log",
    ]
    # A relative directory, and a URL as the API's name.
    out = run(
        COXCTL,
        "init",
        "--dir",
        host.name,
        *WHERE,
        "--api-address",
        f"https://localhost:{api}",
        *(word for setting in settings for word in ("--set", setting)),
        cwd=root,
    )
    equal(out, f"export KUBECONFIG='{host}/admin.kubeconfig'\n")
    contains((host / "admin.kubeconfig").read_text(), f"server: https://localhost:{api}\n")
    coxctl("restart")
    contains(admin("get", "namespaces"), "default")
    equal(len(run("pgrep", "-P", (host / "state/pid").read_text().strip()).split()), 2, "role processes")


def a_bad_edit_stops_no_member_and_an_earlier_releases_file_still_starts():
    config, pid = host / "config.yaml", (host / "state/pid").read_text()
    config.write_text(config.read_text() + "snapshot-schedule: 1h\n")
    rejected('the key "snapshot-schedule" is repeated', "restart")
    equal((host / "state/pid").read_text(), pid)
    (host / "kubelet-client.pem").unlink()  # as in a directory of an earlier release
    contains(coxctl("restart", errors=True), 'commented out "snapshot-schedule: 1h"')
    contains(coxctl("certs", "status"), "kube-apiserver-kubelet-client")


def names_are_validated_and_can_be_removed():
    def names():
        return run("openssl", "x509", "-in", host / "master.pem", "-noout", "-ext", "subjectAltName")

    rejected(r'"api.example\xc2\xa0" is not', "certs", "renew", "--add-name", "api.example\u00a0")

    def address() -> str:
        return re.findall("server: https://(.*)", (host / "admin.kubeconfig").read_text())[0]

    live, dead = f"localhost:{api}", f"127.0.0.77:{free_port()}"
    coxctl("certs", "renew", "--add-name", "api.example")
    equal((address(), "api.example" in names()), (live, True))
    # Neither the next name nor a new one becomes the address, because no API server responds there.
    coxctl("certs", "renew", "--remove-name", "https://" + live)
    own = address()
    equal((own.endswith(f":{api}"), own != live, "api.example" in names()), (True, True, True), own)
    coxctl("certs", "renew", "--add-name", dead)
    equal((address(), "127.0.0.77" in names()), (own, True))
    coxctl("certs", "renew", "--add-name", live, "--remove-name", f"api.example,{dead}")
    equal(address(), live)
    equal("api.example" in names(), False)
    rejected("no such member", "token", "create", "--replace", "a; echo injected")
    rejected("--bind", "haproxy-config", "--bind", "127.0.0.1:1\n# injected")
    rejected("--balancers", "haproxy-config", "--balancers", "lb 1=127.0.0.1")
    rejected("--interface", "keepalived-config", "--address", "10.0.0.9/24", "--interface", "lo\n# injected")
    contains(coxctl("keepalived-config", "--address", "10.0.0.9/24", "--router-id", 7), "virtual_router_id 7\n")


def the_load_balancer_needs_no_anonymous_access():
    contains(curl("/readyz"), "Unauthorized")
    contains(curl("/api/v1/namespaces?balancer"), "Unauthorized")
    config = root / "haproxy.cfg"
    text = coxctl("haproxy-config", "--bind", f"127.0.0.1:{balancer}", "--patience", "6s", *HAPROXY_USER)
    config.write_text(text)
    equal(coxctl("haproxy-config", "--from", config, *HAPROXY_USER), text)
    config.write_text(text.replace("127.0.0.1:6444", f"127.0.0.1:{free_port()}"))
    with subprocess.Popen(["/usr/sbin/haproxy", "-db", "-f", config], stderr=subprocess.DEVNULL) as haproxy:
        try:
            eventually("it passes requests on", lambda: admin("--server", f"https://127.0.0.1:{balancer}", "get", "ns"))
            equal(curl("/readyz?balancer"), "ok")
        finally:
            haproxy.kill()


def a_join_request_is_audited_and_cannot_forge_log_lines():
    body = {"token": "00.00", "name": "x\nforged\n" + "y" * 60000, "addresses": [], "request": ""}
    curl("/coxswain/v1/join", "--data-binary", json.dumps(body))
    eventually("it is audited", lambda: '"/coxswain/v1/join"' in (root / "audit.log").read_text())
    lines = (host / "state/log").read_text().splitlines()
    equal([len(line) < 4096 for line in lines if "forged" in line and "rejected a join request" in line], [True])
    equal("forged" in lines, False)


def import_is_rejected_while_controllers_run():
    coxctl("snapshot", "save", root / "snapshot.db")
    rejected("controllers are running", "import", "--from-snapshot", root / "snapshot.db", "--force")


def doctor_does_not_take_a_paused_node_for_another_cluster():
    pid = int((host / "state/pid").read_text())
    # The first probe times out after a fifth of the time, and a later one gets a response.
    os.kill(pid, signal.SIGSTOP)
    resume = threading.Timer(1.5, os.kill, (pid, signal.SIGCONT))
    resume.start()
    output = coxctl("doctor", "--timeout=5s", check=False)[1]
    resume.join()
    equal("cut off" in output or "leave --force" in output, False, output)


def force_alone_does_not_delete_the_only_copy():
    contains(coxctl("leave", "--force", check=False)[1], "add --delete-cluster")
    coxctl("stop")
    contains(coxctl("leave", "--force", check=False)[1], "add --delete-cluster")
    coxctl("leave", "--force", "--delete-cluster", "--dry-run")
    coxctl("start")
    contains(admin("get", "namespaces"), "team")


def a_restore_never_reuses_revisions():
    def next_revision():
        return int(admin("create", "configmap", os.urandom(4).hex(), "-o", "jsonpath={.metadata.resourceVersion}"))

    key = (host / "cluster.key").read_text().strip()
    coxctl("recover", "--force", "--control-plane-nodes", 1)
    seen = max(next_revision() for _ in range(5))
    coxctl("leave", "--delete-cluster")
    shutil.rmtree(host)
    coxctl("restore", root / "snapshot.db", "--cluster-key", key, *WHERE)
    equal(next_revision() > seen, True)
    contains(admin("get", "--raw", f"/api/v1/configmaps?watch=1&timeoutSeconds=2&resourceVersion={seen}"), "too old")


def the_config_file_drops_nothing_silently():
    """The last line makes a file that was read completely fail on its value."""
    last = "etcd-compaction-interval: never"
    cases = {
        "anonymous-auth: true\nanonymous-auth: false\n": ':2: the key "anonymous-auth" is repeated',
        "name: a\n---\nanonymous-auth: false\n": "config.yaml:3: a second YAML document",
        "enable-admission-plugins:\n- name: X\n": ":1: enable-admission-plugins takes a list of plain values",
        "name: [a, b]\n": "config.yaml:1: name takes exactly one value",
        "name:\n": "config.yaml:1: name has no value",
        "listen-client: []\n": "config.yaml:1: --listen-client must not be empty",
        "name: a\n  b: c\n": "config.yaml:2: invalid YAML",
        f"# comment\rname: a\r{last}\r": "--etcd-compaction-interval",
        f"\ufeff---\r\nname: a\r\nname: a\r\n{last}\r\n---\r\n": "--etcd-compaction-interval",
        f"enable-admission-plugins: []\n{last}\n": "--etcd-compaction-interval",
        f"kubelet-preferred-address-types: InternalIP, Hostname\n{last}\n": "--etcd-compaction-interval",
    }
    for text, expected in cases.items():
        (root / "config.yaml").write_bytes(text.encode())
        code, out = run(
            COXSWAIN,
            "server",
            "--insecure",
            "--data-dir",
            root / "unused",
            "--config",
            root / "config.yaml",
            check=False,
        )
        equal(code > 0, True, f"exit status for {text!r}")
        contains(out, expected)


def restart_checks_the_contents_of_every_file():
    config, junk = host / "config.yaml", root / "junk"
    original = config.read_text()
    junk.write_text("not PEM")
    files = (
        ["root-ca-file"],
        ["kubelet-certificate-authority"],
        ["kubelet-client-certificate", "kubelet-client-key"],
        ["cluster-signing-cert-file", "cluster-signing-key-file"],
    )
    token = f"jwt,pub-key={junk},priv-key={junk},sign-method=RS256"
    cases = [
        {"auto-compaction-retention": "banana"},
        {"auth-token": token},
        *(dict.fromkeys(keys, junk) for keys in files),
    ]
    try:
        for settings in cases:
            kept = [line for line in original.splitlines() if line.split(":")[0] not in settings]
            config.write_text("\n".join(kept + [f"{key}: {value}" for key, value in settings.items()]))
            code, out = coxctl("restart", check=False)
            equal(code != 0, True, out)
            contains(out, next(iter(settings)))
            admin("get", "--raw", "/readyz")
    finally:
        config.write_text(original)


def coxctl_reads_kubeconfigs_as_kubectl_does():
    admin("create", "namespace", "team")
    admin("run", "-n", "team", "p", "--image=nginx")
    admin("create", "serviceaccount", "root")
    admin("create", "clusterrolebinding", "root", "--clusterrole=cluster-admin", "--serviceaccount=default:root")
    (root / "token").write_text(admin("create", "token", "root") + "\n")
    shutil.copy(host / "ca.crt", root)
    (root / "first").write_text(
        "current-context: c\ncontexts: [{name: c, context: {cluster: c, user: u, namespace: team}}]"
    )
    trusted, token = "certificate-authority: ca.crt", "tokenFile: token"
    cases = [
        (trusted, token + ", exec: null", "0/0 nodes are available"),
        ("insecure-skip-tls-verify: True", token, "0/0 nodes are available"),
        (trusted, token + ", as: ann", 'User "ann" cannot get resource "pods"'),
        (trusted, "exec: {command: login}", 'user "u": exec is not supported'),
        (trusted + ", insecure-skip-tls-verify: true", token, "insecure-skip-tls-verify and a CA are both set"),
    ]
    for cluster, user, expected in cases:
        (root / "second").write_text(
            f"current-context: other\nusers: [{{name: u, user: {{{user}}}}}]\n"
            f"clusters: [{{name: c, cluster: {{server: 'https://127.0.0.1:{api}', {cluster}}}}}]"
        )
        files = f"{root}/first:{root}/missing:{root}/second"
        contains(run(COXCTL, "explain-scheduling", "p", env={"KUBECONFIG": files}, check=False)[1], expected)


def the_unit_is_sandboxed_and_escapes_its_paths():
    if shutil.which("systemd-analyze") is None:
        raise Skip("no systemd-analyze")
    for name in ("bin", "my bin", "100%n"):
        (root / name).mkdir()
        (root / name / "coxswain").symlink_to(COXSWAIN)
        unit = root / name / "coxswain.service"
        unit.write_text(run(COXCTL, "__unit", root / name))
        equal(run("systemd-analyze", "verify", "--man=no", unit, errors=True), "")
    exposure = re.search(r"level for .*: ([\d.]+)", run("systemd-analyze", "security", "--offline=true", unit))[1]
    equal(float(exposure) <= 3.0, True, f"exposure {exposure}")


if os.path.isdir("/run/systemd/system"):
    print("1..0 # SKIP coxctl init would install a unit on this machine")
    raise SystemExit
main(
    [
        init_rejects_bad_names_and_quotes_its_output,
        a_bad_edit_stops_no_member_and_an_earlier_releases_file_still_starts,
        names_are_validated_and_can_be_removed,
        the_load_balancer_needs_no_anonymous_access,
        a_join_request_is_audited_and_cannot_forge_log_lines,
        restart_checks_the_contents_of_every_file,
        coxctl_reads_kubeconfigs_as_kubectl_does,
        import_is_rejected_while_controllers_run,
        doctor_does_not_take_a_paused_node_for_another_cluster,
        force_alone_does_not_delete_the_only_copy,
        a_restore_never_reuses_revisions,
        the_config_file_drops_nothing_silently,
        the_unit_is_sandboxed_and_escapes_its_paths,
    ]
)
