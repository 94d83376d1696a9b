#include "apiserver/flow/matching.h"

#include <algorithm>

namespace apiserver::flow {
namespace {

bool allows(const google::protobuf::RepeatedPtrField<std::string>& list, std::string_view value) {
    return std::ranges::any_of(list, [&](const auto& one) { return one == "*" || one == value; });
}

bool is_service_account(const v1::ServiceAccountSubject& wanted, std::string_view name) {
    for (const std::string_view part :
         {std::string_view("system:serviceaccount:"), std::string_view(wanted.namespace_()),
          std::string_view(":")}) {
        if (!name.starts_with(part)) return false;
        name.remove_prefix(part.size());
    }
    return wanted.name() == "*" || wanted.name() == name;
}

bool is_subject(const v1::Subject& subject, const User& user) {
    if (subject.has_user())
        return subject.user().name() == "*" || subject.user().name() == user.name;
    if (subject.has_group())
        return subject.group().name() == "*" || user.in_group(subject.group().name());
    return subject.has_serviceaccount() && is_service_account(subject.serviceaccount(), user.name);
}

bool covers(const v1::ResourcePolicyRule& rule, const RequestInfo& request) {
    const bool in_scope = request.namespace_.empty()
                              ? rule.clusterscope()
                              : allows(rule.namespaces(), request.namespace_);
    return in_scope && allows(rule.verbs(), request.verb_name) &&
           allows(rule.apigroups(), request.api_group) &&
           allows(rule.resources(), request.subresource.empty()
                                        ? request.resource
                                        : request.resource + "/" + request.subresource);
}

// A URL covers everything below it, with or without a trailing "/*".
bool covers_path(std::string_view url, std::string_view path) {
    if (url == "*" || url == path) return true;
    if (url.ends_with('*')) url.remove_suffix(1);
    if (url.ends_with('/')) url.remove_suffix(1);
    return path.starts_with(url) && path.substr(url.size()).starts_with('/');
}

bool covers(const v1::NonResourcePolicyRule& rule, const RequestInfo& request) {
    return allows(rule.verbs(), request.verb_name) &&
           std::ranges::any_of(rule.nonresourceurls(),
                               [&](const auto& url) { return covers_path(url, request.path); });
}

}  // namespace

bool matches(const v1::FlowSchema& schema, const User& user, const RequestInfo& request) {
    const auto is_user = [&](const v1::Subject& subject) { return is_subject(subject, user); };
    const auto is_covered = [&](const auto& rule) { return covers(rule, request); };
    return std::ranges::any_of(schema.spec().rules(), [&](const auto& rule) {
        return std::ranges::any_of(rule.subjects(), is_user) &&
               (request.is_resource ? std::ranges::any_of(rule.resourcerules(), is_covered)
                                    : std::ranges::any_of(rule.nonresourcerules(), is_covered));
    });
}

}  // namespace apiserver::flow
