#!/usr/bin/env python3
"""coxctl top against mock API servers: its sums and errors, and its live view in tmux."""

import atexit
import base64
import json
import pathlib
import shutil
import socket

from harness import COXCTL, Skip, contains, equal, eventually, free_port, https_server, main, run, scratch
from terminals import on_terminal

AGENT = "system:serviceaccount:kube-system:agent"
# Sets the title, clears the screen in 7-bit and 8-bit form, and is not valid UTF-8.
HOSTILE = "\x1b]0;owned\x07\x1b[2J\x9b2J\x7f\r\nINVALID"
HOSTILE_SHOWN = r"\x1b]0;owned\x07\x1b[2J\xc2\x9b2J\x7f\x0d\x0a\xff"
reports, statuses, callers = {}, {}, []


class Mock(https_server.Json):
    def do_GET(self):
        port = self.server.server_port
        callers.append((port, self.headers["authorization"]))
        if self.path != "/debug/load":
            holder = "m1" if self.path.endswith("/kube-controller-manager") else "m2"
            return self.say({"spec": {"holderIdentity": holder}}, statuses.get("lease", 200))
        body = json.dumps(reports[port], ensure_ascii=False).encode().replace(b"INVALID", b"\xff")
        self.send_response(statuses.get(port, 200))
        self.send_header("content-length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


def row(name, cpu, **more):
    return {"name": name, "priorityLevel": "workload-high", "topRequest": "list pods", "cpuCores": cpu, **more}


(first, first_ca), (second, second_ca) = (https_server.serve(Mock, "kubernetes") for _ in range(2))
# It accepts connections and never responds.
hanging = socket.create_server(("127.0.0.1", 0))
address = {port: f"127.0.0.1:{port}" for port in (first, second, hanging.getsockname()[1], free_port())}
for port, member, applied, users in (
    (first, "a1", 900, [row("alice", 0.5, watches=7), row(AGENT, 0.25, bytesPerSecond=5 << 20)]),
    (second, "b2", 870, [row(AGENT, 0.5, topRequest="watch pods", rejectedPerSecond=40), row(HOSTILE, 0.01)]),
):
    reports[port] = {
        "server": address[port],
        "servers": list(address.values()),
        "ready": True,
        "busy": 0.93,
        "connections": 2100,
        "datastore": {"memberID": member, "leaderID": "a1", "raftIndex": applied, "raftAppliedIndex": applied},
        "memory": {"limitBytes": 2 << 30, "usedBytes": 900 << 20, "pressure": "none"},
        "users": users,
        "resources": [{"name": "pods", "cpuCores": 0.5}],
    }


def kubeconfig(**cluster):
    bundle = base64.b64encode(base64.b64decode(first_ca) + base64.b64decode(second_ca)).decode()
    cluster = {"server": "https://" + address[first], **(cluster or {"certificate-authority-data": bundle})}
    config = {
        "clusters": [{"name": "c", "cluster": cluster}],
        "users": [{"name": "u", "user": {"token": "secret"}}],
        "contexts": [{"name": "c", "context": {"cluster": "c", "user": "u"}}],
        "current-context": "c",
    }
    (path := pathlib.Path(scratch(), "kubeconfig")).write_text(json.dumps(config))
    return path


def top(*flags, config=None, **kw):
    return run(COXCTL, "top", "--kubeconfig", config or kubeconfig(), *flags, **kw)


def a_sample_sums_all_servers_and_shows_those_that_do_not_respond():
    sample = json.loads(top("-o", "json", "--timeout-ms", 2000))
    equal([user.get("name") for user in sample["users"]], [AGENT, "alice", None])
    equal(base64.b64decode(sample["users"][2]["name_base64"]), HOSTILE.encode().replace(b"INVALID", b"\xff"))
    keys = ("cpuCores", "bytesPerSecond", "rejectedPerSecond", "topRequest")
    equal([sample["users"][0][key] for key in keys], [0.75, 5 << 20, 40, "watch pods"])
    equal([(resource["name"], resource["cpuCores"]) for resource in sample["resources"]], [("pods", 1)])
    equal((sample["controllerManager"], sample["scheduler"]), ({"holder": "m1"}, {"holder": "m2"}))
    servers = {server["address"]: server for server in sample["servers"]}
    stores = [servers.pop(address[port])["datastore"] for port in (first, second)]
    equal([(store["leader"], store["lag"]) for store in stores], [(True, 0), (False, 30)])
    equal([server["error"].split(":")[0] for server in servers.values()], ["unreachable"] * 2)
    equal(set(callers), {(first, "Bearer secret"), (second, "Bearer secret")})


def the_live_view_follows_keys_and_size_and_restores_the_terminal():
    if shutil.which("tmux") is None:
        raise Skip("no tmux")
    server = ("tmux", "-S", pathlib.Path(scratch(), "tmux"), "-f", "/dev/null")
    run(*server, "new-session", "-d", "-x", 160, "-y", 24, "sh", env={"PS1": "ready$ ", "ENV": ""})
    atexit.register(run, *server, "kill-server", check=False)

    def screen():
        return run(*server, "capture-pane", "-p")

    def press(*keys, until):
        run(*server, "send-keys", *keys)
        return eventually(f"the screen after {keys}", lambda: until(text := screen()) and text)

    def first_row(text):
        return text.partition("WATCHES")[2].partition("\n")[2].partition("\n")[0]

    def state():
        return run(*server, "display", "-p", "#{alternate_on} #{cursor_flag} #{pane_title}")

    before = state()
    # With this timeout, the view would stay empty if it waited for the hanging server.
    command = f"s=$(stty -g); {COXCTL} top --kubeconfig {kubeconfig()} --interval-ms 100 --timeout-ms 600000"
    text = press(command, "Enter", until=lambda text: HOSTILE_SHOWN in text and "scheduler: m2" in text)
    for wanted in ("no response yet", "follower", "900Mi/2.0Gi", "PRIORITY LEVEL", "q quit"):
        contains(text, wanted)
    equal(first_row(text).split()[:2], [AGENT, "0.75"])
    press("w", until=lambda text: first_row(text).startswith("alice"))
    press("r", until=lambda text: first_row(text).startswith("pods"))
    reports[second]["users"].append(row("newcomer", 2))
    press("u", "c", until=lambda text: first_row(text).startswith("newcomer"))
    run(*server, "resize-window", "-x", 80, "-y", 12)
    # Until the view is redrawn, tmux shows the bottom of the larger one.
    text = eventually("it fits", lambda: AGENT in (t := screen()) and "q quit" in t.splitlines()[11] and t)
    equal(("MEMBER" in text, "TOP REQUEST" in text), (False, True), text)
    statuses[first] = 503
    eventually("it goes on without the first server", lambda: "status 503" in (t := screen()) and "newcomer" in t)
    statuses.clear()
    for key in ("q", "C-c"):
        press(key, until=lambda text: "q quit" not in text)
        check = 'echo "status $? for"; [ "$s" = "$(stty -g)" ] && echo "restored" "after" ' + key
        contains(press(check, "Enter", until=lambda text, key=key: f"restored after {key}" in text), "status 0 for")
        equal(state(), before, "the screen, the cursor and the title")
        if key == "q":
            press("clear; " + command, "Enter", until=lambda text: "q quit" in text)


def without_a_terminal_it_prints_one_table():
    reports[first]["servers"] = reports[second]["servers"] = [address[first], address[second]]
    statuses["lease"] = 403
    text = top("--sort", "watches")
    equal(text.replace("\n", "").isprintable(), True, "no control characters")
    contains(text, "controller-manager: unknown (forbidden)")
    equal(text.split("TOP REQUEST\n")[1].split()[0], "alice")
    equal(top("--resources").splitlines()[-1].split()[:2], ["pods", "1.00"])
    long_name = "system:serviceaccount:kube-system:" + "a" * 50
    reports[first]["users"].append(row(long_name, 0))
    heading, *rows = top().split("\n\n")[1].splitlines()
    equal(heading.index(" CPU") <= 50 and long_name in [one.split()[0] for one in rows], True, [heading, *rows])


def json_is_lossless_and_safe_for_a_terminal():
    # The last two would be one row if they were escaped before they are summed.
    names = ["Zoë 名前", HOSTILE.removesuffix("INVALID"), "\x07", r"\x07"]
    reports[first]["users"], reports[second]["users"] = [row(name, 1, topRequest=name) for name in names], []
    shown = on_terminal(COXCTL, "top", "--kubeconfig", kubeconfig(), "-o", "json")
    equal(shown.removesuffix("\n").isprintable(), True, shown)
    for text in shown, top("-o", "json"):
        equal({user["name"]: user["topRequest"] for user in json.loads(text)["users"]}, {name: name for name in names})
    table = top().replace("\n", "")
    equal(table.isascii() and table.isprintable(), True, table)


def a_token_goes_only_to_verified_servers():
    callers.clear()
    contains(top(config=kubeconfig(**{"insecure-skip-tls-verify": True})), "does not verify TLS")
    contains(top(config=kubeconfig(**{"certificate-authority-data": first_ca})), "unreachable")
    equal({port for port, _ in callers}, {first})


def errors_say_what_is_wrong():
    for status, wanted in (
        (403, "permission to get the non-resource URL /debug/load"),
        (401, "rejected the kubeconfig's credentials"),
        (404, "an older release"),
        (200, "not a load report"),
    ):
        statuses[first], reports[first] = status, {"users": "none"}
        code, output = top(check=False)
        equal(code, 1, output)
        contains(output, wanted)
    reports[first] = {
        "users": [7, {"name": [], "cpuCores": 1e300}],
        "servers": [None, "no address", "127.0.0.1\0\r\n:1"],
        "memory": 1,
    }
    equal(len(json.loads(top("-o", "json"))["servers"]), 1, "servers in a malformed report")


main(
    [
        a_sample_sums_all_servers_and_shows_those_that_do_not_respond,
        the_live_view_follows_keys_and_size_and_restores_the_terminal,
        without_a_terminal_it_prints_one_table,
        json_is_lossless_and_safe_for_a_terminal,
        a_token_goes_only_to_verified_servers,
        errors_say_what_is_wrong,
    ]
)
