#pragma once
// What claims ask for, read once for all nodes. Pure.

#include <string>
#include <vector>

#include "scheduler/devices/inventory.h"
#include "scheduler/objects.h"

namespace scheduler {

// One way to satisfy a request.
struct Wish {
    std::string name;     // as results have it: "request", or "request/alternative"
    std::string request;  // whose way it is
    api::Ptr<devices::DeviceClass> kind;
    std::vector<std::string> selectors;  // the class's, then its own
    bool wants_all = false;
    std::int64_t count = 1;
    bool as_admin = false;  // beside others that have the device
    std::vector<devices::DeviceToleration> tolerations;
    Capacities capacity;  // of each device
};

struct WantedClaim {
    api::Ptr<devices::ResourceClaim> claim;
    std::vector<std::vector<Wish>> requests;  // the ways to satisfy each, the best first
};

// InvalidArgument says what of the claim cannot be had anywhere.
base::Result<WantedClaim> read_claim(api::Ptr<devices::ResourceClaim> claim,
                                     const Objects& objects);

// Whether a constraint or a configuration for `requests` is about what is chosen for the wish.
bool concerns(const google::protobuf::RepeatedPtrField<std::string>& requests, const Wish& wish);

}  // namespace scheduler
