#include "api/kinds/status_metadata.h"

#include <algorithm>
#include <array>

#include "api/scheme.h"

namespace kinds {

std::span<const std::string_view> kept_by_status(const api::ResourceInfo& resource) {
    static constexpr auto kAll =
        std::to_array<std::string_view>({"labels", "ownerReferences", "deletionTimestamp",
                                         "annotations", "finalizers", "generateName"});
    // Existing clients rely on these. Upstream adds no more.
    static constexpr auto kUnrestricted = std::to_array<std::string_view>(
        {"CertificateSigningRequest", "CronJob", "CustomResourceDefinition", "DaemonSet",
         "HorizontalPodAutoscaler", "Ingress", "Job", "Namespace", "Node", "PersistentVolume",
         "PersistentVolumeClaim", "PodDisruptionBudget", "ReplicaSet", "ReplicationController",
         "ResourceQuota", "Service", "StatefulSet"});
    if (resource.custom != nullptr) return kAll;
    if (resource.kind == "Deployment") return std::span(kAll).first(1);
    if (resource.kind == "Pod") return std::span(kAll).subspan(1, 2);
    if (std::ranges::count(kUnrestricted, resource.kind) > 0) return {};
    return kAll;
}

void reset_status_metadata(const api::ResourceInfo& resource, const api::meta::ObjectMeta& stored,
                           api::meta::ObjectMeta* written) {
    for (const std::string_view field : kept_by_status(resource)) {
        if (field == "labels")
            *written->mutable_labels() = stored.labels();
        else if (field == "ownerReferences")
            *written->mutable_ownerreferences() = stored.ownerreferences();
        else if (field == "annotations")
            *written->mutable_annotations() = stored.annotations();
        else if (field == "finalizers")
            *written->mutable_finalizers() = stored.finalizers();
        else if (field == "generateName" && stored.has_generatename())
            written->set_generatename(stored.generatename());
        else if (field == "generateName")
            written->clear_generatename();
    }
}

}  // namespace kinds
