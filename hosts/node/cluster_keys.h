#pragma once
// The cluster keys of a host: cluster.key, and each earlier one that `coxctl revoke` has replaced.
// A snapshot opens only with the key of its time. Blocking; any thread.

#include <map>
#include <string>

#include "hosts/node/master_host.h"

namespace tools {

inline constexpr const char* kClusterKeyFile = "cluster.key";

// The keys by the name of their file. A file that cannot be read or decoded is left out.
std::map<std::string, std::string> cluster_keys(const hosts::HostFiles& files);

// For a node that is about to be removed: copies its earlier keys, and with `keeps_current` also
// cluster.key, to `stem` followed by the rest of each file's name, such as ".key". Prints where.
// Nodes that joined later lack the earlier keys, so those are always kept.
base::Status keep_cluster_keys(const MasterHost& host, const std::string& stem, bool keeps_current);

}  // namespace tools
