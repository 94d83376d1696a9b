#!/usr/bin/env python3
"""metrics-server, installed by its manifests, tells `kubectl top` and autoscalers what pods use."""
from conformance.operators.programs import Program, apart, as_account, installed, lead_here, module
from harness import Cluster, equal, eventually, free_port, main, scratch

MODULE, VERSION = "sigs.k8s.io/metrics-server", "v0.8.0"
RUN = ("run", "busy", "--image=any", "--annotations=hollow/cpu=250m", "--annotations=hollow/memory=100Mi")


def program():
    return installed(f"{MODULE}/cmd/metrics-server", VERSION)


def its_manifests_are_applied():
    c.kubectl("apply", "-k", module(MODULE, VERSION) / "manifests/base")
    c.kubectl("rollout", "status", "deployment/metrics-server", "-n", "kube-system", "--timeout=60s", timeout=90)


def it_runs_with_their_rights():
    """With the flags of the manifests, and the one that the hollow kubelets' certificates need."""
    port, config = free_port(), as_account(c, "kube-system", "metrics-server")
    lead_here(c, "kube-system", "metrics-server", port)
    flags = ("kubeconfig", "authentication-kubeconfig", "authorization-kubeconfig")
    running.append(Program(program(), *(f"--{flag}={config}" for flag in flags), f"--cert-dir={scratch()}", f"--secure-port={port}",
                           "--kubelet-preferred-address-types=InternalIP,ExternalIP,Hostname", "--kubelet-use-node-status-port", "--metric-resolution=10s", "--kubelet-request-timeout=5s",
                           "--kubelet-insecure-tls"))
    ready = ("wait", "apiservice/v1beta1.metrics.k8s.io", "--for=condition=Available", "--timeout=1s")
    eventually("it answers", lambda: (running[0].said(), c.kubectl(*ready)), seconds=90)


def top_tells_what_pods_use():
    c.kubectl(*RUN)
    name, cpu, memory = eventually("it has looked twice", lambda: c.kubectl("top", "pod", "busy", "--no-headers"), seconds=90, pause=1).split()
    equal((name, memory), ("busy", "100Mi"))
    equal(240 <= int(cpu.removesuffix("m")) <= 260, True, cpu)
    equal([line.split()[0] for line in c.kubectl("top", "nodes", "--no-headers").splitlines()], ["hollow-node-0", "hollow-node-1"])


def those_who_may_view_may_see_it():
    """Its role is aggregated to the role view."""
    c.kubectl("create", "rolebinding", "viewer", "--clusterrole=view", "--user=jane")
    eventually("she sees it", lambda: "busy" in c.kubectl("top", "pods", "--as=jane"))
    equal(c.kubectl("top", "nodes", "--as=jane", check=False)[0], 1)


running = []
apart(lambda: (program(), module(MODULE, VERSION)))
c = Cluster("--members", "1", "--hollow-nodes", "2")
main([
    its_manifests_are_applied,
    it_runs_with_their_rights,
    top_tells_what_pods_use,
    those_who_may_view_may_see_it,
])
