#pragma once
// The objects of the add-ons. addons.cc replaces each @NAME@ with a quoted string, and puts the
// objects into kube-system.

namespace tools {

inline constexpr const char* kCoreDnsVersion = "v1.14.6";  // as in kubeadm 1.37
inline constexpr const char* kMetricsServerVersion = "v0.9.0";
// As in api/facts/releases.tsv.
inline constexpr const char* kKubeProxyVersions[] = {"v1.34.4", "v1.35.4", "v1.36.3", "v1.37.3"};

inline constexpr const char* kKubeProxyManifests = R"yaml(
{apiVersion: v1, kind: ServiceAccount, metadata: {name: kube-proxy}}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: "kubeadm:node-proxier"}
roleRef: {kind: ClusterRole, name: "system:node-proxier"}
subjects: [{kind: ServiceAccount, namespace: kube-system, name: kube-proxy}]
---
apiVersion: v1
kind: ConfigMap
metadata: {name: kube-proxy}
data:
  config.conf: |
    apiVersion: kubeproxy.config.k8s.io/v1alpha1
    kind: KubeProxyConfiguration
    clientConnection: {kubeconfig: /var/lib/kube-proxy/kubeconfig.conf}
    clusterCIDR: @POD_CIDR@
  kubeconfig.conf: |
    apiVersion: v1
    kind: Config
    current-context: pod
    contexts: [{name: pod, context: {cluster: pod, user: pod}}]
    users: [{name: pod, user: {tokenFile: /var/run/secrets/kubernetes.io/serviceaccount/token}}]
    clusters:
    - name: pod
      cluster:
        server: @ENDPOINT@
        certificate-authority: /var/run/secrets/kubernetes.io/serviceaccount/ca.crt
---
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: kube-proxy, labels: &labels {k8s-app: kube-proxy}}
spec:
  selector: {matchLabels: *labels}
  minReadySeconds: 5
  template:
    metadata: {labels: *labels}
    spec:
      serviceAccountName: kube-proxy
      priorityClassName: system-node-critical
      hostNetwork: true
      nodeSelector: {kubernetes.io/os: linux}
      affinity:  # coxctl's workers run their own
        nodeAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            nodeSelectorTerms: [{matchExpressions: [{key: coxswain-worker, operator: DoesNotExist}]}]
      tolerations: [{operator: Exists}]
      volumes:
      - {name: config, configMap: {name: kube-proxy}}
      - {name: lock, hostPath: {path: /run/xtables.lock, type: FileOrCreate}}
      - {name: modules, hostPath: {path: /lib/modules}}
      containers:
      - name: kube-proxy
        image: @IMAGE@
        command: [/usr/local/bin/kube-proxy]
        args: [--config=/var/lib/kube-proxy/config.conf, --hostname-override=$(NODE)]
        env: [{name: NODE, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}]
        securityContext: {privileged: true}
        volumeMounts:
        - {name: config, mountPath: /var/lib/kube-proxy}
        - {name: lock, mountPath: /run/xtables.lock}
        - {name: modules, mountPath: /lib/modules, readOnly: true}
)yaml";

inline constexpr const char* kCoreDnsManifests = R"yaml(
{apiVersion: v1, kind: ServiceAccount, metadata: {name: coredns}}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: "system:coredns"}
rules:
- {verbs: [list, watch], apiGroups: [""], resources: [namespaces, services, endpoints, pods]}
- {verbs: [list, watch], apiGroups: [discovery.k8s.io], resources: [endpointslices]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: "system:coredns"}
roleRef: {kind: ClusterRole, name: "system:coredns"}
subjects: [{kind: ServiceAccount, namespace: kube-system, name: coredns}]
---
apiVersion: v1
kind: ConfigMap
metadata: {name: coredns}
data:
  Corefile: |
    . {
        kubernetes @DOMAIN@ in-addr.arpa ip6.arpa {
            pods insecure
            fallthrough in-addr.arpa ip6.arpa
        }
        forward . /etc/resolv.conf
        cache 30
        errors
        health {
            lameduck 5s
        }
        loadbalance
        loop
        prometheus :9153
        ready
        reload
    }
---
apiVersion: v1
kind: Service
metadata: {name: kube-dns, labels: &labels {k8s-app: kube-dns}}
spec:
  selector: *labels
  clusterIP: @DNS_IP@
  ports: [{name: dns, port: 53, protocol: UDP}, {name: dns-tcp, port: 53}, {name: metrics, port: 9153}]
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: coredns, labels: &labels {k8s-app: kube-dns}}
spec:
  replicas: 2
  selector: &selector {matchLabels: *labels}
  template:
    metadata: {labels: *labels}
    spec:
      serviceAccountName: coredns
      priorityClassName: system-cluster-critical
      dnsPolicy: Default
      nodeSelector: {kubernetes.io/os: linux}
      tolerations: [{key: CriticalAddonsOnly, operator: Exists}]
      topologySpreadConstraints:
      - topologyKey: kubernetes.io/hostname
        labelSelector: *selector
        maxSkew: 1
        whenUnsatisfiable: ScheduleAnyway
      volumes: [{name: config, configMap: {name: coredns}}]
      containers:
      - name: coredns
        image: @IMAGE@
        args: [-conf, /etc/coredns/Corefile]
        volumeMounts: [{name: config, mountPath: /etc/coredns}]
        resources: {requests: {cpu: 100m, memory: 70Mi}}
        readinessProbe: {httpGet: {path: /ready, port: 8181}}
        livenessProbe: {httpGet: {path: /health, port: 8080}, timeoutSeconds: 5, failureThreshold: 6}
        securityContext:
          readOnlyRootFilesystem: true
          allowPrivilegeEscalation: false
          capabilities: {drop: [ALL], add: [NET_BIND_SERVICE]}
)yaml";

// The objects have the names of upstream's release, so that either can replace the other. The
// server makes its own certificate, which the API server therefore cannot verify.
inline constexpr const char* kMetricsServerManifests = R"yaml(
{apiVersion: v1, kind: ServiceAccount, metadata: {name: metrics-server}}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: "system:metrics-server"}
rules:
- {verbs: [get], apiGroups: [""], resources: [nodes/metrics]}
- {verbs: [get, list, watch], apiGroups: [""], resources: [nodes, pods]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: "system:aggregated-metrics-reader"
  labels: {rbac.authorization.k8s.io/aggregate-to-view: "true"}
rules: [{verbs: [get, list, watch], apiGroups: [metrics.k8s.io], resources: [nodes, pods]}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: "system:metrics-server"}
roleRef: {kind: ClusterRole, name: "system:metrics-server"}
subjects: [{kind: ServiceAccount, namespace: kube-system, name: metrics-server}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: "metrics-server:system:auth-delegator"}
roleRef: {kind: ClusterRole, name: "system:auth-delegator"}
subjects: [{kind: ServiceAccount, namespace: kube-system, name: metrics-server}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: metrics-server-auth-reader}
roleRef: {kind: Role, name: extension-apiserver-authentication-reader}
subjects: [{kind: ServiceAccount, namespace: kube-system, name: metrics-server}]
---
apiVersion: v1
kind: Service
metadata: {name: metrics-server, labels: &labels {k8s-app: metrics-server}}
spec:
  selector: *labels
  ports: [{name: https, port: 443, targetPort: https}]
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: metrics-server, labels: &labels {k8s-app: metrics-server}}
spec:
  selector: {matchLabels: *labels}
  template:
    metadata: {labels: *labels}
    spec:
      serviceAccountName: metrics-server
      priorityClassName: system-cluster-critical
      nodeSelector: {kubernetes.io/os: linux}
      tolerations: [{key: CriticalAddonsOnly, operator: Exists}]
      volumes: [{name: tmp-dir, emptyDir: {}}]
      containers:
      - name: metrics-server
        image: @IMAGE@
        args:
        - --secure-port=10250
        - --cert-dir=/tmp
        - --metric-resolution=15s
        - --kubelet-use-node-status-port
        - --kubelet-preferred-address-types=InternalIP,ExternalIP,Hostname
        ports: [{name: https, containerPort: 10250}]
        volumeMounts: [{name: tmp-dir, mountPath: /tmp}]
        resources: {requests: {cpu: 100m, memory: 200Mi}}
        readinessProbe: {httpGet: {scheme: HTTPS, path: /readyz, port: https}, periodSeconds: 5}
        livenessProbe:
          httpGet: {scheme: HTTPS, path: /livez, port: https}
          timeoutSeconds: 5
          failureThreshold: 6
        securityContext:
          runAsNonRoot: true
          runAsUser: 1000
          readOnlyRootFilesystem: true
          allowPrivilegeEscalation: false
          capabilities: {drop: [ALL]}
          seccompProfile: {type: RuntimeDefault}
---
apiVersion: apiregistration.k8s.io/v1
kind: APIService
metadata: {name: v1beta1.metrics.k8s.io}
spec:
  group: metrics.k8s.io
  version: v1beta1
  service: {namespace: kube-system, name: metrics-server}
  insecureSkipTLSVerify: true
  groupPriorityMinimum: 100
  versionPriority: 100
)yaml";

}  // namespace tools
