#pragma once
// The debug endpoints of flow control. Each covers all API workers of the process, and returns
// false if the path is not its own. The caller has authorized the request.

#include <memory>

#include "base/coro.h"

namespace apiserver {
class Worker;
struct RequestContext;
}  // namespace apiserver

namespace apiserver::flow {

// /debug/load, which `coxctl top` shows.
base::Awaitable<bool> serve_load(Worker& server, std::shared_ptr<RequestContext> context);
// /debug/api_priority_and_fairness/dump_priority_levels, dump_queues and dump_requests, with
// upstream's columns.
base::Awaitable<bool> serve_dump(Worker& server, std::shared_ptr<RequestContext> context);

}  // namespace apiserver::flow
