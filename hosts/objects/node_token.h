#pragma once
// What lets a node join by `kubeadm join`: a bootstrap token, and the objects that kubeadm expects
// of a cluster (docs/nodes.md). Blocking; main thread.

#include <chrono>
#include <string>

#include "api/address_range.h"
#include "hosts/node/master_host.h"

namespace tools {

// The cluster IP of DNS, unless kubelet-config names another.
std::string default_dns_address(const api::AddressRange& services);

// A token for any number of nodes, good for `life`; the answer is what to run on them. Of the other
// objects those that are there stay as they are, but for cluster-info, which is brought up to date.
base::Result<std::string> make_node_join_line(const MasterHost& host, std::chrono::seconds life);

}  // namespace tools
