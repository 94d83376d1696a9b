#pragma once
// The rules of admission policies and their bindings. Pure.

#include "api/kinds/built_in.h"

namespace kinds {

Rows admission_policies();

}  // namespace kinds
