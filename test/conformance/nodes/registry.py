"""A registry for the hosts in namespaces, on their switch."""

import base64
import hashlib
import http.server
import json
import pathlib
import socketserver
import ssl
import threading

from conformance.nodes.images import Archive, busybox, layer
from conformance.nodes.node_host import WAIT
from harness import run
from harness.namespaces import DISKS, OWN

REGISTRY = "registry.example.com"


def busybox_image(name: str) -> Archive:
    archive = Archive()
    archive.add(name, [layer(busybox())], Cmd=WAIT)
    return archive


class Registry(http.server.BaseHTTPRequestHandler):
    """It has BusyBox under every name. Those below shop/ need ann's password."""

    PASSWORD = "swordfish"
    MANIFEST_TYPE = "application/vnd.oci.image.manifest.v1+json"
    archive = Archive()

    def content(self) -> bytes:
        if "/blobs/" in self.path:
            return bytes(self.archive.files[self.path.partition("sha256:")[2][:64]])

        def describe(kind: str, digest: str) -> dict[str, object]:
            size = len(self.archive.files[digest])
            return {"mediaType": f"application/vnd.oci.image.{kind}", "digest": f"sha256:{digest}", "size": size}

        (image,) = self.archive.images
        parts = {
            "config": describe("config.v1+json", image["Config"]),
            "layers": [describe("layer.v1.tar", image["Layers"][0])],
        }
        return json.dumps({"schemaVersion": 2, "mediaType": self.MANIFEST_TYPE, **parts}).encode()

    def do_GET(self) -> None:
        login = "Basic " + base64.b64encode(f"ann:{self.PASSWORD}".encode()).decode()
        is_allowed = not self.path.startswith("/v2/shop/") or self.headers["Authorization"] == login
        body = self.content() if is_allowed else b""
        self.send_response_only(200 if is_allowed else 401)
        self.send_header("WWW-Authenticate", 'Basic realm="shop"')
        self.send_header("Content-Type", self.MANIFEST_TYPE)
        self.send_header("Content-Length", str(len(body)))
        self.send_header("Docker-Content-Digest", "sha256:" + hashlib.sha256(body).hexdigest())
        self.end_headers()
        self.wfile.write(body if self.command == "GET" else b"")

    do_HEAD = do_GET


def start_registry(certificate: pathlib.Path) -> None:
    """At the port 5000. It writes its certificate to that file."""
    key = DISKS / "registry.key"
    request = "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=registry"
    request += f" -addext subjectAltName=DNS:{REGISTRY}"
    run("openssl", *request.split(), "-keyout", key, "-out", certificate)
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(certificate, key)
    Registry.archive = busybox_image("app:1")
    server = socketserver.ThreadingTCPServer((OWN, 5000), Registry)
    server.socket = tls.wrap_socket(server.socket, server_side=True, do_handshake_on_connect=False)
    threading.Thread(target=server.serve_forever, daemon=True).start()
