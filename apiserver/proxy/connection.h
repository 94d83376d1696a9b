#pragma once
// Connections to what pods, services and nodes have (exec, attach, portforward, proxy), as
// admission sees them: those who ask for the operation CONNECT may refuse them. API loop.

#include <memory>
#include <string_view>

#include "apiserver/http/context.h"

namespace apiserver {

class ApiServer;

// `path`: behind that of a proxy.
base::Task<void> admit_connection(ApiServer& server, std::shared_ptr<RequestContext> context,
                                  std::string_view path = "");

}  // namespace apiserver
