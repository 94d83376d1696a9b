"""A KMS v2 plugin with just enough HTTP/2 and protobuf for one client. It only inverts bits.

Other gRPC servers override respond().
"""

import contextlib
import socket
import struct
import threading

DATA, HEADERS, SETTINGS = 0, 1, 4
END_STREAM, END_HEADERS = 1, 4


def frame(kind, flags, stream, payload=b""):
    return len(payload).to_bytes(3, "big") + struct.pack(">BBI", kind, flags, stream) + payload


def header(name, value):
    return b"\0" + bytes([len(name)]) + name + bytes([len(value)]) + value


def varint(number):
    return bytes([number]) if number < 128 else bytes([number & 127 | 128]) + varint(number >> 7)


def message(*values):
    """Fields 1, 2, ..., each bytes or an integer."""
    return b"".join(
        varint(number << 3) + varint(value)
        if isinstance(value, int)
        else varint(number << 3 | 2) + varint(len(value)) + value
        for number, value in enumerate(values, 1)
    )


def fields(data):
    """Of a message that has only bytes, each shorter than 16 KiB."""
    out = {}
    while data:
        start, size = (2, data[1]) if data[1] < 128 else (3, data[1] & 127 | data[2] << 7)
        out[data[0] >> 3], data = data[start : start + size], data[start + size :]
    return out


class FakeKms:
    def __init__(self, path):
        self.key_id = b"kek-1"
        self.hangs = False
        self.decrypt_hangs = False
        self.decrypts_to_fail = 0
        self.listener = socket.socket(socket.AF_UNIX)
        self.listener.bind(path)
        self.listener.listen()
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self):
        while True:
            threading.Thread(target=self.serve, args=(self.listener.accept()[0],), daemon=True).start()

    def respond(self, request):
        """The fields tell the methods apart: Status has none, and only Decrypt has a key ID."""
        if not request:
            return message(b"v2", b"ok", self.key_id)
        inverted = bytes(byte ^ 0xFF for byte in request[1])
        return message(inverted) if 3 in request else message(inverted, self.key_id)

    def serve(self, connection):
        with connection, connection.makefile("rb") as reader, contextlib.suppress(OSError):
            reader.read(24)
            connection.sendall(frame(SETTINGS, 0, 0) + frame(SETTINGS, 1, 0))
            while head := reader.read(9):
                kind, _, stream = struct.unpack(">BBI", head[3:])
                payload = reader.read(int.from_bytes(head[:3], "big"))
                if kind != DATA or not payload or self.hangs:
                    continue
                request = fields(payload[5:])
                if 3 in request and self.decrypt_hangs:
                    continue
                headers = header(b":status", b"200") + header(b"content-type", b"application/grpc")
                if 3 in request and self.decrypts_to_fail > 0:
                    self.decrypts_to_fail -= 1
                    throttled = headers + header(b"grpc-status", b"8")
                    connection.sendall(frame(HEADERS, END_HEADERS | END_STREAM, stream, throttled))
                    continue
                body = self.respond(request)
                connection.sendall(
                    frame(HEADERS, END_HEADERS, stream, headers)
                    + frame(DATA, 0, stream, struct.pack(">BI", 0, len(body)) + body)
                    + frame(HEADERS, END_HEADERS | END_STREAM, stream, header(b"grpc-status", b"0"))
                )
