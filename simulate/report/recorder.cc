#include "simulate/report/recorder.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>

#include "api/codec/json.h"
#include "api/proto/apps_v1.pb.h"
#include "api/proto/batch_v1.pb.h"
#include "api/proto/core_v1_config.pb.h"
#include "api/proto/policy_v1.pb.h"
#include "base/clock.h"

namespace simulate {
namespace {

constexpr std::size_t kMaxRows = 50'000;
// Of a pod's reasons, the first ones and the last.
constexpr std::size_t kMaxReasons = 4;

// Null if it has another kind, or is null.
template <class T>
const T* if_kind(const api::ObjectPtr& object) {
    return dynamic_cast<const T*>(object.get());
}

}  // namespace

void Recorder::Level::set(bool* counted, bool counts) {
    if (std::exchange(*counted, counts) == counts) return;
    now += counts ? 1 : -1;
    min = std::min(min, now);
    max = std::max(max, now);
}

Recorder::Recorder(Mirror& mirror, Caveats& caveats) : caveats_(caveats) {
    mirror.on_any(std::bind_front(&Recorder::on_change, this));
}

double Recorder::now() const {
    return zero_ ? to_seconds(base::steady_now() - *zero_) : 0;
}

void Recorder::count(const char* metric) {
    if (zero_) ++metrics_[metric];
}

bool Recorder::has_room(const char* list, std::size_t size) {
    if (size < kMaxRows) return true;
    caveats_.note(fmt::format("These lists end after {} rows", kMaxRows), list);
    return false;
}

void Recorder::on_change(const api::ObjectPtr& before, const api::ObjectPtr& after) {
    const bool exists = after != nullptr;
    const api::ObjectPtr& last = exists ? after : before;
    if (if_kind<Pdb>(last) == nullptr) subjects_.emplace(last->GetDescriptor()->name());
    if (const auto pod = if_kind<Pod>(last)) {
        on_pod(*pod, exists);
    } else if (const auto node = if_kind<api::core::Node>(last)) {
        usage_.set_node(*node, exists);
    } else if (const auto ns = if_kind<api::core::Namespace>(last)) {
        if (exists && api::is_deleting(*ns))
            terminating_namespaces_.insert(ns->metadata().name());
        else
            terminating_namespaces_.erase(ns->metadata().name());
    } else if (const auto deployment = if_kind<api::apps::Deployment>(last)) {
        on_workload(*deployment, exists,
                    {deployment->spec().replicas(), deployment->status().readyreplicas(),
                     find_condition(*deployment, "Available") != nullptr});
    } else if (const auto set = if_kind<api::apps::StatefulSet>(last)) {
        const int desired = set->spec().replicas();
        const int ready = set->status().readyreplicas();
        on_workload(*set, exists, {desired, ready, desired == 0 || ready > 0});
    } else if (const auto budget = if_kind<api::policy::PodDisruptionBudget>(last)) {
        const int desired = budget->status().desiredhealthy();
        const int ready = budget->status().currenthealthy();
        // It counts from its first pod, or that pod's rollout would violate it.
        const bool is_known = budget->status().expectedpods() > 0 ||
                              workloads_.contains({"PodDisruptionBudget", api::key_of(*budget)});
        if (!is_known) return;
        subjects_.insert("PDB with pods");
        on_workload(*budget, exists, {desired, ready, ready >= desired});
    } else if (const auto job = if_kind<api::batch::Job>(after)) {
        for (const auto& [type, metric] :
             {std::pair("Complete", "completedJobs"), std::pair("Failed", "failedJobs")})
            if (find_condition(*job, type) != nullptr && before &&
                find_condition(*if_kind<api::batch::Job>(before), type) == nullptr)
                count(metric);
    } else if (const auto event = if_kind<api::core::Event>(after)) {
        on_event(*event);
    }
}

void Recorder::on_pod(const Pod& pod, bool exists) {
    const std::string key = api::key_of(pod);
    const std::string& node = pod.spec().nodename();
    const std::string& phase = pod.status().phase();
    const bool stays = exists && !api::is_deleting(pod);
    if (!zero_ && disruption_of(pod) == "DeletionByPodGC")
        caveats_.note("The pods of nodes that the cluster lacks are deleted", node);
    PodState& state = pods_[key];
    pending_.set(&state.pending, stays && phase == "Pending");
    running_.set(&state.running, stays && phase == "Running");
    ready_.set(&state.ready, stays && find_condition(pod, "Ready") != nullptr);
    if (state.running && !std::exchange(state.started, true)) count("startedPods");

    if (state.pending && node.empty())
        note_wait(pod, &state);
    else
        end_wait(key, node, node.empty() ? "deleted" : "scheduled", &state);
    // A drain or a taint also removes finished pods, which disrupts nothing.
    if (api::is_terminal(pod) && (!zero_ || find_condition(pod, "DisruptionTarget") == nullptr))
        state.disrupted = true;
    if (!stays) note_disruption(pod, &state);

    Usage::Share share;
    if (exists && !node.empty() && !api::is_terminal(pod))
        share = {node, api::pod_requests(pod, api::ResizeStatus::kOfPod), is_node_agent(pod)};
    usage_.replace(state.share, share, now());
    state.share = std::move(share);
    if (!exists) pods_.erase(key);
}

void Recorder::note_wait(const Pod& pod, PodState* state) {
    if (!state->unscheduled_since) state->unscheduled_since = now();
    std::string why;
    if (const auto& scheduler = pod.spec().schedulername(); !schedulers_.contains(scheduler)) {
        why = fmt::format("Its scheduler, {}, does not run in the simulation.", scheduler);
        caveats_.doubt(Doubt::kSchedulers, scheduler, workload_of(pod));
    } else if (const auto* condition = find_condition(pod, "PodScheduled", "False")) {
        why = condition->message();
    }
    json::array& reasons = state->reasons;
    if (why.empty() || (!reasons.empty() && api::string_at(reasons.back(), "/message") == why))
        return;
    const bool was_brief = !reasons.empty() && now() - reasons.back().at("at").as_double() < 1;
    if (was_brief || reasons.size() == kMaxReasons) reasons.pop_back();
    reasons.push_back({{"at", now()}, {"message", why}});
}

void Recorder::end_wait(const std::string& pod, const std::string& node, const char* outcome,
                        PodState* state) {
    const auto since = std::exchange(state->unscheduled_since, std::nullopt);
    json::array reasons = std::exchange(state->reasons, json::array());
    if (!since || !zero_) return;
    const double seconds = rounded(now() - *since);
    total_wait_ += seconds;
    ++ended_waits_;
    double& longest = metrics_["maxWaitSeconds"];
    // Finer digits would only count the simulated writes.
    longest = std::max(longest, std::round(seconds * 10) / 10);
    if (reasons.empty()) return;
    count("waitedPods");
    if (has_room("waits", waits_.size()))
        waits_.push_back({{"pod", pod},
                          {"since", *since},
                          {"seconds", seconds},
                          {"outcome", outcome},
                          {"node", node},
                          {"reasons", std::move(reasons)}});
}

void Recorder::note_disruption(const Pod& pod, PodState* state) {
    const auto* mark = find_condition(pod, "DisruptionTarget");
    if (mark == nullptr || std::exchange(state->disrupted, true) || !zero_) return;
    const bool is_lost = mark->reason() == "DeletionByPodGC";
    if (is_lost && is_node_agent(pod)) return;
    count(mark->reason() == "PreemptionByScheduler" ? "preemptedPods"
          : is_lost                                 ? "lostPods"
                                                    : "evictedPods");
    if (has_room("disruptions", disruptions_.size()))
        disruptions_.push_back({{"at", now()},
                                {"pod", api::key_of(pod)},
                                {"node", pod.spec().nodename()},
                                {"reason", mark->reason()}});
}

void Recorder::on_workload(const api::Message& object, bool exists, Availability state) {
    const WorkloadKey key{object.GetDescriptor()->name(), api::key_of(object)};
    // Its pods may be deleted before it is, which is no outage.
    if (!exists || api::is_deleting(object) ||
        terminating_namespaces_.contains(api::meta_of(object).namespace_())) {
        if (auto ended = workloads_.extract(key); ended && zero_)
            end_workload(key, &ended.mapped());
        return;
    }
    const auto [it, created] = workloads_.try_emplace(key);
    Workload& workload = it->second;
    if (created || !zero_ || (workload.is_new && state.available))
        workload = {.state = state,
                    .fewest_ready = state.ready,
                    .is_new = zero_ && !state.available,
                    .changed = now()};
    advance(&workload);
    workload.state = state;
    workload.fewest_ready = std::min(workload.fewest_ready, state.ready);
}

void Recorder::advance(Workload* workload) const {
    const double elapsed = now() - std::exchange(workload->changed, now());
    if (workload->state.available) return;
    workload->was_unavailable = true;
    workload->unavailable_seconds += elapsed;
}

void Recorder::end_workload(const WorkloadKey& key, Workload* workload) {
    advance(workload);
    const auto& [kind, name] = key;
    if (workload->was_unavailable)
        count(kind == "Deployment"    ? "unavailableDeployments"
              : kind == "StatefulSet" ? "unavailableStatefulSets"
                                      : "violatedPDBs");
    workload_rows_.push_back({{"kind", kind},
                              {"name", name},
                              {"desired", workload->state.desired},
                              {"ready", workload->state.ready},
                              {"fewestReady", workload->fewest_ready},
                              {"wasUnavailable", workload->was_unavailable},
                              {"unavailableSeconds", rounded(workload->unavailable_seconds)}});
}

// The warnings about owners explain pods that were never created, also during the warm-up.
void Recorder::on_event(const api::core::Event& event) {
    const auto& about = event.involvedobject();
    if (event.type() != "Warning" || about.kind() == "Pod") return;
    // Without a load, they lack metrics by design.
    if (about.kind() == "HorizontalPodAutoscaler") return;
    const std::string object = about.kind() + " " + api::key_of(about.namespace_(), about.name());
    if (has_room("warnings", warnings_.size()))
        warnings_[object + " " + event.reason()] = {{"at", now()},
                                                    {"object", object},
                                                    {"reason", event.reason()},
                                                    {"message", event.message()}};
}

void Recorder::sample() {
    timeline_["pendingPods"].push_back(zero_ ? pending_.max : pending_.now);
    timeline_["readyPods"].push_back(zero_ ? ready_.min : ready_.now);
    timeline_["runningPods"].push_back(zero_ ? running_.min : running_.now);
    for (Level* level : {&pending_, &ready_, &running_})
        level->min = level->max = level->now;
    for (const char* metric : {"evictedPods", "preemptedPods", "lostPods"})
        timeline_[metric].push_back(metrics_[metric]);
    double& peak = metrics_["peakPendingPods"];
    peak = std::max(peak, timeline_["pendingPods"].back().to_number<double>());
    usage_.sample();
    if (!zero_) zero_ = base::steady_now();
}

void Recorder::report(json::object* run) {
    for (auto& [key, state] : pods_)
        end_wait(key, "", "pending", &state);
    for (auto& [key, workload] : workloads_)
        end_workload(key, &workload);
    metrics_["readyPods"] = ready_.now;
    metrics_["runningPods"] = running_.now;
    metrics_["pendingPods"] = pending_.now;
    metrics_["meanWaitSeconds"] = rounded(total_wait_ / std::max(ended_waits_, 1));
    auto& summary = (*run)["summary"].emplace_object();
    for (const Metric& metric : kMetrics)
        summary[metric.name] = metrics_[metric.name];
    (*run)["timeline"] = json::object(timeline_.begin(), timeline_.end());
    (*run)["workloads"] = std::move(workload_rows_);
    (*run)["waits"] = std::move(waits_);
    (*run)["disruptions"] = std::move(disruptions_);
    auto& warnings = (*run)["warnings"].emplace_array();
    for (auto& [key, warning] : warnings_)
        warnings.push_back(std::move(warning));
    usage_.report(now(), run);
}

}  // namespace simulate
