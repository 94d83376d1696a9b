"""A whole cluster on hosts made of namespaces (test/harness/ha_cluster.py): three masters behind two load balancers, and nodes with containerd and upstream's kubelet, kube-proxy
and CoreDNS, joined by kubeadm. It has no way out of this machine, and changes none of its settings."""
import json
import os
import subprocess

from conformance.nodes.images import Archive, busybox, layer, with_libraries
from conformance.nodes.node_host import BUSYBOX, PACKAGE, WAIT, NodeHost
from harness import SOURCE, eventually, kubectl
from harness.ha_cluster import Cluster
from harness.namespaces import DISKS, NamespaceHost

NODE_PROGRAMS = SOURCE / ".cache/kubernetes/bin"
PODS = "10.244.0.0/16"
PAUSE = "example.test/pause:1"
CONTAINERD = f"""version = 2
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "{PAUSE}"
restrict_oom_score_adj = true
cni.bin_dir = "/usr/lib/cni"
"""
# What systemd and kubeadm's unit do: the kubelet is started until it stays. Kubelets after 1.34 lack one of the flags that this kubeadm writes.
KUBELET = """while :; do
    [ -e /var/lib/kubelet/config.yaml -a -e /var/lib/kubelet/kubeadm-flags.env ] && . /var/lib/kubelet/kubeadm-flags.env &&
    {kubelet} --bootstrap-kubeconfig=/etc/kubernetes/bootstrap-kubelet.conf --kubeconfig=/etc/kubernetes/kubelet.conf \\
        --config=/var/lib/kubelet/config.yaml --cgroup-driver=cgroupfs --fail-swap-on=false --fail-cgroupv1=false \\
        $(echo $KUBELET_KUBEADM_ARGS | sed 's/--pod-infra-container-image=[^ ]*//')
    sleep 1
done"""


def addon_images(proxy, dns):
    """kube-proxy and CoreDNS, under these image names."""
    images, base = Archive(), layer(busybox())
    program = {"/usr/local/bin/kube-proxy": NODE_PROGRAMS / "kube-proxy"}
    images.add(proxy, [base, layer({**with_libraries("nft"), **program})])
    images.add(dns, [base, layer({"/coredns": PACKAGE / "bin/coredns"})], Entrypoint=["/coredns"])
    return images


class Node(NodeHost):
    """As an operator prepares it for kubeadm."""

    def __init__(self, name, number):
        super().__init__(name, number)
        self.sh(f"echo {self.address} {name} >>/etc/hosts; mkdir -p /lib/modules /etc/kubernetes/manifests; echo 1 >/proc/sys/net/ipv4/ip_forward")
        self.write("/etc/containerd/config.toml", CONTAINERD)
        script = f"containerd >{self.disk}/containerd.log 2>&1 &\n{KUBELET.format(kubelet=NODE_PROGRAMS / 'kubelet')}"
        with open(self.disk / "kubelet.log", "w") as log:
            self.start("sh", "-c", script, stdout=log, stderr=subprocess.STDOUT)
        eventually("containerd answers", lambda: self.run("ctr", "version"))


class RealCluster(Cluster):
    def __init__(self, workers=2):
        super().__init__(nodes=0, settings=("allocate-node-cidrs: true", f"cluster-cidr: {PODS}"), haproxy=("--patience", "5s"))
        os.environ["PATH"] += f":{NODE_PROGRAMS}"
        self.workers = [Node(f"n{i}", 50 + i) for i in range(1, workers + 1)]
        self.base = layer(busybox())
        images = Archive()
        images.add(BUSYBOX, [self.base], Cmd=WAIT)
        images.add(PAUSE, [self.base], Entrypoint=WAIT)
        self.load(images)

    def kubectl(self, *args, **kw):
        return kubectl(*args, config=str(self.kubeconfig), **{"timeout": 200, **kw})

    def field(self, path, *what):
        return self.kubectl("get", *what, "-o", f"jsonpath={{{path}}}")

    def load(self, images):
        images.write(DISKS / "images.tar")
        for node in self.workers:
            node.run("ctr", "-n", "k8s.io", "images", "import", DISKS / "images.tar", timeout=300)

    def join(self):
        line = self.masters[0].coxctl("token", "create", "--kubeadm").split()
        for node in self.workers:
            node.run(*line, "--ignore-preflight-errors=SystemVerification", timeout=200)
            self.connect(node, eventually("it has addresses for pods", lambda: self.field(".spec.podCIDR", "node", node.name)))
        self.kubectl("wait", "nodes", "--all", "--for=condition=Ready", "--timeout=120s")

    def connect(self, node, addresses):
        """What a network plug-in does."""
        ipam = {"type": "host-local", "ranges": [[{"subnet": addresses}]], "routes": [{"dst": "0.0.0.0/0"}]}
        plugins = [{"type": "ptp", "ipam": ipam}, {"type": "portmap", "capabilities": {"portMappings": True}}]
        node.write("/etc/cni/net.d/pods.conflist", json.dumps({"cniVersion": "0.3.1", "name": "pods", "plugins": plugins}))
        for host in NamespaceHost.all.values():
            if host is not node:
                host.run("ip", "route", "add", addresses, "via", node.address)

    def add_proxy_and_dns(self):
        config = DISKS / "kubeadm.yaml"
        # The size of the table of connections is the whole machine's, too.
        proxy = "apiVersion: kubeproxy.config.k8s.io/v1alpha1\nkind: KubeProxyConfiguration\nmode: nftables\nconntrack: {maxPerCore: 0}\n"
        config.write_text(
            self.field(".data.ClusterConfiguration", "configmap", "kubeadm-config", "-n", "kube-system")
            + "---\n"
            + proxy
        )
        named = lambda word: next(
            n for n in self.clients.run("kubeadm", "config", "images", "list", "--config", config).split() if word in n
        )
        self.load(addon_images(named("kube-proxy"), named("coredns")))
        self.clients.run(
            "kubeadm", "init", "phase", "addon", "all", "--config", config, "--kubeconfig", self.kubeconfig
        )
        for workload in ("daemonset/kube-proxy", "deployment/coredns"):
            self.kubectl("rollout", "status", workload, "-n", "kube-system", "--timeout=180s")
