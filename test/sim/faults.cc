// What goes wrong in the simulated cluster.

#include <fmt/format.h>

#include "raft/core/core.h"
#include "test/sim/cluster.h"

namespace sim {

void Cluster::fault_loop() {
    if (!faults_) return;
    const Micros pause = world_.random.between(is_upheaval_ ? 200 : 50, is_upheaval_ ? 1200 : 900);
    world_.after(pause * kMilli, [this] {
        if (!faults_) return;
        if (is_growing_) World::cover("faults while a cluster grows");
        if (is_upheaval_) {
            for (std::uint64_t n = 1 + world_.random.below(4); n > 0; --n)
                upheaval_fault();
        } else if (is_relentless_ || !storms_.active()) {
            if (storms_.active()) World::cover("faults during a storm");
            one_fault();
        }
        fault_loop();
    });
}

// Several at once, of the kinds that change who can form a quorum with whom.
void Cluster::upheaval_fault() {
    base::Random& random = world_.random;
    Host* host = pick(true);
    if (host == nullptr) return one_fault();
    Host* newest_leader = host;
    for (auto& [id, other] : hosts_)
        if (other->serves() && other->replica().is_leader() &&
            other->replica().term() >= newest_leader->replica().term())
            newest_leader = other.get();
    switch (random.below(with_damage_ ? 10 : 5)) {
        case 0:
        case 1:
            world_.trace(fmt::format("{} is cut off", newest_leader->id()));
            net_.heal();
            for (auto& [id, other] : hosts_) {
                net_.block(id, newest_leader->id());
                net_.block(newest_leader->id(), id);
            }
            return;
        case 2:
            newest_leader->paused_until = world_.now() + random.between(500, 2500) * kMilli;
            return world_.trace(fmt::format("pause {}", newest_leader->id()));
        case 3:
            crash(*host, random.chance(1, 2));
            return start(*host);
        case 4:
            return random.chance(1, 2) ? partition() : change_members();
        case 5:
        case 6:
            damage();
            for (auto& [id, other] : hosts_)
                start(*other);
            return;
        default:
            return roll_back();
    }
}

void Cluster::one_fault() {
    base::Random& random = world_.random;
    if (with_damage_ && random.chance(1, 10)) return roll_back();
    switch (random.below(20)) {
        case 0:
        case 1:
        case 2:
            if (Host* host = random.chance(1, 3) && leader() ? leader() : pick(true))
                crash(*host, random.chance(1, 2));
            return;
        case 3:
            if (!random.chance(1, 4)) return;
            World::cover("power failures everywhere");
            for (auto& [id, host] : hosts_)
                crash(*host, true);
            return;
        case 4:
        case 5:
        case 6:
            for (auto& [id, host] : hosts_)
                if (!host->up() && !host->removed && random.chance(2, 3)) start(*host);
            return;
        case 7:
        case 8:
            return partition();
        case 9:
            // Followers say nothing to each other while a leader lives.
            if (leader() != nullptr && random.chance(1, 2)) {
                world_.trace("connections between followers die");
                for (auto& [a, one] : hosts_)
                    for (auto& [b, other] : hosts_)
                        if (a != b && one.get() != leader() && other.get() != leader())
                            net_.lose_connection(a, b);
                return;
            }
            world_.trace("heal the network");
            return net_.heal();
        case 10:
            return net_.set_chances(random.below(4) * 5, random.below(3) * 5, 200,
                                    random.chance(1, 4) ? 150000 : 3000);
        case 11:
            if (Host* host = pick(true)) {
                host->paused_until = world_.now() + random.between(10, 2000) * kMilli;
                world_.trace(fmt::format("pause {}", host->id()));
                World::cover("pauses");
            }
            return;
        case 12:
            // The moment that matters: applied here, durable only elsewhere.
            for (auto& [id, host] : hosts_)
                if (host->up() && host->applied().index > host->replica().core().log().stable()) {
                    World::cover("crashes with the state ahead of the log");
                    return crash(*host, random.chance(1, 2));
                }
            if (Host* lead = leader()) lead->disk().set_speed(50000, 400000);
            return;
        case 13:
        case 14:
        case 15:
            return disk_fault();
        case 16:
            return storms_.begin();
        default:
            if (random.chance(1, 4)) return transfer();
            if (with_damage_ && random.chance(1, 4)) return corrupt_databases();
            return with_damage_ && random.chance(2, 3) ? damage() : change_members();
    }
}

void Cluster::disk_fault() {
    base::Random& random = world_.random;
    Host* host = pick(true);
    if (host == nullptr) return;
    switch (random.below(5)) {
        case 0:
        case 1: {
            const bool slow = random.chance(1, 2);
            if (slow) World::cover("slow disks");
            return host->disk().set_speed(slow ? 5000 : 100, slow ? 400000 : 2000);
        }
        case 2:
            world_.trace(fmt::format("power will fail at {}", host->id()));
            return host->fail_power_after(random.between(1, 40));
        case 3:
            world_.trace(fmt::format("a sync will fail at {}", host->id()));
            if (random.chance(1, 2)) return host->disk().fail_sync();
            host->fs().fail_sync = true;
            host->start_may_fail = true;
            return;
        default: {
            const bool full = random.chance(2, 3);
            world_.trace(
                fmt::format("the disk of {} {}", host->id(), full ? "is full" : "has space"));
            host->disk().set_full(full);
            // What is refused in time leaves some space for the database, unless others take it.
            host->fs().full = full && random.chance(1, 3);
            // What was reserved is enough to start with.
            if (host->fs().full && host->fs().find("/db/ballast") == nullptr)
                host->start_may_fail = true;
        }
    }
}

void Cluster::partition() {
    base::Random& random = world_.random;
    net_.heal();
    const bool one_way = random.chance(1, 3);
    world_.trace(one_way ? "one-way partition" : "partition");
    World::cover(one_way ? "one-way partitions" : "partitions");
    std::map<raft::NodeId, bool> side;
    for (auto& [id, host] : hosts_)
        side[id] = random.chance(1, 2);
    if (Host* lead = leader(); lead != nullptr && random.chance(1, 2)) {
        // Learners, which have no vote, stay with it.
        const raft::Config& config = lead->replica().core().config();
        for (auto& [id, s] : side)
            s = id == lead->id() || (config.find(id) != nullptr && !config.is_voter(id));
    }
    for (auto& [a, side_a] : side)
        for (auto& [b, side_b] : side)
            if (side_a != side_b && (!one_way || side_a)) net_.block(a, b);
}

// As coxctl init and join do: one member after the other, and again if that fails.
void Cluster::grow() {
    Host* lead = leader();
    const raft::Config* config = lead == nullptr ? nullptr : &lead->replica().core().config();
    is_growing_ = config == nullptr || config->voters() < size_;
    if (!is_growing_) {
        World::cover("clusters grown from one member");
        if (!is_relentless_) fault_loop();
        return;
    }
    if (config != nullptr && config->voters() == config->peers.size() && !changing_)
        propose_change(*lead, {add_member(false)}, 1, raft::kNobody);
    world_.after((is_relentless_ ? 400 : 50) * kMilli, [this] {
        if (faults_) grow();
    });
}

// Starts its host.
kvstore::MembershipChange Cluster::add_member(bool is_learner) {
    using Kind = kvstore::MembershipChange::Kind;
    Host& added = add_host(raft::NodeId(++last_id_), {});
    start(added);
    return {is_learner ? Kind::kAddLearner : Kind::kAddVoter,
            {added.id(), fmt::format("m{}", last_id_), {}, {}, is_learner}};
}

void Cluster::transfer() {
    Host* host = pick(true);
    if (host == nullptr || host->paused()) return;
    Host* target = pick(true);
    host->replica().transfer_leadership(
        world_.random.chance(1, 3) ? raft::kNobody : target->id(),
        [](base::Status status) { World::cover(status ? "transfers done" : "transfers refused"); });
}

void Cluster::change_members() {
    Host* host = pick(true);
    if (host == nullptr || host->paused() || changing_) return;
    base::Random& random = world_.random;
    const std::vector<kvstore::Member> members = host->replica().members();
    kvstore::MembershipChange change;
    using Kind = kvstore::MembershipChange::Kind;
    bool learner = false;
    for (const kvstore::Member& m : members)
        learner = learner || m.learner;
    const std::uint64_t what = learner && random.chance(1, 2) ? 2 : random.below(5);
    std::vector<kvstore::MembershipChange> changes;
    raft::NodeId leaving;
    const auto remove = [&] {
        change.kind = Kind::kRemove;
        change.member.id = leaving = members[random.below(members.size())].id;
        changes.push_back(change);
    };
    if ((what < 2 && members.size() < 5) || (what == 4 && members.size() > 2)) {
        changes.push_back(add_member(what == 0));
        if (what == 4) remove();  // both in one step: a joint membership
    } else if (what == 2) {
        change.kind = Kind::kPromote;
        for (const kvstore::Member& m : members)
            if (m.learner) change.member.id = m.id;
        changes.push_back(change);
    } else if (what == 3 && members.size() > 2) {
        remove();
    } else {
        return;
    }
    propose_change(*host, changes, what, leaving);
}

void Cluster::propose_change(Host& host, const std::vector<kvstore::MembershipChange>& changes,
                             std::uint64_t what, raft::NodeId leaving) {
    const kvstore::MembershipChange& change = changes.back();
    std::vector<raft::ConfigChange> steps;
    for (const kvstore::MembershipChange& one : changes)
        steps.push_back({static_cast<raft::ChangeKind>(one.kind), {one.member.id, false, ""}});
    // Whichever member leads makes the change, to its own membership.
    std::vector<raft::Config> outcomes;
    for (const auto& [id, other] : hosts_) {
        if (!other->serves()) continue;
        raft::Changed changed = raft::apply_changes(other->replica().core().config(), steps);
        if (changed.reject != raft::Reject::kNone) continue;
        if (!tolerates(changed.config, raft::kNobody)) return;
        outcomes.push_back(std::move(changed.config));
    }
    proposed_ = std::move(outcomes);
    world_.trace(
        fmt::format("change of members {} {}", static_cast<int>(change.kind), change.member.id));
    changing_ = ever_changed_ = true;
    world_.after(4 * kSecond, [this] { changing_ = false; });
    host.replica().change_membership(
        changes, [this, what, leaving](base::Result<std::vector<kvstore::Member>> result) {
            changing_ = result && leaving != raft::kNobody;
            if (!result) return World::cover("membership changes refused");
            World::cover(fmt::format("membership changes of kind {}", what));
            if (!changing_) return;
            // Its operator switches it off a little later.
            world_.after(500 * kMilli, [this, id = leaving] {
                Host& gone = *hosts_.at(id);
                crash(gone, false);
                gone.removed = true;
                changing_ = false;
            });
        });
}

}  // namespace sim
