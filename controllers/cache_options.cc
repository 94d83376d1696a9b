#include "controllers/cache_options.h"

#include <algorithm>

namespace controllers {
namespace {

// Enough for two DaemonSets of the largest cluster.
constexpr std::size_t kMaxDecoded = 10'000;

// Numerous, and read by key or by index, never all at once.
constexpr std::string_view kSerializedWhenIdle[] = {
    "configmaps", "deployments", "endpoints", "endpointslices",  "jobs",
    "pods",       "replicasets", "secrets",   "serviceaccounts", "services"};

// The conditions stay whole, because patches replace that list.
std::vector<std::string> unread_pod_fields() {
    std::vector<std::string> out;
    for (const char* field : {"ephemeralContainers", "dnsPolicy", "dnsConfig", "serviceAccount",
                              "schedulerName", "securityContext", "imagePullSecrets", "hostAliases",
                              "preemptionPolicy", "topologySpreadConstraints"})
        out.push_back(std::string("spec.") + field);
    for (const char* source :
         {"configMap", "secret", "projected", "downwardAPI", "emptyDir", "hostPath"})
        out.push_back(std::string("spec.volumes.volumeSource.") + source);
    for (const std::string list : {"spec.containers.", "spec.initContainers."})
        for (const char* field :
             {"image", "command", "args", "workingDir", "envFrom", "env", "volumeMounts",
              "volumeDevices", "livenessProbe", "readinessProbe", "startupProbe", "lifecycle",
              "terminationMessagePath", "terminationMessagePolicy", "imagePullPolicy",
              "securityContext"})
            out.push_back(list + field);
    for (const std::string list : {"status.containerStatuses.", "status.initContainerStatuses."})
        for (const char* field :
             {"lastState", "image", "imageID", "containerID", "volumeMounts", "user"})
            out.push_back(list + field);
    return out;
}

std::vector<std::string> unread_fields(const api::ResourceInfo& resource) {
    if (!resource.has_own_message()) return {"fields"};
    if (!resource.group.empty()) return {};
    if (resource.plural == "pods") return unread_pod_fields();
    if (resource.plural == "nodes")
        return {"status.images", "status.nodeInfo", "status.runtimeHandlers"};
    if (resource.plural == "secrets") return {"data"};
    if (resource.plural == "configmaps") return {"data", "binaryData"};
    return {};
}

}  // namespace

api::InformerOptions cache_options(const api::ResourceInfo& resource) {
    api::InformerOptions out;
    out.filter = std::make_shared<api::FieldFilter>(resource.prototype().GetDescriptor(),
                                                    unread_fields(resource));
    if (!resource.has_own_message() ||
        std::ranges::find(kSerializedWhenIdle, resource.plural) != std::end(kSerializedWhenIdle))
        out.max_decoded = kMaxDecoded;
    return out;
}

}  // namespace controllers
