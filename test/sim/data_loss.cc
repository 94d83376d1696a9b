// Disks of the simulated cluster that are corrupted, emptied or rolled back, as far as FaultModel
// allows.

#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "base/check.h"
#include "kvstore/replica/member_codec.h"
#include "raft/core/core.h"
#include "raft/wal/wal.h"
#include "test/sim/cluster.h"

namespace sim {

namespace {

constexpr std::uint64_t kSegmentBytes = 4096;

// What the member would find in its log if it started now. Unless it has initial peers, it knows
// only those that its log names.
base::Result<raft::WalRecovered> look_at(SimDisk& disk, raft::NodeId id, bool has_initial_peers) {
    World scratch(1);
    SimDisk copy(scratch);
    copy.files() = disk.files();
    raft::WalOptions options{7, id, kSegmentBytes};
    for (std::uint64_t i = 1; has_initial_peers && i <= 3; ++i)
        options.fallback.peers.push_back({raft::NodeId(i), false, ""});
    raft::WalRecovered found;
    const auto opened = raft::Wal::open(copy, options, &found, nullptr);
    CHECK(opened || !has_initial_peers, "{}", opened ? "" : opened.error().to_string());
    if (!opened) return opened.error();
    return found;
}

// Damages the log where that can be told from a torn write: not in what was written last. Nor
// before the entry that names the first peer: the member would stop, and need an operator.
void damage_log(SimDisk& disk, raft::NodeId id, bool misdirect, bool has_initial_peers) {
    const auto intact = disk.files();
    const auto before = look_at(disk, id, has_initial_peers);
    if (!before) return;
    if (!(misdirect ? disk.misdirect() : disk.rot())) return;
    World::cover(misdirect ? "writes of the log in a wrong place" : "logs damaged");
    const auto found = look_at(disk, id, has_initial_peers);
    if (!found || (found->damage.empty() && found->log.last < before->log.last))
        disk.files() = intact;
}

}  // namespace

// A member whose database is corrupt keeps its vote, but the others must repair it all the same.
bool Cluster::tolerates(const raft::Config& config, raft::NodeId also) const {
    std::set<raft::NodeId> faulty{also};
    for (const auto& [id, host] : hosts_)
        if (host->damaged || host->fs().rotten() || host->is_rolled_back || host->removed)
            faulty.insert(id);
    return config.voters() == 0 || model_.tolerates(config, faulty);
}

// In every membership that a member uses or may come to use.
bool Cluster::may_damage(const Host& host) const {
    std::vector<raft::Config> configs = proposed_;
    for (const auto& [id, other] : hosts_) {
        if (!other->serves()) continue;
        const raft::Log& log = other->replica().core().log();
        configs.push_back(log.config());
        configs.push_back(log.config_at(log.commit()));
    }
    if (initial_.size() > 1) configs.push_back(kvstore::to_config(initial_));
    return !host.damaged && !host.fs().rotten() && !host.removed &&
           std::ranges::all_of(configs, [&](const auto& c) { return tolerates(c, host.id()); });
}

// Takes a snapshot of a disk, or returns to the last one.
void Cluster::roll_back() {
    Host* host = pick(true);
    if (host == nullptr || host->damaged || host->fs().rotten()) return;
    // A disk from before the member first ran is an empty one.
    if (host->replica().core().log().stable() <= raft::Index(2)) return;
    const bool saves = !host->has_saved_disk() || world_.random.chance(1, 4);
    if (!saves && !may_damage(*host)) return;
    world_.trace(fmt::format("the disk of {} is {}", host->id(), saves ? "saved" : "rolled back"));
    crash(*host, true);
    if (saves) {
        host->save_disk();
    } else {
        World::cover("disks rolled back");
        if (changing_) World::cover("disks rolled back during a change of members");
        host->was_damaged = true;
        host->roll_back_disk();
    }
    start(*host);
}

// That it has run: nobody takes it for a new one when it has lost everything.
bool Cluster::all_know(const Host& host) const {
    return std::ranges::all_of(hosts_, [&](const auto& entry) {
        const Host& other = *entry.second;
        if (other.removed) return true;
        const raft::Peer* peer =
            other.up() ? other.replica().core().config().find(host.id()) : nullptr;
        return peer != nullptr && peer->started;
    });
}

void Cluster::empty(Host& host) {
    World::cover("machines emptied");
    host.was_damaged = host.damaged = true;
    model_.lost_log(host.id());
    host.lose_disk();
}

// Every member but one loses its database. That one must be able to catch up from their logs.
void Cluster::corrupt_databases() {
    const Host* spared = pick(true);
    if (spared == nullptr || changing_ || !may_damage(*spared)) return;
    const raft::Log& log = spared->replica().core().log();
    if (!log.config().stays_voter(spared->id()) || log.config_index() > log.commit()) return;
    // Its log counts a snapshot that is not on its disk yet.
    if (spared->replica().applied_index() < log.base().index) return;
    for (const auto& [id, host] : hosts_)
        if (!host->serves() || host->damaged || host->fs().rotten() ||
            host->replica().core().log().base().index > std::min(log.commit(), log.stable()) ||
            host->replica().core().config().voters() != size_)
            return;
    World::cover("databases corrupt on a quorum");
    for (auto& [id, host] : hosts_) {
        if (host.get() == spared) continue;
        crash(*host, false);
        world_.trace(fmt::format("the database of {} is corrupt", id));
        host->was_damaged = host->damaged = true;
        host->fs().rot("/db", [](const std::string& name) { return name.ends_with("/CURRENT"); });
    }
}

// What was durable goes bad.
void Cluster::damage() {
    base::Random& random = world_.random;
    const bool hits_founder = initial_.size() == 1 && random.chance(1, 2);
    Host* host = hits_founder ? hosts_.at(initial_.front().id).get() : pick(true);
    if (host == nullptr || !may_damage(*host) || (hits_founder && !all_know(*host))) return;
    const std::uint64_t what = hits_founder ? 7 : random.below(all_know(*host) ? 8 : 7);
    host->was_damaged = true;
    if (changing_) World::cover("disks damaged during a change of members");
    // A running member may find it while it runs, or never.
    if (what != 4 || random.chance(1, 5)) crash(*host, random.chance(1, 2));
    world_.trace(fmt::format("damage of kind {} to {}", what, host->id()));
    switch (what) {
        case 0:
        case 1:
        case 5:
            host->damaged = true;
            model_.lost_log(host->id());
            return damage_log(host->disk(), host->id(), what == 5, host->has_initial_peers());
        case 6:
            if (host->disk().rot_vote()) World::cover("copies of votes damaged");
            return;
        case 7:
            return empty(*host);
        case 2:
            World::cover("databases lost");
            host->damaged = true;
            return host->fs().remove("/db");
        case 3:
            if (host->fs().rot("/db", [](const std::string& name) {
                    return name.find("/MANIFEST") != std::string::npos ||
                           name.find("/CURRENT") != std::string::npos;
                }))
                World::cover("catalogues of databases damaged");
            return;
        default:
            // Only a start reads the database's log.
            if (host->fs().rot("/db", [runs = host->up()](const std::string& name) {
                    return name.ends_with(".ldb") || (!runs && name.ends_with(".log"));
                }))
                World::cover("tables or logs of databases damaged");
    }
}

}  // namespace sim
