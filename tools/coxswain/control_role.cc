#include "tools/coxswain/control_role.h"

#include <unistd.h>

#include <boost/asio/ip/host_name.hpp>
#include <csignal>
#include <map>
#include <vector>

#include "api/codec/yaml_file.h"
#include "apiserver/registry/node_ports.h"
#include "apiserver/config/config_file.h"
#include "base/blocking.h"
#include "base/candidate.h"
#include "base/file.h"
#include "base/log.h"
#include "base/random.h"
#include "api/client/diagnostics/component_server.h"
#include "api/client/http_client.h"
#include "api/client/kubeconfig.h"
#include "controllers/manager.h"
#include "simulate/hollow/hollow_cluster.h"
#include "simulate/hollow/real_nodes.h"
#include "simulate/hollow/wire/wire_nodes.h"
#include "hosts/coordination/presence.h"
#include "net/pki.h"
#include "scheduler/resource_metrics.h"
#include "scheduler/scheduler.h"
#include "tools/coxswain/role_listener.h"

namespace tools {
namespace {

// How long the lease and what is under way may take to end, where nobody may be there to answer.
constexpr base::Millis kPatience{1000};
// The same, if thousands of hollow Nodes may have to be deleted first.
constexpr base::Millis kClearingPatience = std::chrono::minutes(1);
constexpr base::Millis kLookAtAuthority{10'000};
constexpr base::Millis kRemoteCallTimeout{10'000};
// A webhook may take 30 s.
constexpr base::Millis kMemberCallTimeout{60'000};

base::Task<bool> ask_whether_gone(std::shared_ptr<api::Client> client, base::Millis wait,
                                  std::string member) {
    std::string path =
        fmt::format("{}{}/{}", kMemberGonePath, wait.count(), net::percent_encode(member));
    CO_TRY(const auto gone, co_await client->get_json(std::move(path)));
    co_return gone == true;
}

// The controllers and the scheduler of a member share its presence, and therefore their identity.
std::string election_identity(const Config& config, const ControlRole::Member& member) {
    static const std::string uuid = base::random_uuid();
    if (member.supervisor != nullptr)
        return base::candidate_identity(config.name, member.supervisor->uuid());
    const bool is_unnamed = member.store == nullptr && config.name == Config().name;
    return base::candidate_identity(is_unnamed ? boost::asio::ip::host_name() : config.name, uuid);
}

base::Result<controllers::LoadBalancerOptions> load_balancer_options(const Config& config) {
    // The kubelet, and flannel's VXLAN.
    controllers::LoadBalancerOptions out{config.workers.balances_services, {10250}, {8472}};
    std::vector<std::string> listeners = config.store.listen_client;
    listeners.insert(listeners.end(), {config.api.listen_api, config.store.listen_peer});
    for (const std::string& address : listeners)
        if (const auto endpoint = net::Endpoint::parse(address))
            out.cluster_tcp_ports.insert(endpoint->port);
    out.cluster_tcp_ports.insert(config.api.proxy_protocol_port);
    TRY(const auto range, apiserver::PortRange::parse(config.api.admission.node_port_range));
    out.first_node_port = range.first;
    out.last_node_port = range.last;
    return out;
}

struct RunningControlRole final : ControlRole {
    RunningControlRole(const Config& c, Member m, const char* thread = "control")
        : config(c), member(m), loop(thread), authority_timer(loop), member_timer(loop) {}
    ~RunningControlRole() override { stop(); }

    void stop() override {
        if (!std::exchange(started, false)) return;
        base::run_on(loop, [this] { return close(); });
        loop.stop();
        loop.join();
    }

    base::Status failure() override {
        base::Status out;
        loop.run_and_wait([&] { out = hollow_failure; });
        return out;
    }

    // `agent`: what it writes is its own, and managedFields say so.
    net::ClientOptions remote_options(const char* agent) const {
        net::ClientOptions out = kubeconfig.client;
        if (!config.api_endpoint.empty())
            out.endpoint = net::Endpoint::parse(config.api_endpoint).value();
        if (!config.insecure && config.kubeconfig.empty()) out.tls = config.tls.client();
        out.user_agent = agent;
        return out;
    }

    std::shared_ptr<api::Client> connect(const ElectedRole& role, std::string_view account) {
        if (member.api != nullptr) return member.api->client(role, account);
        api::Credentials credentials;
        // As upstream, the other controllers write as kube-controller-manager.
        if (account == "storage-version-migrator-controller") credentials.field_manager = account;
        if (member.supervisor != nullptr) {
            const RoleAccess access = member.supervisor->access();
            net::ClientOptions options;
            options.endpoint = {"127.0.0.1", access.port};
            options.protocol = net::Protocol::kHttp2;
            options.bearer_token = role_token(access, account);
            options.user_agent = role.component;
            options.max_response_bytes = SIZE_MAX;
            return api::make_http_client(loop, std::move(options), kMemberCallTimeout, credentials);
        }
        net::ClientOptions options = remote_options(role.component);
        if (account.empty())
            return api::make_http_client(loop, std::move(options), kRemoteCallTimeout,
                                         {.headers = kubeconfig.impersonation});
        options.bearer_token.clear();
        // A certificate would take precedence over the token.
        if (options.tls) options.tls->certificate = options.tls->key = {};
        credentials.tokens =
            api::service_account_tokens(client(role), "kube-system", std::string(account));
        return api::make_http_client(loop, std::move(options), kRemoteCallTimeout,
                                     std::move(credentials));
    }

    // One for each identity.
    std::shared_ptr<api::Client> client(const ElectedRole& role, std::string_view account = {}) {
        auto& known = clients[fmt::format("{}/{}", role.name, account)];
        if (known == nullptr) known = connect(role, account);
        return known;
    }

    const std::string& authority_file() const {
        return config.controllers.root_ca.empty() ? config.tls.ca : config.controllers.root_ca;
    }
    // With coxctl's workers, pods such as metrics-server also verify the kubelets.
    base::Result<std::string> read_authority() const {
        TRY(std::string pem, base::read_file(authority_file()));
        if (config.store.pod_network.empty() || !config.controllers.root_ca.empty()) return pem;
        TRY(const std::string users, base::read_file(host_files(config).users_authority()));
        return pem + users;
    }
    // It is replaced without a restart, as certificates are.
    void follow_authority() {
        if (authority_file().empty()) return;
        authority_timer.every(kLookAtAuthority, [this] {
            auto pem = read_authority();
            if (pem && net::parse_certificate(*pem)) manager->set_root_ca(std::move(*pem));
        });
    }

    // What pods are told of the API server, and what signs the tokens in secrets.
    base::Status read_keys(controllers::ManagerOptions* options) const {
        if (kubeconfig.client.tls) options->root_ca = kubeconfig.client.tls->ca.pem;
        if (!authority_file().empty()) {
            TRY(options->root_ca, read_authority());
        }
        const std::string& file = config.controllers.service_account_private_key.empty()
                                      ? config.api.service_account_signing_key
                                      : config.controllers.service_account_private_key;
        if (file.empty()) return {};
        TRY(const std::string pem, base::read_file(file));
        TRY(auto keys, in_context(base::JwsKey::read_all(pem), file));
        if (!keys.front().can_sign())
            return base::invalid_argument(file + " contains no private key");
        options->token_key = keys.front();
        return {};
    }

    base::Result<scheduler::Configuration> scheduler_configuration() const {
        if (config.election.scheduler_config.empty()) return scheduler::default_configuration();
        TRY(const std::string text, base::read_file(config.election.scheduler_config));
        auto read = scheduler::read_configuration(text);
        if (!read) return read.error().with_context(config.election.scheduler_config);
        TRY_VOID(api::read_yaml_file(text, config.election.scheduler_config));
        return read;
    }

    void start_elections() {
        if (manager) manager->start();
        if (scheduler) scheduler->start();
        if (auto* other = static_cast<RunningControlRole*>(scheduler_role.get()))
            other->loop.post([other] { other->start_elections(); });
    }

    // In a member's process, the elections begin when the store knows of the member and the API
    // server has the roles that they need.
    void elect() {
        if (member.api == nullptr) return start_elections();
        if (scheduler) return;  // the controllers' role starts it
        const auto wait_for_api = [this] {
            if (closing) return;
            member_timer.every(base::Millis(10), [this] {
                if (!member.api->ready()) return;
                start_elections();
                member_timer.cancel();
            });
        };
        if (member.store == nullptr) return wait_for_api();
        presence = std::make_unique<hosts::Presence>(loop, member.store->client(loop),
                                                     election_identity(config, member), wait_for_api);
        presence->start();
    }

    base::Status open_hollow_nodes() {
        if (const HollowConfig& c = config.hollow; c.wire) {
            TRY(wire_nodes,
                WireNodes::create(loop, remote_options("hollow-nodes"),
                                 {c.count, c.node_prefix, base::Millis(c.start_delay_ms),
                                  c.wire_concurrency, base::Millis(c.wire_report_ms)}));
            TRY(auto admin, WireNodes::administrator(remote_options("hollow-nodes")));
            clients["hollow-nodes"] = api::make_http_client(loop, std::move(admin));
            return {};
        }
        TRY(auto stages, read_stage_files(config.hollow.stages));
        HollowNodesOptions options;
        options.count = config.hollow.count;
        TRY(options.shapes, read_nodes_file(config.hollow.nodes_file));
        options.only_jobs_end = config.hollow.only_jobs_end;
        options.prefix = config.hollow.node_prefix;
        options.start_delay = base::Millis(config.hollow.start_delay_ms);
        if (!config.insecure) options.kubelets.authority.file = config.tls.ca;
        if (!config.insecure && member.api != nullptr && config.api.kubelet_certificate.empty()) {
            TRY(const net::KeyPair own, hollow_kubelet_client());
            options.kubelets.authority = net::PemSource::from_text(own.certificate);
        }
        options.kubelets.address = config.hollow.kubelet_address;
        options.kubelets.logs_file = config.hollow.logs_file;
        options.kubelets.exec_file = config.hollow.exec_file;
        options.kubelets.port_forward_to = config.hollow.port_forward_to;
        if (!config.hollow.adopt.empty()) options.adopt = config.hollow.adopt;
        auto c = clients["hollow-nodes"] =
            member.api != nullptr ? member.api->admin_client("hollow-nodes")
                                  : api::make_http_client(loop, remote_options("hollow-nodes"));
        nodes = std::make_unique<HollowCluster>(loop, c, std::move(options), std::move(stages));
        return {};
    }

    void start_hollow_nodes_unless_real() {
        const auto on_verdict = [this](base::Status verdict) {
            if (verdict && wire_nodes) wire_nodes->join();
            if (verdict && nodes) verdict = nodes->start();
            if (verdict) return;
            hollow_failure = std::move(verdict);
            ::kill(::getpid(), SIGTERM);
        };
        real_nodes.emplace(loop, clients.at("hollow-nodes"), !config.hollow.adopt.empty(),
                           on_verdict);
    }

    base::Result<controllers::ManagerOptions> manager_options() const {
        controllers::ManagerOptions options;
        options.node_grace = std::chrono::seconds(config.election.node_grace_seconds);
        options.settings = config.controllers.settings;
        TRY(options.disabled, controllers::disabled_controllers(config.controllers.selection));
        TRY_VOID(read_keys(&options));
        options.sign_certificate = certificate_signer(config);
        options.autoscaler = config.controllers.autoscaler;
        if (!config.store.pod_network.empty()) {
            TRY(options.load_balancers, load_balancer_options(config));
        }
        if (config.controllers.allocate_node_cidrs) {
            TRY(options.node_ranges,
                controllers::node_blocks(
                    {config.controllers.cluster_cidrs, config.controllers.node_mask_v4,
                     config.controllers.node_mask_v6, config.api.service_range}));
        }
        return options;
    }

    template <class Options>
    void set_election(const ElectedRole& role, Options* options) {
        options->identity = election_identity(config, member);
        options->election_client = clients[fmt::format("{} election", role.name)] =
            connect(role, {});
        options->lease = std::chrono::seconds(config.election.lease_seconds);
        options->renew_deadline = std::chrono::seconds(config.election.renew_seconds);
        options->retry = std::chrono::seconds(config.election.retry_seconds);
        if (member.store != nullptr) {
            store = member.store->client(loop);
            options->is_gone = [this, wait = options->retry](std::string who) {
                return hosts::Presence::is_gone(store, std::move(who), wait);
            };
        }
        if (member.supervisor != nullptr) {
            presence_client = connect(role, {});
            options->is_gone = std::bind_front(ask_whether_gone, presence_client, options->retry);
        }
    }

    base::Status open_controllers() {
        TRY(auto options, manager_options());
        set_election(kControllersRole, &options);
        if (!options.token_key)
            LOG_WARN("controllers",
                     "Secrets of type kubernetes.io/service-account-token will not get a token: "
                     "--service-account-private-key-file is not set");
        if (member.api != nullptr || member.supervisor != nullptr ||
            config.controllers.use_service_accounts)
            options.service_account_client = [this](std::string_view account) {
                return client(kControllersRole, account);
            };
        manager = std::make_unique<controllers::Manager>(loop, client(kControllersRole),
                                                         std::move(options));
        follow_authority();
        return {};
    }

    base::Result<net::ServerTls> serving_tls() const {
        auto out = config.serving.tls(config.tls, config.api.client_ca);
        if (!config.component_tls_min_version.empty())
            out.limits.only_tls13 = config.component_tls_min_version.ends_with('3');
        if (!config.component_cipher_suites.empty())
            out.limits.cipher_suites = config.component_cipher_suites;
        return api::with_serving_defaults(std::move(out));
    }

    base::Status serve(const ElectedRole& role) {
        std::optional<net::ServerTls> tls;
        if (!config.insecure) {
            TRY(tls, serving_tls());
        }
        server.emplace(loop, role.component,
                       config.serving.options(scheduler != nullptr, config.api.listen_api), tls,
                       connect(role, {}));
        if (!scheduler) return {};
        server->add_metrics_page("/metrics/resources",
                                 std::bind_front(scheduler::render_resource_metrics, client(role)));
        // The member's API server shows these, too.
        metrics_timer.every(base::Millis(1000), [this] {
            if (member.supervisor) member.supervisor->publish_metrics(metrics.render("scheduler_"));
            if (member.api) base::metrics().set_appendix(metrics.render("scheduler_"));
        });
        return {};
    }

    base::Status open(Parts parts) {
        base::set_component_metrics(&metrics);
        if (!config.kubeconfig.empty()) {
            TRY(kubeconfig, api::read_kubeconfig(config.kubeconfig));
            if (kubeconfig.client.tls && authority_file().empty())
                config.controllers.root_ca = kubeconfig.client.tls->ca.file;
        }
        if (member.supervisor != nullptr) {
            base::record_activity_in(&member.supervisor->activity());
            member_timer.every(base::Millis(1000), [this] {
                member.supervisor->publish_status();
                ++member.supervisor->heartbeats();
            });
        }
        if (parts.controllers) TRY_VOID(open_controllers());
        if (parts.scheduler) {
            scheduler::SchedulerOptions options;
            TRY(options.configuration, scheduler_configuration());
            options.lease_name = config.election.scheduler_lease;
            set_election(kSchedulerRole, &options);
            scheduler = std::make_unique<scheduler::Scheduler>(loop, client(kSchedulerRole),
                                                               std::move(options));
        }
        if (parts.hollow_nodes) {
            TRY_VOID(open_hollow_nodes());
            start_hollow_nodes_unless_real();
        }
        if (manager || scheduler) TRY_VOID(serve(manager ? kControllersRole : kSchedulerRole));
        elect();
        return {};
    }

    base::Awaitable<void> close() {
        closing = true;
        if (presence_client) presence_client->give_up();
        authority_timer.cancel();
        member_timer.cancel();
        // Before the presence ends, and nothing else on this loop has to go on meanwhile.
        scheduler_role.reset();
        base::Timer patience(loop);
        patience.after(hollow_failure.has_value() ? kPatience : kClearingPatience, [this] {
            for (const auto& [identity, one] : clients)
                one->give_up();
            if (presence) presence->give_up();
            if (store) store->give_up();
        });
        metrics_timer.cancel();
        if (server) co_await server->stop();
        if (real_nodes) co_await real_nodes->stop();
        if (wire_nodes) co_await wire_nodes->stop();
        if (nodes) co_await nodes->stop();
        if (real_nodes)
            if (const auto cleared = co_await real_nodes->clear_away_hollow_nodes(); !cleared)
                LOG_ERROR("hollow", "cannot delete the hollow Nodes and their StorageClass: {}",
                          cleared.error().message);
        if (scheduler) co_await scheduler->stop();
        if (manager) co_await manager->stop();
        if (presence) co_await presence->stop();
        server.reset();
        real_nodes.reset();
        wire_nodes.reset();
        nodes.reset();
        scheduler.reset();
        manager.reset();
        clients.clear();
        presence_client.reset();
    }

    Config config;
    Member member;
    api::Kubeconfig kubeconfig;
    base::Registry metrics;
    base::Loop loop;
    base::Timer metrics_timer{loop};
    std::optional<api::ComponentServer> server;
    base::Timer authority_timer;
    base::Timer member_timer;  // waits for the member's API server, or beats for its supervisor
    std::map<std::string, std::shared_ptr<api::Client>> clients;
    std::shared_ptr<api::Client> presence_client;  // its long polls must not delay close()
    std::shared_ptr<kvstore::Client> store;
    std::unique_ptr<hosts::Presence> presence;
    std::unique_ptr<ControlRole> scheduler_role;  // beside the controllers, on its own thread
    std::unique_ptr<controllers::Manager> manager;
    std::unique_ptr<scheduler::Scheduler> scheduler;
    std::unique_ptr<HollowCluster> nodes;
    std::unique_ptr<WireNodes> wire_nodes;
    std::optional<RealNodeWatch> real_nodes;
    base::Status hollow_failure;
    bool started = false;
    bool closing = false;
};

}  // namespace

base::Status ControlRole::check(const Config& config) {
    const RunningControlRole unstarted(config, {});
    TRY_VOID(unstarted.manager_options());
    TRY_VOID(unstarted.scheduler_configuration());
    return {};
}

base::Result<std::unique_ptr<ControlRole>> ControlRole::start(const Config& config, Parts parts,
                                                              Member member) {
    const bool is_scheduler = parts.scheduler && !parts.controllers;
    auto impl =
        std::make_unique<RunningControlRole>(config, member, is_scheduler ? "scheduler" : "control");
    if (member.api != nullptr && parts.controllers && std::exchange(parts.scheduler, false)) {
        TRY(impl->scheduler_role, start(config, {.scheduler = true}, member));
    }
    impl->loop.start();
    base::Status opened;
    impl->loop.run_and_wait([&] { opened = impl->open(parts); });
    impl->started = true;
    if (!opened) return opened.error();
    return impl;
}

}  // namespace tools
