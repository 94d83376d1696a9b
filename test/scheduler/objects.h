#pragma once
// Nodes and pods as tests need them.

#include <memory>
#include <string>

#include "api/proto/core_v1_node.pb.h"
#include "scheduler/pod_info.h"

namespace test {

inline std::shared_ptr<api::core::Node> node(const std::string& name, const char* cpu = "4",
                                             const char* memory = "8Gi") {
    auto out = std::make_shared<api::core::Node>();
    out->mutable_metadata()->set_name(name);
    (*out->mutable_metadata()->mutable_labels())["kubernetes.io/hostname"] = name;
    auto& has = *out->mutable_status()->mutable_allocatable();
    has["cpu"].set_string(cpu);
    has["memory"].set_string(memory);
    has["pods"].set_string("110");
    return out;
}

inline std::shared_ptr<api::core::Pod> pod(const std::string& name, const char* cpu = "",
                                           const char* memory = "") {
    auto out = std::make_shared<api::core::Pod>();
    out->mutable_metadata()->set_namespace_("default");
    out->mutable_metadata()->set_name(name);
    out->mutable_metadata()->set_uid("uid of " + name);
    auto* container = out->mutable_spec()->add_containers();
    container->set_name("main");
    container->set_image("main");
    auto& asks = *container->mutable_resources()->mutable_requests();
    if (*cpu != 0) asks["cpu"].set_string(cpu);
    if (*memory != 0) asks["memory"].set_string(memory);
    return out;
}

inline scheduler::PodInfoPtr info(const std::shared_ptr<api::core::Pod>& pod) {
    return std::make_shared<const scheduler::PodInfo>(pod);
}

}  // namespace test
