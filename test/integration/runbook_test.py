#!/usr/bin/env python3
"""Follows the pages of coxctl runbook literally, from a copy that was saved before the fault.

Without --long, only the recoveries of one voter with a standby and a bucket. With it, every page of that cluster, of
two voters with a VIP and a standby at another site, and of five voters behind a load balancer. hosts_test.py has three
voters, and injects the faults that lose no host.
"""

import json
import os
import re
import shutil
import subprocess
import sys
from collections.abc import Sequence

from harness import COXCTL, COXSWAIN, HAPROXY_USER, contains, equal, eventually, kubectl, main, namespaces, run
from harness.bucket import Bucket
from harness.ha_cluster import PROGRAMS, Master
from harness.namespaces import DISKS, FLOATING, OWN

namespaces.isolate()
PROGRAMS.mkdir()
for program in COXCTL, COXSWAIN:
    shutil.copy(program, PROGRAMS)
os.chdir(DISKS)  # the operator's files

LONG = "--long" in sys.argv
OTHER_SITE = "10.77.1"
BUCKET, REGION, ACCESS_KEY, SECRET = "s3://backups/my cluster", "eu-north-1", "AKIDRUNBOOK", "never-printed"
CREDENTIALS = f"[default]\naws_access_key_id = {ACCESS_KEY}\naws_secret_access_key = {SECRET}\n"
FAST = "--set=shutdown-delay-duration: 0s"
NEW_HOST, SURVIVOR, AFFECTED = "a new host", "the surviving node", "the affected node"
OLD_HOSTS, REMAINING = "each other old host that is running", "a remaining control-plane node"
NEW_STANDBY = "the host that takes the place of the standby "


class RemoteHost(Master):
    """It is in another subnet, to which this program's network routes."""

    def power_on(self) -> None:
        number = self.address.split(".")[-1]
        self.address = f"{namespaces.NETWORK}.{number}"
        super().power_on()
        self.address = f"{OTHER_SITE}.{number}"
        self.run("ip", "address", "flush", "eth0")
        self.run("ip", "address", "add", f"{self.address}/24", "dev", "eth0")
        self.run("ip", "route", "add", "default", "via", f"{OTHER_SITE}.1")


def crash(*hosts: Master) -> None:
    """Their disks survive, and nothing starts at their boot."""
    for host in hosts:
        host.power_off()
    for host in hosts:
        host.power_on()


def lose(*hosts: Master) -> None:
    """They return as empty hosts."""
    crash(*hosts)
    for host in hosts:
        shutil.rmtree(host.dir, ignore_errors=True)


class Operator:
    """Has one cluster, and knows nothing about recoveries but what its saved runbook says."""

    def __init__(self, voters: Sequence[Master], standbys: Sequence[Master], *init_flags: object) -> None:
        self.voters, self.standbys = list(voters), list(standbys)
        self.followed: set[str] = set()
        self.pages: dict[str, list[dict[str, str]]] = {}
        self.haproxy: subprocess.Popen[bytes] | None = None
        self.join_words: list[str] = []
        self.placeholders = {"KEY": "cluster.key", "USER": "ann", "NODE": "n1", "CREDENTIALS": "credentials"}
        lose(*NODES)
        voters[0].create("init", FAST, *init_flags)
        for host in voters[1:]:
            host.join(voters[0])
        for host in standbys:
            host.join(voters[0], "--standby")
        voters[0].kubectl(f"--server=https://{voters[0].address}:6443", "create", "namespace", "kept")

    def save(self, host: Master) -> str:
        """Returns the runbook's text."""
        self.pages = {p["name"]: p["steps"] for p in json.loads(host.coxctl("runbook", "-o", "json"))["pages"]}
        shutil.copy(host.dir / "cluster.key", DISKS)
        for standby in self.standbys:
            eventually("the standby has the data", lambda s=standby: "kept" in s.coxctl("get", KEPT, "--keys-only"))
        return str(host.coxctl("runbook"))

    def install_haproxy_file(self, text: str) -> None:
        (DISKS / "haproxy.cfg").write_text(text)
        run("haproxy", "-c", "-f", "haproxy.cfg")
        if self.haproxy:
            self.haproxy.kill()
            self.haproxy.wait()
        self.haproxy = subprocess.Popen(["haproxy", "-q", "-db", "-f", "haproxy.cfg"])

    def run_step(self, host: Master, step: dict[str, str]) -> None:
        command = re.sub(r"\b[A-Z_]{3,}\b", lambda word: self.placeholders[word[0]], step["command"])
        env = {**host.env, "PATH": f"{PROGRAMS}:{os.environ['PATH']}"}

        def attempt() -> str:
            script = f"cd {DISKS}; set -o pipefail; {command}"
            code, output = host.run("bash", "-c", script, env=env, timeout=300, check=False)
            contains(output, step["prints"])
            # coxctl doctor exits with 2 after a warning.
            equal(code, 2 if step["prints"] == "Errors: 0" else 0, output)
            return f"{output}\n"

        output = eventually(command, attempt, 120, 1) if command == "coxctl doctor" else attempt()
        if line := re.search(r"^coxctl ((?:join|standby) .*)$", output, re.M):
            self.join_words = line[1].split()
        if command.startswith("coxctl haproxy-config"):
            self.install_haproxy_file(output)
        if command.startswith("coxctl snapshot list"):
            [url] = re.findall(r"s3://.*manual.*", output)
            self.placeholders["SNAPSHOT"] = f"'{url}'"

    def follow(self, page: str, places: dict[str, Sequence[Master]], *, at_other_site: bool = False) -> None:
        """`places` has the hosts for each `where` that is not a name."""
        places = {**{host.name: [host] for host in NODES}, **places}
        for step in self.pages[page]:
            if step["onlyIf"]:
                contains(step["onlyIf"], "outside the subnet of the VIP")
            if (step["onlyIf"] and not at_other_site) or not (step["command"] or step["prints"]):
                continue
            for host in places[step["where"]]:
                if step["command"]:
                    self.run_step(host, step)
                else:
                    contains(host.create(*self.join_words, errors=True), step["prints"])
        self.followed.add(kind_of(page))

    def check(self) -> None:
        """The cluster has its data and its shape, and serves at the endpoint in its kubeconfig."""
        members = json.loads(self.voters[0].coxctl("member", "list", "-o", "json"))["members"]
        equal(
            {member["name"]: member["learner"] for member in members},
            {host.name: host in self.standbys for host in self.voters + self.standbys},
        )
        config = str(self.voters[0].kubeconfig)
        eventually("the data", lambda: kubectl("get", "namespace/kept", "--request-timeout=5s", config=config), 60)

    def recover(self, page: str, places: dict[str, Sequence[Master]], *, at_other_site: bool = False) -> None:
        """The first voter is the one that recovers. The other voters and the standbys join it."""
        others = self.voters[1:]
        joining = {"one other host" if len(others) == 1 else f"each of {len(others)} other hosts": others}
        standbys = {step["where"]: self.standbys for step in self.pages[page] if NEW_STANDBY in step["where"]}
        usual = {OLD_HOSTS: [], "the restored node": self.voters[:1], **joining, **standbys}
        self.follow(page, {**usual, **places}, at_other_site=at_other_site)
        self.check()

    def follow_the_other_pages(self) -> None:
        first, last = self.voters[0], self.voters[-1]
        self.save(first)
        status = json.loads(first.coxctl("status", "-o", "json"))
        self.placeholders["REVISION"] = str(status["members"][0]["revision"])
        for page in (
            "full-disk",
            "expired-certificates",
            "leaked-kubeconfig",
            "old-ca",
            "worker-credentials",
            "corruption",
        ):
            self.follow(page, {AFFECTED: [last]})
        last.start_again()  # without a quorum of other voters, the page stops it
        self.placeholders |= {"NAME": last.name, "SNAPSHOT": f"{len(self.voters)}-after-the-theft.db"}
        if len(self.voters) > 2:
            lose(self.voters.pop())
        self.follow("stolen-node", {REMAINING: [first]})
        self.check()
        equal({kind_of(page) for page in self.pages} - self.followed, set(), "pages that no test follows")


def kind_of(page: str) -> str:
    return re.sub(r"-[mr]\d$", "", page)


KEPT = "/registry/namespaces/kept"
NODES = [Master(f"m{i}", 10 + i) for i in range(1, 6 if LONG else 3)]
m1, m2 = NODES[:2]
if LONG:
    run("ip", "address", "add", f"{OTHER_SITE}.1/24", "dev", "switch")
    run("sysctl", "net.ipv4.ip_forward=1")
    NODES += [RemoteHost(f"r{i}", 20 + i) for i in (1, 2)]
operator: Operator


def one_voter_is_restored_from_its_bucket() -> None:
    global operator  # noqa: PLW0603 - the next tests go on with this cluster
    bucket = Bucket(OWN, ACCESS_KEY, REGION)
    (DISKS / "credentials").write_text(CREDENTIALS)
    spec = {
        "snapshot-s3-url": BUCKET,
        "snapshot-s3-endpoint": bucket.endpoint,
        "snapshot-s3-region": REGION,
        "snapshot-s3-credentials-file": "$FILES/s3",
        "$FILES/s3": CREDENTIALS,
    }
    (DISKS / "spec.yaml").write_text("".join(f"{key}: {json.dumps(value)}\n" for key, value in spec.items()))
    operator = Operator([m1], [m2], "--config", DISKS / "spec.yaml")
    text = operator.save(m2)
    equal([word for word in (ACCESS_KEY, SECRET, m1.read("cluster.key").strip(), "haproxy") if word in text], [])
    m1.coxctl("snapshot", "save", BUCKET)
    lose(m1, m2)
    operator.recover("lost-all", {NEW_HOST: [m1]})


def its_standby_is_promoted() -> None:
    operator.save(m1)
    crash(m1)
    operator.voters, operator.standbys = [m2], [m1]
    operator.recover("promote-m2", {OLD_HOSTS: [m1]})


def its_standby_is_replaced() -> None:
    operator.save(m2)
    lose(m1)
    operator.recover("lost-m1", {})


def two_voters_with_a_vip_lose_either_one() -> None:
    global operator  # noqa: PLW0603
    operator = Operator([m1, m2], [r1 := NODES[-2]], "--vip", FLOATING)
    equal("haproxy-config" in operator.save(m1), False)
    lose(m2)
    operator.recover("lost-m2", {OLD_HOSTS: [r1]})
    crash(m1)
    operator.voters = [m2, m1]
    operator.recover("lost-quorum", {SURVIVOR: [m2], OLD_HOSTS: [m1, r1]})


def they_are_restored_and_then_move_to_the_site_of_their_standby() -> None:
    r1, r2 = NODES[-2:]
    operator.save(m1)
    m1.coxctl("snapshot", "save", DISKS / "two.db")
    operator.placeholders |= {"SNAPSHOT": "two.db", "NEW_VIP": f"{OTHER_SITE}.9"}
    lose(m1, m2, r1)
    operator.recover("lost-all", {NEW_HOST: [m2]})
    operator.save(r1)
    lose(m1, m2)
    operator.voters, operator.standbys = [r1, r2], [m1]
    operator.recover("promote-r1", {}, at_other_site=True)
    contains(r1.read("admin.kubeconfig"), f"server: https://{OTHER_SITE}.9:6443")


def five_voters_behind_a_load_balancer_lose_two() -> None:
    global operator  # noqa: PLW0603
    operator = Operator(NODES[:5], [], "--api-address", OWN)
    operator.install_haproxy_file(m1.coxctl("haproxy-config", f"--bind={OWN}:6443", "--patience=6s", *HAPROXY_USER))
    contains(operator.save(m1), f"load balancers behind https://{OWN}:6443")
    m5 = NODES[4]
    lose(m1, m5)
    last_step = operator.pages["lost-m1"].pop()  # coxctl doctor still names m5
    equal(last_step["command"], "coxctl doctor")
    operator.follow("lost-m1", {NEW_HOST: [m1]})
    operator.follow("lost-m5", {NEW_HOST: [m5]})
    operator.check()


def they_lose_the_quorum_and_then_all_nodes() -> None:
    m3, m4, m5 = NODES[2:5]
    m1.coxctl("snapshot", "save", DISKS / "five.db")
    crash(m1, m2, m3)
    # The page says that the command names a survivor with more recent data.
    code, output = m4.coxctl("recover", "--dry-run", check=False)
    survivor = m5 if code != 0 and "m5 has more recent data" in output else m4
    others = [host for host in NODES[:5] if host is not survivor]
    operator.voters = [survivor, *others]
    operator.recover("lost-quorum", {SURVIVOR: [survivor], OLD_HOSTS: others})
    operator.placeholders["SNAPSHOT"] = "five.db"
    lose(*operator.voters)
    operator.recover("lost-all", {NEW_HOST: [survivor]})


def the_other_pages_work_there() -> None:
    operator.follow_the_other_pages()


def a_stopped_node_prints_the_same_members() -> None:
    last = operator.voters[-1]
    before = last.coxctl("runbook")
    last.coxctl("stop")
    equal(last.coxctl("runbook"), before)
    crash(*operator.voters)
    contains(last.coxctl("runbook", "lost-quorum"), "A quorum needs 3 of the voters https://")


SLOW = [
    its_standby_is_replaced,
    the_other_pages_work_there,
    two_voters_with_a_vip_lose_either_one,
    they_are_restored_and_then_move_to_the_site_of_their_standby,
    the_other_pages_work_there,
    five_voters_behind_a_load_balancer_lose_two,
    they_lose_the_quorum_and_then_all_nodes,
    the_other_pages_work_there,
    a_stopped_node_prints_the_same_members,
]
main([one_voter_is_restored_from_its_bucket, its_standby_is_promoted, *(SLOW if LONG else [])])
