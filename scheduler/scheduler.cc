#include "scheduler/scheduler.h"

#include <algorithm>
#include <map>
#include <set>

#include "api/release.h"
#include "api/status.h"
#include "api/util.h"
#include "base/activity.h"
#include "base/clock.h"
#include "base/log.h"
#include "base/quarantine.h"
#include "api/client/elected.h"
#include "api/client/events.h"
#include "scheduler/binder.h"
#include "scheduler/devices/extended_resources.h"
#include "scheduler/framework.h"
#include "scheduler/metrics.h"
#include "scheduler/view.h"
#include "scheduler/volume_writer.h"

namespace scheduler {
namespace {

using api::core::Pod;

Queue::Time steady_now() {
    return base::steady_now();
}

api::EventRecorderOptions recorder_options(const std::string& name) {
    api::EventRecorderOptions out;
    out.component = name;
    // Every binding has an Event, so bursts queue up.
    out.max_queue = 10 * 1000;
    return out;
}

QueueOptions queue_options(const SchedulerOptions& options, SchedulerMetrics* metrics) {
    QueueOptions out;
    out.on_enter = std::bind_front(&SchedulerMetrics::entered, metrics);
    out.first_backoff = options.configuration.first_backoff;
    out.max_backoff = options.configuration.max_backoff;
    out.flush = options.flush;
    return out;
}

TrimOptions trim_options(const SchedulerOptions& options) {
    TrimOptions out;
    for (const auto& extender : options.configuration.extenders) {
        // Even an extender that is sent only names may decide by any field of a node, so a change
        // of any field must wake the pods that it rejected.
        out.keep_nodes = true;
        if (!extender.preempt.empty() && !extender.knows_nodes) out.keep_pods = true;
    }
    return out;
}

// As long as an event's message may be.
std::string cut(std::string message) {
    constexpr std::size_t kMost = 1024;
    constexpr std::string_view kEnd = " ...";
    if (message.size() <= kMost) return message;
    std::size_t size = kMost - kEnd.size();
    while (size > 0 && (message[size] & 0xC0) == 0x80)  // within a letter
        --size;
    return message.substr(0, size).append(kEnd);
}

// One term of leadership: caches, queue and tasks are made anew.
class Term {
  public:
    Term(base::Loop& loop, const std::shared_ptr<api::Client>& client,
         const SchedulerOptions& options, SchedulerMetrics* metrics)
        : loop_(loop),
          options_(options),
          metrics_(*metrics),
          metrics_timer_(loop),
          informers_(loop, client, std::bind_front(informer_options, trim_options(options))),
          tasks_(loop),
          timer_(loop),
          extenders_(loop, options.configuration.extenders),
          queue_(queue_options(options, metrics)),
          view_(&informers_, &queue_, trim_options(options),
                {[this](const Pod& pod) { return profile_of(pod) != nullptr; }, [this] { wake(); },
                 [this](const std::string& key) { told_.erase(key); }}),
          writer_(client),
          claims_(client, &view_.cluster()),
          volumes_(client, &view_.cluster()),
          binder_(client, &claims_, &extenders_),
          random_(base::entropy64()) {
        for (const auto& profile : options.configuration.profiles)
            profiles_.emplace(profile.name, std::make_unique<Running>(loop, client, profile));
    }

    void start() {
        for (const auto& [name, profile] : profiles_)
            profile->events.start();
        informers_.start();
        tasks_.spawn("scheduling", run());
        metrics_timer_.every(base::Millis(1000),
                             [this] { metrics_.set_pending(queue_, view_.gated()); });
    }

    base::Awaitable<void> stop() {
        stopping_ = true;
        timer_.cancel();
        metrics_timer_.cancel();
        metrics_.clear_pending();
        extenders_.close();
        wake();
        co_await tasks_.stop();
        co_await informers_.stop();
        for (const auto& [name, profile] : profiles_)
            co_await profile->events.stop();
    }

  private:
    struct Running {
        Running(base::Loop& loop, const std::shared_ptr<api::Client>& client,
                const Profile& profile)
            : framework(profile),
              events(loop, client, recorder_options(profile.name)),
              metrics(profile.name),
              preempts(!profile.post_filters.empty()) {}
        Framework framework;
        api::EventRecorder events;
        ProfileMetrics metrics;
        bool preempts;
    };
    struct Attempt {
        Queue::Time began;
        Queue::History history;
    };
    using Point = ProfileMetrics::Point;
    using AttemptResult = ProfileMetrics::Result;
    struct Told {
        std::string message;
        Queue::Time at{};
    };

    // Null: it is for another scheduler.
    Running* profile_of(const Pod& pod) const {
        const auto& name = pod.spec().schedulername();
        const auto it = profiles_.find(name.empty() ? "default-scheduler" : name);
        return it == profiles_.end() ? nullptr : it->second.get();
    }

    void wake() {
        if (waiter_) std::exchange(waiter_, nullptr)(true);
    }

    base::Awaitable<void> wait_for_work() {
        if (const auto due = queue_.next_due()) {
            const auto wait = std::chrono::ceil<base::Millis>(*due - steady_now());
            timer_.after(std::max(wait, base::Millis(1)), [this] { wake(); });
        }
        auto wait = [this](base::UniqueFunction<void(bool)> resolve) {
            waiter_ = std::move(resolve);
        };
        co_await base::suspend<bool>(wait);
    }

    base::Awaitable<void> run() {
        const auto synced = co_await informers_.wait_synced();
        if (!synced) co_return;
        LOG_INFO("scheduler", "scheduler started with {} nodes", view_.cluster().nodes().size());
        while (!stopping_) {
            PodInfoPtr pod;
            const auto now = steady_now();
            if (writes_ < options_.parallel_writes) pod = queue_.pop(now);
            if (pod == nullptr) {
                co_await wait_for_work();
                continue;
            }
            const Attempt attempt{now, queue_.last_popped()};
            if (const base::Activity activity("scheduling Pod ", pod->key); base::is_quarantined())
                queue_.remove(pod->key);
            else if (extenders_.care_for(*pod))
                co_await schedule_with_extenders(pod, attempt);
            else
                conclude(pod, choose_node(*pod, attempt), attempt);
            // Let the loop take in what has changed.
            co_await boost::asio::post(loop_.context(), boost::asio::use_awaitable);
        }
    }

    Framework& framework_of(const PodInfoPtr& pod) { return profile_of(*pod->pod)->framework; }

    // Framework::schedule(), with its halves timed.
    Outcome choose_node(const PodInfo& pod, const Attempt& attempt) {
        auto& profile = *profile_of(*pod.pod);
        Sifted sifted = profile.framework.sift(pod, view_.cluster());
        const auto filtered = steady_now();
        profile.metrics.point_ended(Point::kFilter, true, filtered - attempt.began);
        Outcome outcome = profile.framework.decide(std::move(sifted), {}, &random_);
        if (outcome.feasible > 1)
            profile.metrics.point_ended(Point::kScore, true, steady_now() - filtered);
        if (outcome.feasible == 0)
            profile.metrics.point_ended(Point::kPostFilter, !outcome.preemption.node.empty(),
                                        steady_now() - filtered);
        return outcome;
    }

    base::Awaitable<void> schedule_with_extenders(PodInfoPtr pod, Attempt attempt) {
        const auto outcome =
            co_await extenders_.schedule(&framework_of(pod), pod, &view_.cluster(), &random_);
        // It may be gone, or have got a node, by now.
        if (stopping_ || !queue_.is_under_way(pod->key)) co_return;
        if (outcome) co_return conclude(pod, *outcome, attempt);
        profile_of(*pod->pod)->metrics.attempt_ended(AttemptResult::kError,
                                                     steady_now() - attempt.began);
        queue_.failed(pod->key, steady_now());
        tell_error(pod, outcome.error().message);
    }

    void tell_error(const PodInfoPtr& pod, const std::string& message) {
        profile_of(*pod->pod)->events.warning(*pod->pod, "FailedScheduling", cut(message));
        PodWriter::Waits wait{"SchedulerError", message, ""};
        write("report", report(pod, std::move(wait)));
    }

    void conclude(const PodInfoPtr& pod, const Outcome& outcome, const Attempt& attempt) {
        auto& profile = *profile_of(*pod->pod);
        const auto elapsed = steady_now() - attempt.began;
        metrics_.node_chosen(elapsed);
        if (!outcome.node.empty()) {
            view_.cluster().assume(pod, outcome.node);
            // If room was reserved for it on another node, other pods may use that room.
            if (view_.cluster().nominated(pod->key) != outcome.node) view_.give_up_nomination(pod);
            view_.cluster().nominate(pod, "");
            Binding binding{pod, outcome.node, outcome.devices};
            for (auto& grant : binding.devices)
                assume_devices(&grant);
            write("bind", bind(std::move(binding), outcome.volumes,
                               volumes_.assume(outcome.volumes, outcome.node), attempt));
            return;
        }
        profile.metrics.attempt_ended(AttemptResult::kUnschedulable, elapsed);
        if (profile.preempts && !view_.cluster().nodes().empty())
            metrics_.preemption_attempted(outcome.preemption.victims.size());
        if (outcome.is_passing)
            return queue_.refused(pod->key, outcome.refused_by, steady_now(),
                                  Queue::Attempt::kDoesNotCount);
        queue_.refused(pod->key, outcome.refused_by, steady_now());
        if (is_news(*pod, outcome.message))
            profile.events.warning(*pod->pod, "FailedScheduling", cut(outcome.message));
        PodWriter::Waits why{"Unschedulable", outcome.message, std::nullopt};
        if (!outcome.preemption.keeps_nomination) why.nominated = outcome.preemption.node;
        if (!outcome.preemption.node.empty())
            preempt(pod, outcome.preemption);
        else if (!outcome.preemption.keeps_nomination)
            view_.give_up_nomination(pod);
        write("report", report(pod, std::move(why)));
        if (outcome.preemption.unused_claim != nullptr)
            write("free", free(pod, outcome.preemption.unused_claim));
    }

    void assume_devices(DeviceGrant* grant) {
        if (grant->extended) {
            // The inventory needs the claim's name before the claim exists.
            auto named = api::copy(*grant->claim);
            named->mutable_metadata()->set_name(named->metadata().generatename() +
                                                api::random_suffix(5));
            grant->claim = std::move(named);
        }
        if (grant->allocation)
            view_.cluster().devices().assume(api::key_of(*grant->claim), *grant->allocation);
    }

    base::Awaitable<void> free(PodInfoPtr pod, api::Ptr<devices::ResourceClaim> claim) {
        auto task = is_extended_claim_of(*claim, *pod->pod)
                        ? claims_.discard(pod->pod, claim->metadata().name())
                        : claims_.free(claim);
        const auto freed = co_await std::move(task);
        write_done();
        if (freed) co_return;
        LOG_DEBUG("scheduler", "failed to deallocate ResourceClaim {}: {}", api::key_of(*claim),
                  freed.error().to_string());
        // The claim has not changed, so nothing else would wake the pod.
        queue_.failed_later(pod->key, steady_now());
        wake();
    }

    void take_back(const std::vector<DeviceGrant>& devices) {
        for (const auto& grant : devices)
            if (grant.allocation) view_.forget_devices(api::key_of(*grant.claim));
    }

    // The same once in five minutes: where thousands wait, their events would be most of all
    // writes.
    bool is_news(const PodInfo& pod, const std::string& message) {
        const auto now = steady_now();
        Told& told = told_[pod.key];
        if (told.message == message && now - told.at < std::chrono::minutes(5)) return false;
        told = {message, now};
        return true;
    }

    void write(const char* what, base::Awaitable<void> task) {
        ++writes_;
        tasks_.spawn(what, std::move(task));
    }
    void write_done() {
        if (writes_-- == options_.parallel_writes) wake();
    }

    // Fails if this very pod is no longer to be bound where it is assumed.
    base::Status check_still_wanted(const PodInfo& pod) {
        if (stopping_) return base::cancelled("the scheduler is stopping");
        const auto placed = view_.cluster().placed(pod.key);
        if (placed == nullptr || !queue_.is_under_way(pod.key) || placed->uid() != pod.uid())
            return base::unavailable("pod does not exist any more");
        if (view_.cluster().is_preempted(pod))
            return base::unavailable("preempted by DefaultPreemption");
        return {};
    }

    // Provisioning may take minutes: pods that wait for it must not use up the write slots.
    base::Task<void> wait_nominated(PodInfoPtr pod, std::string node, base::Task<void> wait) {
        if (api::is_enabled("NominatedNodeNameForExpectation"))
            if (const auto told = co_await writer_.nominate(pod->pod, node); !told)
                LOG_DEBUG("scheduler", "failed to set the nominated node of pod {}: {}", pod->key,
                          told.error().to_string());
        write_done();
        auto done = co_await std::move(wait);
        ++writes_;
        co_return done;
    }

    base::Task<void> bind_volumes(PodInfoPtr pod, std::string node, VolumePlan plan,
                                  std::vector<VolumeWriter::Write> writes) {
        CO_TRY_VOID(co_await volumes_.write(std::move(writes)));
        auto wait =
            volumes_.wait(std::move(plan), node, [this, pod] { return check_still_wanted(*pod); });
        co_return co_await wait_nominated(pod, node, std::move(wait));
    }

    base::Task<void> await_devices(Binding binding) {
        const PodInfoPtr pod = binding.pod;
        profile_of(*pod->pod)->events.normal(
            *pod->pod, "BindingConditionsPending",
            "waiting for binding conditions for device on node " + binding.node);
        auto wait = wait_for_devices(binding, &view_.cluster().objects(),
                                     [this, pod] { return check_still_wanted(*pod); });
        in_pre_bind_.insert(pod->uid());
        auto done = co_await wait_nominated(pod, binding.node, std::move(wait));
        in_pre_bind_.erase(pod->uid());
        co_return done;
    }

    base::Awaitable<void> bind(Binding binding, VolumePlan volumes,
                               std::vector<VolumeWriter::Write> writes, Attempt attempt) {
        auto& metrics = profile_of(*binding.pod->pod)->metrics;
        base::Status bound;
        if (!volumes.items.empty()) {
            const auto began = steady_now();
            const std::string uid = binding.pod->uid();
            in_pre_bind_.insert(uid);
            bound = co_await bind_volumes(binding.pod, binding.node, std::move(volumes),
                                          std::move(writes));
            in_pre_bind_.erase(uid);
            metrics.point_ended(Point::kPreBind, bound.has_value(), steady_now() - began);
        }
        if (bound) {
            const auto began = steady_now();
            Binder::Wait wait = [this](const Binding& one) { return await_devices(one); };
            bound = co_await binder_.bind(binding, std::move(wait));
            metrics.point_ended(Point::kBind, bound.has_value(), steady_now() - began);
        } else {
            bound = bound.error().with_context(
                "running PreBind plugin \"VolumeBinding\": binding volumes");
        }
        write_done();
        if (stopping_) co_return;
        const auto ended = steady_now();
        metrics.attempt_ended(bound ? AttemptResult::kScheduled : AttemptResult::kError,
                              ended - attempt.began);
        if (bound) metrics_.pod_bound(attempt.history, ended);
        const auto& [pod, node, devices] = binding;
        if (!bound) take_back(devices);
        auto& events = profile_of(*pod->pod)->events;
        if (bound)
            events.normal(*pod->pod, "Scheduled",
                          fmt::format("Successfully assigned {} to {}", pod->key, node));
        // Gone, or another pod of that name by now: the watch told of it.
        const auto placed = view_.cluster().placed(pod->key);
        if (placed == nullptr || placed->uid() != pod->uid()) co_return;
        if (bound) {
            queue_.remove(pod->key);
            co_return;
        }
        // Another writer has bound it meanwhile.
        if (!view_.cluster().is_assumed(pod->key)) co_return;
        // Of a write that may have happened the watch tells; until then the room is given back.
        queue_.failed(pod->key, steady_now());
        view_.forget(*pod);
        LOG_DEBUG("scheduler", "failed to bind pod {} to node {}: {}", pod->key, node,
                  bound.error().to_string());
        // NotFound may be about a PV or a claim; if it is about the pod, the watch removes the pod.
        if (!api::is_not_found(bound.error())) tell_error(pod, bound.error().message);
    }

    // Autoscalers go by this condition.
    base::Awaitable<void> report(PodInfoPtr pod, PodWriter::Waits why) {
        const auto written = co_await writer_.say_why_it_waits(pod->pod, std::move(why));
        write_done();
        if (!written && !api::is_not_found(written.error()))
            LOG_DEBUG("scheduler", "failed to update the PodScheduled condition of pod {}: {}",
                      pod->key, written.error().to_string());
    }

    void preempt(const PodInfoPtr& pod, const Preemption& preemption) {
        auto& cluster = view_.cluster();
        // Less important pods for which room was made there have to look elsewhere.
        std::vector<PodInfoPtr> ousted;
        if (const auto* nominated = cluster.nominated_to(preemption.node))
            for (const auto& [key, other] : *nominated)
                if (other->priority < pod->priority) ousted.push_back(other);
        if (cluster.nominated(pod->key) != preemption.node) view_.give_up_nomination(pod);
        cluster.nominate(pod, preemption.node);
        for (const auto& victim : preemption.victims) {
            cluster.set_preempted(*victim, true);
            // A victim that waits for volumes or devices is not deleted: it gives up the node.
            if (in_pre_bind_.contains(victim->uid())) continue;
            if (!victim->shape->deleting) write("preempt", remove(victim, pod, preemption.node));
        }
        for (const auto& other : ousted) {
            view_.give_up_nomination(other);
            queue_.retry(other->key, steady_now());
        }
    }

    base::Awaitable<void> remove(PodInfoPtr victim, PodInfoPtr pod, std::string node) {
        auto& events = profile_of(*pod->pod)->events;
        std::string why = fmt::format("{}: preempting to accommodate a higher priority pod",
                                      pod->pod->spec().schedulername().empty()
                                          ? "default-scheduler"
                                          : pod->pod->spec().schedulername());
        const auto removed = co_await writer_.preempt(victim->pod, std::move(why));
        write_done();
        if (removed) {
            events.normal(*victim->pod, "Preempted",
                          fmt::format("Preempted by pod {} on node {}", pod->uid(), node));
            co_return;
        }
        if (api::is_not_found(removed.error())) co_return;
        LOG_DEBUG("scheduler", "failed to preempt pod {}: {}", victim->key,
                  removed.error().to_string());
        view_.cluster().set_preempted(*victim, false);
        queue_.failed_later(pod->key, steady_now());
        view_.give_up_nomination(pod);
        wake();
    }

    base::Loop& loop_;
    SchedulerOptions options_;
    SchedulerMetrics& metrics_;
    base::Timer metrics_timer_;
    api::Informers informers_;
    base::TaskGroup tasks_;
    base::Timer timer_;
    Extenders extenders_;
    std::map<std::string, std::unique_ptr<Running>> profiles_;
    Queue queue_;
    View view_;
    PodWriter writer_;
    ClaimWriter claims_;
    VolumeWriter volumes_;
    Binder binder_;
    base::Random random_;
    base::UniqueFunction<void(bool)> waiter_;
    std::map<std::string, Told> told_;       // why a pod waits, by its key
    std::set<std::string> in_pre_bind_;      // UIDs of pods
    int writes_ = 0;                         // under way
    bool stopping_ = false;
};

}  // namespace

struct Scheduler::Impl {
    Impl(base::Loop& loop, std::shared_ptr<api::Client> client, SchedulerOptions o)
        : options(std::move(o)),
          term(loop, client, options.lease_name, options, [this, &loop, client] {
              return std::make_unique<Term>(loop, client, options, &metrics);
          }) {}

    SchedulerOptions options;
    SchedulerMetrics metrics;
    api::Elected<Term> term;
};

Scheduler::Scheduler(base::Loop& loop, std::shared_ptr<api::Client> client,
                     SchedulerOptions options)
    : impl_(std::make_unique<Impl>(loop, std::move(client), std::move(options))) {}
Scheduler::~Scheduler() = default;

void Scheduler::start() {
    impl_->term.start();
}
base::Awaitable<void> Scheduler::stop() {
    co_await impl_->term.stop();
}
bool Scheduler::leading() const {
    return impl_->term.leading();
}
std::string Scheduler::leader() const {
    return impl_->term.holder();
}

}  // namespace scheduler
