#include "simulate/cures.h"

#include <fmt/ranges.h>
#include <re2/re2.h>

#include <algorithm>
#include <boost/algorithm/string/replace.hpp>

#include "api/codec/json.h"
#include "api/volume_binding.h"
#include "controllers/pod_util.h"
#include "simulate/model/nodes.h"
#include "simulate/model/traits.h"
#include "simulate/report/report.h"

namespace simulate {
namespace {

constexpr const char* kShareVolume =
    "Keep its data on storage that replicas on several nodes can share.";

Cure unsafe(std::string text) {
    return {.text = std::move(text), .is_safe = false};
}

Cure reverted_by(const std::string& manager, Cure cure) {
    if (cure.is_safe)
        cure = unsafe("A patch would be reverted, so configure what manages it. " + cure.text);
    cure.manager = manager;
    return cure;
}

std::string shell_quoted(const std::string& text) {
    if (RE2::FullMatch(text, R"([\w./-]+)")) return text;
    return "'" + boost::replace_all_copy(text, "'", R"('\'')") + "'";
}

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

Cure add_room(const CureContext& context) {
    NodesNeeded needed = context.nodes_needed;
    Cure out;
    std::vector<std::string> parts;
    for (const auto& [pool, nodes] : nodes_by(pool_of, context.mirror.objects())) {
        double total = 0;
        for (const NodePtr& node : nodes)
            if (const auto count =
                    is_up(node) ? std::exchange(needed[{pool, zone_of(*node)}], 0) : 0) {
                out.steps.push_back(nested({"addNodes"}, nodes_like(*node, zone_of(*node), count)));
                total += static_cast<double>(count);
            }
        const bool has_limit =
            std::ranges::count(context.autoscaling.pools, pool, &NodePool::name) > 0;
        if (total > 0)
            parts.push_back(counted(total, "node") +
                            (has_limit ? " to the limit of pool " : " to pool ") + pool);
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
    WorkloadCures(const Finding& finding, const CureContext& context)
        : id_(finding.workload), dump_(context.dump), objects_(context.mirror.objects()) {
        const auto [kind, key] = ObjectId::parse(id_);
        if (kind == "Deployment") read(objects_.get<api::apps::Deployment>(key));
        if (kind == "StatefulSet") read(objects_.get<api::apps::StatefulSet>(key));
        int pods = 0;
        for (const auto& [name, pod] : context.mirror.pods_of(id_)) {
            if (!controllers::is_active(*pod)) continue;
            ++pods;
            pod_ = pod;
            is_healthy_ = is_healthy_ && controllers::is_ready(*pod);
            if (auto pdbs = pdbs_of(*pod, objects_); pdbs.size() > pdbs_.size()) pdbs_ = pdbs;
            for (const auto& volume : pod->spec().volumes())
                has_volumes_ = has_volumes_ || volume.volumesource().has_persistentvolumeclaim();
        }
        if (owner_ == nullptr) replicas_ = pods;
        for (const PodGroup& group : context.groups) {
            if (!group.workloads.contains(id_)) continue;
            has_clients_ = has_clients_ || group.effect != Effect::kOther;
            domains_ = group.domains;
            // An assumed quorum says nothing about a finding that does not rest on it.
            if (group.workloads.size() == 1 && group.basis != PodGroup::Basis::kDrainPace &&
                (group.doubt != Doubt::kQuorum ||
                 (group.name == finding.group && finding.fewest_ready > 0)))
                floor_ = std::max(floor_, group.floor);
        }
        auto zones = nodes_by(zone_of, objects_);
        zones.erase("");
        has_zones_ = zones.size() > 1;
    }

    // Names what manages the workload, and withholds the steps that an operator would revert.
    Cure for_its_manager(Cure cure) const {
        auto objects = std::vector{find_workload(id_, objects_), api::ObjectPtr(pod_)};
        for (const auto& step : cure.steps) {
            const std::string kind = api::string_at(step, "/patch/kind");
            if (kind == "PodDisruptionBudget") objects.push_back(pdbs_[0]);
            if (kind == "HorizontalPodAutoscaler") objects.push_back(hpa_of(id_, objects_));
        }
        for (const auto& object : objects) {
            if (object == nullptr) continue;
            if (const auto release = api::annotation(*object, "meta.helm.sh/release-name");
                !release.empty() && cure.manager.empty())
                cure.manager = fmt::format("Helm release {}", release);
            const auto owner = dump_.managers.find(id_of(*object));
            const auto label = api::label(*object, "app.kubernetes.io/managed-by");
            const std::string manager = is_of_platform(*object)         ? "the platform"
                                        : owner != dump_.managers.end() ? owner->second
                                        : label.ends_with("operator")   ? std::string(label)
                                                                        : "";
            if (!manager.empty()) return reverted_by(manager, std::move(cure));
        }
        return cure;
    }

    // Spreads it, with enough replicas to keep its floor without one zone or node.
    Cure add_redundancy() const {
        if (id_.starts_with("DaemonSet ")) return {"Let it run on more nodes, in different zones."};
        if (shares_volume_) return unsafe(kShareVolume);
        const int wanted = floor_ + (floor_ + domains_ - 2) / (domains_ - 1);
        if (const auto data = local_data(*pod_); !data.empty())
            return unsafe(fmt::format(
                "Its data is in {}, which a new pod would lack. Move it to a PVC, or replicate it.",
                data));
        if (is_recreated_)
            return unsafe(
                "Its strategy is Recreate: its pods may not overlap, and a rollout stops them "
                "all.");
        if (replicas_ >= wanted && is_spread() && !pdbs_.empty())
            return {fmt::format("It has a topologySpreadConstraint. Let it run in more {}s.",
                                has_zones_ ? "zone" : "node")};
        if (replicas_ >= wanted)
            return has_volumes_ || stateful_program(*pod_).empty()
                       ? spread()
                       : unsafe(
                             "It has no PVC, so the rollout that spreads it would lose its state.");
        if (has_volumes_ || id_.starts_with("StatefulSet ") || !stateful_program(*pod_).empty())
            return unsafe(
                "Another replica would not share its state. Set up the application's own "
                "replication.");
        if (replicas_ == 1 && !has_clients_)
            return unsafe(
                "It has no Service, so a second replica may repeat its work. Add one only with "
                "leader election.");
        if (replicas_ == 1 && is_unelected_controller(*pod_))
            return unsafe(
                "It is a controller, so a second replica may repeat its work. Add one only with "
                "leader election.");
        return scale_to(wanted);
    }

    Cure move_members() const {
        const bool can_move = !has_volumes_ && replicas_ > 2;
        if (replicas_ == 1 || can_move) return add_redundancy();
        const char* domain = has_zones_ ? "zone" : "node";
        const std::string change =
            floor_ >= replicas_ ? fmt::format("Run three or more members in different {}s", domain)
            : is_spread()       ? fmt::format("Move its members to more {}s", domain)
                                : fmt::format(
                                "Require an even spread over three or more {}s, and "
                                      "move existing members",
                                domain);
        return unsafe(change +
                      ", with the application's own procedure. If it needs fewer, state its "
                      "minAvailable.");
    }

    Cure scale_to(int replicas) const {
        Cure out = spread();
        out.text = fmt::format("If it keeps no state, run {} replicas across {}s{}.", replicas,
                               has_zones_ ? "zone" : "node", and_pdb());
        if (owner_ == nullptr) return out;
        if (const HpaPtr hpa = hpa_of(id_of(*owner_), objects_)) {
            const int most = std::max(replicas, hpa->spec().maxreplicas());
            out.text +=
                fmt::format(" Raise its HPA's minReplicas{} to {}.",
                            most > hpa->spec().maxreplicas() ? " and maxReplicas" : "", replicas);
            out.steps.push_back(
                patch_spec(*hpa, {{"minReplicas", replicas}, {"maxReplicas", most}}));
        }
        out.steps.push_back(step_on("scale", *owner_, {{"replicas", replicas}}));
        const auto& m = api::meta_of(*owner_);
        objects_.each_in<Pod>(m.namespace_(), [&](const Pod& pod) {
            if (scales_deployment(pod, m.name())) out = reverted_by(workload_of(pod), out);
        });
        return out;
    }

    Cure spread() const {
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

    // A PDB that allows one disruption must leave it above its floor.
    Cure pace_drains() const {
        return replicas_ > floor_ ? allow_one_disruption() : add_redundancy();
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
        if (pdbs_.size() > 1) return {"Let only one PDB select its pods."};
        if (const auto& status = pdbs_[0]->status();
            status.currenthealthy() > 0 && status.currenthealthy() < status.expectedpods())
            return {"Repair the unready pods that use up its PDB's budget."};
        if (!is_healthy_)
            return {"Set its PDB to unhealthyPodEvictionPolicy: AlwaysAllow.",
                    only_if(true, patch_spec(*pdbs_[0], nested({"unhealthyPodEvictionPolicy"},
                                                               "AlwaysAllow")))};
        if (spec.has_maxunavailable() &&
            api::scaled_value(spec.maxunavailable(), replicas_, true).value_or(0) > 0)
            return {"Its PDB allows a disruption. See in the trial why other pods use that up."};
        if (replicas_ > floor_ && local_data(*pod_).empty()) return allow_one_disruption();
        // Relaxing the PDB alone would turn the blocked drain into an outage.
        Cure out = add_redundancy();
        if (!out.steps.empty() &&
            (!spec.has_minavailable() ||
             api::scaled_value(spec.minavailable(), floor_ + 1, true).value_or(0) > floor_)) {
            const Cure relax = allow_one_disruption();
            out.text += " " + relax.text;
            out.steps.insert(out.steps.end(), relax.steps.begin(), relax.steps.end());
        }
        return out;
    }

  private:
    template <class Owner>
    void read(const api::Ptr<Owner>& owner) {
        if (owner == nullptr) return;
        owner_ = owner;
        if constexpr (std::is_same_v<Owner, api::apps::Deployment>)
            is_recreated_ = owner->spec().strategy().type() == "Recreate";
        replicas_ = owner->spec().replicas();
        selector_ = api::to_value(owner->spec().selector());
        for (const auto& volume : owner->spec().template_().spec().volumes())
            if (const auto claim = objects_.get<api::core::PersistentVolumeClaim>(
                    api::key_of(owner->metadata().namespace_(),
                                volume.volumesource().persistentvolumeclaim().claimname())))
                shares_volume_ |= std::ranges::none_of(
                    claim->spec().accessmodes(), [](const auto& m) { return m.ends_with("Many"); });
    }

    // Whether its pods have a rule that is as strict as that of spread().
    bool is_spread() const {
        return std::ranges::any_of(pod_->spec().topologyspreadconstraints(), [&](const auto& rule) {
            const auto selector = api::LabelSelector::from(rule.labelselector());
            return rule.topologykey() == (has_zones_ ? kZoneLabel : kHostLabel) &&
                   rule.whenunsatisfiable() == "DoNotSchedule" && rule.maxskew() == 1 && selector &&
                   !selector->empty() && selector->matches(pod_->metadata().labels());
        });
    }

    static json::array only_if(bool applies, const json::value& step) {
        return json::array(applies ? 1 : 0, step);
    }
    const char* and_pdb() const { return pdbs_.empty() ? ", and add a PDB" : ""; }

    const std::string& id_;
    const Dump& dump_;
    const Objects& objects_;
    PodPtr pod_ = std::make_shared<Pod>();
    api::ObjectPtr owner_;
    int replicas_ = 1;
    int floor_ = 1;
    int domains_ = 2;
    json::value selector_;
    std::vector<api::Ptr<Pdb>> pdbs_;
    bool is_healthy_ = true;
    bool is_recreated_ = false;
    bool has_clients_ = false;
    bool has_volumes_ = false;
    bool shares_volume_ = false;  // all its pods mount a PVC that attaches to one node
    bool has_zones_ = false;
};

}  // namespace

json::array Cure::commands() const {
    json::array out;
    for (const auto& step : steps) {
        const auto& [verb, fields] = *step.as_object().begin();
        if (verb == "apply")
            out.emplace_back(
                fmt::format("echo {} | kubectl apply -f -", shell_quoted(api::json_text(fields))));
        if (verb != "patch" && verb != "scale") continue;
        const auto patch = verb == "patch" ? fields.at("with")
                                           : nested({"spec", "replicas"}, fields.at("replicas"));
        out.emplace_back(fmt::format(
            "kubectl -n {} patch {} -p {}", shell_quoted(api::string_at(fields, "/namespace")),
            shell_quoted(api::string_at(fields, "/kind") + "/" + api::string_at(fields, "/name")),
            shell_quoted(api::json_text(patch))));
    }
    return out;
}

Cure needless_cure() {
    return {.text = "The other cures suffice.", .is_needless = true};
}

Cure cure_for(const Finding& finding, const CureContext& context) {
    const WorkloadCures cures(finding, context);
    switch (finding.cause) {
        case Cause::kNotJudged:
            return {
                "Correct its selector, replicas or placement rules, or ignore it with an "
                "objective."};
        case Cause::kControlPlane:
            return add_control_plane_nodes(context.mirror);
        case Cause::kNoRoom:
            return add_room(context);
        case Cause::kQuorum:
        case Cause::kLocalVolume:
        case Cause::kZonalVolume:
            return cures.for_its_manager(cures.move_members());
        case Cause::kOneReplica:
        case Cause::kOneZone:
        case Cause::kOneNode:
        case Cause::kBelowFloor:
            return cures.for_its_manager(cures.add_redundancy());
        case Cause::kNoPdb:
            return cures.for_its_manager(cures.pace_drains());
        case Cause::kPdbBlocks:
            return cures.for_its_manager(cures.unblock());
        case Cause::kVolumeInUse:
            return unsafe(kShareVolume);
        case Cause::kOnePod:
            return unsafe("It needs a failover that moves its clients to another replica.");
        case Cause::kWebhook:
            return {
                "Keep a pod of the webhook ready, and exclude its own namespace with a "
                "namespaceSelector."};
        case Cause::kProtected:
            return unsafe(fmt::format(
                "If it may be evicted, remove {}, or give its NodePool a terminationGracePeriod.",
                kDoNotDisrupt));
        case Cause::kTerminating:
            return {"Check its finalizers and its preStop hook."};
        case Cause::kNoController:
            return {"Run it in a Deployment."};
        case Cause::kUnschedulable:
            return make_schedulable(finding.workload, context.mirror);
        case Cause::kConstraints:
            return {"Add a node that its selectors, affinity and spread allow."};
        case Cause::kPreempted:
            return {"Raise its priority, or add nodes."};
        case Cause::kNotCreated:
            if (!finding.detail.empty())
                return {"Change the quota or admission rule that rejects its pods."};
            return {"Look for a quota or admission rule, or an unready pod of its StatefulSet."};
        case Cause::kOther:
            break;
    }
    return {"See the trial in the HTML report."};
}

}  // namespace simulate
