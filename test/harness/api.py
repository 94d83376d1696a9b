"""The client of the Kubernetes API, and of the datastore's JSON gateway, over HTTP/1.1."""

import base64
import copy
import http.client
import json
import os
import pathlib
import re
import select
import socket
import ssl
import tempfile
import time
import urllib.parse
from collections.abc import Iterator, Mapping
from typing import Any, Self

from harness.checks import Failure, equal

JSON, PROTOBUF = "application/json", "application/vnd.kubernetes.protobuf"
PATCHES = {
    "merge": "application/merge-patch+json",
    "json": "application/json-patch+json",
    "strategic": "application/strategic-merge-patch+json",
    "apply": "application/apply-patch+yaml",
}
# After one of these, the outcome of the request is unknown. A truncated JSON response raises ValueError.
FAILED = (OSError, http.client.HTTPException, ValueError)

Path = str | os.PathLike[str]
Headers = Mapping[str, str] | None
Body = str | bytes | None
Response = tuple[int, http.client.HTTPMessage, bytes]


def tls_context(ca: Path, cert: Path | None = None, key: Path | None = None) -> ssl.SSLContext:
    """Trusts `ca`, and presents the certificate if there is one."""
    context = ssl.create_default_context(cafile=ca)
    if cert:
        context.load_cert_chain(cert, key)
    return context


def content_type(method: str) -> str:
    return PATCHES["merge"] if method == "PATCH" else JSON


def encode(body: object) -> Body:
    return body if body is None or isinstance(body, str | bytes) else json.dumps(body)


def decode(body: bytes) -> Any:
    return json.loads(body) if body[:1] == b"{" else body.decode()


class Credentials:
    """The server, the CA and the key pair that a kubeconfig embeds."""

    def __init__(self, kubeconfig: Path) -> None:
        text = pathlib.Path(kubeconfig).read_text()

        def data(field: str) -> str:
            return base64.b64decode(re.findall(rf'{field}-data: "?([A-Za-z0-9+/=]+)', text)[0]).decode()

        self.authority, self.certificate, self.key = map(
            data, ("certificate-authority", "client-certificate", "client-key")
        )
        self.server: str = re.findall(r'server: "?(https://[^\s"]+)', text)[0]
        self.context = ssl.create_default_context(cadata=self.authority)
        with tempfile.NamedTemporaryFile("w", suffix=".pem") as file:
            file.write(self.certificate + self.key)
            file.flush()
            self.context.load_cert_chain(file.name)

    def client(self, address: str = "", timeout: float = 15) -> "Api":
        """A client of the kubeconfig's server, or of the one at HOST:PORT."""
        return Api(address or self.server, self.context, timeout)


class Refused(Failure):
    """An error response. The code is 0 if there was no response."""

    def __init__(self, method: str, path: str, code: int, body: str) -> None:
        self.code = code
        try:
            self.status = json.loads(body)
        except ValueError:
            self.status = {}
        self.reason = self.status.get("reason", "")
        self.message = self.status.get("message", body)
        super().__init__(f"{method} {path}: {code} {self.reason}: {self.message}")


class Api:
    """A client of one server, for any number of threads.

    Consecutive requests share a connection, and so reach the same API worker, or the same backend of a load balancer.
    Concurrent requests open more. exchange(), request(), stream() and watch() never send a request twice, and raise one
    of FAILED. The other methods are built on send(), which may.
    """

    def __init__(
        self, server: str, context: ssl.SSLContext | None, timeout: float = 60, headers: Headers = None
    ) -> None:
        """`server` is a URL or HOST:PORT. Without `context`, the client uses no TLS. Each request has the `headers`."""
        self.address = server.split("://")[-1]
        self.context, self.timeout, self.headers = context, timeout, dict(headers or {})
        self.idle: list[http.client.HTTPConnection] = []
        self.watching: socket.socket | None = None

    @classmethod
    def of_cluster(cls, status: Mapping[str, Any], timeout: float = 60) -> Self:
        """The administrator's client of a local cluster's first member, from the JSON of coxctl cluster status."""
        return cls(status["members"][0]["api"], tls_context(status["ca"], status["cert"], status["key"]), timeout)

    def new_connection(self) -> Self:
        """A copy that shares no connection with this client."""
        other = copy.copy(self)
        other.idle = []
        return other

    def close(self) -> None:
        """Closes the idle connections. The next request opens a new one."""
        while self.idle:
            self.idle.pop().close()

    def _connect(self) -> http.client.HTTPConnection:
        connection = (
            http.client.HTTPSConnection(self.address, context=self.context, timeout=self.timeout)
            if self.context
            else http.client.HTTPConnection(self.address, timeout=self.timeout)
        )
        connection.connect()
        # As in Go's clients, so that a watch notices when the server's host is gone.
        for option in socket.TCP_KEEPIDLE, socket.TCP_KEEPINTVL:
            connection.sock.setsockopt(socket.IPPROTO_TCP, option, 15)
        connection.sock.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
        return connection

    def _take(self) -> http.client.HTTPConnection:
        """An idle connection that the server has not closed, or a new one."""
        while True:
            try:
                connection = self.idle.pop()
            except IndexError:
                break
            poll = select.poll()
            poll.register(connection.sock, select.POLLIN)
            if not poll.poll(0):
                return connection
            connection.close()
        return self._connect()

    def exchange(self, method: str, path: str, headers: Headers = None, body: Body = None) -> Response:
        """The status, the headers and the body."""
        connection = self._take()
        try:
            connection.request(method, path, body, {**self.headers, **(headers or {})})
            response = connection.getresponse()
            content = response.read()
        except FAILED:
            connection.close()
            raise
        if not response.will_close:
            self.idle.append(connection)
        return response.status, response.headers, content

    def request(self, method: str, path: str, body: object = None, kind: str = "") -> tuple[int, Any]:
        """The status, and the object or text. `kind` is the content type: by default JSON, or a merge patch."""
        headers = {"Content-Type": kind or content_type(method), "Accept": JSON}
        status, _, content = self.exchange(method, path, headers, encode(body))
        return status, decode(content)

    def stream(self, path: str, body: Body = None, timeout: float | None = None) -> http.client.HTTPResponse:
        """The unread response to a GET, or with a body to a POST, on a connection of its own."""
        connection = self._connect()
        connection.sock.settimeout(timeout or self.timeout)
        connection.request("POST" if body else "GET", path, body, self.headers)
        return connection.getresponse()

    def watch(self, path: str) -> Iterator[Any]:
        """The events, with no timeout, until the stream ends or hang_up() is called. A rejection is an ERROR event."""
        connection = self._take()
        self.watching = own = connection.sock
        try:
            connection.request("GET", path, None, {**self.headers, "Accept": JSON})
            response = connection.getresponse()
            own.settimeout(None)
            if response.status == 200:
                yield from map(json.loads, iter(response.readline, b""))
            else:
                yield {"type": "ERROR", "object": {"code": response.status}}
        finally:
            self.watching = None
            connection.close()

    def hang_up(self) -> None:
        """Ends the watch() of another thread."""
        if watching := self.watching:
            watching.shutdown(socket.SHUT_RDWR)

    def send(self, method: str, path: str, headers: Headers = None, body: Body = None) -> Response:
        """Like exchange(), but tries once more if the connection breaks. Without a response, the status is 0."""
        for _ in range(2):
            try:
                return self.exchange(method, path, headers, body)
            except (OSError, http.client.HTTPException) as error:
                reason = f"no answer: {error}"
                if isinstance(error, TimeoutError):
                    break
        return 0, http.client.HTTPMessage(), reason.encode()

    def call(
        self, method: str, path: str, body: object = None, kind: str = "", accept: str = JSON, **query: object
    ) -> Any:
        """The object or text of the response. Raises Refused for an error."""
        if query:
            words = {name: str(value).lower() if isinstance(value, bool) else value for name, value in query.items()}
            path += ("&" if "?" in path else "?") + urllib.parse.urlencode(words)
        headers = {"Accept": accept} | ({} if body is None else {"Content-Type": kind or content_type(method)})
        status, _, content = self.send(method, path, headers, encode(body))
        if status == 0 or status >= 400:
            raise Refused(method, path, status, content.decode())
        return decode(content)

    def expect(self, status: int, method: str, path: str, body: object = None, **headers: str) -> Any:
        """The JSON of the response, which must have this status. In the names of headers, _ stands for -."""
        fields = {"Content-Type": content_type(method)} | {k.replace("_", "-"): v for k, v in headers.items()}
        got, _, content = self.send(method, path, fields, json.dumps(body) if body else None)
        equal(got, status, f"{method} {path}: {content!r}")
        return json.loads(content or "null")

    def until_done(self, method: str, path: str, body: object = None, accept: str = PROTOBUF) -> bytes:
        """Retries for a minute while the server is unavailable. A write that is already done has succeeded."""
        deadline = time.monotonic() + 60
        headers = {"Content-Type": content_type(method), "Accept": accept}
        while True:
            status, _, content = self.send(method, path, headers, encode(body))
            if status // 100 == 2 or (method, status) in (("POST", 409), ("DELETE", 404)):
                return content
            if status not in (0, 429, 500, 503, 504) or time.monotonic() > deadline:
                raise Failure(f"{method} {path}: status {status}: {content[:300]!r}")
            time.sleep(0.1)

    def read(self, path: str) -> Any:
        """The object, with the retries of until_done()."""
        return json.loads(self.until_done("GET", path, accept=JSON))

    def is_ready(self) -> bool:
        return self.send("GET", "/readyz")[0] == 200
