"""Slow disks and links for unmodified programs on the hosts of namespaces.py. Needs neither netem nor FUSE."""

import contextlib
import ctypes
import heapq
import itertools
import os
import platform
import select
import socket
import struct
import threading
import time
from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import TypeVar

from harness import Skip, run
from harness.namespaces import NamespaceHost

T = TypeVar("T")
LIBC = ctypes.CDLL(None, use_errno=True)


class SlowDisk:
    """Delays each fsync of the processes that `launch` starts by `seconds`, through seccomp_unotify(2)."""

    def __init__(self) -> None:
        self.seconds = 0.0
        self._launcher = ThreadPoolExecutor(1)
        threading.Thread(target=self._serve, args=(self.launch(self._install_filter),), daemon=True).start()

    def launch(self, start: Callable[[], T]) -> T:
        """Calls `start` on the thread whose child processes inherit the filter."""
        return self._launcher.submit(start).result()

    @staticmethod
    def _install_filter() -> int:
        seccomp, fsync, fdatasync = {"x86_64": (317, 74, 75), "aarch64": (277, 82, 83)}[platform.machine()]
        load, jump_if, result, allow, notify = 0x20, 0x15, 6, 0x7FFF0000, 0x7FC00000
        steps = [(load, 0, 0, 0), (jump_if, 2, 0, fsync), (jump_if, 1, 0, fdatasync)]
        steps += [(result, 0, 0, allow), (result, 0, 0, notify)]
        code = ctypes.create_string_buffer(b"".join(struct.pack("HBBI", *step) for step in steps))
        set_filter, spec_allow, new_listener, wait_killable = 1, 4, 8, 32
        program = struct.pack("HP", len(steps), ctypes.addressof(code))
        listener: int = LIBC.syscall(seccomp, set_filter, spec_allow | new_listener | wait_killable, program)
        if listener < 0:
            raise Skip(f"slow disks need the seccomp of Linux 5.19: {os.strerror(ctypes.get_errno())}")
        return listener

    def _serve(self, listener: int) -> None:
        receive, send, proceed = ctypes.c_ulong(0xC0502100), ctypes.c_ulong(0xC0182101), 1

        def release(call: bytes, began: float) -> None:
            while (left := began + self.seconds - time.monotonic()) > 0:
                time.sleep(min(left, 0.05))
            LIBC.ioctl(listener, send, call + struct.pack("qiI", 0, 0, proceed))

        while True:
            notice = ctypes.create_string_buffer(80)
            if LIBC.ioctl(listener, receive, notice) != 0:
                continue
            if self.seconds:
                threading.Thread(target=release, args=(notice.raw[:8], time.monotonic()), daemon=True).start()
            else:
                release(notice.raw[:8], 0)


@contextlib.contextmanager
def slow_disks(disks: Iterable[SlowDisk], seconds: float) -> Iterator[None]:
    """Meanwhile, each fsync takes `seconds`."""
    with contextlib.ExitStack() as stack:
        for disk in disks:
            stack.callback(setattr, disk, "seconds", disk.seconds)
            disk.seconds = seconds
        yield


def _tap(host: NamespaceHost) -> socket.socket:
    sol_packet, vnet_header, ignore_outgoing, all_protocols = 263, 15, 23, 3
    tap = socket.socket(socket.AF_PACKET, socket.SOCK_RAW, 0)
    tap.setsockopt(sol_packet, vnet_header, 1)  # keeps the checksum and segmentation offloads
    tap.setsockopt(sol_packet, ignore_outgoing, 1)
    tap.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 8 << 20)
    tap.bind((host.name, all_protocols))
    return tap


def _relay(routes: dict[tuple[socket.socket, bytes], socket.socket], delay: float, mbit: float, end: int) -> None:
    """Forwards frames by their tap and IP destination, until `end` is readable and none is in flight."""
    ether_type, destination, buffer_seconds = slice(22, 24), slice(40, 44), 0.05
    flying: list[tuple[float, int, socket.socket, bytes]] = []
    busy_until, order = dict.fromkeys(routes, 0.0), itertools.count()
    sources: list[int | socket.socket] = [*set(routes.values()), end]
    while sources or flying:
        for tap in select.select(sources, [], [], max(0, flying[0][0] - time.monotonic()) if flying else None)[0]:
            if isinstance(tap, int):
                sources = []
                continue
            frame, now = tap.recv(1 << 17), time.monotonic()
            route = tap, frame[destination]
            if frame[ether_type] == b"\x08\x00" and route in routes and busy_until[route] < now + buffer_seconds:
                busy_until[route] = max(now, busy_until[route]) + len(frame) * 8e-6 / mbit
                heapq.heappush(flying, (busy_until[route] + delay, next(order), routes[route], frame))
        while flying and flying[0][0] <= time.monotonic():
            _, _, out, frame = heapq.heappop(flying)
            out.send(frame)


@contextlib.contextmanager
def slow_links(
    pairs: Iterable[tuple[NamespaceHost, NamespaceHost]], round_trip: float = 0, mbit: float = float("inf")
) -> Iterator[None]:
    """Meanwhile, a thread instead of the switch carries the packets between the own addresses of each pair.

    Each direction has `mbit` Mbit/s and a buffer of 50 ms. The hosts must keep their power, and cannot be cut off.
    """
    ways = [way for a, b in pairs for way in ((a, b), (b, a))]
    with contextlib.ExitStack() as stack:
        taps = {host: stack.enter_context(_tap(host)) for host in {a for a, _ in ways}}
        routes = {(taps[a], socket.inet_aton(b.address)): taps[b] for a, b in ways}
        end = os.eventfd(0)
        stack.callback(os.close, end)
        relay = stack.enter_context(ThreadPoolExecutor(1)).submit(_relay, routes, round_trip / 2, mbit, end)
        stack.callback(relay.result)
        stack.callback(os.eventfd_write, end, 1)
        rules = "".join(f'iifname "{a.name}" ip daddr {b.address} drop; ' for a, b in ways)
        run("nft", f"add chain bridge chaos slow {{ type filter hook forward priority 0; {rules}}}")
        stack.callback(run, "nft", "flush chain bridge chaos slow")
        yield
