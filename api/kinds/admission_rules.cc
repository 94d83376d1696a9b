#include "api/kinds/admission_rules.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "api/names.h"
#include "api/proto/admissionregistration_v1.pb.h"
#include "base/ascii.h"
#include "api/kinds/shared.h"

namespace kinds {

namespace admission = api::admissionregistration;

namespace {

using List = google::protobuf::RepeatedPtrField<std::string>;

// Something, or `all` alone.
void check_list(const List& list, const char* all, const char* what, const Place& at) {
    if (list.empty()) at.required();
    if (list.size() > 1 && std::ranges::count(list, all) > 0)
        at.invalid_json(shown(list),
                        fmt::format("if '{}' is present, must not specify other {}", all, what));
}

void check_resources(const List& list, const Place& at) {
    std::set<std::string_view> all_of_resource, of_all_resources;
    bool has_plain = false;
    if (list.empty()) at.required();
    for (int i = 0; i < list.size(); ++i) {
        const std::string_view text = list[i];
        const auto slash = text.find('/');
        if (text.empty()) {
            at[i].required();
        } else if (slash == text.npos) {
            has_plain = text != "*";
        } else {
            const auto resource = text.substr(0, slash), part = text.substr(slash + 1);
            const auto refuse = [&](const std::string& wider) {
                at[i].invalid(text,
                              fmt::format("if '{}' is present, must not specify {}", wider, text));
            };
            if (all_of_resource.contains(resource)) refuse(fmt::format("{}/*", resource));
            if (of_all_resources.contains(part)) refuse(fmt::format("*/{}", part));
            if (part == "*") all_of_resource.insert(resource);
            if (resource == "*") of_all_resources.insert(part);
        }
    }
    if (list.size() > 1 && std::ranges::count(list, "*/*") > 0)
        at.invalid_json(shown(list), "if '*/*' is present, must not specify other resources");
    if (std::ranges::count(list, "*") > 0 && has_plain)
        at.invalid_json(shown(list),
                        "if '*' is present, must not specify other resources without subresources");
}

}  // namespace

bool is_blank(std::string_view text) {
    return base::trim(text).empty();
}

void check_admission_rule(const admission::RuleWithOperations& rule, const Place& at) {
    check_list(rule.operations(), "*", "operations", at / "operations");
    for (int i = 0; i < rule.operations_size(); ++i)
        (at / "operations")[i].is_one_of(rule.operations(i),
                                         {"*", "CONNECT", "CREATE", "DELETE", "UPDATE"});
    const auto& what = rule.rule();
    check_list(what.apigroups(), "*", "API groups", at / "apiGroups");
    check_list(what.apiversions(), "*", "API versions", at / "apiVersions");
    for (int i = 0; i < what.apiversions_size(); ++i)
        (at / "apiVersions")[i].needs(what.apiversions(i));
    check_resources(what.resources(), at / "resources");
    if (what.has_scope()) (at / "scope").is_one_of(what.scope(), {"*", "Cluster", "Namespaced"});
}

void check_match_resources(const admission::MatchResources& match, const Place& at) {
    (at / "matchPolicy").is_one_of(match.matchpolicy(), {"Equivalent", "Exact"});
    if (match.has_namespaceselector())
        check_selector(match.namespaceselector(), at / "namespaceSelector");
    if (match.has_objectselector()) check_selector(match.objectselector(), at / "objectSelector");
    const auto check = [&](const auto& rules, const char* field) {
        for (int i = 0; i < rules.size(); ++i) {
            const Place one = (at / field)[i];
            std::set<std::string_view> names;
            for (int k = 0; k < rules[i].resourcenames_size(); ++k) {
                const std::string& name = rules[i].resourcenames(k);
                const Place place = (one / "resourceNames")[k];
                place.obeys(name, api::bad_path_segment);
                if (!names.insert(name).second) place.duplicate(name);
            }
            check_admission_rule(rules[i].rulewithoperations(), one);
        }
    };
    check(match.resourcerules(), "resourceRules");
    check(match.excluderesourcerules(), "excludeResourceRules");
}

void check_match_conditions(const MatchConditions& conditions, const ExpressionVariables& variables,
                            const Place& at) {
    constexpr int kMost = 64;
    std::set<std::string_view> names;
    at.has_at_most(conditions, kMost);
    for (int i = 0; i < conditions.size(); ++i) {
        const auto& condition = conditions[i];
        if (is_blank(condition.expression()))
            (at[i] / "expression").required();
        else
            check_admission_expression(condition.expression(), variables,
                                       api::cel::Type::Kind::kBool, at[i] / "expression");
        if ((at[i] / "name").needs(condition.name(), api::bad_qualified_name) &&
            !names.insert(condition.name()).second)
            (at[i] / "name").duplicate(condition.name());
    }
}

}  // namespace kinds
