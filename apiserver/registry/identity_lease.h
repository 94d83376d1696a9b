#pragma once
// Each API server host has a Lease in kube-system, by which clients count the API servers. API
// loop.

#include "base/coro.h"

namespace apiserver {

class Registry;

// Renews this host's Lease, and deletes those that have expired, until `tasks` stops.
base::Awaitable<void> keep_identity_lease(Registry* registry, const base::TaskGroup* tasks);

}  // namespace apiserver
