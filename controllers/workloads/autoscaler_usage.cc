#include "controllers/workloads/autoscaler_usage.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <functional>
#include <limits>
#include <set>

#include "api/quantity.h"

namespace controllers {
namespace {

using api::core::Pod;

// Requests and metrics may each be as large as an int64.
using Sum = __int128;

template <class T>
T saturated(Sum value) {
    return static_cast<T>(
        std::clamp<Sum>(value, std::numeric_limits<T>::min(), std::numeric_limits<T>::max()));
}

struct Groups {
    int ready = 0;
    std::set<std::string> unready;  // whose samples, if any, do not count
    std::set<std::string> missing;  // that run, but were not measured
};

// Of a pod that was measured; a CPU works more than usual while its pod starts.
bool is_starting(const Pod& pod, const Sample& sample, const ScaledPods& scaled) {
    const auto* ready = pod_condition(pod, "Ready");
    if (ready == nullptr || !pod.status().has_starttime()) return true;
    const auto started = api::from_time(pod.status().starttime());
    const auto changed = api::from_time(ready->lasttransitiontime());
    const bool is_unready = ready->status() == "False";
    if (started + scaled.cpu_start > scaled.now)
        return is_unready || sample.at < changed + sample.window;
    return is_unready && started + scaled.readiness_delay > changed;
}

// Takes the samples that do not count out of `samples`.
Groups group(const ScaledPods& scaled, const std::string& resource, Samples* samples) {
    Groups out;
    for (const auto& pod : scaled.pods) {
        const std::string& name = pod->metadata().name();
        const auto sample = samples->find(name);
        if (api::is_deleting(*pod) || api::is_terminal(*pod)) {
            samples->erase(name);
        } else if (pod->status().phase() == "Pending") {
            out.unready.insert(name);
            samples->erase(name);
        } else if (sample == samples->end()) {
            out.missing.insert(name);
        } else if (resource == "cpu" && is_starting(*pod, sample->second, scaled)) {
            out.unready.insert(name);
            samples->erase(sample);
        } else {
            ++out.ready;
        }
    }
    return out;
}

std::int32_t whole_pods(double count) {
    constexpr double kMost = std::numeric_limits<std::int32_t>::max();
    return static_cast<std::int32_t>(count > 0 ? std::min(std::ceil(count), kMost) : 0);
}

struct Measured {
    double ratio = 0;  // to the target
    Proposal said;
};
using Measure = std::function<base::Result<Measured>(const Samples&)>;
// What is assumed of a pod that was not measured, when there seem to be too many.
using Assume = std::function<std::int64_t(const std::string& pod)>;

// Where pods are not ready or were not measured, they must not be what makes the difference: they
// are taken to use what speaks against a change.
base::Result<Proposal> propose(const ScaledPods& scaled, const Groups& groups, Samples samples,
                               const Measure& measure, const Assume& assume) {
    TRY(Measured first, measure(samples));
    Proposal out = first.said;
    out.replicas = scaled.wanted;
    const bool is_up = first.ratio > 1;
    const bool with_unready = is_up && !groups.unready.empty();
    if (!with_unready && groups.missing.empty()) {
        if (!scaled.tolerance.holds(first.ratio))
            out.replicas = whole_pods(first.ratio * groups.ready);
        return out;
    }
    if (first.ratio != 1)
        for (const auto& pod : groups.missing)
            samples[pod].value = is_up ? 0 : assume(pod);
    if (with_unready)
        for (const auto& pod : groups.unready)
            samples[pod].value = 0;
    TRY(const Measured second, measure(samples));
    const bool turned =
        (first.ratio < 1 && second.ratio > 1) || (first.ratio > 1 && second.ratio < 1);
    if (turned || scaled.tolerance.holds(second.ratio)) return out;
    const auto wanted = whole_pods(second.ratio * static_cast<double>(samples.size()));
    if (second.ratio < 1 ? wanted < scaled.wanted : wanted > scaled.wanted) out.replicas = wanted;
    return out;
}

base::Status check_pods(const ScaledPods& scaled) {
    if (!scaled.pods.empty()) return {};
    return base::not_found("no pods returned by selector while calculating replica count");
}
base::Status check_samples(const Samples& samples) {
    if (!samples.empty()) return {};
    return base::not_found("did not receive metrics for targeted pods (pods might be unready)");
}

base::Result<std::int64_t> request_of(const Pod& pod, const std::string& resource,
                                      const std::string& container) {
    if (container.empty() && !pod.spec().resources().requests().empty()) {
        const auto requests = api::pod_requests(pod, api::ResizeStatus::kIgnore);
        if (const auto it = requests.find(resource); it != requests.end())
            return it->second.milli_value();
        return base::not_found(fmt::format("missing pod-level request for {} in Pod {}", resource,
                                           pod.metadata().name()));
    }
    Sum sum = 0;
    bool found = container.empty();
    const auto add = [&](const api::core::Container& c) -> base::Status {
        if (!container.empty() && container != c.name()) return {};
        found = true;
        const auto it = c.resources().requests().find(resource);
        if (it == c.resources().requests().end())
            return base::not_found(fmt::format("missing request for {} in container {} of Pod {}",
                                               resource, c.name(), pod.metadata().name()));
        sum += api::Quantity::from(it->second).milli_value();
        return {};
    };
    for (const auto& c : pod.spec().containers())
        TRY_VOID(add(c));
    for (const auto& c : pod.spec().initcontainers())
        if (c.restartpolicy() == "Always") TRY_VOID(add(c));
    if (found) return saturated<std::int64_t>(sum);
    return base::not_found(
        fmt::format("container {} not found in Pod {}", container, pod.metadata().name()));
}

// All in one, as upstream: the percentage is a whole number before it is compared.
base::Result<Measured> utilization(const Samples& samples,
                                   const std::map<std::string, std::int64_t>& requests,
                                   std::int32_t target) {
    Sum used = 0;
    Sum requested = 0;
    std::int64_t count = 0;
    for (const auto& [pod, sample] : samples) {
        const auto request = requests.find(pod);
        if (request == requests.end()) continue;
        used += sample.value;
        requested += request->second;
        ++count;
    }
    if (requested == 0) return base::not_found("no metrics returned matched known pods");
    Measured out;
    out.said.percent = saturated<std::int32_t>(used * 100 / requested);
    out.said.usage = saturated<std::int64_t>(used / count);
    out.ratio = static_cast<double>(out.said.percent) / target;
    return out;
}

}  // namespace

base::Result<Proposal> by_utilization(const ScaledPods& scaled, Samples samples,
                                      const std::string& resource, const std::string& container,
                                      std::int32_t target_percent) {
    TRY_VOID(check_pods(scaled));
    const Groups groups = group(scaled, resource, &samples);
    TRY_VOID(check_samples(samples));
    std::map<std::string, std::int64_t> requests;
    for (const auto& pod : scaled.pods) {
        TRY(requests[pod->metadata().name()], request_of(*pod, resource, container));
    }
    const Measure measure = [&](const Samples& all) {
        return utilization(all, requests, target_percent);
    };
    const Assume assume = [&](const std::string& pod) {
        return saturated<std::int64_t>(Sum{requests.at(pod)} * std::max(100, target_percent) / 100);
    };
    return propose(scaled, groups, std::move(samples), measure, assume);
}

base::Result<Proposal> by_average(const ScaledPods& scaled, Samples samples,
                                  const std::string& resource, std::int64_t target) {
    TRY_VOID(check_pods(scaled));
    const Groups groups = group(scaled, resource, &samples);
    TRY_VOID(check_samples(samples));
    const Measure measure = [target](const Samples& all) -> base::Result<Measured> {
        Sum sum = 0;
        for (const auto& [pod, sample] : all)
            sum += sample.value;
        Measured out;
        out.said.usage = saturated<std::int64_t>(sum / static_cast<Sum>(all.size()));
        out.ratio = static_cast<double>(out.said.usage) / static_cast<double>(target);
        return out;
    };
    const Assume assume = [target](const std::string&) { return target; };
    return propose(scaled, groups, std::move(samples), measure, assume);
}

base::Result<Proposal> by_value(const ScaledPods& scaled, std::int64_t measured,
                                std::int64_t target) {
    Proposal out;
    out.usage = measured;
    out.replicas = scaled.wanted;
    const double ratio = static_cast<double>(measured) / static_cast<double>(target);
    // Where there are none, one is the measure.
    if (scaled.wanted == 0) {
        out.replicas = whole_pods(ratio);
        return out;
    }
    if (scaled.tolerance.holds(ratio)) return out;
    if (const auto some = check_pods(scaled); !some)
        return some.error().with_context("unable to calculate ready pods");
    const auto ready = std::count_if(scaled.pods.begin(), scaled.pods.end(), [](const auto& pod) {
        return pod->status().phase() == "Running" && is_ready(*pod);
    });
    out.replicas = whole_pods(ratio * static_cast<double>(ready));
    return out;
}

Proposal by_share(const ScaledPods& scaled, std::int64_t measured, std::int64_t target) {
    Proposal out;
    out.replicas = scaled.observed;
    const double wanted = static_cast<double>(measured) / static_cast<double>(target);
    if (scaled.observed == 0 || !scaled.tolerance.holds(wanted / scaled.observed))
        out.replicas = whole_pods(wanted);
    if (scaled.observed > 0)
        out.usage = static_cast<std::int64_t>(
            std::ceil(static_cast<double>(measured) / static_cast<double>(scaled.observed)));
    return out;
}

}  // namespace controllers
