// Progress while faults last: members with default settings, on disks and links as slow as
// docs/fault-model.md allows. Nothing heals before the checks.

#include <fmt/format.h>

#include <algorithm>
#include <array>

#include "raft/core/core.h"
#include "test/sim/cluster.h"

namespace sim {
namespace {

constexpr std::array<Micros, 4> kSyncTimes{2 * kMilli, 150 * kMilli, 300 * kMilli, 500 * kMilli};
constexpr std::array<Micros, 4> kRoundTrips{2 * kMilli, 60 * kMilli, 150 * kMilli, 300 * kMilli};
// A tenth of 10 Mbit/s and a tenth of 1 MB take as long as the real ones, and cost less to
// simulate.
constexpr std::uint64_t kThinRate = 125'000;
constexpr std::size_t kLargeValueBytes = 100'000;
constexpr std::uint64_t kFastRate = 125'000'000;

}  // namespace

void Cluster::run_slowly() {
    base::Random& random = world_.random;
    World::cover("clusters that stay slow");
    const Micros sync = kSyncTimes.at(random.below(kSyncTimes.size()));
    const Micros round_trip = kRoundTrips.at(random.below(kRoundTrips.size()));
    const bool is_thin = random.chance(1, 2);
    const bool are_all_slow = random.chance(2, 3);
    max_load_ = 1;
    // Otherwise, it is founded on slow hosts.
    if (random.chance(1, 2)) run_until(2 * kSecond);
    world_.trace(fmt::format("sync {} us, round trip {} us, thin {}", sync, round_trip, is_thin));
    net_.set_chances(0, 0, round_trip * 9 / 20, round_trip / 2);
    net_.rate = is_thin ? kThinRate : kFastRate;
    for (auto& [id, host] : hosts_)
        if (are_all_slow || random.chance(1, 2)) host->disk().set_speed(sync * 4 / 5, sync);

    // Enough for a split vote or two.
    const Micros failover = 5 * kSecond + 20 * (sync + round_trip);
    await_service(failover);
    Host* lost = size_ >= 3 ? leader() : nullptr;
    if (lost != nullptr) {
        lost->removed = true;
        if (random.chance(1, 2)) {
            crash(*lost, true);
        } else {
            World::cover("leaders whose name does not resolve");
            for (const auto& [id, host] : hosts_)
                net_.block(id, lost->id());
        }
        await_service(failover);
    }
    check_steady_service(is_thin);
    if (lost != nullptr) lost->removed = false;
}

// Until every connected member has applied an entry of a connected leader's term.
void Cluster::await_service(Micros limit) {
    const auto serves = [this](const auto& entry) {
        const Host& host = *entry.second;
        if (host.removed) return true;
        const raft::NodeId lead = host.replica().leader();
        return lead != raft::kNobody && !hosts_.at(lead)->removed &&
               host.applied().term == host.replica().term();
    };
    const Micros end = world_.now() + limit;
    while (!std::ranges::all_of(hosts_, serves) && run_until(world_.now() + 50 * kMilli))
        if (world_.now() > end) fail("a connected quorum elects no leader" + describe());
}

void Cluster::check_steady_service(bool with_large_values) {
    const auto unplanned_elections = [this] {
        std::int64_t count = 0;
        for (const auto& [id, host] : hosts_) {
            if (host->removed) continue;
            const raft::Counters& counters = host->replica().core().counters();
            count += static_cast<std::int64_t>(counters.elections_won - counters.transfers);
        }
        return count;
    };
    const std::int64_t before = std::max<std::int64_t>(1, unplanned_elections());
    steady_since_ = world_.now();
    // Longer than a request may take.
    for (int i = 0; i < 4; ++i) {
        if (with_large_values && i < 3) next_value_bytes_ = kLargeValueBytes;
        run_until(world_.now() + 3500 * kMilli);
    }
    steady_since_.reset();
    if (unplanned_elections() > before) fail("a connected quorum loses its leader" + describe());
}

}  // namespace sim
