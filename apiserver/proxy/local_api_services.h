#pragma once
// The APIServices of built-in groups and CRDs. They exist for clients only: routing and discovery
// do not read them. API loop.

#include <string_view>

#include "base/coro.h"

namespace apiserver {

class Registry;

// The groupPriorityMinimum of a built-in group, or else of CRDs.
int group_priority(std::string_view group);

// Creates the missing ones, and deletes those of CRD versions that are no longer served. Several
// API servers may do so at once.
base::Task<void> sync_local_api_services(Registry* registry);

}  // namespace apiserver
