#pragma once
// What the OpenAPI schema of a built-in type says beyond its protobuf message. Pure; any thread.

#include <boost/json/fwd.hpp>
#include <string_view>

#include "api/schema/openapi/schema.h"

namespace api::openapi {

// Adds defaults, enums, unions and the descriptions of api/schema/openapi/descriptions/. `name` is
// such as "io.k8s.api.core.v1.Pod". The first call indexes those texts; none is read before.
void annotate(std::string_view name, Dialect dialect, boost::json::value* schema);

}  // namespace api::openapi
