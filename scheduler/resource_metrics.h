#pragma once
// The scheduler's /metrics/resources: the requests and limits of every pod that has not finished.

#include <memory>
#include <string>

#include "api/client/client.h"

namespace scheduler {

// Lists the pods page by page, because the scheduler's cache keeps no limits, and is empty unless
// it leads. Fails if the list does. On the client's loop.
base::Task<std::string> render_resource_metrics(std::shared_ptr<api::Client> client);

}  // namespace scheduler
