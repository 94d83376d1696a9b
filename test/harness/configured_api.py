"""An API server that tests restart with other flags, and the files and webhooks that those flags name.

If KUBE_APISERVER is the path of upstream's binary, that runs instead, to confirm a test's expectations.
"""

import base64
import json
import os
import pathlib
import urllib.request

from harness import COXSWAIN, contains, equal, run, scratch
from harness.api import tls_context
from harness.api_servers import LoneApi, key_pair

PROGRAM = os.environ.get("KUBE_APISERVER", COXSWAIN)
NS = "/api/v1/namespaces/default"
RBAC = "/apis/rbac.authorization.k8s.io/v1"


def write(name, content):
    """Returns the path. Anything but a string is written as JSON."""
    path = pathlib.Path(scratch(), name)
    path.write_text(content if isinstance(content, str) else json.dumps(content))
    return str(path)


def config(kind, group="apiserver.config.k8s.io/v1", **fields):
    return {"apiVersion": group, "kind": kind, **fields}


def certificate(name):
    """(certificate file, key file), self-signed."""
    return key_pair(f"{scratch()}/{name}", f"/CN={name}")


def kubeconfig(name, server, ca_data, **user):
    cluster = {"server": server, "certificate-authority-data": ca_data}
    content = config("Config", "v1", clusters=[{"name": "c", "cluster": cluster}], users=[{"name": "u", "user": user}])
    content["contexts"] = [{"name": "c", "context": {"cluster": "c", "user": "u"}}]
    return write(name, {**content, "current-context": "c"})


def bearer(token):
    return {"Authorization": "Bearer " + token}


class ConfiguredApi(LoneApi):
    def __init__(self, name, *flags, program=PROGRAM):
        super().__init__(name, program, *flags)
        self.base = [word for word in self.command if word not in flags]
        if program == COXSWAIN:
            # From the first restart on, so that the tests cover both names.
            kept = [word for word in self.base[1:] if not word.startswith(("--endpoint-", "--bind-", "--secure-"))]
            self.base = [COXSWAIN, "apiserver", f"--listen-api=127.0.0.1:{self.port}", *kept]
        self.guest = self.without_certificate()

    def command_with(self, flags):
        names = {flag.split("=")[0].replace("authorization-config", "authorization-mode") for flag in flags}
        return [word for word in self.base if word.split("=")[0] not in names] + list(flags)

    def configure(self, *flags):
        """Restarts it on the same data."""
        self.command = self.command_with(flags)
        self.close()
        self.guest.close()
        self.process.terminate()
        equal(self.process.wait(60), 0, "the exit code after SIGTERM")
        self.start()

    def rejects(self, message, *flags):
        code, output = run(*self.command_with(flags), check=False)
        equal(code > 0, True, output)
        contains(output, message)

    def with_certificate(self, pair):
        client = self.new_connection()
        client.context = tls_context(self.ca, *pair)
        return client

    def whoami(self, headers, client=None):
        """The UserInfo, or else the HTTP status."""
        path = "/apis/authentication.k8s.io/v1/selfsubjectreviews"
        status, _, body = (client or self.guest).send(
            "POST", path, {"Content-Type": "application/json", **headers}, "{}"
        )
        return json.loads(body)["status"]["userInfo"] if status == 201 else status

    def grant(self, user, verb, resource, group="", names=()):
        rule = {"apiGroups": [group], "resources": [resource], "verbs": [verb], "resourceNames": names}
        metadata = {"generateName": "test-"}
        name = self.expect(201, "POST", RBAC + "/clusterroles", {"metadata": metadata, "rules": [rule]})["metadata"][
            "name"
        ]
        binding = {"roleRef": {"kind": "ClusterRole", "name": name}, "subjects": [{"kind": "User", "name": user}]}
        self.expect(201, "POST", RBAC + "/clusterrolebindings", {"metadata": metadata, **binding})
        self.expect(200, "GET", RBAC + "/clusterrolebindings?limit=1")  # waits for the cache

    def put_stored(self, key, value):
        """Writes bytes directly to the datastore."""
        put = {"key": base64.b64encode(key.encode()).decode(), "value": base64.b64encode(value).decode()}
        urllib.request.urlopen(f"http://{self.store.client}/v3/kv/put", json.dumps(put).encode()).close()

    def metrics(self):
        return self.get("/metrics")["body"]
