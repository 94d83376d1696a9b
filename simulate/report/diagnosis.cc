#include "simulate/report/diagnosis.h"

#include <algorithm>

#include "api/node_affinity.h"
#include "controllers/pod_util.h"
#include "simulate/model/nodes.h"
#include "simulate/report/metrics.h"

namespace simulate {
namespace {

struct CauseText {
    Cause cause;
    const char* name;
    const char* title;
};
constexpr CauseText kCauses[] = {
    {Cause::kControlPlane, "control-plane", "The control plane loses its quorum"},
    {Cause::kLocalVolume, "local-volume", "A local volume ties the pod to its node"},
    {Cause::kZonalVolume, "zonal-volume", "A zonal volume ties the pod to its zone"},
    {Cause::kVolumeInUse, "volume-in-use", "Its ReadWriteOnce volume is attached to another node"},
    {Cause::kNoRoom, "no-room", "The other nodes have no room"},
    {Cause::kPdbBlocks, "pdb-blocks", "A PDB blocks the drain"},
    {Cause::kTerminating, "terminating", "An evicted pod does not terminate"},
    {Cause::kOneZone, "one-zone", "All ready replicas are in one zone"},
    {Cause::kOneNode, "one-node", "All ready replicas are on one node"},
    {Cause::kNoPdb, "no-pdb", "No PDB keeps a replica ready during the drain"},
    {Cause::kOneReplica, "one-replica", "There is only one replica"},
    {Cause::kNoController, "no-controller", "No controller replaces the pod"},
    {Cause::kUnschedulable, "unschedulable", "A pod fits on no node even before a failure"},
    {Cause::kConstraints, "constraints", "Scheduling constraints exclude all other nodes"},
    {Cause::kPreempted, "preempted", "Pods of a higher priority preempt all replicas"},
    {Cause::kNotCreated, "not-created", "Its controller does not create all pods"},
    {Cause::kOther, "other", "Its pods are all removed, or do not become ready"},
};

bool is_usable(const NodePtr& node) {
    return is_up(node) && !node->spec().unschedulable();
}

bool lacks_room(const Pod& pod) {
    const std::string& why = find_condition(pod, "PodScheduled", "False")->message();
    return why.find("Insufficient ") != why.npos || why.find("Too many pods") != why.npos;
}

}  // namespace

Cause cause_named(std::string_view name) {
    const auto* found = std::ranges::find(kCauses, name, &CauseText::name);
    CHECK(found != std::end(kCauses));
    return found->cause;
}

Diagnosis::Diagnosis(World& world, Health& health) : world_(world), health_(health) {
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
    const auto cause = [&] {
        if (id == id_of(last)) return Cause::kNoController;
        if (disruption_of(last) == "PreemptionByScheduler") return Cause::kPreempted;
        if (workload.desired == 1) return Cause::kOneReplica;
        if (disruption_of(last) == "EvictionByEvictionAPI") return Cause::kNoPdb;
        if (is_up(mirror.node(last.spec().nodename()))) return Cause::kOther;
        std::set<std::string> nodes;
        std::set<std::string> zones;
        for (const auto& [key, pod] : mirror.pods_of(id)) {
            if (!controllers::is_ready(*pod)) continue;
            nodes.insert(pod->spec().nodename());
            if (const NodePtr node = mirror.node(pod->spec().nodename()))
                zones.insert(zone_of(*node));
        }
        if (nodes.size() == 1) return Cause::kOneNode;
        return zones.size() == 1 && !zones.contains("") ? Cause::kOneZone : Cause::kOther;
    };
    outage_causes_[id].insert(cause());
    // With all nodes down, no pod is evicted, so none will show that it lacks a node.
    if (const auto nodes = mirror.objects().all<Node>(); nodes.size() == 1 && !is_up(nodes[0])) {
        outage_causes_[id].insert(Cause::kNoRoom);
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
    for (const auto& [id, workload] : health_.workloads()) {
        const auto& pods = world_.mirror().pods_of(id);
        if (workload.went_down || pods.empty() ||
            workload.evicted < std::max(workload.ready_at_start, 1))
            continue;
        const bool has_margin = world_.pod_model().knows_start(id) &&
                                workload.fewest_ready > std::max(2, workload.ready_at_start / 2);
        if (!has_margin && pdbs_of(*pods.begin()->second, world_.mirror().objects()).empty())
            world_.caveats().doubt(Doubt::kTiming, id);
    }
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

void Diagnosis::note_blocked(const Pod& pod) {
    const std::string id = workload_of(pod);
    if (blockers_.insert(id).second) waiting_.clear();
    look();
    // If a replacement is waiting, the PDB only does its job.
    const auto is_replacement = [&](const PodPtr& other) { return workload_of(*other) == id; };
    if (api::is_deleting(pod))
        wait_causes_[id].insert(Cause::kTerminating);
    else if (!lacks_volume(id) && std::ranges::none_of(waiting_, is_replacement))
        wait_causes_[id].insert(Cause::kPdbBlocks);
}

std::set<Cause> Diagnosis::causes_of(const std::string& id, const Health::Workload& workload) {
    lacks_volume(id);
    std::set<Cause> out = wait_causes_[id];
    // While nodes are down, a replica may wait for them by design, as a StatefulSet's does.
    const bool is_short = workload.is_short() || workload.missing() > 0;
    const bool is_excused = hit_by_failure_.contains(id) && !out.contains(Cause::kNoRoom);
    if (!workload.went_down && !blockers_.contains(id) && (!is_short || is_excused)) return {};
    if (!out.contains(Cause::kLocalVolume) && !out.contains(Cause::kZonalVolume))
        out.merge(outage_causes_[id]);
    if (out.contains(Cause::kNoRoom)) {
        out.erase(Cause::kPreempted);
        out.erase(Cause::kConstraints);
    }
    if (out.empty())
        out.insert(std::ssize(workload.active) < workload.desired ? Cause::kNotCreated
                                                                  : Cause::kOther);
    return out;
}

void Diagnosis::report(json::object* run) {
    const auto row = [](const std::string& name, double down, bool recovers, bool blocks) {
        return json::object{
            {"name", name}, {"downSeconds", down}, {"recovers", recovers}, {"blocksDrain", blocks}};
    };
    std::map<Cause, std::multimap<double, json::object, std::greater<>>> found;
    const double outage = to_seconds(world_.control_plane_downtime());
    if (outage > 0)
        found[Cause::kControlPlane].emplace(
            outage, row("control plane", outage, world_.has_control_plane(), false));
    int affected = 0;
    for (const auto& [id, workload] : health_.workloads()) {
        const auto causes = causes_of(id, workload);
        const double down =
            workload.went_down ? health_.seconds_in(Health::State::kDown, workload) : 0;
        const bool recovers = workload.went_down ? workload.ready() > 0 : !workload.is_short();
        affected += causes.empty() ? 0 : 1;
        for (const Cause cause : causes)
            found[cause].emplace(down, row(id, down, recovers, blockers_.contains(id)));
    }
    for (const std::string& id : blockers_)
        if (!health_.workloads().contains(id))
            for (const Cause cause : wait_causes_[id])
                found[cause].emplace(0, row(id, 0, true, true));
    auto& causes = (*run)["causes"].emplace_array();
    for (const CauseText& text : kCauses) {
        json::array rows;
        for (auto& [down, one] : found[text.cause])
            rows.push_back(std::move(one));
        if (!rows.empty())
            causes.push_back({{"cause", text.name}, {"title", text.title}, {"workloads", rows}});
    }
    auto& needed = (*run)["nodesNeeded"].emplace_array();
    for (const auto& [key, count] : nodes_needed_)
        if (count > 0 && !found[Cause::kNoRoom].empty())
            needed.push_back({{"pool", key.first}, {"zone", key.second}, {"count", count}});
    auto& summary = run->at("summary").as_object();
    summary["affectedWorkloads"] = affected;
    summary["controlPlaneDownSeconds"] = outage;
}

}  // namespace simulate
