#include "kvstore/admin/self_repair.h"

#include <utility>

#include "base/log.h"
#include "kvstore/admin/data_directory.h"
#include "raft/core/core.h"

namespace tools {
namespace {

constexpr base::Millis kUpdateInterval{250};

}  // namespace

SelfRepair::SelfRepair(base::Loop& loop, kvstore::Node& node, Options options)
    : node_(node),
      options_(std::move(options)),
      hash_check_(*kvstore::timers_of(loop), node.machine(), node.replica(),
                  {.on_diverged = [this] { on_diverged(); }}),
      timer_(loop) {
    node_.replica().on_diverged([this, alive = std::weak_ptr(alive_)] {
        if (!alive.expired()) on_diverged();
    });
    node_.replica().on_leader_change(
        [this, alive = std::weak_ptr(alive_)](raft::NodeId, raft::Term) {
            if (!alive.expired() && !has_diverged_) update_files();
        });
    timer_.every(kUpdateInterval, [this] { update_files(); });
    for (const std::string& file : diverged_snapshots(options_.data_dir)) {
        LOG_ERROR("store",
                  "{} holds data that differed from the cluster's, so the DIVERGED alarm is "
                  "raised; move the file away, then run coxctl alarm disarm",
                  file);
        hash_check_.raise_alarm();
    }
}

// It blocks the loop for a sync, but only at a start and when the membership changes.
void SelfRepair::update_files() {
    const kvstore::Replica& replica = node_.replica();
    // A member takes part only once its log is durable.
    if (replica.leader() == raft::kNobody) return;
    if (!std::exchange(is_confirmed_, true))
        if (const auto done = confirm_data_directory(options_.data_dir); !done)
            LOG_ERROR("store", "{}", done.error().message);
    // A member that catches up passes through the memberships of the past.
    if (options_.peers_file.empty() || replica.core().repairing()) return;
    KnownPeers peers{replica.cluster_id(), {}};
    for (const kvstore::Member& member : replica.members())
        if (member.id != replica.id() && !member.learner)
            peers.client_urls.insert(peers.client_urls.end(), member.client_urls.begin(),
                                     member.client_urls.end());
    if (written_peers_ == peers) return;
    const auto done = write_known_peers(options_.peers_file, peers);
    if (done) written_peers_ = std::move(peers);
    if (!std::exchange(has_failed_to_write_, !done) && !done)
        LOG_ERROR("store", "{}; retrying", done.error().message);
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
