#!/usr/bin/env python3
"""A separate HAProxy: the PROXY protocol, and coxctl haproxy-sync. With --long, also rollouts and a recovery."""

import atexit
import json
import re
import subprocess
import sys

from harness import HAPROXY_USER, contains, equal, eventually, free_port, main, run
from harness.loopback import API_PORT, ROOT, LoopbackHost, replaced, start

a, b = LoopbackHost("a", 11), LoopbackHost("b", 12)
PORT, ENDPOINT = free_port(), f"127.0.0.10:{free_port()}"
BALANCER, CLIENT = "127.0.0.10", "127.0.0.77"
FILE, KUBECONFIG, SPEC = ROOT / "haproxy.cfg", ROOT / "balancer.kubeconfig", ROOT / "spec.yaml"
SYNC = ("haproxy-sync", FILE, "--kubeconfig", KUBECONFIG)
AUDIT = f"""audit-log-path: {ROOT}/audit.log
audit-policy-file: $FILES/p
$FILES/p: "{{apiVersion: audit.k8s.io/v1, kind: Policy, rules: [{{level: Metadata, nonResourceURLs: [/version]}}]}}"
"""
PROXY = f"proxy-protocol-port: {PORT}\nproxy-protocol-sources: [127.0.0.10/31]\n"
haproxy: list[subprocess.Popen[bytes]] = []


def source_at(address: str, *flags: str, client: str = CLIENT) -> str:
    """The address under which the audit log has a request."""
    target = f"/version?{free_port()}"
    curl = ("curl", "-sf", "--cacert", a.dir / "ca.crt", "--interface", client, *flags)
    if run(*curl, f"https://{address}{target}", check=False)[0] != 0:
        return "rejected"
    events = eventually("logged", lambda: [e for e in (ROOT / "audit.log").read_text().split("\n") if target in e])
    return json.loads(events[0])["sourceIPs"][-1]


def restart_haproxy() -> None:
    for old in haproxy:
        old.kill()
        old.wait()
    haproxy.append(subprocess.Popen(["/usr/sbin/haproxy", "-q", "-db", "-f", FILE]))
    atexit.register(haproxy[-1].kill)


def source_becomes(address: str) -> None:
    eventually(address, lambda: equal(source_at(ENDPOINT), address) is None, pause=0.2)


def sync() -> list[str]:
    contains(a.coxctl(*SYNC, "--reload=echo reloaded"), "reloaded")
    restart_haproxy()
    return re.findall(r"^ +server (\w) ", FILE.read_text(), re.M)


def the_audit_log_names_the_client() -> None:
    SPEC.write_text(AUDIT + PROXY)
    start([a], "--api-address", ENDPOINT, "--config", SPEC)
    config = a.coxctl("haproxy-config", "--bind", ENDPOINT, *HAPROXY_USER).split("# Health check")[0]
    config = config.replace("defaults\n", f"defaults\n    source {BALANCER}\n")
    for text, source in (
        (config.replace(f"{PORT} send-proxy-v2", str(API_PORT)), BALANCER),  # as earlier releases wrote it
        (config.replace(f"source {BALANCER}", "source 127.0.0.9"), "127.0.0.9"),  # it falls back
        (config.replace("send-proxy-v2", "send-proxy"), CLIENT),
        (config, CLIENT),
    ):
        FILE.write_text(text)
        restart_haproxy()
        source_becomes(source)


def only_a_balancer_may_send_the_header_and_it_must() -> None:
    equal(source_at(f"{a.address}:{PORT}", "--haproxy-protocol", client=BALANCER), BALANCER)
    equal(source_at(f"{a.address}:{PORT}", client=BALANCER), "rejected")
    for address in f"{a.address}:{PORT}", f"{a.address}:{API_PORT}", ENDPOINT:
        equal(source_at(address, "--haproxy-protocol"), "rejected", address)
    contains((a.state / "log").read_text(), "is not in --proxy-protocol-sources")
    for lines, reason in (
        ("proxy-protocol-port: 1", "requires --proxy-protocol-sources"),
        ("proxy-protocol-sources: ::1", "requires --proxy-protocol-port"),
        ("proxy-protocol-port: " + a.flag("listen-peer").split(":")[-1].strip('"'), "is already used by"),
        ("proxy-protocol-sources: lb1", "lb1 is not an IP address"),
    ):
        with replaced(SPEC, a.version_comment() + lines):
            a.fails("config", "apply", SPEC, reason=reason)


def health_checks_are_the_last_row_of_top() -> None:
    top = ("top", "-o", "json", "--kubeconfig", a.dir / "admin.kubeconfig")
    eventually("their row", lambda: json.loads(a.coxctl(*top))["users"][-1]["name"] == "system:health-checks")


def the_file_follows_the_membership() -> None:
    KUBECONFIG.write_text(a.coxctl("kubeconfig", "create", "--user=lb"))
    a.fails(*SYNC, "--reload=false", reason="coxswain:load-balancers")
    KUBECONFIG.write_text(a.coxctl("kubeconfig", "create", "--user=lb", "--group=coxswain:load-balancers"))
    equal(a.coxctl(*SYNC, "--reload=false", errors=True), "")
    before = FILE.read_text()
    b.join(a)
    contains(a.coxctl(*SYNC, "--reload=false", "--dry-run", errors=True), b.address)
    equal(FILE.read_text(), before)
    a.fails(*SYNC, "--reload=false", reason="--reload")
    FILE.write_text(re.sub(r" server a .*", r"\g<0> weight 2", before))
    equal(sync(), ["a", "b"] * 2)
    equal(FILE.read_text().count(" weight 2"), 2, "the edits of the server that stays")
    source_becomes(CLIENT)


def the_protocol_is_rolled_out_and_back() -> None:
    for spec, source in (AUDIT, BALANCER), (AUDIT + PROXY, CLIENT):
        SPEC.write_text(a.version_comment() + spec)
        a.coxctl("config", "apply", SPEC)
        source_becomes(BALANCER)
        sync()
        source_becomes(source)


def the_file_follows_a_recovery() -> None:
    b.coxctl("stop")
    a.fails(*SYNC, "--reload=false", reason="none of its servers")
    a.coxctl("recover")
    equal(sync(), ["a"] * 2)
    a.is_healthy()
    source_becomes(CLIENT)


main(
    [
        the_audit_log_names_the_client,
        only_a_balancer_may_send_the_header_and_it_must,
        health_checks_are_the_last_row_of_top,
        the_file_follows_the_membership,
        *([the_protocol_is_rolled_out_and_back, the_file_follows_a_recovery] if "--long" in sys.argv else []),
    ]
)
