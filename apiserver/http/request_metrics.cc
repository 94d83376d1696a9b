#include "apiserver/http/request_metrics.h"

#include <algorithm>
#include <boost/unordered/unordered_flat_map.hpp>
#include <functional>

#include "apiserver/http/context.h"
#include "apiserver/http/request_series.h"
#include "base/clock.h"

namespace apiserver {
namespace {

struct MetricVerb {
    Verb verb;
    const char* label;
    const char* method;
};
constexpr MetricVerb kMetricVerbs[] = {
    {Verb::kGet, "GET", "GET"},          {Verb::kUpdate, "PUT", "PUT"},
    {Verb::kPatch, "PATCH", "PATCH"},    {Verb::kCreate, "POST", "POST"},
    {Verb::kList, "LIST", "GET"},        {Verb::kWatch, "WATCH", "GET"},
    {Verb::kDelete, "DELETE", "DELETE"}, {Verb::kDeleteCollection, "DELETE", "DELETE"}};
constexpr MetricVerb kOtherVerb{Verb::kOther, "other", "other"};

const MetricVerb& metric_verb(Verb verb) {
    const auto* found = std::ranges::find(kMetricVerbs, verb, &MetricVerb::verb);
    return found != std::end(kMetricVerbs) ? *found : kOtherVerb;
}

// Only these live as long as the process, so that their address can identify them.
bool is_in_built_in_table(const api::ResourceInfo* resource) {
    const auto& all = api::all_resources();
    return std::less_equal<>()(all.data(), resource) &&
           std::less<>()(resource, all.data() + all.size());
}

// The paths besides resources that upstream counts, as their label; "" for any other.
const char* counted_path(const RequestInfo& info) {
    // The load balancer's probes would outnumber the real requests of a small cluster.
    if (info.flag("balancer")) return "";
    for (const char* path : {"/healthz", "/livez", "/readyz", "/api", "/apis"})
        if (info.path == path) return path;
    return info.path.starts_with("/openapi/v3") ? "openapi/v3" : "";
}

// What selects a RequestSeries. The pointers are to literals or into the table of built-in
// resources.
struct SeriesKey {
    const api::ResourceInfo* built_in = nullptr;
    std::string custom;  // "group/version/plural"
    const char* subresource = "";
    const char* verb = "";
    const char* scope = "";
    const char* dry_run = "";

    bool operator==(const SeriesKey&) const = default;
    friend std::size_t hash_value(const SeriesKey& key) {
        return boost::hash_value(
            std::tie(key.built_in, key.custom, key.subresource, key.verb, key.scope));
    }
};

// `call.resource` is null for a resource that is not known.
SeriesKey series_key(const RequestMetrics::Call& call) {
    SeriesKey key;
    key.verb = metric_verb(call.verb).label;
    key.scope = call.has_name || call.verb == Verb::kCreate ? "resource"
                : call.has_namespace                        ? "namespace"
                                                            : "cluster";
    const api::ResourceInfo* resource = call.resource;
    if (resource == nullptr) return key;
    if (!is_in_built_in_table(resource)) {
        key.custom = fmt::format("{}/{}/{}", resource->group, resource->version, resource->plural);
        key.subresource = call.subresource == "status"  ? "status"
                          : call.subresource == "scale" ? "scale"
                                                        : "";
        return key;
    }
    key.built_in = resource;
    if (const auto* known =
            call.subresource.empty() ? nullptr : resource->subresource(call.subresource)) {
        key.subresource = known->name.data();
        if (is_connect(known->name)) key.verb = "CONNECT";
    }
    return key;
}

// Whether the server rejected or abandoned the request to protect itself. Disruption budgets,
// webhooks and proxied servers return the same codes for reasons of their own.
bool is_termination(const RequestContext& context) {
    const int status = context.exchange->status();
    if ((status != 429 && status != 504) || context.is_proxied) return false;
    if (context.resource == nullptr) return true;
    if (is_connect(context.info.subresource)) return context.long_running == nullptr;
    return status == 504 ||
           (context.info.subresource != "eviction" && context.webhook_calls.empty());
}

void observe_client_certificate(const net::PeerIdentity* peer) {
    static auto& remaining = base::metrics().histogram(
        "apiserver_client_certificate_expiration_seconds",
        "Remaining lifetime of the client certificate of each request that has one, in seconds.",
        {0, 1800, 3600, 7200, 21600, 43200, 86400, 172800, 345600, 604800, 2592000, 7776000,
         15552000, 31104000});
    if (peer != nullptr && peer->verified)
        remaining.observe(static_cast<double>(
            peer->not_after - std::chrono::system_clock::to_time_t(base::system_now())));
}

}  // namespace

LongRunningRequest::LongRunningRequest(base::Gauge* open, base::Histogram* duration)
    : open_(open), duration_(duration) {
    open_->add(1);
}

LongRunningRequest::~LongRunningRequest() {
    open_->add(-1);
    duration_->observe(base::steady_now() - began_);
}

struct RequestMetrics::Cache {
    // The results are valid until the next call.
    RequestSeries& of(SeriesKey key, const Call& call) {
        // Custom resources come and go. The registry keeps the values.
        constexpr std::size_t kMaxEntries = 10'000;
        if (const auto known = series.find(key); known != series.end()) return known->second;
        if (series.size() >= kMaxEntries) series.clear();
        static auto* custom_resources = new base::LabelLimit(kMaxCustomResources);
        RequestSeries::Labels labels{.verb = key.verb, .scope = key.scope, .dry_run = key.dry_run};
        if (*key.subresource != '\0') labels.subresource = call.subresource;
        if (key.built_in != nullptr ||
            (call.resource != nullptr && custom_resources->admits(key.custom))) {
            labels.group = call.resource->group;
            labels.version = call.resource->version;
            labels.resource = call.resource->plural;
        } else if (*key.scope != '\0') {
            labels.group = labels.version = labels.resource = base::LabelLimit::kOverflow;
        }
        return series.try_emplace(std::move(key), std::move(labels)).first->second;
    }

    RequestSeries& of(const RequestContext& context) {
        const RequestInfo& info = context.info;
        Call call{context.resource, info.verb, info.subresource, !info.name.empty(),
                  !info.namespace_.empty()};
        if (!info.is_resource) {
            SeriesKey key;
            key.verb = metric_verb(info.verb).label;
            call.subresource = key.subresource = counted_path(info);
            return of(std::move(key), call);
        }
        // A request can be terminated before it is routed.
        if (call.resource == nullptr)
            call.resource = api::find_resource(info.api_group, info.api_version, info.resource);
        SeriesKey key = series_key(call);
        if (info.verb == Verb::kPatch &&
            context.exchange->header("content-type").starts_with("application/apply-patch"))
            key.verb = "APPLY";
        if (const auto dry_run = info.param("dryRun"); !dry_run.empty())
            key.dry_run = dry_run == "All" ? "All" : "invalid";
        return of(std::move(key), call);
    }

    boost::unordered_flat_map<SeriesKey, RequestSeries, boost::hash<SeriesKey>> series;
};

RequestMetrics::RequestMetrics() : cache_(std::make_unique<Cache>()) {}
RequestMetrics::~RequestMetrics() = default;

void RequestMetrics::begin(RequestContext& context) {
    if (!context.warnings.empty()) cache_->of(context).mark_deprecated();
    if (!is_long_running(context.info)) return;
    RequestSeries& series = cache_->of(context);
    context.long_running =
        std::make_shared<LongRunningRequest>(&series.long_running(), &series.duration());
}

void RequestMetrics::observe(const RequestContext& context, std::chrono::duration<double> latency) {
    observe_client_certificate(context.exchange->peer().get());
    const RequestInfo& info = context.info;
    const int status = context.exchange->status();
    if (is_termination(context)) {
        cache_->of(context).terminations(status).add();
        // It has reached no handler.
        if (status == 429) return;
    }
    const bool is_counted = info.is_resource
                                ? context.resource != nullptr
                                : *counted_path(info) != '\0' && status != 401 && status != 403;
    if (!is_counted) return;
    RequestSeries& series = cache_->of(context);
    series.requests(status).add();
    if (info.verb == Verb::kWatch && status == 200 && info.flag("sendInitialEvents"))
        series.watch_list().observe(latency.count());
    if (is_long_running(info)) return;
    series.duration().observe(latency.count());
    const std::chrono::duration<double> own = latency - context.webhook_time - context.queue_time;
    if (!series.is_dry_run()) series.sli().observe(std::max(0.0, own.count()));
    if (info.verb == Verb::kGet || info.verb == Verb::kList)
        series.response_sizes().observe(static_cast<double>(context.exchange->response_bytes()));
}

std::string_view RequestMetrics::observe(const Call& call, int status,
                                         std::chrono::nanoseconds latency) {
    RequestSeries& series = cache_->of(series_key(call), call);
    series.requests(status).add();
    if (call.verb != Verb::kWatch) series.duration().observe(latency);
    return metric_verb(call.verb).method;
}

}  // namespace apiserver
