// Objects and volumes are not lost, and nothing exclusive is given out twice.

#include "test/cluster_sim/invariants.h"

namespace cluster_sim {
namespace {

constexpr const char* kCollector = "generic-garbage-collector";

struct GarbageCollection {
    const State& state;
    const Faults& faults;
    std::set<std::string> cascading;        // owners' UIDs
    std::map<std::string, Time> orphaning;  // since when, by owner's UID
    std::map<std::string, Mark> referring;  // since when, by dependent's and owner's UID
    std::set<std::string> unseen;           // keys of `referring`, when the owner was released
    std::vector<Mark> edits;                // by the user

    void operator()(const Change& change) {
        const auto& meta = api::meta_of(change.object());
        for (const auto& reference : meta.ownerreferences())
            if (!change.before ||
                std::ranges::count(api::meta_of(*change.before).ownerreferences(), reference.uid(),
                                   &api::meta::OwnerReference::uid) == 0)
                referring[meta.uid() + reference.uid()] = mark_of(change);
        if (api::is_deleting(change.object())) {
            if (api::has_finalizer(change.object(), "foregroundDeletion"))
                cascading.insert(meta.uid());
            if (api::has_finalizer(change.object(), "orphan"))
                orphaning.try_emplace(meta.uid(), base::steady_now());
            if (api::has_finalizer(*change.before, "orphan") &&
                (!change.after || !api::has_finalizer(*change.after, "orphan")))
                end_orphaning(meta.uid(), change.actor);
        }
        if (change.actor == "user") edits.push_back(mark_of(change));
        if (change.actor != kCollector || !change.starts_deletion()) return;
        check(change);
        // The collector has to break a cycle that it enters, unless two edits race with it.
        const auto racing = std::ranges::count_if(edits, [&](const Mark& edit) {
            return faults.knowledge().decided_without(kCollector, edit);
        });
        if (change.after && racing < 2 && is_in_deletion_cycle(state, *change.after))
            violated("deletion-cycle", change.what());
    }

    void end_orphaning(const std::string& owner, const std::string& actor) {
        // A second deletion may change the policy.
        if (actor != kCollector) orphaning.erase(owner);
        for (const auto& [key, mark] : referring)
            if (key.ends_with(owner) && faults.knowledge().decided_without(kCollector, mark))
                unseen.insert(key);
    }

    bool has_lagged(std::string_view kind, Time since) const {
        return faults.had("lag", kind, since) || faults.had("expire", kind, since);
    }

    void check(const Change& change) {
        const auto& meta = api::meta_of(*change.before);
        if (meta.ownerreferences().empty())
            violated("collected-orphan", change.what() + " has no owner");
        for (const auto& reference : meta.ownerreferences()) {
            if (cascading.contains(reference.uid())) continue;
            const auto detail = change.what() + " of " + reference.kind() + " " + reference.name();
            if (state.owner(reference)) violated("collected-with-owner", detail);
            const Time since = referring[meta.uid() + reference.uid()].at;
            // The collector has to wait for a cache that it knows to be behind.
            const bool is_excused =
                unseen.contains(meta.uid() + reference.uid()) &&
                (has_lagged(change.kind, since) ||
                 (change.kind == "Widget" && has_lagged("CustomResourceDefinition", since)));
            if (orphaning.contains(reference.uid()) && since < orphaning[reference.uid()] &&
                !is_excused)
                violated("collected-orphan", detail);
        }
    }
};

struct DefinitionCleanup {
    const State& state;
    std::set<std::string> doomed;  // the UIDs of the Widgets when their CRD's deletion began

    void operator()(const Change& change) {
        if (change.kind != "CustomResourceDefinition") return;
        for (const auto& [key, widget] : state.of("Widget")) {
            const auto& uid = api::meta_of(*widget).uid();
            if (change.starts_deletion()) doomed.insert(uid);
            if (!change.after && doomed.contains(uid)) violated("outlives-crd", "Widget " + key);
        }
    }
};

struct VolumeData {
    const State& state;
    const Faults& faults;
    struct Holder {
        std::string name;
        std::string uid;
        std::string pv_uid;
    };
    std::map<std::string, Holder> holders;  // by PV name
    Mark scaled;                            // the last change of a StatefulSet's spec
    std::map<std::string, Mark> owned;      // by PVC UID: the last change of its owners

    void operator()(const Change& change) {
        if (change.kind == "PersistentVolumeClaim" && change.after) {
            if (!change.before || api::meta_of(*change.before).ownerreferences_size() !=
                                      api::meta_of(*change.after).ownerreferences_size())
                owned[api::meta_of(*change.after).uid()] = mark_of(change);
            on_pvc(api::as<Pvc>(*change.after));
        }
        if (change.kind == "PersistentVolume" && change.after) on_pv(change);
        if (change.kind == "StatefulSet" && change.actor != "statefulset-controller")
            scaled = mark_of(change);
        if (change.kind == "Pod" && !change.after) on_removed(api::as<Pod>(*change.before));
    }

    void on_pvc(const Pvc& pvc) {
        const auto pv = state.get<Pv>(pvc.spec().volumename());
        const auto& meta = pvc.metadata();
        if (!pv || pvc.status().phase() != "Bound" || pv->spec().claimref().uid() != meta.uid())
            return;
        Holder& holder = holders[pv->metadata().name()];
        const auto first = state.get<Pvc>(holder.name);
        if (holder.uid != meta.uid() && (holder.pv_uid == pv->metadata().uid() ||
                                         (first && first->metadata().uid() == holder.uid)))
            violated("volume-data", fmt::format("PV {} of PVC {} is bound to PVC {}",
                                                pv->metadata().name(), holder.name, meta.name()));
        holder = {meta.name(), meta.uid(), pv->metadata().uid()};
    }

    void on_pv(const Change& change) {
        const auto& pv = api::as<Pv>(*change.after);
        const auto& name = pv.metadata().name();
        // An administrator may reassign a volume.
        if (change.actor == "user" && (change.before || pv.spec().has_claimref()))
            holders.erase(name);
        const auto pvc = api::as<Pvc>(state.find(
            "PersistentVolumeClaim",
            api::key_of(pv.spec().claimref().namespace_(), pv.spec().claimref().name())));
        if (change.actor == "persistent-volume-binder" && pv.status().phase() == "Released" &&
            pvc && pvc->metadata().uid() == pv.spec().claimref().uid() &&
            (pvc->spec().volumename().empty() || pvc->spec().volumename() == name))
            violated("volume-released", change.what() + " still has its PVC");
    }

    bool is_pending(const Mark& mark) const {
        return faults.knowledge().may_not_have_reacted("statefulset-controller", mark);
    }

    void on_removed(const Pod& pod) const {
        const auto* owner = api::controller_of(pod);
        if (!owner || owner->kind() != "StatefulSet" || is_pending(scaled)) return;
        const auto set = api::as<StatefulSet>(state.owner(*owner));
        if (!set || api::is_deleting(*set) || api::label(pod, "app") != owner->name()) return;
        const auto index = std::stoll(pod.metadata().name().substr(owner->name().size() + 1)) -
                           set->spec().ordinals().start();
        for (const auto& pvc : state.all<Pvc>(&pod))
            if (index >= 0 && index < set->spec().replicas() && !api::is_deleting(*pvc) &&
                !is_pending(owned.at(pvc->metadata().uid())) &&
                pvc->metadata().name() == "data-" + pod.metadata().name())
                violated("stateful-claim", "PVC " + pvc->metadata().name() +
                                               " goes with a pod that its StatefulSet still wants");
    }
};

// What may be taken from a node by force.
struct Fencing {
    const State& state;
    const Agents& agents;
    std::set<std::string> written_off;            // nodes, once deleted or out of service
    std::map<std::string, std::string> attached;  // unique names, by VolumeAttachment
    std::set<std::string> shared;                 // unique names

    void operator()(const Change& change) {
        if (change.kind == "Node") on_node(change);
        if (change.kind == "VolumeAttachment") on_attachment(change);
        if (change.kind == "Pod" && change.before) on_pod(change);
        if (change.kind != "PersistentVolume") return;
        const auto& spec = api::as<Pv>(change.object()).spec();
        if (spec.accessmodes(0) == "ReadWriteMany") shared.insert(unique_name(spec));
    }

    void check_exclusive(const std::string& volume, const std::string& node) {
        if (volume.empty() || shared.contains(volume)) return;
        for (const auto& other : state.all<VolumeAttachment>())
            if (attached[other->metadata().name()] == volume && other->spec().nodename() != node)
                violated("multi-attach",
                         volume + " on " + node + " and " + other->spec().nodename());
        // Only a PV says that an iSCSI volume is exclusive.
        if (volume.starts_with("kubernetes.io/iscsi/") &&
            std::ranges::any_of(state.all<Pv>(),
                                [&](const auto& pv) { return unique_name(pv->spec()) == volume; }))
            for (const auto& other : state.all<Node>())
                if (other->metadata().name() != node && is_attached(*other, volume))
                    violated("multi-attach",
                             volume + " on " + node + " and " + other->metadata().name());
    }

    void check_unmounted(const std::string& volume, const std::string& name) const {
        const auto node = state.get<Node>(name);
        if (node && !written_off.contains(name) && has_condition(*node, "Ready") &&
            agents.is_mounted(name, volume))
            violated("detached-in-use", volume + " on " + name);
    }

    void on_node(const Change& change) {
        const auto& node = api::as<Node>(change.object());
        const auto& name = node.metadata().name();
        if (!change.after ||
            std::ranges::count(node.spec().taints(), "node.kubernetes.io/out-of-service",
                               &api::core::Taint::key) > 0)
            written_off.insert(name);
        if (change.actor != "attachdetach-controller") return;
        for (const auto& volume : node.status().volumesattached())
            if (volume.name().starts_with("kubernetes.io/iscsi/"))
                check_exclusive(volume.name(), name);
        for (const auto& volume : api::as<Node>(*change.before).status().volumesattached())
            if (volume.name().starts_with("kubernetes.io/iscsi/") &&
                !is_attached(node, volume.name()))
                check_unmounted(volume.name(), name);
    }

    void on_attachment(const Change& change) {
        const auto& spec = api::as<VolumeAttachment>(change.object()).spec();
        auto& volume = attached[api::key_of(change.object())];
        if (!change.before) {
            const auto pv = state.get<Pv>(spec.source().persistentvolumename());
            volume = unique_name(pv ? pv->spec() : spec.source().inlinevolumespec());
            if (!pv && !volume.ends_with("inline")) shared.insert(volume);
            check_exclusive(volume, spec.nodename());
        }
        if (change.starts_deletion() && change.actor != "user")
            check_unmounted(volume, spec.nodename());
    }

    // Its name must stay taken while it runs, or a StatefulSet would run an ordinal twice.
    void on_pod(const Change& change) const {
        const auto& pod = api::as<Pod>(*change.before);
        const bool was_forced = api::is_deleting(pod)
                                    ? pod.metadata().deletiongraceperiodseconds() == 0
                                    : pod.spec().terminationgraceperiodseconds() == 0;
        if (pod.status().phase() == "Running" && !was_forced && change.actor != "user" &&
            change.actor != "agent" && !written_off.contains(pod.spec().nodename()) &&
            (!change.after || api::is_terminal(api::as<Pod>(*change.after))))
            violated("running-pod-removed", change.what() + " by " + change.actor);
    }
};

std::set<std::string> exclusive_items(const std::string& kind, const api::Message& object) {
    std::set<std::string> out;
    if (kind == "Service") {
        const auto& spec = api::as<Service>(object).spec();
        out.insert(spec.clusterips().begin(), spec.clusterips().end());
        out.insert(std::to_string(spec.healthchecknodeport()));
        for (const auto& port : spec.ports())
            out.insert(std::to_string(port.nodeport()));
        out.erase("None");
        out.erase("0");
    } else if (kind == "Node") {
        const auto& cidrs = api::as<Node>(object).spec().podcidrs();
        out.insert(cidrs.begin(), cidrs.end());
    } else if (kind == "ResourceClaim") {
        for (const auto& one :
             api::as<ResourceClaim>(object).status().allocation().devices().results())
            if (!one.has_shareid() && !one.adminaccess())
                out.insert(one.driver() + "/" + one.pool() + "/" + one.device());
    }
    return out;
}

void check_allocations(const State& state, const Change& change) {
    if (!change.after) return;
    for (const auto& item : exclusive_items(change.kind, *change.after))
        for (const auto& [key, other] : state.of(change.kind))
            if (other != change.after && exclusive_items(change.kind, *other).contains(item))
                violated("allocated-twice", item + " to " + change.what() + " and " + key);
}

}  // namespace

std::vector<Invariant> data_invariants(const State& state, const Faults& faults,
                                       const Agents& agents) {
    return {GarbageCollection{state, faults}, DefinitionCleanup{state}, VolumeData{state, faults},
            Fencing{state, agents}, std::bind_front(check_allocations, std::cref(state))};
}

}  // namespace cluster_sim
