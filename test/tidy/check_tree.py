#!/usr/bin/env python3
"""House rules that a machine can check: who may include whom, what may stand where. Prints TAP; exit code 1 on a fault."""
import collections
import functools
import graphlib
import pathlib
import re
import sys

ROOT = pathlib.Path(__file__).resolve().parents[2]
# The arrows of ARCHITECTURE.md's picture: a room, and the rooms that it may include.
ALLOWED = {
    "base": {"base"},
    "net": {"net", "base"},
    "raft": {"raft", "base", "net"},
    "kvstore": {"kvstore", "raft", "net", "base"},
    "hosts": {"hosts", "api/client", "api", "kvstore", "net", "base"},
    # Config holds the components' own options.
    "hosts/settings": {"hosts", "apiserver", "controllers", "api/client", "api", "kvstore", "net", "base"},
    "hosts/upstream_flags": {"hosts", "api", "base"},
    "api": {"api", "base"},
    "api/schema": {"api/schema", "api", "base"},
    "api/kinds": {"api/kinds", "api/schema", "api", "base"},
    "api/client": {"api/client", "api", "net", "base"},
    "apiserver": {"apiserver", "api/kinds", "api/client", "api/schema", "api", "kvstore", "net", "base"},
    "controllers": {"controllers", "api/kinds", "api/client", "api/schema", "api", "base"},
    "scheduler": {"scheduler", "api/client", "api/schema", "api", "net", "base"},
    "simulate/hollow": {"simulate/hollow", "scheduler", "api/client", "api/schema", "api", "net", "base"},
    "simulate": {"simulate", "net", "simulate/hollow", "apiserver", "controllers", "scheduler", "api/kinds", "api/client", "api/schema", "api", "kvstore", "base"},
}
ALLOWED["tools"] = {"tools", *ALLOWED}
# The folders of hosts/, of which each may include only those that its meson.build lists earlier.
HOST_LAYERS = re.findall(r"^subdir\('(\w+)'\)", (ROOT / "hosts/meson.build").read_text(), re.M)
# Folders that only these others may include.
USERS = {
    "kvstore/admin/": ("hosts/", "tools/", "kvstore/assembly/"),
    "kvstore/assembly/": ("tools/",),
    "tools/coxswain/": (),
    "tools/coxctl/": (),
}
# Pure parts know neither time nor threads nor sockets, and no room but base.
PURE = ["raft/core", "kvstore/auth", "kvstore/core", "kvstore/mvcc"]
PURE_ALLOWED = {"raft/core": {"raft/core", "base"}, "kvstore/auth": {"kvstore", "base"}, "kvstore/core": {"kvstore", "base"}, "kvstore/mvcc": {"kvstore", "base"}}
# All of kvstore/ that is on a client's side.
CLIENT_SIDE = {"kvstore/client.h", "kvstore/client/compare.h", "kvstore/client/drained.h", "kvstore/errors.h", "kvstore/client/kine.h", "kvstore/client/prefixed_client.h", "kvstore/client/remote_client.h", "kvstore/client/reserve.h", "kvstore/mvcc/event.h", "kvstore/mvcc/record.h", "kvstore/proto/rpc.pb.h"}
BANNED_IN_PURE = re.compile(r"system_clock|steady_clock|random_device|\brand\(|sleep_for|std::thread|std::mutex|boost/asio")
# What a simulation runs takes time and randomness only from base/, which replaces them (base/virtual_time.h).
SIMULATED = {"api", "api/schema", "api/kinds", "api/client", "apiserver", "controllers", "scheduler", "simulate/hollow", "simulate"}
BANNED_IN_SIMULATED = re.compile(r"[cC]lock::now\b|\b(?:steady|system|deadline)_timer\b(?!\.hpp)|clock_gettime|gettimeofday|\btime\((?:nullptr|NULL|0)\)|absl::Now"
                                 r"|random_device|random_generator|BitGen|getrandom|RAND_\w*bytes|\bs?rand\(|std::(?:j?thread|this_thread|async)\b")
INCLUDE = re.compile(r'^#include "([^"]+)"', re.M)

uses = collections.defaultdict(set)
faults = {"arrows": [], "layers": [], "pure parts": [], "virtual time": [], "pragma once": [], "size": []}


def room_of(path):
    top, inner = path.split("/")[:2]
    return f"{top}/{inner}" if top != "hosts" and f"{top}/{inner}" in ALLOWED else top


@functools.cache
def layer_of(path):
    """Its folder. Files beside folders may be above or below those, so each is a layer of its own."""
    folder = pathlib.PurePath(path).parent
    return path if any((ROOT / folder).glob("*/*.cc")) else f"{folder}/"


def host_layer(path):
    return HOST_LAYERS.index(path.split("/")[1])


for file in sorted({file for room in ALLOWED for file in (ROOT / room).rglob("*")}):
    name = str(file.relative_to(ROOT))
    room = room_of(name)
    if file.suffix not in (".h", ".cc") or room not in ALLOWED:
        continue
    text = file.read_text()
    for include in INCLUDE.findall(text):
        if "/" not in include:
            faults["arrows"].append(f'{name}: #include "{include}" does not name its room')
            continue
        target = room_of(include)
        uses[layer_of(name)] |= {layer_of(include)} - {layer_of(name)}
        for folder, users in USERS.items():
            if include.startswith(folder) and not name.startswith((folder, *users)):
                faults["arrows"].append(f"{name} includes {include}, which is private to {' and '.join(users) or folder}")
        if target not in ALLOWED.get("/".join(name.split("/")[:2]), ALLOWED[room]):
            faults["arrows"].append(f"{name} includes {include}: {room}/ may not use {target}/")
        if room == "raft" and target == "net" and not name.startswith("raft/transport"):
            faults["arrows"].append(f"{name} includes {include}: raft/ uses net/ in its transport only")
        if room == "apiserver" and target == "kvstore" and include not in CLIENT_SIDE:
            faults["arrows"].append(f"{name} includes {include}: {room}/ sees the store through its client only")
        if room == "hosts" and target == "kvstore" and not include.startswith(("kvstore/admin/", "kvstore/backup/", "kvstore/settings.h", *CLIENT_SIDE)):
            faults["arrows"].append(f"{name} includes {include}: hosts/ uses the datastore through its client, kvstore/admin/ and kvstore/backup/ only")
        if room == target == "hosts" and host_layer(include) > host_layer(name):
            faults["arrows"].append(f"{name} includes {include}, which is in a higher layer of hosts/meson.build")
    if room != "tools" and "<CLI/" in text:
        faults["arrows"].append(f"{name} includes CLI11: command lines belong in tools/")
    if room in SIMULATED and (banned := BANNED_IN_SIMULATED.search(text)):
        faults["virtual time"].append(f"{name} uses {banned.group(0)}: use base/clock.h, base/loop.h or base/random.h")
    for part in PURE:
        if not name.startswith(part + "/"):
            continue
        for include in INCLUDE.findall(text):
            if not any(include.startswith(a) for a in PURE_ALLOWED[part]):
                faults["pure parts"].append(f"{name} includes {include}")
        # LevelDB's environment is the one shell in there.
        if part != "kvstore/mvcc" and BANNED_IN_PURE.search(text):
            faults["pure parts"].append(f"{name} uses {BANNED_IN_PURE.search(text).group(0)}")
    if file.suffix == ".h" and "#pragma once" not in text and "/pch/" not in name:
        faults["pragma once"].append(name)
    if text.count("\n") > 800:
        faults["size"].append(f"{name} has {text.count(chr(10))} lines: does it have one reason to change?")

try:
    graphlib.TopologicalSorter(uses).prepare()
except graphlib.CycleError as error:
    faults["layers"].append("these include each other: " + " <- ".join(error.args[1]))

print(f"1..{len(faults)}")
bad = False
for i, (rule, found) in enumerate(faults.items(), 1):
    print(f"{'not ok' if found else 'ok'} {i} - {rule}")
    for fault in found:
        bad = True
        print(f"# {fault}")
sys.exit(1 if bad else 0)
