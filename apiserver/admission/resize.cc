// PodResizeValidator and NodeDeclaredFeatureValidator: a pod is not resized to more than all that
// its node has, or in a way that its kubelet does not know.

#include <fmt/format.h>

#include "api/pod.h"
#include "api/proto/core_v1_node.pb.h"
#include "api/proto/core_v1_pod.pb.h"
#include "api/status.h"
#include "api/util.h"
#include "apiserver/admission/plugin.h"
#include "api/kinds/core/pod_usage.h"

namespace apiserver {

namespace {

base::Result<api::Ptr<api::core::Node>> find_node(const Admitting& write, const std::string& name) {
    const auto& nodes = api::resource_of<api::core::Node>();
    const auto found = write.caches().of(nodes).find(nodes.storage_key("", name));
    if (!found) return write.refuse(fmt::format("node \"{}\" not found", name));
    return api::as<api::core::Node>(found->object());
}

}  // namespace

base::Status check_declared_features(const Admitting& write) {
    const auto& now = write.object_as<api::core::Pod>()->spec();
    const auto& old = write.old_as<api::core::Pod>()->spec();
    const auto is_plain = [](const auto& a, const auto& b) {
        return a.restartpolicy() == "Always" || api::equivalent(a.resources(), b.resources());
    };
    std::vector<std::string> lacking;
    if (!api::equivalent(now.resources(), old.resources()))
        lacking.emplace_back("InPlacePodLevelResourcesVerticalScaling");
    if (!std::ranges::equal(now.initcontainers(), old.initcontainers(), is_plain))
        lacking.emplace_back("InPlacePodVerticalScalingInitContainers");
    if (lacking.empty() || now.nodename().empty()) return {};
    TRY(const auto node, find_node(write, now.nodename()));
    for (const auto& feature : node->status().declaredfeatures())
        std::erase(lacking, feature);
    if (lacking.empty()) return {};
    return write.refuse(
        fmt::format(R"(pod update requires features {} which are not available on node "{}")",
                    fmt::join(lacking, ", "), now.nodename()));
}

base::Status check_resize_fits(const Admitting& write) {
    const auto& pod = *write.object_as<api::core::Pod>();
    const std::string& name = pod.spec().nodename();
    if (name.empty() || pod.metadata().generation() == api::meta_of(*write.write.old).generation())
        return {};
    TRY(const auto node, find_node(write, name));
    // Autoscalers read the cause.
    const auto reject = [&](const char* cause, const std::string& why) {
        auto status = api::to_status(write.refuse(why));
        status.mutable_details()->add_causes()->set_reason(cause);
        return api::from_status(std::move(status));
    };
    if (const auto os = api::label(*node, "kubernetes.io/os", "linux"); os != "linux")
        return reject("UnsupportedPlatform", fmt::format(
            R"(pod resize is only supported on linux nodes, node "{}" is "{}")", name, os));
    auto requests = api::pod_requests(pod, api::ResizeStatus::kIgnore);
    for (const char* resource : {"cpu", "memory"}) {
        const api::Quantity asked = requests[resource];
        const auto room = kinds::amount_of(node->status().allocatable(), resource);
        if (room && asked > *room)
            return reject("NodeCapacity", fmt::format(
                "node didn't have enough allocatable resources: {}, requested: {}, allocatable: {}",
                resource, asked.to_string(), room->to_string()));
    }
    return {};
}

}  // namespace apiserver
