#pragma once
// Fields whose feature gate is off in the emulated release. Upstream drops them from a write
// silently, and Coxswain with a warning. Any thread.

#include "api/kinds/kind_rules.h"

namespace kinds {

// Removes them from `object`, and says which. The fields of a feature that `old` (null: the object
// is new) already uses stay.
Warnings drop_gated(api::Message* object, const api::Message* old);

// `field` is a full protobuf name.
bool is_gated_off(std::string_view field);

}  // namespace kinds
