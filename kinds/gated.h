#pragma once
// Fields whose feature gate is off in Kubernetes by default. A write loses them there without a
// word, and nothing here acts on them. Pure; any thread.

#include "kinds/kind_rules.h"

namespace kinds {

// Takes them out of `object`, and says which. Those that `old` (null: it is new) has stay.
Warnings drop_gated(api::Message* object, const api::Message* old);

}  // namespace kinds
