#pragma once
// nodes/proxy, pods/proxy and services/proxy: HTTP to a node's kubelet, to a pod, or to one of the
// pods behind a service. API loop.

#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "apiserver/http/context.h"

namespace apiserver {

class Worker;

base::Task<void> handle_proxy(Worker& server, std::shared_ptr<RequestContext> context);

// "name", "name:port" or "https:name:port", as such a path has it. The port may be a name.
struct ProxyName {
    std::string scheme;
    std::string name;
    std::string port;
};
std::optional<ProxyName> parse_proxy_name(std::string_view text);

// A request target behind its first `parts` parts, as it came, with the query: "/metrics?x=1"; ""
// when it ends there.
std::string_view behind_parts(std::string_view target, int parts);

}  // namespace apiserver
