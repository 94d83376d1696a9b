// Reads files of stages.

#include <fmt/format.h>

#include <boost/json/array.hpp>
#include <boost/json/object.hpp>

#include "api/codec/json.h"
#include "api/codec/yaml_file.h"
#include "base/log.h"
#include "simulate/hollow/stages/functions.h"
#include "simulate/hollow/stages/stage.h"

namespace tools::stages {
namespace {

namespace json = boost::json;

// A part of a stage, which knows where it stands and which of its fields were read.
class Part {
  public:
    Part(const json::value* value, std::string path) : value_(value), path_(std::move(path)) {}

    bool is_there() const { return value_ != nullptr && !value_->is_null(); }
    const std::string& path() const { return path_; }
    base::Error fault(const std::string& what) const {
        return base::invalid_argument(path_ + ": " + what);
    }

    // Refuses what is not among `fields`.
    base::Status has_only(std::initializer_list<std::string_view> fields) const {
        if (!is_there()) return {};
        if (!value_->is_object()) return fault("must be a mapping");
        for (const auto& entry : value_->get_object())
            if (std::find(fields.begin(), fields.end(), std::string_view(entry.key())) ==
                fields.end())
                return fault("the field " + std::string(entry.key()) + " is not supported");
        return {};
    }
    Part at(std::string_view field) const {
        const auto* object = value_ == nullptr ? nullptr : value_->if_object();
        return {object == nullptr ? nullptr : object->if_contains(field),
                path_ + "." + std::string(field)};
    }
    std::vector<Part> items() const {
        std::vector<Part> out;
        const auto* list = value_ == nullptr ? nullptr : value_->if_array();
        for (std::size_t i = 0; list != nullptr && i < list->size(); ++i)
            out.emplace_back(&(*list)[i], fmt::format("{}[{}]", path_, i));
        return out;
    }
    std::string text() const { return is_there() ? to_text(*value_) : ""; }
    bool flag() const { return is_there() && value_->is_bool() && value_->get_bool(); }
    base::Result<std::optional<std::int64_t>> number() const {
        if (!is_there()) return std::optional<std::int64_t>();
        if (const auto* n = value_->if_int64()) return std::optional(*n);
        return fault("must be an integer");
    }
    std::map<std::string, std::string> texts() const {
        std::map<std::string, std::string> out;
        if (is_there() && value_->is_object())
            for (const auto& entry : value_->get_object())
                out[entry.key()] = to_text(entry.value());
        return out;
    }

  private:
    const json::value* value_;
    std::string path_;
};

base::Result<Template> read_template(const Part& part) {
    // As KWOK, without the blanks around it.
    auto out = Template::parse(part.text());
    if (!out) return part.fault(out.error().message);
    return out;
}

base::Result<Expression> read_expression(const Part& part, bool is_cel) {
    auto out = is_cel ? Expression::cel(part.text()) : Expression::jq(part.text());
    if (!out) return part.fault(out.error().message);
    return out;
}

// {expressionFrom: jq}, {jq: {expression}}, {cel: {expression}}
base::Result<Amount> read_amount(const Part& fixed, const Part& from) {
    Amount out;
    TRY(out.fixed, fixed.number());
    if (!from.is_there()) return out;
    TRY_VOID(from.has_only({"expressionFrom", "jq", "cel"}));
    const bool is_cel = from.at("cel").is_there();
    const Part text = is_cel                     ? from.at("cel").at("expression")
                      : from.at("jq").is_there() ? from.at("jq").at("expression")
                                                 : from.at("expressionFrom");
    TRY(out.from, read_expression(text, is_cel));
    return out;
}

base::Result<Requirement> read_requirement(const Part& part) {
    using Op = Requirement::Op;
    TRY_VOID(part.has_only({"key", "operator", "values", "jq", "cel"}));
    Requirement out;
    if (part.at("cel").is_there()) {
        out.op = Op::kHolds;
        TRY(out.expression, read_expression(part.at("cel").at("expression"), true));
        return out;
    }
    const Part jq = part.at("jq").is_there() ? part.at("jq") : part;
    TRY(out.expression, read_expression(jq.at("key"), false));
    const std::string op = jq.at("operator").text();
    constexpr std::pair<std::string_view, Op> kOps[] = {{"In", Op::kIn},
                                                        {"NotIn", Op::kNotIn},
                                                        {"Exists", Op::kExists},
                                                        {"DoesNotExist", Op::kDoesNotExist}};
    const auto known = std::find_if(std::begin(kOps), std::end(kOps),
                                    [&](const auto& entry) { return entry.first == op; });
    if (known == std::end(kOps)) return jq.fault("operator \"" + op + "\" is not supported");
    out.op = known->second;
    for (const auto& value : jq.at("values").items())
        out.values.push_back(value.text());
    if (out.values.empty() == (out.op == Op::kIn || out.op == Op::kNotIn))
        return jq.fault(out.values.empty() ? "requires values"
                                           : "must not have values with this operator");
    return out;
}

FinalizerStep read_finalizers(const Part& part) {
    FinalizerStep out;
    for (const auto& item : part.at("add").items())
        out.add.push_back(item.at("value").text());
    for (const auto& item : part.at("remove").items())
        out.remove.push_back(item.at("value").text());
    out.empty = part.at("empty").flag();
    return out;
}

base::Result<PatchStep> read_patch(const Part& part) {
    using Type = PatchStep::Type;
    TRY_VOID(part.has_only({"subresource", "root", "template", "type"}));
    PatchStep out;
    out.subresource = part.at("subresource").text();
    out.root = part.at("root").text();
    TRY(out.text, read_template(part.at("template")));
    const std::string type = part.at("type").text();
    out.type = type == "json"        ? Type::kJson
               : type == "merge"     ? Type::kMerge
               : type == "strategic" ? Type::kStrategic
                                     : Type::kDefault;
    if (out.type == Type::kDefault && !type.empty())
        return part.fault("type \"" + type + "\" is not supported");
    return out;
}

base::Result<std::vector<Step>> read_step(const Part& part) {
    TRY_VOID(part.has_only({"event", "finalizers", "delete", "patch", "apply"}));
    std::vector<Step> out;
    if (const Part event = part.at("event"); event.is_there())
        out.push_back(EventStep{event.at("type").text(), event.at("reason").text(),
                                event.at("message").text()});
    if (part.at("finalizers").is_there()) out.push_back(read_finalizers(part.at("finalizers")));
    if (part.at("delete").flag()) out.push_back(DeleteStep());
    if (part.at("patch").is_there()) {
        TRY(PatchStep patch, read_patch(part.at("patch")));
        out.push_back(std::move(patch));
    }
    if (const Part apply = part.at("apply"); apply.is_there()) {
        TRY_VOID(apply.has_only({"subresource", "template", "type"}));
        ApplyStep step;
        step.subresource = apply.at("subresource").text();
        const std::string type = apply.at("type").text();
        step.is_strategic = type.empty() || type == "apply" || type == "strategic";
        if (!step.is_strategic && type != "merge")
            return apply.fault("type \"" + type + "\" is not supported");
        TRY(step.text, read_template(apply.at("template")));
        out.push_back(std::move(step));
    }
    return out;
}

// The older form: an event, finalizers, patches, or a template of the status, then the end.
base::Result<std::vector<Step>> read_next(const Part& next) {
    TRY_VOID(next.has_only(
        {"event", "finalizers", "delete", "patches", "statusTemplate", "statusSubresource"}));
    std::vector<Step> out;
    if (const Part event = next.at("event"); event.is_there())
        out.push_back(EventStep{event.at("type").text(), event.at("reason").text(),
                                event.at("message").text()});
    if (next.at("finalizers").is_there()) out.push_back(read_finalizers(next.at("finalizers")));
    for (const auto& item : next.at("patches").items()) {
        TRY(PatchStep patch, read_patch(item));
        out.push_back(std::move(patch));
    }
    if (next.at("patches").items().empty() && next.at("statusTemplate").is_there()) {
        PatchStep patch;
        patch.root = "status";
        const Part subresource = next.at("statusSubresource");
        patch.subresource = subresource.is_there() ? subresource.text() : "status";
        TRY(patch.text, read_template(next.at("statusTemplate")));
        out.push_back(std::move(patch));
    }
    if (next.at("delete").flag()) out.push_back(DeleteStep());
    return out;
}

base::Result<const api::ResourceInfo*> read_resource(const Part& part) {
    TRY_VOID(part.has_only({"apiGroup", "kind"}));
    const std::string version = part.at("apiGroup").is_there() ? part.at("apiGroup").text() : "v1";
    const auto* out = api::find_kind(version, part.at("kind").text());
    if (out != nullptr) return out;
    return part.fault("unknown kind " + part.at("kind").text() + " in " + version);
}

base::Result<std::optional<Stage>> read_stage(const json::value& document) {
    const std::string name = Part(&document, "").at("metadata").at("name").text();
    const Part spec = Part(&document, "stage " + name).at("spec");
    TRY_VOID(spec.has_only({"resourceRef", "selector", "weight", "weightFrom", "delay", "next",
                            "steps", "immediateNextStage"}));
    if (!spec.at("selector").is_there()) {
        LOG_WARN("stages", "ignoring stage {}: without spec.selector it matches nothing", name);
        return std::optional<Stage>();
    }
    Stage out;
    out.name = name;
    TRY(out.resource, read_resource(spec.at("resourceRef")));
    const Part selector = spec.at("selector");
    TRY_VOID(selector.has_only({"matchLabels", "matchAnnotations", "matchExpressions"}));
    out.labels = selector.at("matchLabels").texts();
    out.annotations = selector.at("matchAnnotations").texts();
    for (const auto& item : selector.at("matchExpressions").items()) {
        TRY(Requirement requirement, read_requirement(item));
        out.requirements.push_back(std::move(requirement));
    }
    TRY(out.weight, read_amount(spec.at("weight"), spec.at("weightFrom")));
    const Part delay = spec.at("delay");
    TRY_VOID(delay.has_only({"durationMilliseconds", "durationFrom", "jitterDurationMilliseconds",
                             "jitterDurationFrom"}));
    TRY(out.delay_ms, read_amount(delay.at("durationMilliseconds"), delay.at("durationFrom")));
    if (delay.is_there() && !out.delay_ms.fixed) out.delay_ms.fixed = 0;
    TRY(out.jitter_ms,
        read_amount(delay.at("jitterDurationMilliseconds"), delay.at("jitterDurationFrom")));
    for (const auto& item : spec.at("steps").items()) {
        TRY(auto steps, read_step(item));
        std::move(steps.begin(), steps.end(), std::back_inserter(out.steps));
    }
    if (out.steps.empty()) {
        TRY(out.steps, read_next(spec.at("next")));
    }
    return std::optional(std::move(out));
}

}  // namespace

base::Result<std::vector<Stage>> read_stages(std::string_view text, std::string_view name) {
    TRY(const auto documents, api::read_yaml_documents(text, name));
    std::vector<Stage> out;
    for (const auto& document : documents) {
        const Part part(&document, "");
        if (part.at("apiVersion").text().find("kwok.x-k8s.io/") == std::string::npos)
            return base::invalid_argument(
                "a document's apiVersion is not in the group kwok.x-k8s.io");
        if (const std::string kind = part.at("kind").text(); kind != "Stage") {
            LOG_WARN("stages", "ignoring a document of kind \"{}\": only Stage is supported", kind);
            continue;
        }
        TRY(auto stage, read_stage(document));
        if (stage) out.push_back(std::move(*stage));
    }
    return out;
}

}  // namespace tools::stages
