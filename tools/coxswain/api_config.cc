#include "tools/coxswain/api_config.h"

#include "api/quantity.h"
#include "apiserver/flow/memory_budget.h"
#include "tools/coxswain/flag.h"
#include "tools/coxswain/flag_values.h"

namespace tools {

namespace {

void add_token_flags(CLI::App& app, ApiConfig& c) {
    flag(app, "service-account-issuer", c.service_account_issuers,
         "Issuer URL of service account tokens. If there are several, new tokens use the first and "
         "all are accepted.");
    flag(app, "service-account-signing-key-file", c.service_account_signing_key,
         "RSA or EC private key (PEM) that signs service account tokens.");
    flag(app, "service-account-key-file", c.service_account_keys,
         "Keys (PEM) that verify service account tokens. Default: the signing key.");
    flag(app, "api-audiences", c.api_audiences,
         "Audiences that the API server accepts. A token must name at least one. Default: the "
         "issuers.")
        ->delimiter(',');
    flag(app, "service-account-jwks-uri", c.service_account_jwks_uri,
         "URL of the public keys in the OIDC discovery document. Default: /openid/v1/jwks on this "
         "server.");
    flag(app, "service-account-max-token-expiration", c.service_account_max_expiration,
         "Maximum lifetime of a service account token, as a duration such as 24h. 0s means no "
         "limit.");
    toggle(app, "service-account-extend-token-expiration", c.service_account_extend_expiration,
           "Extend the default projected tokens of pods to one year, for clients that never reload "
           "them.");
}

void add_kubelet_flags(CLI::App& app, ApiConfig& c) {
    flag(app, "kubelet-client-certificate", c.kubelet_certificate,
         "Client certificate (PEM) for requests to kubelets, such as logs and exec. The datastore "
         "rejects it if its CN is kube-apiserver-kubelet-client. Default: the one in --host-dir, "
         "otherwise --client-cert-file or --cert-file.");
    flag(app, "kubelet-client-key", c.kubelet_key,
         "Private key (PEM) for --kubelet-client-certificate.");
    flag(app, "kubelet-certificate-authority", c.kubelet_ca,
         "CA file (PEM) that verifies the kubelets' serving certificates. Default: they are not "
         "verified.");
    flag(app, "kubelet-preferred-address-types", c.kubelet_address_types,
         "Node address types for connecting to kubelets, in order of preference. Default: "
         "InternalIP,ExternalIP,Hostname,InternalDNS,ExternalDNS.")
        ->delimiter(',')
        ->check(
            CLI::IsMember({"InternalIP", "ExternalIP", "Hostname", "InternalDNS", "ExternalDNS"}));
}

std::size_t memory_limit_of(const std::string& text) {
    const auto limit = api::Quantity::parse(text);
    if (!limit || limit->as_double() < apiserver::flow::MemoryBudget::kMinLimit)
        throw CLI::ValidationError("--memory-limit: " + text +
                                   " must be a quantity of at least 256Mi, such as 4Gi");
    return static_cast<std::size_t>(limit->value());
}

base::Status check_token_flags(const ApiConfig& c) {
    TRY_VOID(
        check_file_if_said(c.service_account_signing_key, "--service-account-signing-key-file"));
    for (const auto& file : c.service_account_keys)
        TRY_VOID(check_file(file, "--service-account-key-file"));
    return {};
}

base::Status check_kubelet_flags(const ApiConfig& c) {
    if (!c.kubelet_certificate.empty() || !c.kubelet_key.empty()) {
        TRY_VOID(check_file(c.kubelet_certificate, "--kubelet-client-certificate"));
        TRY_VOID(check_file(c.kubelet_key, "--kubelet-client-key"));
    }
    return check_file_if_said(c.kubelet_ca, "--kubelet-certificate-authority");
}

}  // namespace

void add_flags(CLI::App& app, ApiConfig& c) {
    flag(app, "listen-api", c.listen_api,
         "Address (host:port) on which to serve the Kubernetes API.");
    flag(app, "advertise-address", c.advertise_address,
         "IP address to publish in the endpoints of the kubernetes Service. Default: the address "
         "of --listen-api.");
    flag(app, "client-ca-file", c.client_ca,
         "CA file (PEM) for the client certificates of API users. These certificates give no "
         "datastore access.");
    flag(app, "token-auth-file", c.token_file,
         "Static token file, with lines of the form token,user,uid,\"group1,group2\".");
    flag(app, "api-workers", c.workers,
         "Number of threads that serve API requests. 0 chooses 1 on up to three cores, and "
         "otherwise one less than the number of cores, at most 16.")
        ->check(CLI::Range(0, 256));
    add_audit_flags(app, c.audit);
    add_encryption_flags(app, c.encryption);
    add_flow_flags(app, c.flow);
    toggle(app, "anonymous-auth", c.anonymous,
           "Treat requests without credentials as system:anonymous. If false, they are rejected.");
    flag(app, "enable-admission-plugins", c.enabled_admission,
         "Admission plugins to enable in addition to the defaults, by their kube-apiserver names.")
        ->delimiter(',');
    flag(app, "disable-admission-plugins", c.disabled_admission,
         "Admission plugins to disable, by their kube-apiserver names, such as LimitRanger. To "
         "create pods without running controllers, disable ServiceAccount.")
        ->delimiter(',');
    flag(app, "service-cluster-ip-range", c.service_range,
         "IPv4 CIDR for Service cluster IPs. It applies only when the cluster is created; after "
         "that, the ServiceCIDR objects apply.");
    flag(app, "etcd-compaction-interval", c.compaction_interval,
         "Interval between datastore compactions, as a duration. Each discards the history that is "
         "older than one interval. 0 disables them.");
    add_kubelet_flags(app, c);
    add_token_flags(app, c);
}

void add_encryption_flags(CLI::App& app, apiserver::encryption::Options& encryption) {
    flag(app, "encryption-provider-config", encryption.file,
         "EncryptionConfiguration file that selects the resources to encrypt at rest, and how.");
    toggle(app, "encryption-provider-config-automatic-reload", encryption.automatic_reload,
           "Reload --encryption-provider-config when it changes.");
}

void add_audit_flags(CLI::App& app, apiserver::audit::Options& audit) {
    flag(app, "audit-policy-file", audit.policy_file,
         "Audit policy file (audit.k8s.io/v1 Policy) that selects the requests to log.");
    flag(app, "audit-log-path", audit.path, "Path of the audit log. Use - for standard output.");
    flag(app, "audit-log-maxsize", audit.max_size_mib,
         "Size in MiB at which the audit log is rotated. 0 disables rotation.");
    flag(app, "audit-log-maxbackup", audit.max_backups,
         "Number of rotated audit logs to keep. 0 keeps all.");
    flag(app, "audit-log-maxage", audit.max_age_days,
         "Number of days to keep rotated audit logs. 0 means no limit.");
}

void add_flow_flags(CLI::App& app, apiserver::flow::Options& flow) {
    app.add_option_function<std::string>(
           "--memory-limit",
           [&flow](const std::string& text) { flow.memory_limit_bytes = memory_limit_of(text); },
           "Memory budget of the process, as a quantity such as 4Gi. Near it, the API server sheds "
           "the load of the heaviest users. Default: 75% of the cgroup's or the machine's memory.")
        ->envname(variable_of("memory-limit"));
    flag(app, "max-requests-inflight", flow.max_requests_inflight,
         "This and --max-mutating-requests-inflight add up to the seats that the priority levels "
         "share on each API worker.")
        ->check(CLI::Range(0, 1'000'000));
    flag(app, "max-mutating-requests-inflight", flow.max_mutating_requests_inflight,
         "See --max-requests-inflight.")
        ->check(CLI::Range(0, 1'000'000));
    duration_flag(app, "request-timeout", flow.request_timeout,
                  "Longest duration of a request, except for watches, exec, logs and proxies.",
                  "1m");
    duration_flag(app, "slow-request-threshold", flow.slow_request_threshold,
                  "Requests that take longer are logged with their time by phase. 0 disables that.",
                  "500ms");
    flag(
        app, "goaway-chance", flow.goaway_chance,
        "Fraction of HTTP/2 requests after which the client is told to reconnect, which rebalances "
        "connections behind a load balancer. 0.001 is a good value.")
        ->check(CLI::Range(0.0, 0.02));
}

base::Status check(const ApiConfig& c, bool insecure) {
    if (c.flow.max_requests_inflight + c.flow.max_mutating_requests_inflight == 0)
        return base::invalid_argument(
            "--max-requests-inflight and --max-mutating-requests-inflight must not both be 0");
    if (c.flow.request_timeout <= base::Millis(0))
        return base::invalid_argument("--request-timeout must be at least 1ms");
    if (!insecure) TRY_VOID(check_file_if_said(c.client_ca, "--client-ca-file"));
    TRY_VOID(base::parse_duration("--etcd-compaction-interval", c.compaction_interval));
    TRY_VOID(check_address(c.listen_api, "--listen-api", insecure));
    TRY_VOID(check_file_if_said(c.token_file, "--token-auth-file"));
    TRY_VOID(check_token_flags(c));
    TRY_VOID(check_kubelet_flags(c));
    if (auto range = api::parse_range(c.service_range); !range)
        return base::invalid_argument("--service-cluster-ip-range: " + range.error().message);
    return {};
}

}  // namespace tools
