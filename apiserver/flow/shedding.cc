#include "apiserver/flow/shedding.h"

#include <algorithm>
#include <tuple>
#include <unordered_map>

namespace apiserver::flow {

ShedPlan plan_shedding(const std::vector<Holding>& holdings, const ShedLimits& limits) {
    std::unordered_map<std::string_view, std::size_t> totals;
    for (const Holding& holding : holdings)
        if (holding.cost <= limits.most) totals[holding.user] += holding.bytes;

    ShedPlan plan;
    // Complemented sizes sort the largest first.
    std::vector<std::tuple<std::size_t, std::string_view, RetryCost, std::size_t, std::size_t>>
        order;
    for (std::size_t i = 0; i < holdings.size(); ++i) {
        const Holding& holding = holdings[i];
        if (holding.cost > limits.most || totals[holding.user] <= limits.floor) continue;
        order.emplace_back(~totals[holding.user], holding.user, holding.cost, ~holding.bytes, i);
        plan.heavy_bytes += holding.bytes;
    }
    for (const auto& [user, bytes] : totals)
        if (bytes > limits.floor) plan.heavy_users.emplace(user);
    std::ranges::sort(order);

    const std::size_t wanted = std::max(limits.excess, plan.heavy_bytes / 2);
    std::size_t freed = 0;
    for (const auto& entry : order) {
        if (freed >= wanted) break;
        const std::size_t index = std::get<4>(entry);
        std::size_t& left = totals[holdings[index].user];
        if (left <= limits.floor) continue;
        plan.victims.push_back(index);
        left -= holdings[index].bytes;
        freed += holdings[index].bytes;
    }
    return plan;
}

}  // namespace apiserver::flow
