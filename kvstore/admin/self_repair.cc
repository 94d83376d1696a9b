#include "kvstore/admin/self_repair.h"

#include <utility>

#include "base/log.h"
#include "kvstore/admin/data_directory.h"
#include "raft/core/core.h"

namespace tools {
namespace {

constexpr base::Millis kUpdateInterval{250};
constexpr base::Millis kInquiryInterval{1000};

}  // namespace

bool has_history(const kvstore::Replica& replica) {
    const raft::Log& log = replica.core().log();
    // A restored log begins after entry 1.
    return log.commit() > raft::Index(1) || log.base().index > raft::Index(0);
}

SelfRepair::SelfRepair(base::Loop& loop, kvstore::Node& node, Options options)
    : node_(node),
      options_(std::move(options)),
      hash_check_(*kvstore::timers_of(loop), node.machine(), node.replica(),
                  {.on_diverged = [this] { on_diverged(); }}),
      timer_(loop),
      inquiry_timer_(loop) {
    node_.replica().on_diverged([this, alive = std::weak_ptr(alive_)] {
        if (!alive.expired()) on_diverged();
    });
    node_.replica().on_leader_change(
        [this, alive = std::weak_ptr(alive_)](raft::NodeId, raft::Term) {
            if (!alive.expired()) update_files();
        });
    node_.replica().on_members_change([this, alive = std::weak_ptr(alive_)](const auto&) {
        if (!alive.expired()) update_files();
    });
    update_soon();
    ask_peers_soon();
    for (const std::string& file : diverged_snapshots(options_.data_dir)) {
        LOG_ERROR("store",
                  "{} holds data that differed from the cluster's, so the DIVERGED alarm is "
                  "raised; move the file away, then run coxctl alarm disarm",
                  file);
        hash_check_.raise_alarm();
    }
}

void SelfRepair::ask_peers_soon() {
    inquiry_timer_.after(kInquiryInterval, [this] {
        if (has_history(node_.replica())) return;
        auto is_in_vain = std::make_shared<bool>(false);
        node_.machine().in_background(
            kvstore::Lane::kLong,
            [ask = options_.has_founded_in_vain, is_in_vain] { *is_in_vain = ask(); },
            [this, alive = std::weak_ptr(alive_), is_in_vain] {
                if (alive.expired()) return;
                if (!*is_in_vain) return ask_peers_soon();
                LOG_WARN("store", "restarting, because the peers already form a cluster");
                options_.restart();
            });
    });
}

void SelfRepair::update_soon() {
    timer_.after(kUpdateInterval, [this] { update_files(); });
}

void SelfRepair::update_files() {
    const kvstore::Replica& replica = node_.replica();
    // A member takes part only once its log is durable.
    if (replica.leader() == raft::kNobody || has_diverged_ || is_writing_) return;
    // A member that catches up passes through the memberships of the past.
    const bool is_repairing = replica.core().repairing();
    if (is_repairing && written_peers_) return update_soon();
    KnownPeers peers{replica.cluster_id(), {}};
    for (const kvstore::Member& member : replica.members())
        if (member.id != replica.id() && !member.learner)
            peers.client_urls.insert(peers.client_urls.end(), member.client_urls.begin(),
                                     member.client_urls.end());
    if (written_peers_ == peers) return;
    if (is_repairing) peers = {};
    // On a slow disk, these syncs would stop the heartbeats for longer than an election timeout.
    is_writing_ = true;
    auto done = std::make_shared<base::Status>();
    node_.machine().in_background(
        kvstore::Lane::kApply,
        [directory = options_.data_dir, file = is_repairing ? "" : options_.peers_file, peers,
         done] {
            *done = confirm_data_directory(directory);
            if (*done && !file.empty()) *done = write_known_peers(file, peers);
        },
        [this, alive = std::weak_ptr(alive_), peers, done] {
            if (alive.expired()) return;
            is_writing_ = false;
            if (!std::exchange(has_failed_to_write_, !*done) && !*done)
                LOG_ERROR("store", "{}; retrying", done->error().message);
            if (!*done) return update_soon();
            written_peers_ = peers;
            update_files();
        });
}

void SelfRepair::on_diverged() {
    if (std::exchange(has_diverged_, true)) return;
    timer_.cancel();
    node_.leave();
    Identity identity{.cluster = node_.replica().cluster_id(),
                      .id = node_.replica().id().value(),
                      .others = node_.replica().members()};
    std::erase_if(identity.others, [&](const auto& m) { return m.id.value() == identity.id; });
    // Without the mark, a restart would serve the same data again.
    const auto marked = discard_at_next_start(options_.data_dir, std::move(identity));
    if (!marked) LOG_ERROR("store", "this member stays out of service: {}", marked.error().message);
    node_.replica().stop([restart = options_.restart, is_marked = marked.has_value()] {
        if (is_marked) restart();
    });
}

}  // namespace tools
