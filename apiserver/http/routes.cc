#include "apiserver/http/routes.h"

#include <fmt/format.h>

#include <algorithm>
#include <boost/algorithm/string/trim.hpp>

#include "api/kinds/kind_rules.h"
#include "api/names.h"
#include "api/status.h"

namespace apiserver {

namespace {

// What follows the version in the canonical URL. `name` is "" for a collection.
std::string resource_path(const api::ResourceInfo& resource, const RequestInfo& info,
                          const std::string& name) {
    std::string out;
    if (resource.namespaced && !info.namespace_.empty()) out += "/namespaces/" + info.namespace_;
    out += "/" + info.resource;
    if (name.empty()) return out;
    out += "/" + name;
    if (!info.subresource.empty()) out += "/" + info.subresource;
    if (info.subresource == "proxy") out += info.rest;
    return out;
}

base::Status check_segment(std::string_view what, const std::string& value) {
    const std::string why = value.empty() ? "" : api::bad_path_segment(value);
    if (why.empty()) return {};
    return api::bad_request(fmt::format("{} parameter invalid: \"{}\": {}", what, value, why));
}

bool takes(const api::ResourceInfo& resource, const RequestInfo& info, bool has_name) {
    const Verb verb = info.verb;
    if (verb == Verb::kList || verb == Verb::kWatch) return resource.has_verb(info.verb_name);
    // Across namespaces, objects can only be read.
    if (resource.namespaced && info.namespace_.empty()) return false;
    return resource.has_verb(info.verb_name) &&
           has_name != (verb == Verb::kCreate || verb == Verb::kDeleteCollection);
}

}  // namespace

base::Status check_route(const api::ResourceInfo& resource, const RequestInfo& info,
                         std::string_view method) {
    const std::string path = boost::trim_copy_if(info.path, [](char c) { return c == '/'; });
    const std::string version = version_path(info);
    const bool is_watch_path = has_watch_prefix(info);
    // A list or watch gets its name from the field selector.
    const bool is_query = !is_watch_path && (info.verb == Verb::kList || info.verb == Verb::kWatch);
    const std::string name = is_query ? "" : info.name;
    if (info.path.starts_with("//") ||
        path != version + (is_watch_path ? "/watch" : "") + resource_path(resource, info, name))
        return api::no_such_path();
    // The namespace that was authorized is either the object's own, or the Namespace itself.
    const kinds::Facts& facts = kinds::rules_of(resource).facts();
    if (!resource.namespaced && !info.namespace_.empty() && !facts.is_own_namespace)
        return api::no_such_path();
    const bool is_custom = facts.unstructured;
    if (resource.namespaced && info.namespace_.empty() &&
        (!name.empty() || !resource.has_verb("list") || (is_custom && !is_query && !is_watch_path)))
        return api::no_such_path();
    if (is_watch_path && (!info.subresource.empty() || !resource.has_verb("watch")))
        return api::no_such_path();
    if (!name.empty() && !resource.has_verb("get")) return api::no_such_path();

    const auto not_allowed = [&] {
        return api::method_not_supported(resource.qualified(), info.verb_name);
    };
    if (is_watch_path && method != "GET") return not_allowed();
    if (method == "HEAD" && !is_custom && info.subresource != "proxy") return not_allowed();
    if (info.subresource.empty() && !takes(resource, info, !name.empty())) return not_allowed();
    TRY_VOID(check_segment("Namespace", info.namespace_));
    TRY_VOID(check_segment("Name", name));
    if (info.subresource.empty()) return {};
    const auto* sub = resource.subresource(info.subresource);
    if (sub == nullptr)
        return is_custom ? api::not_found(resource.qualified(), name) : api::no_such_path();
    const bool is_proxied = sub->name == "proxy" && method == "OPTIONS";
    if (!is_proxied && std::ranges::count(sub->verbs, info.verb_name) == 0) return not_allowed();
    return {};
}

}  // namespace apiserver
