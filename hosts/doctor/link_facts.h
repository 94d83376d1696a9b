#pragma once
// The ports that `coxctl doctor` has a member probe.

#include "hosts/doctor/facts.h"

namespace tools {

// As for probe_ports().
struct Links {
    std::vector<std::string> addresses;
    std::vector<std::string> full_size;
};

// Those of the other members, and the VIP. It reads only the members' addresses. Pure.
Links links_between(const Facts& facts, const MemberFacts& from);
// Those of the workers that coxctl has set up, first of those that are not ready. Pure.
Links links_to(const Kubelets& kubelets);

// probe_ports() on that member. Blocking; any thread.
base::Result<TextByName> probe_from(const MasterHost& host, const ClusterNode& from, Links links,
                                    base::Millis timeout);

}  // namespace tools
