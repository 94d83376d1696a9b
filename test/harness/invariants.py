"""What a cluster of host_lab.py has promised its clients, and the checks that it keeps those promises."""

import contextlib
import pathlib
import re
from collections.abc import Sequence

from harness import Failure, equal, eventually, kubectl, run
from harness.host_lab import SHARED, VIP, LabHost, servers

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


class Invariants:
    """A test records here what the cluster has acknowledged. It may change the attributes."""

    def __init__(self) -> None:
        self.tokens = ["token-0"]  # all that a specification has had
        self.written: set[str] = set()
        self.revoked: set[str] = set()  # users
        self.valid: dict[str, str] = {}  # the cluster.key at the time of issue, by user

    def write(self, node: LabHost) -> None:
        """Through the VIP, which must survive the fault of any one node."""
        self.written.add(eventually(f"a write at {VIP}", lambda: _create_secret(node), 60, 1))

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
