#include "apiserver/auth/rbac.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>

#include "api/proto/rbac_v1.pb.h"
#include "api/status.h"
#include "apiserver/auth/gc_fields.h"

namespace apiserver {

namespace rbac = api::rbac;

namespace {

template <class List>
bool has(const List& list, std::string_view item) {
    return std::any_of(list.begin(), list.end(), [&](const auto& x) { return x == item; });
}
template <class List>
bool has_or_star(const List& list, std::string_view item) {
    return has(list, "*") || has(list, item);
}

bool resource_matches(const rbac::PolicyRule& rule, const AccessRequest& r) {
    const std::string combined =
        r.subresource.empty() ? r.resource : r.resource + "/" + r.subresource;
    return std::any_of(rule.resources().begin(), rule.resources().end(),
                       [&](const std::string& have) {
                           // "*/scale" is the subresource of every resource.
                           return have == "*" || have == combined ||
                                  (!r.subresource.empty() && have == "*/" + r.subresource);
                       });
}

bool path_matches(const rbac::PolicyRule& rule, std::string_view path) {
    return std::any_of(
        rule.nonresourceurls().begin(), rule.nonresourceurls().end(), [&](const std::string& have) {
            if (have == "*" || have == path) return true;
            return have.ends_with('*') &&
                   path.starts_with(std::string_view(have).substr(0, have.size() - 1));
        });
}

}  // namespace

bool rule_allows(const rbac::PolicyRule& rule, const AccessRequest& r) {
    if (!has_or_star(rule.verbs(), r.verb)) return false;
    if (!r.is_resource) return path_matches(rule, r.path);
    return has_or_star(rule.apigroups(), r.api_group) && resource_matches(rule, r) &&
           (rule.resourcenames().empty() || has(rule.resourcenames(), r.name));
}

RbacAuthorizer::RbacAuthorizer(CacheSet& caches)
    : cluster_grants_(caches, api::resource_of<rbac::ClusterRoleBinding>()),
      grants_(caches, api::resource_of<rbac::RoleBinding>()),
      cluster_roles_(caches, api::resource_of<rbac::ClusterRole>()),
      roles_(caches, api::resource_of<rbac::Role>()) {}

api::ObjectPtr RbacAuthorizer::find_role(std::string_view kind, std::string_view name,
                                         std::string_view namespace_name) const {
    return kind == "ClusterRole" ? cluster_roles_.find("", name)
                                 : roles_.find(namespace_name, name);
}

// Visits (role object, grant) until `visit` answers true. Who is named twice is visited twice.
template <class Visit>
void RbacAuthorizer::visit_roles(const User& user, std::string_view namespace_name,
                                 Visit visit) const {
    const auto each = [&](const Grant& grant) {
        const auto role = find_role(grant.role_kind, grant.role_name, grant.namespace_name);
        return role && visit(role, grant);
    };
    if (cluster_grants_.visit(user, "", each) || namespace_name.empty()) return;
    grants_.visit(user, namespace_name, each);
}

namespace {

using Rules = google::protobuf::RepeatedPtrField<rbac::PolicyRule>;

const Rules& rules_of(const api::Message& role) {
    if (role.GetDescriptor() == rbac::ClusterRole::descriptor())
        return api::as<rbac::ClusterRole>(role).rules();
    return api::as<rbac::Role>(role).rules();
}

}  // namespace

namespace {

std::string described(const Grant& grant) {
    if (grant.namespace_name.empty())
        return fmt::format("ClusterRoleBinding \"{}\" of ClusterRole \"{}\"", grant.binding,
                           grant.role_name);
    return fmt::format("RoleBinding \"{}/{}\" of {} \"{}\"", grant.namespace_name, grant.binding,
                       grant.role_kind, grant.role_name);
}

}  // namespace

AccessDecision RbacAuthorizer::authorize(const User& user, const AccessRequest& request) const {
    if (user.in_group(kMastersGroup)) return {true, "member of system:masters"};
    AccessDecision decision;
    visit_roles(user, request.namespace_name, [&](const api::ObjectPtr& role, const Grant& grant) {
        const auto& rules = rules_of(*role);
        decision.allowed = std::any_of(rules.begin(), rules.end(), [&](const auto& rule) {
            return rule_allows(rule, request);
        });
        if (decision.allowed) decision.reason = "RBAC: allowed by " + described(grant);
        return decision.allowed;
    });
    return decision;
}

std::vector<api::ObjectPtr> RbacAuthorizer::roles_for(const User& user,
                                                      std::string_view namespace_name) const {
    std::map<std::string, api::ObjectPtr> found;
    visit_roles(user, namespace_name, [&](const api::ObjectPtr& role, const Grant& grant) {
        found.emplace(described(grant), role);
        return false;
    });
    std::vector<api::ObjectPtr> out;
    for (auto& [grant, role] : found)
        out.push_back(std::move(role));
    return out;
}

namespace {

// A rule of a few hundred bytes may name billions of combinations.
constexpr std::size_t kMaxCombinations = 10'000;

// Calls `each` with every single thing that the rule allows, until it answers false.
template <class Each>
bool for_each_request(const rbac::PolicyRule& rule, Each each) {
    AccessRequest request;
    for (const auto& verb : rule.verbs()) {
        request.verb = verb;
        request.is_resource = false;
        for (const auto& path : rule.nonresourceurls()) {
            request.path = path;
            if (!each(request)) return false;
        }
        request.is_resource = true;
        for (const auto& group : rule.apigroups()) {
            request.api_group = group;
            for (const auto& resource : rule.resources()) {
                const auto slash = resource.find('/');
                request.resource = resource.substr(0, slash);
                request.subresource = slash == std::string::npos ? "" : resource.substr(slash + 1);
                request.name.clear();
                if (rule.resourcenames().empty() && !each(request)) return false;
                for (const auto& name : rule.resourcenames()) {
                    request.name = name;
                    if (!each(request)) return false;
                }
            }
        }
    }
    return true;
}

std::string quoted(const std::vector<std::string>& words) {
    return words.empty() ? "[]" : fmt::format("[\"{}\"]", fmt::join(words, "\" \""));
}

// Rights as upstream tells them: those that differ in nothing but the verb are one line.
class Rights {
  public:
    void add(const AccessRequest& r) {
        std::string what = "{";
        if (r.is_resource) {
            what += "APIGroups:[\"" + r.api_group + "\"], Resources:[\"" + r.resource +
                    (r.subresource.empty() ? "" : "/" + r.subresource) + "\"]";
            if (!r.name.empty()) what += ", ResourceNames:[\"" + r.name + "\"]";
        } else {
            what += "NonResourceURLs:[\"" + r.path + "\"]";
        }
        auto& verbs = by_object_[what];
        if (!has(verbs, r.verb)) verbs.push_back(r.verb);
    }
    bool empty() const { return by_object_.empty(); }
    std::string text() const {
        std::string out;
        for (const auto& [what, verbs] : by_object_)
            out += "\n" + what + ", Verbs:" + quoted(verbs) + "}";
        return out;
    }

  private:
    std::map<std::string, std::vector<std::string>> by_object_;
};

// Whether `own` alone allows all that `rule` does. It compares list by list, so its cost is the sum
// of the lengths of `rule`'s lists, and not their product.
bool covers(const rbac::PolicyRule& own, const rbac::PolicyRule& rule) {
    const auto has_verb = [&](const auto& verb) { return has_or_star(own.verbs(), verb); };
    const auto has_path = [&](const auto& path) { return path_matches(own, path); };
    const auto has_group = [&](const auto& group) { return has_or_star(own.apigroups(), group); };
    const auto has_name = [&](const auto& name) { return has(own.resourcenames(), name); };
    const auto has_resource = [&](const std::string& resource) {
        AccessRequest request;
        const auto slash = resource.find('/');
        request.resource = resource.substr(0, slash);
        request.subresource = slash == std::string::npos ? "" : resource.substr(slash + 1);
        return resource_matches(own, request);
    };
    return std::ranges::all_of(rule.verbs(), has_verb) &&
           std::ranges::all_of(rule.nonresourceurls(), has_path) &&
           std::ranges::all_of(rule.apigroups(), has_group) &&
           std::ranges::all_of(rule.resources(), has_resource) &&
           (own.resourcenames().empty() ||
            (!rule.resourcenames().empty() && std::ranges::all_of(rule.resourcenames(), has_name)));
}

// What `rules` allow and `held` roles do not, a line each; "" when there is nothing.
std::string not_held(const std::vector<api::ObjectPtr>& held, const Rules& rules) {
    // A rule without resourceNames is covered only by another one without them.
    auto holds = [&](const AccessRequest& request, bool all_names) {
        return std::any_of(held.begin(), held.end(), [&](const auto& role) {
            const auto& own = rules_of(*role);
            return std::any_of(own.begin(), own.end(), [&](const auto& rule) {
                return rule_allows(rule, request) && (!all_names || rule.resourcenames().empty());
            });
        });
    };
    std::size_t combinations = 0;
    std::size_t compared = 0;  // by covers()
    Rights missing;
    for (const auto& rule : rules) {
        const auto entries = static_cast<std::size_t>(
            std::max({rule.verbs_size(), rule.nonresourceurls_size(), rule.apigroups_size(),
                      rule.resources_size(), rule.resourcenames_size()}));
        const auto has_it_whole = [&](const auto& role) {
            return std::ranges::any_of(rules_of(*role), [&](const auto& own) { return covers(own, rule); });
        };
        compared += entries;
        if (compared <= kMaxCombinations && std::ranges::any_of(held, has_it_whole)) continue;
        const bool all = for_each_request(rule, [&](const AccessRequest& request) {
            if (++combinations > kMaxCombinations) return false;
            if (!holds(request, rule.resourcenames().empty())) missing.add(request);
            return true;
        });
        if (!all) return "\ntoo many rule combinations to check";
    }
    return missing.empty() ? "" : missing.text();
}

bool is_aggregated(const api::Message& object) {
    return object.GetDescriptor() == rbac::ClusterRole::descriptor() &&
           !api::as<rbac::ClusterRole>(object).aggregationrule().clusterroleselectors().empty();
}

Rules everything() {
    Rules out;
    auto* resources = out.Add();
    resources->add_verbs("*");
    resources->add_apigroups("*");
    resources->add_resources("*");
    auto* paths = out.Add();
    paths->add_verbs("*");
    paths->add_nonresourceurls("*");
    return out;
}

}  // namespace

base::Status RbacAuthorizer::confirm_no_escalation(
    const User& user, const api::Message& object, const api::Message* old,
    const std::function<bool(const AccessRequest&)>& is_allowed) const {
    const auto* type = object.GetDescriptor();
    const bool is_role =
        type == rbac::Role::descriptor() || type == rbac::ClusterRole::descriptor();
    const bool is_binding =
        type == rbac::RoleBinding::descriptor() || type == rbac::ClusterRoleBinding::descriptor();
    if (!is_role && !is_binding) return {};
    if (user.in_group(kMastersGroup) || only_gc_fields_differ(object, old)) return {};

    AccessRequest permit;
    permit.api_group = "rbac.authorization.k8s.io";
    permit.namespace_name = api::meta_of(object).namespace_();
    std::string role_kind(type->name());
    if (is_role) {
        permit.verb = "escalate";
        permit.name = api::meta_of(object).name();
    } else {
        const auto& ref = type == rbac::RoleBinding::descriptor()
                              ? api::as<rbac::RoleBinding>(object).roleref()
                              : api::as<rbac::ClusterRoleBinding>(object).roleref();
        permit.verb = "bind";
        permit.name = ref.name();
        role_kind = ref.kind();
    }
    permit.resource = role_kind == "ClusterRole" ? "clusterroles" : "roles";
    if (is_allowed(permit)) return {};

    api::ObjectPtr bound;
    if (is_binding) {
        bound = find_role(role_kind, permit.name, permit.namespace_name);
        if (!bound) return api::not_found(permit.resource + "." + permit.api_group, permit.name);
    }
    const auto& resource = *api::find_kind("rbac.authorization.k8s.io/v1", type->name());
    const auto refuse = [&](const std::string& why) {
        return api::forbidden(resource.qualified(), api::meta_of(object).name(), why);
    };
    const auto held = roles_for(user, permit.namespace_name);
    // It will hold whatever roles with certain labels hold.
    if ((is_aggregated(object) || (old != nullptr && is_aggregated(*old))) &&
        !not_held(held, everything()).empty())
        return refuse("must have cluster-admin privileges to use the aggregationRule");
    const std::string missing = not_held(held, rules_of(is_role ? object : *bound));
    if (missing.empty()) return {};
    return refuse(
        fmt::format("user \"{}\" (groups={}) is attempting to grant RBAC permissions not "
                    "currently held:{}",
                    user.name, quoted(user.groups), missing));
}

std::string denial_message(const User& user, const AccessRequest& r) {
    if (!r.is_resource)
        return fmt::format("User \"{}\" cannot {} path \"{}\"", user.name, r.verb, r.path);
    const std::string resource =
        r.subresource.empty() ? r.resource : r.resource + "/" + r.subresource;
    const std::string where = r.namespace_name.empty()
                                  ? "at the cluster scope"
                                  : fmt::format("in the namespace \"{}\"", r.namespace_name);
    return fmt::format("User \"{}\" cannot {} resource \"{}\" in API group \"{}\" {}", user.name,
                       r.verb, resource, r.api_group, where);
}

AccessRequest access_request(const RequestInfo& info) {
    AccessRequest out;
    out.verb = info.verb_name;
    out.is_resource = info.is_resource;
    out.api_group = info.api_group;
    out.resource = info.resource;
    out.subresource = info.subresource;
    out.name = info.name;
    out.namespace_name = info.namespace_;
    out.path = info.path;
    out.api_version = info.api_version;
    // Other requests ignore selectors, so they must not look narrower to an authorizer.
    const bool selects =
        info.verb == Verb::kList || info.verb == Verb::kWatch || info.verb == Verb::kDeleteCollection;
    if (selects && !has_watch_prefix(info)) {
        out.field_selector = info.param("fieldSelector");
        out.label_selector = info.param("labelSelector");
    }
    return out;
}

}  // namespace apiserver
