#pragma once
// SharedOpenApi: the OpenAPI documents of an API server, for all of its workers. One thread owns
// and builds them, so no loop waits for a build, and concurrent requests cause only one. The thread
// starts with the first request. Called on any API loop.

#include <memory>
#include <optional>
#include <string>

#include "api/schema/openapi/documents.h"
#include "base/coro.h"
#include "base/guarded.h"
#include "base/loop.h"

namespace apiserver {

class SharedOpenApi {
  public:
    // As api::OpenApiDocuments::get(). Internal if a stored CRD cannot be described.
    base::Task<std::optional<api::OpenApiDocument>> get(api::OpenApiFormat format, std::string path,
                                                        api::OpenApiSources sources);

  private:
    api::OpenApiDocuments documents_;                          // used only on the thread
    base::Guarded<std::unique_ptr<base::WorkerPool>> thread_;  // last, so that its work ends first
};

}  // namespace apiserver
