#include "simulate/model/groups.h"

#include <re2/re2.h>

#include <algorithm>

#include "api/codec/json.h"
#include "controllers/pod_util.h"
#include "simulate/model/nodes.h"
#include "simulate/model/traits.h"
#include "simulate/model/webhooks.h"

namespace simulate {
namespace {

using api::core::Service;
using Basis = PodGroup::Basis;

// What charts append to the name of an ensemble for its member without data.
constexpr const char* kArbiter = "-arbiter";

// The Services that an Ingress, an OpenShift Route or a route of the Gateway API names.
void add_backends(const json::value& value, const std::string& home, bool is_reference,
                  std::set<std::string>* out) {
    if (const auto* items = value.if_array())
        for (const auto& item : *items)
            add_backends(item, home, is_reference, out);
    if (!value.is_object()) return;
    if (const std::string other = api::string_at(value, "/namespace"); is_reference)
        out->insert(api::key_of(other.empty() ? home : other, api::string_at(value, "/name")));
    for (const auto& [key, field] : value.get_object())
        add_backends(field, home, key == "service" || key == "to" || key == "backendRefs", out);
}

bool serves_only_metrics(const Service& service, const PodGroup& group) {
    static const RE2 kName("(.*-)?metrics(-service)?");
    const auto is_metrics = [](const auto& one) { return RE2::FullMatch(one.name(), kName); };
    const auto& ports = service.spec().ports();
    // The name of an application such as victoria-metrics says nothing about its Service.
    const bool has_own_name = std::ranges::none_of(group.workloads, [&](const std::string& id) {
        return id.ends_with("/" + service.metadata().name());
    });
    return (has_own_name && is_metrics(service.metadata())) ||
           (!ports.empty() && std::ranges::all_of(ports, is_metrics));
}

// A pod that has none of a Service's target ports gets no traffic from it.
bool has_target_port(const Pod& pod, const Service& service) {
    std::set<std::string> names{""};  // of a number
    for (const auto* containers : {&pod.spec().initcontainers(), &pod.spec().containers()})
        for (const auto& container : *containers)
            for (const auto& port : container.ports())
                names.insert(port.name());
    return service.spec().clusterip() == "None" ||
           std::ranges::any_of(service.spec().ports(), [&](const auto& port) {
               return names.contains(port.targetport().strval());
           });
}

bool runs_one_program(const std::vector<PodPtr>& pods) {
    std::set<std::string> images;
    for (const PodPtr& pod : pods)
        if (const auto& all = pod->spec().containers(); !all.empty())
            images.insert(all[0].image().substr(0, all[0].image().rfind(':')));
    return images.size() == 1;
}

// Static pods count for the control plane instead.
bool is_member(const Pod& pod) {
    return controllers::is_active(pod) &&
           (is_replica(pod) || workload_of(pod).starts_with("DaemonSet "));
}

bool may_vote(const std::string& workload, const std::vector<PodPtr>& pods) {
    return !pods.empty() && !workload.starts_with("Deployment ") && is_replica(*pods[0]);
}

class GroupFinder {
  public:
    GroupFinder(const Mirror& mirror, const Dump& dump, const Webhooks& webhooks,
                const Objectives& objectives)
        : dump_(dump), objects_(mirror.objects()), webhooks_(webhooks), objectives_(objectives) {
        zones_.erase("");
        for (const InputObject& object : dump.rest.objects)
            if (object.kind() == "Ingress" || object.kind().ends_with("Route"))
                add_backends(object.value, object.home(), false, &routed_);
        workloads_.try_emplace(kControlPlaneId);
        for (const auto& owner : objects_.all<api::apps::Deployment>())
            workloads_.try_emplace(id_of(*owner));
        for (const auto& owner : objects_.all<api::apps::StatefulSet>())
            workloads_.try_emplace(id_of(*owner));
        for (const auto& owner : objects_.all<api::apps::DaemonSet>())
            workloads_.try_emplace(id_of(*owner));
        for (const PodPtr& pod : objects_.all<Pod>())
            if (auto& pods = workloads_[workload_of(*pod)]; is_member(*pod)) pods.push_back(pod);
    }

    // Every floor yields to an objective, and that of a PDB also to a known quorum.
    base::Result<PodGroups> run() {
        for (const auto& service : objects_.all<Service>())
            TRY_VOID(add_service(*service));
        for (const auto& [id, pods] : workloads_) {
            const auto owner = find_workload(id, objects_);
            TRY(out_.objectives[id], objectives_.of(ids_.emplace_back(id), owner.get()));
            if (out_.objectives[id].min_available && !pods.empty())
                add(group_of(id, pods), out_.objectives[id]);
        }
        for (const auto& pdb : objects_.all<Pdb>())
            add_pdb(*pdb);
        for (const auto& [id, pods] : workloads_)
            add_quorum(id, pods);
        drop_pdbs_of_ensembles();
        drop_member_addresses();
        for (const CustomWorkload& custom : dump_.custom_workloads) {
            api::meta::PartialObjectMetadata object;
            if (const auto read = api::from_value(custom.metadata, object.mutable_metadata());
                !read)
                return read.error().with_context(custom.id);
            TRY(out_.objectives[custom.id], objectives_.of(ids_.emplace_back(custom.id), &object));
        }
        TRY_VOID(objectives_.validate(ids_));
        return std::move(out_);
    }

  private:
    PodGroup group_of(const std::string& name, std::vector<PodPtr> pods) const {
        PodGroup out{.name = name, .pods = std::move(pods)};
        std::size_t all = 0;
        std::size_t nodes = 0;
        std::set<std::string> pools;
        for (const PodPtr& pod : out.pods) {
            if (const auto id = workload_of(*pod); out.workloads.insert(id).second)
                all += workloads_.at(id).size();
            if (const NodePtr node = objects_.get<Node>(pod->spec().nodename());
                zones_.size() < 2 && node != nullptr && pools.insert(pool_of(*node)).second)
                nodes += pools_.at(pool_of(*node)).size();
        }
        out.is_partial = out.pods.size() < all;
        out.domains = static_cast<int>(std::max({zones_.size(), nodes, std::size_t{2}}));
        return out;
    }

    PodGroup selected_by(const api::Message& object, const api::LabelSelector& selector) const {
        std::vector<PodPtr> pods;
        objects_.each_in<Pod>(api::meta_of(object).namespace_(), [&](const Pod& pod) {
            if (selector.matches(pod.metadata().labels()) && is_member(pod))
                pods.push_back(api::as<Pod>(objects_.known(pod)));
        });
        const auto selected = pods.size();
        // A dump may have been stripped of its ports.
        if (const auto* service = dynamic_cast<const Service*>(&object);
            service != nullptr && dump_.manifests.contains(id_of(object)))
            std::erase_if(pods,
                          [&](const PodPtr& pod) { return !has_target_port(*pod, *service); });
        PodGroup out = group_of(id_of(object), std::move(pods));
        out.lacks_port = selected > 0 && out.pods.empty();
        out.selector = selector;
        // Any other label that tells replicas apart is a role, which moves in a failover.
        const auto is_identity = [](const api::LabelRequirement& rule) {
            return rule.key == "statefulset.kubernetes.io/pod-name" ||
                   rule.key == "apps.kubernetes.io/pod-index";
        };
        if (out.is_partial && std::ranges::none_of(selector.requirements(), is_identity))
            out.doubt = Doubt::kOperators;
        return out;
    }

    void add(PodGroup group, const Objective& objective) {
        group.max_downtime = objective.max_downtime;
        if (objective.min_available) {
            group.basis = Basis::kObjective;
            group.floor = objective.min_available->of(static_cast<int>(group.pods.size()));
        }
        if (!group.is_partial && (objective.min_available || objective.max_downtime))
            stated_[group.workloads] = objective;
        out_.all.push_back(std::move(group));
    }

    // With the objective of a Service or workload that has the same pods.
    void add_unless_stated(PodGroup group) {
        const Objective objective = stated_[group.workloads];
        if (!objective.min_available) add(std::move(group), objective);
    }

    Effect effect_of(const Service& service, const PodGroup& group) const {
        const auto& spec = service.spec();
        if (std::ranges::count(spec.ports(), 53, &api::core::ServicePort::port) > 0)
            return Effect::kDns;
        if (webhooks_.is_backend(service)) return Effect::kWebhook;
        if (spec.type() != "ClusterIP" || !spec.externalips().empty() ||
            routed_.contains(api::key_of(service)))
            return Effect::kExposed;
        return serves_only_metrics(service, group) ? Effect::kOther : Effect::kService;
    }

    base::Status add_service(const Service& service) {
        if (service.spec().selector().empty() || service.spec().type() == "ExternalName") return {};
        auto group = selected_by(service, api::LabelSelector::from_set(service.spec().selector()));
        TRY(const Objective objective, objectives_.of(ids_.emplace_back(group.name), &service));
        out_.objectives[group.name] = objective;
        group.effect = effect_of(service, group);
        group.is_shared = group.workloads.size() > 1;
        if (group.effect == Effect::kOther && !objective.min_available && !objective.max_downtime)
            return {};
        out_.services.push_back(group);
        if (!objective.is_ignored && !group.pods.empty()) add(std::move(group), objective);
        return {};
    }

    void add_pdb(const Pdb& pdb) {
        const auto selector = api::LabelSelector::from(pdb.spec().selector());
        if (!pdb.spec().has_selector() || !selector) return;
        PodGroup group = selected_by(pdb, *selector);
        const int size = static_cast<int>(group.pods.size());
        if (size == 0) return;
        // Its status has no minimum for a DaemonSet.
        const auto& spec = pdb.spec();
        const int wanted =
            spec.has_maxunavailable()
                ? size - api::scaled_value(spec.maxunavailable(), size, true).value_or(0)
                : api::scaled_value(spec.minavailable(), size, true).value_or(0);
        const bool is_absolute = spec.has_minavailable() && spec.minavailable().strval().empty();
        group.basis = wanted < 1                     ? Basis::kOnePod
                      : is_absolute && wanted < size ? Basis::kPdb
                                                     : Basis::kDrainPace;
        // One that allows no disruption is reported for blocking drains.
        group.floor = std::max(std::min(wanted, size - 1), 1);
        group.is_shared = group.workloads.size() > 1 && runs_one_program(group.pods);
        add_unless_stated(std::move(group));
    }

    // The other workloads behind its Services and PDBs.
    std::set<std::string> peers_of(const std::string& id) const {
        std::set<std::string> out;
        for (const PodGroup& group : out_.all)
            if (group.is_shared && group.workloads.contains(id))
                out.insert(group.workloads.begin(), group.workloads.end());
        out.erase(id);
        return out;
    }

    // Its pods, and those that seem to vote with them: an arbiter's, and those of its peers if each
    // is too small to be an ensemble, as with one StatefulSet for each zone.
    std::vector<PodPtr> voters_with(const std::string& id) const {
        std::vector<PodPtr> out = workloads_.at(id);
        const std::string program = quorum_program(*out[0]);
        auto others = out.size() < 3 ? peers_of(id) : std::set<std::string>();
        others.insert(id + kArbiter);
        for (const std::string& other : others) {
            const auto it = workloads_.find(other);
            if (it != workloads_.end() && may_vote(other, it->second) && it->second.size() < 3 &&
                !program.empty() && quorum_program(*it->second[0]) == program)
                out.insert(out.end(), it->second.begin(), it->second.end());
        }
        return out;
    }

    void add_quorum(const std::string& id, const std::vector<PodPtr>& pods) {
        if (!may_vote(id, pods) || voters_.contains(id)) return;
        const bool is_known = !quorum_program(*pods[0]).empty();
        if (!is_known &&
            (!id.starts_with("StatefulSet ") || (pods.size() == 2 && runs_as_pair(*pods[0]))))
            return;
        PodGroup group = group_of(id, voters_with(id));
        if (group.pods.size() < 2 || stated_[{id}].min_available) return;
        group.basis = Basis::kQuorum;
        group.floor = static_cast<int>(group.pods.size()) / 2 + 1;
        group.is_shared = group.workloads.size() > 1;
        if (!is_known || group.is_shared || !peers_of(id).empty()) group.doubt = Doubt::kQuorum;
        voters_.insert(group.workloads.begin(), group.workloads.end());
        add_unless_stated(std::move(group));
    }

    // Such a PDB only paces drains.
    void drop_pdbs_of_ensembles() {
        std::set<std::set<std::string>> ensembles;
        for (const PodGroup& group : out_.all)
            if (group.basis == Basis::kQuorum && !group.doubt) ensembles.insert(group.workloads);
        std::erase_if(out_.all, [&](const PodGroup& group) {
            return group.name.starts_with("PodDisruptionBudget ") && !group.is_partial &&
                   ensembles.contains(group.workloads);
        });
    }

    // If each of three or more like pods has a Service to itself, as brokers and Ceph monitors do,
    // clients use them all. Two could be a primary and its standby.
    void drop_member_addresses() {
        std::multiset<PodPtr> addressed;
        for (const PodGroup& group : out_.all)
            if (group.pods.size() == 1 && group.name.starts_with("Service "))
                addressed.insert(group.pods[0]);
        std::set<PodPtr> members;
        for (const PodGroup& group : out_.all) {
            const auto each = std::max<std::size_t>(addressed.count(group.pods[0]), 1);
            const auto is_alike = [&](const PodPtr& pod) { return addressed.count(pod) == each; };
            if (group.pods.size() > 2 && group.basis != Basis::kOnePod &&
                std::ranges::all_of(group.pods, is_alike) && runs_one_program(group.pods))
                members.insert(group.pods.begin(), group.pods.end());
        }
        std::erase_if(out_.all, [&](const PodGroup& group) {
            return group.pods.size() == 1 && group.basis == Basis::kOnePod && !group.max_downtime &&
                   members.contains(group.pods[0]);
        });
    }

    const Dump& dump_;
    const Objects& objects_;
    const Webhooks& webhooks_;
    const Objectives& objectives_;
    NodesByName zones_ = nodes_by(zone_of, objects_);
    const NodesByName pools_ = nodes_by(pool_of, objects_);
    std::set<std::string> routed_;  // keys of Services
    std::map<std::string, std::vector<PodPtr>> workloads_;
    std::map<std::set<std::string>, Objective> stated_;  // by workloads
    std::vector<std::string> ids_;                       // that an objective may name
    std::set<std::string> voters_;                       // workloads that have a quorum
    PodGroups out_;
};

}  // namespace

base::Result<PodGroups> PodGroups::find(const Mirror& mirror, const Dump& dump,
                                        const Webhooks& webhooks, const Objectives& objectives) {
    return GroupFinder(mirror, dump, webhooks, objectives).run();
}

}  // namespace simulate
