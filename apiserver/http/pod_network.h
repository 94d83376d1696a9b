#pragma once
// What a node may learn of other nodes' pods in order to enforce NetworkPolicy. A node that may not
// list or watch pods, but may do so with their subresource "network", gets pods that have only
// their names, labels, Node, phase, addresses and named ports. The path is that of pods, so
// kube-router needs no change. API loop.

#include <optional>

#include "apiserver/auth/rbac.h"
#include "apiserver/cache/cached.h"

namespace apiserver {

// What to authorize after `denied`, or nullopt. A field selector rules that out: it could test
// hidden fields, and a kubelet must never take such pods for its own.
std::optional<AccessRequest> pod_network_request(const User& user, const AccessRequest& denied);

// The reduced form of a pod, with the same key and revision.
CachedPtr pod_network_of(const CachedPtr& pod);

}  // namespace apiserver
