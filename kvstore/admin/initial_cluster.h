#pragma once
// The members that --initial-cluster names. Pure.

#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "kvstore/replica/replica.h"

namespace tools {

// `entries` are NAME=URL. As in etcd, a repeated name is one member with several peer URLs. The
// result is sorted by name and URL, so that it does not depend on the order in which a host lists
// them. InvalidArgument names the flag.
base::Result<std::vector<kvstore::Member>> parse_initial_cluster(
    std::string_view cluster_token, const std::vector<std::string>& entries);

}  // namespace tools
