#pragma once
// Connections to what pods, services and nodes have (exec, attach, portforward, proxy), as
// admission sees them: those who ask for the operation CONNECT may refuse them. API loop.

#include <boost/json/object.hpp>
#include <memory>
#include <string_view>

#include "apiserver/http/context.h"

namespace apiserver {

class Worker;

// The options of the connection (PodExecOptions, …) from its query. The first value of a repeated
// scalar parameter counts. `path` is the decoded path behind a proxy. BadRequest for invalid ports.
base::Result<std::shared_ptr<api::Message>> connection_options(const api::ResourceInfo& resource,
                                                               const RequestInfo& info,
                                                               std::string_view path = "");
// Runs admission and returns the admitted options as JSON. The request to the backend must be built
// from them and not from the query, so that it is the request that policies saw.
base::Task<boost::json::object> admit_connection(Worker& server,
                                                 std::shared_ptr<RequestContext> context,
                                                 std::string path = "");

}  // namespace apiserver
