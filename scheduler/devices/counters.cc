#include "scheduler/devices/counters.h"

#include <set>

namespace scheduler {
namespace {

// nullopt: the pool has no such counter.
std::optional<api::Quantity> size_of(const DevicePool& pool, const std::string& set,
                                     const std::string& counter) {
    for (const auto& slice : pool.slices)
        for (const auto& one : slice->spec().sharedcounters())
            if (const auto it = one.counters().find(counter);
                one.name() == set && it != one.counters().end())
                return api::Quantity::from(it->second.value());
    return std::nullopt;
}

}  // namespace

void SharedCounters::add(const devices::Device& device, Amounts* out) {
    for (const auto& part : device.consumescounters())
        for (const auto& [name, counter] : part.counters()) {
            auto& sum = (*out)[{part.counterset(), name}];
            sum = sum + api::Quantity::from(counter.value());
        }
}

const SharedCounters::Amounts& SharedCounters::taken_of(const DevicePool& pool) {
    const auto [it, is_new] = taken_.try_emplace(&pool);
    if (!is_new) return it->second;
    for (const auto& slice : pool.slices)
        for (const auto& device : slice->spec().devices())
            if (!device.consumescounters().empty() &&
                inventory_.is_taken({pool.driver, pool.name, device.name()}))
                add(device, &it->second);
    return it->second;
}

bool SharedCounters::suffice(const Offer& offer, const std::vector<const Offer*>& others) {
    if (offer.device->consumescounters().empty()) return true;
    // A shared device takes its counters once.
    const std::set<const Offer*> distinct(others.begin(), others.end());
    if (inventory_.is_taken(offer.id) || distinct.contains(&offer)) return true;
    Amounts sum = taken_of(*offer.pool);
    add(*offer.device, &sum);
    for (const auto* other : distinct)
        if (other->pool == offer.pool && !inventory_.is_taken(other->id)) add(*other->device, &sum);
    for (const auto& part : offer.device->consumescounters())
        for (const auto& [name, counter] : part.counters()) {
            const auto size = size_of(*offer.pool, part.counterset(), name);
            if (!size || *size < sum[{part.counterset(), name}]) return false;
        }
    return true;
}

}  // namespace scheduler
