"""The default flags of five installers, as (kube-apiserver, kube-controller-manager, kube-scheduler).

Files are relative to the test's directory, and the addresses to listen on are loopback.
"""

API = """--advertise-address=127.0.0.1 --bind-address=127.0.0.1 --allow-privileged=true --client-ca-file=ca.crt
--etcd-servers=https://{etcd} --etcd-cafile=etcd-ca.crt --etcd-certfile=etcd.crt --etcd-keyfile=etcd.key
--kubelet-client-certificate=admin.crt --kubelet-client-key=admin.key
--kubelet-preferred-address-types=InternalIP,ExternalIP,Hostname
--proxy-client-cert-file=proxy.crt --proxy-client-key-file=proxy.key --requestheader-client-ca-file=proxy-ca.crt
--requestheader-allowed-names=front-proxy-client --requestheader-extra-headers-prefix=X-Remote-Extra-
--requestheader-group-headers=X-Remote-Group --requestheader-username-headers=X-Remote-User --secure-port={api_port}
--service-account-issuer=https://kubernetes.default.svc.cluster.local --service-account-key-file=sa.key
--service-account-signing-key-file=sa.key --service-cluster-ip-range=10.96.0.0/12
--tls-cert-file=server.crt --tls-private-key-file=server.key """
DELEGATED = """--authentication-kubeconfig=admin.conf --authorization-kubeconfig=admin.conf --bind-address=127.0.0.1 """
CONTROLLERS = f"""{DELEGATED} --kubeconfig=admin.conf --secure-port={{controllers_port}} --allocate-node-cidrs=true
--cluster-cidr=10.244.0.0/16 --service-cluster-ip-range=10.96.0.0/12 --root-ca-file=server-ca.crt
--service-account-private-key-file=sa.key --use-service-account-credentials """
SCHEDULER = DELEGATED + "--secure-port={scheduler_port} "
ONE_SIGNER = "--cluster-signing-cert-file=ca.crt --cluster-signing-key-file=ca.key --leader-elect=true "
OWN_CERTIFICATE = "--tls-cert-file=server.crt --tls-private-key-file=server.key "
NODES = "--enable-admission-plugins=NodeRestriction --enable-bootstrap-token-auth=true "
TALOS_CIPHERS = ",".join(
    ["TLS_AES_128_GCM_SHA256", "TLS_AES_256_GCM_SHA384", "TLS_CHACHA20_POLY1305_SHA256"]
    + [
        f"TLS_ECDHE_{key}_WITH_{cipher}"
        for key in ("ECDSA", "RSA")
        for cipher in ("AES_128_GCM_SHA256", "AES_256_GCM_SHA384", "CHACHA20_POLY1305", "CHACHA20_POLY1305_SHA256")
    ]
)

KUBEADM = (
    f"{API} {NODES} --authorization-mode=Node,RBAC",
    f"""{CONTROLLERS} {ONE_SIGNER} --client-ca-file=ca.crt --cluster-name=kubernetes
    --controllers=*,bootstrapsigner,tokencleaner --requestheader-client-ca-file=proxy-ca.crt""",
    f"{SCHEDULER} --kubeconfig=admin.conf --leader-elect=true",
)
KUBESPRAY = (
    f"""{KUBEADM[0]} --etcd-compaction-interval=5m0s --default-not-ready-toleration-seconds=300
    --default-unreachable-toleration-seconds=300 --anonymous-auth=True --apiserver-count=3
    --endpoint-reconciler-type=lease --service-node-port-range=30000-32767 --profiling=False --request-timeout=1m0s
    --enable-aggregator-routing=False --service-account-lookup=True --storage-backend=etcd3 --event-ttl=1h0m0s""",
    f"""{KUBEADM[1]} --node-monitor-grace-period=40s --node-monitor-period=5s --node-cidr-mask-size-ipv4=24
    --profiling=False --terminated-pod-gc-threshold=12500 --leader-elect-lease-duration=15s
    --leader-elect-renew-deadline=10s --configure-cloud-routes=false --flex-volume-plugin-dir=plugins""",
    f"{KUBEADM[2]} --config=scheduler.yaml --profiling=False",
)
TALOS = (
    f"""{API} {NODES} --admission-control-config-file=admission.yaml --anonymous-auth=false --api-audiences=talos
    --authorization-config=authorization.yaml --tls-min-version=VersionTLS12 --tls-cipher-suites={TALOS_CIPHERS}
    --encryption-provider-config=encryption.yaml --audit-policy-file=audit.yaml --audit-log-path=audit.log
    --audit-log-maxage=30 --audit-log-maxbackup=10 --audit-log-maxsize=100 --profiling=false""",
    f"""{CONTROLLERS} {ONE_SIGNER} --controllers=*,tokencleaner --configure-cloud-routes=false --profiling=false
    --tls-min-version=VersionTLS13 --terminated-pod-gc-threshold=100 --use-service-account-credentials=true""",
    f"""{SCHEDULER} --config=scheduler.yaml --authentication-tolerate-lookup-failure=false --leader-elect=true
    --profiling=false --tls-min-version=VersionTLS13""",
)
KOPS = (
    f"""{API} --api-audiences=kubernetes.svc.default --apiserver-count=1 --authentication-config=authentication.yaml
    --authorization-mode=Node,RBAC --etcd-servers-overrides=/events#https://{{etcd}} --storage-backend=etcd3 --v=2
    --enable-admission-plugins=DefaultStorageClass,DefaultTolerationSeconds,LimitRanger,MutatingAdmissionWebhook
    --enable-admission-plugins=NamespaceLifecycle,NodeRestriction,ResourceQuota,RuntimeClass,ServiceAccount
    --enable-admission-plugins=ValidatingAdmissionPolicy,ValidatingAdmissionWebhook
    --service-account-jwks-uri=https://127.0.0.1:{{api_port}}/openid/v1/jwks""",
    f"""{CONTROLLERS} {ONE_SIGNER} {OWN_CERTIFICATE} --attach-detach-reconcile-sync-period=1m0s --v=2
    --cloud-config=cloud.config --cloud-provider=external --cluster-name=example --configure-cloud-routes=true
    --flex-volume-plugin-dir=plugins""",
    f"{SCHEDULER} {OWN_CERTIFICATE} --config=scheduler.yaml --leader-elect=true --v=2",
)
K3S = (
    f"""{API} {NODES} --authorization-mode=Node,RBAC --anonymous-auth=false --api-audiences=k3s --cert-dir=certs
    --kubelet-certificate-authority=server-ca.crt --profiling=false --service-node-port-range=30000-32767
    --storage-backend=etcd3 --enable-aggregator-routing=true --egress-selector-config-file=egress.yaml""",
    f"""{CONTROLLERS} {OWN_CERTIFICATE} --controllers=*,tokencleaner,-service,-route,-cloud-node-lifecycle
    --configure-cloud-routes=false --leader-elect=false --profiling=false
    --cluster-signing-kube-apiserver-client-cert-file=ca.crt --cluster-signing-kube-apiserver-client-key-file=ca.key
    --cluster-signing-kubelet-client-cert-file=ca.crt --cluster-signing-kubelet-client-key-file=ca.key
    --cluster-signing-kubelet-serving-cert-file=server-ca.crt --cluster-signing-kubelet-serving-key-file=server-ca.key
    --cluster-signing-legacy-unknown-cert-file=server-ca.crt --cluster-signing-legacy-unknown-key-file=server-ca.key""",
    f"{SCHEDULER} {OWN_CERTIFICATE} --kubeconfig=admin.conf --leader-elect=false --profiling=false",
)

CONFIG = "apiVersion: apiserver.config.k8s.io/v1\nkind:"
FILES = {
    "scheduler.yaml": """apiVersion: kubescheduler.config.k8s.io/v1
kind: KubeSchedulerConfiguration
clientConnection: {kubeconfig: admin.conf}""",
    "egress.yaml": """apiVersion: apiserver.k8s.io/v1beta1
kind: EgressSelectorConfiguration
egressSelections:
- name: cluster
  connection:
    proxyProtocol: HTTPConnect
    transport:
      tcp:
        url: https://127.0.0.1:6443
        tlsConfig: {caBundle: server-ca.crt, clientKey: admin.key, clientCert: admin.crt}""",
    "audit.yaml": "{apiVersion: audit.k8s.io/v1, kind: Policy, rules: [{level: Metadata}]}",
    "admission.yaml": f"""{CONFIG} AdmissionConfiguration
plugins:
- name: PodSecurity
  configuration:
    apiVersion: pod-security.admission.config.k8s.io/v1alpha1
    kind: PodSecurityConfiguration
    defaults: {{enforce: baseline, enforce-version: latest, warn: restricted, warn-version: latest}}
    exemptions: {{namespaces: [kube-system], runtimeClasses: [], usernames: []}}""",
    "authentication.yaml": f"""{CONFIG} AuthenticationConfiguration
anonymous: {{enabled: true, conditions: [{{path: /readyz}}]}}""",
    "authorization.yaml": f"""{CONFIG} AuthorizationConfiguration
authorizers: [{{type: Node, name: node}}, {{type: RBAC, name: rbac}}]""",
    "encryption.yaml": f"""{CONFIG} EncryptionConfiguration
resources:
- resources: [secrets]
  providers: [{{secretbox: {{keys: [{{name: key2, secret: {"A" * 43}=}}]}}}}, {{identity: {{}}}}]""",
}
