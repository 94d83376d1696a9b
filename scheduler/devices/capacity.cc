#include "scheduler/devices/capacity.h"

#include <algorithm>

namespace scheduler {
namespace {

using api::Quantity;

// Quantity::milli_value() saturates at 8 PiB, so larger amounts count in whole units.
__int128 thousandths(const Quantity& amount) {
    const auto milli = amount.milli_value();
    return milli < INT64_MAX ? milli : __int128{amount.value()} * 1000;
}

std::optional<Quantity> round_into_range(Quantity amount,
                                         const devices::CapacityRequestPolicyRange& range) {
    const auto min = Quantity::from(range.min());
    const auto step = Quantity::from(range.step());
    if (amount < min) return min;
    if (step.sign() > 0) {
        const auto size = thousandths(step);
        const auto rounded =
            thousandths(min) + (thousandths(amount - min) + size - 1) / size * size;
        if (rounded / 1000 >= INT64_MAX) return std::nullopt;
        amount = Quantity::of(static_cast<std::int64_t>(rounded / 1000), step.format()) +
                 Quantity::of_milli(static_cast<std::int64_t>(rounded % 1000), step.format());
    }
    if (range.has_max() && amount > Quantity::from(range.max())) return std::nullopt;
    return amount;
}

// The least amount that the policy allows, from `amount` up.
std::optional<Quantity> round_by_policy(const Quantity& amount,
                                        const devices::CapacityRequestPolicy& policy) {
    if (policy.has_validrange()) return round_into_range(amount, policy.validrange());
    if (policy.validvalues().empty()) return amount;
    for (const auto& valid : policy.validvalues())
        if (amount <= Quantity::from(valid)) return Quantity::from(valid);
    return std::nullopt;
}

}  // namespace

std::optional<Capacities> consumption_of(const devices::Device& device,
                                         const Capacities& requests) {
    for (const auto& request : requests)
        if (!device.capacity().contains(request.first)) return std::nullopt;
    Capacities out;
    for (const auto& [name, capacity] : device.capacity()) {
        const auto& policy = capacity.requestpolicy();
        const auto request = requests.find(name);
        const auto amount =
            request != requests.end()
                ? round_by_policy(request->second, policy)
                : Quantity::from(policy.has_default_() ? policy.default_() : capacity.value());
        if (!amount || amount->sign() < 0) return std::nullopt;
        out[name] = *amount;
    }
    if (!is_within_capacity(device, out)) return std::nullopt;
    return out;
}

bool is_within_capacity(const devices::Device& device, const Capacities& amounts) {
    return std::ranges::all_of(amounts, [&](const auto& amount) {
        const auto it = device.capacity().find(amount.first);
        return it == device.capacity().end() || amount.second <= Quantity::from(it->second.value());
    });
}

}  // namespace scheduler
