#include "apiserver/admission/policy.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <boost/algorithm/string/trim.hpp>

#include "api/codec/json_equal.h"
#include "api/patch/patch.h"
#include "base/ascii.h"
#include "api/kinds/expressions.h"
#include "api/schema/apply/merge.h"
#include "api/schema/cel/convert.h"
#include "api/schema/cel/message.h"

namespace apiserver {

namespace apply = api::apply;
namespace cel = api::cel;
namespace json = boost::json;

namespace {

cel::TypePtr any() {
    return cel::make_type(cel::Type::Kind::kDyn);
}

template <class List>
std::vector<WriteFilter::Rule> rules_of(const List& list) {
    std::vector<WriteFilter::Rule> out;
    for (const auto& one : list)
        out.push_back(
            {one.rulewithoperations(), {one.resourcenames().begin(), one.resourcenames().end()}});
    return out;
}

// Where `config` says something of what is only ever replaced as a whole: who meant to change a
// part would drop the rest.
void find_atomics(const json::value& config, const apply::Type& type, const std::string& path,
                  std::vector<std::string>* out) {
    if (type.atomic && (config.is_object() || config.is_array())) out->push_back(path);
    if (const auto* object = config.if_object()) {
        for (const auto& [key, value] : *object)
            if (const auto* member = type.field(key))
                find_atomics(value, *member, path + "." + std::string(key), out);
    } else if (const auto* list = config.if_array(); list != nullptr && type.element != nullptr) {
        for (std::size_t i = 0; i < list->size(); ++i)
            find_atomics((*list)[i], *type.element, fmt::format("{}[{}]", path, i), out);
    }
}

base::Result<json::value> applied(const json::value& object, json::value config,
                                  const apply::Type& type) {
    const auto fail = [](const std::string& why) {
        return base::internal_error("error applying patch: " + why);
    };
    if (!config.is_object()) return fail("the result is not an object");
    for (const char* name : {"apiVersion", "kind"})
        config.get_object()[name] = object.at(name);
    if (const auto faults = apply::faults_of(config, type); !faults.empty())
        return fail("failed to convert patch object to typed object: " +
                    fmt::format("{}", fmt::join(faults, ", ")));
    std::vector<std::string> atomics;
    find_atomics(config, type, "", &atomics);
    if (!atomics.empty())
        return fail(
            fmt::format("invalid ApplyConfiguration: may not mutate atomic arrays, maps or "
                        "structs: {}",
                        fmt::join(atomics, ", ")));
    auto merged = apply::merge(object, config, type);
    if (!merged) return fail("failed to merge patch: " + merged.error().message);
    return merged;
}

}  // namespace

WriteFilter read_filter(const api::admissionregistration::MatchResources& from) {
    return {.rules = rules_of(from.resourcerules()),
            .excluded = rules_of(from.excluderesourcerules()),
            .exact = from.matchpolicy() == "Exact",
            .namespaces = api::LabelSelector::from(from.namespaceselector()),
            .objects = api::LabelSelector::from(from.objectselector())};
}

template <class PolicyObject>
Policy::Policy(const PolicyObject& from, std::vector<cel::Variable> variables)
    : name_(from.metadata().name()),
      filter_(read_filter(from.spec().matchconstraints())),
      known_(std::move(variables)),
      ignores_failure_(from.spec().failurepolicy() == "Ignore") {
    const auto& spec = from.spec();
    if (spec.has_paramkind()) param_kind_ = spec.paramkind();
    for (const auto& condition : spec.matchconditions())
        conditions_.push_back({condition.name(), compile(condition.expression())});
    for (const auto& variable : spec.variables())
        variables_.add(variable.name(), compile(variable.expression()));
}

Policy::Compiled Policy::compile(const std::string& expression) const {
    return cel::Program::compile(expression, known_);
}

std::string Policy::broken(const std::string& expression, const std::string& why) {
    return fmt::format("expression '{}' resulted in error: {}", expression, why);
}

Policy::Evaluation::Evaluation(const Policy& policy, const PolicyInput& input, std::int64_t budget)
    : cost(budget) {
    for (const auto* document : {&input.object, &input.old_object, &input.request})
        values.push_back(cel::Value::from_json(*document, any()));
    values.insert(values.end(), {input.access.authorizer, input.access.request_resource});
    for (const auto* document : {&input.params, &input.namespace_object})
        values.push_back(cel::Value::from_json(*document, any()));
    values.emplace_back(cel::Value::MapPtr(
        std::make_shared<const cel::LazyVariables>(policy.variables_, &values, &cost)));
    // Types have no values.
    values.resize(policy.known_.size());
}

base::Result<bool> Policy::is_asked(const PolicyInput& input) const {
    if (conditions_.empty()) return true;
    Evaluation evaluation(*this, input, cel::CostBudget::kMatchConditions);
    return are_met(conditions_, evaluation.values, &evaluation.cost);
}

ValidatingPolicy::ValidatingPolicy(
    const api::admissionregistration::ValidatingAdmissionPolicy& from)
    : Policy(from, kinds::policy_variables()) {
    for (const auto& v : from.spec().validations()) {
        Validation one{v.expression(), compile(v.expression()), v.message(),
                       v.has_reason() ? v.reason() : "Invalid", std::nullopt};
        if (!v.messageexpression().empty()) one.message_program = compile(v.messageexpression());
        validations_.push_back(std::move(one));
    }
    for (const auto& a : from.spec().auditannotations())
        annotations_.push_back({a.key(), a.valueexpression(), compile(a.valueexpression())});
}

std::string ValidatingPolicy::message_of(const Validation& validation, const Values& values,
                                         cel::CostBudget* cost) {
    if (validation.message_program) {
        const auto said = cost->run(*validation.message_program, values);
        if (const auto message = cel::usable_message(said)) return std::string(*message);
    }
    const std::string_view message = base::trim(validation.message);
    return message.empty() ? "failed expression: " + std::string(base::trim(validation.expression))
                           : std::string(message);
}

void ValidatingPolicy::judge(const PolicyInput& input, Judgement* out) const {
    constexpr std::size_t kLongestAnnotation = 10 << 10;
    const auto fail = [&](Objection why) {
        if (!ignores_failure()) out->objections.push_back(std::move(why));
    };
    const auto met = is_asked(input);
    if (!met) fail({met.error().message});
    if (!met || !*met) return;
    Evaluation evaluation(*this, input, cel::CostBudget::kPolicy);
    for (std::size_t i = 0; i < validations_.size(); ++i) {
        const Validation& validation = validations_[i];
        const auto value = evaluation.run(validation.program);
        if (evaluation.cost.exceeded()) return fail({cel::CostBudget::kExceeded});
        if (value.is_error())
            fail(
                {.message = broken(validation.expression, value.error_message()), .expression = i});
        else if (!value.is_true())
            out->objections.push_back({message_of(validation, evaluation.values, &evaluation.cost),
                                       validation.reason, i});
    }
    if (annotations_.empty()) return;
    Evaluation of_annotations(*this, input, cel::CostBudget::kPolicy);
    for (const auto& annotation : annotations_) {
        const auto value = of_annotations.run(annotation.program);
        if (value.is_error())
            fail({.message = broken(annotation.expression, value.error_message()),
                  .denies_anyway = true});
        const auto* text = value.as<cel::Value::Text>();
        if (text == nullptr) continue;
        auto said = boost::trim_copy(std::string(text->view.substr(0, kLongestAnnotation)));
        if (!said.empty())
            out->annotations.emplace_back(name() + "/" + annotation.name, std::move(said));
    }
}

MutatingPolicy::MutatingPolicy(const api::admissionregistration::MutatingAdmissionPolicy& from)
    : Policy(from, kinds::mutation_variables()),
      is_reinvoked_(from.spec().reinvocationpolicy() == "IfNeeded") {
    for (const auto& m : from.spec().mutations()) {
        const bool patches = m.patchtype() == "JSONPatch";
        const std::string& text =
            patches ? m.jsonpatch().expression() : m.applyconfiguration().expression();
        mutations_.push_back({text, compile(text), patches});
    }
}

base::Result<json::value> MutatingPolicy::carry_out(const Mutation& mutation,
                                                    const PolicyInput& input,
                                                    const api::apply::Type& type) const {
    Evaluation evaluation(*this, input, cel::CostBudget::kPolicy);
    const auto value = evaluation.run(mutation.program);
    if (value.is_error())
        return base::internal_error(broken(mutation.expression, value.error_message()));
    api::Budget budget;
    auto made = cel::to_json(value, &budget);
    if (budget.exceeded())
        return base::internal_error(broken(mutation.expression, "its value " + budget.reason()));
    if (!made)
        return base::internal_error(
            broken(mutation.expression, "its value cannot be converted to JSON"));
    if (!mutation.patches) return applied(input.object, std::move(*made), type);
    auto patched = api::json_patch(input.object, *made, api::OnFailedTest::kKeepDocument);
    if (patched) return patched;
    return base::internal_error("JSON Patch: " + patched.error().message);
}

base::Result<json::value> MutatingPolicy::changed(const PolicyInput& input,
                                                  const api::apply::Type& type,
                                                  const Complete& complete) const {
    json::value object = input.object;
    const auto asked = is_asked(input);
    if (!asked && !ignores_failure()) return asked.error();
    if (!asked || !*asked) return object;
    for (const auto& mutation : mutations_) {
        const PolicyInput now{object,       input.old_object,       input.request,
                              input.params, input.namespace_object, input.access};
        auto next = carry_out(mutation, now, type);
        if (next && complete && !api::json_equal(*next, object)) next = complete(*next);
        if (next)
            object = std::move(*next);
        else if (!ignores_failure())
            return next.error();
    }
    return object;
}

}  // namespace apiserver
