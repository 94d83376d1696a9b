#!/usr/bin/env python3
"""The commands of docs/replace-etcd.md, on three hosts with systemd and Debian's etcd.service.

With --patroni, two of the hosts also run Patroni and PostgreSQL, whose primary must stay up throughout.
"""

import json
import re
import shutil
import sys
from collections.abc import Callable

from harness import COXCTL, COXSWAIN, Missing, contains, equal, eventually, main, require, run
from harness.machine_copy import Machine, root
from harness.manual import no_command_was_left_out, page

PAGE = page("replace-etcd.md")
PAUSE, STOP_PATRONI, STOP, START_PATRONI, RESUME = re.findall(r"^```sh\n(.*?)^```$", PAGE.path.read_text(), re.S | re.M)
VARIABLES = STOP.partition("\n")[2]
NUMBERS = 1, 2, 3
hosts: list[Machine] = []
patronis: list[Machine] = []


def shell(host: Machine, commands: str) -> str:
    """In a directory that all hosts share, which stands in for copying the snapshot."""
    return host.run(f"set -e; cd /mnt\n{commands}", timeout=120)


def follow(host: Machine, heading: str) -> None:
    """Runs the console blocks of that section, and compares their output."""
    for step in PAGE.section(heading):
        PAGE.compare(step, shell(host, f"exec 2>&1\n{VARIABLES}{step.command}").splitlines())


def make_host(number: int) -> Machine:
    host = Machine(f"-{number}")
    if not host.systemd:
        raise Missing("no systemd")
    address = f"10.9.0.{number}"
    if hosts:
        link = f"link add to{number} netns {hosts[0].pid} type veth peer name lan netns {host.pid}"
        run("ip", *link.split())
        hosts[0].run(f"ip link set to{number} master lan up")
    else:
        host.run("ip link add lan type bridge")
    settings = f"""
        ETCD_LISTEN_CLIENT_URLS=http://{address}:2379,http://127.0.0.1:2379
        ETCD_ADVERTISE_CLIENT_URLS=http://{address}:2379
        ETCD_LISTEN_PEER_URLS=http://{address}:2380
        ETCD_INITIAL_ADVERTISE_PEER_URLS=http://{address}:2380
        ETCD_INITIAL_CLUSTER={",".join(f"h{i}=http://10.9.0.{i}:2380" for i in NUMBERS)}
        ETCD_INITIAL_CLUSTER_TOKEN=postgres
        """
    host.run(f"hostname h{number}; ip address add {address}/24 dev lan; ip link set lan up")
    host.run(
        "cat >/etc/default/etcd; rm -rf /var/lib/etcd/*; ln -sf /mnt/coxswain /mnt/coxctl /usr/bin", stdin=settings
    )
    return host


def start_patroni(number: int) -> None:
    address = f"10.9.0.{number}"
    account = {"username": "postgres", "password": "postgres"}
    settings = {
        "scope": "db",
        "name": f"h{number}",
        "restapi": {"listen": f"{address}:8008", "connect_address": f"{address}:8008"},
        "etcd3": {"hosts": [f"10.9.0.{i}:2379" for i in NUMBERS]},
        "bootstrap": {
            "dcs": {"loop_wait": 2},
            "initdb": ["no-sync"],
            "pg_hba": ["host replication all 10.9.0.0/24 trust", "host all all 10.9.0.0/24 trust"],
        },
        "postgresql": {
            "listen": f"{address},127.0.0.1:5432",
            "connect_address": f"{address}:5432",
            "data_dir": "/var/lib/postgresql/patroni",
            "bin_dir": run("sh", "-c", "ls -d /usr/lib/postgresql/*/bin | tail -1").strip(),
            "authentication": {"superuser": account, "replication": account | {"username": "replicator"}},
        },
    }
    patronis.append(hosts[number - 1])
    patronis[-1].run(
        "cat >/etc/patroni/config.yml; systemctl daemon-reload; systemctl start patroni", stdin=json.dumps(settings)
    )
    eventually("PostgreSQL runs", lambda: sql(patronis[-1], "select 1"), 120, 1)


def sql(host: Machine, statement: str) -> str:
    return host.run(f"psql -h 127.0.0.1 -U postgres -Atc '{statement}'").strip()


def primary() -> Machine:
    name = hosts[2].run("etcdctl get /service/db/leader --print-value-only")
    return hosts[int(name.strip()[1]) - 1]


def wait_until_active(program: str) -> None:
    for host in hosts:
        eventually("the unit is active", lambda h=host: h.run("systemctl is-active etcd"), 120, 0.2)
        contains(host.run("systemctl show -p MainPID --value etcd | xargs -I@ stat -c %N /proc/@/exe"), program)


def state() -> str:
    return shell(
        hosts[1], "etcdctl get app/ --prefix -w fields | grep -v 'ID\"\\|Term\\|\"Revision'; etcdctl role get reader"
    )


def follow_the_page(switch: Callable[[Machine], object], program: str) -> None:
    before = state()
    if patronis:
        old = primary()
        started = sql(old, "select pg_postmaster_start_time()")
        shell(patronis[0], PAUSE)
    for host in patronis:
        shell(host, STOP_PATRONI)
    follow(hosts[0], "Save a snapshot")
    for host in hosts:
        shell(host, STOP)
    if patronis:
        sql(old, "insert into moves values (1)")
    for host in hosts:
        switch(host)
    wait_until_active(program)
    equal(state(), before)
    contains(hosts[2].run(f"etcdctl lease timetolive {lease} --keys"), "[app/lock]")
    for host in patronis:
        shell(host, START_PATRONI)
    if patronis:
        for number in 1, 2:
            eventually("Patroni responds", lambda n=number: hosts[0].run(f"curl -sf 10.9.0.{n}:8008/health"), 60, 1)
        shell(patronis[0], RESUME)
        equal(sql(primary(), "select pg_postmaster_start_time()"), started)
        fail_over(old)


def fail_over(old: Machine) -> None:
    (new,) = set(patronis) - {old}
    rows = sql(old, "select count(*) from moves")
    eventually("the replica is current", lambda: sql(new, "select count(*) from moves") == rows, 60, 1)
    old.run("systemctl stop patroni")
    eventually("the replica is promoted", lambda: primary() is new and sql(new, "insert into moves values (2)"), 120, 1)
    old.run("systemctl start patroni")
    eventually("the old primary follows", lambda: int(sql(old, "select count(*) from moves")) > int(rows), 120, 1)


def three_hosts_run_etcd() -> None:
    global lease
    require("etcd", "etcdctl", "ip", "/lib/systemd/system/etcd.service")
    (root / "share").mkdir(mode=0o755)
    for program in COXSWAIN, COXCTL:
        shutil.copy(program, root / "share")
    for number in NUMBERS:
        hosts.append(make_host(number))
        hosts[-1].run("systemctl daemon-reload; systemctl start --no-block etcd")
    wait_until_active("/usr/bin/etcd")
    lease = hosts[0].run("etcdctl lease grant 3600").split()[1]
    shell(hosts[0], f"etcdctl put app/lock held --lease {lease}; etcdctl put app/from etcd; etcdctl role add reader")
    if "--patroni" in sys.argv:
        start_patroni(1)
        start_patroni(2)
        sql(primary(), "create table moves (n int)")


def they_switch_to_coxswain() -> None:
    follow_the_page(lambda host: follow(host, "Switch to Coxswain"), "/mnt/coxswain")
    follow(hosts[0], "Check the result")
    hosts[0].run("etcdctl put app/from coxswain")


def a_restart_returns_once_the_member_serves() -> None:
    contains(shell(hosts[0], "systemctl restart etcd; etcdctl get app/from --consistency=s"), "coxswain")


def they_switch_back() -> None:
    follow_the_page(lambda host: follow(host, "Switch back to etcd"), "/usr/bin/etcd")
    contains(state(), '"coxswain"')


main(
    [
        three_hosts_run_etcd,
        they_switch_to_coxswain,
        a_restart_returns_once_the_member_serves,
        they_switch_back,
        no_command_was_left_out,
    ]
)
