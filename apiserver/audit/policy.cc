#include "apiserver/audit/policy.h"

#include <algorithm>

#include "api/codec/yaml.h"
#include "api/names.h"
#include "api/kinds/place.h"

namespace apiserver::audit {
namespace {

using kinds::Place;
using Words = google::protobuf::RepeatedPtrField<std::string>;

void check_stages(const Words& stages, const Place& at) {
    for (int i = 0; i < stages.size(); ++i)
        at[i].is_one_of(stages[i],
                        {"RequestReceived", "ResponseStarted", "ResponseComplete", "Panic"});
}

bool is_of_resources(const Rule& rule) {
    return !rule.resources().empty() || !rule.namespaces().empty();
}

void check(const Rule& rule, const Place& at) {
    (at / "level").needs_one_of(rule.level(), {"None", "Metadata", "Request", "RequestResponse"});
    check_stages(rule.omitstages(), at / "omitStages");
    const Place urls = at / "nonResourceURLs";
    for (const auto& url : rule.nonresourceurls()) {
        if (is_of_resources(rule))
            urls.invalid(url, "rules cannot apply to both regular resources and non-resource URLs");
        if ((url != "*" && !url.starts_with('/')) || url.find('*') < url.size() - 1)
            urls.invalid(url, "must begin with '/', and may have '*' only at its end");
    }
    for (int i = 0; i < rule.resources_size(); ++i) {
        const auto& some = rule.resources(i);
        const Place place = (at / "resources")[i];
        if (!some.group().empty() && some.group() != "*")
            (place / "group").obeys(some.group(), api::bad_dns1123_subdomain);
        if (some.resources().empty() && !some.resourcenames().empty())
            (place / "resources").required("using resourceNames requires at least one resource");
    }
}

// An empty list is no condition.
template <class List, class Fits>
bool lets_any(const List& list, const Fits& fits) {
    return list.empty() || std::any_of(list.begin(), list.end(), fits);
}
bool lets(const Words& list, const std::string& word) {
    return lets_any(list, [&](const std::string& one) { return one == word; });
}

bool covers(const file::GroupResources& some, const RequestInfo& request) {
    const std::string part = request.subresource.empty() ? "" : "/" + request.subresource;
    return (some.group() == "*" || some.group() == request.api_group) &&
           lets(some.resourcenames(), request.name) &&
           lets_any(some.resources(), [&](const std::string& one) {
               return one == "*" || one == request.resource + part || one == "*" + part ||
                      one == request.resource + "/*";
           });
}

bool covers(std::string_view url, const RequestInfo& request) {
    return url.ends_with('*') ? request.path.starts_with(url.substr(0, url.size() - 1))
                              : request.path == url;
}

bool applies(const Rule& rule, const User& user, const RequestInfo& request) {
    if (request.is_resource ? !rule.nonresourceurls().empty() : is_of_resources(rule)) return false;
    const auto is_asked = [&](const auto& what) { return covers(what, request); };
    return lets(rule.users(), user.name) && lets(rule.verbs(), request.verb_name) &&
           lets_any(rule.usergroups(), [&](const auto& group) { return user.in_group(group); }) &&
           lets(rule.namespaces(), request.namespace_) && lets_any(rule.resources(), is_asked) &&
           lets_any(rule.nonresourceurls(), is_asked);
}

}  // namespace

base::Result<Policy> Policy::read(std::string_view text) {
    Policy out;
    auto& file = out.file_;
    TRY_VOID(api::read_settings(text, {"audit.k8s.io/v1", "Policy"}, &file));
    kinds::FieldErrors errors;
    const Place at("", &errors);
    check_stages(file.omitstages(), at / "omitStages");
    if (file.rules().empty()) (at / "rules").required();
    for (int i = 0; i < file.rules_size(); ++i) {
        Rule& rule = *file.mutable_rules(i);
        check(rule, (at / "rules")[i]);
        rule.mutable_omitstages()->MergeFrom(file.omitstages());
        if (!rule.has_omitmanagedfields()) rule.set_omitmanagedfields(file.omitmanagedfields());
    }
    if (!errors.empty()) return base::invalid_argument(errors.front().to_string());
    return out;
}

const Rule* Policy::rule_for(const User& user, const RequestInfo& request) const {
    for (const Rule& rule : file_.rules())
        if (applies(rule, user, request)) return rule.level() == "None" ? nullptr : &rule;
    return nullptr;
}

}  // namespace apiserver::audit
