#!/usr/bin/env python3
"""A stack overflow in the server logs a backtrace and the request or object in hand, and ends it by the signal."""

import contextlib
import http.client
import json
import os
import pathlib
import re
import resource
import signal

from harness import COXSWAIN, contains, equal, eventually, free_port, main, run
from harness.stores import Store, root, spawn

MAPS = "/api/v1/namespaces/default/configmaps"
REQUEST = f"serving system:insecure at 127.0.0.1: GET {MAPS}/poison"
OBJECT = "caching /registry/configmaps/default/poison"
os.environ["COXSWAIN_FAILPOINT"] = f"overflow:{REQUEST};overflow:{OBJECT}"
resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
store = Store("store").start()


def crash_report(name, method, path, body=None, *flags):
    """The log of an API server that has received the request."""
    port = free_port()
    command = [COXSWAIN, "apiserver", "--insecure", "--store", store.client, "--listen-api", f"127.0.0.1:{port}"]
    server = spawn([*command, "--api-workers", 3, *flags], name + ".log")

    def send(*request):
        connection = http.client.HTTPConnection("127.0.0.1", port, timeout=30)
        with contextlib.suppress(OSError, http.client.HTTPException):
            connection.request(*request, {"Authorization": "Bearer canary", "Content-Type": "application/json"})
            return connection.getresponse().status
        return None

    eventually("it is ready", lambda: send("GET", "/readyz", None) == 200, 60)
    send(method, path, body)
    equal(server.wait(30), -signal.SIGSEGV)
    return pathlib.Path(root, name + ".log").read_text()


def a_request_is_named_without_its_credentials():
    store.ready()
    log = crash_report("request", "GET", MAPS + "/poison?token=canary")
    equal(bool(re.search(r"crash: SIGSEGV at address 0x\w+ on thread api-[123]\n", log)), True, log)
    contains(log, f"crash: activity: {REQUEST}\n")
    equal("canary" in log, False)
    offset, symbol = re.search(r"crash: #1 exe\+(0x\w+) (.*)", log).groups()
    contains(symbol, "overflow_stack")
    contains(run("addr2line", "-fCe", COXSWAIN, offset, timeout=120), "overflow_stack")


def an_object_is_named_in_a_json_log():
    log = crash_report("object", "POST", MAPS, '{"metadata": {"name": "poison"}}', "--logging-format=json")
    report = [line["msg"] for line in map(json.loads, log.splitlines()) if line["logger"] == "crash"]
    equal((report[0].split()[-1], report[-1]), ("api", "activity: " + OBJECT))


main([a_request_is_named_without_its_credentials, an_object_is_named_in_a_json_log])
