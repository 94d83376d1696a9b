#pragma once
// Custom objects are stored as JSON, so most answers need not decode them. Pure.

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "api/scheme.h"

namespace api {

// The response for what is `stored`, which is valid JSON that needs no pruning or defaults: the
// same with its resourceVersion, and the apiVersion of `resource`. Nullopt where it has to be
// decoded, because it is in another writer's form.
std::optional<std::string> answer_as_stored(const ResourceInfo& resource, std::string_view stored,
                                            std::int64_t revision);

}  // namespace api
