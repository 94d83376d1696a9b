#pragma once
// The URLs that exist for a resource. parse_request() reads some request from any path, and that
// request is what gets authorized. A handler may only run if the path is the canonical URL of that
// request: otherwise it could act on another scope or name than the authorizer saw. Pure.

#include <string_view>

#include "api/scheme.h"
#include "apiserver/request/request_info.h"

namespace apiserver {

// NotFound if `resource` has no such URL, MethodNotAllowed if the URL does not take the method,
// BadRequest for a name that cannot be part of a storage key.
base::Status check_route(const api::ResourceInfo& resource, const RequestInfo& info,
                         std::string_view method);

}  // namespace apiserver
