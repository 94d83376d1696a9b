#pragma once
// The devices that drivers offer, and which of them claims have already. Pure; one thread.

#include <compare>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "api/object.h"
#include "api/proto/core_v1_node.pb.h"
#include "api/proto/resource_v1.pb.h"
#include "scheduler/devices/capacity.h"
#include "scheduler/devices/selectors.h"

namespace scheduler {

struct DeviceId {
    std::string driver;
    std::string pool;
    std::string name;
    auto operator<=>(const DeviceId&) const = default;
    std::string text() const { return driver + "/" + pool + "/" + name; }
};

// Slices that belong together; only all of them say what there is.
struct DevicePool {
    std::string driver;
    std::string name;
    std::vector<api::Ptr<devices::ResourceSlice>> slices;  // of the newest generation
    bool is_complete = false;
    bool is_valid = false;  // no two devices have one name
    bool has_binding_conditions = false;
};

// A device within reach of a node.
struct Offer {
    DeviceId id;
    const devices::Device* device = nullptr;
    const devices::ResourceSlice* slice = nullptr;
    const DevicePool* pool = nullptr;
};

class DevicePools {
  public:
    using Slices = std::map<std::string, api::Ptr<devices::ResourceSlice>>;
    explicit DevicePools(const Slices& slices);

    // In the order of their pools' names, but pools with binding conditions last. Valid as long as
    // this is.
    std::vector<Offer> within_reach(const api::core::Node& node) const;

  private:
    using Key = std::pair<std::string, std::string>;  // driver, name
    std::map<Key, DevicePool> pools_;
    std::map<std::string, std::vector<Key>> of_node_;  // that name it
    std::vector<Key> others_;
};

class Inventory {
  public:
    // A slice, a claim, a class or a taint's rule came, changed or went; others are ignored. Null:
    // there was, or is, none.
    void change(const api::ObjectPtr& before, const api::ObjectPtr& now);

    std::shared_ptr<const DevicePools> pools() const;
    const DeviceSelectors& selectors() const { return selectors_; }
    bool is_taken(const DeviceId& device) const { return taken_.contains(device); }
    // What the claims that share the device consume. Nullopt if a claim has it exclusively.
    std::optional<Capacities> consumed(const DeviceId& device) const;
    // The class that backs an extended resource; null if there is none.
    const devices::DeviceClass* class_of(const std::string& resource) const;
    // Its own, and those that rules put on it.
    std::vector<const devices::DeviceTaint*> taints_of(const Offer& offer) const;

    // The claim's allocation is about to be written: its devices are taken until a change shows
    // them, or forget().
    void assume(const std::string& claim, const devices::AllocationResult& allocation);
    void forget(const std::string& claim);
    bool is_assumed(const std::string& claim) const { return assumed_.contains(claim); }

  private:
    struct Usage {
        int results = 0;
        int shares = 0;  // of the results
        Capacities consumed;
    };
    void index_classes();
    void count(const devices::AllocationResult& allocation, int sign);

    DevicePools::Slices slices_;
    std::map<std::string, api::Ptr<devices::DeviceTaintRule>> rules_;
    std::map<std::string, api::Ptr<devices::DeviceClass>> classes_;
    std::map<std::string, const devices::DeviceClass*> class_by_resource_;
    std::map<DeviceId, Usage> taken_;
    std::map<std::string, devices::AllocationResult> assumed_;
    mutable std::shared_ptr<const DevicePools> pools_;  // null: to be made
    mutable DeviceSelectors selectors_;
};

}  // namespace scheduler
