#include "apiserver/request/request_info.h"

#include <algorithm>
#include <boost/container/small_vector.hpp>

#include "api/names.h"
#include "api/selector.h"
#include "base/ascii.h"

namespace apiserver {
namespace {

// Empty segments are kept, and an escaped slash separates like any other: an aggregated API server
// must read the same request from the path as the authorizer did.
auto split_path(std::string_view path) {
    path = base::trim(path, "/");
    boost::container::small_vector<std::string_view, 8> out;
    for (std::size_t at = 0; at <= path.size(); at += out.back().size() + 1)
        out.push_back(path.substr(at, path.find('/', at) - at));
    return out;
}

std::string resource_verb(std::string_view method, const RequestInfo& info) {
    if (method == "POST") return "create";
    if (method == "PUT") return "update";
    if (method == "PATCH") return "patch";
    if (method == "DELETE") return info.name.empty() ? "deletecollection" : "delete";
    // Any other method has no verb, so that only a wildcard rule allows it.
    if (method != "GET" && method != "HEAD") return "";
    if (!info.name.empty()) return "get";
    return info.flag("watch") ? "watch" : "list";
}

// The one object that a list or watch selects, which resourceNames may allow; "" if there is none.
std::string selected_name(const RequestInfo& info) {
    const auto fields = api::FieldSelector::parse(info.param("fieldSelector"));
    const std::string* name = fields ? fields->required("metadata.name") : nullptr;
    return name != nullptr && api::bad_path_segment(*name).empty() ? *name : "";
}

}  // namespace

std::string_view RequestInfo::param(std::string_view key) const {
    return net::query_value(query, key).value_or(std::string_view());
}

bool RequestInfo::flag(std::string_view key) const {
    const auto value = net::query_value(query, key);
    return value && *value != "0" && !net::equals_ignoring_case(*value, "false");
}

bool is_connect(std::string_view subresource) {
    constexpr std::string_view kStreams[] = {"attach", "exec", "log", "portforward", "proxy"};
    return std::ranges::count(kStreams, subresource) > 0;
}

bool is_long_running(const RequestInfo& info) {
    return info.is_resource &&
           (info.verb == Verb::kWatch || info.verb == Verb::kProxy || is_connect(info.subresource));
}

bool is_health_check(const RequestInfo& info) {
    const std::string_view root = std::string_view(info.path).substr(0, info.path.find('/', 1));
    return root == "/healthz" || root == "/livez" || root == "/readyz";
}

base::Result<RequestInfo> parse_request(std::string_view method, std::string_view target) {
    RequestInfo info;
    const auto question = target.find('?');
    TRY(info.path, net::percent_decode(target.substr(0, question)));
    if (question != std::string_view::npos)
        info.query = net::parse_query(target.substr(question + 1));
    info.verb_name = base::to_lower(method);
    info.verb = verb_named(info.verb_name);
    const auto parts = split_path(info.path);

    std::size_t at = 0;
    if (parts.size() >= 3 && parts[0] == "api") {
        info.api_version = parts[1];
        at = 2;
    } else if (parts.size() >= 4 && parts[0] == "apis") {
        info.api_group = parts[1];
        info.api_version = parts[2];
        at = 3;
    } else {
        return info;
    }
    info.is_resource = true;

    // The deprecated forms /api/v1/watch/… and /api/v1/proxy/… have the verb in the path.
    std::string path_verb;
    if ((parts[at] == "watch" || parts[at] == "proxy") && parts.size() > at + 1)
        path_verb = parts[at++];
    // /namespaces/x/pods is about pods, /namespaces/x, …/status and …/finalize are about the
    // namespace.
    if (parts[at] == "namespaces" && parts.size() > at + 2 && parts[at + 2] != "status" &&
        parts[at + 2] != "finalize") {
        info.namespace_ = parts[at + 1];
        at += 2;
    } else if (parts[at] == "namespaces" && parts.size() > at + 1) {
        info.namespace_ = parts[at + 1];
    }
    info.resource = parts[at++];
    if (at < parts.size()) info.name = parts[at++];
    if (at < parts.size() && path_verb != "proxy") info.subresource = parts[at++];
    for (; at < parts.size(); ++at)
        info.rest.append("/").append(parts[at]);
    info.verb_name = path_verb.empty() ? resource_verb(method, info) : path_verb;
    info.verb = verb_named(info.verb_name);
    if (path_verb.empty() && (info.verb == Verb::kList || info.verb == Verb::kWatch))
        info.name = selected_name(info);
    return info;
}

std::string version_path(const RequestInfo& info) {
    return info.api_group.empty() ? "api/" + info.api_version
                                  : "apis/" + info.api_group + "/" + info.api_version;
}

bool has_watch_prefix(const RequestInfo& info) {
    return info.verb == Verb::kWatch && info.path.starts_with("/" + version_path(info) + "/watch/");
}

}  // namespace apiserver
