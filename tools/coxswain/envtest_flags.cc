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

constexpr const char* kWithoutEffect = "Taken, and without effect here";
// What tests give and do not see the effect of.
constexpr const char* kNoMatterToApiserver[] = {"allow-privileged",

                                                "default-watch-cache-size",
                                                "delete-collection-workers",
                                                "enable-aggregator-routing",
                                                "enable-bootstrap-token-auth",
                                                "enable-priority-and-fairness",
                                                "endpoint-reconciler-type",
                                                "event-ttl",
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
                                                "service-node-port-range",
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
        return base::invalid_argument(
            fmt::format("{}: {}: this etcd speaks clear text only", flag, url));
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

base::Status check_known(const char* flag, const std::vector<std::string>& values,
                         std::initializer_list<std::string_view> known) {
    for (const auto& value : values)
        if (std::ranges::find(known, value) == known.end())
            return base::invalid_argument(fmt::format("{}: there is no {} here, only {}", flag,
                                                      value, fmt::join(known, ", ")));
    return {};
}

}  // namespace

void add_kube_apiserver_flags(CLI::App& app, Config& c, KubeApiserverFlags& f) {
    flag(app, "etcd-servers", c.store_endpoints, "URLs of the store");
    flag(app, "bind-address", f.bind_address, "where to listen");
    flag(app, "secure-port", f.secure_port, "the port there")->check(CLI::Range(0, 65535));
    flag(app, "cert-dir", f.cert_dir,
         "where apiserver.crt and apiserver.key are; they are made if they are not there");
    flag(app, "tls-cert-file", c.tls.certificate, "PEM: another certificate")
        ->check(CLI::ExistingFile);
    flag(app, "tls-private-key-file", c.tls.key, "PEM: its key")->check(CLI::ExistingFile);
    flag(app, "client-ca-file", c.api.client_ca, "PEM: who signed the certificates of users")
        ->check(CLI::ExistingFile);
    flag(app, "token-auth-file", c.api.token_file, "lines of token,user,uid,\"group1,group2\"");
    add_audit_flags(app, c.api.audit);
    toggle(app, "anonymous-auth", c.api.anonymous,
           "requests without credentials are system:anonymous's");
    flag(app, "authorization-mode", f.authorization_modes, "RBAC, Node");
    flag(app, "advertise-address", c.api.advertise_address,
         "in the endpoints of the service kubernetes");
    flag(app, "disable-admission-plugins", c.api.disabled_admission, "plug-ins to leave out");
    flag(app, "enable-admission-plugins", c.api.enabled_admission, "plug-ins that must be there");
    flag(app, "service-cluster-ip-range", c.api.service_range, "the services' addresses");
    flag(app, "service-account-issuer", c.api.service_account_issuers,
         "who signs the tokens of service accounts");
    flag(app, "service-account-signing-key-file", c.api.service_account_signing_key,
         "PEM: the private key that signs them");
    flag(app, "service-account-key-file", c.api.service_account_keys,
         "PEM: keys or certificates that they may be signed with");
    flag(app, "api-audiences", c.api.api_audiences, "whom a token must be for to be taken");
    flag(app, "service-account-jwks-uri", c.api.service_account_jwks_uri,
         "where others find the keys");
    flag(app, "service-account-max-token-expiration", c.api.service_account_max_expiration,
         "longest life of a token");
    toggle(app, "service-account-extend-token-expiration", c.api.service_account_extend_expiration,
           "tokens that pods have by default hold a year");
    flag(app, "etcd-compaction-interval", c.api.compaction_interval, "of the store's history");
    flag(app, "shutdown-delay-duration", c.shutdown_delay, "serve on for so long when told to end");
    flag(app, "hollow-nodes", f.hollow_nodes,
         "with controllers, a scheduler and so many simulated nodes")
        ->envname("COXSWAIN_HOLLOW_NODES")
        ->check(CLI::Range(0, 1000));
    ignore(app, kNoMatterToApiserver);
}

base::Status complete(Config* c, const KubeApiserverFlags& f) {
    if (c->store_endpoints.empty()) return base::invalid_argument("--etcd-servers is needed");
    TRY_VOID(check_known("--authorization-mode", f.authorization_modes, {"RBAC", "Node"}));
    const std::string host = f.bind_address == "localhost" ? "127.0.0.1" : f.bind_address;
    c->api.listen_api = net::Endpoint{host, static_cast<std::uint16_t>(f.secure_port)}.to_string();
    c->name = "kube-apiserver";
    c->hollow.count = f.hollow_nodes;
    c->hollow.start_delay_ms = 0;
    TRY_VOID(use_certificates(c, f.cert_dir));
    return complete(c, FlagGroups{.store_client = true, .api = true});
}

void add_etcd_flags(CLI::App& app, Config& c, EtcdFlags& f) {
    flag(app, "name", c.name, "the member's name");
    flag(app, "data-dir", c.store.data_dir, "where the data lies");
    flag(app, "listen-client-urls", f.listen_client, "where clients are served");
    flag(app, "advertise-client-urls", f.advertise_client, "what they are told of that");
    flag(app, "listen-peer-urls", f.listen_peer, "where other members would be served");
    flag(app, "initial-advertise-peer-urls", f.advertise_peer, "what they would be told of that");
    app.add_flag("--unsafe-no-fsync", c.store.without_fsync, "never wait for the disk");
    flag(app, "quota-backend-bytes", c.store.settings.quota_bytes, "largest size of the database");
    flag(app, "max-request-bytes", c.store.settings.max_request_bytes, "largest request");
    flag(app, "max-txn-ops", c.store.settings.max_txn_ops, "most operations of a transaction");
    flag(app, "auto-compaction-mode", c.store.auto_compaction_mode, "periodic or revision");
    flag(app, "auto-compaction-retention", c.store.auto_compaction_retention, "history that stays");
    flag(app, "log-level", c.log_level, "debug, info, warn or error")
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
