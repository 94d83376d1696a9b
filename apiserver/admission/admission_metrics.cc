#include "apiserver/admission/admission_metrics.h"

#include <algorithm>

#include "base/check.h"
#include "base/clock.h"
#include "base/metrics.h"

namespace apiserver {
namespace {

std::string webhook_label(std::string_view name) {
    static auto* names = new base::LabelLimit(500);
    return names->bounded(name);
}

const char* webhook_type(AdmissionPhase phase) {
    return phase == AdmissionPhase::kMutating ? "admit" : "validating";
}

}  // namespace

base::Histogram& AdmissionLatency::create(const char* operation, bool rejected) const {
    const char* const outcome = rejected ? "true" : "false";
    const char* const type = phase_ == AdmissionPhase::kMutating ? "admit" : "validate";
    const std::vector<double> bounds{0.005, 0.025, 0.1, 0.5, 1, 2.5};
    if (of_ == Of::kStep)
        return base::metrics().histogram(
            "apiserver_admission_step_admission_duration_seconds",
            "Latency of all mutating or all validating admission of a write, in seconds.", bounds,
            {{"operation", operation}, {"rejected", outcome}, {"type", type}});
    if (of_ == Of::kController)
        return base::metrics().histogram(
            "apiserver_admission_controller_admission_duration_seconds",
            "Latency of an admission plugin, in seconds.", bounds,
            {{"name", name_}, {"operation", operation}, {"rejected", outcome}, {"type", type}});
    return base::metrics().histogram("apiserver_admission_webhook_admission_duration_seconds",
                                     "Latency of an admission webhook, in seconds.",
                                     {0.005, 0.025, 0.1, 0.5, 1, 2.5, 10, 25},
                                     {{"name", webhook_label(name_)},
                                      {"operation", operation},
                                      {"rejected", outcome},
                                      {"type", webhook_type(phase_)}});
}

std::chrono::nanoseconds AdmissionLatency::observe(const AdmittedWrite& write, bool rejected,
                                                   base::SteadyTime began) {
    constexpr std::array<std::string_view, 4> kOperations{"UPDATE", "CREATE", "DELETE", "CONNECT"};
    const auto operation = static_cast<std::size_t>(
        std::ranges::find(kOperations, std::string_view(write.operation)) - kOperations.begin());
    CHECK(operation < kOperations.size(), "unknown operation {}", write.operation);
    auto& histogram = histograms_[2 * operation + (rejected ? 1 : 0)];
    if (histogram == nullptr) histogram = &create(write.operation, rejected);
    const std::chrono::nanoseconds latency = base::steady_now() - began;
    histogram->observe(latency);
    return latency;
}

void count_webhook_rejection(std::string_view name, AdmissionPhase phase,
                             const AdmittedWrite& write, int status) {
    constexpr int kMaxStatus = 600;
    base::metrics()
        .counter("apiserver_admission_webhook_rejection_count",
                 "Number of writes rejected by an admission webhook, or because its call failed.",
                 {{"error_type", status == 0 ? "calling_webhook_error" : "no_error"},
                  {"name", webhook_label(name)},
                  {"operation", write.operation},
                  {"rejection_code", std::to_string(std::clamp(status, 0, kMaxStatus))},
                  {"type", webhook_type(phase)}})
        .add();
}

void count_webhook_fail_open(std::string_view name, AdmissionPhase phase) {
    base::metrics()
        .counter("apiserver_admission_webhook_fail_open_count",
                 "Number of failed admission webhook calls that were ignored.",
                 {{"name", webhook_label(name)}, {"type", webhook_type(phase)}})
        .add();
}

}  // namespace apiserver
