#pragma once
// The rules of kinds that CustomResourceDefinitions describe. For the loop of the resource's table.

#include "api/kinds/kind_rules.h"

namespace kinds {

// One for all of them: what differs stands in the resource's definition.
const KindRules& custom_rules();

}  // namespace kinds
