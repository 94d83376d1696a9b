#include "apiserver/http/request_metrics.h"

#include <algorithm>

#include "apiserver/http/context.h"

namespace apiserver {
namespace {

// The authorization verb, and the verb in upstream's metrics.
constexpr std::pair<std::string_view, std::string_view> kMetricVerbs[] = {
    {"create", "POST"}, {"delete", "DELETE"}, {"deletecollection", "DELETE"},
    {"get", "GET"},     {"list", "LIST"},     {"patch", "PATCH"},
    {"update", "PUT"},  {"watch", "WATCH"}};

std::pair<std::string_view, std::string_view> metric_verbs(const RequestInfo& info) {
    for (const auto& verbs : kMetricVerbs)
        if (verbs.first == info.verb) return verbs;
    return {"other", "other"};
}

std::string_view metric_scope(const RequestInfo& info) {
    if (!info.name.empty() || info.verb == "create") return "resource";
    return info.namespace_.empty() ? "cluster" : "namespace";
}

}  // namespace

base::Counter& RequestMetrics::counter_of(const RequestContext& context) {
    const std::string_view verb = metric_verbs(context.info).first;
    const int code = context.exchange->status();
    auto& counter = counters_[{context.resource, verb, code}];
    if (counter == nullptr)
        counter = &base::metrics().counter(
            "apiserver_request_total", "Number of API requests, by verb, resource and status code.",
            {{"verb", std::string(verb)},
             {"resource", context.resource == nullptr ? "" : context.resource->qualified()},
             {"code", std::to_string(code)}});
    return *counter;
}

base::Histogram& RequestMetrics::sli_of(const RequestContext& context) {
    const api::ResourceInfo& resource = *context.resource;
    const RequestInfo& info = context.info;
    std::string_view verb = metric_verbs(info).second;
    if (verb == "PATCH" &&
        context.exchange->header("content-type").starts_with("application/apply-patch"))
        verb = "APPLY";
    const std::string_view scope = metric_scope(info);
    const std::string subresource = resource.subresource(info.subresource) ? info.subresource : "";
    auto& histogram = slis_[{&resource, verb, scope, subresource}];
    if (histogram == nullptr)
        histogram = &base::metrics().histogram(
            "apiserver_request_sli_duration_seconds",
            "Latency of API requests for resources in seconds, without the time spent in admission "
            "webhooks. Watches are excluded.",
            {0.05, 0.1, 0.2, 0.4, 0.6, 0.8, 1, 1.25, 1.5, 2, 3, 4, 5, 6, 8, 10, 15, 20, 30, 45, 60},
            {{"component", "apiserver"},
             {"group", std::string(resource.group)},
             {"resource", std::string(resource.plural)},
             {"scope", std::string(scope)},
             {"subresource", subresource},
             {"verb", std::string(verb)},
             {"version", std::string(resource.version)}});
    return *histogram;
}

void RequestMetrics::observe(const RequestContext& context, std::chrono::duration<double> latency) {
    static auto& all =
        base::metrics().histogram("apiserver_request_duration_seconds",
                                  "Latency of API requests in seconds, from the request headers to "
                                  "the response. Watches are excluded.",
                                  {0.001, 0.005, 0.025, 0.1, 0.5, 1, 5, 30});
    counter_of(context).add();
    if (context.info.verb == "watch") return;
    all.observe(latency.count());
    if (context.resource != nullptr)
        sli_of(context).observe(std::max(0.0, (latency - context.webhook_time).count()));
}

}  // namespace apiserver
