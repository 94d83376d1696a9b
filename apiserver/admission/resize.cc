// PodResizeValidator: a pod is not resized to more than all that its node has.

#include <fmt/format.h>

#include "api/proto/core_v1_node.pb.h"
#include "api/proto/core_v1_pod.pb.h"
#include "apiserver/admission/plugin.h"
#include "kinds/core/pod_usage.h"

namespace apiserver {

base::Status check_resize_fits(const Admitting& write) {
    const auto& pod = *write.object_as<api::core::Pod>();
    const std::string& name = pod.spec().nodename();
    if (name.empty() || pod.metadata().generation() == api::meta_of(*write.write.old).generation())
        return {};
    const auto& nodes = api::resource_of<api::core::Node>();
    const auto found = write.caches().of(nodes).find(nodes.storage_key("", name));
    if (!found) return write.refuse(fmt::format("node \"{}\" not found", name));
    const auto node = api::as<api::core::Node>(found->object());
    if (const auto os = api::label(*node, "kubernetes.io/os", "linux"); os != "linux")
        return write.refuse(fmt::format(
            R"(pod resize is only supported on linux nodes, node "{}" is "{}")", name, os));
    const auto usage = kinds::usage_of_pod(pod.spec());
    for (const char* resource : {"cpu", "memory"}) {
        const auto asked = kinds::amount_of(usage.requests, resource);
        const auto room = kinds::amount_of(node->status().allocatable(), resource);
        if (asked && room && *asked > *room)
            return write.refuse(fmt::format(
                "node didn't have enough allocatable resources: {}, requested: {}, allocatable: {}",
                resource, asked->to_string(), room->to_string()));
    }
    return {};
}

}  // namespace apiserver
