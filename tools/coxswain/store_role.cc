#include "tools/coxswain/store_role.h"

#include <fmt/format.h>
#include <sys/stat.h>
#include <algorithm>
#include <boost/json/serialize.hpp>
#include <future>
#include <stop_token>
#include <utility>

#include "base/conditions.h"
#include "base/file.h"
#include "base/log.h"
#include "base/metrics.h"
#include "base/sync.h"
#include "api/client/diagnostics/status_json.h"
#include "hosts/agent/node_agent.h"
#include "hosts/node/node_call.h"
#include "hosts/backup/snapshot_objects.h"
#include "hosts/agent/staged_restore.h"
#include "hosts/backup/uploader.h"
#include "hosts/system/own_address.h"
#include "kvstore/admin/etcd_directory.h"
#include "kvstore/admin/find_identity.h"
#include "kvstore/admin/known_peers.h"
#include "kvstore/assembly/client_ports.h"
#include "kvstore/assembly/running_member.h"
#include "kvstore/backup/snapshot_series.h"
#include "kvstore/node/local_client.h"
#include "kvstore/node/node.h"
#include "kvstore/client/remote_client.h"
#include "kvstore/server/etcd_service.h"
#include "kvstore/server/jwt.h"
#include "kvstore/server/store_metrics.h"
#include "net/tls_session.h"
#include "net/client.h"
#include "hosts/node/lineage.h"
#include "hosts/node/outages.h"

namespace tools {

namespace {

std::string advertised_peer(const Config& c) {
    if (!c.store.advertise_peer.empty()) return c.store.advertise_peer;
    return (c.insecure ? "http://" : "https://") + c.store.listen_peer;
}

std::optional<net::ClientTls> peer_client_tls(const Config& c) {
    if (!c.uses_tls(c.store.listen_peer)) return std::nullopt;
    net::ClientTls out = c.peer_files().client();
    out.skip_verify = c.store.peer_auto_tls;
    return out;
}

IdentityOptions identity_options(const Config& c) {
    // For calls to the other members' client ports.
    const auto tls = c.uses_tls(client_url(c)) ? std::optional(c.tls.client()) : std::nullopt;
    const std::string peers = c.host_dir.empty() ? "" : host_files(c).path(kKnownPeersFile);
    return {c.name,
            c.store.data_dir,
            c.store.cluster_token,
            advertised_peer(c),
            c.store.initial_cluster,
            c.store.join,
            c.store.join_user,
            tls,
            peers,
            peer_client_tls(c),
            c.store.join_peers};
}

constexpr base::Millis kSnapshotCheck{1000};
// A new cluster has stored its keyring by then.
constexpr std::chrono::seconds kFirstSnapshotDelay{30};
using Clock = std::chrono::system_clock;

net::ServerTls peer_port_tls(const Config& c) {
    net::ServerTls out = c.peer_files().server(c.store.peer_auto_tls ? net::ClientAuth::kNone
                                                                     : net::ClientAuth::kRequire);
    if (!c.store.peer_crl.empty()) out.revoked = net::PemSource::from_file(c.store.peer_crl);
    out.allowed_names = c.store.peer_allowed_cn;
    out.denied_names = {hosts::kKubeletClientUser};
    return out;
}

net::ServerTls client_port_tls(const Config& c) {
    // In etcd, a CA file alone requires a certificate, but that certificate names no user.
    const bool is_required =
        c.store.client_cert_auth || (c.is_etcd && !c.tls.ca.empty() && !c.store.auto_tls);
    net::ServerTls out = c.tls.server(
        is_required ? net::ClientAuth::kRequire : net::ClientAuth::kRequest, c.store.trusted_ca);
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
    return in_context(kvstore::Jwt::open(c.store.auth_token.substr(4)), "--auth-token");
}

// Every setting whose parsing can fail belongs here, so that StoreRole::check() covers it.
struct ParsedSettings {
    kvstore::AutoCompactor::Options auto_compaction;
    kvstore::EtcdServiceOptions service;

    static base::Result<ParsedSettings> from(const Config& c) {
        ParsedSettings out;
        TRY(out.auto_compaction, kvstore::AutoCompactor::parse(c.store.auto_compaction_mode,
                                                               c.store.auto_compaction_retention));
        out.service.spool_directory = c.store.data_dir;
        out.service.bcrypt_cost = c.store.bcrypt_cost;
        out.service.certificates_name_users = !c.is_etcd || c.store.client_cert_auth;
        out.service.progress_interval = c.store.progress_interval;
        TRY(out.service.jwt, token_signer(c));
        return out;
    }
};

std::vector<kvstore::ClientPort> client_ports(const Config& c) {
    std::vector<kvstore::ClientPort> out;
    const auto tls_if = [&](bool is_secure) {
        return is_secure ? std::optional(client_port_tls(c)) : std::nullopt;
    };
    for (const auto& where : c.store.listen_client)
        out.push_back({"--listen-client", where, tls_if(c.uses_tls(where))});
    for (const auto& url : c.store.listen_metrics)
        out.push_back({"--listen-metrics-urls", url, tls_if(url.starts_with("https://")), true});
    return out;
}

// What a member of `coxswain` does beyond the datastore: its agent, and scheduled snapshots.
struct HostDuties final : kvstore::MemberService {
    explicit HostDuties(const Config& c) : config(c) {}

    base::Status open(base::Loop& store_loop, kvstore::Node& store_node) override {
        loop = &store_loop;
        node = &store_node;
        if (config.host_dir.empty()) check_own_url();
        TRY_VOID(begin_snapshots());
        if (!config.host_dir.empty()) start_agent();
        return {};
    }

    base::Awaitable<void> drain() override {
        snapshots.reset();
        stopping.request_stop();  // a snapshot that is being saved
        if (node_agent) co_await node_agent->stop();
    }

    void close() override {
        node_agent.reset();
        uploader.reset();
    }

    std::optional<base::Awaitable<void>> serve(const std::shared_ptr<net::Exchange>& exchange,
                                               kvstore::StoreMetrics& metrics) {
        if (node_agent && exchange->target().starts_with(kNodePath))
            return node_agent->serve(exchange);
        if (exchange->request().path() != api::kProcessStatusPath) return std::nullopt;
        metrics.refresh();
        return serve_status(exchange);
    }

    // The others dial what the membership says, not what this member's flags do.
    void check_own_url() const {
        const auto listen = net::Endpoint::parse(config.store.listen_peer);
        for (const auto& m : node->replica().members()) {
            if (m.id != node->replica().id() || m.peer_urls.empty() || !listen) continue;
            const auto may_reach = [&](const std::string& url) {
                const auto known = net::Endpoint::parse(url);
                return !known || (known->port == listen->port && may_be_own(known->host));
            };
            if (std::ranges::any_of(m.peer_urls, may_reach)) continue;
            LOG_WARN("store",
                     "this member's registered peer URL is {}, but it listens on {}; if its peers "
                     "cannot reach it, run coxctl member update {:x} --peer-urls URL",
                     m.peer_urls.front(), config.store.listen_peer, m.id);
        }
    }

    static base::Awaitable<void> serve_status(std::shared_ptr<net::Exchange> exchange) {
        base::ProcessStatus status = base::process_status();
        // Other callers get no more than /metrics shows.
        if (!exchange->peer() || !exchange->peer()->verified)
            for (base::Condition& condition : status.conditions)
                condition.subject = condition.error = "";
        co_return exchange->respond(net::Response::of(
            200, boost::json::serialize(api::status_json(status)), "application/json"));
    }

    void start_agent() {
        auto made = NodeAgent::start(*loop, {config.host_dir, snapshot_dir(), times,
                                             [this] { return uploader ? uploader->error() : ""; },
                                             kvstore::make_local_client(*loop, *loop, *node),
                                             [this] { return origin().client_urls; },
                                             [this] { return node->replica().leader() != raft::kNobody; }});
        if (made)
            node_agent = std::move(*made);
        else
            LOG_WARN("config", "coxctl cannot manage this node: {}", made.error().message);
    }

    kvstore::SnapshotOrigin origin() const { return kvstore::SnapshotOrigin::of(node->replica()); }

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
        const std::uint64_t cluster = node->replica().cluster_id();
        config.store.snapshot_s3.proxy = config.api.proxy();
        if (!config.store.snapshot_s3.url.empty())
            uploader = std::make_unique<SnapshotUploader>(
                SnapshotUploader::Options{config.store.snapshot_s3, snapshot_dir(), config.name, cluster,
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
        if (next_snapshot && saved.cluster != cluster && (uploader || saved.cluster != 0))
            next_snapshot = std::min(*next_snapshot, Clock::now() + kFirstSnapshotDelay);
        snapshots.emplace(*loop);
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
            std::make_shared<kvstore::SnapshotExport>(node->machine().shared_database(), origin());
        auto saved = std::make_shared<std::optional<base::Result<std::string>>>();
        node->machine().in_background(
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

    Config config;
    base::Loop* loop = nullptr;
    kvstore::Node* node = nullptr;
    std::optional<base::Timer> snapshots;
    std::unique_ptr<SnapshotUploader> uploader;
    std::unique_ptr<NodeAgent> node_agent;
    kvstore::StoreMetrics* metrics_in_use = nullptr;  // while the client ports are open
    std::stop_source stopping;
    Times times;
    std::optional<Clock::time_point> next_snapshot;
    base::Retry snapshot_retry{{base::Millis(2000), std::chrono::minutes(5), 125}};
};

base::Result<kvstore::MemberOptions> member_options(const Config& c,
                                                    const std::shared_ptr<HostDuties>& duties) {
    TRY(ParsedSettings parsed, ParsedSettings::from(c));
    kvstore::MemberOptions out;
    out.identity = identity_options(c);
    TRY(out.listen_peer, net::Endpoint::parse(c.store.listen_peer));
    if (out.identity.peer_tls) out.peer_port_tls = peer_port_tls(c);
    out.client_url = client_url(c);
    // A control-plane node registers it by itself. Other members do not, as with etcd.
    out.updates_peer_url = !c.host_dir.empty();
    out.settings = c.store.settings;
    out.auto_compaction = parsed.auto_compaction;
    out.leader_priority = c.store.leader_priority;
    out.lease_reads = c.store.read_mode == "lease";
    out.is_arbiter = c.arbiter;
    out.token_ttl_seconds = c.store.auth_token_ttl;
    const auto note_metrics = [duties](kvstore::StoreMetrics* m) { duties->metrics_in_use = m; };
    out.services = {kvstore::make_client_ports({client_ports(c), std::move(parsed.service),
                                                std::bind_front(&HostDuties::serve, duties),
                                                note_metrics}),
                    duties};
    return out;
}

// Completes or begins whatever replaces the data directory's content before the member opens it.
base::Status prepare_directory(const Config& c) {
    RestoreRequest own{.data_dir = c.store.data_dir,
                       .name = c.name,
                       .token = c.store.cluster_token,
                       .advertise_peer = {advertised_peer(c)}};
    if (!c.store.force_new_cluster) own.initial_cluster = c.store.restored_cluster;
    TRY_VOID(base::make_directories(c.store.data_dir, 0700));
    if (c.is_etcd) TRY_VOID(import_etcd_directory(own));
    TRY_VOID(install_committed_restore(c.store.data_dir));
    TRY_VOID(check_not_replaced(c.store.data_dir));
    if (!c.host_dir.empty()) note_downtime(c.store.data_dir);
    return c.store.force_new_cluster ? force_new_cluster(own) : forget_forced_cluster(own.data_dir);
}

struct RunningStoreRole final : StoreRole {
    ~RunningStoreRole() override { stop(); }

    std::shared_ptr<kvstore::Client> client(base::Loop& home) override {
        if (etcd) return kvstore::make_remote_client(home, *etcd);
        return kvstore::make_local_client(home, member->loop(), member->node());
    }

    base::Task<etcdserverpb::MemberListResponse> members() override {
        using List = base::Result<etcdserverpb::MemberListResponse>;
        if (etcd) co_return base::unavailable("this node still serves from etcd");
        auto start = [this](base::UniqueFunction<void(List)> resolve) {
            member->loop().post([this, done = std::move(resolve)]() mutable {
                member->node().member_list(false, std::move(done));
            });
        };
        co_return co_await base::suspend<List>(std::move(start));
    }

    void on_end(std::function<void()> removed, std::function<void()> restart) override {
        if (!started) return;
        member->on_end([removed, restart](kvstore::MemberEnd end) {
            end == kvstore::MemberEnd::kRemoved ? removed() : restart();
        });
    }

    bool serves() override { return started && member->readiness() == kvstore::Readiness::kServing; }
    bool has_leader() override {
        return started && member->readiness() != kvstore::Readiness::kNoLeader;
    }

    bool has_peers() override {
        bool out = true;
        if (started)
            member->loop().run_and_wait([&] { out = member->node().replica().members().size() > 1; });
        return out;
    }

    void refresh_metrics() override {
        if (!member) return;
        std::promise<void> refreshed;
        const auto waiting = refreshed.get_future();
        member->loop().post([this, done = std::move(refreshed)]() mutable {
            if (duties->metrics_in_use != nullptr) duties->metrics_in_use->refresh();
            done.set_value();
        });
        waiting.wait_for(base::Millis(200));
    }

    NodeAgent* agent() override { return duties ? duties->node_agent.get() : nullptr; }

    void leave() override {
        if (started) member->loop().run_and_wait([&] { member->node().leave(); });
    }

    void stop() override {
        if (std::exchange(started, false)) member->stop();
    }

    std::shared_ptr<HostDuties> duties;
    std::unique_ptr<kvstore::RunningMember> member;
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
    auto impl = std::make_unique<RunningStoreRole>();
    if (!config.store.etcd_server.empty()) {
        TRY(const auto endpoint, net::Endpoint::parse(config.store.etcd_server));
        impl->etcd = kvstore::RemoteClientOptions{{endpoint}, config.store.etcd_tls.client()};
        return impl;
    }
    if (config.store.without_fsync) {
        base::do_without_syncs();
        base::report_failure(base::ConditionType::kNoFsync, "", "");
        LOG_WARN("store", "--unsafe-no-fsync: this member {}",
                 base::Condition::of(base::ConditionType::kNoFsync).problem);
    }
    impl->duties = std::make_shared<HostDuties>(config);
    TRY(kvstore::MemberOptions options, member_options(config, impl->duties));
    TRY_VOID(prepare_directory(config));
    TRY(impl->member, kvstore::RunningMember::start(std::move(options)));
    impl->started = true;
    return impl;
}

}  // namespace tools
