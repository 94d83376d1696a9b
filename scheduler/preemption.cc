#include "scheduler/preemption.h"

#include <algorithm>
#include <limits>
#include <tuple>

namespace scheduler {
namespace {

auto cost(const Victims& victims) {
    const int highest = victims.pods.front()->priority;
    std::int64_t sum = 0;
    std::int64_t earliest = std::numeric_limits<std::int64_t>::max();
    for (const auto& pod : victims.pods) {
        sum += std::int64_t{pod->priority} + (std::int64_t{1} << 31);
        if (pod->priority == highest) earliest = std::min(earliest, pod->started);
    }
    return std::tuple(victims.broken_budgets, highest, sum, victims.pods.size(), -earliest);
}

}  // namespace

const Victims* least_of(const std::vector<Victims>& all) {
    if (all.empty()) return nullptr;
    const Victims* best = &all.front();
    auto least = cost(*best);
    for (const auto& victims : all)
        if (const auto its = cost(victims); its < least) {
            least = its;
            best = &victims;
        }
    return best;
}

}  // namespace scheduler
