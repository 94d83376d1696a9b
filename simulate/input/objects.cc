#include "simulate/input/objects.h"

#include <algorithm>

#include "api/proto/storage_v1.pb.h"
#include "api/schema/conversion/conversion.h"
#include "api/selector.h"
#include "api/volume_binding.h"
#include "controllers/pod_util.h"
#include "simulate/hollow/hollow_nodes.h"

namespace simulate {
namespace {

bool attaches_to_one_node(const api::core::PersistentVolume& volume, const Objects& objects) {
    const auto& source = volume.spec().persistentvolumesource();
    const auto driver = objects.get<api::storage::CSIDriver>(source.csi().driver());
    return !source.has_hostpath() && !source.has_nfs() &&
           (driver == nullptr || driver->spec().attachrequired()) &&
           std::ranges::none_of(volume.spec().accessmodes(),
                                [](const std::string& mode) { return mode.ends_with("Many"); });
}

}  // namespace

const std::vector<const api::ResourceInfo*>& modeled_resources() {
    static const auto kResources = [] {
        std::vector<const api::ResourceInfo*> out;
        for (const std::string_view kind : {"Namespace",
                                            "PriorityClass",
                                            "RuntimeClass",
                                            "StorageClass",
                                            "Node",
                                            "CSINode",
                                            "CSIDriver",
                                            "PersistentVolume",
                                            "PersistentVolumeClaim",
                                            "Deployment",
                                            "ReplicaSet",
                                            "ReplicationController",
                                            "StatefulSet",
                                            "DaemonSet",
                                            "ControllerRevision",
                                            "Job",
                                            "PodDisruptionBudget",
                                            "HorizontalPodAutoscaler",
                                            "Service",
                                            "Pod"})
            out.push_back(&api::stored_as(
                *std::ranges::find(api::all_resources(), kind, &api::ResourceInfo::kind)));
        return out;
    }();
    return kResources;
}

bool is_modeled(const api::ResourceInfo& resource) {
    return std::ranges::count(modeled_resources(), resource.storage_prefix,
                              &api::ResourceInfo::storage_prefix) > 0;
}

const api::ResourceInfo* modeled_resource_at(std::string_view key) {
    const auto& all = modeled_resources();
    const auto it = std::ranges::find_if(all, [&](const api::ResourceInfo* resource) {
        return key.starts_with(std::string(resource->storage_prefix) + "/");
    });
    return it == all.end() ? nullptr : *it;
}

std::string id_of(const api::Message& object) {
    return std::string(object.GetDescriptor()->name()) + " " + api::key_of(object);
}

ObjectId ObjectId::parse(std::string_view id) {
    const auto space = id.find(' ');
    return {std::string(id.substr(0, space)), std::string(id.substr(space + 1))};
}

std::string workload_of(const Pod& pod) {
    auto owner = ObjectId::parse(api::annotation(pod, kAbsentOwner));
    if (const auto* present = api::controller_of(pod)) owner = {present->kind(), present->name()};
    if (owner.kind.empty() || owner.kind == "Node") return id_of(pod);
    if (const std::string suffix = "-" + std::string(api::label(pod, kTemplateHash));
        owner.kind == "ReplicaSet" && owner.key.ends_with(suffix))
        owner = {"Deployment", owner.key.substr(0, owner.key.size() - suffix.size())};
    return owner.kind + " " + api::key_of(pod.metadata().namespace_(), owner.key);
}

api::ObjectPtr find_workload(const std::string& id, const Objects& objects) {
    const auto [kind, key] = ObjectId::parse(id);
    if (kind == "Deployment") return objects.get<api::apps::Deployment>(key);
    if (kind == "StatefulSet") return objects.get<api::apps::StatefulSet>(key);
    if (kind == "DaemonSet") return objects.get<api::apps::DaemonSet>(key);
    return kind == "Pod" ? objects.get<Pod>(key) : nullptr;
}

bool is_serving(const Pod& pod, const Objects& objects) {
    return controllers::is_active(pod) && controllers::is_ready(pod) &&
           is_up(objects.get<Node>(pod.spec().nodename()));
}

bool is_node_agent(const Pod& pod) {
    return workload_of(pod).starts_with("DaemonSet ") ||
           !api::annotation(pod, "kubernetes.io/config.mirror").empty();
}

bool is_replica(const Pod& pod) {
    return !workload_of(pod).starts_with("Job ") && !is_node_agent(pod);
}

std::string_view disruption_of(const Pod& pod) {
    const auto* mark = find_condition(pod, "DisruptionTarget");
    return mark == nullptr ? std::string_view() : mark->reason();
}

std::vector<api::Ptr<Pdb>> pdbs_of(const Pod& pod, const Objects& objects) {
    std::vector<api::Ptr<Pdb>> out;
    objects.each_in<Pdb>(pod.metadata().namespace_(), [&](const Pdb& pdb) {
        const auto selector = api::LabelSelector::from(pdb.spec().selector());
        if (pdb.spec().has_selector() && selector && selector->matches(pod.metadata().labels()))
            out.push_back(api::as<Pdb>(objects.known(pdb)));
    });
    return out;
}

std::vector<api::Ptr<api::core::PersistentVolume>> volumes_of(const Pod& pod,
                                                              const Objects& objects) {
    std::vector<api::Ptr<api::core::PersistentVolume>> out;
    for (const auto& source : pod.spec().volumes())
        if (const auto claim = objects.get<api::core::PersistentVolumeClaim>(
                api::key_of(pod.metadata().namespace_(), api::claim_name_of(pod, source))))
            if (auto volume = objects.get<api::core::PersistentVolume>(claim->spec().volumename()))
                out.push_back(std::move(volume));
    return out;
}

bool waits_for_volume(const Pod& pod, const Objects& objects) {
    if (pod.status().phase() != "Pending" || pod.spec().nodename().empty()) return false;
    for (const auto& volume : volumes_of(pod, objects)) {
        if (!attaches_to_one_node(*volume, objects)) continue;
        std::set<std::string> holders;
        objects.each_in<Pod>(pod.metadata().namespace_(), [&](const Pod& other) {
            for (const auto& source : other.spec().volumes())
                if (other.status().phase() == "Running" &&
                    api::claim_name_of(other, source) == volume->spec().claimref().name())
                    holders.insert(other.spec().nodename());
        });
        // Several holders prove that its driver allows them.
        if (holders.size() == 1 && !holders.contains(pod.spec().nodename())) return true;
    }
    return false;
}

std::string zone_of(const Node& node) {
    return std::string(
        api::label(node, kZoneLabel, api::label(node, "failure-domain.beta.kubernetes.io/zone")));
}

bool is_up(const NodePtr& node) {
    return node != nullptr && api::annotation(*node, tools::kNodeFailed) != "true";
}

}  // namespace simulate
