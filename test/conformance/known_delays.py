#!/usr/bin/env python3
"""coxctl bench gets the percentiles of a server with known delays to within 1%. It needs idle cores."""

import asyncio
import contextlib
import itertools
import json
import pathlib
import socket
import threading
import time

from harness import COXCTL, equal, main, run, scratch

# Of every 1,000 gets, in seconds. Each percentile below is in the middle of its step.
DELAYS = [0.4] * 700 + [0.6] * 250 + [1.0] * 45 + [1.5] * 5
PERCENTILES = {"p50": 400, "p90": 600, "p99": 1000, "p99.9": 1500}
listener = socket.create_server(("127.0.0.1", 0), backlog=4096)
delays = iter(())


async def respond(reader, writer):
    """Enough of an API server, whose gets of a ConfigMap wait."""
    with contextlib.suppress(asyncio.IncompleteReadError, OSError), contextlib.closing(writer):
        while head := (await reader.readuntil(b"\r\n\r\n")).lower():
            if b"content-length:" in head:
                await reader.readexactly(int(head.split(b"content-length:")[1].split()[0]))
            if head.startswith(b"get /api/v1/namespaces/default/configmaps/"):
                await asyncio.sleep(next(delays))
            writer.write(b"HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\n{}")


async def serve():
    await (await asyncio.start_server(respond, sock=listener)).serve_forever()


def latencies(*flags):
    kubeconfig = pathlib.Path(scratch(), "kubeconfig")
    cluster = {"name": "c", "cluster": {"server": f"http://127.0.0.1:{listener.getsockname()[1]}"}}
    context = {"name": "c", "context": {"cluster": "c"}}
    kubeconfig.write_text(json.dumps({"current-context": "c", "clusters": [cluster], "contexts": [context]}))
    report = run(COXCTL, "bench", "api-get", "--kubeconfig", kubeconfig, "--keys", "1", "-o", "json", *flags)
    return json.loads(report)["targets"][0]["rows"][0]["latency_ms"]


def expect(measured, true_ms):
    print("#", measured)
    for name, ms in true_ms.items():
        equal(ms <= measured[name] <= ms * 1.01, True, f"{name} is {measured[name]}, but should be {ms}")


def both_loops_get_the_distribution():
    global delays
    for pace in ("--rate", "200"), ("--clients", "100"):
        delays = itertools.cycle(DELAYS[i * 337 % 1000] for i in range(1000))
        expect(latencies(*pace, "--operations", "2000"), PERCENTILES)


def a_pause_has_its_true_size():
    """What is due in the two seconds from the 200th get on waits until they are over."""

    def with_pause():
        yield from [0] * 200
        end = time.monotonic() + 2
        while True:
            yield max(0, end - time.monotonic())

    global delays
    for clients in "1", "1000":
        delays = with_pause()
        # The slowest hundredth of 600 were due in the first 0.06 seconds of the pause.
        expect(latencies("--rate", "100", "--clients", clients, "--operations", "600"), {"p99": 1935, "max": 1995})


threading.Thread(target=asyncio.run, args=(serve(),), daemon=True).start()
main([both_loops_get_the_distribution, a_pause_has_its_true_size])
