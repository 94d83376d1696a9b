#include "api/kinds/admission_policies.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "api/codec/json.h"
#include "api/names.h"
#include "api/proto/admissionregistration_v1.pb.h"
#include "api/schema/cel/type.h"
#include "api/util.h"
#include "base/ascii.h"
#include "api/kinds/admission_rules.h"
#include "api/kinds/cells.h"
#include "api/kinds/conditions.h"
#include "api/kinds/shared.h"
#include "api/schema/cel/unify.h"
#include "api/schema/structural/json_path.h"

namespace kinds {

namespace admission = api::admissionregistration;
using Kind = api::cel::Type::Kind;

namespace {

// --- what both kinds of policies have

void check_param_kind(const admission::ParamKind& kind, const Place& at) {
    const std::string& text = kind.apiversion();
    const Place version = at / "apiVersion";
    const auto slash = text.find('/');
    if (text.empty()) {
        version.required();
    } else if (std::ranges::count(text, '/') > 1) {
        version.invalid(text, "unexpected GroupVersion string: " + text);
    } else {
        const std::string group = slash == text.npos ? "" : text.substr(0, slash);
        const std::string rest = slash == text.npos ? text : text.substr(slash + 1);
        if (!group.empty()) version.obeys(group, api::bad_dns1123_subdomain);
        if (rest.empty())
            version.invalid(text, "version must be specified");
        else
            version.obeys(rest, api::bad_dns1035_label);
    }
    if (!(at / "kind").needs(kind.kind())) return;
    if (const auto wrong = api::bad_dns1035_label(base::to_lower(kind.kind())); !wrong.empty())
        (at / "kind")
            .invalid(kind.kind(), "may have mixed case, but should otherwise match: " + wrong);
}

std::string bad_identifier(std::string_view name) {
    constexpr const char* kLetters = "_abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ";
    const bool right = std::string_view(kLetters).find(name[0]) != name.npos &&
                       name.find_first_not_of(std::string(kLetters) + "0123456789") == name.npos &&
                       !api::cel::is_reserved(name);
    return right ? "" : "must be a valid CEL identifier";
}

// Upstream has no limit. Each one gets a copy of those before it in every evaluation.
constexpr int kMaxVariables = 500;

// A policy that was stored with more may keep them, but not change them: they are not validated.
template <class Policy>
void check_policy_update(const Policy& now, const Policy& old, const Place& at) {
    const auto& variables = now.spec().variables();
    if (variables.size() == old.spec().variables_size() &&
        !std::ranges::equal(variables, old.spec().variables(),
                            [](const auto& a, const auto& b) { return api::same(a, b); }))
        (at / "spec" / "variables").has_at_most(variables, kMaxVariables);
}

// Declares each variable in `known`, for the expressions after it.
template <class Spec>
void check_variables(const Spec& spec, ExpressionVariables* known, const Place& at) {
    auto& type = std::ranges::find(*known, "variables", &api::cel::Variable::name)->type;
    type = api::cel::undeduced();
    if (!at.has_at_most(spec.variables(), kMaxVariables)) return;
    const auto own = std::make_shared<api::cel::Type>(api::cel::Type{.kind = Kind::kObject});
    type = own;
    for (int i = 0; i < spec.variables_size(); ++i) {
        const auto& variable = spec.variables(i);
        if (variable.name().empty())
            (at[i] / "name").required("name is not specified");
        else
            (at[i] / "name").obeys(variable.name(), bad_identifier);
        if (is_blank(variable.expression()))
            (at[i] / "expression").required("expression is not specified");
        else
            check_admission_expression(variable.expression(), *known, Kind::kDyn,
                                       at[i] / "expression");
        auto declared = variable_type(variable.expression(), *known);
        own->fields[variable.name()] = {variable.name(), std::move(declared)};
    }
}

// Answers what of `all` its other expressions may speak of.
template <class Spec>
ExpressionVariables check_policy(const Spec& spec, const ExpressionVariables& all,
                                 const Place& at) {
    (at / "failurePolicy").is_one_of(spec.failurepolicy(), {"Fail", "Ignore"});
    if (spec.has_paramkind()) check_param_kind(spec.paramkind(), at / "paramKind");
    const Place match = at / "matchConstraints";
    if (spec.has_matchconstraints()) {
        check_match_resources(spec.matchconstraints(), match);
        if (spec.matchconstraints().resourcerules().empty()) (match / "resourceRules").required();
    } else {
        match.required();
    }
    ExpressionVariables known =
        with_declared_types(spec.has_paramkind() ? all : without(all, "params"));
    check_match_conditions(spec.matchconditions(), without(known, "variables"),
                           at / "matchConditions");
    check_variables(spec, &known, at / "variables");
    return known;
}

// --- policies that refuse

void check_validation(const admission::Validation& validation, const ExpressionVariables& known,
                      const Place& at) {
    if (is_blank(validation.expression()))
        (at / "expression").required("expression is not specified");
    else
        check_admission_expression(validation.expression(), known, Kind::kBool, at / "expression");
    const auto is_said = [&](const std::string& text, const char* field) {
        if (text.empty()) return false;
        if (is_blank(text)) (at / field).invalid(text, "must be non-empty if specified");
        return !is_blank(text);
    };
    if (is_said(validation.messageexpression(), "messageExpression"))
        check_admission_expression(
            validation.messageexpression(),
            without(without(known, "authorizer"), "authorizer.requestResource"), Kind::kString,
            at / "messageExpression");
    if (is_said(validation.message(), "message") &&
        validation.message().find_first_of("\r\n") != std::string::npos)
        (at / "message").invalid(validation.message(), "must not contain line breaks");
    if (validation.has_reason())
        (at / "reason")
            .is_one_of(validation.reason(), {"Forbidden", "Invalid", "RequestEntityTooLarge"});
}

void check_audits(const admission::ValidatingAdmissionPolicy& policy,
                  const ExpressionVariables& known, const Place& at) {
    constexpr int kMost = 20;
    constexpr std::size_t kLongest = 5120;
    const auto& all = policy.spec().auditannotations();
    if (all.size() > kMost)
        at.invalid_json(api::json_text(api::to_value(policy.spec()).at("auditAnnotations")),
                        "must not have more than 20 auditAnnotations");
    std::set<std::string_view> keys;
    for (int i = 0; i < all.size(); ++i) {
        const Place key = at[i] / "key";
        key.obeys(policy.metadata().name() + "/" + all[i].key(), api::bad_qualified_name);
        const Place value = at[i] / "valueExpression";
        if (is_blank(all[i].valueexpression()))
            value.required("valueExpression is not specified");
        else if (all[i].valueexpression().size() > kLongest)
            value.required("must not exceed 5120 bytes in length");
        else
            check_audit_expression(all[i].valueexpression(), known, value);
        if (!keys.insert(all[i].key()).second) key.duplicate(all[i].key());
    }
}

void check_validating(const admission::ValidatingAdmissionPolicy& policy, const Place& root) {
    const auto& spec = policy.spec();
    const Place at = root / "spec";
    const auto known = check_policy(spec, policy_variables(), at);
    if (spec.validations().empty() && spec.auditannotations().empty()) {
        constexpr const char* kWhy =
            "validations or auditAnnotations must contain at least one item";
        (at / "validations").required(kWhy);
        (at / "auditAnnotations").required(kWhy);
    }
    for (int i = 0; i < spec.validations_size(); ++i)
        check_validation(spec.validations(i), known, (at / "validations")[i]);
    check_audits(policy, known, at / "auditAnnotations");
}

std::string bad_json_path(std::string_view text) {
    const auto path =
        api::structural::JsonPath::parse((text[0] == '.' ? "" : ".") + std::string(text));
    return path ? "" : "invalid JSONPath: " + path.error().message;
}

void check_validating_status(const admission::ValidatingAdmissionPolicy& now,
                             const admission::ValidatingAdmissionPolicy& /*old*/,
                             const Place& root) {
    const Place at = root / "status";
    const auto& warnings = now.status().typechecking().expressionwarnings();
    for (int i = 0; i < warnings.size(); ++i) {
        const Place one = (at / "typeChecking" / "expressionWarnings")[i];
        (one / "fieldRef").needs(warnings[i].fieldref(), bad_json_path);
        (one / "warning").needs(warnings[i].warning());
    }
    check_conditions(now.status().conditions(), at / "conditions");
}

// --- policies that change

template <class Rules>
void check_no_deletes(const Rules& rules, const Place& at) {
    for (const auto& rule : rules)
        for (const auto& operation : rule.rulewithoperations().operations())
            if (operation == "DELETE")
                (at / "resourceRules" / "operations")
                    .not_supported(operation, {"*", "CONNECT", "CREATE", "UPDATE"});
}

void check_mutation(const admission::Mutation& mutation, const ExpressionVariables& known,
                    const Place& at) {
    const std::string& type = mutation.patchtype();
    if (!(at / "patchType").needs_one_of(type, {"ApplyConfiguration", "JSONPatch"})) return;
    const bool patches = type == "JSONPatch";
    const char* field = patches ? "jsonPatch" : "applyConfiguration";
    const char* other = patches ? "applyConfiguration" : "jsonPatch";
    const bool has_patch = mutation.has_jsonpatch(), has_apply = mutation.has_applyconfiguration();
    if (patches ? has_apply : has_patch)
        (at / other)
            .invalid(fmt::format("{{{}}}", other),
                     "must not be specified when patchType is " + type);
    if (!(patches ? has_patch : has_apply))
        (at / field).required("must be specified when patchType is " + type);
    const std::string& text =
        patches ? mutation.jsonpatch().expression() : mutation.applyconfiguration().expression();
    const Place expression = at / field / "expression";
    if (patches ? !has_patch : !has_apply) return;
    if (is_blank(text)) return expression.required();
    check_mutation_expression(text, known, patches ? "list(JSONPatch)" : "Object", expression);
}

void check_mutating(const admission::MutatingAdmissionPolicy& policy, const Place& root) {
    const auto& spec = policy.spec();
    const Place at = root / "spec";
    const auto known = check_policy(spec, mutation_variables(), at);
    check_no_deletes(spec.matchconstraints().resourcerules(), at / "matchConstraints");
    if (spec.mutations().empty())
        (at / "mutations").required("mutations must contain at least one item");
    for (int i = 0; i < spec.mutations_size(); ++i)
        check_mutation(spec.mutations(i), known, (at / "mutations")[i]);
    (at / "reinvocationPolicy").needs_one_of(spec.reinvocationpolicy(), {"IfNeeded", "Never"});
}

// --- bindings

void check_params(const admission::ParamRef& params, const Place& at) {
    constexpr const char* kBoth = "name and selector are mutually exclusive";
    if (params.name().empty() && !params.has_selector())
        at.required("one of name or selector must be specified");
    if (!params.name().empty() && params.has_selector()) {
        (at / "name").forbidden(kBoth);
        (at / "selector").forbidden(kBoth);
    }
    if (!params.name().empty()) (at / "name").obeys(params.name(), api::bad_path_segment);
    if (params.has_selector()) check_selector(params.selector(), at / "selector");
    (at / "parameterNotFoundAction")
        .needs_one_of(params.parameternotfoundaction(), {"Deny", "Allow"});
}

template <class Spec>
void check_binding(const Spec& spec, const Place& at) {
    (at / "policyName").needs(spec.policyname(), api::bad_dns1123_subdomain);
    if (spec.has_paramref()) check_params(spec.paramref(), at / "paramRef");
    if (spec.has_matchresources())
        check_match_resources(spec.matchresources(), at / "matchResources");
}

void check_mutating_binding(const admission::MutatingAdmissionPolicyBinding& binding,
                            const Place& root) {
    check_binding(binding.spec(), root / "spec");
    check_no_deletes(binding.spec().matchresources().resourcerules(),
                     root / "spec" / "matchResources");
}

void check_validating_binding(const admission::ValidatingAdmissionPolicyBinding& binding,
                              const Place& root) {
    check_binding(binding.spec(), root / "spec");
    const auto& actions = binding.spec().validationactions();
    const Place at = root / "spec" / "validationActions";
    std::set<std::string_view> seen;
    if (actions.empty()) at.required();
    for (int i = 0; i < actions.size(); ++i) {
        at[i].is_one_of(actions[i], {"Audit", "Deny", "Warn"});
        if (!seen.insert(actions[i]).second) at[i].duplicate(actions[i]);
    }
    if (seen.contains("Deny") && seen.contains("Warn"))
        at.invalid_json(api::json_text(api::to_value(binding.spec()).at("validationActions")),
                        "must not contain both Deny and Warn (repeating the same validation "
                        "failure information in the API response and headers serves no purpose)");
}

template <class Policy>
Cells policy_cells(const Policy& object, const CellContext& c) {
    const auto& spec = object.spec();
    int rules = 0;
    if constexpr (requires { spec.validations_size(); })
        rules = spec.validations_size();
    else
        rules = spec.mutations_size();
    return {object.metadata().name(), rules,
            spec.has_paramkind() ? spec.paramkind().apiversion() + "/" + spec.paramkind().kind()
                                 : "<unset>",
            age_of(object, c)};
}

template <class Binding>
Cells policy_binding_cells(const Binding& object, const CellContext& c) {
    const auto& spec = object.spec();
    std::string parameters = "<unset>";
    if (spec.has_paramref()) {
        const auto& p = spec.paramref();
        parameters = or_else(p.namespace_(), "*") + "/" + p.name();
        if (p.has_selector()) {
            const auto selector = api::LabelSelector::from(p.selector());
            parameters = selector ? selector->to_string() : "<error>";
        }
    }
    return {object.metadata().name(), spec.policyname(), parameters, age_of(object, c)};
}

}  // namespace

Rows admission_policies() {
    return {
        {"validatingadmissionpolicies",
         {.check = typed<check_validating>,
          .check_update = typed<check_policy_update<admission::ValidatingAdmissionPolicy>>,
          .check_status = typed<check_validating_status>,
          .defaults =
              {.constants = {{"admissionregistration.v1.ValidatingAdmissionPolicySpec",
                              "failurePolicy", "Fail"},
                             {"admissionregistration.v1.MatchResources", "matchPolicy",
                              "Equivalent"},
                             {"admissionregistration.v1.MatchResources", "namespaceSelector", "{}"},
                             {"admissionregistration.v1.MatchResources", "objectSelector", "{}"}}},
          .cells = typed<policy_cells<admission::ValidatingAdmissionPolicy>>}},
        {"validatingadmissionpolicybindings",
         {.check = typed<check_validating_binding>,
          .cells = typed<policy_binding_cells<admission::ValidatingAdmissionPolicyBinding>>}},
        {"mutatingadmissionpolicies",
         {.check = typed<check_mutating>,
          .check_update = typed<check_policy_update<admission::MutatingAdmissionPolicy>>,
          .defaults = {.constants = {{"admissionregistration.v1.MutatingAdmissionPolicySpec",
                                      "failurePolicy", "Fail"}}},
          .cells = typed<policy_cells<admission::MutatingAdmissionPolicy>>}},
        {"mutatingadmissionpolicybindings",
         {.check = typed<check_mutating_binding>,
          .cells = typed<policy_binding_cells<admission::MutatingAdmissionPolicyBinding>>}}};
}

}  // namespace kinds
