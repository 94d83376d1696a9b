#!/usr/bin/env python3
"""Requests that are in progress while the API server reloads its watch cache from the datastore."""

import contextlib
import http.client
import json
import select
import socket
import threading
import time

from harness import COXSWAIN, equal, eventually, free_port, main, stores


class Relay:
    """Forwards TCP connections. While it is interrupted, it closes the open ones and holds back new ones."""

    def __init__(self, port):
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.port = self.listener.getsockname()[1]
        self.target = ("127.0.0.1", port)
        self.is_open = threading.Event()
        self.is_open.set()
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self):
        while True:
            threading.Thread(target=self.forward, args=(self.listener.accept()[0],), daemon=True).start()

    def forward(self, client):
        self.is_open.wait()
        with client, socket.create_connection(self.target) as server, contextlib.suppress(OSError):
            while self.is_open.is_set():
                for source in select.select([client, server], [], [], 0.05)[0]:
                    if not (data := source.recv(65536)):
                        return
                    (server if source is client else client).sendall(data)

    @contextlib.contextmanager
    def interrupted(self):
        self.is_open.clear()
        try:
            yield
        finally:
            self.is_open.set()


store = stores.Store("reload").start()
store.ready()
relay = Relay(int(store.client.rpartition(":")[2]))
ADMISSION = "/apis/admissionregistration.k8s.io/v1"
ROLES = "/apis/rbac.authorization.k8s.io/v1/clusterroles"


def begin(port, method, path, body=None):
    """Sends the headers. The returned function sends the body, and its result reads the response."""
    connection = http.client.HTTPConnection("127.0.0.1", port, timeout=30)
    data = json.dumps(body).encode() if body else b""
    connection.request(method, path, headers={"Content-Type": "application/json", "Content-Length": len(data)})

    def receive():
        with contextlib.closing(connection):
            response = connection.getresponse()
            return response.status, response.read().decode()

    return lambda: connection.send(data) or receive


def call(port, method, path, body=None):
    try:
        return begin(port, method, path, body)()()
    except OSError as error:
        return 0, str(error)


def deny_new_roles(port):
    rule = {"apiGroups": ["*"], "apiVersions": ["*"], "operations": ["CREATE"], "resources": ["clusterroles"]}
    policy = {"matchConstraints": {"resourceRules": [rule]}, "validations": [{"expression": "false"}]}
    binding = {"policyName": "deny", "validationActions": ["Deny"]}
    for resource, spec in (("validatingadmissionpolicies", policy), ("validatingadmissionpolicybindings", binding)):
        status, text = call(port, "POST", f"{ADMISSION}/{resource}", {"metadata": {"name": "deny"}, "spec": spec})
        equal(status in (201, 409), True, text)


def wait_for(port, path, status=200):
    eventually(f"{path} returns {status}", lambda: call(port, "GET", path)[0] == status)


@contextlib.contextmanager
def api_server(store_port, workers):
    port = free_port()
    flags = [f"--store=127.0.0.1:{store_port}", f"--listen-api=127.0.0.1:{port}", f"--api-workers={workers}"]
    server = stores.spawn([COXSWAIN, "apiserver", "--insecure", *flags], "reload.log")
    try:
        wait_for(port, "/readyz")
        yield port
    finally:
        server.terminate()
        server.wait()


def check_admission(port, name):
    deny_new_roles(port)
    role = {"metadata": {"name": name}}
    eventually("the policy is in force", lambda: call(port, "POST", ROLES + "?dryRun=All", role)[0] == 422)

    send_body = begin(port, "POST", ROLES, role)
    # These pauses only make a fault more likely to show.
    time.sleep(0.2)
    with relay.interrupted():
        wait_for(port, "/readyz/informer-sync", 500)
        receive = send_body()
        time.sleep(0.2)
    status, text = receive()
    equal(status, 422, text)
    wait_for(port, "/readyz")
    equal(call(port, "GET", f"{ROLES}/{name}")[0], 404)


def admission_policies_stay_in_force():
    for workers in (1, 3):
        with api_server(relay.port, workers) as port:
            check_admission(port, f"forbidden-{workers}")


CRDS = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions"
WIDGETS = "/apis/example.com/v1/widgets"


def define_widgets(port, **metadata):
    """With one object."""
    version = {"name": "v1", "served": True, "storage": True, "schema": {"openAPIV3Schema": {"type": "object"}}}
    names = {"plural": "widgets", "kind": "Widget"}
    spec = {"group": "example.com", "scope": "Cluster", "names": names, "versions": [version]}
    equal(call(port, "POST", CRDS, {"metadata": {"name": "widgets.example.com"}, "spec": spec})[0], 201)
    wait_for(port, WIDGETS)
    widget = {"apiVersion": "example.com/v1", "kind": "Widget", "metadata": metadata}
    equal(call(port, "POST", WIDGETS, widget)[0], 201)


def a_crd_that_was_recreated_meanwhile_keeps_its_objects():
    with api_server(relay.port, 3) as port, api_server(relay.target[1], 3) as other:
        define_widgets(port, name="old", finalizers=["example.com/hold"])
        equal(call(port, "DELETE", CRDS + "/widgets.example.com")[0], 200)
        eventually("the CRD's objects are being deleted", lambda: "deletionTimestamp" in call(port, "GET", WIDGETS)[1])
        with relay.interrupted():
            wait_for(port, "/readyz/informer-sync", 500)
            old = json.loads(call(other, "GET", WIDGETS + "/old")[1])
            old["metadata"]["finalizers"] = []
            equal(call(other, "PUT", WIDGETS + "/old", old)[0], 200)
            wait_for(other, CRDS + "/widgets.example.com", 404)
            define_widgets(other, name="new")
            time.sleep(0.5)  # for the finalizer's next attempt
        wait_for(port, "/readyz")
        time.sleep(0.5)
        equal(call(port, "GET", WIDGETS + "/new")[0], 200)
        idle = 'workqueue_depth{name="customresourcedefinition-controller"} 0\n'
        eventually("the workers queue no CRDs", lambda: idle in call(port, "GET", "/metrics")[1])


main([admission_policies_stay_in_force, a_crd_that_was_recreated_meanwhile_keeps_its_objects])
