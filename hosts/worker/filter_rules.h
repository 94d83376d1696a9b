#pragma once
// The nftables tables with which a worker limits what kube-router and kube-proxy would let through.
// Each function returns the input of `nft --file`, which is one transaction. Pure.

#include <string>
#include <vector>

#include "api/object.h"
#include "api/proto/core_v1_service.pb.h"
#include "hosts/objects/cluster_profile.h"

namespace tools {

// The gate drops the packets of each pod whose interface is not in its set "admitted", other than
// DNS. kube-router's wrapper (packaging/node/kube-router) keeps that set to the pods whose policies
// it has programmed. The gate also drops what would bypass a policy: forged sources, and IPv6.
inline constexpr const char* kGateTable = "inet coxswain-gate";
// Interfaces in this device group pass the gate. They are the worker's probes, and not pods.
inline constexpr int kProbeDeviceGroup = 60853;

// Creates the gate. `admitted` are the host's ends of the pods' veth pairs.
std::string gate_rules(const ClusterProfile& cluster, const std::vector<std::string>& admitted);

inline constexpr const char* kSourceRangeTable = "inet coxswain-sources";

// Replaces the table that holds the clients of each Service to its source ranges, at its published
// addresses, externalIPs, NodePorts and cluster IP. Pods may always use the cluster IP. "" if no
// Service that the workers publish has source ranges.
std::string source_range_rules(const ClusterProfile& cluster,
                               const std::vector<api::Ptr<api::core::Service>>& services);

// Deletes the table, if it exists.
std::string table_removal(std::string_view table);

}  // namespace tools
