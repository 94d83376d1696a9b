#include "kvstore/admin/self_repair.h"

#include <utility>

#include "base/log.h"
#include "kvstore/admin/data_directory.h"
#include "raft/core/core.h"

namespace tools {
namespace {

constexpr base::Millis kUpdateInterval{250};
constexpr base::Millis kSaveRetry{10'000};
// A member that keeps diverging has a fault that no repair cures, and would fill its disk.
constexpr std::size_t kMaxSaved = 3;

}  // namespace

SelfRepair::SelfRepair(base::Loop& loop, kvstore::Node& node, Options options)
    : node_(node),
      options_(std::move(options)),
      saved_({.directory = options_.data_dir, .name = "diverged"}),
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
    for (const std::string& file : saved_.files()) {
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
    if (std::exchange(written_peers_, peers) == peers) return;
    if (const auto done = write_known_peers(options_.peers_file, peers); !done)
        LOG_ERROR("store", "{}", done.error().message);
}

void SelfRepair::on_diverged() {
    if (std::exchange(has_diverged_, true)) return;
    timer_.cancel();
    node_.leave();
    node_.replica().stop([this, alive = std::weak_ptr(alive_)] {
        if (!alive.expired()) save_and_restart();
    });
}

void SelfRepair::save_and_restart() {
    Identity identity{.cluster = node_.replica().cluster_id(),
                      .id = node_.replica().id().value(),
                      .others = node_.replica().members()};
    std::erase_if(identity.others, [&](const auto& m) { return m.id.value() == identity.id; });
    auto data = std::make_shared<kvstore::SnapshotExport>(node_.machine().shared_database());
    auto file = std::make_shared<base::Result<std::string>>(std::string());
    auto save = [saved = saved_, directory = options_.data_dir, identity = std::move(identity),
                 data]() -> base::Result<std::string> {
        if (saved.files().size() >= kMaxSaved)
            return base::unavailable(
                "it has diverged repeatedly; check this host's memory and "
                "disk, then move away " +
                directory + "/diverged-*.db");
        TRY(std::string path, saved.add(*data, std::chrono::system_clock::now()));
        TRY_VOID(discard_at_next_start(directory, identity));
        return path;
    };
    node_.machine().in_background(
        kvstore::Lane::kLong, [save = std::move(save), file] { *file = save(); },
        [this, alive = std::weak_ptr(alive_), file] {
            if (alive.expired()) return;
            if (!*file) {
                LOG_ERROR("store", "this member stays out of service: {}", file->error().message);
                return timer_.after(kSaveRetry, [this] { save_and_restart(); });
            }
            LOG_ERROR("store", "saved this member's data in {}; restarting to fetch the cluster's",
                      **file);
            options_.restart();
        });
}

}  // namespace tools
