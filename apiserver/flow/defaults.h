#pragma once
// Upstream's default FlowSchemas and PriorityLevelConfigurations, and their upkeep in the cluster.

#include <vector>

#include "api/object.h"
#include "apiserver/flow/matching.h"
#include "base/coro.h"

namespace apiserver {
class Registry;
}

namespace apiserver::flow {

// Any thread.
const std::vector<api::Ptr<v1::FlowSchema>>& default_schemas();
const std::vector<api::Ptr<v1::PriorityLevelConfiguration>>& default_levels();
// Whether an object with this name is in force even while it is missing.
bool is_mandatory(std::string_view name);

// Creates the missing defaults, and resets those that were changed unless their annotation
// apf.kubernetes.io/autoupdate-spec is "false". Deletes other objects in which it is "true".
base::Task<void> ensure_defaults(Registry& registry);
// Sets the condition Dangling of each FlowSchema.
base::Task<void> update_conditions(Registry& registry);

}  // namespace apiserver::flow
