#pragma once
// What a worker adds to its host's network, and the probes of it. None of it survives a reboot.
// Blocking; main thread.

#include "hosts/worker/programs.h"

namespace tools {

// Forwarding, and with the built-in network the DNS address and the nftables table. Idempotent.
base::Status set_up_network(const WorkerView& view);
// Accepts the pods' packets at the end of iptables' chain FORWARD, whose policy Docker sets to
// DROP. Idempotent. It does nothing on a host without iptables.
void allow_forwarding(const WorkerView& view);
// Removes what the built-in network has added, as far as it exists.
void remove_built_in_network(const WorkerView& view);

// Of the interface that has the address.
base::Result<int> mtu_at(const std::string& address);
// Turns off the checksum offload of flannel's interface, with which some drivers corrupt packets.
// Unavailable until flannel has created it.
base::Status tune_vxlan();

// Whether kube-proxy has written its rules. It calls itself healthy before that.
base::Status probe_service_rules(const HostFacts& host);
// Whether kube-router has written its rules.
base::Status probe_policy_rules(const HostFacts& host);
// Whether its last sync has programmed every policy. `has_rules` is the result of that probe.
base::Status probe_policy_sync(bool has_rules);
// The rules outlast kube-router, so that its restart opens nothing.
base::Status remove_policy_rules(const HostFacts& host);
// Whether this host's CoreDNS resolves the Service kubernetes.
base::Status probe_dns(const ClusterProfile& cluster);
// Whether one of the host's resolvers responds. One with an IPv6 address is taken to.
base::Status probe_resolvers(const std::string& resolv_conf);

}  // namespace tools
