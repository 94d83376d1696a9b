#pragma once
// Node lifecycle: a node whose Lease and status have not changed for the grace period, by the local
// clock, becomes Ready=Unknown and its pods become not ready. Conditions become taints. NoExecute
// taints are rate-limited per zone, and removed when no node is ready: then the control plane is
// probably cut off. Taint eviction deletes pods that do not tolerate a NoExecute taint, or whose
// tolerationSeconds have passed since this controller first saw the taint.

#include <memory>
#include <optional>

#include "api/proto/core_v1_node.pb.h"
#include "api/client/controller.h"
#include "api/client/events.h"
#include "controllers/pod_util.h"
#include "controllers/settings.h"

namespace controllers {

// The interval between NoExecute taints in a zone of `nodes`, of which `lost` are not ready;
// nullopt when eviction stops. Pure.
std::optional<base::Millis> eviction_pause(std::size_t nodes, std::size_t lost,
                                           const NodeEvictionSettings& settings = {});
// The taints that the node's conditions and spec ask for, in place of those it has of their kind;
// NoExecute only where its pods may be evicted. True when that changes something. Pure.
bool set_condition_taints(api::core::Node* node, WallTime now, bool may_evict = true);
// How long the pod tolerates the node's NoExecute taints; nullopt: forever. For each taint the
// first matching toleration counts. Pure.
std::optional<std::chrono::seconds> toleration_period(const api::core::Pod& pod,
                                                      const api::core::Node& node);

std::unique_ptr<api::Controller> make_node_lifecycle(base::Loop& loop,
                                                     std::shared_ptr<api::Client> client,
                                                     api::Informers& informers,
                                                     api::EventRecorder& events, base::Millis grace,
                                                     NodeEvictionSettings eviction = {});
std::unique_ptr<api::Controller> make_taint_eviction(base::Loop& loop,
                                                     std::shared_ptr<api::Client> client,
                                                     api::Informers& informers,
                                                     api::EventRecorder& events);

}  // namespace controllers
