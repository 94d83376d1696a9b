#include "controllers/workloads/autoscaler_metrics.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <map>

#include "api/quantity.h"
#include "api/selector.h"

namespace controllers {
namespace {

using api::autoscalingv2::MetricIdentifier;
using api::autoscalingv2::MetricSpec;
using api::autoscalingv2::MetricTarget;
using api::autoscalingv2::MetricValueStatus;

std::int64_t milli(const api::resource::Quantity& amount) {
    return api::Quantity::from(amount).milli_value();
}

api::resource::Quantity amount(std::int64_t milli, bool is_memory = false) {
    using Format = api::Quantity::Format;
    return api::Quantity::of_milli(milli, is_memory ? Format::kBinarySi : Format::kDecimalSi)
        .to_message();
}

// As Go prints it, since upstream's messages have it so.
std::string go_text(const MetricIdentifier& metric) {
    if (!metric.has_selector()) return "nil";
    const auto& selector = metric.selector();
    std::string out = "&LabelSelector{MatchLabels:map[string]string{";
    const std::map<std::string, std::string> sorted(selector.matchlabels().begin(),
                                                    selector.matchlabels().end());
    for (const auto& [key, value] : sorted)
        out += key + ": " + value + ",";
    out += "},MatchExpressions:[]LabelSelectorRequirement{";
    for (const auto& e : selector.matchexpressions())
        out += fmt::format("LabelSelectorRequirement{{Key:{},Operator:{},Values:[{}],}},", e.key(),
                           e.operator_(), fmt::join(e.values(), " "));
    return out + "},}";
}

base::Result<std::string> selector_of(const MetricIdentifier& metric) {
    if (!metric.has_selector()) return std::string();
    TRY(const auto read, api::LabelSelector::from(metric.selector()));
    return read.to_string();
}

std::string external_name(const MetricIdentifier& metric) {
    return "external metric " + metric.name() + "(" + go_text(metric) + ")";
}

// By its value, or by what each pod has of it.
base::Result<Proposal> by_target(const ScaledPods& scaled, std::int64_t measured,
                                 const MetricTarget& target, bool is_share,
                                 MetricValueStatus* current) {
    if (is_share) {
        const Proposal out = by_share(scaled, measured, milli(target.averagevalue()));
        *current->mutable_averagevalue() = amount(out.usage);
        return out;
    }
    TRY(const Proposal out, by_value(scaled, measured, milli(target.value())));
    *current->mutable_value() = amount(out.usage);
    return out;
}

}  // namespace

std::string failure_reason(const MetricSpec& metric) {
    const std::string& type = metric.type();
    const bool is_known = type == "Resource" || type == "ContainerResource" || type == "Pods" ||
                          type == "Object" || type == "External";
    return is_known ? "FailedGet" + type + "Metric" : "InvalidMetricSourceType";
}

std::string failure_context(const MetricSpec& metric) {
    const std::string& type = metric.type();
    if (type == "Resource")
        return "failed to get " + metric.resource().name() + " resource metric value";
    if (type == "ContainerResource")
        return fmt::format("failed to get {} container metric value",
                           metric.containerresource().container());
    if (type == "Pods") return "failed to get pods metric value";
    if (type == "Object") {
        const bool is_share = metric.object().target().type() == "AverageValue";
        const std::string& name = metric.object().metric().name();
        return "failed to get object metric value" +
               (is_share ? ": failed to get " + name + " object metric" : "");
    }
    const std::string& name = metric.external().metric().name();
    return fmt::format("failed to get {} external metric value: failed to get {}", name,
                       metric.external().target().has_averagevalue() ? name + " external metric"
                                                                     : "external metric " + name);
}

base::Task<MetricAnswer> AutoscalerMetrics::ask(MetricSpec metric, std::string namespace_name,
                                                std::string selector, ScaledPods scaled) {
    const std::string type = metric.type();
    if (type == "Resource" || type == "ContainerResource")
        co_return co_await resource(std::move(metric), std::move(namespace_name),
                                    std::move(selector), std::move(scaled));
    if (type == "Pods")
        co_return co_await pods(metric.pods(), std::move(namespace_name), std::move(selector),
                                std::move(scaled));
    if (type == "Object")
        co_return co_await object(metric.object(), std::move(namespace_name), std::move(scaled));
    if (type == "External")
        co_return co_await external(metric.external(), std::move(namespace_name),
                                    std::move(scaled));
    co_return base::invalid_argument("unknown metric source type \"" + type + "\"");
}

base::Task<MetricAnswer> AutoscalerMetrics::resource(MetricSpec metric, std::string namespace_name,
                                                     std::string selector, ScaledPods scaled) {
    const bool is_part = metric.type() == "ContainerResource";
    const auto& part = metric.containerresource();
    const std::string& resource = is_part ? part.name() : metric.resource().name();
    const std::string& container = part.container();
    const MetricTarget& target = is_part ? part.target() : metric.resource().target();
    const bool by_amount = target.has_averagevalue();
    const std::string context =
        fmt::format("failed to get {} {}", resource, by_amount ? "usage" : "utilization");
    auto samples = co_await metrics_.resource(std::move(namespace_name), std::move(selector),
                                              resource, container);
    if (!samples)
        co_return samples.error()
            .with_context("unable to get metrics for resource " + resource)
            .with_context(context);
    const auto proposal =
        by_amount ? by_average(scaled, std::move(*samples), resource, milli(target.averagevalue()))
                  : by_utilization(scaled, std::move(*samples), resource, container,
                                   target.averageutilization());
    if (!proposal) co_return proposal.error().with_context(context);
    MetricAnswer out;
    out.replicas = proposal->replicas;
    out.name = resource + (by_amount || !is_part ? " resource" : " container resource");
    if (!by_amount) out.name += " utilization (percentage of request)";
    MetricValueStatus current;
    *current.mutable_averagevalue() = amount(proposal->usage, resource == "memory");
    if (!by_amount) current.set_averageutilization(proposal->percent);
    out.status.set_type(metric.type());
    if (is_part) {
        out.status.mutable_containerresource()->set_name(resource);
        out.status.mutable_containerresource()->set_container(container);
        *out.status.mutable_containerresource()->mutable_current() = std::move(current);
    } else {
        out.status.mutable_resource()->set_name(resource);
        *out.status.mutable_resource()->mutable_current() = std::move(current);
    }
    co_return out;
}

base::Task<MetricAnswer> AutoscalerMetrics::pods(api::autoscalingv2::PodsMetricSource metric,
                                                 std::string namespace_name, std::string selector,
                                                 ScaledPods scaled) {
    const std::string name = metric.metric().name();
    CO_TRY(std::string which, selector_of(metric.metric()));
    auto samples = co_await metrics_.of_pods(std::move(namespace_name), std::move(selector), name,
                                             std::move(which));
    if (!samples) co_return samples.error().with_context("unable to get metric " + name);
    CO_TRY(const Proposal proposal,
           by_average(scaled, std::move(*samples), "", milli(metric.target().averagevalue())));
    MetricAnswer out;
    out.replicas = proposal.replicas;
    out.name = "pods metric " + name;
    out.status.set_type("Pods");
    *out.status.mutable_pods()->mutable_metric() = metric.metric();
    *out.status.mutable_pods()->mutable_current()->mutable_averagevalue() = amount(proposal.usage);
    co_return out;
}

base::Task<MetricAnswer> AutoscalerMetrics::object(api::autoscalingv2::ObjectMetricSource metric,
                                                   std::string namespace_name, ScaledPods scaled) {
    const auto& of = metric.describedobject();
    const std::string name = metric.metric().name();
    const bool is_share = metric.target().type() == "AverageValue";
    if (is_share ? !metric.target().has_averagevalue() : !metric.target().has_value())
        co_return base::invalid_argument(
            "invalid object metric source: neither a value target nor an average value target was "
            "set");
    CO_TRY(std::string which, selector_of(metric.metric()));
    const std::string context = fmt::format("unable to get metric {} on {} {}/{}", name, of.kind(),
                                            namespace_name, of.name());
    const auto resource = kinds_.find(of.apiversion(), of.kind());
    if (!resource) co_return resource.error().with_context(context);
    const auto measured = co_await metrics_.of_object(
        std::move(namespace_name), (*resource)->qualified(), of.name(), name, std::move(which));
    if (!measured) co_return measured.error().with_context(context);
    MetricAnswer out;
    out.status.set_type("Object");
    auto* status = out.status.mutable_object();
    CO_TRY(const Proposal proposal,
           by_target(scaled, *measured, metric.target(), is_share, status->mutable_current()));
    *status->mutable_metric() = metric.metric();
    *status->mutable_describedobject() = of;
    out.replicas = proposal.replicas;
    out.name = is_share ? external_name(metric.metric()) : of.kind() + " metric " + name;
    co_return out;
}

base::Task<MetricAnswer> AutoscalerMetrics::external(
    api::autoscalingv2::ExternalMetricSource metric, std::string namespace_name,
    ScaledPods scaled) {
    const std::string name = metric.metric().name();
    const bool is_share = metric.target().has_averagevalue();
    CO_TRY(std::string which, selector_of(metric.metric()));
    const std::string context = fmt::format("unable to get external metric {}/{}/{}",
                                            namespace_name, name, go_text(metric.metric()));
    const auto measured =
        co_await metrics_.external(std::move(namespace_name), name, std::move(which));
    if (!measured) co_return measured.error().with_context(context);
    MetricAnswer out;
    out.status.set_type("External");
    auto* status = out.status.mutable_external();
    CO_TRY(const Proposal proposal,
           by_target(scaled, *measured, metric.target(), is_share, status->mutable_current()));
    *status->mutable_metric() = metric.metric();
    out.replicas = proposal.replicas;
    out.name = external_name(metric.metric());
    co_return out;
}

}  // namespace controllers
