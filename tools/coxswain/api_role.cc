#include "tools/coxswain/api_role.h"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <unistd.h>

#include <filesystem>
#include <list>
#include <utility>

#include "apiserver/admission/config.h"
#include "apiserver/encryption/encrypting_store.h"
#include "apiserver/local_client.h"
#include "apiserver/server.h"
#include "base/blocking.h"
#include "base/cgroup.h"
#include "base/duration.h"
#include "base/file.h"
#include "base/text_file.h"
#include "base/log.h"
#include "hosts/agent/node_agent.h"
#include "hosts/keys/join_service.h"
#include "hosts/node/rivals.h"
#include "hosts/balancer/haproxy_sync.h"
#include "hosts/worker/pod_tunnel.h"
#include "kvstore/node/history_compactor.h"
#include "kvstore/client/prefixed_client.h"
#include "net/https_proxy.h"
#include "net/tls_session.h"
#include "tools/coxswain/role_listener.h"

namespace tools {

namespace {

using apiserver::encryption::EncryptingStore;

constexpr base::Millis kDrain{2000};
constexpr base::Millis kPatience{1000};
// As kube-apiserver: `kubectl get -l 'app in (…)'` names thousands of values in a URL.
constexpr std::size_t kMaxHeaderBytes = 1 << 20;

// In seconds; 0: no limit. The bounds are kube-apiserver's.
base::Result<std::int64_t> max_expiration(const std::string& text) {
    constexpr std::int64_t kSecond = 1'000'000'000;
    const auto parsed = base::parse_go_duration(text);
    const std::int64_t seconds = parsed ? *parsed / kSecond : -1;
    if (seconds != 0 && (seconds < 3600 || seconds > std::int64_t{1} << 32))
        return base::invalid_argument("--service-account-max-token-expiration: " + text +
                                      " must be 0s, or a duration between 1h and 2^32 seconds");
    return seconds;
}

base::Result<apiserver::TokenSettings> token_settings(const Config& config) {
    apiserver::TokenSettings out;
    out.issuers = config.api.service_account_issuers;
    out.audiences = config.api.api_audiences;
    out.signing_endpoint = config.api.service_account_signing_endpoint;
    out.jwks_uri = config.api.service_account_jwks_uri;
    out.extend_expiration = config.api.service_account_extend_expiration;
    TRY(out.max_expiration_seconds, max_expiration(config.api.service_account_max_expiration));
    if (!config.api.service_account_signing_key.empty()) {
        TRY(out.signing_key, base::read_file(config.api.service_account_signing_key));
    } else if (out.signing_endpoint.empty()) {
        LOG_WARN("api",
                 "service account tokens are disabled, and none are mounted into pods: set "
                 "--service-account-signing-key-file and --service-account-issuer");
    }
    for (const auto& file : config.api.service_account_keys) {
        TRY(std::string pem, base::read_file(file));
        out.keys.push_back(std::move(pem));
    }
    return out;
}

// Never the datastore's certificate: a node may report the datastore's address as its own.
base::Result<apiserver::KubeletOptions> kubelet_options(const Config& config) {
    apiserver::KubeletOptions out;
    if (!config.api.kubelet_certificate.empty()) {
        out.certificate = net::PemSource::from_file(config.api.kubelet_certificate);
        out.key = net::PemSource::from_file(config.api.kubelet_key);
    } else if (config.embeds_nodes) {
        TRY(const net::KeyPair own, hollow_kubelet_client());
        out.certificate = net::PemSource::from_text(own.certificate);
        out.key = net::PemSource::from_text(own.key);
    }
    if (!config.host_dir.empty()) out.worker_authority.file = host_files(config).users_authority();
    out.authority.file = config.api.kubelet_ca;
    if (!config.api.kubelet_address_types.empty())
        out.address_types = config.api.kubelet_address_types;
    return out;
}

net::ServerTls serving_tls(const Config& config) {
    net::ServerTls out = config.tls.server(net::ClientAuth::kRequest, config.api.client_ca);
    std::erase_if(out.client_ca, [](const auto& source) { return source.empty(); });
    if (out.client_ca.empty() && config.api.authentication.front_proxy.ca_file.empty())
        out.client_auth = net::ClientAuth::kNone;
    out.sni = config.api.sni;
    out.limits.groups = config.api.tls_groups;
    if (!config.api.serving_certificate.empty()) {
        out.certificate.file = config.api.serving_certificate;
        out.key.file = config.api.serving_key;
    }
    return out;
}

net::ClientTls datastore_tls(const Config& config) {
    net::ClientTls out = config.tls.client();
    if (!config.api.etcd_ca.empty()) out.ca.file = config.api.etcd_ca;
    if (!config.api.etcd_certificate.empty()) {
        out.certificate.file = config.api.etcd_certificate;
        out.key.file = config.api.etcd_key;
    }
    return out;
}

base::Result<apiserver::ApiServerOptions> server_options(const Config& config) {
    TRY(const net::Endpoint listen, net::Endpoint::parse(config.api.listen_api));
    apiserver::ApiServerOptions options;
    options.http.name = "api";
    options.http.address = listen.host;
    options.http.port = listen.port;
    options.http.max_header_bytes = kMaxHeaderBytes;
    // What upstream allows for a handshake, and for a header.
    options.http.header_timeout = std::chrono::seconds(32);
    // Each node has two connections.
    options.http.max_connections = SIZE_MAX;
    options.http.max_percent_of_files = 60;
    if (!config.insecure) options.http.tls = serving_tls(config);
    if (options.http.tls && options.http.tls->certificate.empty())
        return base::invalid_argument("--tls-cert-file or --cert-file is required");
    options.hsts = fmt::format("{}", fmt::join(config.api.hsts_directives, "; "));
    options.insecure = config.insecure;
    TRY(options.kubelets, kubelet_options(config));
    TRY(options.egress, apiserver::Egress::read(config.api.egress_file));
    TRY(const auto proxy, in_context(config.api.proxy().or_environment().proxy(), "--https-proxy"));
    options.egress.https = proxy;
    if (!options.egress.names.contains("cluster") && !config.store.pod_network.empty())
        options.egress.cluster = pod_tunnel_proxy(config);
    if (!options.egress.control_plane) options.egress.control_plane = proxy;
    TRY_VOID(configure_proxy_protocol(config, &options.http));
    options.audit = config.api.audit;
    options.tracing_file = config.api.tracing_file;
    options.flow = config.api.flow;
    options.anonymous = config.api.anonymous;
    options.reconciles_endpoints = config.api.endpoint_reconciler != "none";
    options.shares_client_cas = !config.host_dir.empty();
    options.advertise_address =
        config.api.advertise_address.empty() ? listen.host : config.api.advertise_address;
    if (!config.api.token_file.empty()) {
        TRY(options.tokens_csv, base::read_text(config.api.token_file));
        // Here, where the error can name the file.
        if (auto valid = apiserver::Authenticator().load_tokens(options.tokens_csv); !valid)
            return valid.error().with_context(config.api.token_file);
    }
    TRY(options.service_accounts, token_settings(config));
    options.enabled_admission = config.api.enabled_admission;
    options.disabled_admission = config.api.disabled_admission;
    TRY(options.admission, apiserver::AdmissionConfig::read(config.api.admission));
    options.authentication = config.api.authentication;
    options.authorization = config.api.authorization;
    options.event_ttl = config.api.event_ttl;
    TRY(options.service_ranges, api::parse_ranges(config.api.service_range));
    if (const auto ip = api::read_ip(options.advertise_address);
        ip && ip->address.v4 != options.service_ranges[0].network.v4)
        LOG_WARN("api",
                 "pods cannot reach the kubernetes Service: --advertise-address {} is not of the "
                 "first IP family of --service-cluster-ip-range",
                 options.advertise_address);
    return options;
}

unsigned worker_count(const Config& config) {
    if (config.api.workers > 0) return config.api.workers;
    const auto cores = static_cast<unsigned>(base::available_cores());
    return cores <= 3 ? 1 : std::min(cores - 1, 16U);
}

// One API loop with all that lives on it: the sequencer, which may be alone, or a worker.
struct ApiLoop {
    ApiLoop(const Config& c, std::string name)
        : config(c), loop(std::move(name)), tasks(loop), patience(loop) {
        loop.start();
    }

    apiserver::Worker& api() const { return server ? server->sequencer() : *own_worker; }

    // Calls `f` on the loop and waits for it.
    template <class F>
    base::Status run(F f) {
        base::Status out;
        loop.run_and_wait([&] { out = f(); });
        return out;
    }

    base::Status open(StoreRole* local, const apiserver::ApiServerOptions& common,
                      const ApiLoop* sequencer) {
        if (local != nullptr) {
            store = local->client(loop);
        } else {
            TRY(auto options, remote_store_options(config));
            store = kvstore::make_remote_client(loop, std::move(options));
        }
        const base::Millis interval = config.api.compaction_interval;
        if (interval > interval.zero() && sequencer == nullptr)
            tasks.spawn("compaction", kvstore::compact_history(store, interval));
        store = kvstore::make_prefixed_client(store, config.store_prefix);
        TRY_VOID(encrypt_store(sequencer));
        if (sequencer == nullptr) {
            server = std::make_unique<apiserver::ApiServer>(loop, store, common);
            TRY_VOID(server->configure());
        } else {
            own_worker = std::make_unique<apiserver::Worker>(*sequencer->server, loop, store);
        }
        if (!config.host_dir.empty()) admit_hosts(local);
        if (local != nullptr && config.isolates_roles())
            roles = std::make_unique<RoleListener>(api(), store,
                                                   sequencer ? sequencer->roles.get() : nullptr);
        if (sequencer == nullptr) return {};
        if (encrypting) encrypting->start(tasks);
        TRY_VOID(own_worker->start());
        return roles ? roles->http().open() : base::Status();
    }

    base::Status encrypt_store(const ApiLoop* sequencer) {
        TRY(const auto options, encryption_options(config));
        if (!options.is_set()) return {};
        TRY(store, EncryptingStore::open(loop, store, options,
                                         sequencer ? sequencer->encrypting : nullptr));
        encrypting = EncryptingStore::of(*store);
        return {};
    }

    // Of the sequencer.
    base::Status start(std::list<ApiLoop>& workers) {
        std::vector<apiserver::Worker*> servers;
        std::vector<net::Server*> role_servers;
        std::vector<EncryptingStore*> stores;
        for (ApiLoop& worker : workers) {
            stores.push_back(worker.encrypting);
            servers.push_back(&worker.api());
            if (roles) role_servers.push_back(&worker.roles->http());
        }
        if (encrypting) encrypting->start(tasks, stores);
        TRY(const auto port, server->start(std::move(servers)));
        LOG_INFO("api", "serving the Kubernetes API on {}{}:{}",
                 config.insecure ? "http://" : "https://", server->options().http.address, port);
        return roles ? roles->listen(role_servers) : base::Status();
    }

    // Those that want to become masters, too, ask here.
    void admit_hosts(StoreRole* local) {
        hosts::JoinService::Options join{host_files(config), config.lifetimes,
                                         {client_url(config)}};
        if (local == nullptr) join.stores = config.store_endpoints;
        join.has_workers = !config.store.pod_network.empty();
        joins = std::make_unique<hosts::JoinService>(store, std::move(join));
        api().mount(std::string(hosts::kPathPrefix), [this, local](auto exchange) {
            if (local != nullptr && exchange->target() == kBackendsPath)
                return serve_backends(&config, local, store.get(), std::move(exchange));
            if (local != nullptr && local->agent() != nullptr && exchange->target() == kLineagePath)
                return local->agent()->serve_lineage(std::move(exchange));
            return joins->serve(std::move(exchange));
        });
    }

    base::Awaitable<void> begin_stop() {
        // Where the store has no leader, nobody would answer.
        if (store) patience.every(kPatience, [this] { store->give_up(); });
        co_await tasks.stop();
        if (roles) co_await roles->http().stop(base::Millis(0));
    }

    base::Awaitable<void> stop_server() {
        if (server && !api().stopping()) co_await server->stop(kDrain);
        if (own_worker && !api().stopping()) co_await own_worker->stop(kDrain);
    }

    void close() {
        base::run_on(loop, [this] { return stop_server(); });
        loop.run_and_wait([this] {
            patience.cancel();
            roles.reset();
            own_worker.reset();
            server.reset();
            joins.reset();
            store.reset();
        });
        loop.stop();
        loop.join();
    }

    const Config& config;
    base::Loop loop;
    base::TaskGroup tasks;
    base::Timer patience;
    std::shared_ptr<kvstore::Client> store;
    EncryptingStore* encrypting = nullptr;  // `store`, if it encrypts
    std::unique_ptr<hosts::JoinService> joins;
    std::unique_ptr<apiserver::ApiServer> server;  // in the sequencer
    std::unique_ptr<apiserver::Worker> own_worker;  // in the others
    std::unique_ptr<RoleListener> roles;
};

struct RunningApiRole final : ApiRole {
    explicit RunningApiRole(Config c) : config(std::move(c)) {}
    ~RunningApiRole() override { stop(); }

    std::shared_ptr<api::Client> client(const ElectedRole& role,
                                        std::string_view account) override {
        return main.server->make_client(apiserver::component_user(role.component, account),
                                        role.component);
    }

    std::shared_ptr<api::Client> admin_client(const std::string& component) override {
        return main.server->make_client(apiserver::User::internal(component));
    }

    RoleAccess role_access(const ElectedRole& role) const override {
        CHECK(main.roles != nullptr);
        return main.roles->access(role);
    }

    bool ready() override {
        bool out = false;
        main.loop.run_and_wait([&] { out = main.server->ready(); });
        return out;
    }

    void leave(bool has_peers) override {
        main.loop.run_and_wait([&] { main.server->leave(has_peers); });
    }
    bool is_draining() const override { return main.server->is_draining(); }

    void stop() override {
        if (std::exchange(stopped, true)) return;
        base::run_on(main.loop, [&] { return main.begin_stop(); });
        for (ApiLoop& worker : workers)
            base::run_on(worker.loop, [&] { return worker.begin_stop(); });
        // It stops its workers, too, and must outlive them.
        base::run_on(main.loop, [&] { return main.stop_server(); });
        for (ApiLoop& worker : workers)
            worker.close();
        main.close();
    }

    Config config;
    ApiLoop main{config, "api"};
    std::list<ApiLoop> workers;  // none if the main loop serves the requests itself
    bool stopped = false;
};

}  // namespace

base::Result<apiserver::encryption::Options> encryption_options(const Config& config) {
    auto options = config.api.encryption;
    options.key_prefix = config.store_prefix;
    if (!config.host_dir.empty()) {
        options.stored.key = hosts::kKeyringKey;
        TRY(options.stored.to_configuration, host_files(config).secret_keys_reader());
    }
    return options;
}

base::Result<kvstore::RemoteClientOptions> remote_store_options(const Config& config) {
    kvstore::RemoteClientOptions options;
    options.allows_kine = true;
    bool secure = true;
    TRY(options.endpoints, store_endpoints(config, &secure));
    if (!config.insecure && secure) options.tls = datastore_tls(config);
    return options;
}

base::Result<std::unique_ptr<ApiRole>> ApiRole::start(const Config& config, StoreRole* store) {
    TRY(auto options, server_options(config));
    if (store != nullptr) options.refresh_metrics = [store] { store->refresh_metrics(); };
    auto role = std::make_unique<RunningApiRole>(config);
    TRY_VOID(role->main.run([&] { return role->main.open(store, options, nullptr); }));
    const unsigned count = worker_count(config);
    for (unsigned i = 1; count > 1 && i <= count; ++i) {
        ApiLoop& worker = role->workers.emplace_back(role->config, fmt::format("api-{}", i));
        TRY_VOID(worker.run([&] { return worker.open(store, options, &role->main); }));
    }
    TRY_VOID(role->main.run([&] { return role->main.start(role->workers); }));
    return role;
}

// Whether the file can be appended to, or created with its parents. Changes nothing.
static base::Status check_writable(const std::string& path) {
    std::error_code ec;
    const fs::path file = fs::absolute(path, ec);
    fs::path existing = file;
    while (!fs::exists(existing, ec) && existing.has_relative_path())
        existing = existing.parent_path();
    if (fs::is_directory(existing, ec) == (existing == file))
        return base::errno_error(existing == file ? EISDIR : ENOTDIR, path);
    return ::access(existing.c_str(), W_OK) == 0 ? base::Status() : base::errno_error(errno, path);
}

base::Result<net::KeyPair> hollow_kubelet_client() {
    static const auto pair = []() -> base::Result<net::KeyPair> {
        TRY(const net::KeyPair ca, net::make_ca("hollow-kubelet-client-ca"));
        return net::issue_certificate(ca, {.common_name = "hollow-kubelet-client", .client = true});
    }();
    return pair;
}

base::Status ApiRole::check(Config config) {
    // A running server may be writing the audit log.
    if (!config.api.audit.path.empty() && config.api.audit.path != "-")
        if (auto writable = check_writable(std::exchange(config.api.audit.path, "-")); !writable)
            return writable.error().with_context("--audit-log-path");
    config.api.compaction_interval = {};
    config.store_endpoints = {client_url(config)};
    TRY(const auto options, server_options(config));
    RunningApiRole role(std::move(config));
    ApiLoop& main = role.main;
    return main.run([&]() -> base::Status {
        TRY_VOID(main.open(nullptr, options, nullptr));
        if (const auto& tls = main.server->options().http.tls)
            TRY_VOID(net::TlsContext::for_server(*tls));
        return {};
    });
}

}  // namespace tools
