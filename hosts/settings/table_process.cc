// The settings that all components have.

#include <fmt/format.h>

#include "hosts/keys/api_names.h"
#include "hosts/settings/table.h"

namespace tools {

namespace {

using namespace binding;
using namespace subcommand;

Binding release(api::Release& field) {
    const auto read = [&field](const Texts& texts) -> base::Status {
        TRY(field, api::parse_release(texts[0]));
        return {};
    };
    return {.field = &field, .read = read, .show = [&field] { return Texts{field.text()}; }};
}

base::Status check_vip_address(const std::string& text) {
    if (text.empty() || !hosts::canonical_ip(text).empty()) return {};
    return base::invalid_argument(
        fmt::format("expected an IP address without a prefix length, not {:?}", text));
}

}  // namespace

Binding tls_version(std::string& field) {
    return one_of(field, {"TLS1.2", "TLS1.3", "VersionTLS12", "VersionTLS13"});
}

void declare_process(Config& c, SettingGroups& table) {
    table.add("Process", kAll) = {
        {"name",
         text(c.name),
         "Name of this member or process. In leader elections, a random suffix makes it unique, "
         "and separate controllers and schedulers default to the hostname.",
         {.scope = Scope::kHost}},
        {"insecure", toggle(c.insecure),
         "Disable TLS and authentication. Only loopback addresses are allowed. Use it only for "
         "benchmarks."},
        {"emulated-version",
         release(c.release),
         fmt::format("Kubernetes version whose APIs and behavior to provide, from {} to {}.",
                     api::kOldestRelease.text(), api::kNewestRelease.text()),
         {.commands = ~(kStore | kAsEtcd), .scope = Scope::kCluster}},
        {"feature-gates",
         list(c.feature_gates),
         "Feature gates to turn on or off, as NAME=true or NAME=false.",
         {.commands = ~(kStore | kAsEtcd)}},
        {"shutdown-delay-duration",
         duration(c.shutdown_delay),
         "How long to keep serving after SIGTERM while readiness checks fail, so that load "
         "balancers can move clients away.",
         {.commands = kWithStore | kWithApi}},
        {"role-isolation",
         one_of(c.role_isolation, {"auto", "process", "none"}),
         "Where the controllers and the scheduler run. \"process\" uses supervised child "
         "processes, so that a crash or hang does not affect the API server or the datastore. "
         "\"none\" runs everything in one process. \"auto\" means \"process\" with --host-dir, "
         "otherwise \"none\".",
         {.commands = kServer}},
    };

    table.add("Hosts that coxctl sets up", kWithStore | kWithApi) = {
        {"host-dir",
         path(c.host_dir),
         "Directory that coxctl init, join or separate created. The process uses the certificates "
         "and keys in it, renews them, and follows the cluster's revocations.",
         {.scope = Scope::kHost}},
        {"certificate-lifetime",
         duration(c.lifetimes.certificate, std::chrono::seconds(10)),
         "Lifetime of the certificates in --host-dir. They are renewed halfway through it.",
         {.scope = Scope::kCluster}},
        {"authority-lifetime",
         duration(c.lifetimes.authority),
         "Lifetime of the cluster's CAs. They are rotated halfway through it.",
         {.scope = Scope::kCluster}},
        {"standby",
         toggle(c.standby),
         "Run as a standby: replicate the datastore as a learner and do not serve the Kubernetes "
         "API. coxctl standby sets this flag.",
         {.commands = kServer, .scope = Scope::kHost}},
        {"arbiter",
         toggle(c.arbiter),
         "Run as an arbiter: vote in the datastore, lead only until another member can, and do not "
         "serve the Kubernetes API. coxctl join --arbiter sets this flag.",
         {.commands = kServer, .scope = Scope::kHost}},
        {"pod-network",
         one_of(c.store.pod_network, {"flannel", "external"}),
         "Pod network of the workers that coxctl sets up. \"flannel\" is built in. With "
         "\"external\", you install a CNI plugin. Set it in the cluster specification.",
         {.commands = kServer, .harm = "cuts off the pods of coxctl's workers. Drain those first"}},
        {"node-port-addresses",
         list(c.store.node_port_addresses),
         "CIDRs of the addresses at which coxctl's workers serve NodePorts. Without any, only "
         "the Node's address. A specification that chooses a pod-network gets 0.0.0.0/0.",
         {.commands = kServer, .scope = Scope::kCluster}},
        {"service-load-balancer",
         toggle(c.workers.balances_services),
         "Give each LoadBalancer Service without a loadBalancerClass the addresses of coxctl's "
         "workers. Turn it off for MetalLB or a cloud. A specification that chooses a pod-network "
         "gets true.",
         {.commands = kServer, .harm = "withdraws the addresses of LoadBalancer Services"}},
        {"network-policy",
         toggle(c.workers.enforces_network_policy),
         "Enforce NetworkPolicy. It needs \"pod-network: flannel\", and is then on by default.",
         {.commands = kServer, .harm = "opens the pods that policies isolate"}},
        {"registries",
         path(c.workers.registries),
         "File of the specification, as $FILES/NAME, with the mirrors, credentials and CAs of the "
         "registries from which coxctl's workers pull images.",
         {.commands = kServer, .scope = Scope::kCluster}},
        {"registry-proxy",
         text(c.workers.registry_proxy, "URL"),
         "URL of the HTTP proxy through which coxctl's workers pull images.",
         {.commands = kServer, .scope = Scope::kCluster}},
        {"registry-no-proxy",
         list(c.workers.registry_no_proxy),
         "Domains, IP addresses and CIDRs that bypass --registry-proxy, in addition to the CIDRs "
         "of pods and Services.",
         {.commands = kServer, .scope = Scope::kCluster}},
        {"manifests",
         list(c.workers.manifests),
         "Files of the specification, each as $FILES/NAME, with Kubernetes objects that the "
         "control plane applies, and applies again every minute. Of the objects that "
         "leave them, it deletes only the RBAC bindings.",
         {.commands = kServer, .scope = Scope::kCluster}},
        {"vip",
         checked(text(c.store.vip, "ADDRESS"), check_vip_address),
         "Virtual IP address of the API. If config.yaml sets it, coxctl start runs HAProxy and "
         "keepalived for it on this node.",
         {.commands = kWithStore,
          .harm = "cuts off the clients that use it. To keep it, start from the output of coxctl "
                  "config get"}},
        {"vip-router-id",
         number(c.store.vip_router_id, 0, 255),
         "VRRP router ID of --vip, unique on the network segment. 0 means the address's last byte.",
         {.commands = kWithStore}},
        {"vip-patience",
         duration(c.store.vip_patience, kLeastPatience),
         "Time after which the HAProxy of --vip gives up on an API server that does not respond, "
         "as for coxctl haproxy-config --patience.",
         {.commands = kWithStore}},
    };

    table.add("TLS", kAll) = {
        {"ca-file", path(c.tls.ca),
         "Cluster CA. Every certificate it signs gets full peer and datastore access. For users, "
         "use --client-ca-file."},
        {"cert-file",
         path(c.tls.certificate),
         "Certificate (PEM) that this process presents as a server and, by default, as a client.",
         {.content = Content::kCertificate}},
        {"key-file", path(c.tls.key), "Private key (PEM) for --cert-file."},
        {"client-cert-file", path(c.tls.client_certificate),
         "Client certificate (PEM) that this process presents to peers, the datastore and the API. "
         "Default: --cert-file."},
        {"client-key-file", path(c.tls.client_key), "Private key (PEM) for --client-cert-file."},
        {"cipher-suites", list(c.cipher_suites),
         "Allowed TLS cipher suites, by IANA name, such as TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256. "
         "Default: OpenSSL's list."},
        {"tls-min-version", tls_version(c.tls_min_version), "Minimum TLS version."},
    };

    table.add("Logs and metrics", kWithApi | kWithElection) = {
        {"log-level",
         one_of(c.log_level, {"debug", "info", "warn", "error", "off"}),
         "Log level: debug, info, warn, error or off.",
         {.commands = kAll}},
        {"logging-format",
         one_of(c.logging_format, {"text", "json"}),
         "Log format: text or json.",
         {.commands = kAll}},
        {"allow-metric-labels", repeated(c.metric_label_rules),
         "Allowed values of a metric's label, as METRIC,LABEL=VALUE,VALUE. Other values become "
         "\"unexpected\". Repeat the flag for several labels."},
        {"allow-metric-labels-manifest", path(c.metric_label_manifest),
         "YAML file that maps METRIC,LABEL to VALUE,VALUE. --allow-metric-labels overrides it."},
        {"disabled-metrics", list(c.disabled_metrics), "Names of metrics to leave out."},
    };
}

}  // namespace tools
