"""A client of the Kubernetes API with one connection, as other languages' clients are: nothing is sent twice, and a connection that the server closed is made anew."""
import base64
import http.client
import json
import pathlib
import re
import select
import socket
import ssl
import tempfile

FAILED = (OSError, http.client.HTTPException, ValueError)  # ValueError: half an answer is no JSON


class Credentials:
    """Of a kubeconfig."""

    def __init__(self, kubeconfig):
        text = pathlib.Path(kubeconfig).read_text()

        def data(field):
            return base64.b64decode(re.search(rf'{field}: "?([A-Za-z0-9+/=]+)', text).group(1)).decode()
        self.authority, self.certificate, self.key = (data(f) for f in ("certificate-authority-data", "client-certificate-data", "client-key-data"))
        self.server = re.search(r'server: "?(https://[^\s"]+)', text).group(1)
        self.context = ssl.create_default_context(cadata=self.authority)
        with tempfile.NamedTemporaryFile("w", suffix=".pem") as f:
            f.write(self.certificate + self.key)
            f.flush()
            self.context.load_cert_chain(f.name)


class Api:
    def __init__(self, credentials, server=None, timeout=15):
        self.context, self.timeout, self.connection = credentials.context, timeout, None
        self.address = (server or credentials.server).removeprefix("https://")

    def close(self):
        if self.connection:
            self.connection.close()
        self.connection = None

    def hang_up(self):
        """From another thread: whoever reads on it finds its end."""
        connection = self.connection
        if connection and connection.sock:
            connection.sock.shutdown(socket.SHUT_RDWR)

    def _connected(self):
        """Nothing comes on an idle connection but its end."""
        if self.connection and select.select([self.connection.sock], [], [], 0)[0]:
            self.close()
        if self.connection is None:
            connection = http.client.HTTPSConnection(self.address, context=self.context, timeout=self.timeout)
            connection.connect()
            # As Go's clients do, so that a watch notices when the other side is gone.
            for option, value in ((socket.TCP_KEEPIDLE, 15), (socket.TCP_KEEPINTVL, 15)):
                connection.sock.setsockopt(socket.IPPROTO_TCP, option, value)
            connection.sock.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
            self.connection = connection
        return self.connection

    def _send(self, method, path, body, kind):
        connection = self._connected()
        connection.request(method, path, None if body is None else json.dumps(body), {"Content-Type": kind, "Accept": "application/json"})
        return connection.getresponse()

    def ask(self, method, path, body=None, kind="application/json"):
        """(status, object); one of FAILED when what became of it is unknown."""
        try:
            response = self._send(method, path, body, kind)
            text = response.read()
            if response.will_close:
                self.close()
            return response.status, json.loads(text) if text[:1] in (b"{", b"[") else text.decode()
        except FAILED:
            self.close()
            raise

    def watch(self, path):
        """Its events, until the stream ends."""
        try:
            response = self._send("GET", path, None, "application/json")
            self.connection.sock.settimeout(None)
            if response.status != 200:
                yield {"type": "ERROR", "object": {"code": response.status}}
                return
            while line := response.readline():
                yield json.loads(line)
        finally:
            self.close()
