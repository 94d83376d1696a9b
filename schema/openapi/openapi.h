#pragma once
// The OpenAPI documents of all resources, made from the descriptors, the resource table and the
// schemas of custom resources. They are built at each call (tens of milliseconds): who serves them
// keeps them. Pure; any thread that may use the custom ones.

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "api/scheme.h"
#include "schema/openapi/foreign.h"

namespace api {

using ResourceList = std::vector<const ResourceInfo*>;

// "api/v1", "apis/apps/v1", …: the group versions that have a v3 document.
std::vector<std::string> openapi_v3_paths(const ResourceList& custom = {});
// The document of one of them; nullopt for any other.
std::optional<std::string> openapi_v3(std::string_view path, const ResourceList& custom = {});
// {"paths":{"api/v1":{"serverRelativeURL":"/openapi/v3/api/v1?hash=…"},…}}
std::string openapi_v3_index(const ResourceList& custom = {});

// The whole API as Swagger 2.0 in JSON. Of definitions with the same name ours counts, or else the
// first.
using ForeignApis = std::vector<const ForeignApi*>;
std::string openapi_v2_json(const ResourceList& custom = {}, const ForeignApis& others = {});
// The same as gnostic's openapi.v2.Document in Protobuf. Clients ask for it as
// application/com.github.proto-openapi.spec.v2@v1.0+protobuf and read it as
// application/com.github.proto-openapi.spec.v2.v1.0+protobuf ('@' is not allowed in a type).
std::string openapi_v2_protobuf(const ResourceList& custom = {}, const ForeignApis& others = {});

}  // namespace api
