#include "simulate/cures.h"

#include <fmt/ranges.h>

#include <algorithm>

#include "api/codec/json.h"
#include "api/volume_binding.h"
#include "controllers/pod_util.h"
#include "simulate/model/nodes.h"
#include "simulate/report/report.h"

namespace simulate {
namespace {

constexpr const char* kShareVolume =
    "Keep its data on storage that replicas on several nodes can share.";

// {"a": {"b": value}} for the keys a and b.
json::value nested(std::initializer_list<const char*> keys, json::value value) {
    for (auto key = std::rbegin(keys); key != std::rend(keys); ++key)
        value = json::object{{*key, std::move(value)}};
    return value;
}

json::value step_on(const char* verb, const api::Message& object, json::object fields) {
    fields["kind"] = object.GetDescriptor()->name();
    fields["namespace"] = api::meta_of(object).namespace_();
    fields["name"] = api::meta_of(object).name();
    return nested({verb}, std::move(fields));
}

json::value patch_spec(const api::Message& object, json::value spec) {
    return step_on("patch", object, {{"with", nested({"spec"}, std::move(spec))}});
}

json::object nodes_like(const Node& model, const std::string& zone, std::size_t count) {
    json::object out{{"name", pool_of(model)},
                     {"count", static_cast<std::int64_t>(count)},
                     {"like", fmt::format("{}={}", kHostLabel, api::label(model, kHostLabel))}};
    if (!zone.empty()) out["zones"] = zone;
    return out;
}

Cure add_room(const json::array& runs, const Objects& objects) {
    std::map<std::string, std::map<std::string, std::size_t>> needed;  // by pool and zone
    for (const auto& run : runs)
        for (const auto& row : rows_of(run, "nodesNeeded")) {
            auto& most = needed[text_at(row, "/pool")][text_at(row, "/zone")];
            most = std::max(most, row.at("count").to_number<std::size_t>());
        }
    Cure out;
    std::vector<std::string> parts;
    for (const auto& [pool, nodes] : nodes_by(pool_of, objects)) {
        double total = 0;
        for (const NodePtr& node : nodes)
            if (const auto count =
                    is_up(node) ? std::exchange(needed[pool][zone_of(*node)], 0) : 0) {
                out.steps.push_back(nested({"addNodes"}, nodes_like(*node, zone_of(*node), count)));
                total += static_cast<double>(count);
            }
        if (total > 0) parts.push_back(counted(total, "node") + " to pool " + pool);
    }
    out.text = parts.empty() ? "Add nodes." : fmt::format("Add {}.", fmt::join(parts, ", and "));
    return out;
}

// Until no zone has half of them.
Cure add_control_plane_nodes(const Mirror& mirror) {
    const auto plane = ControlPlane::of(mirror);
    const auto& members = plane.etcd_members.empty() ? plane.servers : plane.etcd_members;
    std::map<std::string, std::size_t> in_zone;
    for (const auto& [zone, nodes] : nodes_by(zone_of, mirror.objects()))
        if (!zone.empty()) in_zone[zone] = 0;
    if (in_zone.size() == 2) in_zone["third-zone"] = 0;
    std::size_t most_lost = 1;
    std::size_t up = 0;
    for (const NodePtr& node : members) {
        up += is_up(node) ? 1 : 0;
        if (in_zone.size() > 1) most_lost = std::max(most_lost, ++in_zone[zone_of(*node)]);
    }
    if (in_zone.empty()) in_zone[""] = 0;
    Cure out;
    std::set<std::string> zones;
    for (auto all = members.size(); 2 * up <= all + 2 * most_lost; ++all, ++up) {
        auto& [zone, count] =
            *std::ranges::min_element(in_zone, {}, [](const auto& e) { return e.second; });
        ++count;
        auto pool = nodes_like(*plane.servers.front(), zone, 1);
        if (!plane.etcd_members.empty()) pool["labels"] = nested({kEtcdRole}, "true");
        out.steps.push_back(nested({"addNodes"}, std::move(pool)));
        zones.insert(zone);
    }
    if (out.steps.empty()) return {"Run API servers on more nodes, in different zones."};
    out.text = "Add " + counted(out.steps.size(), "control-plane node") +
               (in_zone.size() > 1 ? fmt::format(", in {}.", fmt::join(zones, " and ")) : ".");
    return out;
}

Cure make_schedulable(const std::string& workload, const Mirror& mirror) {
    for (const PodPtr& pod : mirror.unschedulable_pods())
        if (workload_of(*pod) == workload)
            return {"Correct what the scheduler reports: " +
                    find_condition(*pod, "PodScheduled", "False")->message()};
    return {"See the scheduler's reasons in the HTML report."};
}

// The cures of one workload. Only a Deployment or a StatefulSet can be changed.
class WorkloadCures {
  public:
    WorkloadCures(const std::string& id, const Mirror& mirror) : objects_(mirror.objects()) {
        const auto [kind, key] = ObjectId::parse(id);
        if (kind == "Deployment") read(objects_.get<api::apps::Deployment>(key));
        if (kind == "StatefulSet") read(objects_.get<api::apps::StatefulSet>(key));
        for (const auto& [name, pod] : mirror.pods_of(id)) {
            if (!controllers::is_active(*pod)) continue;
            is_healthy_ = is_healthy_ && controllers::is_ready(*pod);
            if (auto pdbs = pdbs_of(*pod, objects_); pdbs.size() > pdbs_.size()) pdbs_ = pdbs;
            for (const auto& volume : pod->spec().volumes())
                has_volumes_ = has_volumes_ || volume.volumesource().has_persistentvolumeclaim();
        }
        auto zones = nodes_by(zone_of, objects_);
        zones.erase("");
        has_zones_ = zones.size() > 1;
    }

    Cure add_replica() const {
        Cure out = spread();
        if (shares_volume_) return out;
        out.text = fmt::format("Run {} replica {}{}{}.", replicas_ > 1 ? "one more" : "a second",
                               has_zones_ ? "in another zone" : "on another node",
                               has_volumes_ ? " with a copy of the data" : "", and_pdb());
        if (owner_ == nullptr) return out;
        const int replicas = replicas_ + 1;
        if (const HpaPtr hpa = hpa_of(id_of(*owner_), objects_)) {
            const int most = std::max(replicas, hpa->spec().maxreplicas());
            out.text +=
                fmt::format(" Raise its HPA's minReplicas{} to {}.",
                            most > hpa->spec().maxreplicas() ? " and maxReplicas" : "", replicas);
            out.steps.push_back(
                patch_spec(*hpa, {{"minReplicas", replicas}, {"maxReplicas", most}}));
        }
        out.steps.push_back(step_on("scale", *owner_, {{"replicas", replicas}}));
        return out;
    }

    Cure spread() const {
        if (shares_volume_) return {kShareVolume};
        Cure out{fmt::format("Add a topologySpreadConstraint for {}s{}.",
                             has_zones_ ? "zone" : "node", and_pdb())};
        if (owner_ == nullptr) return out;
        // Without one, it would survive a drain only by luck.
        if (pdbs_.empty()) out.steps = allow_one_disruption().steps;
        // A pod cannot leave its volume to satisfy a strict one.
        json::object rule{{"maxSkew", 1},
                          {"topologyKey", has_zones_ ? kZoneLabel : kHostLabel},
                          {"whenUnsatisfiable", has_volumes_ ? "ScheduleAnyway" : "DoNotSchedule"},
                          {"nodeTaintsPolicy", "Honor"},
                          {"labelSelector", selector_}};
        // Otherwise the old pods skew the rollout.
        if (id_of(*owner_).starts_with("Deployment "))
            rule["matchLabelKeys"] = json::array(1, kTemplateHash);
        out.steps.push_back(patch_spec(
            *owner_,
            nested({"template", "spec", "topologySpreadConstraints"}, json::array(1, rule))));
        return out;
    }

    Cure allow_one_disruption() const {
        if (!pdbs_.empty())
            return {"Set its PDB to maxUnavailable: 1.",
                    only_if(owner_ != nullptr, patch_spec(*pdbs_[0], {{"maxUnavailable", 1},
                                                                      {"minAvailable", nullptr}}))};
        Cure out{"Add a PDB with maxUnavailable: 1."};
        if (owner_ == nullptr) return out;
        const auto& m = api::meta_of(*owner_);
        out.steps.push_back(
            nested({"apply"},
                   {{"apiVersion", "policy/v1"},
                    {"kind", "PodDisruptionBudget"},
                    {"metadata", {{"namespace", m.namespace_()}, {"name", m.name() + "-drain"}}},
                    {"spec", {{"maxUnavailable", 1}, {"selector", selector_}}}}));
        return out;
    }

    Cure unblock() const {
        if (pdbs_.empty()) return {"Allow the eviction of its pods."};
        const auto& spec = pdbs_[0]->spec();
        if (pdbs_.size() > 1)
            return {"Keep only one of the PDBs that select its pods.",
                    only_if(true, step_on("delete", *pdbs_.back(), {}))};
        if (const auto& status = pdbs_[0]->status();
            status.currenthealthy() > 0 && status.currenthealthy() < status.expectedpods())
            return {"Repair the unready pods that use up its PDB's budget."};
        if (!is_healthy_)
            return {"Set its PDB to unhealthyPodEvictionPolicy: AlwaysAllow.",
                    only_if(true, patch_spec(*pdbs_[0], nested({"unhealthyPodEvictionPolicy"},
                                                               "AlwaysAllow")))};
        if (replicas_ == 1 && spec.has_minavailable() &&
            api::scaled_value(spec.minavailable(), 2, true).value_or(2) < 2)
            return add_replica();
        return allow_one_disruption();
    }

  private:
    template <class Owner>
    void read(const api::Ptr<Owner>& owner) {
        if (owner == nullptr) return;
        owner_ = owner;
        replicas_ = owner->spec().replicas();
        selector_ = api::to_value(owner->spec().selector());
        for (const auto& volume : owner->spec().template_().spec().volumes())
            if (const auto claim = objects_.get<api::core::PersistentVolumeClaim>(
                    api::key_of(owner->metadata().namespace_(),
                                volume.volumesource().persistentvolumeclaim().claimname())))
                shares_volume_ |= std::ranges::none_of(
                    claim->spec().accessmodes(), [](const auto& m) { return m.ends_with("Many"); });
    }

    static json::array only_if(bool applies, const json::value& step) {
        return json::array(applies ? 1 : 0, step);
    }
    const char* and_pdb() const { return pdbs_.empty() ? ", and add a PDB" : ""; }

    const Objects& objects_;
    api::ObjectPtr owner_;
    int replicas_ = 1;
    json::value selector_;
    std::vector<api::Ptr<Pdb>> pdbs_;
    bool is_healthy_ = true;
    bool has_volumes_ = false;
    bool shares_volume_ = false;  // all its pods mount a PVC that attaches to one node
    bool has_zones_ = false;
};

}  // namespace

Cure cure_for(Cause cause, const std::string& workload, const json::array& runs,
              const Mirror& mirror) {
    const WorkloadCures cures(workload, mirror);
    switch (cause) {
        case Cause::kControlPlane:
            return add_control_plane_nodes(mirror);
        case Cause::kNoRoom:
            return add_room(runs, mirror.objects());
        case Cause::kLocalVolume:
        case Cause::kZonalVolume:
        case Cause::kOneReplica:
            return cures.add_replica();
        case Cause::kOneZone:
        case Cause::kOneNode:
            return cures.spread();
        case Cause::kNoPdb:
            return cures.allow_one_disruption();
        case Cause::kPdbBlocks:
            return cures.unblock();
        case Cause::kVolumeInUse:
            return {kShareVolume};
        case Cause::kTerminating:
            return {"Check its finalizers and its preStop hook."};
        case Cause::kNoController:
            return {"Run it in a Deployment."};
        case Cause::kUnschedulable:
            return make_schedulable(workload, mirror);
        case Cause::kConstraints:
            return {"Add a node that its selectors, affinity and spread allow."};
        case Cause::kPreempted:
            return {"Raise its priority, or add nodes."};
        case Cause::kNotCreated:
            return {"Look for a quota or admission rule, or an unready pod of its StatefulSet."};
        case Cause::kOther:
            break;
    }
    return {"See the trial in the HTML report."};
}

}  // namespace simulate
