"""What a cluster of host_lab.py has promised its clients, and the checks that it keeps those promises."""

import contextlib
import pathlib
import re
from collections.abc import Sequence

from harness import Failure, equal, eventually, kubectl, run
from harness.host_lab import SHARED, VIP, LabHost, nodes, servers

CREATE_SECRET = "create", "--raw=/api/v1/namespaces/default/secrets", "-f-"


def _directly(host: LabHost) -> tuple[str, str]:
    return "-s", f"https://{host.address}:6443"


def _create_secret(host: LabHost, *flags: str) -> str:
    made = host.kubectl(*flags, *CREATE_SECRET, stdin='{"metadata": {"generateName": "w-"}}')
    return "secret/" + str(re.findall(r'"name":"(.*?)"', made)[0])


def _secrets(host: LabHost) -> set[str]:
    return set(host.kubectl(*_directly(host), "get", "secrets", "-o=name").split())


def _kubeconfig(user: str) -> pathlib.Path:
    return SHARED / f"{user}.kubeconfig"


def key_file(key: str) -> pathlib.Path | None:
    """A file on any node with that text of a cluster.key."""
    files = [file for node in nodes for pattern in ("cluster.key*", "state/*.key*") for file in node.dir.glob(pattern)]
    return next((file for file in files if file.read_text() == key), None)


class Invariants:
    """A test records here what the cluster has acknowledged. It may change the attributes."""

    def __init__(self) -> None:
        self.tokens = ["token-0"]  # all that a specification has had
        self.written: set[str] = set()
        self.revoked: set[str] = set()  # users
        self.valid: dict[str, str] = {}  # the cluster.key at the time of issue, by user
        self.snapshots: dict[pathlib.Path, str] = {}  # each with the cluster.key of its time

    def write(self, node: LabHost) -> None:
        """Through the VIP, which must survive the fault of any one node."""
        self.written.add(eventually(f"a write at {VIP}", lambda: _create_secret(node), 60, 1))

    def write_at(self, node: LabHost) -> str:
        """To whichever cluster that node serves. Returns the object's name."""
        name = str(eventually(f"a write at {node.name}", lambda: _create_secret(node, *_directly(node)), 60, 1))
        self.written.add(name)
        return name

    def save_snapshot(self, here: LabHost, path: pathlib.Path) -> None:
        here.coxctl("snapshot", "save", path)
        self.snapshots[path] = here.read("cluster.key")

    def check_reachable(self, hosts: Sequence[LabHost]) -> None:
        """Some host serves each acknowledged write, even if they have become two clusters."""

        def serve_all() -> bool:
            missing = set(self.written)
            for host in hosts:
                with contextlib.suppress(Failure):
                    missing -= _secrets(host)
            equal(missing, set(), "the acknowledged writes that no host serves")
            return True

        eventually("each write is reachable", serve_all, 30, 1)

    def check_snapshots(self, spare: LabHost) -> None:
        """Each snapshot can be restored on that empty host, with a key that a node still has."""
        for path, key in self.snapshots.items():
            file = key_file(key)
            equal(file is not None, True, f"a node has the key of {path.name}")
            spare.create("restore", path, "--cluster-key", file, "--drill", "--dry-run")

    def issue(self, here: LabHost, user: str) -> None:
        """Remove the user from `valid` before an attempt to revoke it."""
        _kubeconfig(user).write_text(here.coxctl("kubeconfig", "create", "--user", user))
        self.valid[user] = here.read("cluster.key")

    def check_one_cluster(self, hosts: Sequence[LabHost]) -> None:
        """The hosts can reach each other. Soon some accept writes, and all of those have each other's."""

        def write_everywhere() -> set[str]:
            accepted = {}
            for host in hosts:
                with contextlib.suppress(Failure):
                    accepted[host] = _create_secret(host, *_directly(host))
            for host in accepted:
                stored = _secrets(host)
                others = [other.name for other, name in accepted.items() if name not in stored]
                equal(others, [], f"the hosts that accept writes for another cluster than {host.name}'s")
            return set(accepted.values())

        self.written |= eventually("exactly one cluster accepts writes", write_everywhere, 60, 1)

    def check_certificates(self, node: LabHost) -> None:
        """A certificate is valid until it is revoked, and no longer."""
        request = *_directly(node), "get", "--raw=/api"
        for user in self.valid:
            code, output = kubectl(*request, config=str(_kubeconfig(user)), check=False)
            equal(code, 0, f"{node.name} accepts the valid certificate of {user}: {output}")
        for user in self.revoked:
            # After revoke keys, a client that verifies the server would not even send the request.
            output = kubectl("--insecure-skip-tls-verify", *request, config=str(_kubeconfig(user)), check=False)[1]
            equal("logged in" in output, True, f"{node.name} rejects the revoked user {user}: {output[:200]}")

    def check(self, here: LabHost) -> None:
        """Of a cluster that coxctl doctor calls healthy."""
        equal(here.coxctl("config", "diff"), "All nodes follow the specification.\n")
        current = re.findall(r"token-\d+", here.coxctl("config", "get"))[0]
        # Only coxctl revoke keys replaces that file, and it revokes every certificate.
        self.valid = {user: key for user, key in self.valid.items() if key == here.read("cluster.key")}
        for node in servers():
            for token in self.tokens:
                url = _directly(node)[1] + "/api"
                status = run("curl", "-sko/dev/null", "-w%{http_code}", "--oauth2-bearer", token, url)
                equal(status, "200" if token == current else "401", f"{token} on {node.name}")
            self.check_certificates(node)
            equal(self.written - _secrets(node), set(), f"the writes that {node.name} has lost")
