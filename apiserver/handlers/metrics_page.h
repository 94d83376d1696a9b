#pragma once
// The API server's /metrics. API loop.

#include <string>

#include "api/client/diagnostics/pages.h"
#include "apiserver/registry/registry.h"
#include "base/coro.h"

namespace apiserver {

class Worker;

// The process's metrics, and those that describe the objects in the caches. The text is formatted
// on `pool`, so the loop only counts.
base::Awaitable<api::DiagnosticPage> render_metrics(Worker& server, base::WorkerPool& pool,
                                                    std::string accept);

// Keeps apiserver_storage_size_bytes current until `tasks` stops, so that a scrape never waits for
// the datastore.
base::Awaitable<void> report_storage_size(Registry& registry, const base::TaskGroup& tasks);

}  // namespace apiserver
