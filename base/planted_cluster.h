#pragma once
// Known bugs of the control plane that the cluster simulator must find. As with base/planted.h,
// only a build with -Dplanted_bugs=true contains them.

#include <string_view>

namespace base {

// docs/internals/cluster-simulator.md describes each.
inline constexpr std::string_view kClusterBugs[] = {
    "spread-null-node",       "in-tree-volume-ignored",   "orphan-before-sync",
    "outage-uses-toleration", "lost-claim-stays",         "frozen-crd-cache",
    "scale-up-loses-claim",   "allocator-trusts-records", "owner-from-cache",
    "release-from-cache",     "job-forgets-counted",      "budget-forgets-eviction",
    "attach-not-reserved",
};

// Set only by the simulator, and by the API fuzzer for its own bugs (docs/internals/api-fuzzer.md).
inline std::string_view planted_cluster_bug;

#ifdef COXSWAIN_PLANTED_BUGS
#define PLANTED(name) (::base::planted_cluster_bug == (name))
#else
#define PLANTED(name) false
#endif

}  // namespace base
