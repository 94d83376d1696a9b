#include "simulate/report/health.h"

#include <algorithm>

#include "api/proto/core_v1_config.pb.h"
#include "api/proto/core_v1_replicationcontroller.pb.h"
#include "api/util.h"
#include "base/clock.h"
#include "controllers/pod_util.h"
#include "simulate/model/metrics.h"
#include "simulate/model/nodes.h"

namespace simulate {
namespace {

using api::apps::DaemonSet;
using api::apps::Deployment;
using api::apps::StatefulSet;

constexpr const char* kStateNames[] = {"absent", "healthy", "degraded", "down"};

// Returns by how much the set has grown.
int set_member(const std::string& key, bool is_member, std::set<std::string>* set) {
    return is_member ? static_cast<int>(set->insert(key).second)
                     : -static_cast<int>(set->erase(key));
}

// As `kubectl rollout status` decides.
bool is_rolled_out(const Deployment& owner) {
    const auto& status = owner.status();
    return status.updatedreplicas() >= std::max(owner.spec().replicas(), status.replicas()) &&
           status.availablereplicas() >= status.updatedreplicas();
}

bool is_rolled_out(const StatefulSet& owner) {
    const int replicas = owner.spec().replicas();
    return owner.status().readyreplicas() >= replicas &&
           owner.status().updatedreplicas() >=
               replicas - owner.spec().updatestrategy().rollingupdate().partition();
}

bool is_rolled_out(const DaemonSet& owner) {
    const auto& status = owner.status();
    return std::min(status.updatednumberscheduled(), status.numberavailable()) >=
           status.desirednumberscheduled();
}

}  // namespace

int Health::Workload::missing() const {
    const auto present = static_cast<int>(active.size() - on_failed_nodes.size());
    return std::max(desired - present - missing_in_dump, 0);
}

Health::Health(Mirror& mirror, const Dump& dump) : mirror_(mirror), dump_(dump) {
    for (const PodPtr& pod : dump.objects.all<Pod>()) {
        if (!is_replica(*pod) || !controllers::is_active(*pod)) continue;
        Workload& workload = workloads_[workload_of(*pod)];
        workload.was_broken = true;
        // on_owner() adds the replicas.
        --workload.missing_in_dump;
        if (!controllers::is_ready(*pod)) ++workload.unready_in_dump;
    }
    // A pod that is adopted or released leaves its workload.
    mirror.on_any([this](const api::ObjectPtr& before, const api::ObjectPtr& after) {
        const auto* old = dynamic_cast<const Pod*>(before.get());
        if (old != nullptr && after != nullptr &&
            workload_of(*old) != workload_of(api::as<Pod>(*after)))
            on_pod(*old, false);
    });
    mirror.on<Pod>(std::bind_front(&Health::on_pod, this));
    const auto owner = [this](const auto& object, bool exists) { this->on_owner(object, exists); };
    mirror.on<Deployment>(owner);
    mirror.on<StatefulSet>(owner);
    mirror.on<api::apps::ReplicaSet>(owner);
    mirror.on<api::core::ReplicationController>(owner);
    follow_rollouts<Deployment>();
    follow_rollouts<StatefulSet>();
    follow_rollouts<DaemonSet>();
    mirror.on<Node>([this](const Node& node, bool) {
        const std::string& name = node.metadata().name();
        if (!api::annotation(node, kPoolAnnotation).empty() && !dump_.objects.known(node))
            disturbed_.insert(kNewNodes);
        if (set_member(name, is_up(mirror_.node(name)), &up_nodes_) == 0) return;
        for (const auto& [key, pod] : mirror_.pods_on(name))
            on_pod(*pod, true);
    });
}

double Health::now() const {
    return zero_ ? to_seconds(base::steady_now() - *zero_) : 0;
}

template <class Owner>
void Health::on_owner(const Owner& owner, bool exists) {
    // Its pods count for its Deployment.
    if (std::is_same_v<Owner, api::apps::ReplicaSet> && !api::label(owner, kTemplateHash).empty())
        return;
    Workload& workload = workloads_[id_of(owner)];
    if (!std::exchange(workload.has_owner, true) && dump_.objects.known(owner) != nullptr)
        workload.missing_in_dump += owner.spec().replicas();
    workload.desired = exists && !api::is_deleting(owner) ? owner.spec().replicas() : 0;
    update(id_of(owner), &workload, nullptr);
}

template <class Owner>
void Health::follow_rollouts() {
    mirror_.on_any([this](const api::ObjectPtr& before, const api::ObjectPtr& after) {
        const auto* old = dynamic_cast<const Owner*>(before.get());
        if (old == nullptr) return;
        const auto owner = api::as<Owner>(after);
        if (owner != nullptr && owner->metadata().generation() != old->metadata().generation() &&
            !api::same(old->spec().template_(), owner->spec().template_()) &&
            rolling_.emplace(id_of(*old), rollouts_.size()).second)
            rollouts_.push_back({{"name", id_of(*old)}, {"started", now()}, {"finished", nullptr}});
        if (owner != nullptr &&
            (owner->status().observedgeneration() < owner->metadata().generation() ||
             !is_rolled_out(*owner)))
            return;
        if (const auto ended = rolling_.extract(id_of(*old)))
            rollouts_[ended.mapped()].at("finished") = now();
    });
}

void Health::on_pod(const Pod& pod, bool exists) {
    const std::string id = workload_of(pod);
    if (zero_) disturbed_.insert(id);
    if (!is_replica(pod)) return;
    last_change_ = base::steady_now();
    const std::string key = api::key_of(pod);
    const bool is_active = exists && controllers::is_active(pod);
    const bool is_ready = is_active && controllers::is_ready(pod);
    Workload& workload = workloads_[id];
    if (is_ready) workload.was_broken = false;
    if (zero_ && !is_active && workload.serving.contains(key) &&
        disruption_of(pod) == "EvictionByEvictionAPI")
        ++workload.evicted;
    const bool has_left = set_member(key, is_active, &workload.active) < 0;
    const bool is_on_live_node = up_nodes_.contains(pod.spec().nodename());
    set_member(key, is_active && !pod.spec().nodename().empty() && !is_on_live_node,
               &workload.on_failed_nodes);
    serving_ += set_member(key, is_ready && is_on_live_node, &workload.serving);
    fewest_serving_ = std::min(fewest_serving_, serving_);
    if (!workload.has_owner) {
        // It has finished, or a step has deleted it.
        if (has_left && disruption_of(pod).empty() && (id == id_of(pod) || api::is_terminal(pod)))
            --workload.desired;
        workload.desired = std::max(workload.desired, static_cast<int>(workload.active.size()));
    }
    update(id, &workload, &pod);
}

void Health::update(const std::string& id, Workload* workload, const Pod* changed) {
    // Its pods may be deleted before it is, which is no outage.
    const auto home = mirror_.objects().get<api::core::Namespace>(
        api::split_key(ObjectId::parse(id).key).namespace_name);
    if (home != nullptr && api::is_deleting(*home)) workload->desired = 0;
    if (!zero_) return;
    if (workload->desired > 0)
        workload->fewest_ready = std::min(workload->fewest_ready, workload->ready());
    if (workload->desired == 0 || (workload->spans.empty() && now() > 0)) workload->is_new = true;
    if (workload->desired > 0 && workload->ready() > 0) workload->is_new = false;
    const State state = workload->is_new                        ? State::kAbsent
                        : workload->ready() == 0                ? State::kDown
                        : workload->ready() < workload->desired ? State::kDegraded
                                                                : State::kHealthy;
    if (!workload->spans.empty() && workload->spans.back().second == state) return;
    workload->spans.emplace_back(now(), state);
    if (state != State::kDown || workload->was_broken) return;
    workload->went_down = true;
    if (changed != nullptr) on_down_(*workload, *changed);
}

void Health::start(OnDown on_down) {
    on_down_ = std::move(on_down);
    zero_ = base::steady_now();
    serving_at_start_ = fewest_serving_ = serving_;
    for (auto& [id, workload] : workloads_) {
        workload.ready_at_start = workload.fewest_ready = workload.ready();
        const auto up_to = [](int count, int most) { return std::max(std::min(count, most), 0); };
        workload.missing_in_dump = up_to(
            workload.missing_in_dump, workload.desired - static_cast<int>(workload.active.size()));
        workload.unready_in_dump = up_to(workload.unready_in_dump + workload.missing_in_dump,
                                         workload.desired - workload.ready());
        workload.missing_in_dump += static_cast<int>(workload.on_failed_nodes.size());
        update(id, &workload, nullptr);
    }
}

double Health::seconds_in(State state, const Workload& workload) const {
    const auto& spans = workload.spans;
    double out = 0;
    for (std::size_t i = 0; i < spans.size(); ++i)
        if (spans[i].second == state)
            out += (i + 1 < spans.size() ? spans[i + 1].first : now()) - spans[i].first;
    return rounded(out);
}

void Health::report(json::object* run) {
    std::multimap<std::tuple<bool, double, double>, json::value, std::greater<>> worst_first;
    int down = 0;
    int missing = 0;
    double longest = 0;
    for (auto& [id, workload] : workloads_) {
        if (workload.is_new && workload.desired > 0) {
            workload.spans.back().second = State::kDown;
            workload.went_down = true;
        }
        if (workload.desired == 0 && workload.spans.size() == 1) continue;
        const double seconds = seconds_in(State::kDown, workload);
        const double degraded = seconds_in(State::kDegraded, workload);
        down += workload.went_down ? 1 : 0;
        missing += workload.missing();
        if (workload.went_down) longest = std::max(longest, seconds);
        json::array spans;
        for (const auto& [from, state] : workload.spans)
            spans.push_back({{"from", from}, {"state", kStateNames[static_cast<int>(state)]}});
        worst_first.emplace(std::tuple(workload.went_down, seconds, degraded),
                            json::object{{"name", id},
                                         {"desired", workload.desired},
                                         {"ready", workload.ready()},
                                         {"readyAtStart", workload.ready_at_start},
                                         {"fewestReady", workload.fewest_ready},
                                         {"wentDown", workload.went_down},
                                         {"downSeconds", seconds},
                                         {"degradedSeconds", degraded},
                                         {"spans", std::move(spans)}});
    }
    auto& rows = (*run)["health"].emplace_array();
    for (auto& [rank, row] : worst_first)
        rows.push_back(std::move(row));
    auto& rollouts = (*run)["rollouts"].emplace_array();
    for (const auto& row : rollouts_)
        if (row.at("finished") != 0.0) rollouts.push_back(row);
    auto& summary = run->at("summary").as_object();
    summary["downWorkloads"] = down;
    summary["maxDownSeconds"] = longest;
    summary["servingPodsAtStart"] = serving_at_start_;
    summary["fewestServingPods"] = fewest_serving_;
    summary["missingPods"] = missing;
    summary["unfinishedRollouts"] = rolling_.size();
}

}  // namespace simulate
