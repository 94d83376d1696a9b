#pragma once
// Kinds of the group networking whose rules fill a file of their own.

#include "api/kinds/built_in.h"

namespace kinds {

BuiltIn ingress_rules();
BuiltIn network_policy_rules();

}  // namespace kinds
