#include "tools/coxswain/api_config.h"

#include "api/quantity.h"
#include "apiserver/flow/memory_budget.h"
#include "schema/cel/regex.h"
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
    flag(app, "service-account-signing-endpoint", c.service_account_signing_endpoint,
         "Unix socket (a path or @NAME) of an external signer of service account tokens. It replaces the key files.");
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

// A comma-separated list. An empty value, as in --requestheader-allowed-names="", is an empty list.
void list_flag(CLI::App& app, const std::string& name, std::vector<std::string>& value,
               const std::string& help) {
    const auto read = [&value](const std::vector<std::string>& items) {
        value = items;
        std::erase(value, "");
    };
    app.add_option_function<std::vector<std::string>>("--" + name, read, help)
        ->envname(variable_of(name))
        ->delimiter(',');
}

net::SniCertificate parse_sni(const std::string& text) {
    const auto split = [](const std::string& list) {
        auto items = CLI::detail::split(list, ',');
        for (auto& item : items)
            CLI::detail::trim(item);
        return items;
    };
    const std::size_t colon = text.find(':');
    const auto files = split(text.substr(0, colon));
    if (files.size() != 2 || text.ends_with(':'))
        throw CLI::ValidationError("--tls-sni-cert-key: expected CERT,KEY or CERT,KEY:NAME,NAME");
    net::SniCertificate out;
    out.certificate.file = files[0];
    out.key.file = files[1];
    if (colon != text.npos) out.names = split(text.substr(colon + 1));
    for (const std::string& name : out.names)
        if (name.find(':') != name.npos || name.find_first_not_of("0123456789.") == name.npos)
            throw CLI::ValidationError("--tls-sni-cert-key: \"" + name + "\" is not a DNS name");
    return out;
}

void add_api_tls_flags(CLI::App& app, ApiConfig& c) {
    flag(app, "tls-cert-file", c.serving_certificate,
         "Serving certificate (PEM) of the Kubernetes API. Default: --cert-file.");
    flag(app, "tls-private-key-file", c.serving_key, "Private key (PEM) for --tls-cert-file.");
    const auto read_sni = [&c](const std::vector<std::string>& all) {
        c.sni.resize(all.size());
        std::ranges::transform(all, c.sni.begin(), parse_sni);
    };
    app.add_option_function<std::vector<std::string>>(
           "--tls-sni-cert-key", read_sni,
           "Serving certificate for certain DNS names, as CERT,KEY:NAME,NAME. Without names, it serves its own. Repeat the flag for several.")
        ->envname(variable_of("tls-sni-cert-key"));
    const std::map<std::string, std::string> groups{
        {"23", "P-256"}, {"24", "P-384"}, {"25", "P-521"}, {"29", "X25519"},
        {"4587", "SecP256r1MLKEM768"}, {"4588", "X25519MLKEM768"}, {"4589", "SecP384r1MLKEM1024"}};
    flag(app, "tls-curve-preferences", c.tls_groups,
         "Key exchange groups that the Kubernetes API allows, by IANA number, such as 29 for X25519. Default: OpenSSL's list.")
        ->delimiter(',')
        ->transform(CLI::CheckedTransformer(groups).description(""));
    list_flag(app, "strict-transport-security-directives", c.hsts_directives,
              "Directives of the HSTS header, such as max-age=31536000,includeSubDomains,preload.");
}

void add_front_proxy_flags(CLI::App& app, apiserver::FrontProxyOptions& c) {
    flag(app, "requestheader-client-ca-file", c.ca_file,
         "CA file (PEM) for authenticating proxies, which name the user in request headers.");
    list_flag(app, "requestheader-allowed-names", c.allowed_names,
              "Common names that a proxy's certificate may have. Default: any.");
    list_flag(app, "requestheader-username-headers", c.username_headers,
              "Headers with the username, usually X-Remote-User.");
    list_flag(app, "requestheader-uid-headers", c.uid_headers,
              "Headers with the user's UID, usually X-Remote-Uid.");
    list_flag(app, "requestheader-group-headers", c.group_headers,
              "Headers with the user's groups, usually X-Remote-Group.");
    list_flag(app, "requestheader-extra-headers-prefix", c.extra_prefixes,
              "Prefixes of headers with the user's extra fields, usually X-Remote-Extra-.");
    flag(app, "proxy-client-cert-file", c.client_certificate,
         "Client certificate (PEM) for requests to aggregated API servers. Default: one from a CA "
         "in the datastore.");
    flag(app, "proxy-client-key-file", c.client_key,
         "Private key (PEM) for --proxy-client-cert-file.");
}

void add_authentication_flags(CLI::App& app, apiserver::AuthenticationOptions& c) {
    flag(app, "authentication-config", c.config_file,
         "AuthenticationConfiguration file with JWT issuers and anonymous paths. It is reloaded "
         "when it changes.");
    flag(app, "oidc-issuer-url", c.oidc.issuer_url, "HTTPS URL of an OpenID Connect issuer.");
    flag(app, "oidc-client-id", c.oidc.client_id, "Audience that ID tokens must have.");
    flag(app, "oidc-ca-file", c.oidc.ca_file,
         "CA file (PEM) that verifies the issuer. Default: the system's CAs.");
    flag(app, "oidc-username-claim", c.oidc.username_claim, "Claim with the username.");
    flag(app, "oidc-username-prefix", c.oidc.username_prefix,
         "Prefix of usernames, or - for none. Default: the issuer URL and #, unless the claim is "
         "email.");
    flag(app, "oidc-groups-claim", c.oidc.groups_claim, "Claim with the user's groups.");
    flag(app, "oidc-groups-prefix", c.oidc.groups_prefix, "Prefix of group names.");
    list_flag(app, "oidc-signing-algs", c.oidc.signing_algorithms,
              "Accepted signing algorithms. Default: RS256.");
    flag(app, "oidc-required-claim", c.oidc.required_claims,
         "Claim that ID tokens must have, as name=value. Repeat the flag for several.");
    flag(app, "authentication-token-webhook-config-file", c.webhook_kubeconfig,
         "Kubeconfig of a webhook that authenticates unknown bearer tokens.");
    flag(app, "authentication-token-webhook-version", c.webhook_version,
         "Version of the TokenReviews that the webhook receives: v1 or v1beta1.")
        ->check(CLI::IsMember({"v1", "v1beta1"}));
    duration_flag(app, "authentication-token-webhook-cache-ttl", c.webhook_cache_ttl,
                  "How long the token webhook's responses are cached.", "2m");
    toggle(app, "enable-bootstrap-token-auth", c.bootstrap_tokens,
           "Accept bootstrap tokens, with which nodes join.");
}

void add_authorization_flags(CLI::App& app, apiserver::AuthorizationOptions& c) {
    flag(app, "authorization-config", c.config_file,
         "AuthorizationConfiguration file with the chain of authorizers. It is reloaded when it "
         "changes.");
    list_flag(app, "authorization-mode", c.modes,
              "Authorizers in order: Node, RBAC, Webhook, AlwaysAllow or AlwaysDeny. Default: "
              "Node,RBAC.");
    flag(app, "authorization-webhook-config-file", c.webhook_kubeconfig,
         "Kubeconfig of the webhook for --authorization-mode=Webhook.");
    flag(app, "authorization-webhook-version", c.webhook_version,
         "Version of the SubjectAccessReviews that the webhook receives: v1 or v1beta1.")
        ->check(CLI::IsMember({"v1", "v1beta1"}));
    duration_flag(app, "authorization-webhook-cache-authorized-ttl", c.authorized_ttl,
                  "How long the webhook's responses that allow a request are cached.", "5m");
    duration_flag(app, "authorization-webhook-cache-unauthorized-ttl", c.unauthorized_ttl,
                  "How long the webhook's other responses are cached.", "30s");
}

void add_admission_flags(CLI::App& app, apiserver::AdmissionOptions& c) {
    flag(app, "admission-control-config-file", c.config_file,
         "AdmissionConfiguration file for PodSecurity, EventRateLimit, ResourceQuota, static manifests and the "
         "credentials for admission webhooks.");
    flag(app, "service-node-port-range", c.node_port_range,
         "Range of node ports, including both ends.");
    flag(app, "default-not-ready-toleration-seconds", c.not_ready_toleration_seconds,
         "Seconds that a pod without its own toleration stays on a node that is not ready.");
    flag(app, "default-unreachable-toleration-seconds", c.unreachable_toleration_seconds,
         "Seconds that a pod without its own toleration stays on an unreachable node.");
    toggle(app, "allow-privileged", c.allow_privileged, "Allow privileged containers.");
}

void add_audit_webhook_flags(CLI::App& app, apiserver::audit::WebhookOptions& c) {
    flag(app, "audit-webhook-config-file", c.kubeconfig,
         "Kubeconfig of a webhook that receives audit events.");
    flag(app, "audit-webhook-mode", c.mode,
         "With blocking, requests wait for the webhook. With blocking-strict, they also fail if it "
         "does not accept their RequestReceived event.")
        ->check(CLI::IsMember({"batch", "blocking", "blocking-strict"}));
    duration_flag(app, "audit-webhook-initial-backoff", c.initial_backoff,
                  "Delay before the first retry of a batch.", "10s");
    flag(app, "audit-webhook-batch-buffer-size", c.buffer_events,
         "Number of events that may wait. Further events are dropped.")
        ->check(CLI::PositiveNumber);
    flag(app, "audit-webhook-batch-max-size", c.batch_events,
         "Maximum number of events in a batch.")
        ->check(CLI::PositiveNumber);
    duration_flag(app, "audit-webhook-batch-max-wait", c.max_wait,
                  "How long an event waits for its batch to fill.", "30s");
    toggle(app, "audit-webhook-batch-throttle-enable", c.throttle, "Limit the rate of batches.");
    flag(app, "audit-webhook-batch-throttle-qps", c.batches_per_second,
         "Average number of batches per second.")
        ->check(CLI::PositiveNumber);
    flag(app, "audit-webhook-batch-throttle-burst", c.burst, "Number of batches in a burst.")
        ->check(CLI::PositiveNumber);
    toggle(app, "audit-webhook-truncate-enabled", c.truncate,
           "Limit the size of events and batches.");
    flag(app, "audit-webhook-truncate-max-batch-size", c.max_batch_bytes,
         "Size in bytes at which a batch is split.")
        ->check(CLI::PositiveNumber);
    flag(app, "audit-webhook-truncate-max-event-size", c.max_event_bytes,
         "Size in bytes above which an event loses its request and response. If it is still "
         "larger, it is dropped.")
        ->check(CLI::PositiveNumber);
}

base::Status check_certificate_flags(const ApiConfig& c) {
    if (!c.serving_certificate.empty() || !c.serving_key.empty()) {
        TRY_VOID(check_file(c.serving_certificate, "--tls-cert-file"));
        TRY_VOID(check_file(c.serving_key, "--tls-private-key-file"));
    }
    TRY_VOID(check_pair(c.etcd_certificate, c.etcd_key, "--etcd", "-certfile", "-keyfile"));
    TRY_VOID(check_ca_file(c.etcd_ca, "--etcd-cafile"));
    const auto& proxy = c.authentication.front_proxy;
    TRY_VOID(check_ca_file(proxy.ca_file, "--requestheader-client-ca-file"));
    return check_pair(proxy.client_certificate, proxy.client_key, "--proxy-client");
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
    TRY_VOID(check_pair(c.kubelet_certificate, c.kubelet_key, "--kubelet-client", "-certificate",
                        "-key"));
    return check_ca_file(c.kubelet_ca, "--kubelet-certificate-authority");
}

}  // namespace

void add_flags(CLI::App& app, ApiConfig& c) {
    flag(app, "listen-api", c.listen_api,
         "Address (host:port) on which to serve the Kubernetes API.");
    flag(app, "advertise-address", c.advertise_address,
         "IP address to publish in the endpoints of the kubernetes Service. Default: the address "
         "of --listen-api.");
    flag(app, "endpoint-reconciler-type", c.endpoint_reconciler,
         "With none, the endpoints of the kubernetes Service are left to another component. "
         "Both other values publish this server's address.")
        ->check(CLI::IsMember({"lease", "master-count", "none"}));
    flag(app, "client-ca-file", c.client_ca,
         "CA file (PEM) for the client certificates of API users. These certificates give no "
         "datastore access.");
    flag(app, "token-auth-file", c.token_file,
         "Static token file, with lines of the form token,user,uid,\"group1,group2\".");
    flag(app, "api-workers", c.workers,
         "Number of threads that serve API requests. 0 chooses 1 on up to three cores, and "
         "otherwise one less than the number of cores, at most 16. Cores are counted within the "
         "CPU affinity and the cgroup's CPU quota.")
        ->check(CLI::Range(0, 256));
    add_api_tls_flags(app, c);
    add_access_flags(app, c);
    add_audit_flags(app, c.audit);
    add_encryption_flags(app, c.encryption);
    add_flow_flags(app, c.flow);
    flag(app, "tracing-config-file", c.tracing_file, "TracingConfiguration file with an OpenTelemetry collector and a sampling rate.");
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
         "CIDR for Service cluster IPs, or an IPv4 and an IPv6 CIDR separated by a comma. The "
         "first is the default family. In an existing cluster, addresses come from the ServiceCIDR "
         "objects.");
    flag(app, "etcd-compaction-interval", c.compaction_interval,
         "Interval between datastore compactions, as a duration. Each discards the history that is "
         "older than one interval. 0 disables them.");
    add_kubelet_flags(app, c);
    add_token_flags(app, c);
}

void add_access_flags(CLI::App& app, ApiConfig& c) {
    add_authentication_flags(app, c.authentication);
    add_front_proxy_flags(app, c.authentication.front_proxy);
    add_authorization_flags(app, c.authorization);
    add_admission_flags(app, c.admission);
    flag(app, "egress-selector-config-file", c.egress_file,
         "EgressSelectorConfiguration file with HTTP CONNECT or Konnectivity proxies for the "
         "connections to nodes, pods and webhooks.");
    flag(app, "https-proxy", c.https_proxy,
         "URL of the proxy for HTTPS calls to OIDC issuers and to webhooks outside the cluster. "
         "Default: $HTTPS_PROXY.");
    flag(app, "no-proxy", c.no_proxy,
         "Domains, IP addresses and CIDRs that bypass --https-proxy. Default: $NO_PROXY.")
        ->delimiter(',');
    flag(app, "proxy-protocol-port", c.proxy_protocol_port,
         "Second API port, on which load balancers name each client with the PROXY protocol. 0 "
         "disables it.");
    flag(app, "proxy-protocol-sources", c.proxy_protocol_sources,
         "IP addresses or CIDRs that may connect to --proxy-protocol-port. With --vip, the "
         "control-plane nodes may too.")
        ->delimiter(',');
    duration_flag(app, "event-ttl", c.event_ttl,
                  "How long Events are kept after their last change. 0 keeps them.", "1h");
    flag(app, "etcd-cafile", c.etcd_ca,
         "CA file (PEM) that verifies an external datastore. Default: --ca-file.");
    flag(app, "etcd-certfile", c.etcd_certificate,
         "Client certificate (PEM) for an external datastore. Default: --client-cert-file.");
    flag(app, "etcd-keyfile", c.etcd_key, "Private key (PEM) for --etcd-certfile.");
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
    toggle(app, "audit-log-compress", audit.compress, "Compress rotated audit logs with gzip.");
    flag(app, "audit-log-maxbackup", audit.max_backups,
         "Number of rotated audit logs to keep. 0 keeps all.");
    flag(app, "audit-log-maxage", audit.max_age_days,
         "Number of days to keep rotated audit logs. 0 means no limit.");
    add_audit_webhook_flags(app, audit.webhook);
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
         "share on each server.")
        ->check(CLI::Range(0, 1'000'000));
    flag(app, "max-mutating-requests-inflight", flow.max_mutating_requests_inflight,
         "See --max-requests-inflight.")
        ->check(CLI::Range(0, 1'000'000));
    duration_flag(app, "request-timeout", flow.request_timeout,
                  "Longest duration of a request, except for watches, exec, logs and proxies.",
                  "1m");
    flag(app, "min-request-timeout", flow.min_watch_seconds,
         "A watch without a timeout ends after one to two times this many seconds. 0 means a year.")
        ->check(CLI::NonNegativeNumber);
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
    for (const std::string& one : c.hsts_directives)
        if (!api::Regex::compile(R"(^ *(max-age=\d+|includeSubDomains|preload) *$)")->matches(one))
            return base::invalid_argument(
                "--strict-transport-security-directives: expected max-age=SECONDS, includeSubDomains or preload, not " + one);
    TRY_VOID(check_token_flags(c));
    TRY_VOID(check_certificate_flags(c));
    TRY_VOID(check_kubelet_flags(c));
    if (auto range = api::parse_range(c.service_range); !range)
        return base::invalid_argument("--service-cluster-ip-range: " + range.error().message);
    return {};
}

}  // namespace tools
