#!/usr/bin/env python3
"""The VIP's service, and the agent's operations inside the server's sandbox, with systemd as PID 1."""

import json
import shutil

from harness import COXCTL, COXSWAIN, contains, equal, eventually, main, run
from harness.machine_copy import Machine, root

machine = Machine()
KUBECTL = "/mnt/kubectl --kubeconfig /etc/coxswain/admin.kubeconfig"
AUDIT = """vip: 10.0.0.9
audit-policy-file: $FILES/audit.yaml
$FILES/audit.yaml: "{apiVersion: audit.k8s.io/v1, kind: Policy, rules: [{level: Metadata}]}"
"""


def apply(spec: str) -> tuple[int, str]:
    script = "{ coxctl config get | head -1; cat; } >/root/spec; coxctl config apply /root/spec"
    return machine.run(script, stdin=spec, check=False, timeout=200)


def is_healthy() -> None:
    def faults() -> set[str]:
        report = json.loads(machine.run("coxctl doctor -o json --bundle /root/bundle.tgz || true"))
        return {finding["problem"] for finding in report["findings"] if finding["check"] != "redundancy"}

    eventually("doctor finds no fault", lambda: equal(faults(), set()) is None, pause=1)


def init_enables_both_services() -> None:
    equal(machine.systemd, True, "systemd runs")
    for program in COXCTL, COXSWAIN:
        shutil.copy(program, root / "share")
    machine.run("cp /mnt/cox* /usr/local/bin; ln -s /usr/local/bin/coxctl /usr/bin; coxctl init --vip 10.0.0.9")
    equal(machine.run("systemctl is-enabled coxswain coxswain-vip").split(), ["enabled"] * 2)
    is_healthy()
    contains(machine.run("tar -xzOf /root/bundle.tgz coxswain-support/log"), "starting coxswain")


def the_load_balancer_is_sandboxed() -> None:
    inside = "/proc/$(cat /var/lib/coxswain/vip/haproxy/pid)/root"
    eventually("keepalived sends heartbeats", lambda: machine.run(f"ls {inside}/run/coxswain-vip.heartbeat"))
    machine.run(f"cd {inside} && test -d etc -a ! -w etc -a ! -e run/systemd/private")
    server = "/proc/$(systemctl show -P MainPID coxswain)/root"
    machine.run(f"cd {server}/var/lib/coxswain && test -w data -a -f vip/haproxy/config -a ! -w vip/haproxy/config")


def a_specification_applies_unless_the_sandbox_forbids_it() -> None:
    contains(apply("snapshot-dir: /srv/snapshots")[1], "the service cannot write to /srv")
    contains(apply(AUDIT + "audit-log-path: /srv/audit.log")[1], "Read-only file system")
    contains(apply(AUDIT + "listen-metrics-urls: http://10.0.0.1:2379")[1], "was rolled back")
    serious = machine.run("journalctl -u coxswain -p warning -o cat")
    equal(("cannot bind" in serious, "starting coxswain" in serious), (True, False), serious)
    is_healthy()
    contains(apply(AUDIT + "audit-log-path: /var/log/audit.log")[1], "the rollout is complete")
    machine.run("test -s /var/log/audit.log")


def doctor_names_a_disabled_unit_and_config_yaml_cannot_widen_the_sandbox() -> None:
    contains(machine.run("systemctl disable coxswain; coxctl doctor", check=False)[1], "would not start after a reboot")
    machine.run("echo 'snapshot-dir: /usr/local/snapshots' >/etc/coxswain/overrides.yaml")
    contains(machine.run("coxctl restart", check=False)[1], "ReadWritePaths=/usr/local/snapshots")
    edit = "/etc/systemd/system/coxswain.service.d/override.conf"
    machine.run(f"cat >{edit}; coxctl restart", stdin="[Service]\nReadWritePaths=/usr/local/snapshots\n")
    machine.run(f"rm {edit} /etc/coxswain/overrides.yaml; coxctl restart && coxctl start")
    is_healthy()


def a_restore_in_place() -> None:
    machine.run(f"coxctl snapshot save /root/a.db && {KUBECTL} create secret generic mistake")
    machine.run("coxctl restore --in-place /root/a.db")
    is_healthy()
    equal(machine.run(f"{KUBECTL} get secrets -o name"), "")


def the_vip_fails_over_between_sandboxes() -> None:
    other = Machine("-2")
    other.run("ip link delete eth0; hostname m2")
    run("nsenter", "-t", machine.pid, "-n", "ip", "link", "set", "eth1", "netns", other.pid)
    other.run("ip address add 10.0.0.2/24 dev eth1; ip link set eth1 up; cp /mnt/cox* /usr/local/bin")
    contains(apply(AUDIT + "audit-log-path: /var/log/audit.log\nproxy-protocol-port: 6446")[1], "is complete")
    other.run("ln -s /usr/local/bin/coxctl /usr/bin; " + machine.run("coxctl token create"))

    def holders() -> list[Machine]:
        return [one for one in (machine, other) if one.run("ip -o address show to 10.0.0.9")]

    for fault in "stop", "kill --signal=KILL", "stop":
        is_healthy()
        [holder] = holders()
        holder.run(f"systemctl {fault} coxswain-vip")
        eventually("the VIP has moved", lambda h=holder: holders() == [other if h is machine else machine])
        eventually("it serves", lambda h=holder: h.run(KUBECTL + " get namespaces --request-timeout=2s"))
        holder.run("systemctl start coxswain-vip")
    is_healthy()
    for one in holders():
        contains(one.run("nsenter -t $(cat /var/lib/coxswain/vip/haproxy/pid) -m -r coxctl wake-clients"), "notified")
    # Through the other node's HAProxy, both servers see the client's own address.
    client, address = (other, "10.0.0.2") if holders() == [machine] else (machine, "10.0.0.1")
    client.run(f"for i in 1 2 3 4; do {KUBECTL} get --raw=/version?marked; done")
    for one in machine, other:
        eventually("logged", lambda o=one: f'"sourceIPs":["{address}"]' in o.run("grep marked /var/log/audit.log"))
    other.run("coxctl leave")


def leave_removes_everything() -> None:
    machine.run("coxctl leave --delete-cluster")
    left = "find /etc/ -name 'coxswain*' ! -path '*dpkg*'; pidof haproxy keepalived; ip -o address show to 10.0.0.9"
    equal(machine.run(left), "")


main(
    [
        init_enables_both_services,
        the_load_balancer_is_sandboxed,
        a_specification_applies_unless_the_sandbox_forbids_it,
        doctor_names_a_disabled_unit_and_config_yaml_cannot_widen_the_sandbox,
        a_restore_in_place,
        the_vip_fails_over_between_sandboxes,
        leave_removes_everything,
    ]
)
