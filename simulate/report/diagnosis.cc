#include "simulate/report/diagnosis.h"

#include <fmt/ranges.h>

#include <algorithm>

#include "api/node_affinity.h"
#include "controllers/pod_util.h"
#include "simulate/model/metrics.h"
#include "simulate/model/nodes.h"
#include "simulate/model/traits.h"

namespace simulate {
namespace {

bool is_usable(const NodePtr& node) {
    return is_up(node) && !node->spec().unschedulable();
}

bool lacks_room(const Pod& pod) {
    const std::string& why = find_condition(pod, "PodScheduled", "False")->message();
    return why.find("Insufficient ") != why.npos || why.find("Too many pods") != why.npos;
}

}  // namespace

Diagnosis::Diagnosis(World& world, Health& health, PodGroups groups, const Scenario& setup,
                     const Dump& dump)
    : world_(world),
      health_(health),
      setup_(setup),
      dump_(dump),
      groups_(std::move(groups)),
      floors_(world.mirror(), health, groups_.all) {
    health.start(std::bind_front(&Diagnosis::on_down, this));
    for (const PodPtr& pod : world.mirror().unschedulable_pods())
        if (const auto it = health.workloads().find(workload_of(*pod));
            it != health.workloads().end())
            (it->second.is_short() ? never_scheduled_ : waiting_at_start_)
                .insert(pod->metadata().uid());
}

void Diagnosis::on_down(const Health::Workload& workload, const Pod& last) {
    const Mirror& mirror = world_.mirror();
    const std::string id = workload_of(last);
    std::vector<PodPtr> pods;
    for (const auto& [key, pod] : mirror.pods_of(id))
        pods.push_back(pod);
    outage_causes_[id].insert(cause_of_loss(last, pods, workload.desired, mirror));
    last_pods_[id] = api::copy(last);
    // With all nodes down, no pod is evicted, so none will show that it lacks a node.
    if (const auto nodes = mirror.objects().all<Node>(); nodes.size() == 1 && !is_up(nodes[0])) {
        wait_causes_[id].insert(Cause::kNoRoom);
        nodes_needed_[{pool_of(*nodes[0]), zone_of(*nodes[0])}] = 1;
    }
}

bool Diagnosis::is_stranded(const Pod& pod) {
    const Objects& objects = world_.mirror().objects();
    for (const auto& volume : volumes_of(pod, objects)) {
        if (!volume->spec().has_nodeaffinity()) continue;
        const auto& required = volume->spec().nodeaffinity().required();
        if (std::ranges::any_of(objects.all<Node>(), [&](const NodePtr& node) {
                return is_usable(node) && api::matches_node(required, *node);
            }))
            continue;
        bool is_zonal = false;
        for (const auto& term : required.nodeselectorterms())
            for (const auto& rule : term.matchexpressions())
                is_zonal = is_zonal || is_zone_label(rule.key());
        wait_causes_[workload_of(pod)].insert(is_zonal ? Cause::kZonalVolume : Cause::kLocalVolume);
        return true;
    }
    return false;
}

bool Diagnosis::lacks_volume(const std::string& id) {
    const bool lacks = std::ranges::any_of(world_.mirror().pods_of(id), [&](const auto& entry) {
        return waits_for_volume(*entry.second, world_.mirror().objects());
    });
    if (lacks) wait_causes_[id].insert(Cause::kVolumeInUse);
    return lacks;
}

void Diagnosis::doubt_timing() {
    constexpr std::chrono::minutes kSlowStart{5};
    for (const auto& [id, workload] : health_.workloads()) {
        const auto& pods = world_.mirror().pods_of(id);
        if (workload.went_down || pods.empty() ||
            workload.evicted < std::max(workload.ready_at_start, 1))
            continue;
        const bool has_margin = world_.pod_model().knows_start(id) &&
                                workload.fewest_ready > std::max(2, workload.ready_at_start / 2);
        const auto tolerated =
            groups_.objectives[id].max_downtime.value_or(setup_.objectives.tolerated_downtime);
        if (tolerated >= kSlowStart) continue;
        if (!has_margin && !is_protected_by_pdb(*pods.begin()->second))
            world_.caveats().doubt(Doubt::kTiming, id, id);
    }
}

bool Diagnosis::is_protected_by_pdb(const Pod& pod) const {
    int floor = 1;
    for (const auto* record : floors_.of(workload_of(pod)))
        if (const PodGroup& group = *record->group;
            !group.doubt && group.workloads.size() == 1 &&
            (group.basis == PodGroup::Basis::kQuorum || group.basis == PodGroup::Basis::kObjective))
            floor = std::max(floor, group.floor);
    return std::ranges::any_of(pdbs_of(pod, world_.mirror().objects()), [&](const auto& pdb) {
        return pdb->status().desiredhealthy() >= floor || pdb->status().expectedpods() == 0;
    });
}

void Diagnosis::doubt_ensembles() {
    for (const PodGroup& group : groups_.all)
        if (group.basis == PodGroup::Basis::kQuorum && group.is_shared)
            world_.caveats().doubt(Doubt::kQuorum,
                                   fmt::format("{}", fmt::join(group.workloads, " with ")),
                                   group.name);
}

void Diagnosis::look() {
    const Mirror& mirror = world_.mirror();
    for (const NodePtr& node : mirror.objects().all<Node>())
        if (!is_up(node) && failed_nodes_.insert(node->metadata().name()).second)
            for (const auto& [key, pod] : mirror.pods_on(node->metadata().name()))
                if (hit_by_failure_.insert(workload_of(*pod)).second) is_stranded(*pod);
    auto pods = mirror.unschedulable_pods();
    std::erase_if(pods, [&](const PodPtr& pod) {
        return !is_replica(*pod) || waiting_at_start_.contains(pod->metadata().uid());
    });
    if (std::exchange(waiting_, pods) != pods && !pods.empty()) explain_waits(std::move(pods));
}

// A pod lacks room if one more node of a present pool would take it.
void Diagnosis::explain_waits(std::vector<PodPtr> pods) {
    const Objects& objects = world_.mirror().objects();
    std::map<std::pair<std::string, std::string>, Node> models;
    const bool has_one_zone = nodes_by(zone_of, objects).size() == 1;
    for (const auto& [pool, nodes] : nodes_by(pool_of, objects))
        for (const NodePtr& node : nodes)
            if (const std::pair key(pool, zone_of(*node));
                (has_one_zone || is_up(node)) && !models.contains(key))
                models[key] = node_like(*node, {node}, objects);
    std::vector<NodeGroup> groups;
    groups.reserve(models.size());
    for (const auto& [key, model] : models)
        groups.push_back({&model, is_control_plane(model) ? INT32_MAX : 0});
    Planner& planner = world_.planner();
    planner.reset();
    sort_largest_first(&pods);
    for (const PodPtr& pod : pods) {
        const std::string id = workload_of(*pod);
        if (is_stranded(*pod)) continue;
        // Otherwise its anti-affinity or spread makes it wait by design.
        const bool needs_node =
            lacks_room(*pod) || blockers_.contains(id) || health_.workloads().at(id).ready() == 0;
        if (needs_node && planner.place_on_new(*pod, SIZE_MAX, &groups))
            wait_causes_[id].insert(Cause::kNoRoom);
        else if (never_scheduled_.contains(pod->metadata().uid()))
            wait_causes_[id].insert(Cause::kUnschedulable);
        else
            wait_causes_[id].insert(Cause::kConstraints);
    }
    for (auto group = groups.begin(); const auto& [key, model] : models)
        nodes_needed_[key] = std::max(nodes_needed_[key], group++->added.size());
}

void Diagnosis::note_blocked(const Pod& pod, bool is_protected) {
    const std::string id = workload_of(pod);
    if (blockers_.insert(id).second) waiting_.clear();
    look();
    // If a replacement is waiting, the PDB only does its job.
    const auto is_replacement = [&](const PodPtr& other) { return workload_of(*other) == id; };
    if (api::is_deleting(pod))
        wait_causes_[id].insert(Cause::kTerminating);
    else if (is_protected)
        wait_causes_[id].insert(Cause::kProtected);
    else if (!lacks_volume(id) && !is_rejected(id) &&
             std::ranges::none_of(waiting_, is_replacement))
        wait_causes_[id].insert(Cause::kPdbBlocks);
}

bool Diagnosis::is_rejected(const std::string& id) {
    const auto* rejection = world_.rejection_of(id);
    if (rejection != nullptr)
        wait_causes_[id].insert(rejection->is_by_webhook ? Cause::kWebhook : Cause::kNotCreated);
    return rejection != nullptr;
}

bool Diagnosis::is_judged(const std::string& id) {
    return setup_.objectives.covers(id) && !groups_.objectives[id].is_ignored;
}

std::set<Doubt> Diagnosis::doubts_about(const Incident& incident) {
    auto out = world_.caveats().doubts_about(incident.workload);
    if (dump_.may_lack_pdbs()) out.insert(Doubt::kPdbs);
    if (dump_.lacks_nodes) out.insert(Doubt::kNodes);
    if (std::ranges::count(dump_.custom_workloads, incident.workload, &CustomWorkload::target) > 0)
        out.insert(Doubt::kCustomWorkloads);
    // OpenShift's operators recreate their guard pods, which have no owner.
    if (incident.is_of_platform && incident.workload.starts_with("Pod "))
        out.insert(Doubt::kOperators);
    for (const auto& [key, count] : nodes_needed_)
        if (count > 0 && setup_.pools_of_unknown_size.contains(key.first))
            out.insert(Doubt::kAutoscaler);
    for (const auto& [key, pod] : world_.mirror().pods_of(incident.workload))
        if (const NodePtr node = world_.mirror().node(pod->spec().nodename());
            node != nullptr && setup_.pools_of_unknown_size.contains(pool_of(*node)))
            out.insert(Doubt::kAutoscaler);
    return out;
}

Incident Diagnosis::incident_of(const std::string& id) {
    Incident out{.workload = id,
                 .pod = last_pods_[id],
                 .groups = floors_.of(id),
                 .losses = outage_causes_[id],
                 .objective = groups_.objectives[id],
                 .blocks_drain = blockers_.contains(id)};
    if (id == kControlPlaneId) {
        out.losses = {Cause::kControlPlane};
        out.down_seconds = to_seconds(world_.control_plane_downtime());
        out.went_down = out.down_seconds > 0;
        out.is_down = !world_.has_control_plane();
        return out;
    }
    out.lacks_control_plane = !world_.has_control_plane();
    if (const auto& pods = world_.mirror().pods_of(id); !pods.empty())
        out.pod = pods.begin()->second;
    const auto owner = find_workload(id, world_.mirror().objects());
    out.is_of_platform = (owner && is_of_platform(*owner)) || (out.pod && is_of_platform(*out.pod));
    lacks_volume(id);
    if (is_rejected(id)) out.rejection = world_.rejection_of(id)->message;
    out.waits = wait_causes_[id];
    out.doubts = doubts_about(out);
    if (!health_.workloads().contains(id)) return out;
    const Health::Workload& workload = health_.workloads().at(id);
    out.went_down = workload.went_down;
    if (out.went_down) out.down_seconds = health_.seconds_in(Health::State::kDown, workload);
    out.is_down = workload.ready() == 0;
    out.has_served = workload.ready_at_start > 0;
    out.is_singleton = workload.desired == 1;
    const bool lacks_pods = workload.is_short();
    // An autoscaler has made room.
    if (!lacks_pods && !out.blocks_drain && health_.disturbed().contains(kNewNodes))
        out.waits.erase(Cause::kNoRoom);
    // While nodes are down, a replica may wait for them by design, as a StatefulSet's does.
    out.is_short =
        lacks_pods && (!hit_by_failure_.contains(id) || out.waits.contains(Cause::kNoRoom) ||
                       out.waits.contains(Cause::kWebhook));
    if (out.is_short && out.waits.empty() && out.losses.empty() &&
        std::ssize(workload.active) < workload.desired)
        out.waits = {Cause::kNotCreated};
    return out;
}

std::vector<Finding> Diagnosis::report(json::object* run) {
    std::set<std::string> ids = blockers_;
    ids.insert(kControlPlaneId);
    for (const auto& [id, workload] : health_.workloads())
        ids.insert(id);
    for (const auto& [id, records] : floors_.by_workload())
        ids.insert(id);
    std::vector<Finding> out;
    std::set<std::string> affected;
    for (const std::string& id : ids) {
        Incident incident = incident_of(id);
        if (setup_.placement == "worst" && !dump_.has_pods)
            incident.trial = run->at("name").as_string();
        for (Finding& finding : assess(incident, setup_)) {
            if (finding.counts() && !finding.doubt && id != kControlPlaneId) affected.insert(id);
            out.push_back(std::move(finding));
        }
    }
    std::ranges::stable_sort(out, {}, &Finding::rank);
    (*run)["causes"] = causes_json(out);
    auto& needed = (*run)["nodesNeeded"].emplace_array();
    for (const auto& [key, count] : nodes_needed_)
        if (count > 0 && std::ranges::count(out, Cause::kNoRoom, &Finding::cause) > 0)
            needed.push_back({{"pool", key.first}, {"zone", key.second}, {"count", count}});
    auto& summary = run->at("summary").as_object();
    summary["affectedWorkloads"] = affected.size();
    summary["controlPlaneDownSeconds"] = to_seconds(world_.control_plane_downtime());
    return out;
}

}  // namespace simulate
