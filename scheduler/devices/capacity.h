#pragma once
// Consumable capacity: what a request takes from a device that several claims may share. Pure.

#include <map>
#include <optional>
#include <string>

#include "api/quantity.h"
#include "scheduler/devices/selectors.h"

namespace scheduler {

using Capacities = std::map<std::string, api::Quantity>;

// The amount of each of the device's capacities, after defaulting and rounding by its request
// policy. Nullopt if even the unused device cannot satisfy `requests`.
std::optional<Capacities> consumption_of(const devices::Device& device, const Capacities& requests);

// Whether none of `amounts` exceeds the device's capacity of that name.
bool is_within_capacity(const devices::Device& device, const Capacities& amounts);

}  // namespace scheduler
