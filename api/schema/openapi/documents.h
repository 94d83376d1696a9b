#pragma once
// OpenApiDocuments: the OpenAPI documents of all resources. A document is built when it is first
// requested, and kept. It is joined from parts: the built-in resources, each CRD and each
// aggregated API. After a change, only the parts that differ are built again, and the others are
// copied from the previous text. Pure; one thread at a time.

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "api/schema/custom_resource.h"
#include "api/schema/openapi/foreign.h"

namespace api {

// What the documents describe besides the built-in resources.
struct OpenApiSources {
    // A CRD counts as unchanged while its name and resourceVersion are the same.
    std::vector<Ptr<apiextensions::CustomResourceDefinition>> crds;
    // Only v2 has these. Of definitions with the same name, ours counts, or else the first.
    std::vector<std::shared_ptr<const ForeignApi>> aggregated;
};

enum class OpenApiFormat {
    kV2Json,      // the whole API as Swagger 2.0
    kV2Protobuf,  // the same as gnostic's openapi.v2.Document
    kV3Json,      // one of openapi_v3_paths()
};

struct OpenApiDocument {
    std::shared_ptr<const std::string> text;  // never null
    std::uint32_t crc32c = 0;                 // of the text
};

class OpenApiDocuments {
  public:
    OpenApiDocuments();
    ~OpenApiDocuments();
    OpenApiDocuments(const OpenApiDocuments&) = delete;
    OpenApiDocuments& operator=(const OpenApiDocuments&) = delete;

    // `path` is such as "apis/apps/v1" for v3, and empty for v2. Nullopt if there is no such
    // document. The text is the same object for as long as its sources are unchanged.
    std::optional<OpenApiDocument> get(OpenApiFormat format, const std::string& path,
                                       const OpenApiSources& sources);

    // How many parts have been built so far.
    std::size_t parts_built() const { return parts_built_; }

  private:
    class Builder;

    std::map<std::pair<OpenApiFormat, std::string>, std::unique_ptr<Builder>> builders_;
    std::size_t parts_built_ = 0;
};

}  // namespace api
