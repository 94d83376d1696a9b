#pragma once
// Taints of devices: the scheduler keeps new claims off them, a controller evicts who has them.
// Pure.

#include <string_view>

#include "api/proto/resource_v1.pb.h"

namespace api {

namespace devices = ::k8s::io::api::resource::v1;

// A rule without a selector is for no device, one with an empty selector for all.
inline bool is_for(const devices::DeviceTaintRule& rule, std::string_view driver,
                   std::string_view pool, std::string_view device) {
    const auto& selector = rule.spec().deviceselector();
    return rule.spec().has_deviceselector() &&
           (!selector.has_driver() || selector.driver() == driver) &&
           (!selector.has_pool() || selector.pool() == pool) &&
           (!selector.has_device() || selector.device() == device);
}

inline bool tolerates(const devices::DeviceToleration& toleration,
                      const devices::DeviceTaint& taint) {
    const bool exists = toleration.operator_() == "Exists";
    return (toleration.effect().empty() || toleration.effect() == taint.effect()) &&
           (toleration.key().empty() ? exists : toleration.key() == taint.key()) &&
           (exists || toleration.value() == taint.value());
}

}  // namespace api
