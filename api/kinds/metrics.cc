#include "api/kinds/metrics.h"

#include <algorithm>

#include "api/names.h"
#include "api/proto/autoscaling_v2.pb.h"
#include "api/quantity.h"
#include "api/kinds/core/resources.h"

namespace kinds {

namespace {

using api::autoscalingv2::MetricSpec;
using api::autoscalingv2::MetricTarget;

void check_identifier(const api::autoscalingv2::MetricIdentifier& metric, const Place& at) {
    if (metric.name().empty())
        (at / "name").required("must specify a metric name");
    else
        (at / "name").obeys(metric.name(), api::bad_path_segment);
}

void check_target(const MetricTarget& target, const Place& at) {
    const auto is_positive = [](const api::resource::Quantity& amount, const Place& place) {
        if (api::Quantity::from(amount).sign() <= 0)
            place.invalid(amount.string(), "must be positive");
    };
    const std::string& type = target.type();
    if (type.empty()) (at / "type").required("must specify a metric target type");
    if (type != "Utilization" && type != "Value" && type != "AverageValue")
        (at / "type").invalid(type, "must be either Utilization, Value, or AverageValue");
    if (target.has_value()) is_positive(target.value(), at / "value");
    if (target.has_averagevalue()) is_positive(target.averagevalue(), at / "averageValue");
    if (target.has_averageutilization() && target.averageutilization() < 1)
        (at / "averageUtilization")
            .invalid_number(target.averageutilization(), "must be greater than 0");
}

void check(const api::autoscalingv2::ObjectMetricSource& source, const Place& at) {
    const auto& target = source.target();
    check_scaled_object(source.describedobject(), at / "describedObject");
    check_identifier(source.metric(), at / "metric");
    check_target(target, at / "target");
    if (!target.has_value() && !target.has_averagevalue())
        (at / "target" / "averageValue").required("must set either a target value or averageValue");
}

void check(const api::autoscalingv2::ExternalMetricSource& source, const Place& at) {
    const auto& target = source.target();
    check_identifier(source.metric(), at / "metric");
    check_target(target, at / "target");
    if (!target.has_value() && !target.has_averagevalue())
        (at / "target" / "averageValue")
            .required("must set either a target value for metric or a per-pod target");
    if (target.has_value() && target.has_averagevalue())
        (at / "target" / "value")
            .forbidden("may not set both a target value for metric and a per-pod target");
}

void check(const api::autoscalingv2::PodsMetricSource& source, const Place& at) {
    check_identifier(source.metric(), at / "metric");
    check_target(source.target(), at / "target");
    if (api::Quantity::from(source.target().averagevalue()).sign() <= 0)
        (at / "target" / "averageValue").required("must specify a positive target averageValue");
}

void check_usage(const MetricTarget& target, const Place& at) {
    check_target(target, at);
    if (!target.has_averageutilization() && !target.has_averagevalue())
        (at / "averageUtilization")
            .required("must set either a target raw value or a target utilization");
    if (target.has_averageutilization() && target.has_averagevalue())
        (at / "averageValue")
            .forbidden("may not set both a target raw value and a target utilization");
}

void check(const api::autoscalingv2::ResourceMetricSource& source, const Place& at) {
    if (source.name().empty()) (at / "name").required("must specify a resource name");
    check_usage(source.target(), at / "target");
}

void check(const api::autoscalingv2::ContainerResourceMetricSource& source, const Place& at) {
    api::resource::Quantity any;
    any.set_string("1");
    if (source.name().empty())
        (at / "name").required("must specify a resource name");
    else
        check_container_resource(source.name(), any, at / "name");
    if (source.container().empty())
        (at / "container").required("must specify a container");
    else
        (at / "container").obeys(source.container(), api::bad_dns1123_label);
    check_usage(source.target(), at / "target");
}

void check_metric(const MetricSpec& metric, const Place& at) {
    static constexpr Place::Words kTypes = {"ContainerResource", "External", "Object", "Pods",
                                            "Resource"};
    const Place type = at / "type";
    if (metric.type().empty()) type.required("must specify a metric source type");
    type.is_one_of(metric.type(), kTypes);
    int count = 0;
    const auto look = [&](bool is_set, const auto& source, const char* field) {
        if (is_set && ++count == 1) check(source, at / field);
    };
    look(metric.has_object(), metric.object(), "object");
    look(metric.has_external(), metric.external(), "external");
    look(metric.has_pods(), metric.pods(), "pods");
    look(metric.has_resource(), metric.resource(), "resource");
    look(metric.has_containerresource(), metric.containerresource(), "containerResource");
    const auto fits = [&](const char* named, bool is_set, const char* field) {
        if (metric.type() == named && !is_set)
            (at / field).required("must populate information for the given metric source");
        if (metric.type() != named && is_set && count > 1)
            (at / field).forbidden("must populate the given metric source only");
    };
    fits("ContainerResource", metric.has_containerresource(), "containerResource");
    fits("External", metric.has_external(), "external");
    fits("Object", metric.has_object(), "object");
    fits("Pods", metric.has_pods(), "pods");
    fits("Resource", metric.has_resource(), "resource");
}

}  // namespace

void check_scaled_object(const api::autoscalingv2::CrossVersionObjectReference& object,
                         const Place& at) {
    (at / "kind").needs(object.kind(), api::bad_path_segment);
    (at / "name").needs(object.name(), api::bad_path_segment);
    const std::string& version = object.apiversion();
    if (std::ranges::count(version, '/') > 1)
        (at / "apiVersion").invalid(version, "unexpected GroupVersion string: " + version);
}

void check_metrics(const api::autoscalingv2::HorizontalPodAutoscalerSpec& spec, const Place& at) {
    bool is_seen_without_pods = false;
    for (int i = 0; i < spec.metrics_size(); ++i) {
        check_metric(spec.metrics(i), at[i]);
        const std::string& type = spec.metrics(i).type();
        is_seen_without_pods = is_seen_without_pods || type == "Object" || type == "External";
    }
    if (spec.has_minreplicas() && spec.minreplicas() == 0 && !is_seen_without_pods)
        at.forbidden(
            "must specify at least one Object or External metric to support scaling to zero "
            "replicas");
}

}  // namespace kinds
