#include <algorithm>

#include "api/codec/json.h"
#include "api/kinds/kind.h"
#include "api/proto/node_v1.pb.h"
#include "api/proto/scheduling_v1.pb.h"
#include "api/util.h"
#include "api/volume_binding.h"
#include "controllers/pod_util.h"
#include "controllers/workloads/revisions.h"
#include "simulate/hollow/hollow_nodes.h"
#include "simulate/hollow/hollow_objects.h"
#include "simulate/hollow/hollow_pods.h"
#include "simulate/model/dump.h"
#include "simulate/model/nodes.h"

namespace simulate {
namespace {

using api::apps::DaemonSet;
using api::apps::StatefulSet;

// It has the pod's namespace and age.
template <class T>
std::shared_ptr<T> blank(const Pod& pod, const std::string& name) {
    auto out = std::make_shared<T>();
    auto* m = out->mutable_metadata();
    if (api::resource_of<T>().namespaced) m->set_namespace_(pod.metadata().namespace_());
    m->set_name(name);
    m->set_uid("rebuilt " + id_of(*out));
    *m->mutable_creationtimestamp() = pod.metadata().creationtimestamp();
    return out;
}

// Its controller, or else a custom resource that owns it: not every operator marks itself.
const api::meta::OwnerReference* manager_of(const Pod& pod) {
    if (const auto* controller = api::controller_of(pod)) return controller;
    for (const auto& owner : pod.metadata().ownerreferences())
        if (api::find_kind(owner.apiversion(), owner.kind()) == nullptr) return &owner;
    return nullptr;
}

class Completion {
  public:
    explicit Completion(Dump* dump) : dump_(*dump), caveats_(dump->rest.caveats) {
        for (const InputObject& object : dump_.rest.objects) {
            others_.insert(object.kind() + " " + object.key());
            others_.insert(object.kind() + " default/" + object.key());
        }
        for (const auto& [id, object] : dump_.by_id)
            if (const auto* owner = api::controller_of(*object); owner && !id.starts_with("Pod "))
                has_history_.insert(owner->uid());
    }

    void run() {
        for (const NodePtr& node : dump_.objects.all<Node>())
            complete_node(*node);
        auto pods = dump_.objects.all<Pod>();
        std::erase_if(pods, [](const PodPtr& pod) { return !controllers::is_active(*pod); });
        // A workload's newest pod has its current template.
        std::ranges::stable_sort(pods, std::greater(), [](const PodPtr& pod) {
            return pod->metadata().creationtimestamp().seconds();
        });
        for (const PodPtr& pod : pods) {
            keep_running(*pod);
            rebuild_history(*pod);
            rebuild_classes(*pod);
            for (const auto& volume : pod->spec().volumes())
                if (const auto claim = api::claim_name_of(*pod, volume);
                    !claim.empty() && !pod->spec().nodename().empty())
                    rebuild_volume(*pod, claim);
        }
        drop_missing_owners();
    }

  private:
    bool lacks(const api::Message& object) const {
        return !dump_.by_id.contains(id_of(object)) && !others_.contains(id_of(object));
    }

    void add(const std::shared_ptr<api::Message>& object) {
        if (!lacks(*object)) return;
        kinds::set_defaults(api::resource_of(object->GetDescriptor()), object.get());
        dump_.set(object);
        caveats_.note("The input lacks these, so they are rebuilt from its pods", id_of(*object));
    }

    // A node that is not ready stays so. Every kubelet sets the hostname label.
    void complete_node(const Node& node) {
        const auto out = api::copy(node);
        auto* m = out->mutable_metadata();
        if (find_condition(node, "Ready", "False") || find_condition(node, "Ready", "Unknown"))
            (*m->mutable_annotations())[tools::kNodeFailed] = "true";
        m->mutable_labels()->insert({kHostLabel, m->name().substr(0, 63)});
        if (!api::same(*out, node)) dump_.set(out);
    }

    void keep_running(const Pod& pod) {
        if (!workload_of(pod).starts_with("Job ") || !api::annotation(pod, tools::kRunFor).empty())
            return;
        const auto endless = api::copy(pod);
        (*endless->mutable_metadata()->mutable_annotations())[tools::kRunFor] = "1000000h";
        dump_.set(endless);
        caveats_.note("The run time of these Job pods is unknown, so they keep running",
                      api::key_of(pod));
    }

    // Without it, the controller would replace all pods.
    void rebuild_history(const Pod& pod) {
        const auto it = dump_.by_id.find(workload_of(pod));
        if (it == dump_.by_id.end() || api::controller_of(pod) == nullptr ||
            !has_history_.insert(api::meta_of(*it->second).uid()).second)
            return;
        const std::string hash(api::label(pod, controllers::kRevisionHash));
        const api::Message* owner = it->second.get();
        if (const auto* deployment = dynamic_cast<const api::apps::Deployment*>(owner)) {
            rebuild_replica_set(pod, *deployment);
        } else if (hash.empty()) {
            return;
        } else if (const auto* daemons = dynamic_cast<const DaemonSet*>(owner)) {
            rebuild_revision(pod, *daemons, daemons->metadata().name() + "-" + hash);
        } else if (const auto* set = dynamic_cast<const StatefulSet*>(owner)) {
            const std::string& name = set->status().updaterevision();
            rebuild_revision(pod, *set, name.empty() ? hash : name);
        }
    }

    void rebuild_replica_set(const Pod& pod, const api::apps::Deployment& deployment) {
        const auto out = blank<api::apps::ReplicaSet>(pod, api::controller_of(pod)->name());
        auto* spec = out->mutable_spec();
        spec->set_replicas(deployment.spec().replicas());
        *spec->mutable_selector() = deployment.spec().selector();
        *spec->mutable_template_() = deployment.spec().template_();
        for (auto* labels : {spec->mutable_selector()->mutable_matchlabels(),
                             spec->mutable_template_()->mutable_metadata()->mutable_labels()})
            (*labels)[kTemplateHash] = api::label(pod, kTemplateHash);
        auto* m = out->mutable_metadata();
        m->set_uid(api::controller_of(pod)->uid());
        *m->mutable_labels() = spec->template_().metadata().labels();
        *m->add_ownerreferences() = api::controller_ref(deployment);
        add(out);
    }

    template <class Owner>
    void rebuild_revision(const Pod& pod, const Owner& owner, const std::string& name) {
        const auto out = blank<api::apps::ControllerRevision>(pod, name);
        auto* m = out->mutable_metadata();
        *m->mutable_labels() = owner.spec().template_().metadata().labels();
        (*m->mutable_labels())[controllers::kRevisionHash] = name.substr(name.rfind('-') + 1);
        *m->add_ownerreferences() = api::controller_ref(owner);
        out->mutable_data()->set_raw(controllers::revision_data(owner.spec().template_()));
        out->set_revision(1);
        add(out);
    }

    void rebuild_classes(const Pod& pod) {
        const auto& spec = pod.spec();
        if (const std::string& name = spec.priorityclassname();
            !name.empty() && !name.starts_with("system-") && !lists_classes_) {
            const auto out = blank<api::scheduling::PriorityClass>(pod, name);
            out->set_value(spec.priority());
            if (spec.has_preemptionpolicy()) out->set_preemptionpolicy(spec.preemptionpolicy());
            add(out);
        }
        if (spec.runtimeclassname().empty()) return;
        const auto out = blank<api::node::RuntimeClass>(pod, spec.runtimeclassname());
        out->set_handler("unknown");
        if (!spec.overhead().empty())
            *out->mutable_overhead()->mutable_podfixed() = spec.overhead();
        add(out);
    }

    void rebuild_volume(const Pod& pod, const std::string& name) {
        using api::core::PersistentVolumeClaim;
        const auto fresh = blank<PersistentVolumeClaim>(pod, name);
        (*fresh->mutable_metadata()->mutable_annotations())[api::kBindCompleted] = "yes";
        fresh->mutable_spec()->set_volumename(pod.metadata().namespace_() + "." + name);
        for (const auto& volume : volumes_)
            if (const auto& ref = volume->spec().claimref();
                ref.name() == name && ref.namespace_() == pod.metadata().namespace_() &&
                volume->status().phase() == "Bound") {
                fresh->mutable_spec()->set_volumename(volume->metadata().name());
                fresh->mutable_metadata()->set_uid(ref.uid());
            }
        fresh->mutable_spec()->add_accessmodes("ReadWriteOnce");
        (*fresh->mutable_spec()->mutable_resources()->mutable_requests())["storage"] =
            api::Quantity::of(1).to_message();
        add(fresh);
        const auto claim = api::as<PersistentVolumeClaim>(dump_.objects.known(*fresh));
        if (claim == nullptr || claim->spec().volumename().empty()) return;
        const auto volume = blank<api::core::PersistentVolume>(pod, claim->spec().volumename());
        auto* spec = volume->mutable_spec();
        *spec->mutable_accessmodes() = claim->spec().accessmodes();
        *spec->mutable_capacity() = claim->spec().resources().requests();
        spec->mutable_persistentvolumesource()->mutable_hostpath()->set_path("/unknown");
        add(api::with_claim_ref(*volume, *claim));
        if (const auto found = dump_.objects.known(*volume);
            found != nullptr && api::meta_of(*found).uid() == volume->metadata().uid())
            caveats_.doubt(Doubt::kVolumes, api::key_of(*claim), workload_of(pod));
    }

    void drop_missing_owners() {
        std::set<std::string> uids;
        for (const auto& [id, object] : dump_.by_id)
            uids.insert(api::meta_of(*object).uid());
        std::set<std::string> served;
        for (const InputObject& object : dump_.rest.objects)
            served.insert(api::string_at(object.value, "/spec/names/kind"));
        for (const InputObject& object : dump_.rest.objects)
            if (served.contains(object.kind()) ||
                api::find_kind(api::string_at(object.value, "/apiVersion"), object.kind()) !=
                    nullptr)
                uids.insert(object.uid());
        for (const PodPtr& pod : dump_.objects.all<Pod>())
            if (const auto* owner = manager_of(*pod);
                owner != nullptr && owner->kind() != "Node" &&
                (!uids.contains(owner->uid()) || dump_.template_of(*pod) == nullptr))
                mark_absent_owner(*pod, *owner);
        const auto is_missing = [&](const auto& owner) { return !uids.contains(owner.uid()); };
        for (const auto& [id, object] : dump_.by_id) {
            if (std::ranges::none_of(api::meta_of(*object).ownerreferences(), is_missing)) continue;
            auto orphan = api::clone(*object);
            auto* owners = api::mutable_meta(orphan.get())->mutable_ownerreferences();
            owners->erase(std::remove_if(owners->begin(), owners->end(), is_missing),
                          owners->end());
            dump_.set(std::move(orphan));
        }
        for (InputObject& object : dump_.rest.objects)
            object.drop_owners_except(uids);
    }

    void mark_absent_owner(const Pod& pod, const api::meta::OwnerReference& owner) {
        const auto marked = api::copy(pod);
        (*marked->mutable_metadata()->mutable_annotations())[kAbsentOwner] =
            owner.kind() + " " + owner.name();
        marked->mutable_metadata()->clear_ownerreferences();
        marked->mutable_metadata()->clear_finalizers();
        dump_.set(marked);
        if (!controllers::is_active(pod)) return;
        const std::string workload = workload_of(*marked);
        if (is_node_agent(pod))
            caveats_.doubt(Doubt::kOwners, workload, kNewNodes);
        else if (owner.apiversion() == "apps/v1" || owner.apiversion() == "batch/v1")
            caveats_.doubt(Doubt::kOwners, workload, workload);
        else
            caveats_.doubt(Doubt::kOperators, workload, workload);
        // Percentages and maxUnavailable need the owner's scale.
        for (const auto& pdb : pdbs_of(pod, dump_.objects)) {
            if (pdb->status().expectedpods() == 0) continue;
            const auto fixed = api::copy(*pdb);
            fixed->mutable_spec()->clear_maxunavailable();
            *fixed->mutable_spec()->mutable_minavailable() =
                api::int_or_string(pdb->status().desiredhealthy());
            dump_.set(fixed);
        }
    }

    Dump& dump_;
    Caveats& caveats_;
    const std::vector<api::Ptr<api::core::PersistentVolume>> volumes_ =
        dump_.objects.all<api::core::PersistentVolume>();
    // Then one that it lacks has been deleted.
    const bool lists_classes_ = !dump_.objects.all<api::scheduling::PriorityClass>().empty();
    std::set<std::string> others_;       // the IDs of the manifests
    std::set<std::string> has_history_;  // UIDs of the owners of ReplicaSets and revisions
};

}  // namespace

void complete(Dump* dump) {
    Completion(dump).run();
}

void invent_nodes(Dump* dump) {
    std::map<std::string, std::shared_ptr<Node>> nodes;
    std::vector<api::Labels*> servers;
    for (const PodPtr& pod : dump->objects.all<Pod>()) {
        const std::string& name = pod->spec().nodename();
        if (name.empty() || !controllers::is_active(*pod)) continue;
        auto& node = nodes[name];
        if (node == nullptr) {
            node = blank<Node>(*pod, name);
            node->MergeFrom(tools::hollow_node(name));
            dump->rest.caveats.doubt(Doubt::kNodes, name);
        }
        auto* labels = node->mutable_metadata()->mutable_labels();
        label_as_required(pod->spec(), labels);
        // In a DaemonSet's pod, the node's name has replaced the affinity.
        if (const auto* source = dump->template_of(*pod)) label_as_required(source->spec(), labels);
        // The kubelet appends the node's name to that of a static pod.
        if (api::key_of(*pod) == "kube-system/kube-apiserver-" + name) servers.push_back(labels);
    }
    for (api::Labels* labels : servers)
        labels->insert({kControlPlaneRole, ""});
    for (const auto& [name, node] : nodes)
        dump->set(node);
}

}  // namespace simulate
