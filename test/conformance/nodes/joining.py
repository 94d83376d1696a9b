#!/usr/bin/env python3
"""Real nodes join by kubeadm and run containers."""
from conformance.nodes.node_host import BUSYBOX
from conformance.nodes.real_cluster import RealCluster
from harness import contains, equal, eventually, main
from harness.namespaces import isolate

SERVE = "hostname >/tmp/index.html; echo serving; httpd -p 8080 -h /tmp; trap exit TERM; sleep 10000 & wait"


def inside(*command, **kw):
    return c.kubectl("exec", "-i", "client", "--", *command, **kw)


def all_pods_answer(count):
    c.kubectl("rollout", "status", "deployment/web", "--timeout=120s")
    seen = set()
    eventually("each pod of the service answers", lambda: seen.add(inside("timeout", "3", "wget", "-qO-", "web")) or len(seen) == count, seconds=90)


def nodes_join_by_the_line_that_a_master_prints():
    c.join()
    equal(set(c.field(".items[*].status.conditions[*].reason", "csr").split()), {"AutoApproved"})


def kubeadm_adds_kube_proxy_and_coredns():
    c.add_proxy_and_dns()


def a_service_is_reached_by_its_name():
    c.kubectl("create", "deployment", "web", "--image", BUSYBOX, "--replicas=2", "--", "sh", "-c", SERVE)
    c.kubectl("expose", "deployment", "web", "--port=80", "--target-port=8080")
    c.kubectl("run", "client", "--image", BUSYBOX)
    all_pods_answer(2)


def kubectl_gets_through_to_containers():
    equal(c.kubectl("logs", "deployment/web"), "serving\n")
    equal(inside("wc", "-c", stdin="x" * 3_000_000), "3000000\n")
    equal(inside("sh", "-c", "exit 7", check=False)[0], 7)
    contains(c.kubectl("get", "--raw", "/api/v1/namespaces/default/services/web/proxy/"), "web-")


def a_master_is_lost():
    c.masters[1].power_off()
    eventually("the API answers", lambda: c.kubectl("scale", "deployment/web", "--replicas=4"))
    all_pods_answer(4)


def a_node_is_drained():
    other = next(n.name for n in c.workers if n.name != c.field(".spec.nodeName", "pod", "client"))
    c.kubectl("drain", other, "--ignore-daemonsets", "--timeout=120s")
    all_pods_answer(4)
    equal(other in c.field(".items[*].spec.nodeName", "pods"), False)


isolate()
c = RealCluster()
main([nodes_join_by_the_line_that_a_master_prints, kubeadm_adds_kube_proxy_and_coredns, a_service_is_reached_by_its_name, kubectl_gets_through_to_containers,
      a_master_is_lost, a_node_is_drained])
