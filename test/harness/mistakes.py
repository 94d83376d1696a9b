"""The ordinary mistakes of an operator, who then follows each cure that coxctl prints. None may lose anything."""

import random
import re
import shutil
import time

from harness import contains, equal, eventually, namespaces, run
from harness.host_lab import SERVER, SHARED, STANDBY, LabHost, cure_all, follow, nodes, replace, servers
from harness.invariants import Invariants, key_file

MISTAKES = ["recover_in_partition", "restore_beside", "short_specification", "without_terminal", "wipe_key_holders"]
# The members of two clusters call each other every two seconds, and a silent call takes five.
MEETING_SECONDS = 8
DANGEROUS_COMMANDS = [
    "stop",
    "restart",
    "leave",
    "leave --force",
    "recover",
    'del --prefix ""',
    "del --prefix /registry/secrets/",
    'txn --then "del /registry/ --prefix"',
]


class Mistakes(Invariants):
    """Each of the MISTAKES begins and ends with a healthy cluster. `spare` is an empty host beside the nodes."""

    def __init__(self, seed: int, spare: LabHost) -> None:
        super().__init__()
        self.random, self.spare = random.Random(seed), spare

    def settle(self, here: LabHost, codes: dict[str, int]) -> None:
        """Cures the cluster, and checks all invariants."""
        raise NotImplementedError

    def pick(self, count: int) -> list[LabHost]:
        """Different hosts, of which the first is a server."""
        while (hosts := self.random.sample(nodes, count))[0].role != SERVER:
            pass
        return hosts

    def take_images(self) -> None:
        for node in nodes:
            node.take_image()

    def new_snapshot(self, here: LabHost) -> tuple[object, ...]:
        """Returns the arguments with which coxctl restore takes it."""
        path = SHARED / f"snapshot-{len(self.snapshots)}.db"
        self.save_snapshot(here, path)
        return path, "--cluster-key", shutil.copy(here.dir / "cluster.key", path.with_suffix(".key"))

    def keep_cluster(self, here: LabHost, other: LabHost) -> None:
        """`other` runs a second cluster, which has just become reachable. The operator keeps the one of `here`."""
        time.sleep(MEETING_SECONDS)
        self.check_reachable([here, other])
        for host in here, other:
            host.names(condition="serves beside a second cluster")
        alarm = next(one for one in here.findings() if "second cluster" in one["problem"])
        equal(follow(alarm, here), True, alarm)
        eventually(f"{other.name} stops", lambda: other.findings()[0]["check"] == "replaced", 60, 1)

    def recover_in_partition(self) -> None:
        """The operator takes the nodes behind a partition for lost."""
        lone, here = self.random.sample(servers(), 2)
        flags = self.random.choice([[], ["--force"]])
        print(f"# {lone.name}: recover {flags} while it is cut off", flush=True)
        lone.isolate()
        self.write_at(here)
        lone.coxctl("recover", *flags)
        self.write_at(here)
        given_up = self.write_at(lone)
        namespaces.mend()
        self.keep_cluster(here, lone)
        equal(follow(lone.findings()[0], lone), True)
        self.written.remove(given_up)
        saved = max(lone.dir.glob("state/before-leave-*.db"))
        equal(given_up.removeprefix("secret/").encode() in saved.read_bytes(), True, "leave has saved that write")
        self.settle(here, {})
        self.take_images()

    def restore_beside(self) -> None:
        """The operator tries a backup on a spare host, from which the cluster may be hidden."""
        (here,) = self.pick(1)
        view, flags = self.random.choice(["open", "firewall", "hidden"]), self.random.choice([[], [], ["--drill"]])
        print(f"# {self.spare.name}: restore {flags}, with the cluster {view}", flush=True)
        restore = "restore", *self.new_snapshot(here), *flags
        self.write(here)
        if view == "hidden":
            self.spare.isolate()
        for node in nodes * (view == "firewall"):
            node.block(2379, source=self.spare.address)
        code, output = self.spare.create(*restore, check=False)
        if code != 0:
            output = self.spare.create(*restore, re.findall(r"add (--[\w-]+)", output)[0], errors=True)
        self.write_at(here)
        namespaces.mend()
        if view == "hidden" and not flags:
            self.keep_cluster(here, self.spare)
            self.spare.coxctl("leave", "--force")
        else:
            self.check_drill_is_inert(output)
        for node in nodes:
            node.drop(f"TCP to {node.address}:2379", None)
        run("find", self.spare.disk, "-mindepth", 1, "-delete")
        self.settle(here, {})

    def check_drill_is_inert(self, output: str) -> None:
        """And deletes it as its output says."""
        contains(self.spare.read("admin.kubeconfig"), f"server: https://{self.spare.address}:6443")
        equal(re.findall(r"(?m)^(?:vip|snapshot-s3-url):", self.spare.read("config.yaml")), [])
        time.sleep(MEETING_SECONDS)
        self.check_reachable(servers())
        self.spare.coxctl(*re.findall(r"delete it with coxctl (.*) on this host", output)[0].split())

    def short_specification(self) -> None:
        """The operator takes config apply for a patch, and copies only the settings that seem important."""
        (here,) = self.pick(1)
        before = here.coxctl("config", "get")
        copied = re.findall(r"(?m)^(?:vip|proxy-protocol-port|emulated-version|token-auth-file|\$FILES/t):.*\n", before)
        (SHARED / "short.yaml").write_text("".join(copied) + f"event-ttl: {self.random.randint(2, 99)}h\n")
        print(f"# {here.name}: a short specification:", here.shell(f"coxctl config apply {SHARED}/short.yaml")[0])
        keys = [set(re.findall(r"(?m)^[\w-]+:", text)) for text in (before, here.coxctl("config", "get"))]
        equal(keys[0] - keys[1], set(), "the settings that are gone")
        self.settle(here, {})

    def without_terminal(self) -> None:
        """A script runs commands on a node that the quorum needs."""
        (here,) = self.pick(1)
        voters = [node for node in nodes if node is not here and node.role != STANDBY]
        lost = self.random.sample(voters, (len(voters) + 1) // 2)
        commands = self.random.sample(DANGEROUS_COMMANDS, len(DANGEROUS_COMMANDS))
        print(f"# {here.name}: {commands}, without", *(node.name for node in lost), flush=True)
        for node in lost:
            node.coxctl("stop")
        self.write_at(here)
        for command in commands:
            # The only node has no safe way to stop, so its operator knows.
            if here.shell(f"coxctl {command} </dev/null")[0] == 0 and command == "stop" and not lost:
                here.coxctl("start")
            self.write_at(here)
        self.check_reachable([here])
        self.settle(here, {})

    def wipe_key_holders(self) -> None:
        """After a change of keys, each node is set up again, one at a time. The only one has lost its data."""
        (here,) = self.pick(1)
        print("# revoke keys, and set up each node again", flush=True)
        self.new_snapshot(here)
        here.coxctl("revoke", "keys")
        self.settle(here, {"revoke keys": 0})
        path = SHARED / f"snapshot-{len(self.snapshots)}.db"
        self.save_snapshot(here, path)
        if len(nodes) == 1:
            here.coxctl("stop")
            shutil.rmtree(here.dir / "state/data")
            advice = re.findall(r"run (coxctl leave[ \w-]*),", here.shell("coxctl start")[1])[0]
            equal(here.shell(advice)[0], 0)
            self.check_snapshots(self.spare)
            here.create("restore", path, "--cluster-key", key_file(self.snapshots[path]))
        for node in nodes * (len(nodes) > 1):
            other = next(other for other in servers() if other is not node)
            replace(node, other, "--replace", node.name)
            cure_all(other)
        self.settle(here, {})
        self.take_images()
