#include "simulate/hollow/hollow_objects.h"

#include <fmt/format.h>

#include <algorithm>

#include "api/conditions.h"
#include "api/hollow.h"
#include "api/object.h"
#include "api/release.h"
#include "api/scheme.h"

namespace tools {
namespace {

using api::core::Node;

api::resource::Quantity quantity(const char* text) {
    api::resource::Quantity out;
    out.set_string(text);
    return out;
}

void set_node_condition(Node* node, const char* type, const char* status, const char* reason,
                        const char* message, WallTime now) {
    auto* all = node->mutable_status()->mutable_conditions();
    api::set_condition(all, type, status, reason, message, now);
    for (auto& condition : *all)
        if (condition.type() == type) *condition.mutable_lastheartbeattime() = api::to_time(now);
}

}  // namespace

std::string hollow_node_ip(int index) {
    const int n = index + 1;
    return fmt::format("172.{}.{}.{}", 16 + (n >> 16), (n >> 8) & 255, n & 255);
}

std::string hollow_pod_ip(std::uint32_t n) {
    return fmt::format("10.{}.{}.{}", (n >> 16) & 255, (n >> 8) & 255, n & 255);
}

Node hollow_node(const std::string& name) {
    Node node;
    auto* m = node.mutable_metadata();
    m->set_name(name);
    auto& labels = *m->mutable_labels();
    labels["kubernetes.io/hostname"] = name;
    labels["kubernetes.io/os"] = "linux";
    labels["kubernetes.io/arch"] = "amd64";
    labels["beta.kubernetes.io/os"] = "linux";
    labels["beta.kubernetes.io/arch"] = "amd64";
    labels["type"] = "hollow";
    (*m->mutable_annotations())["volumes.kubernetes.io/controller-managed-attach-detach"] = "true";
    node.mutable_spec()->set_providerid(fmt::format("{}{}", api::kHollowProvider, name));
    return node;
}

void set_node_status(Node* node, int index, WallTime now) {
    auto* status = node->mutable_status();
    for (auto* amounts : {status->mutable_capacity(), status->mutable_allocatable()}) {
        (*amounts)["cpu"] = quantity("32");
        (*amounts)["memory"] = quantity("256Gi");
        (*amounts)["ephemeral-storage"] = quantity("1Ti");
        (*amounts)["pods"] = quantity("110");
    }
    set_node_condition(node, "MemoryPressure", "False", "KubeletHasSufficientMemory",
                       "kubelet has sufficient memory available", now);
    set_node_condition(node, "DiskPressure", "False", "KubeletHasNoDiskPressure",
                       "kubelet has no disk pressure", now);
    set_node_condition(node, "PIDPressure", "False", "KubeletHasSufficientPID",
                       "kubelet has sufficient PID available", now);
    set_node_condition(node, "Ready", "True", "KubeletReady", "kubelet is posting ready status",
                       now);
    status->clear_addresses();
    auto* ip = status->add_addresses();
    ip->set_type("InternalIP");
    ip->set_address(hollow_node_ip(index));
    auto* host = status->add_addresses();
    host->set_type("Hostname");
    host->set_address(node->metadata().name());
    status->mutable_daemonendpoints()->mutable_kubeletendpoint()->set_port(10250);
    status->clear_declaredfeatures();
    status->add_declaredfeatures("InPlacePodLevelResourcesVerticalScaling");
    status->add_declaredfeatures("InPlacePodVerticalScalingInitContainers");
    status->add_declaredfeatures("RestartAllContainersOnContainerExits");
    auto* info = status->mutable_nodeinfo();
    info->set_machineid(node->metadata().name());
    info->set_systemuuid(node->metadata().name());
    info->set_bootid(node->metadata().name());
    info->set_kernelversion("6.1.0-hollow");
    info->set_osimage("Coxswain hollow node");
    info->set_containerruntimeversion("hollow://1.0.0");
    info->set_kubeletversion(api::emulated_release().first_version());
    info->set_kubeproxyversion(api::emulated_release().first_version());
    info->set_operatingsystem("linux");
    info->set_architecture("amd64");
}

void set_node_amounts(const api::core::NodeStatus& given, Node* node) {
    auto* status = node->mutable_status();
    for (const auto& [name, amount] : given.capacity())
        (*status->mutable_capacity())[name] = (*status->mutable_allocatable())[name] = amount;
    for (const auto& [name, amount] : given.allocatable())
        (*status->mutable_allocatable())[name] = amount;
}

void set_adopted_status(Node* node, int index, WallTime now) {
    const api::core::NodeStatus given = node->status();
    set_node_status(node, index, now);
    auto* status = node->mutable_status();
    set_node_amounts(given, node);
    for (auto& condition : *status->mutable_conditions())
        for (const auto& before : given.conditions())
            if (before.type() == condition.type() && before.type().ends_with("Pressure") &&
                before.status() == "True")
                condition = before;
    if (!given.addresses().empty()) *status->mutable_addresses() = given.addresses();
    if (!given.nodeinfo().kubeletversion().empty()) *status->mutable_nodeinfo() = given.nodeinfo();
}

void renew_lease(api::coordination::Lease* lease, const Node& node, WallTime now) {
    auto* m = lease->mutable_metadata();
    const auto& name = node.metadata().name();
    if (m->name().empty()) {
        m->set_namespace_("kube-node-lease");
        m->set_name(name);
        auto* owner = m->add_ownerreferences();
        owner->set_apiversion("v1");
        owner->set_kind("Node");
        owner->set_name(name);
        owner->set_uid(node.metadata().uid());
    }
    lease->mutable_spec()->set_holderidentity(name);
    lease->mutable_spec()->set_leasedurationseconds(40);
    *lease->mutable_spec()->mutable_renewtime() = api::to_micro_time(now);
}

}  // namespace tools
