#!/usr/bin/env python3
"""Hosts whose clocks are seconds, minutes or years off must not harm certificates and revocations."""

import json
import re

from harness import contains, equal, eventually, kubectl, main, run
from harness.clocks import MINUTE, YEAR
from harness.host_lab import SHARED, LabHost, isolate, nodes, start, start_together

isolate(own_clocks=True)
m1, m2, m3 = nodes
OUTVOTED = "this host's clock differs from the other nodes'"
CERTIFICATES = "ca.crt", "users-ca.crt", "master.pem", "kubelet-client.pem", "admin.kubeconfig"
# A host with a wrong clock rejects every certificate, but not a token.
SPEC = "token-auth-file: $FILES/t\n$FILES/t: secret,root,1,system:masters\n"


def certificates(*hosts: LabHost) -> dict[tuple[str, str], str]:
    return {(host.name, name): host.read(name) for host in hosts for name in CERTIFICATES}


def issue(host: LabHost, user: str) -> None:
    (SHARED / user).write_text(host.coxctl("kubeconfig", "create", "--user", user))


def accepts(host: LabHost, user: str) -> bool:
    request = "-s", f"https://{host.address}:6443", "get", "--raw=/api"
    code, output = kubectl(*request, config=str(SHARED / user), check=False)
    equal(code == 0 or "logged in" in output, True, output)
    return bool(code == 0)


def revocations() -> list[dict[str, str]]:
    return list(json.loads(m1.coxctl("revoke", "list", "-o", "json"))["revocations"])


def has_clock_condition(host: LabHost) -> bool:
    metrics = run("curl", "-fsk", "--oauth2-bearer", "secret", f"https://{host.address}:6443/metrics")
    return float(re.findall(r'(?m)^coxswain_standing_conditions\{.*type="clock".*\} (\S+)', metrics)[0]) > 0


def logged_reports(host: LabHost) -> int:
    return host.read("state/log").count(OUTVOTED)


def logs_its_clock(host: LabHost, after: int) -> None:
    eventually(f"{host.name} logs its clock", lambda: logged_reports(host) > after, 60, 0.5)


def rejects_changes(host: LabHost) -> None:
    before = revocations()
    for command in "revoke user bob", "revoke keys", "kubeconfig create --user bob", "certs renew --rotate-ca":
        host.fails(*command.split(), reason=OUTVOTED)
    equal(revocations(), before)


def recovers(host: LabHost) -> None:
    host.set_clock(0)
    eventually(f"{host.name} withdraws its condition", lambda: not has_clock_condition(host), 60, 0.5)
    eventually(f"{host.name} accepts a certificate from before", lambda: accepts(host, "bob"), 60, 0.5)


def a_dry_run_revokes_nothing() -> None:
    (SHARED / "spec.yaml").write_text(SPEC)
    start("--config", SHARED / "spec.yaml")
    issue(m1, "bob")
    contains(m1.coxctl("revoke", "user", "bob", "--dry-run"), 'add an entry for "bob"')
    equal(revocations(), [])
    equal(accepts(m1, "bob"), True)


def a_revocation_covers_the_certificate_of_a_host_that_is_slightly_ahead() -> None:
    m3.set_clock(30)
    issue(m3, "ann")
    equal(accepts(m2, "ann"), True)
    m1.coxctl("revoke", "user", "ann")
    equal([accepts(node, "ann") for node in nodes], [False] * 3)
    issue(m1, "ann")
    equal(accepts(m2, "ann"), True, "a new certificate")


def revocations_are_listed() -> None:
    m2.coxctl("revoke", "kubeconfig", SHARED / "ann")
    key, user = revocations()
    equal([(one["kind"], one["name"]) for one in (key, user)], [("kubeconfig", "ann"), ("user", "ann")])
    equal(
        [re.split(r"  +", line) for line in m3.coxctl("revoke", "list").splitlines()],
        [
            ["KIND", "NAME", "COVERS"],
            ["kubeconfig", '"ann"', "the public key " + key["publicKey"]],
            ["user", '"ann"', "certificates issued until " + user["issuedUntil"]],
        ],
    )


def a_host_that_is_minutes_behind_enforces_revocations_but_postpones_its_certificates() -> None:
    m3.set_clock(-2 * MINUTE)
    before = certificates(m3)
    rejects_changes(m3)
    issue(m1, "eve")
    m1.coxctl("certs", "renew", "--add-name", "api.example.com")
    eventually("m3 reports its clock", lambda: has_clock_condition(m3), 60, 0.5)
    m1.coxctl("revoke", "kubeconfig", SHARED / "eve")
    equal(accepts(m3, "eve"), False)
    m1.fails("revoke", "keys", reason="another node's clock differs")
    m1.names(clock="The clock of m3", condition=OUTVOTED)
    equal(certificates(m3), before)
    recovers(m3)
    contains(run("openssl", "x509", "-noout", "-text", stdin=m3.read("master.pem")), "DNS:api.example.com")


def a_host_that_is_years_off_changes_nothing_even_if_it_is_cut_off_or_restarted() -> None:
    before = certificates(*nodes)
    for offset in 20 * YEAR, -3 * YEAR:
        m3.set_clock(offset)
        eventually("m3 reports its clock", lambda: has_clock_condition(m3), 90, 0.5)
        keyring = (m1.dir / "keyring").read_bytes()
        rejects_changes(m3)
        equal([finding["check"] for finding in m3.diagnosis()["findings"]], ["clock"])
        m3.run("ip", "link", "set", "eth0", "down")
        logs_its_clock(m3, after=logged_reports(m3))
        m3.power_off()
        reports = logged_reports(m3)
        m3.boot()
        with m3.in_background("start") as starting:
            logs_its_clock(m3, after=reports)
            equal(accepts(m1, "bob"), True)
            m3.set_clock(0)
            starting.communicate()
        recovers(m3)
        equal((certificates(*nodes), (m1.dir / "keyring").read_bytes()), (before, keyring))


def a_host_that_takes_its_certificate_for_expired_misses_no_revocation() -> None:
    issue(m1, "dan")
    m3.set_clock(20 * YEAR)
    m1.coxctl("revoke", "user", "dan")
    eventually("m3 has tried to load it", lambda: "cannot reload the changed TLS" in m3.read("state/log"), 60, 0.5)
    recovers(m3)
    equal(accepts(m3, "dan"), False)


def restart_all(offset: int) -> None:
    for node in nodes:
        node.power_off()
        node.set_clock(offset)
    for code, output in start_together(nodes):
        equal(code, 0, output)


def a_cluster_starts_after_its_certificates_have_expired_and_rotates_its_cas() -> None:
    first_ca = m1.read("ca.crt")
    restart_all(7 * YEAR)
    eventually("all have a second CA", lambda: all(n.read("ca.crt").count("BEGIN") == 2 for n in nodes), 90, 0.5)
    contains(m1.read("ca.crt"), first_ca)


def it_also_starts_once_all_clocks_are_back() -> None:
    restart_all(0)
    for node in nodes:
        eventually("a certificate from before is valid", lambda node=node: accepts(node, "bob"), 60, 0.5)
    m1.is_healthy()


main(
    [
        a_dry_run_revokes_nothing,
        a_revocation_covers_the_certificate_of_a_host_that_is_slightly_ahead,
        revocations_are_listed,
        a_host_that_is_minutes_behind_enforces_revocations_but_postpones_its_certificates,
        a_host_that_is_years_off_changes_nothing_even_if_it_is_cut_off_or_restarted,
        a_host_that_takes_its_certificate_for_expired_misses_no_revocation,
        a_cluster_starts_after_its_certificates_have_expired_and_rotates_its_cas,
        it_also_starts_once_all_clocks_are_back,
    ]
)
