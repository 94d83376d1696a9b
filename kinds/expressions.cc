#include "kinds/expressions.h"

#include <fmt/format.h>

#include "schema/cel/authorizer.h"
#include "schema/cel/cost.h"

namespace kinds {

namespace cel = api::cel;
using Kind = cel::Type::Kind;

namespace {

// What it evaluates to; null, and a fault, if it cannot be compiled.
cel::TypePtr compiled(const std::string& text, const ExpressionVariables& variables,
                      const Place& at) {
    const auto program = cel::Program::compile(text, variables);
    if (program) return program->type();
    at.invalid(text, "compilation failed: " + program.error().message);
    return nullptr;
}

bool may_be(const cel::Type& got, Kind wanted) {
    return got.kind == Kind::kDyn || got.kind == wanted;
}

}  // namespace

ExpressionVariables webhook_variables() {
    const auto any = cel::make_type(Kind::kDyn);
    return {{"object", any},
            {"oldObject", any},
            {"request", any},
            {"authorizer", cel::opaque(cel::kAuthorizerType)},
            {"authorizer.requestResource", cel::opaque(cel::kResourceCheckType)}};
}

ExpressionVariables policy_variables() {
    ExpressionVariables out = webhook_variables();
    for (const char* name : {"params", "namespaceObject", "variables"})
        out.push_back({name, cel::make_type(Kind::kDyn)});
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

void check_expression(const std::string& text, const ExpressionVariables& variables, Kind wanted,
                      const Place& at) {
    const auto got = compiled(text, variables, at);
    if (got && wanted != Kind::kDyn && !may_be(*got, wanted))
        at.invalid(text, fmt::format("must evaluate to {} but got {}",
                                     cel::make_type(wanted)->text(), got->text()));
}

void check_audit_expression(const std::string& text, const ExpressionVariables& variables,
                            const Place& at) {
    const auto got = compiled(text, variables, at);
    if (got && !may_be(*got, Kind::kString) && !may_be(*got, Kind::kNull))
        at.invalid(text, "must evaluate to one of [string null_type] but got " + got->text());
}

void check_mutation_expression(const std::string& text, const ExpressionVariables& variables,
                               const char* wanted, const Place& at) {
    const auto type = compiled(text, variables, at);
    if (!type) return;
    const std::string got = type->text();
    if (got != wanted && got != "dyn" && got != "list(dyn)")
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
    const cel::Extent words{.size = 32, .element = &word};
    const cel::Extent domains{.size = 32, .element = &words};
    const cel::Extent self{
        .fields = {{"driver", &word}, {"attributes", &domains}, {"capacity", &domains}}};
    if (cel::estimate_cost(text, variables, self) > kMostCost)
        at.forbidden("too complex, exceeds cost limit");
}

}  // namespace kinds
