#pragma once
// What kinds of several groups say of drivers. Pure.

#include <string_view>

#include "api/v1.h"
#include "api/kinds/built_in.h"
#include "api/kinds/place.h"

namespace k8s::io::api::core::v1 {
class PersistentVolumeSpec;
}

namespace kinds {

// The name of a driver, of storage or of devices.
void check_driver_name(std::string_view name, const Place& at);
// The same rule, in the words that upstream has for it in newer fields.
void check_caseless_name(std::string_view name, const Place& at);

// A volume that only its attachment knows.
void check_inline_volume(const api::core::PersistentVolumeSpec& spec, const Place& at);

BuiltIn storage_class_rules();
BuiltIn volume_attributes_class_rules();

}  // namespace kinds
