"""A mock of one S3 bucket for small objects, in this process. It checks no signature, and has no multipart uploads."""

import contextlib
import http.server
import re
import socketserver
import threading
import time
import urllib.parse
from xml.sax.saxutils import escape


class Bucket(socketserver.ThreadingTCPServer):
    """Serves any bucket name, in path style, at `endpoint` until the program ends."""

    daemon_threads = True

    def __init__(self, address: str, access_key: str = "", region: str = "") -> None:
        """With `access_key` and `region`, it rejects a request that names others."""
        super().__init__((address, 0), _Handler)
        self.credential = f"={access_key}/.*/{region}/" if access_key else ""
        self.endpoint = f"http://{address}:{self.server_address[1]}"
        self.objects: dict[str, tuple[bytes, str]] = {}  # the content and the time of its upload, by key
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def listing(self, prefix: str) -> bytes:
        items = "".join(
            f"<Contents><Key>{escape(key)}</Key><Size>{len(data)}</Size><LastModified>{at}</LastModified></Contents>"
            for key, (data, at) in sorted(self.objects.copy().items())
            if key.startswith(prefix)
        )
        return f"<ListBucketResult><IsTruncated>false</IsTruncated>{items}</ListBucketResult>".encode()


class _Handler(http.server.BaseHTTPRequestHandler):
    server: Bucket

    def respond(self, status: int, body: bytes = b"") -> None:
        self.send_response(status)
        self.send_header("Content-Length", str(len(body)))
        with contextlib.suppress(ConnectionError):  # the client may have lost power
            self.end_headers()
            if self.command != "HEAD":
                self.wfile.write(body)

    def parse_request(self) -> bool:
        if not super().parse_request():
            return False
        if re.search(self.server.credential, self.headers.get("Authorization", "")):
            return True
        self.respond(403, b"<Error><Code>AccessDenied</Code></Error>")
        return False

    def key(self) -> str:
        return urllib.parse.unquote(urllib.parse.urlsplit(self.path).path[1:].partition("/")[2])

    def do_GET(self) -> None:
        if not self.key():
            query = dict(urllib.parse.parse_qsl(urllib.parse.urlsplit(self.path).query))
            self.respond(200, self.server.listing(query.get("prefix", "")))
        elif found := self.server.objects.get(self.key()):
            self.respond(200, found[0])
        else:
            self.respond(404, b"<Error><Code>NoSuchKey</Code></Error>")

    do_HEAD = do_GET

    def do_PUT(self) -> None:
        size = int(self.headers["Content-Length"])
        if len(data := self.rfile.read(size)) == size:
            self.server.objects[self.key()] = data, time.strftime("%FT%T.000Z", time.gmtime())
            self.respond(200)

    def do_DELETE(self) -> None:
        self.server.objects.pop(self.key(), None)
        self.respond(204)

    def log_message(self, format: str, *args: object) -> None:
        pass
