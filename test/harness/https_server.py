"""An HTTPS server of a test's own, on loopback: a webhook, for example."""
import base64
import http.server
import json
import pathlib
import ssl
import threading

from harness import free_port, run, scratch


class Json(http.server.BaseHTTPRequestHandler):
    """Says JSON. To what is posted, that is answer(path, request) of the class that is made from it."""
    protocol_version = "HTTP/1.1"

    def do_POST(self):
        self.say(self.answer(self.path, json.loads(self.rfile.read(int(self.headers["content-length"])))))

    def say(self, thing, status=200):
        body = json.dumps(thing).encode()
        self.send_response(status)
        self.send_header("content-type", "application/json")
        self.send_header("content-length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *args):
        pass


def serve(handler, service, client_ca=None):
    """As localhost and as SERVICE. Answers its port and its certificate, as a caBundle wants it."""
    port = free_port()
    key, cert = pathlib.Path(scratch()) / "hook.key", pathlib.Path(scratch()) / "hook.crt"
    run("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-nodes", "-keyout", key, "-out", cert, "-days", "2",
        "-subj", "/CN=hook", "-addext", f"subjectAltName=DNS:localhost,DNS:{service},IP:127.0.0.1")
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(cert, key)
    if client_ca:
        tls.verify_mode = ssl.CERT_OPTIONAL
        tls.load_verify_locations(client_ca)
    server = http.server.ThreadingHTTPServer(("127.0.0.1", port), handler)
    server.daemon_threads = True
    server.handle_error = lambda *_: None  # clients that gave up
    server.socket = tls.wrap_socket(server.socket, server_side=True)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    return port, base64.b64encode(cert.read_bytes()).decode()
