#include "apiserver/discovery/shared_openapi.h"

#include <fmt/format.h>

#include <exception>
#include <utility>

namespace apiserver {

base::Task<std::optional<api::OpenApiDocument>> SharedOpenApi::get(api::OpenApiFormat format,
                                                                   std::string path,
                                                                   api::OpenApiSources sources) {
    using Found = base::Result<std::optional<api::OpenApiDocument>>;
    auto find = [this, format, path = std::move(path), sources = std::move(sources)]() -> Found {
        try {
            return documents_.get(format, path, sources);
        } catch (const std::exception& e) {
            return base::internal_error(
                fmt::format("cannot build the OpenAPI document: {}", e.what()));
        }
    };
    auto start = [this, find = std::move(find)](base::UniqueFunction<void(Found)> resume) mutable {
        const auto thread = thread_.lock();
        if (*thread == nullptr) *thread = std::make_unique<base::WorkerPool>("api-openapi", 1);
        (*thread)->submit(
            [find = std::move(find), resume = std::move(resume)]() mutable { resume(find()); });
    };
    co_return co_await base::suspend<Found>(std::move(start));
}

}  // namespace apiserver
