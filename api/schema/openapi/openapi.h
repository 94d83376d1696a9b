#pragma once
// What the OpenAPI documents say, made from the descriptors, the resource table and the schemas of
// CRDs. api/schema/openapi/documents.h joins and keeps it. Pure; any thread that may use the custom
// resources.

#include <boost/json/object.hpp>
#include <string>
#include <string_view>
#include <vector>

#include "api/scheme.h"
#include "api/schema/openapi/schema.h"

namespace api {

using ResourceList = std::vector<const ResourceInfo*>;

// The v3 document that describes /version.
inline constexpr std::string_view kOpenApiVersionPath = "version";

// The v3 document that describes the resource: "api/v1", "apis/apps/v1".
std::string openapi_v3_path(const ResourceInfo& resource);
// All v3 documents, except those that only CRDs have.
std::vector<std::string> openapi_v3_paths();
// {"paths":{"api/v1":{"serverRelativeURL":"/openapi/v3/api/v1?hash=…"},…}}
std::string openapi_v3_index(const ResourceList& custom = {});

namespace openapi {

// Some of the paths and schemas of a document.
struct Part {
    boost::json::object paths;
    boost::json::object schemas;
    Messages messages;  // those that it refers to, and leaves to describe_messages()
};

// Their operations, and the schemas of those that are custom resources.
Part describe_resources(const ResourceList& resources, Dialect dialect);
// The schemas of these messages, and of all that they refer to.
Part describe_messages(const Messages& messages, Dialect dialect);
// GET /version.
Part describe_version(Dialect dialect);

}  // namespace openapi
}  // namespace api
