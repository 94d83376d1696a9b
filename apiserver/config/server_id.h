#pragma once
// The identity of this host's API servers, in their Lease, metrics and traces. Any thread.

#include <string>

namespace apiserver {

// kube-apiserver's name for it, so that a migrated host keeps its Lease.
std::string api_server_id();

}  // namespace apiserver
