#pragma once
// Upstream's apiserver_admission_* series. Each API loop has its own objects, which find a series
// without a lock after its first use. Nothing here fails.

#include <array>
#include <chrono>
#include <string>
#include <string_view>

#include "apiserver/admission/write.h"
#include "base/loop.h"

namespace base {
class Histogram;
}

namespace apiserver {

enum class AdmissionPhase { kMutating, kValidating };

// The latency histograms of one phase, plugin or webhook.
class AdmissionLatency {
  public:
    enum class Of { kStep, kController, kWebhook };

    // A step has no `name`. Webhooks beyond the first 500 names share the name "other".
    AdmissionLatency(Of of, AdmissionPhase phase, std::string_view name = {})
        : of_(of), phase_(phase), name_(name) {}

    // Returns the time since `began`.
    std::chrono::nanoseconds observe(const AdmittedWrite& write, bool rejected,
                                     base::SteadyTime began);

  private:
    base::Histogram& create(const char* operation, bool rejected) const;

    Of of_;
    AdmissionPhase phase_;
    std::string name_;
    std::array<base::Histogram*, 8> histograms_{};  // by operation and outcome
};

// `status`: of the webhook's own rejection, or 0 if the call failed.
void count_webhook_rejection(std::string_view name, AdmissionPhase phase,
                             const AdmittedWrite& write, int status);
void count_webhook_fail_open(std::string_view name, AdmissionPhase phase);

}  // namespace apiserver
