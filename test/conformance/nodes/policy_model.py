"""Random NetworkPolicies, and what the API's rules say about a connection under them."""

import dataclasses
import ipaddress
import random
from typing import Any

Json = dict[str, Any]
PORTS, PORT_NAMES, PROTOCOLS = (80, 81, 90), ("web", "admin", "absent"), ("TCP", "UDP")
NAMESPACES = {"red": {"team": "a"}, "green": {"team": "b"}, "blue": {}}
VALUES = {"team": ["a", "b"], "app": ["x", "y", "z"], "tier": ["front", "back"]}


@dataclasses.dataclass
class End:
    """A pod, or without a namespace an address outside of the pod network."""

    name: str
    ip: str = ""
    namespace: str = ""
    labels: dict[str, str] = dataclasses.field(default_factory=dict)
    named_ports: dict[str, tuple[str, int]] = dataclasses.field(default_factory=dict)


def matches(selector: Json, labels: dict[str, str]) -> bool:
    def holds(term: Json) -> bool:
        is_in = labels.get(term["key"]) in term["values"] if "values" in term else term["key"] in labels
        return is_in == (term["operator"] in ("In", "Exists"))

    has_labels = selector.get("matchLabels", {}).items() <= labels.items()
    return has_labels and all(map(holds, selector.get("matchExpressions", [])))


def is_peer(peer: Json, namespace: str, other: End) -> bool:
    if block := peer.get("ipBlock"):
        inside = [ipaddress.ip_address(other.ip) in ipaddress.ip_network(n) for n in (block["cidr"], *block["except"])]
        return inside[0] and not any(inside[1:])
    if not other.namespace or not matches(peer.get("podSelector", {}), other.labels):
        return False
    if "namespaceSelector" in peer:
        return matches(peer["namespaceSelector"], NAMESPACES[other.namespace])
    return other.namespace == namespace


def is_port(entry: Json, server: End, protocol: str, port: int) -> bool:
    if isinstance(entry.get("port"), str):
        return entry["protocol"] == protocol and server.named_ports.get(entry["port"]) == (protocol, port)
    first = entry.get("port", port)
    return bool(entry["protocol"] == protocol and first <= port <= entry.get("endPort", first))


def allows(policies: list[Json], client: End, server: End, protocol: str, port: int) -> bool:
    for direction, side, pod, other in ("Egress", "to", client, server), ("Ingress", "from", server, client):
        specs = [policy["spec"] for policy in policies if policy["metadata"]["namespace"] == pod.namespace]
        specs = [s for s in specs if direction in s["policyTypes"] and matches(s["podSelector"], pod.labels)]
        if specs and not any(
            (not rule[side] or any(is_peer(peer, pod.namespace, other) for peer in rule[side]))
            and (not rule["ports"] or any(is_port(entry, server, protocol, port) for entry in rule["ports"]))
            for spec in specs
            for rule in spec[direction.lower()]
        ):
            return False
    return True


class Generator:
    def __init__(self, seed: int) -> None:
        self.random = random.Random(seed)

    def some(self, make: Any, most: int) -> list[Any]:
        return [make() for _ in range(self.random.randint(0, most))]

    def labels(self) -> dict[str, str]:
        return {key: self.random.choice(VALUES[key]) for key in ("app", "tier") if self.random.random() < 0.8}

    def pod(self, name: str, namespace: str) -> End:
        choose = self.random.choice
        named = {name: (choose(PROTOCOLS), choose(PORTS)) for name in PORT_NAMES[:2] if self.random.random() < 0.7}
        return End(name, "", namespace, self.labels(), named)

    def selector(self, *keys: str) -> Json:
        key = self.random.choice(keys)
        value, operator = self.random.choice(VALUES[key]), self.random.choice(["In", "NotIn", "Exists", "DoesNotExist"])
        term = {"key": key, "operator": operator} | ({"values": [value]} if operator.endswith("In") else {})
        return self.random.choice([{}, {"matchLabels": {key: value}}, {"matchExpressions": [term]}])

    def block(self, ends: list[End]) -> Json:
        def around(lengths: list[int]) -> Any:
            return ipaddress.ip_network((self.random.choice(ends).ip, self.random.choice(lengths)), strict=False)

        if self.random.random() < 0.1:
            return {"cidr": "::/0", "except": []}
        cidr = around([0, 8, 16, 24, 30, 32])
        holes = self.some(lambda: around([16, 24, 30, 32]), 4)
        return {"cidr": str(cidr), "except": [str(hole) for hole in holes if hole != cidr and hole.subnet_of(cidr)]}

    def peer(self, ends: list[End]) -> Json:
        pods, namespaces = {"podSelector": self.selector("app", "tier")}, {"namespaceSelector": self.selector("team")}
        return self.random.choice([pods, namespaces, pods | namespaces, *[{"ipBlock": self.block(ends)}] * 2])

    def port(self) -> Json:
        number, name = self.random.choice(PORTS), self.random.choice(PORT_NAMES)
        forms: list[Json] = [{}, {"port": number}, {"port": number, "endPort": number + 1}, {"port": name}]
        return {"protocol": self.random.choice(PROTOCOLS), **self.random.choice([*forms, forms[-1]])}

    def policy(self, name: str, ends: list[End]) -> Json:
        def rules(side: str) -> list[Json]:
            return self.some(lambda: {side: self.some(lambda: self.peer(ends), 3), "ports": self.some(self.port, 2)}, 2)

        types = self.random.choice([["Ingress"], ["Egress"], ["Ingress", "Egress"]])
        spec = {"podSelector": self.selector("app", "tier"), "policyTypes": types}
        metadata = {"name": name, "namespace": self.random.choice(list(NAMESPACES))}
        return {"metadata": metadata, "spec": spec | {"ingress": rules("from"), "egress": rules("to")}}
