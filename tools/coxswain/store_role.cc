#include "tools/coxswain/store_role.h"

#include <fmt/format.h>
#include <sys/stat.h>
#include <algorithm>
#include <boost/json/serialize.hpp>
#include <stop_token>
#include <utility>

#include "base/blocking.h"
#include "base/file.h"
#include "base/log.h"
#include "base/metrics.h"
#include "base/sync.h"
#include "client/diagnostics/status_json.h"
#include "hosts/agent/node_agent.h"
#include "hosts/node/node_call.h"
#include "hosts/backup/snapshot_objects.h"
#include "hosts/agent/staged_restore.h"
#include "hosts/backup/uploader.h"
#include "hosts/system/own_address.h"
#include "hosts/node/self_restart.h"
#include "kvstore/admin/data_directory.h"
#include "kvstore/admin/etcd_directory.h"
#include "kvstore/admin/find_identity.h"
#include "kvstore/admin/member_id.h"
#include "kvstore/admin/self_repair.h"
#include "kvstore/backup/snapshot_series.h"
#include "kvstore/lanes.h"
#include "kvstore/local_client.h"
#include "kvstore/node.h"
#include "kvstore/remote_client.h"
#include "kvstore/replica/host.h"
#include "kvstore/server/browser_guard.h"
#include "kvstore/server/etcd_service.h"
#include "kvstore/server/json_gateway.h"
#include "kvstore/server/jwt.h"
#include "kvstore/server/leader_calls.h"
#include "kvstore/server/membership_watch.h"
#include "kvstore/server/store_metrics.h"
#include "net/tls_session.h"
#include "net/client.h"
#include "net/grpc.h"
#include "raft/core/core.h"
#include "hosts/node/lineage.h"

namespace tools {

namespace {

std::string advertised_peer(const Config& c) {
    if (!c.store.advertise_peer.empty()) return c.store.advertise_peer;
    return (c.insecure ? "http://" : "https://") + c.store.listen_peer;
}

std::string peers_file(const Config& c) {
    return c.host_dir.empty() ? "" : host_files(c).path(kKnownPeersFile);
}

// For calls to the other members' client ports.
std::optional<net::ClientTls> member_client_tls(const Config& c) {
    return c.uses_tls(client_url(c)) ? std::optional(c.tls.client()) : std::nullopt;
}

std::optional<net::ClientTls> peer_client_tls(const Config& c) {
    return c.uses_tls(c.store.listen_peer) ? std::optional(c.peer_files().client()) : std::nullopt;
}

IdentityOptions identity_options(const Config& c) {
    return {c.name,
            c.store.data_dir,
            c.store.cluster_token,
            advertised_peer(c),
            c.store.initial_cluster,
            c.store.join,
            c.store.join_user,
            member_client_tls(c),
            peers_file(c),
            peer_client_tls(c)};
}

constexpr base::Millis kDrain{2000};
// What a request's message may have beside the request, as for etcd: a little more is told so in
// its words, and what is larger by gRPC.
constexpr std::size_t kMessageOverhead = 512 << 10;
// An arbiter serves no reads, and writes do not wait for it while the servers are up.
constexpr std::size_t kArbiterBufferBytes = 4 << 20;
constexpr base::Millis kSnapshotCheck{1000};
// A new cluster has stored its keyring by then.
constexpr std::chrono::seconds kFirstSnapshotDelay{30};
using Clock = std::chrono::system_clock;

std::vector<kvstore::Member> initial_members(const Config& c) {
    std::vector<kvstore::Member> out;
    auto add = [&](const std::string& name, const std::string& peer_url) {
        kvstore::Member m;
        m.id = raft::NodeId(member_id(c.store.cluster_token, name));
        m.name = name;
        m.peer_urls = {peer_url};
        // Client URLs are published through the log later: what the log begins with must be the
        // same on every member.
        out.push_back(std::move(m));
    };
    for (const auto& text : c.store.initial_cluster)
        add(text.substr(0, text.find('=')), text.substr(text.find('=') + 1));
    if (out.empty()) add(c.name, advertised_peer(c));
    return out;
}

net::ServerTls peer_port_tls(const Config& c) {
    net::ServerTls out = c.peer_files().server(net::ClientAuth::kRequire);
    if (!c.store.peer_crl.empty()) out.revoked = net::PemSource::from_file(c.store.peer_crl);
    out.allowed_names = c.store.peer_allowed_cn;
    out.denied_names = {hosts::kKubeletClientUser};
    return out;
}

net::ServerTls client_port_tls(const Config& c) {
    net::ServerTls out = c.tls.server(
        c.store.client_cert_auth ? net::ClientAuth::kRequire : net::ClientAuth::kRequest,
        c.store.trusted_ca);
    if (c.tls.ca.empty() && !c.store.client_cert_auth) out.client_auth = net::ClientAuth::kNone;
    if (!c.store.client_crl.empty()) out.revoked = net::PemSource::from_file(c.store.client_crl);
    out.denied_names = {hosts::kKubeletClientUser};
    return out;
}

// What signs the tokens of users; null for simple ones.
base::Result<std::shared_ptr<const kvstore::Jwt>> token_signer(const Config& c) {
    if (c.store.auth_token == "simple") return std::shared_ptr<const kvstore::Jwt>();
    if (!c.store.auth_token.starts_with("jwt,"))
        return base::invalid_argument("--auth-token " + c.store.auth_token +
                                      ": expected simple or jwt,OPTIONS");
    auto jwt = kvstore::Jwt::open(c.store.auth_token.substr(4));
    if (!jwt) return jwt.error().with_context("--auth-token");
    return jwt;
}

// Every setting whose parsing can fail belongs here, so that StoreRole::check() covers it.
struct ParsedSettings {
    decltype(kvstore::Node::Options::auto_compaction) auto_compaction;
    kvstore::EtcdServiceOptions service;

    static base::Result<ParsedSettings> from(const Config& c) {
        ParsedSettings out;
        TRY(out.auto_compaction, kvstore::AutoCompactor::parse(c.store.auto_compaction_mode,
                                                               c.store.auto_compaction_retention));
        out.service.spool_directory = c.store.data_dir;
        out.service.bcrypt_cost = c.store.bcrypt_cost;
        out.service.progress_interval = c.store.progress_interval;
        TRY(out.service.jwt, token_signer(c));
        return out;
    }
};

struct RunningStoreRole final : StoreRole {
    RunningStoreRole(const Config& c, Identity i)
        : config(c), identity(std::move(i)), loop("store") {}
    ~RunningStoreRole() override { stop(); }

    std::shared_ptr<kvstore::Client> client(base::Loop& home) override {
        if (etcd) return kvstore::make_remote_client(home, *etcd);
        return kvstore::make_local_client(home, loop, *node);
    }

    base::Task<etcdserverpb::MemberListResponse> members() override {
        using List = base::Result<etcdserverpb::MemberListResponse>;
        if (etcd) co_return base::unavailable("this node still serves from etcd");
        auto start = [this](base::UniqueFunction<void(List)> resolve) {
            loop.post([this, done = std::move(resolve)]() mutable {
                node->member_list(false, std::move(done));
            });
        };
        co_return co_await base::suspend<List>(std::move(start));
    }

    void on_removed(std::function<void()> f) override {
        if (!started) return;
        loop.run_and_wait([&] {
            when_removed = std::move(f);
            if (is_removed) when_removed();
        });
    }

    NodeAgent* agent() override { return node_agent.get(); }

    void leave() override {
        if (started) loop.run_and_wait([&] { node->leave(); });
    }

    void stop() override {
        if (!std::exchange(started, false)) return;
        base::run_on(loop, [this] { return close(); });
        loop.stop();
        loop.join();
    }

    base::Status open() {
        TRY(ParsedSettings settings, ParsedSettings::from(config));
        kvstore::Machine::Options machine_options;
        machine_options.directory = config.store.data_dir + "/db";
        if (config.arbiter) {
            machine_options.database.write_buffer_bytes = kArbiterBufferBytes;
            machine_options.database.block_cache_bytes = kArbiterBufferBytes;
        }
        machine_options.now_ms = [] {
            return std::chrono::duration_cast<base::Millis>(
                       std::chrono::steady_clock::now().time_since_epoch())
                .count();
        };
        machine_options.in_background = [this](kvstore::Lane lane,
                                               base::UniqueFunction<void()> work,
                                               base::UniqueFunction<void()> then) {
            lanes.submit(lane, std::move(work), std::move(then));
        };
        TRY(machine, kvstore::Machine::open(std::move(machine_options)));

        TRY(const net::Endpoint peer, net::Endpoint::parse(config.store.listen_peer));
        kvstore::HostOptions host_options;
        host_options.replica.id = raft::NodeId(identity.id);
        host_options.replica.cluster_id = identity.cluster;
        if (identity.joined)
            host_options.replica.join_members = identity.others;
        else
            host_options.replica.initial_members = initial_members(config);
        host_options.replica.heartbeat = base::Millis(config.store.settings.heartbeat_ms);
        host_options.replica.election_min = base::Millis(config.store.settings.election_ms);
        const raft::Deadlines deadlines = raft::deadlines_for(host_options.replica.election_min);
        host_options.replica.request_timeout = deadlines.request;
        host_options.replica.disk_stall = deadlines.disk_stall;
        host_options.peers.ping = deadlines.ping;
        host_options.peers.dial = deadlines.dial;
        host_options.peers.stall = deadlines.stall;
        host_options.peers.snapshot_stall = deadlines.snapshot_stall;
        host_options.peers.snapshot_patience = deadlines.snapshot;
        host_options.replica.leader_priority =
            config.arbiter ? raft::kLowestPriority : raft::Priority{config.store.leader_priority};
        host_options.replica.lease_reads = config.store.read_mode == "lease";
        host_options.log_directory = config.store.data_dir + "/log";
        host_options.peers.cluster_id = host_options.replica.cluster_id;
        host_options.peers.id = host_options.replica.id;
        host_options.peers.listen_host = peer.host;
        host_options.peers.listen_port = peer.port;
        host_options.peers.own_url = own_peer_url();
        host_options.peers.client_tls = peer_client_tls(config);
        if (host_options.peers.client_tls) host_options.peers.server_tls = peer_port_tls(config);
        host_options.peers.membership = [this]() -> raft::CommittedMembership {
            // Otherwise, two founders whose flags differ could each join the other.
            if (!has_history(host->replica())) return {};
            const raft::Log& log = host->replica().core().log();
            return {log.commit(), log.config_at(log.commit())};
        };
        host_options.peers.is_removed = [this](raft::NodeId id) {
            // A cluster that was restored from a checkpoint may use a removed member's ID again.
            return host->replica().core().config().find(id) == nullptr && machine->has_removed(id);
        };
        host_options.peers.on_removed = [this](raft::NodeId) { note_removal(); };
        TRY(host, kvstore::ReplicaHost::open(loop, std::move(host_options), *machine));

        kvstore::Node::Options node_options{config.store.settings};
        node_options.min_lease_ttl_seconds =
            (config.store.settings.election_ms * 3 / 2 + 999) / 1000;
        node_options.max_request_bytes = max_request_bytes();
        node_options.auto_compaction = settings.auto_compaction;
        leader_calls.emplace(loop, host->replica(), member_client_tls(config));
        node_options.ask_leader = [this](const kvstore::Member& leader, std::string path,
                                         std::string message, std::string token,
                                         kvstore::Done<std::string> done) {
            leader_calls->ask(
                leader, {std::move(path), std::move(message), std::move(token), std::move(done)});
        };
        // An earlier release, or a crash, may have left no mark.
        if (kvstore::has_committed_own_removal(host->replica())) {
            TRY_VOID(mark_removed(config.store.data_dir, identity));
            return check_not_removed(config.store.data_dir, identity);
        }
        host->replica().on_storage_state([](const base::Status& state) {
            base::report_attempt(base::ConditionType::kDataDirectory, "", state);
            if (state)
                LOG_INFO("store", "the disk accepts writes again");
            else
                LOG_ERROR("store", "writes are blocked by the disk: {}", state.error().message);
        });
        machine->tokens().set_ttl(config.store.auth_token_ttl * 1000);
        if (own_peer_url().empty()) check_own_url();
        node = std::make_unique<kvstore::Node>(loop, *machine, host->replica(),
                                               std::move(node_options));
        auto is_in_vain = [options = identity_options(config), founder = identity] {
            return has_founded_in_vain(options, founder);
        };
        repair.emplace(loop, *node,
                       SelfRepair::Options{config.store.data_dir, peers_file(config), restart_self,
                                           std::move(is_in_vain)});
        return listen(std::move(settings.service));
    }

    void note_removal() {
        if (std::exchange(is_removed, true)) return;
        LOG_ERROR("store", "this member was removed from the cluster and is shutting down");
        if (const auto marked = mark_removed(config.store.data_dir, identity); !marked)
            LOG_ERROR("store", "cannot record the removal: {}", marked.error().message);
        if (when_removed) when_removed();
    }

    std::size_t max_request_bytes() const {
        return std::min<std::size_t>(config.store.settings.max_request_bytes, kMaxRequestBytes);
    }

    // A control-plane node registers it by itself. Empty for other members, as with etcd.
    std::string own_peer_url() const {
        return config.host_dir.empty() ? "" : advertised_peer(config);
    }

    // The others dial what the membership says, not what this member's flags do.
    void check_own_url() const {
        const auto listen = net::Endpoint::parse(config.store.listen_peer);
        for (const auto& m : host->replica().members()) {
            if (m.id != host->replica().id() || m.peer_urls.empty() || !listen) continue;
            const auto known = net::Endpoint::parse(m.peer_urls.front());
            if (!known || (known->port == listen->port && may_be_own(known->host))) continue;
            LOG_WARN("store",
                     "this member's registered peer URL is {}, but it listens on {}; if its peers "
                     "cannot reach it, run coxctl member update {:x} --peer-urls URL",
                     m.peer_urls.front(), config.store.listen_peer, m.id);
        }
    }

    base::Status listen(kvstore::EtcdServiceOptions options) {
        service = std::make_unique<net::GrpcService>(loop, max_request_bytes() + kMessageOverhead);
        service->observe(kvstore::grpc_metrics());
        metrics = std::make_unique<kvstore::StoreMetrics>(loop, *node);
        kvstore::add_etcd_services(loop, *service, *node, std::move(options));
        auto aside = [this](base::UniqueFunction<void()> work, base::UniqueFunction<void()> then) {
            machine->in_background(kvstore::Lane::kRead, std::move(work), std::move(then));
        };
        // Bytes are a third longer in JSON.
        gateway = std::make_unique<kvstore::JsonGateway>(
            *service, std::move(aside), std::max(std::size_t{4} << 20, 2 * max_request_bytes()));
        for (const auto& where : config.store.listen_client) {
            net::ServerHandlers others;
            others.on_exchange = [this](std::shared_ptr<net::Exchange> exchange) {
                if (node_agent && exchange->target().starts_with(kNodePath))
                    return node_agent->serve(std::move(exchange));
                if (exchange->request().path() == api::kProcessStatusPath)
                    return serve_status(std::move(exchange));
                if (kvstore::JsonGateway::serves(exchange->request().path()))
                    return gateway->serve(std::move(exchange));
                return kvstore::serve_etcd_http(*node, *metrics, std::move(exchange));
            };
            std::optional<net::ServerTls> tls;
            if (config.uses_tls(where)) tls = client_port_tls(config);
            TRY_VOID(listen_on("--listen-client", where, std::move(tls),
                               kvstore::without_web_pages(service->handlers(std::move(others)))));
        }
        for (const auto& url : config.store.listen_metrics) {
            net::ServerHandlers monitoring;
            monitoring.on_exchange = [this](std::shared_ptr<net::Exchange> exchange) {
                return kvstore::serve_etcd_http(*node, *metrics, std::move(exchange));
            };
            std::optional<net::ServerTls> tls;
            if (url.starts_with("https://")) tls = client_port_tls(config);
            TRY_VOID(
                listen_on("--listen-metrics-urls", url, std::move(tls), std::move(monitoring)));
        }
        membership.emplace(
            *kvstore::timers_of(loop), host->replica(),
            kvstore::MembershipWatch::Options{config.name, client_url(config),
                                              [this] { note_removal(); }, own_peer_url(),
                                              config.arbiter});
        TRY_VOID(begin_snapshots());
        if (!config.host_dir.empty()) start_agent();
        return {};
    }

    base::Awaitable<void> serve_status(std::shared_ptr<net::Exchange> exchange) {
        metrics->refresh();
        base::ProcessStatus status = base::process_status();
        // Other callers get no more than /metrics shows.
        if (!exchange->peer() || !exchange->peer()->verified)
            for (base::Condition& condition : status.conditions)
                condition.subject = condition.error = "";
        co_return exchange->respond(net::Response::of(
            200, boost::json::serialize(api::status_json(status)), "application/json"));
    }

    void start_agent() {
        auto made = NodeAgent::start(loop, {config.host_dir, snapshot_dir(), times,
                                            [this] { return uploader ? uploader->error() : ""; },
                                            kvstore::make_local_client(loop, loop, *node),
                                            [this] { return origin().client_urls; }});
        if (made)
            node_agent = std::move(*made);
        else
            LOG_WARN("config", "coxctl cannot manage this node: {}", made.error().message);
    }

    kvstore::SnapshotOrigin origin() const { return kvstore::SnapshotOrigin::of(host->replica()); }

    std::string snapshot_dir() const {
        const std::string beside = config.store.data_dir + "/../snapshots";
        return config.store.snapshot_dir.empty() ? beside : config.store.snapshot_dir;
    }

    kvstore::SnapshotSeries snapshot_series() const {
        return kvstore::SnapshotSeries(
            {snapshot_dir(), config.name, static_cast<std::size_t>(config.store.snapshot_keep)});
    }

    static base::Gauge& last_snapshot_time() {
        static auto& last =
            base::metrics().gauge("coxswain_snapshot_timestamp_seconds",
                                  "Unix time in seconds of this member's last scheduled snapshot.");
        return last;
    }

    base::Status begin_snapshots() {
        TRY(times, snapshot_times(config.store));
        if (config.store.snapshot_schedule.empty()) return {};
        config.store.snapshot_s3.proxy = config.api.proxy();
        if (!config.store.snapshot_s3.url.empty())
            uploader = std::make_unique<SnapshotUploader>(
                SnapshotUploader::Options{config.store.snapshot_s3, snapshot_dir(), config.name, identity.cluster,
                                          static_cast<std::size_t>(config.store.snapshot_s3_keep)});
        next_snapshot = times(Clock::now());
        struct stat newest {};
        const auto files = snapshot_series().files();
        const bool has_newest = !files.empty() && ::stat(files.back().c_str(), &newest) == 0;
        if (has_newest) {
            last_snapshot_time().set(newest.st_mtime);
            // A restart neither postpones nor skips one.
            next_snapshot = times(std::min(Clock::now(), Clock::from_time_t(newest.st_mtime)));
        }
        // The uploader needs one of this cluster, and one of another cluster is no backup of it.
        kvstore::SnapshotOrigin saved;
        if (has_newest) saved = kvstore::SnapshotOrigin::read(files.back()).value_or(saved);
        if (next_snapshot && saved.cluster != identity.cluster && (uploader || saved.cluster != 0))
            next_snapshot = std::min(*next_snapshot, Clock::now() + kFirstSnapshotDelay);
        snapshots.emplace(loop);
        // The clock may be set meanwhile.
        snapshots->every(kSnapshotCheck, [this, last = Clock::now()]() mutable {
            const auto now = Clock::now();
            if (now < std::exchange(last, now) && next_snapshot) next_snapshot = times(now);
            if (next_snapshot && now >= *next_snapshot) save_snapshot_if_current();
        });
        return {};
    }

    // A member that is cut off would save old data under a new time, and delete better snapshots.
    void save_snapshot_if_current() {
        const auto due = std::exchange(next_snapshot, std::nullopt);
        node->member_list(true, [this, due](const auto& list) {
            if (stopping.stop_requested()) return;
            if (list) return save_snapshot();
            next_snapshot = due;
        });
    }

    void save_snapshot() {
        auto source =
            std::make_shared<kvstore::SnapshotExport>(machine->shared_database(), origin());
        auto saved = std::make_shared<std::optional<base::Result<std::string>>>();
        machine->in_background(
            kvstore::Lane::kLong,
            [series = snapshot_series(), name = config.name, source, saved,
             stop = stopping.get_token()] {
                redate_future_snapshots(series.files(), name, std::time(nullptr));
                *saved = series.add(*source, Clock::now(), stop);
            },
            [this, saved] {
                note_snapshot(**saved);
                next_snapshot = times(Clock::now());
                if (**saved)
                    snapshot_retry.start_over();
                else if (next_snapshot)
                    next_snapshot = std::min<Clock::time_point>(
                        *next_snapshot, Clock::now() + snapshot_retry.next_pause());
            });
    }

    static void note_snapshot(const base::Result<std::string>& saved) {
        auto& last = last_snapshot_time();
        base::report_attempt(base::ConditionType::kSnapshot, "", saved);
        if (!saved)
            return LOG_ERROR("store", "cannot save the scheduled snapshot: {}",
                             saved.error().message);
        last.set(Clock::to_time_t(Clock::now()));
        LOG_INFO("store", "saved snapshot {}", *saved);
    }

    base::Status listen_on(const char* flag, const std::string& where,
                           std::optional<net::ServerTls> tls, net::ServerHandlers handlers) {
        TRY(const net::Endpoint endpoint, net::Endpoint::parse(where));
        net::ServerOptions options;
        options.name = "etcd";
        options.address = endpoint.host;
        options.port = endpoint.port;
        options.max_concurrent_streams = 100'000;
        options.tls = std::move(tls);
        auto server = std::make_unique<net::Server>(loop, std::move(options), std::move(handlers));
        if (auto port = server->listen(); !port)
            return port.error().with_context(std::string(flag) + " " + where);
        servers.push_back(std::move(server));
        return {};
    }

    base::Awaitable<void> close() {
        snapshots.reset();
        stopping.request_stop();  // a snapshot that is being saved
        membership.reset();
        if (node) node->state_guard().release();
        if (leader_calls) leader_calls->stop_waiting();
        if (node_agent) co_await node_agent->stop();
        for (const auto& server : servers)
            co_await server->stop(kDrain);
        if (leader_calls) leader_calls->hang_up();
        if (host) {
            auto start = [this](base::UniqueFunction<void(int)> resolve) {
                host->replica().stop([r = std::move(resolve)]() mutable { r(0); });
            };
            co_await base::suspend<int>(std::move(start));
        }
        // The next start need not apply so much again.
        if (machine) (void)machine->database().sync();
        servers.clear();
        node_agent.reset();
        uploader.reset();
        gateway.reset();
        service.reset();
        metrics.reset();
        repair.reset();
        node.reset();
        leader_calls.reset();
        host.reset();
        machine.reset();
    }

    Config config;
    Identity identity;
    base::Loop loop;
    kvstore::Lanes lanes{loop};
    std::unique_ptr<kvstore::Machine> machine;
    std::unique_ptr<kvstore::ReplicaHost> host;
    std::unique_ptr<kvstore::Node> node;
    std::unique_ptr<net::GrpcService> service;
    std::unique_ptr<kvstore::StoreMetrics> metrics;
    std::unique_ptr<kvstore::JsonGateway> gateway;
    std::vector<std::unique_ptr<net::Server>> servers;
    std::optional<kvstore::LeaderCalls> leader_calls;
    std::optional<kvstore::MembershipWatch> membership;
    std::optional<SelfRepair> repair;
    std::optional<base::Timer> snapshots;
    std::unique_ptr<SnapshotUploader> uploader;
    std::unique_ptr<NodeAgent> node_agent;
    std::stop_source stopping;
    Times times;
    std::optional<Clock::time_point> next_snapshot;
    base::Retry snapshot_retry{{base::Millis(2000), std::chrono::minutes(5), 125}};
    std::function<void()> when_removed;
    bool is_removed = false;
    std::optional<kvstore::RemoteClientOptions> etcd;  // if set, nothing else is started
    bool started = false;
};

}  // namespace

base::Status StoreRole::check(const Config& config) {
    TRY_VOID(ParsedSettings::from(config));
    if (config.insecure) return {};
    TRY_VOID(net::TlsContext::for_server(peer_port_tls(config)));
    TRY_VOID(net::TlsContext::for_server(client_port_tls(config)));
    TRY_VOID(net::TlsContext::for_client(config.peer_files().client(), {}));
    return {};
}

base::Result<std::unique_ptr<StoreRole>> StoreRole::start(const Config& config) {
    if (!config.store.etcd_server.empty()) {
        TRY(const auto endpoint, net::Endpoint::parse(config.store.etcd_server));
        auto impl = std::make_unique<RunningStoreRole>(config, Identity());
        impl->etcd = kvstore::RemoteClientOptions{{endpoint}, config.store.etcd_tls.client()};
        return impl;
    }
    if (config.store.without_fsync) base::do_without_syncs();
    TRY_VOID(base::make_directories(config.store.data_dir, 0700));
    if (config.is_etcd)
        TRY_VOID(import_etcd_directory({.data_dir = config.store.data_dir,
                                        .name = config.name,
                                        .token = config.store.cluster_token,
                                        .initial_cluster = config.store.restored_cluster,
                                        .advertise_peer = {advertised_peer(config)}}));
    TRY_VOID(install_committed_restore(config.store.data_dir));
    TRY_VOID(check_not_replaced(config.store.data_dir));
    TRY(Identity identity, find_identity(identity_options(config)));
    auto impl = std::make_unique<RunningStoreRole>(config, std::move(identity));
    impl->loop.start();
    base::Status opened;
    impl->loop.run_and_wait([&] { opened = impl->open(); });
    impl->started = true;
    if (!opened) return opened.error();
    return impl;
}

}  // namespace tools
