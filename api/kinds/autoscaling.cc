// The group autoscaling: horizontal pod autoscalers, in the version in which they are stored. What
// they measure: metrics.h.

#include "api/names.h"
#include "api/proto/autoscaling_v2.pb.h"
#include "api/quantity.h"
#include "api/release.h"
#include "api/kinds/groups.h"
#include "api/kinds/metrics.h"
#include "api/kinds/shared.h"

namespace kinds {

namespace {

using api::autoscalingv2::HorizontalPodAutoscaler;

void check_target(const api::autoscalingv2::CrossVersionObjectReference& target, const Place& at) {
    check_scaled_object(target, at);
    const std::string& version = target.apiversion();
    if (version.find('/') == version.npos && target.kind() != "ReplicationController")
        (at / "apiVersion").invalid(version, "apiVersion must specify API group");
}

void check_policy(const api::autoscalingv2::HPAScalingPolicy& policy, const Place& at) {
    constexpr std::int32_t kLongest = 1800;
    (at / "type").is_one_of(policy.type(), {"Percent", "Pods"});
    (at / "value").is_positive(policy.value());
    (at / "periodSeconds").is_positive(policy.periodseconds());
    if (policy.periodseconds() > kLongest)
        (at / "periodSeconds")
            .invalid_number(policy.periodseconds(), "must be less than or equal to 1800");
}

void check_behavior(const api::autoscalingv2::HPAScalingRules& rules, const Place& at) {
    constexpr std::int32_t kLongest = 3600;
    const Place window = at / "stabilizationWindowSeconds";
    const std::int32_t seconds = rules.stabilizationwindowseconds();
    if (seconds < 0) window.invalid_number(seconds, "must be greater than or equal to zero");
    if (seconds > kLongest) window.invalid_number(seconds, "must be less than or equal to 3600");
    if (rules.has_selectpolicy())
        (at / "selectPolicy").is_one_of(rules.selectpolicy(), {"Disabled", "Max", "Min"});
    if (rules.policies().empty()) (at / "policies").required("must specify at least one Policy");
    for (int i = 0; i < rules.policies_size(); ++i)
        check_policy(rules.policies(i), (at / "policies")[i]);
    if (api::Quantity::from(rules.tolerance()).sign() < 0)
        (at / "tolerance")
            .invalid(rules.tolerance().string(), "must be greater than or equal to 0");
}

void check_autoscaler(const HorizontalPodAutoscaler& scaler, const Place& root) {
    const auto& spec = scaler.spec();
    const Place at = root / "spec";
    const Place most = at / "maxReplicas";
    const char* above_zero = "must be greater than or equal to 1";
    if (api::is_enabled("HPAScaleToZero"))
        (at / "minReplicas").is_not_negative(spec.minreplicas());
    else if (spec.minreplicas() < 1)
        (at / "minReplicas").invalid_number(spec.minreplicas(), above_zero);
    if (spec.maxreplicas() == 0)
        most.required();
    else if (spec.maxreplicas() < 0)
        most.invalid_number(spec.maxreplicas(), above_zero);
    if (spec.maxreplicas() < spec.minreplicas())
        most.invalid_number(spec.maxreplicas(), "must be greater than or equal to `minReplicas`");
    check_target(spec.scaletargetref(), at / "scaleTargetRef");
    check_metrics(spec, at / "metrics");
    if (!spec.has_behavior()) return;
    const Place behavior = at / "behavior";
    if (spec.behavior().has_scaleup())
        check_behavior(spec.behavior().scaleup(), behavior / "scaleUp");
    if (spec.behavior().has_scaledown())
        check_behavior(spec.behavior().scaledown(), behavior / "scaleDown");
}

void check_autoscaler_status(const HorizontalPodAutoscaler& now,
                             const HorizontalPodAutoscaler& /*old*/, const Place& at) {
    check_counts({{"currentReplicas", now.status().currentreplicas()},
                  {"desiredReplicas", now.status().desiredreplicas()}},
                 at / "status");
    for (int i = 0; i < now.status().conditions_size(); ++i)
        ((at / "status" / "conditions")[i] / "observedGeneration")
            .is_not_negative(now.status().conditions(i).observedgeneration());
}

// --- its row in a table

constexpr int kShown = 2;
const std::string kUnknown = "<unknown>";

std::string percent(bool known, std::int32_t value, const char* otherwise) {
    return known ? fmt::format("{}%", value) : std::string(otherwise);
}

std::string amount(bool known, const api::resource::Quantity& q) {
    return known ? q.string() : kUnknown;
}

// A resource's target is an amount a pod or a share of what it asks for.
std::string of_resource(const std::string& name, const api::autoscalingv2::MetricTarget& target,
                        const api::autoscalingv2::MetricValueStatus* now) {
    if (target.has_averagevalue())
        return fmt::format(
            "{}: {}/{}", name,
            now == nullptr ? kUnknown : amount(now->has_averagevalue(), now->averagevalue()),
            target.averagevalue().string());
    return fmt::format(
        "{}: {}/{}", name,
        now == nullptr
            ? kUnknown
            : percent(now->has_averageutilization(), now->averageutilization(), "<unknown>"),
        percent(target.has_averageutilization(), target.averageutilization(), "<auto>"));
}

std::string of_value(const api::autoscalingv2::MetricTarget& target,
                     const api::autoscalingv2::MetricValueStatus* now, bool tell_average) {
    const bool average = target.has_averagevalue();
    std::string current = kUnknown;
    if (now != nullptr)
        current = average ? amount(now->has_averagevalue(), now->averagevalue())
                          : amount(now->has_value(), now->value());
    return fmt::format("{}/{}{}", current,
                       (average ? target.averagevalue() : target.value()).string(),
                       average && tell_average ? " (avg)" : "");
}

std::string metric(const api::autoscalingv2::MetricSpec& spec,
                   const api::autoscalingv2::MetricStatus* now) {
    if (spec.type() == "Resource")
        return of_resource(
            spec.resource().name(), spec.resource().target(),
            now != nullptr && now->has_resource() ? &now->resource().current() : nullptr);
    if (spec.type() == "ContainerResource")
        return of_resource(spec.containerresource().name(), spec.containerresource().target(),
                           now != nullptr && now->has_containerresource()
                               ? &now->containerresource().current()
                               : nullptr);
    if (spec.type() == "Pods")
        return of_value(spec.pods().target(),
                        now != nullptr && now->has_pods() ? &now->pods().current() : nullptr,
                        false);
    if (spec.type() == "Object")
        return of_value(spec.object().target(),
                        now != nullptr && now->has_object() ? &now->object().current() : nullptr,
                        true);
    if (spec.type() == "External")
        return of_value(
            spec.external().target(),
            now != nullptr && now->has_external() ? &now->external().current() : nullptr, true);
    return "<unknown type>";
}

Cells autoscaler_cells(const HorizontalPodAutoscaler& h, const CellContext& c) {
    std::string targets;
    for (int i = 0; i < h.spec().metrics_size() && i < kShown; ++i) {
        const bool known = i < h.status().currentmetrics_size();
        targets += (i > 0 ? ", " : "") +
                   metric(h.spec().metrics(i), known ? &h.status().currentmetrics(i) : nullptr);
    }
    if (h.spec().metrics_size() > kShown)
        targets += fmt::format(" + {} more...", h.spec().metrics_size() - kShown);
    const auto& target = h.spec().scaletargetref();
    return {h.metadata().name(),
            target.kind() + "/" + target.name(),
            targets.empty() ? "<none>" : targets,
            h.spec().has_minreplicas() ? std::to_string(h.spec().minreplicas()) : "<unset>",
            h.spec().maxreplicas(),
            h.status().currentreplicas(),
            age_of(h, c)};
}

void add_policy(api::autoscalingv2::HPAScalingRules* rules, const char* type, std::int32_t value) {
    auto* policy = rules->add_policies();
    policy->set_type(type);
    policy->set_value(value);
    policy->set_periodseconds(15);
}

void complete_autoscaler(api::autoscalingv2::HorizontalPodAutoscalerSpec* spec) {
    if (spec->metrics().empty()) {
        auto* metric = spec->add_metrics();
        metric->set_type("Resource");
        metric->mutable_resource()->set_name("cpu");
        metric->mutable_resource()->mutable_target()->set_type("Utilization");
        metric->mutable_resource()->mutable_target()->set_averageutilization(80);
    }
    if (!spec->has_behavior()) return;
    auto* up = spec->mutable_behavior()->mutable_scaleup();
    if (!up->has_stabilizationwindowseconds()) up->set_stabilizationwindowseconds(0);
    if (!up->has_selectpolicy()) up->set_selectpolicy("Max");
    if (up->policies().empty()) {
        add_policy(up, "Pods", 4);
        add_policy(up, "Percent", 100);
    }
    auto* down = spec->mutable_behavior()->mutable_scaledown();
    if (!down->has_selectpolicy()) down->set_selectpolicy("Max");
    if (down->policies().empty()) add_policy(down, "Percent", 100);
}

}  // namespace

Rows autoscaling_kinds() {
    return {{"horizontalpodautoscalers",
             {.facts = {.generation = api::is_enabled("HPAGeneration")},
              .check = typed<check_autoscaler>,
              .check_status = typed<check_autoscaler_status>,
              .defaults = {.constants =
                               {{"autoscaling.v1.HorizontalPodAutoscalerSpec", "minReplicas", "1"},
                                {"autoscaling.v2.HorizontalPodAutoscalerSpec", "minReplicas", "1"}},
                           .completions = {{"autoscaling.v2.HorizontalPodAutoscalerSpec",
                                            typed<complete_autoscaler>}}},
              .cells = typed<autoscaler_cells>}}};
}

}  // namespace kinds
