#!/usr/bin/env python3
"""Control-plane nodes register their new addresses by themselves, also several at once."""

import json
from concurrent.futures import ThreadPoolExecutor

from harness import equal, eventually, main, namespaces
from harness.host_lab import isolate, nodes, start

isolate()
m1, m2, m3 = nodes


def two_nodes_swap_their_addresses():
    start()
    for host in nodes:
        host.power_off()
    m2.address, m3.address = m3.address, m2.address
    m2.boot(), m3.boot()
    # Without m1, neither of them finds the other one.
    m2.interrupted(f"timeout 3 coxctl start --address {m2.address}")
    m1.boot()
    with ThreadPoolExecutor() as pool:
        starts = [pool.submit(host.coxctl, "start", "--address", host.address) for host in nodes]
        for one in starts:
            one.result()
    listed = json.loads(m1.coxctl("member", "list", "-o", "json"))["members"]
    equal({m["name"]: m["peer_urls"] for m in listed}, {n.name: [f"https://{n.address}:2380"] for n in nodes})
    m1.is_healthy()


def a_node_moves_while_the_leader_has_an_address_that_it_does_not_know():
    m3.power_off()
    m2.power_off()
    m2.address, m3.address = f"{namespaces.NETWORK}.22", f"{namespaces.NETWORK}.23"
    m2.boot(), m3.boot()
    m2.coxctl("start", "--address", m2.address)
    eventually("m2 leads", lambda: (m1.coxctl("move-leader", "m2", check=False), m2.store()["leader"])[1])
    m3.coxctl("start", "--address", m3.address)
    m1.is_healthy()


main([two_nodes_swap_their_addresses, a_node_moves_while_the_leader_has_an_address_that_it_does_not_know])
