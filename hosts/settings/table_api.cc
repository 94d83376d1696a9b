// The settings of an API server, except for those of table_access.cc.

#include <algorithm>
#include <boost/algorithm/string/trim.hpp>

#include "apiserver/flow/memory_budget.h"
#include "hosts/settings/table.h"
#include "hosts/upstream_flags/table.h"

namespace tools {

namespace {

using namespace binding;
using namespace subcommand;

// CERT,KEY or CERT,KEY:NAME,NAME.
base::Result<net::SniCertificate> parse_sni(std::string_view text) {
    const auto split = [](std::string_view list) {
        Texts items;
        for (const auto item : hosts::upstream_flags::split_fields(list, ','))
            items.push_back(boost::trim_copy(std::string(item)));
        return items;
    };
    const std::size_t colon = text.find(':');
    const Texts files = split(text.substr(0, colon));
    if (files.size() != 2 || text.ends_with(':'))
        return base::invalid_argument("expected CERT,KEY or CERT,KEY:NAME,NAME");
    net::SniCertificate out;
    out.certificate.file = files[0];
    out.key.file = files[1];
    if (colon != text.npos) out.names = split(text.substr(colon + 1));
    for (const std::string& name : out.names)
        if (name.find(':') != name.npos || name.find_first_not_of("0123456789.") == name.npos)
            return base::invalid_argument("\"" + name + "\" is not a DNS name");
    return out;
}

Binding sni_certificates(ApiConfig& c) {
    return checked(repeated(c.sni_flags), [&c](const std::string& text) -> base::Status {
        TRY(c.sni.emplace_back(), parse_sni(text));
        return {};
    });
}

// OpenSSL's names, for IANA's numbers.
Binding key_exchange_groups(Texts& field) {
    Binding out = list(field);
    out.read = [&field](const Texts& texts) -> base::Status {
        const std::map<std::string, std::string> names{{"23", "P-256"},
                                                       {"24", "P-384"},
                                                       {"25", "P-521"},
                                                       {"29", "X25519"},
                                                       {"4587", "SecP256r1MLKEM768"},
                                                       {"4588", "X25519MLKEM768"},
                                                       {"4589", "SecP384r1MLKEM1024"}};
        for (const std::string& text : texts) {
            const auto found = std::ranges::find_if(
                names, [&](const auto& one) { return one.first == text || one.second == text; });
            if (found == names.end())
                return base::invalid_argument(text + " is not a supported group");
            field.push_back(found->second);
        }
        return {};
    };
    return out;
}

}  // namespace

void declare_api(Config& c, SettingGroups& table) {
    auto& api = c.api;
    table.add("API server", kWithApi) = {
        {"listen-api",
         text(api.listen_api, "ADDRESS"),
         "Address (host:port) on which to serve the Kubernetes API.",
         {.scope = Scope::kHost}},
        {"advertise-address",
         text(api.advertise_address, "ADDRESS"),
         "IP address to publish in the endpoints of the kubernetes Service. Default: the address "
         "of --listen-api.",
         {.scope = Scope::kLocal}},
        {"endpoint-reconciler-type",
         one_of(api.endpoint_reconciler, {"lease", "master-count", "none"}),
         "With none, the endpoints of the kubernetes Service are left to another component. Both "
         "other values publish this server's address."},
        {"api-workers",
         number(api.workers, 0, 256),
         "Number of threads that serve API requests. 0 chooses 1 on up to three cores, and "
         "otherwise one less than the number of cores, at most 16. Cores are counted within the "
         "CPU affinity and the cgroup's CPU quota.",
         {.scope = Scope::kLocal}},
        {"tls-cert-file",
         path(api.serving_certificate),
         "Serving certificate (PEM) of the Kubernetes API. Default: --cert-file.",
         {.content = Content::kCertificate}},
        {"tls-private-key-file", path(api.serving_key), "Private key (PEM) for --tls-cert-file."},
        {"tls-sni-cert-key", sni_certificates(api),
         "Serving certificate for certain DNS names, as CERT,KEY:NAME,NAME. Without names, it "
         "serves its own. Repeat the flag for several."},
        {"tls-curve-preferences", key_exchange_groups(api.tls_groups),
         "Key exchange groups that the Kubernetes API allows, by IANA number, such as 29 for "
         "X25519. Default: OpenSSL's list."},
        {"cert-dir", path(api.certificate_dir), "", {.commands = kAsKubeApiserver}},
        {"strict-transport-security-directives", list(api.hsts_directives),
         "Directives of the HSTS header, such as max-age=31536000,includeSubDomains,preload."},
        {"proxy-protocol-port", number(api.proxy_protocol_port),
         "Second API port, on which load balancers name each client with the PROXY protocol. 0 "
         "disables it."},
        {"proxy-protocol-sources", list(api.proxy_protocol_sources),
         "IP addresses or CIDRs that may connect to --proxy-protocol-port. With --vip, the "
         "control-plane nodes may too."},
        {"tracing-config-file", path(api.tracing_file),
         "TracingConfiguration file with an OpenTelemetry collector and a sampling rate."},
    };

    table.add("Storage of objects", kWithApi) = {
        {"store",
         list(c.store_endpoints),
         "Endpoints (host:port) of the datastore, which may be Coxswain or etcd. Prefix an "
         "endpoint with http:// to connect without TLS, or give a socket as unix://PATH. It is "
         "required.",
         {.commands = kApiServer}},
        {"etcd-prefix",
         text(c.store_prefix),
         "Prefix of all keys in the datastore. Clusters with different prefixes can share it.",
         {.commands = kApiServer}},
        {"etcd-cafile", path(c.api.etcd_ca),
         "CA file (PEM) that verifies an external datastore. Default: --ca-file."},
        {"etcd-certfile", path(c.api.etcd_certificate),
         "Client certificate (PEM) for an external datastore. Default: --client-cert-file."},
        {"etcd-keyfile", path(c.api.etcd_key), "Private key (PEM) for --etcd-certfile."},
        {"etcd-compaction-interval", duration(c.api.compaction_interval),
         "Interval between datastore compactions. Each discards the history that is older than one "
         "interval. 0 disables them."},
        {"event-ttl", duration(c.api.event_ttl),
         "How long Events are kept after their last change. 0 keeps them."},
        {"encryption-provider-config",
         path(c.api.encryption.file),
         "EncryptionConfiguration file that selects the resources to encrypt at rest, and how.",
         {.scope = Scope::kCluster, .content = Content::kPolicy}},
        {"encryption-provider-config-automatic-reload", toggle(c.api.encryption.automatic_reload),
         "Reload --encryption-provider-config when it changes."},
    };

    auto& flow = c.api.flow;
    table.add("Request limits", kWithApi) = {
        {"memory-limit",
         size(flow.memory_limit_bytes, apiserver::flow::MemoryBudget::kMinLimit),
         "Memory budget of the process, such as 4Gi. Near it, the API server sheds the load of the "
         "heaviest users. Default: 75% of the machine's memory, or of a lower limit of the cgroup, "
         "RLIMIT_DATA or RLIMIT_AS.",
         {.scope = Scope::kLocal}},
        {"max-requests-inflight", number(flow.max_requests_inflight, 0, 1'000'000),
         "This and --max-mutating-requests-inflight add up to the seats that the priority levels "
         "share on each server."},
        {"max-mutating-requests-inflight",
         number(flow.max_mutating_requests_inflight, 0, 1'000'000), "See --max-requests-inflight."},
        {"request-timeout", duration(flow.request_timeout, base::Millis(1)),
         "Longest duration of a request, except for watches, exec, logs and proxies."},
        {"min-request-timeout", number(flow.min_watch_seconds, 0),
         "A watch without a timeout ends after one to two times this many seconds. 0 means a "
         "year."},
        {"slow-request-threshold", duration(flow.slow_request_threshold),
         "Requests that take longer are logged with their time by phase. 0 disables that."},
        {"goaway-chance", fraction(flow.goaway_chance, 0, 0.02),
         "Fraction of HTTP/2 requests after which the client is told to reconnect, which "
         "rebalances connections behind a load balancer. 0.001 is a good value."},
    };

    table.add("Admission and Services", kWithApi) = {
        {"enable-admission-plugins", list(api.enabled_admission),
         "Admission plugins to enable in addition to the defaults, by their kube-apiserver names."},
        {"disable-admission-plugins", list(api.disabled_admission),
         "Admission plugins to disable, by their kube-apiserver names, such as LimitRanger. To "
         "create pods without running controllers, disable ServiceAccount."},
        {"admission-control-config-file",
         path(api.admission.config_file),
         "AdmissionConfiguration file for PodSecurity, EventRateLimit, ResourceQuota, static "
         "manifests and the credentials for admission webhooks.",
         {.content = Content::kPolicy}},
        {"allow-privileged", toggle(api.admission.allow_privileged),
         "Allow privileged containers."},
        {"default-not-ready-toleration-seconds", number(api.admission.not_ready_toleration_seconds),
         "Seconds that a pod without its own toleration stays on a node that is not ready."},
        {"default-unreachable-toleration-seconds",
         number(api.admission.unreachable_toleration_seconds),
         "Seconds that a pod without its own toleration stays on an unreachable node."},
        {"service-cluster-ip-range",
         text(api.service_range),
         "CIDR for Service cluster IPs, or an IPv4 and an IPv6 CIDR separated by a comma. The "
         "first is the default family. In an existing cluster, addresses come from the ServiceCIDR "
         "objects. The nodes' pod CIDRs leave them out.",
         {.commands = kWithApi | kWithControllers,
          .harm =
              "moves no Service, and new ones still get that CIDR. Create a ServiceCIDR instead",
          .only_first_harms = true}},
        {"service-node-port-range", text(api.admission.node_port_range),
         "Range of node ports, including both ends."},
    };

    table.add("Connections to kubelets and webhooks", kWithApi) = {
        {"kubelet-client-certificate",
         path(api.kubelet_certificate),
         "Client certificate (PEM) for requests to kubelets, such as logs and exec. The datastore "
         "rejects it if its CN is kube-apiserver-kubelet-client. Default: the one in --host-dir, "
         "otherwise none.",
         {.content = Content::kCertificate}},
        {"kubelet-client-key", path(api.kubelet_key),
         "Private key (PEM) for --kubelet-client-certificate."},
        {"kubelet-certificate-authority", path(api.kubelet_ca),
         "CA file (PEM) that verifies the kubelets' serving certificates. Default: only those of "
         "coxctl's workers are verified, with the cluster's CA."},
        {"kubelet-preferred-address-types",
         list(api.kubelet_address_types,
              {"InternalIP", "ExternalIP", "Hostname", "InternalDNS", "ExternalDNS"}),
         "Node address types for connecting to kubelets, in order of preference. Default: "
         "InternalIP,ExternalIP,Hostname,InternalDNS,ExternalDNS."},
        {"egress-selector-config-file", path(api.egress_file),
         "EgressSelectorConfiguration file with HTTP CONNECT or Konnectivity proxies for the "
         "connections to nodes, pods and webhooks."},
        {"https-proxy", text(api.https_proxy, "URL"),
         "URL of the proxy for HTTPS calls to OIDC issuers and to webhooks outside the cluster. "
         "Default: $HTTPS_PROXY."},
        {"no-proxy", list(api.no_proxy),
         "Domains, IP addresses and CIDRs that bypass --https-proxy. Default: $NO_PROXY."},
    };

    auto& audit = c.api.audit;
    table.add("Audit", kWithApi) = {
        {"audit-policy-file",
         path(audit.policy_file),
         "Audit policy file (audit.k8s.io/v1 Policy) that selects the requests to log.",
         {.content = Content::kPublicPolicy}},
        {"audit-log-path", path(audit.path), "Path of the audit log. Use - for standard output."},
        {"audit-log-maxsize", number(audit.max_size_mib),
         "Size in MiB at which the audit log is rotated. 0 disables rotation."},
        {"audit-log-compress", toggle(audit.compress), "Compress rotated audit logs with gzip."},
        {"audit-log-maxbackup", number(audit.max_backups),
         "Number of rotated audit logs to keep. 0 keeps all."},
        {"audit-log-maxage", number(audit.max_age_days),
         "Number of days to keep rotated audit logs. 0 means no limit."},
        {"audit-webhook-config-file", path(audit.webhook.kubeconfig),
         "Kubeconfig of a webhook that receives audit events."},
        {"audit-webhook-mode", one_of(audit.webhook.mode, {"batch", "blocking", "blocking-strict"}),
         "With blocking, requests wait for the webhook. With blocking-strict, they also fail if it "
         "does not accept their RequestReceived event."},
        {"audit-webhook-initial-backoff", duration(audit.webhook.initial_backoff),
         "Delay before the first retry of a batch."},
        {"audit-webhook-batch-buffer-size", number(audit.webhook.buffer_events, 1),
         "Number of events that may wait. Further events are dropped."},
        {"audit-webhook-batch-max-size", number(audit.webhook.batch_events, 1),
         "Maximum number of events in a batch."},
        {"audit-webhook-batch-max-wait", duration(audit.webhook.max_wait),
         "How long an event waits for its batch to fill."},
        {"audit-webhook-batch-throttle-enable", toggle(audit.webhook.throttle),
         "Limit the rate of batches."},
        {"audit-webhook-batch-throttle-qps", fraction(audit.webhook.batches_per_second, 1e-9, 1e9),
         "Average number of batches per second."},
        {"audit-webhook-batch-throttle-burst", number(audit.webhook.burst, 1),
         "Number of batches in a burst."},
        {"audit-webhook-truncate-enabled", toggle(audit.webhook.truncate),
         "Limit the size of events and batches."},
        {"audit-webhook-truncate-max-batch-size", size(audit.webhook.max_batch_bytes, 1),
         "Size at which a batch is split."},
        {"audit-webhook-truncate-max-event-size", size(audit.webhook.max_event_bytes, 1),
         "Size above which an event loses its request and response. If it is still larger, it is "
         "dropped."},
    };
}

}  // namespace tools
