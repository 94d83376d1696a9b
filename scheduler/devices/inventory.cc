#include "scheduler/devices/inventory.h"

#include <algorithm>
#include <set>

#include "api/device_taints.h"
#include "api/node_affinity.h"
#include "api/release.h"

namespace scheduler {
namespace {

using devices::DeviceTaintRule;
using devices::ResourceClaim;
using devices::ResourceSlice;

// `where`: a slice or a device; both have these fields.
template <class T>
bool reaches(const T& where, const api::core::Node& node) {
    if (!where.nodename().empty()) return where.nodename() == node.metadata().name();
    return where.allnodes() || api::matches_node(where.nodeselector(), node);
}

bool has_names_once(const DevicePool& pool) {
    std::set<std::string_view> names;
    for (const auto& slice : pool.slices)
        for (const auto& device : slice->spec().devices())
            if (!names.insert(device.name()).second) return false;
    return true;
}

const devices::AllocationResult* allocation_of(const api::ObjectPtr& claim) {
    if (claim == nullptr) return nullptr;
    const auto& status = api::as<ResourceClaim>(*claim).status();
    return status.has_allocation() ? &status.allocation() : nullptr;
}

template <class T>
bool is(const api::ObjectPtr& object) {
    return object != nullptr && object->GetDescriptor() == T::descriptor();
}

template <class T>
void keep(const api::ObjectPtr& before, const api::ObjectPtr& now,
          std::map<std::string, api::Ptr<T>>* all) {
    if (now != nullptr)
        (*all)[api::meta_of(*now).name()] = api::as<T>(now);
    else
        all->erase(api::meta_of(*before).name());
}

}  // namespace

DevicePools::DevicePools(const Slices& slices) {
    for (const auto& [name, slice] : slices) {
        const auto& spec = slice->spec();
        auto& pool = pools_[{spec.driver(), spec.pool().name()}];
        pool.driver = spec.driver();
        pool.name = spec.pool().name();
        const auto known = pool.slices.empty() ? spec.pool().generation()
                                               : pool.slices.front()->spec().pool().generation();
        if (spec.pool().generation() < known) continue;
        if (spec.pool().generation() > known) pool.slices.clear();
        pool.slices.push_back(slice);
    }
    for (auto& [key, pool] : pools_) {
        pool.is_complete =
            std::ssize(pool.slices) == pool.slices.front()->spec().pool().resourceslicecount();
        pool.is_valid = has_names_once(pool);
        std::set<std::string> nodes;
        for (const auto& slice : pool.slices) {
            nodes.insert(slice->spec().nodename());
            for (const auto& device : slice->spec().devices())
                if (!device.bindingconditions().empty()) pool.has_binding_conditions = true;
        }
        for (const auto& node : nodes)
            (node.empty() ? others_ : of_node_[node]).push_back(key);
    }
}

std::vector<Offer> DevicePools::within_reach(const api::core::Node& node) const {
    std::set<Key> keys(others_.begin(), others_.end());
    if (const auto own = of_node_.find(node.metadata().name()); own != of_node_.end())
        keys.insert(own->second.begin(), own->second.end());
    std::vector<Offer> out;
    for (const auto& key : keys) {
        const auto& pool = pools_.at(key);
        for (const auto& slice : pool.slices) {
            const bool each = slice->spec().perdevicenodeselection();
            if (!each && !reaches(slice->spec(), node)) continue;
            for (const auto& device : slice->spec().devices())
                if (!each || reaches(device, node))
                    out.push_back(
                        {{pool.driver, pool.name, device.name()}, &device, slice.get(), &pool});
        }
    }
    const auto is_immediate = [](const Offer& one) { return !one.pool->has_binding_conditions; };
    std::stable_partition(out.begin(), out.end(), is_immediate);
    return out;
}

void Inventory::change(const api::ObjectPtr& before, const api::ObjectPtr& now) {
    const auto& object = now != nullptr ? now : before;
    if (is<ResourceSlice>(object)) {
        pools_ = nullptr;
        keep(before, now, &slices_);
    }
    if (is<DeviceTaintRule>(object)) keep(before, now, &rules_);
    if (is<devices::DeviceClass>(object)) {
        keep(before, now, &classes_);
        index_classes();
    }
    if (!is<ResourceClaim>(object)) return;
    const auto* had = allocation_of(before);
    const auto* has = allocation_of(now);
    if (has != nullptr) count(*has, 1);
    if (had != nullptr) count(*had, -1);
    if (now == nullptr || has != nullptr) forget(api::key_of(*object));
}

void Inventory::count(const devices::AllocationResult& allocation, int sign) {
    for (const auto& result : allocation.devices().results()) {
        // Who only watches over a device does not keep others from it.
        if (result.adminaccess()) continue;
        const DeviceId id{result.driver(), result.pool(), result.device()};
        Usage& usage = taken_[id];
        if (result.has_shareid()) usage.shares += sign;
        for (const auto& [name, message] : result.consumedcapacity()) {
            const auto amount = api::Quantity::from(message);
            // The API accepts a negative amount, which must not add capacity.
            if (amount.sign() < 0) continue;
            usage.consumed[name] += sign > 0 ? amount : -amount;
        }
        usage.results += sign;
        if (usage.results == 0) taken_.erase(id);
    }
}

std::optional<Capacities> Inventory::consumed(const DeviceId& device) const {
    const auto it = taken_.find(device);
    if (it == taken_.end()) return Capacities();
    if (it->second.shares < it->second.results) return std::nullopt;
    return it->second.consumed;
}

// Of classes that name the same resource, the newest wins, and then the first by name.
void Inventory::index_classes() {
    const auto created = [](const auto& one) {
        return one->metadata().creationtimestamp().seconds();
    };
    class_by_resource_.clear();
    if (!api::is_enabled("DRAExtendedResource")) return;
    for (const auto& [name, one] : classes_) {
        class_by_resource_["deviceclass.resource.kubernetes.io/" + name] = one.get();
        if (!one->spec().has_extendedresourcename()) continue;
        auto& best = class_by_resource_[one->spec().extendedresourcename()];
        if (best == nullptr || created(one) > created(best)) best = one.get();
    }
}

const devices::DeviceClass* Inventory::class_of(const std::string& resource) const {
    const auto it = class_by_resource_.find(resource);
    return it == class_by_resource_.end() ? nullptr : it->second;
}

std::vector<const devices::DeviceTaint*> Inventory::taints_of(const Offer& offer) const {
    std::vector<const devices::DeviceTaint*> out;
    for (const auto& taint : offer.device->taints())
        out.push_back(&taint);
    const DeviceId& id = offer.id;
    for (const auto& [name, rule] : rules_)
        if (api::is_for(*rule, id.driver, id.pool, id.name)) out.push_back(&rule->spec().taint());
    return out;
}

std::shared_ptr<const DevicePools> Inventory::pools() const {
    if (pools_ == nullptr) {
        selectors_.forget_devices();
        pools_ = std::make_shared<const DevicePools>(slices_);
    }
    return pools_;
}

void Inventory::assume(const std::string& claim, const devices::AllocationResult& allocation) {
    forget(claim);
    assumed_[claim] = allocation;
    count(allocation, 1);
}

void Inventory::forget(const std::string& claim) {
    const auto it = assumed_.find(claim);
    if (it == assumed_.end()) return;
    count(it->second, -1);
    assumed_.erase(it);
}

}  // namespace scheduler
