#include "scheduler/trim.h"

#include "api/csi_migration.h"
#include "api/proto/apps_v1.pb.h"
#include "api/proto/core_v1_replicationcontroller.pb.h"
#include "api/proto/core_v1_service.pb.h"

namespace scheduler {
namespace {

// Informers pass on nothing but an ObjectPtr, so what was read from the complete object travels in
// that pointer's deleter. The deleter's members own the object.
struct PodAttachment {
    PodInfoPtr info;
    void operator()(const api::Message*) const {}
};
struct NodeAttachment {
    NodePtr node;
    NodeImages images;
    void operator()(const api::Message*) const {}
};

template <class T>
std::shared_ptr<T> with_identity_of(const T& object) {
    const auto& from = object.metadata();
    auto out = std::make_shared<T>();
    auto* to = out->mutable_metadata();
    to->set_name(from.name());
    if (from.has_namespace_()) to->set_namespace_(from.namespace_());
    to->set_uid(from.uid());
    to->set_resourceversion(from.resourceversion());
    to->set_generation(from.generation());
    return out;
}

template <class T>
api::ObjectPtr with_selector_of(const api::Message& object) {
    const auto& whole = api::as<T>(object);
    auto out = with_identity_of(whole);
    *out->mutable_spec()->mutable_selector() = whole.spec().selector();
    return out;
}

// Whether VolumeRestrictions or NodeVolumeLimits reads such a volume of the pods on a node.
bool is_inline_disk(const api::core::VolumeSource& source) {
    return source.has_iscsi() || source.has_rbd() || !api::migrated_plugin_of(source).empty();
}

}  // namespace

api::InformerOptions informer_options(TrimOptions options, const api::ResourceInfo& resource) {
    using api::core::Pod;
    if (options.keep_pods || &resource != &api::resource_of<Pod>()) return {};
    std::vector<std::string> unread;
    const auto add = [&](std::initializer_list<std::string> parents,
                         std::initializer_list<const char*> fields) {
        for (const std::string& parent : parents)
            for (const char* field : fields)
                unread.push_back(parent + "." + field);
    };
    add({"spec.volumes.volumeSource"}, {"configMap", "secret", "projected", "downwardAPI"});
    add({"spec.containers", "spec.initContainers"},
        {"command", "args", "envFrom", "env", "livenessProbe", "readinessProbe", "startupProbe",
         "lifecycle", "terminationMessagePath", "volumeMounts", "image"});
    add({"status.containerStatuses", "status.initContainerStatuses"},
        {"state", "lastState", "image", "imageID", "containerID", "volumeMounts"});
    const std::vector<int> node_name{Pod::kSpecFieldNumber,
                                     api::core::PodSpec::kNodeNameFieldNumber};
    return {.filter = std::make_shared<api::FieldFilter>(Pod::descriptor(), unread, node_name)};
}

api::ObjectPtr Trimmer::trim_pod(const PodPtr& pod, const PodInfo* previous) {
    auto info = std::make_shared<PodInfo>(pod, &shapes_, previous);
    if (!info->node.empty() && !options_.keep_pods) {
        auto trimmed = with_identity_of(*pod);
        for (const auto& volume : pod->spec().volumes())
            if (is_inline_disk(volume.volumesource()))
                *trimmed->mutable_spec()->add_volumes() = volume;
        info->pod = std::move(trimmed);
    }
    const api::Message* object = info->pod.get();
    return {object, PodAttachment{std::move(info)}};
}

api::ObjectPtr Trimmer::trim_node(NodePtr node) {
    auto images = read_node_images(*node, &image_names_);
    if (!options_.keep_nodes) {
        auto trimmed = with_identity_of(*node);
        *trimmed->mutable_metadata()->mutable_labels() = node->metadata().labels();
        *trimmed->mutable_spec() = node->spec();
        auto* status = trimmed->mutable_status();
        *status->mutable_allocatable() = allocatable_of(*node);
        *status->mutable_declaredfeatures() = node->status().declaredfeatures();
        node = std::move(trimmed);
    }
    const api::Message* object = node.get();
    return {object, NodeAttachment{std::move(node), std::move(images)}};
}

api::ObjectPtr Trimmer::trim(api::ObjectPtr object, const PodInfo* previous) {
    const auto* kind = object->GetDescriptor();
    if (kind == api::core::Pod::descriptor())
        return trim_pod(api::as<api::core::Pod>(object), previous);
    if (kind == api::core::Node::descriptor()) return trim_node(api::as<api::core::Node>(object));
    if (kind == api::core::Service::descriptor())
        return with_selector_of<api::core::Service>(*object);
    if (kind == api::core::ReplicationController::descriptor())
        return with_selector_of<api::core::ReplicationController>(*object);
    if (kind == api::apps::ReplicaSet::descriptor())
        return with_selector_of<api::apps::ReplicaSet>(*object);
    if (kind == api::apps::StatefulSet::descriptor())
        return with_selector_of<api::apps::StatefulSet>(*object);
    return object;
}

PodInfoPtr Trimmer::info_of(const api::ObjectPtr& pod) {
    const auto* attachment = std::get_deleter<PodAttachment>(pod);
    CHECK(attachment != nullptr, "pod {} did not pass through trim()", api::key_of(*pod));
    return attachment->info;
}

NodeImages Trimmer::images_of(const api::ObjectPtr& node) {
    const auto* attachment = std::get_deleter<NodeAttachment>(node);
    CHECK(attachment != nullptr, "node {} did not pass through trim()", api::key_of(*node));
    return attachment->images;
}

}  // namespace scheduler
