"""What kubectl makes of it all."""
import http.client
import json
import re
import socket
import subprocess

from behaviour import behaviour, eventually, true
from harness import KUBECTL, contains, equal, kubectl_env, scratch
from objects import controller, pod, running, settled, workload


def create(p, kind, thing):
    p.kubectl("create", "-f", "-", stdin=json.dumps({"apiVersion": "apps/v1" if kind == "Deployment" else "v1", "kind": kind, **thing}))


@behaviour("Kubectl, check version v1")
def api_versions(p):
    true("v1" in p.kubectl("api-versions").split(), "the core group")


@behaviour("Kubectl, cluster info")
def cluster_info(p):
    contains(re.sub(r"\x1b\[[0-9;]*m", "", p.kubectl("cluster-info")), f"Kubernetes control plane is running at https://{p.api.address}")


@behaviour("Kubectl, version")
def version(p):
    said = p.kubectl("version")
    for part in ("Client Version: v1.", "Kustomize Version: v", "Server Version: v1."):
        contains(said, part)


@behaviour("Kubectl, describe pod or rc")
def describe(p):
    create(p, "ReplicationController", controller("primary", 1))
    create(p, "Service", {"metadata": {"name": "primary"}, "spec": {"selector": {"app": "primary"}, "ports": [{"port": 6379}]}})
    found = running(p.things("pods"), 1)[0]
    node = found["spec"]["nodeName"]

    def told(kind, name, *wanted):
        text = re.sub(r" +", " ", p.kubectl("describe", kind, name))
        for part in wanted:
            contains(text, part)
    told("pod", found["metadata"]["name"], f"Name: {found['metadata']['name']}", f"Namespace: {p.ns}", f"Node: {node}/", "Labels: app=primary", "Status: Running",
         f"IP: {found['status']['podIP']}", "Controlled By: ReplicationController/primary", "Image: example.test/a", "State: Running", "QoS Class: BestEffort")
    eventually("its events are told", lambda: "Scheduled" in p.kubectl("describe", "pod", found["metadata"]["name"]))
    told("rc", "primary", "Name: primary", "Selector: app=primary", "Replicas: 1 current / 1 desired", "Pods Status: 1 Running / 0 Waiting / 0 Succeeded / 0 Failed", "SuccessfulCreate")
    told("service", "primary", "Type: ClusterIP", "Port: <unset> 6379/TCP", "Session Affinity: None", f"Endpoints: {found['status']['podIP']}:6379")
    told("node", node, f"Name: {node}", "Taints: <none>", "Conditions:", "Non-terminated Pods:", "Allocated resources:")
    told("namespace", p.ns, f"Name: {p.ns}", "Status: Active", "No resource quota.")


@behaviour("Kubectl, diff Deployment")
def diff(p):
    thing = {"apiVersion": "apps/v1", "kind": "Deployment", **workload("web", 0)}
    create(p, "Deployment", thing)
    code, text = p.kubectl("diff", "-f", "-", stdin=json.dumps(thing).replace("example.test/a", "example.test/b"), check=False)
    equal(code, 1, text)
    for line in ("-      - image: example.test/a", "+      - image: example.test/b"):
        contains(text, line)
    equal(p.kubectl("diff", "-f", "-", stdin=json.dumps(thing), check=False), (0, ""))


@behaviour("Kubectl, create service, replication controller")
def expose(p):
    create(p, "ReplicationController", controller("primary", 1))
    address = running(p.things("pods"), 1)[0]["status"]["podIP"]
    p.kubectl("expose", "rc", "primary", "--name=rm2", "--port=1234", "--target-port=6379")
    p.kubectl("expose", "service", "rm2", "--name=rm3", "--port=2345", "--target-port=6379")
    for name, port in (("rm2", 1234), ("rm3", 2345)):
        equal([(x["port"], x["targetPort"]) for x in p.things("services").get(name)["spec"]["ports"]], [(port, 6379)])
        found = eventually("it has its pod", lambda: p.things("endpoints").get(name)["subsets"])
        equal((found[0]["addresses"][0]["ip"], found[0]["ports"][0]["port"]), (address, 6379))


@behaviour("Kubectl, label update")
def label(p):
    create(p, "Pod", pod("pause"))
    p.kubectl("label", "pods", "pause", "testing-label=testing-label-value")
    contains(p.kubectl("get", "pod", "pause", "-L", "testing-label"), "testing-label-value")
    p.kubectl("label", "pods", "pause", "testing-label-")
    equal("testing-label-value" in p.kubectl("get", "pod", "pause", "-L", "testing-label"), False)


@behaviour("Kubectl, patch to annotate")
def annotate(p):
    create(p, "ReplicationController", controller("primary", 2))
    for name in [x["metadata"]["name"] for x in running(p.things("pods"), 2)]:
        p.kubectl("patch", "pod", name, "-p", '{"metadata":{"annotations":{"x":"y"}}}')
    equal([x["metadata"]["annotations"]["x"] for x in p.things("pods").items()], ["y", "y"])


@behaviour("Kubectl, replace")
def replace(p):
    p.kubectl("run", "web", "--image=example.test/a", "--labels=run=web")
    running(p.things("pods"), 1)
    text = p.kubectl("get", "pod", "web", "-o", "json").replace("example.test/a", "example.test/b")
    p.kubectl("replace", "-f", "-", stdin=text)
    equal(p.things("pods").get("web")["spec"]["containers"][0]["image"], "example.test/b")


@behaviour("Kubectl, run pod")
def run(p):
    p.kubectl("run", "web", "--restart=Never", "--image=example.test/a")
    made = p.things("pods").get("web")["spec"]
    equal((made["restartPolicy"], made["containers"][0]["image"]), ("Never", "example.test/a"))


@behaviour("Kubectl, server-side dry-run Pod")
def dry_run(p):
    p.kubectl("run", "web", "--image=example.test/a", "--labels=run=web")
    before = p.things("pods").get("web")["spec"]["containers"][0]["image"]
    contains(p.kubectl("patch", "pod", "web", "-p", '{"spec":{"containers":[{"name":"web","image":"example.test/b"}]}}', "--dry-run=server"), "patched")
    equal(p.things("pods").get("web")["spec"]["containers"][0]["image"], before)


def proxy(p, *flags):
    """A proxy of kubectl, and the first line that it says."""
    process = subprocess.Popen([KUBECTL, "proxy", *flags], env=kubectl_env(p.cluster.kubeconfig), stdout=subprocess.PIPE, text=True)
    return process, process.stdout.readline()


@behaviour("Kubectl, proxy port zero")
def proxy_port(p):
    process, said = proxy(p, "--port=0")
    try:
        connection = http.client.HTTPConnection("127.0.0.1", int(re.search(r":(\d+)$", said.strip())[1]), timeout=30)
        connection.request("GET", "/api/")
        equal(json.loads(connection.getresponse().read())["kind"], "APIVersions")
    finally:
        process.kill()
        process.wait()


@behaviour("Kubectl, proxy socket")
def proxy_socket(p):
    path = f"{scratch()}/proxy.sock"
    process, _ = proxy(p, f"--unix-socket={path}")
    try:
        with socket.socket(socket.AF_UNIX) as s:
            s.connect(path)
            s.sendall(b"GET /api/ HTTP/1.0\r\nHost: localhost\r\n\r\n")
            contains(b"".join(iter(lambda: s.recv(65536), b"")).decode(), '"versions"')
    finally:
        process.kill()
        process.wait()


@behaviour("Kubectl, replication controller")
def replication_controller(p):
    create(p, "ReplicationController", controller("demo", 2))
    running(p.things("pods"), 2)
    names = p.kubectl("get", "pods", "-o", "template", '--template={{range .items}}{{.metadata.name}} {{end}}', "-l", "app=demo").split()
    equal(sorted(names), p.things("pods").names())
    p.kubectl("delete", "rc", "demo", "--grace-period=0", "--force")
    running(p.things("pods"), 0)
    equal(p.kubectl("get", "rc,svc", "-l", "app=demo", "--no-headers"), "")


@behaviour("Kubectl, scale replication controller")
def scale(p):
    create(p, "ReplicationController", controller("demo", 2))
    for count in (1, 2):
        p.kubectl("scale", "rc", "demo", f"--replicas={count}", "--timeout=5m")
        settled(p.things("replicationcontrollers"), "demo", readyReplicas=count, replicas=count)
        running(p.things("pods"), count)
