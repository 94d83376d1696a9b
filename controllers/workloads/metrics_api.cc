#include "controllers/workloads/metrics_api.h"

#include <fmt/format.h>

#include <boost/json/array.hpp>
#include <boost/json/object.hpp>
#include <limits>

#include "api/codec/json.h"
#include "api/codec/scalars.h"
#include "api/quantity.h"
#include "api/status.h"
#include "base/duration.h"
#include "api/client/query.h"

namespace controllers {
namespace {

namespace json = boost::json;
using std::chrono::seconds;

const json::value& at(const json::value& from, std::string_view field) {
    static const json::value kNone;
    const auto* found = api::find_member(from, field);
    return found == nullptr ? kNone : *found;
}

// Empty where there is none.
const json::array& array(const json::value& from, std::string_view field) {
    static const json::array kNone;
    const auto* found = at(from, field).if_array();
    return found == nullptr ? kNone : *found;
}

// Quantities are texts, or numbers where somebody writes them so.
base::Result<std::int64_t> milli(const json::value& amount) {
    const auto* written = amount.if_string();
    TRY(const auto read, api::Quantity::parse(written != nullptr ? std::string_view(*written)
                                                                 : api::json_text(amount)));
    return read.milli_value();
}

base::Result<WallTime> time(const json::value& from) {
    const std::string written = api::string_member(from, "timestamp");
    if (written.empty()) return WallTime();
    TRY(const auto read, api::codec::parse_rfc3339(written, false));
    return WallTime(seconds(read.seconds));
}

std::int64_t capped_sum(std::int64_t a, std::int64_t b) {
    std::int64_t out = 0;
    return __builtin_add_overflow(a, b, &out) ? std::numeric_limits<std::int64_t>::max() : out;
}

}  // namespace

base::Result<Samples> read_pod_metrics(const json::value& list, const std::string& resource,
                                       const std::string& container) {
    Samples out;
    for (const auto& pod : array(list, "items")) {
        Sample sample;
        TRY(sample.at, time(pod));
        if (const std::string window = api::string_member(pod, "window"); !window.empty()) {
            TRY(const std::int64_t nanos, base::parse_go_duration(window));
            sample.window = std::chrono::duration_cast<seconds>(std::chrono::nanoseconds(nanos));
        }
        bool found = false;
        bool lacks = false;
        for (const auto& c : array(pod, "containers")) {
            if (!container.empty() && api::string_member(c, "name") != container) continue;
            const auto& used = at(at(c, "usage"), resource);
            found = true;
            lacks = lacks || used.is_null();
            if (used.is_null()) continue;
            TRY(const std::int64_t value, milli(used));
            sample.value = capped_sum(sample.value, value);
        }
        if (found && !lacks) out[api::string_member(at(pod, "metadata"), "name")] = sample;
    }
    return out;
}

base::Result<Samples> read_metric_values(const json::value& list) {
    Samples out;
    for (const auto& item : array(list, "items")) {
        Sample sample;
        TRY(sample.at, time(item));
        if (const auto* window = at(item, "windowSeconds").if_int64())
            sample.window = seconds(*window);
        else
            sample.window = seconds(60);
        TRY(sample.value, milli(at(item, "value")));
        out[api::string_member(at(item, "describedObject"), "name")] = sample;
    }
    return out;
}

base::Result<std::int64_t> read_external_values(const json::value& list) {
    if (array(list, "items").empty())
        return base::not_found("no metrics returned from external metrics API");
    std::int64_t sum = 0;
    for (const auto& item : array(list, "items")) {
        TRY(const std::int64_t value, milli(at(item, "value")));
        sum = capped_sum(sum, value);
    }
    return sum;
}

base::Task<json::value> MetricsApi::get(std::string path, std::string what) {
    auto answer = co_await client_->get_json(std::move(path));
    if (answer) co_return std::move(*answer);
    // Of what a server said of its own accord, nothing is added.
    const std::string& said = answer.error().message;
    if (said == api::no_such_path().message ||
        said == "the server is currently unable to handle the request")
        co_return base::Error(answer.error().code, fmt::format("{} (get {})", said, what));
    co_return answer.error();
}

base::Task<Samples> MetricsApi::resource(std::string namespace_name, std::string selector,
                                         std::string resource, std::string container) {
    std::string path = "/apis/metrics.k8s.io/v1beta1/namespaces/" + namespace_name + "/pods";
    api::add_query(&path, "labelSelector", selector);
    const auto list = co_await get(std::move(path), "pods.metrics.k8s.io");
    if (!list)
        co_return list.error().with_context("unable to fetch metrics from resource metrics API");
    if (array(*list, "items").empty())
        co_return base::not_found("no metrics returned from resource metrics API");
    co_return read_pod_metrics(*list, resource, container);
}

base::Task<std::string> MetricsApi::custom_root() {
    const std::string group = "/apis/custom.metrics.k8s.io/";
    if (!custom_version_.empty()) co_return group + custom_version_;
    // By version, because the in-process client does not serve the discovery document of a group.
    static constexpr const char* kVersions[] = {"v1beta2", "v1beta1"};
    base::Error why = base::not_found("no custom metrics API (custom.metrics.k8s.io) registered");
    for (const char* version : kVersions) {
        const auto found = co_await client_->get_json(group + version);
        if (found) {
            custom_version_ = version;
            co_return group + version;
        }
        if (!api::is_not_found(found.error())) why = found.error();
    }
    co_return why;
}

base::Task<Samples> MetricsApi::of_pods(std::string namespace_name, std::string selector,
                                        std::string metric, std::string metric_selector) {
    constexpr const char* kContext = "unable to fetch metrics from custom metrics API";
    auto root = co_await custom_root();
    if (!root) co_return root.error().with_context(kContext);
    std::string path =
        *root + "/namespaces/" + namespace_name + "/pods/%2A/" + api::path_part(metric);
    api::add_query(&path, "labelSelector", selector);
    api::add_query(&path, "metricLabelSelector", metric_selector);
    const auto list = co_await get(std::move(path), "pods.custom.metrics.k8s.io");
    if (!list) {
        custom_version_.clear();
        co_return list.error().with_context(kContext);
    }
    CO_TRY(Samples out, read_metric_values(*list));
    if (out.empty()) co_return base::not_found("no metrics returned from custom metrics API");
    co_return out;
}

base::Task<std::int64_t> MetricsApi::of_object(std::string namespace_name, std::string resource,
                                               std::string name, std::string metric,
                                               std::string metric_selector) {
    constexpr const char* kContext = "unable to fetch metrics from custom metrics API";
    auto root = co_await custom_root();
    if (!root) co_return root.error().with_context(kContext);
    std::string path = *root + "/namespaces/" + namespace_name;
    path +=
        resource == "namespaces" ? "/metrics/" : "/" + resource + "/" + api::path_part(name) + "/";
    path += api::path_part(metric);
    api::add_query(&path, "metricLabelSelector", metric_selector);
    const auto list = co_await get(std::move(path), resource + ".custom.metrics.k8s.io");
    if (!list) {
        custom_version_.clear();
        co_return list.error().with_context(kContext);
    }
    CO_TRY(const Samples values, read_metric_values(*list));
    if (values.size() != 1)
        co_return base::not_found(
            fmt::format("{}: the custom metrics API server returned {} results when we asked for "
                        "exactly one",
                        kContext, values.size()));
    co_return values.begin()->second.value;
}

base::Task<std::int64_t> MetricsApi::external(std::string namespace_name, std::string metric,
                                              std::string metric_selector) {
    std::string path = "/apis/external.metrics.k8s.io/v1beta1/namespaces/" + namespace_name + "/" +
                       api::path_part(metric);
    api::add_query(&path, "labelSelector", metric_selector);
    const auto list = co_await get(std::move(path), metric + ".external.metrics.k8s.io");
    if (!list)
        co_return list.error().with_context("unable to fetch metrics from external metrics API");
    co_return read_external_values(*list);
}

}  // namespace controllers
