#include "controllers/workloads/autoscaler.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "api/conditions.h"
#include "api/quantity.h"
#include "api/release.h"
#include "api/selector.h"
#include "api/util.h"
#include "base/log.h"
#include "api/client/write_barrier.h"
#include "controllers/selector_index.h"
#include "controllers/workloads/autoscaler_limits.h"
#include "controllers/workloads/autoscaler_metrics.h"

namespace controllers {
namespace {

using api::autoscalingv2::HorizontalPodAutoscalerSpec;
using api::autoscalingv2::MetricStatus;
using api::core::Pod;
using Scaler = api::autoscalingv2::HorizontalPodAutoscaler;

constexpr int kWorkers = 5;
constexpr const char* kZeroed = "ScaledToZero";

bool has_object_or_external(const HorizontalPodAutoscalerSpec& spec) {
    return std::any_of(spec.metrics().begin(), spec.metrics().end(), [](const auto& metric) {
        return metric.type() == "Object" || metric.type() == "External";
    });
}

std::int32_t least_of(const HorizontalPodAutoscalerSpec& spec) {
    return spec.has_minreplicas() ? spec.minreplicas() : 1;
}

bool is_zeroed(const Scaler& scaler) {
    return api::is_condition_true(scaler.status().conditions(), kZeroed);
}

// One look at one autoscaler.
struct Round {
    std::string key;
    std::shared_ptr<Scaler> next;  // with the status that is to be written
    ScaleTarget target;
    std::int32_t current = 0;
    WallTime now{};
    std::vector<MetricStatus> metrics;

    void say(const std::string& type, bool status, const std::string& reason,
             const std::string& message) const {
        api::set_condition(next->mutable_status()->mutable_conditions(), type,
                           status ? "True" : "False", reason, message, now);
    }
    void say_numbers(std::int32_t desired) const {
        auto* status = next->mutable_status();
        status->set_currentreplicas(current);
        status->set_desiredreplicas(desired);
        status->mutable_currentmetrics()->Assign(metrics.begin(), metrics.end());
        if (next->metadata().generation() > 0)
            status->set_observedgeneration(next->metadata().generation());
    }
};

class Autoscalers final : public api::Controller {
  public:
    Autoscalers(base::Loop& loop, std::shared_ptr<api::Client> client, api::Informers& informers,
                api::EventRecorder& events, const AutoscalerOptions& options)
        : Controller("horizontal-pod-autoscaler", loop, kWorkers),
          client_(client),
          events_(events),
          options_(options),
          scalers_(informers.of<Scaler>()),
          targets_(client, informers),
          metrics_(std::move(client), targets_),
          pods_(informers.of<Pod>()) {
        scalers_.on_change([this](const auto& before, const auto& now) {
            const bool same =
                before != nullptr && now != nullptr &&
                api::same(api::as<Scaler>(*before).spec(), api::as<Scaler>(*now).spec());
            if (!same) queue().add(api::key_of(now != nullptr ? *now : *before));
        });
    }

  private:
    base::Task<void> reconcile(std::string key) override {
        const auto scaler = scalers_.get_as<Scaler>(key);
        if (scaler == nullptr || api::is_deleting(*scaler)) {
            histories_.erase(key);
            pods_.erase(key);
            co_return base::Status();
        }
        queue().add_after(key, options_.sync_period);
        Round round;
        round.key = key;
        round.next = api::copy(*scaler);
        round.now = api::wall_now();
        const auto done = co_await look(&round);
        // The next round comes in any case, and no sooner.
        if (!done)
            LOG_DEBUG("horizontal-pod-autoscaler", "failed to reconcile HPA {}: {}", key,
                      done.error().to_string());
        if (api::equivalent(scaler->status(), round.next->status())) co_return base::Status();
        auto written = co_await client_->update_status<Scaler>(round.next);
        if (!written) {
            events_.warning(*scaler, "FailedUpdateStatus", written.error().message);
            co_return written.error();
        }
        scalers_.barrier().wrote(queue(), key, **written);
        co_return base::Status();
    }

    base::Task<void> look(Round* round) {
        const auto& scaler = *round->next;
        const auto& of = scaler.spec().scaletargetref();
        auto target = co_await targets_.get(of.apiversion(), of.kind(),
                                            scaler.metadata().namespace_(), of.name());
        if (!target) {
            const std::string& why = target.error().message;
            events_.warning(scaler, "FailedGetScale", why);
            round->say("AbleToScale", false, "FailedGetScale",
                       "the HPA controller was unable to get the target's current scale: " + why);
            co_return target.error();
        }
        round->target = std::move(*target);
        round->say("AbleToScale", true, "SucceededGetScale",
                   "the HPA controller was able to get the target's current scale");
        round->current = round->target.scale.spec().replicas();
        auto& recommended = histories_[round->key].recommended;
        if (recommended.empty()) recommended[round->current] = round->now;

        auto decision = decide_by_bounds(scaler.spec(), round->current, is_zeroed(scaler));
        if (!decision) {
            auto by_metrics = co_await decide_by_metrics(round);
            if (!by_metrics) {
                round->say_numbers(scaler.status().desiredreplicas());
                events_.warning(scaler, "FailedComputeMetricsReplicas", by_metrics.error().message);
                co_return by_metrics.error();
            }
            decision = std::move(*by_metrics);
        } else if (decision->replicas == 0) {
            round->say("ScalingActive", false, "ScalingDisabled",
                       "scaling is disabled since the replica count of the target is zero");
        }
        if (decision->replicas != round->current)
            co_return co_await rescale(round, std::move(*decision));
        round->say_numbers(round->current);
        co_return base::Status();
    }

    // The selector of the scaled pods, if it is this autoscaler's alone.
    base::Result<std::string> check_selector(const Round& round) {
        const auto& scaler = *round.next;
        const std::string& text = round.target.scale.status().selector();
        const auto refuse = [&](const char* event, const char* reason, std::string why,
                                const std::string& message) {
            events_.warning(scaler, event, why);
            round.say("ScalingActive", false, reason, message);
            return base::invalid_argument(std::move(why));
        };
        if (text.empty())
            return refuse("SelectorRequired", "InvalidSelector", "selector is required",
                          "the HPA target's scale is missing a selector");
        const auto selector = api::LabelSelector::parse(text);
        if (!selector) {
            const std::string why =
                "couldn't convert selector into a corresponding internal selector object: " +
                selector.error().message;
            return refuse("InvalidSelector", "InvalidSelector", why, why);
        }
        pods_.set(round.key, *selector);
        for (const auto& pod : pods_.of(round.key)) {
            const auto scalers = pods_.owners(*pod);
            if (scalers.size() < 2) continue;
            const std::string why = fmt::format(
                "pods by selector {} are controlled by more than one HPA (e.g. [{} {}])", text,
                scalers[0], scalers[1]);
            return refuse("AmbiguousSelector", "AmbiguousSelector", why, why);
        }
        return text;
    }

    ScaledPods scaled_pods(const Round& round) const {
        ScaledPods out;
        for (const auto& pod : pods_.of(round.key))
            out.pods.push_back(api::as<Pod>(pod));
        out.wanted = round.current;
        out.observed = round.target.scale.status().replicas();
        out.tolerance = {options_.tolerance, options_.tolerance};
        const auto& behavior = round.next->spec().behavior();
        if (behavior.scaleup().has_tolerance())
            out.tolerance.up = api::Quantity::from(behavior.scaleup().tolerance()).as_double();
        if (behavior.scaledown().has_tolerance())
            out.tolerance.down = api::Quantity::from(behavior.scaledown().tolerance()).as_double();
        out.now = round.now;
        out.cpu_start = options_.cpu_initialization_period;
        out.readiness_delay = options_.initial_readiness_delay;
        return out;
    }

    struct Highest {
        std::int32_t replicas = 0;
        std::string metric;
    };
    // What most pods are asked for by. Metrics that fail are left out, unless that could take pods
    // away.
    base::Task<Highest> ask_metrics(Round* round) {
        CO_TRY(const std::string selector, check_selector(*round));
        const auto& scaler = *round->next;
        const auto& metrics = scaler.spec().metrics();
        const ScaledPods scaled = scaled_pods(*round);
        Highest out;
        int failed = 0;
        std::string reason;
        std::string message;
        std::string first;
        for (const auto& metric : metrics) {
            auto answer =
                co_await metrics_.ask(metric, scaler.metadata().namespace_(), selector, scaled);
            if (answer) {
                round->metrics.push_back(std::move(answer->status));
                if (out.metric.empty() || answer->replicas > out.replicas)
                    out = {answer->replicas, std::move(answer->name)};
                continue;
            }
            const std::string& why = answer.error().message;
            events_.warning(scaler, failure_reason(metric), why);
            round->metrics.emplace_back();
            if (failed++ > 0) continue;
            reason = failure_reason(metric);
            message = "the HPA was unable to compute the replica count: " + why;
            first = failure_context(metric) + ": " + why;
        }
        if (failed == metrics.size() || (failed > 0 && out.replicas < round->current)) {
            round->say("ScalingActive", false, reason, message);
            co_return base::unavailable(
                fmt::format("invalid metrics ({} invalid out of {}), first error is: {}", failed,
                            metrics.size(), first));
        }
        round->say("ScalingActive", true, "ValidMetricFound",
                   "the HPA was able to successfully calculate a replica count from " + out.metric);
        co_return out;
    }

    base::Task<ScaleDecision> decide_by_metrics(Round* round) {
        CO_TRY(const Highest highest, co_await ask_metrics(round));
        const auto& spec = round->next->spec();
        Wish wish;
        wish.current = round->current;
        wish.wanted = highest.replicas;
        wish.least = least_of(spec);
        wish.down_window = options_.downscale_stabilization;
        wish.now = round->now;
        const Limited limited = limit_replicas(spec, wish, &histories_[round->key]);
        round->say("AbleToScale", true, limited.able.reason, limited.able.message);
        round->say("ScalingLimited", limited.is_limited, limited.range.reason,
                   limited.range.message);
        ScaleDecision out;
        out.replicas = limited.replicas;
        if (highest.replicas > round->current) out.reason = highest.metric + " above target";
        if (highest.replicas < round->current) out.reason = "All metrics below target";
        if (round->current == 0 && out.replicas < wish.least) {
            out.replicas = wish.least;
            if (out.reason.empty())
                out.reason = "Current number of replicas below Spec.MinReplicas";
        }
        co_return out;
    }

    base::Task<void> rescale(Round* round, ScaleDecision decision) {
        const auto& scaler = *round->next;
        const auto done = co_await targets_.set_replicas(round->target, decision.replicas);
        if (!done) {
            const std::string& why = done.error().message;
            events_.warning(scaler, "FailedRescale",
                            fmt::format("New size: {}; reason: {}; error: {}", decision.replicas,
                                        decision.reason, why));
            round->say("AbleToScale", false, "FailedUpdateScale",
                       "the HPA controller was unable to update the target scale: " + why);
            round->say_numbers(scaler.status().desiredreplicas());
            co_return done.error();
        }
        events_.normal(scaler, "SuccessfulRescale",
                       fmt::format("New size: {}; reason: {}", decision.replicas, decision.reason));
        round->say("AbleToScale", true, "SucceededRescale",
                   fmt::format("the HPA controller was able to update the target scale to {}",
                               decision.replicas));
        const bool zeroed = decision.replicas == 0 && has_object_or_external(scaler.spec());
        if (api::is_enabled("HPAScaleToZero"))
            round->say(kZeroed, zeroed, zeroed ? "ScaledToZero" : "NotScaledToZero",
                       zeroed ? "the HPA controller scaled the workload to zero"
                              : "the HPA controller did not scale the workload to zero");
        note_change(decision.replicas - round->current, round->now, &histories_[round->key]);
        round->say_numbers(decision.replicas);
        *round->next->mutable_status()->mutable_lastscaletime() = api::to_time(round->now);
        co_return base::Status();
    }

    std::shared_ptr<api::Client> client_;
    api::EventRecorder& events_;
    const AutoscalerOptions options_;
    api::Informer& scalers_;
    ScaleTargets targets_;
    AutoscalerMetrics metrics_;
    Members pods_;
    std::map<std::string, ScaleHistory> histories_;
};

}  // namespace

std::optional<ScaleDecision> decide_by_bounds(const HorizontalPodAutoscalerSpec& spec,
                                              std::int32_t current, bool zeroed) {
    const std::int32_t least = least_of(spec);
    if (current == 0) {
        const bool goes_on = zeroed && (least != 0 || has_object_or_external(spec));
        return goes_on ? std::nullopt : std::make_optional<ScaleDecision>();
    }
    if (current > spec.maxreplicas())
        return ScaleDecision{spec.maxreplicas(),
                             "Current number of replicas above Spec.MaxReplicas"};
    if (current < least)
        return ScaleDecision{least, "Current number of replicas below Spec.MinReplicas"};
    return std::nullopt;
}

std::unique_ptr<api::Controller> make_autoscaler(base::Loop& loop,
                                                 std::shared_ptr<api::Client> client,
                                                 api::Informers& informers,
                                                 api::EventRecorder& events,
                                                 const AutoscalerOptions& options) {
    return std::make_unique<Autoscalers>(loop, std::move(client), informers, events, options);
}

}  // namespace controllers
