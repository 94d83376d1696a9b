#include "api/kinds/expressions.h"

#include <fmt/format.h>

#include "api/release.h"
#include "api/schema/cel/authorizer.h"
#include "api/schema/cel/cost.h"
#include "api/schema/cel/unify.h"

namespace kinds {

namespace cel = api::cel;
using Kind = cel::Type::Kind;

namespace {

// What it evaluates to; null, and a fault, if it cannot be compiled.
cel::TypePtr compiled(const std::string& text, const ExpressionVariables& variables,
                      const Place& at) {
    const auto program = cel::Program::compile(text, variables);
    const std::string& error = program ? program->strict_error() : program.error().message;
    if (error.empty()) return program->type();
    at.invalid(text, "compilation failed: " + error);
    return nullptr;
}

bool may_be(const cel::Type& got, Kind wanted) {
    return got.kind == Kind::kDyn || got.kind == wanted;
}

bool is_exactly(const cel::Type& got, Kind wanted) {
    return got.kind == wanted || cel::is_undeduced(got);
}

void wrong_type(const std::string& text, Kind wanted, const cel::Type& got, const Place& at) {
    at.invalid(text, fmt::format("must evaluate to {} but got {}", cel::make_type(wanted)->text(),
                                 got.text()));
}

cel::TypePtr declare(const std::string& name, std::initializer_list<const char*> strings,
                     const std::map<std::string, cel::TypePtr>& others = {}) {
    cel::Type out{.kind = Kind::kObject, .name = "kubernetes." + name};
    for (const char* field : strings)
        out.fields[field] = {field, cel::make_type(Kind::kString)};
    for (const auto& [field, type] : others)
        out.fields[field] = {field, type};
    return std::make_shared<const cel::Type>(std::move(out));
}

cel::TypePtr request_type() {
    const auto kind = declare("GroupVersionKind", {"group", "version", "kind"});
    const auto resource = declare("GroupVersionResource", {"group", "version", "resource"});
    const auto user = declare("UserInfo", {"username", "uid"},
                              {{"groups", cel::parse_type("list(string)")},
                               {"extra", cel::parse_type("map(string, list(string))")}});
    return declare("AdmissionRequest",
                   {"name", "namespace", "operation", "subResource", "requestSubResource"},
                   {{"kind", kind},
                    {"requestKind", kind},
                    {"resource", resource},
                    {"requestResource", resource},
                    {"userInfo", user},
                    {"dryRun", cel::make_type(Kind::kBool)},
                    {"options", cel::make_type(Kind::kDyn)}});
}

cel::TypePtr namespace_type() {
    const auto time = cel::make_type(Kind::kTimestamp);
    const auto number = cel::make_type(Kind::kInt);
    const auto list = cel::parse_type("list(string)");
    const auto map = cel::parse_type("map(string, string)");
    const auto metadata = declare("NamespaceMetadata",
                                  {"name", "generateName", "namespace", "UID", "resourceVersion"},
                                  {{"labels", map},
                                   {"annotations", map},
                                   {"finalizers", list},
                                   {"generation", number},
                                   {"creationTimestamp", time},
                                   {"deletionTimestamp", time},
                                   {"deletionGracePeriodSeconds", number}});
    const auto condition = declare("NamespaceCondition", {"type", "status", "reason", "message"},
                                   {{"lastTransitionTime", time}});
    return declare("Namespace", {},
                   {{"metadata", metadata},
                    {"spec", declare("NamespaceSpec", {}, {{"finalizers", list}})},
                    {"status", declare("NamespaceStatus", {"phase"},
                                       {{"conditions", cel::list_of(condition)}})}});
}

// Only scalars, lists and maps keep their type in a variable.
cel::TypePtr as_variable(const cel::TypePtr& type) {
    if (type->kind == Kind::kObject || type->kind == Kind::kOpaque ||
        type->kind == Kind::kOptional || type->kind == Kind::kType)
        return cel::undeduced();
    if (type->params.empty()) return type;
    auto out = std::make_shared<cel::Type>(*type);
    for (auto& param : out->params)
        param = as_variable(param);
    return out;
}

}  // namespace

ExpressionVariables webhook_variables() {
    const auto any = cel::make_type(Kind::kDyn);
    return {{"object", any},
            {"oldObject", any},
            {"request", any},
            {"authorizer", cel::opaque(cel::kAuthorizerType)},
            {"authorizer.requestResource", cel::opaque(cel::kResourceCheckType)},
            // Always null for a webhook.
            {"namespaceObject", any}};
}

ExpressionVariables policy_variables() {
    ExpressionVariables out = webhook_variables();
    out.insert(out.end() - 1, {"params", cel::make_type(Kind::kDyn)});
    out.push_back({"variables", cel::make_type(Kind::kDyn)});
    return out;
}

ExpressionVariables mutation_variables() {
    ExpressionVariables out = policy_variables();
    for (const char* type : {"Object", "JSONPatch"})
        out.push_back({type, cel::make_type(Kind::kType)});
    return out;
}

ExpressionVariables without(ExpressionVariables variables, std::string_view name) {
    std::erase_if(variables, [&](const auto& variable) { return variable.name == name; });
    return variables;
}

ExpressionVariables with_declared_types(ExpressionVariables variables) {
    static const auto kRequest = request_type(), kNamespace = namespace_type();
    for (auto& variable : variables) {
        if (variable.name == "request") variable.type = kRequest;
        if (variable.name == "namespaceObject") variable.type = kNamespace;
    }
    return variables;
}

cel::TypePtr variable_type(const std::string& text, const ExpressionVariables& variables) {
    const auto program = cel::Program::compile(text, variables);
    return program ? as_variable(program->type()) : cel::undeduced();
}

void check_admission_expression(const std::string& text, const ExpressionVariables& variables,
                                Kind wanted, const Place& at) {
    const auto got = compiled(text, variables, at);
    if (got && wanted != Kind::kDyn && !is_exactly(*got, wanted))
        wrong_type(text, wanted, *got, at);
}

void check_expression(const std::string& text, const ExpressionVariables& variables, Kind wanted,
                      const Place& at) {
    const auto program = cel::Program::compile(text, variables);
    if (!program) return at.invalid(text, "compilation failed: " + program.error().message);
    if (wanted != Kind::kDyn && !may_be(*program->type(), wanted))
        wrong_type(text, wanted, *program->type(), at);
}

void check_audit_expression(const std::string& text, const ExpressionVariables& variables,
                            const Place& at) {
    const auto got = compiled(text, variables, at);
    if (got && !is_exactly(*got, Kind::kString) && !is_exactly(*got, Kind::kNull))
        at.invalid(text, "must evaluate to one of [string null_type] but got " + got->text());
}

void check_mutation_expression(const std::string& text, const ExpressionVariables& variables,
                               const char* wanted, const Place& at) {
    const auto type = compiled(text, variables, at);
    if (!type) return;
    const std::string got = type->text();
    if (got != wanted && !cel::is_undeduced(*type) && got != "list(dyn)")
        at.invalid(text, fmt::format("must evaluate to {} but got {}", wanted, got));
}

void check_device_selector(const std::string& text, const Place& at) {
    constexpr std::uint64_t kMostCost = 1'000'000;
    static const auto device = [] {
        cel::Type out{.kind = Kind::kObject, .name = "device"};
        const auto text_type = cel::make_type(Kind::kString);
        const auto by_domain = [&](cel::TypePtr value) {
            return cel::map_of(text_type, cel::map_of(text_type, std::move(value)));
        };
        out.fields["driver"] = {"driver", text_type};
        out.fields["attributes"] = {"attributes", by_domain(cel::make_type(Kind::kDyn))};
        out.fields["capacity"] = {"capacity", by_domain(cel::opaque("kubernetes.Quantity"))};
        if (api::is_enabled("DRAConsumableCapacity"))
            out.fields["allowMultipleAllocations"] = {"allowMultipleAllocations",
                                                      cel::make_type(Kind::kBool)};
        return std::make_shared<const cel::Type>(std::move(out));
    }();
    const ExpressionVariables variables{{"device", device}, cel::bind_macro()};
    const auto got = compiled(text, variables, at);
    if (!got) return;
    if (!may_be(*got, Kind::kBool))
        return at.invalid(text, "must evaluate to bool or the unknown type, not " + got->text());
    // Of a device's attributes there are at most 32, with texts of at most 64 characters.
    const cel::Extent word{.size = 64};
    const cel::Extent words{.size = 32, .element = &word, .key_size = 32};
    const cel::Extent domains{.size = 32, .element = &words, .key_size = 63};
    const cel::Extent self{
        .fields = {{"driver", &word}, {"attributes", &domains}, {"capacity", &domains}}};
    if (cel::estimate_cost(text, variables, self, /*self_is_fallback=*/false) > kMostCost)
        at.forbidden("too complex, exceeds cost limit");
}

}  // namespace kinds
