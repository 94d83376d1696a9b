#pragma once
// Kinds of the group apps whose rules fill a file of their own.

#include "api/kinds/built_in.h"

namespace kinds {

BuiltIn daemon_set_rules();
BuiltIn stateful_set_rules();

}  // namespace kinds
