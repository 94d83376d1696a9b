#pragma once
// The reservations of pod addresses, which the CNI plugin host-local keeps as files. Blocking; main
// thread.

#include "hosts/worker/programs.h"

namespace tools {

// Begins the container IDs of PodProbe's sandboxes, which the runtime does not know.
inline constexpr const char* kProbeSandbox = "coxswain-probe-";

// Deletes those that are older than half a minute, and have neither a sandbox nor a route.
base::Status release_leaked_addresses(const WorkerView& view);

}  // namespace tools
