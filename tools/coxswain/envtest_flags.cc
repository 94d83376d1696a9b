#include "tools/coxswain/envtest_flags.h"

#include <fmt/format.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <filesystem>
#include <span>

#include "base/file.h"
#include "net/pki.h"

namespace tools {

namespace {

constexpr const char* kWithoutEffect = "Accepted and ignored";
// What tests give and do not see the effect of.
constexpr const char* kNoMatterToApiserver[] = {"default-watch-cache-size",
                                                "delete-collection-workers",
                                                "enable-aggregator-routing",
                                                "enable-priority-and-fairness",
                                                "endpoint-reconciler-type",
                                                "feature-gates",
                                                "kubelet-preferred-address-types",
                                                "logging-format",
                                                "logtostderr",
                                                "max-mutating-requests-inflight",
                                                "max-requests-inflight",
                                                "min-request-timeout",
                                                "profiling",
                                                "request-timeout",
                                                "runtime-config",
                                                "storage-backend",
                                                "storage-media-type",
                                                "v,-v",
                                                "vmodule",
                                                "watch-cache",
                                                "watch-cache-sizes"};
constexpr const char* kNoMatterToEtcd[] = {"election-timeout",
                                           "enable-pprof",
                                           "heartbeat-interval",
                                           "initial-cluster",
                                           "initial-cluster-state",
                                           "initial-cluster-token",
                                           "log-format",
                                           "log-outputs",
                                           "logger",
                                           "max-snapshots",
                                           "max-wals",
                                           "snapshot-count",
                                           "wal-dir"};

// As Go's: the last one counts, lists are joined.
template <class T>
CLI::Option* flag(CLI::App& app, const std::string& name, T& value, const std::string& help) {
    return app.add_option("--" + name, value, help)
        ->capture_default_str()
        ->multi_option_policy(CLI::MultiOptionPolicy::TakeLast);
}
CLI::Option* flag(CLI::App& app, const std::string& name, std::vector<std::string>& value,
                  const std::string& help) {
    return app.add_option("--" + name, value, help)->delimiter(',');
}
CLI::Option* toggle(CLI::App& app, const std::string& name, bool& value, const std::string& help) {
    return app.add_flag("--" + name, value, help)
        ->multi_option_policy(CLI::MultiOptionPolicy::TakeLast);
}
void ignore(CLI::App& app, std::span<const char* const> names) {
    for (const char* name : names)
        app.add_option_function<std::vector<std::string>>(
               std::string("--") + name, [](const auto&) {}, "")
            ->expected(0, 1)
            ->multi_option_policy(CLI::MultiOptionPolicy::TakeAll)
            ->group(kWithoutEffect);
}

// Where to listen for a URL. Clear text stays on this machine: "everywhere" is loopback.
base::Result<std::string> listen_address(const char* flag, const std::string& url) {
    auto endpoint = net::Endpoint::parse(url);
    if (!endpoint) return endpoint.error().with_context(flag);
    if (url.starts_with("https://"))
        return base::invalid_argument(fmt::format(
            "{}: {}: TLS is not supported in etcd compatibility mode; use an http:// URL", flag,
            url));
    if (endpoint->host == "localhost" || endpoint->host == "0.0.0.0") endpoint->host = "127.0.0.1";
    return endpoint->to_string();
}

base::Status use_certificates(Config* c, const std::string& directory) {
    net::TlsFiles& tls = c->tls;
    if (tls.certificate.empty()) {
        const std::string own = directory + "/apiserver";
        tls.certificate = own + ".crt";
        tls.key = own + ".key";
        if (!std::filesystem::exists(tls.certificate)) {
            TRY_VOID(base::make_directories(directory));
            TRY(const net::KeyPair ca, net::make_ca("kube-apiserver-ca"));
            net::CertificateSpec spec;
            spec.common_name = "kube-apiserver";
            spec.server = true;
            spec.dns_names = {"localhost", "kubernetes", "kubernetes.default",
                              "kubernetes.default.svc"};
            spec.ip_addresses = {"127.0.0.1", "::1"};
            TRY(net::KeyPair pair, net::issue_certificate(ca, spec));
            // With its authority, so that clients can be told to trust what the file holds.
            pair.certificate += ca.certificate;
            TRY_VOID(net::write_key_pair(pair, own));
        }
    }
    // Nobody but its own users: the store asks for no certificates.
    tls.ca = c->api.client_ca.empty() ? tls.certificate : c->api.client_ca;
    c->controllers.root_ca = tls.certificate;
    return {};
}

}  // namespace

void add_kube_apiserver_flags(CLI::App& app, Config& c, KubeApiserverFlags& f) {
    flag(app, "etcd-servers", c.store_endpoints, "URLs of the datastore.");
    flag(app, "bind-address", f.bind_address, "IP address on which to serve the Kubernetes API.");
    flag(app, "secure-port", f.secure_port, "Port on which to serve the Kubernetes API.")
        ->check(CLI::Range(0, 65535));
    flag(
        app, "cert-dir", f.cert_dir,
        "Directory with apiserver.crt and apiserver.key. They are generated if they do not exist.");
    flag(app, "tls-cert-file", c.tls.certificate,
         "Serving certificate (PEM) to use instead of the one in --cert-dir.")
        ->check(CLI::ExistingFile);
    flag(app, "tls-private-key-file", c.tls.key, "Private key (PEM) for --tls-cert-file.")
        ->check(CLI::ExistingFile);
    flag(app, "client-ca-file", c.api.client_ca,
         "CA file (PEM) for the client certificates of API users.")
        ->check(CLI::ExistingFile);
    flag(app, "token-auth-file", c.api.token_file,
         "Static token file, with lines of the form token,user,uid,\"group1,group2\".");
    add_audit_flags(app, c.api.audit);
    add_encryption_flags(app, c.api.encryption);
    toggle(app, "anonymous-auth", c.api.anonymous,
           "Treat requests without credentials as system:anonymous. If false, they are rejected.");
    add_access_flags(app, c.api);
    flag(app, "advertise-address", c.api.advertise_address,
         "IP address to publish in the endpoints of the kubernetes Service.");
    flag(app, "disable-admission-plugins", c.api.disabled_admission,
         "Admission plugins to disable.");
    flag(app, "enable-admission-plugins", c.api.enabled_admission,
         "Admission plugins to enable in addition to the defaults, by their kube-apiserver names.");
    flag(app, "service-cluster-ip-range", c.api.service_range,
         "CIDR for Service cluster IPs, or one of each IP family.");
    flag(app, "service-account-issuer", c.api.service_account_issuers,
         "Issuer URL of service account tokens. If there are several, new tokens use the first and "
         "all are accepted.");
    flag(app, "service-account-signing-key-file", c.api.service_account_signing_key,
         "RSA or EC private key (PEM) that signs service account tokens.");
    flag(app, "service-account-key-file", c.api.service_account_keys,
         "Keys or certificates (PEM) that verify service account tokens.");
    flag(app, "api-audiences", c.api.api_audiences,
         "Audiences that the API server accepts. A token must name at least one. Default: the "
         "issuers.");
    flag(app, "service-account-jwks-uri", c.api.service_account_jwks_uri,
         "URL of the public keys in the OIDC discovery document. Default: /openid/v1/jwks on this "
         "server.");
    flag(app, "service-account-max-token-expiration", c.api.service_account_max_expiration,
         "Maximum lifetime of a service account token, as a duration such as 24h. 0s means no "
         "limit.");
    toggle(app, "service-account-extend-token-expiration", c.api.service_account_extend_expiration,
           "Extend the default projected tokens of pods to one year, for clients that never reload "
           "them.");
    flag(app, "etcd-compaction-interval", c.api.compaction_interval,
         "Interval between datastore compactions, as a duration. Each discards the history that is "
         "older than one interval. 0 disables them.");
    flag(app, "shutdown-delay-duration", c.shutdown_delay,
         "How long to keep serving after SIGTERM while readiness checks fail, so that load "
         "balancers can move clients away, as a duration.");
    flag(app, "hollow-nodes", f.hollow_nodes,
         "Also run the controllers, the scheduler and this many simulated nodes.")
        ->envname("COXSWAIN_HOLLOW_NODES")
        ->check(CLI::Range(0, 1000));
    for (CLI::Option* option : app.get_options())
        if (option->get_items_expected_max() == 1) option->take_last();
    ignore(app, kNoMatterToApiserver);
}

base::Status complete(Config* c, const KubeApiserverFlags& f) {
    if (c->store_endpoints.empty()) return base::invalid_argument("--etcd-servers is required");
    // envtest appends a test's modes to its own default, so a mode may occur twice.
    std::vector<std::string> modes;
    for (const std::string& mode : c->api.authorization.modes)
        if (std::ranges::count(modes, mode) == 0) modes.push_back(mode);
    c->api.authorization.modes = std::move(modes);
    const std::string host = f.bind_address == "localhost" ? "127.0.0.1" : f.bind_address;
    c->api.workers = 1;
    c->api.listen_api = net::Endpoint{host, static_cast<std::uint16_t>(f.secure_port)}.to_string();
    c->name = "kube-apiserver";
    c->hollow.count = f.hollow_nodes;
    c->hollow.start_delay_ms = 0;
    TRY_VOID(use_certificates(c, f.cert_dir));
    return complete(c, FlagGroups{.store_client = true, .api = true});
}

void add_etcd_flags(CLI::App& app, Config& c, EtcdFlags& f) {
    flag(app, "name", c.name, "Name of this member.");
    flag(app, "data-dir", c.store.data_dir, "Directory for the Raft log and the database.");
    flag(app, "listen-client-urls", f.listen_client, "URLs on which to serve clients.");
    flag(app, "advertise-client-urls", f.advertise_client,
         "Client URL to advertise. Only the first is used.");
    flag(app, "listen-peer-urls", f.listen_peer,
         "URL on which to listen for peers. Only the first is used.");
    flag(app, "initial-advertise-peer-urls", f.advertise_peer,
         "Peer URL to advertise. Only the first is used.");
    app.add_flag("--unsafe-no-fsync", c.store.without_fsync,
                 "Disable fsync. Writes survive a process crash but not a power loss. Use it only "
                 "for tests.");
    flag(app, "quota-backend-bytes", c.store.settings.quota_bytes,
         "Maximum size of the database in bytes. Above it, the NOSPACE alarm blocks writes. 0 "
         "means no limit.");
    flag(app, "max-request-bytes", c.store.settings.max_request_bytes,
         "Maximum size of a request in bytes. Values above 63 MiB count as 63 MiB.");
    flag(app, "max-txn-ops", c.store.settings.max_txn_ops,
         "Maximum number of operations in a transaction.");
    flag(app, "auto-compaction-mode", c.store.auto_compaction_mode,
         "Unit of --auto-compaction-retention: periodic (time) or revision (number of revisions).");
    flag(app, "auto-compaction-retention", c.store.auto_compaction_retention,
         "History that automatic compaction keeps: hours or a duration such as 30m in periodic "
         "mode, a number of revisions in revision mode. 0 disables it.");
    flag(app, "log-level", c.log_level, "Log level: debug, info, warn or error.")
        ->check(CLI::IsMember({"debug", "info", "warn", "error"}));
    ignore(app, kNoMatterToEtcd);
}

base::Status complete(Config* c, const EtcdFlags& f) {
    c->insecure = true;
    c->store.listen_client.clear();
    for (const auto& url : f.listen_client) {
        TRY(std::string address, listen_address("--listen-client-urls", url));
        c->store.listen_client.push_back(std::move(address));
    }
    TRY(c->store.listen_peer, listen_address("--listen-peer-urls", f.listen_peer.front()));
    if (!f.advertise_client.empty()) c->store.advertise_client = f.advertise_client.front();
    if (!f.advertise_peer.empty()) c->store.advertise_peer = f.advertise_peer.front();
    return complete(c, FlagGroups{.store = true});
}

}  // namespace tools
