"""Trials of each header that the source names: repeated after many others, and as one long list."""

import contextlib
import functools
import re
import socket
import ssl
from collections.abc import Iterator

from conformance.amplification.plane import Plane, Trial
from harness import SOURCE

FIELDS, FRAME_BYTES = 12_000, 16384
HEADERS, RESET, SETTINGS, GOAWAY, CONTINUATION = 1, 3, 4, 7, 9
Fields = list[tuple[str, str]]


def known_names() -> list[str]:
    use = re.compile(r'(?:header\(|headers(?:\(\))?\.(?:get|all|has)\(|name\.view\(\) [!=]= )"([a-z-]+)"')
    files = (file for folder in ("net", "apiserver") for file in (SOURCE / folder).rglob("*.cc"))
    return sorted({name for file in files for name in use.findall(file.read_text())})


def hpack_string(text: str) -> bytes:
    length, rest = [min(len(text), 127)], len(text) - 127
    while rest >= 128:
        length.append(rest & 127 | 128)
        rest >>= 7
    return bytes(length + [rest] * (rest >= 0)) + text.encode()


def frame(kind: int, flags: int, stream: int, payload: bytes) -> bytes:
    return len(payload).to_bytes(3) + bytes([kind, flags]) + stream.to_bytes(4) + payload


def encode(protocol: str, fields: Fields) -> bytes:
    if protocol != "h2":
        return ("GET /livez HTTP/1.1\r\nhost: a\r\n" + "".join(f"{n}: {v}\r\n" for n, v in fields) + "\r\n").encode()
    fields = [(":method", "GET"), (":scheme", "https"), (":path", "/livez"), *fields]
    block = b"".join(b"\0" + hpack_string(name) + hpack_string(value) for name, value in fields)
    out = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + frame(SETTINGS, 0, 0, b"")
    for at in range(0, len(block), FRAME_BYTES):
        flags = (at == 0) | 4 * (at + FRAME_BYTES >= len(block))  # the end of the stream, and of the headers
        out += frame(CONTINUATION if at else HEADERS, flags, 1, block[at : at + FRAME_BYTES])
    return out


def send(plane: Plane, protocol: str, name: str, is_list: bool, share: float) -> int:
    values = [f"{i:x}" for i in range(int(share * FIELDS))]
    own = [(name, ",".join(values))] if is_list else [(name, value) for value in values]
    request = encode(protocol, [(value.rjust(min(len(name), 6), "x"), "") for value in values] + own)
    context = ssl.create_default_context(cafile=plane.api.ca)
    context.set_alpn_protocols([protocol])
    plain = socket.create_connection(("127.0.0.1", plane.api.port), 60)
    # The server may reject the request before it has read all of it.
    with (
        context.wrap_socket(plain, server_hostname="127.0.0.1") as tls,
        contextlib.suppress(ConnectionError, ssl.SSLEOFError),
    ):
        tls.sendall(request)
        with tls.makefile("rb") as file:
            while (head := file.read(9)) and protocol == "h2" and head[3] not in (HEADERS, RESET, GOAWAY):
                file.read(int.from_bytes(head[:3]))
    return len(request)


def trials(plane: Plane) -> Iterator[tuple[str, Trial]]:
    for name in known_names():
        for protocol in "h2", "http/1.1":
            for form in "repeated", "list":
                yield (
                    f"headers {protocol} {name} {form}",
                    functools.partial(send, plane, protocol, name, form == "list"),
                )
