#include "kvstore/server/store_metrics.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <vector>

#include "base/metrics.h"
#include "base/process_status.h"
#include "kvstore/node/node.h"
#include "kvstore/node/operation_times.h"
#include "raft/core/core.h"

namespace kvstore {

namespace {

constexpr base::Millis kRefresh{1000};

base::Gauge& gauge(const char* name, const char* help, base::Labels labels = {}) {
    return base::metrics().gauge(name, help, std::move(labels));
}
base::Counter& counter(const char* name, const char* help, base::Labels labels = {}) {
    return base::metrics().counter(name, help, std::move(labels));
}
base::Gauge& repairing(const char* part) {
    return gauge("coxswain_raft_repairing",
                 "Whether this member has lost this part of its data, and waits for the leader's.",
                 {{"part", part}});
}
base::Counter& ignored_messages(const char* reason) {
    return counter("coxswain_raft_ignored_messages_total",
                   "Number of messages from other members that were ignored.", {{"reason", reason}});
}
base::Counter& resignations(const char* reason) {
    return counter("coxswain_raft_resignations_total",
                   "Number of times that this member gave up the leadership.", {{"reason", reason}});
}

}  // namespace

struct StoreMetrics::Values {
    base::Gauge& has_leader =
        gauge("etcd_server_has_leader", "Whether this member knows a leader (1) or not (0).");
    base::Gauge& is_leader =
        gauge("etcd_server_is_leader", "Whether this member is the leader (1) or not (0).");
    base::Gauge& is_learner =
        gauge("etcd_server_is_learner", "Whether this member is a learner (1) or not (0).");
    base::Counter& leader_changes = counter("etcd_server_leader_changes_seen_total",
                                            "Number of leader changes that this member has seen.");
    base::Gauge& committed = gauge("etcd_server_proposals_committed_total",
                                   "Index of the last committed Raft log entry.");
    base::Gauge& applied =
        gauge("etcd_server_proposals_applied_total", "Index of the last applied Raft log entry.");
    base::Gauge& pending =
        gauge("etcd_server_proposals_pending",
              "Number of this member's proposals that are waiting for a result.");
    base::Counter& failed = counter("etcd_server_proposals_failed_total",
                                    "Number of this member's proposals that failed.");
    base::Counter& reads_failed =
        counter("etcd_server_read_indexes_failed_total",
                "Number of linearizable reads that no leader confirmed in time.");
    base::Counter& reads_slow =
        counter("etcd_server_slow_read_indexes_total",
                "Number of linearizable reads whose confirmation took more than 500 ms or failed.");
    base::Counter& heartbeats_late =
        counter("etcd_server_heartbeat_send_failures_total",
                "Number of times that this member, as leader, sent its heartbeats late.");
    base::Gauge& repairs_log = repairing("log");
    base::Gauge& repairs_database = repairing("database");
    base::Counter& malformed = ignored_messages("invalid");
    base::Counter& foreign = ignored_messages("other_origin");
    base::Counter& quorum_lost = resignations("quorum_lost");
    base::Counter& disk_stalls = resignations("disk_stalled");
    base::Gauge& quota = gauge("etcd_server_quota_backend_bytes", "Database size quota in bytes.");
    base::Gauge& size = gauge("etcd_mvcc_db_total_size_in_bytes",
                              "Size of the database in bytes, in files and in memory.");
    base::Gauge& in_use =
        gauge("etcd_mvcc_db_total_size_in_use_in_bytes",
              "Size in bytes that the database would have after defragmentation.");
    base::Gauge& log_size =
        gauge("coxswain_log_size_in_bytes", "Size of the Raft log on disk, in bytes.");
    base::Gauge& keys =
        gauge("etcd_debugging_mvcc_keys_total", "Number of keys that currently exist.");
    base::Gauge& revision =
        gauge("etcd_debugging_mvcc_current_revision", "Current revision of this member.");
    base::Gauge& compacted =
        gauge("etcd_debugging_mvcc_compact_revision", "Revision of the last compaction.");
    base::Counter& events = counter("etcd_debugging_mvcc_events_total",
                                    "Number of key change events produced for watches.");
    base::Gauge& watchers = gauge("etcd_debugging_mvcc_watcher_total", "Number of open watches.");
    base::Gauge& slow_watchers = gauge("etcd_debugging_mvcc_slow_watcher_total",
                                       "Number of watches that lag behind the current revision.");
    base::Counter& ranges =
        counter("etcd_mvcc_range_total", "Number of range requests served by this member.");
    base::Counter& puts = counter("etcd_mvcc_put_total", "Number of puts applied by this member.");
    base::Counter& deletes =
        counter("etcd_mvcc_delete_total", "Number of deletes applied by this member.");
    base::Counter& txns =
        counter("etcd_mvcc_txn_total", "Number of transactions executed by this member.");
    base::Counter& freed = counter("etcd_debugging_mvcc_db_compaction_keys_total",
                                   "Number of old key versions removed by compaction.");
    base::Counter& granted = counter("etcd_debugging_lease_granted_total",
                                     "Number of lease grants applied by this member.");
    base::Counter& revoked = counter("etcd_debugging_lease_revoked_total",
                                     "Number of lease revocations applied by this member.");
    base::Counter& renewed = counter("etcd_debugging_lease_renewed_total",
                                     "Number of lease renewals handled by this member as leader.");
    base::Gauge& auth_revision =
        gauge("etcd_debugging_auth_revision", "Current revision of the users and roles.");
};

StoreMetrics::StoreMetrics(base::Loop& loop, Node& node)
    : node_(node),
      values_(std::make_unique<Values>()),
      alive_(std::make_shared<bool>(true)),
      timer_(loop) {
    gauge("etcd_server_id", "Always 1. The label holds this member's ID.",
          {{"server_id", fmt::format("{:x}", node.replica().id())}})
        .set(1);
    gauge("etcd_server_version", "Always 1. The label holds the etcd API version of this member.",
          {{"server_version", std::string(Node::kEtcdVersion)}})
        .set(1);
    gauge("etcd_cluster_version", "Always 1. The label holds the etcd API version of the cluster.",
          {{"cluster_version", std::string(Node::kEtcdVersion.substr(0, 3))}})
        .set(1);
    count_watch_stream(0);
    announce_operation_times();
    auto last = std::make_shared<raft::NodeId>(node.replica().leader());
    if (*last != raft::kNobody) values_->leader_changes.add();
    node.replica().on_leader_change([alive = alive_, last, &changes = values_->leader_changes](
                                        raft::NodeId leader, raft::Term) {
        if (!*alive || leader == raft::kNobody || leader == *last) return;
        *last = leader;
        changes.add();
    });
    timer_.every(kRefresh, [this] { refresh(); });
    refresh();
}

StoreMetrics::~StoreMetrics() {
    *alive_ = false;
}

void StoreMetrics::refresh() {
    auto& v = *values_;
    const Replica& replica = node_.replica();
    v.has_leader.set(replica.leader() != raft::kNobody ? 1 : 0);
    v.is_leader.set(replica.is_leader() ? 1 : 0);
    v.is_learner.set(replica.is_learner() ? 1 : 0);
    v.committed.set(static_cast<std::int64_t>(replica.committed_index().value()));
    v.applied.set(static_cast<std::int64_t>(replica.applied_index().value()));
    v.pending.set(node_.counters().proposals_pending);
    v.failed.advance_to(node_.counters().proposals_failed);
    v.reads_failed.advance_to(node_.counters().reads_failed);
    v.renewed.advance_to(node_.leases_renewed());
    v.reads_slow.advance_to(node_.counters().reads_slow);
    v.heartbeats_late.advance_to(node_.counters().heartbeats_late);
    const raft::Core& core = replica.core();
    v.repairs_log.set(core.repairing() ? 1 : 0);
    v.repairs_database.set(core.lacks_state() ? 1 : 0);
    base::published_status().lock()->member = {core.repairing(), core.lacks_state()};
    v.malformed.advance_to(core.counters().malformed);
    v.foreign.advance_to(core.counters().foreign);
    v.quorum_lost.advance_to(core.counters().quorum_lost);
    v.disk_stalls.advance_to(core.counters().disk_stalls);
    v.quota.set(node_.quota_bytes());
    const std::int64_t size = node_.machine().database().approximate_size();
    v.size.set(size);
    v.in_use.set(std::min(node_.machine().in_use_bytes(), size));
    v.log_size.set(static_cast<std::int64_t>(replica.log_bytes()));
    for (const auto alarm : {etcdserverpb::NOSPACE, etcdserverpb::CORRUPT, etcdserverpb::DIVERGED})
        gauge("coxswain_alarm_active", "Whether any member has raised this datastore alarm.",
              {{"alarm", etcdserverpb::AlarmType_Name(alarm)}})
            .set(node_.machine().alarms().raised(alarm) ? 1 : 0);
    const MvccStore& store = node_.store();
    v.keys.set(store.keys());
    v.revision.set(store.revision());
    v.compacted.set(store.compacted_revision());
    v.watchers.set(static_cast<std::int64_t>(node_.hub().size()));
    v.slow_watchers.set(static_cast<std::int64_t>(node_.hub().behind()));
    const auto& done = store.counters();
    v.events.advance_to(done.events);
    v.ranges.advance_to(done.ranges);
    v.puts.advance_to(done.puts);
    v.deletes.advance_to(done.deletes);
    v.txns.advance_to(done.txns);
    v.granted.advance_to(done.leases_granted);
    v.revoked.advance_to(done.leases_revoked);
    v.freed.advance_to(done.freed);
    v.auth_revision.set(static_cast<std::int64_t>(node_.machine().auth().revision()));
}

void StoreMetrics::count_watch_stream(int change) {
    static base::Gauge& streams =
        gauge("etcd_debugging_mvcc_watch_stream_total", "Number of open watch streams.");
    streams.add(change);
}

void StoreMetrics::count_request(bool is_stream, std::string_view client_version) {
    struct Client {
        std::string version;
        std::array<base::Counter*, 2> requests{};
    };
    // Clients may write anything: there are so many series, and no more.
    constexpr std::size_t kMostVersions = 50;
    constexpr std::string_view kOther = "unknown";
    thread_local std::vector<Client> clients;
    const bool is_version = !client_version.empty() && client_version.size() <= 32 &&
                            client_version.find_first_not_of(
                                "0123456789abcdefghijklmnopqrstuvwxyz.+-") == client_version.npos;
    if (!is_version) client_version = kOther;
    auto it = std::ranges::find(clients, client_version, &Client::version);
    if (it == clients.end() && clients.size() >= kMostVersions)
        it = std::ranges::find(clients, client_version = kOther, &Client::version);
    if (it == clients.end()) {
        Client made{std::string(client_version), {}};
        for (const char* type : {"unary", "stream"})
            made.requests[type == std::string_view("stream") ? 1 : 0] =
                &counter("etcd_server_client_requests_total",
                         "Number of client requests, by client API version.",
                         {{"client_api_version", made.version}, {"type", type}});
        it = clients.insert(clients.end(), std::move(made));
    }
    it->requests[is_stream ? 1 : 0]->add();
}

void StoreMetrics::count_health(bool healthy) {
    static base::Counter& good =
        counter("etcd_server_health_success", "Number of /health requests that succeeded.");
    static base::Counter& bad =
        counter("etcd_server_health_failures", "Number of /health requests that failed.");
    (healthy ? good : bad).add();
}

void StoreMetrics::count_check(const char* type, const char* name, bool passed) {
    gauge("etcd_server_healthcheck",
          "Result of the last health check: 1 for success, 0 for failure.",
          {{"name", name}, {"type", type}})
        .set(passed ? 1 : 0);
    counter("etcd_server_healthchecks_total", "Number of /livez and /readyz checks, by result.",
            {{"name", name}, {"status", passed ? "success" : "error"}, {"type", type}})
        .add();
}

}  // namespace kvstore
