#pragma once
// RequestInfo: what a request's method, path and query ask for, in Kubernetes' words. Pure. It is
// what authorization, audit and the handlers look at. Source: the API's URL conventions (/api/v1/…,
// /apis/<group>/<version>/…).

#include <string>
#include <string_view>
#include <vector>

#include "apiserver/request/verb.h"
#include "net/http.h"

namespace apiserver {

struct RequestInfo {
    // /api/… and /apis/… paths that name a resource; everything else is a non-resource path.
    bool is_resource = false;
    // Lower-case: get, list, watch, create, update, patch, delete, deletecollection; for other
    // paths the HTTP method in lower case.
    std::string verb_name;
    Verb verb = Verb::kOther;
    std::string path;
    net::QueryParams query;

    std::string api_group;  // "" for the legacy core group
    std::string api_version;
    std::string namespace_;  // "" when the path has none
    std::string resource;
    std::string subresource;
    std::string name;
    // What follows a subresource (proxy paths).
    std::string rest;

    // The first value of a query parameter; "" when absent.
    std::string_view param(std::string_view key) const;
    // "false" and "0" are false, all else that is given is true.
    bool flag(std::string_view key) const;
};

// Whether the subresource is a connection to a node, a pod or a Service.
bool is_connect(std::string_view subresource);
// Watches, exec, attach, logs, port forwarding and proxies. They have no timeout.
bool is_long_running(const RequestInfo& info);
// /healthz, /livez, /readyz and the paths below them.
bool is_health_check(const RequestInfo& info);

// `target` is the raw request target. InvalidArgument for a path with a broken escape.
base::Result<RequestInfo> parse_request(std::string_view method, std::string_view target);

// Such as "apis/apps/v1".
std::string version_path(const RequestInfo& info);
// True for the deprecated form /api/v1/watch/….
bool has_watch_prefix(const RequestInfo& info);

}  // namespace apiserver
