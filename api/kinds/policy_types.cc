#include "api/kinds/policy_types.h"

#include <fmt/format.h>

#include <algorithm>

#include "api/kinds/expressions.h"
#include "api/kinds/kind_rules.h"

namespace kinds {

namespace admission = api::admissionregistration;
namespace cel = api::cel;

namespace {

constexpr std::size_t kMostResources = 10;

std::vector<const api::ResourceInfo*> named_resources(
    const admission::ValidatingAdmissionPolicy& policy, const FindResource& find) {
    std::vector<const api::ResourceInfo*> out;
    for (const auto& named : policy.spec().matchconstraints().resourcerules()) {
        const auto& rule = named.rulewithoperations().rule();
        for (const auto& group : rule.apigroups())
            for (const auto& version : rule.apiversions())
                for (const auto& resource : rule.resources()) {
                    const auto* found = find(group, version, resource);
                    if (found != nullptr && std::ranges::find(out, found) == out.end() &&
                        out.size() < kMostResources)
                        out.push_back(found);
                }
    }
    std::ranges::sort(out, {}, [](const auto* r) { return std::pair(r->api_version(), r->kind); });
    return out;
}

// What expressions may speak of in a write of that resource.
ExpressionVariables variables_for(const admission::ValidatingAdmissionPolicy& policy,
                                  const api::ResourceInfo& resource) {
    ExpressionVariables out = policy_variables();
    const auto give = [&](std::string_view name, const cel::TypePtr& type) {
        std::ranges::find(out, name, &cel::Variable::name)->type = type;
    };
    const auto type = rules_of(resource).expression_type(resource);
    give("object", type);
    give("oldObject", type);
    // Each may use those before it.
    cel::Type own{.kind = cel::Type::Kind::kObject};
    for (const auto& variable : policy.spec().variables()) {
        give("variables", std::make_shared<const cel::Type>(own));
        const auto program = cel::Program::compile(variable.expression(), out);
        own.fields[variable.name()] = {
            variable.name(), program ? program->type() : cel::make_type(cel::Type::Kind::kDyn)};
    }
    give("variables", std::make_shared<const cel::Type>(std::move(own)));
    return out;
}

}  // namespace

admission::TypeChecking check_types(const admission::ValidatingAdmissionPolicy& policy,
                                    const FindResource& find) {
    struct Seen {
        std::string kind;
        ExpressionVariables variables;
    };
    std::vector<Seen> all;
    for (const auto* resource : named_resources(policy, find))
        all.push_back(
            {fmt::format("{}/{}, Kind={}", resource->group, resource->version, resource->kind),
             variables_for(policy, *resource)});
    admission::TypeChecking out;
    const auto look_at = [&](int validation, const char* field, const std::string& text) {
        std::string faults;
        for (const auto& seen : all)
            if (const auto program = cel::Program::compile(text, seen.variables); !program)
                faults += fmt::format("{}{}: {}\n", faults.empty() ? "" : "\n", seen.kind,
                                      program.error().message);
        if (faults.empty()) return;
        auto* warning = out.add_expressionwarnings();
        warning->set_fieldref(fmt::format("spec.validations[{}].{}", validation, field));
        warning->set_warning(faults);
    };
    for (int i = 0; i < policy.spec().validations_size(); ++i) {
        const auto& validation = policy.spec().validations(i);
        look_at(i, "expression", validation.expression());
        if (!validation.messageexpression().empty())
            look_at(i, "messageExpression", validation.messageexpression());
    }
    return out;
}

}  // namespace kinds
