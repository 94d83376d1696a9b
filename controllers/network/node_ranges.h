#pragma once
// What nodes get from the controllers beside their taints: ranges of addresses for their pods, and
// how long kubelets may trust what they remember.

#include <memory>
#include <string>
#include <vector>

#include "api/client/controller.h"
#include "api/client/events.h"
#include "controllers/network/address_blocks.h"

namespace controllers {

// `blocks`: one of each family; what is taken already is marked.
std::unique_ptr<api::Controller> make_node_ranges(base::Loop& loop,
                                                  std::shared_ptr<api::Client> client,
                                                  api::Informers& informers,
                                                  api::EventRecorder& events,
                                                  std::vector<AddressBlocks> blocks);

// Seconds that kubelets of a cluster of so many nodes may use secrets and config maps without
// asking again; `now`: what they are told at present, -1 for nothing. Pure.
int cache_seconds(std::size_t nodes, int now);
std::unique_ptr<api::Controller> make_node_ttl(base::Loop& loop,
                                               std::shared_ptr<api::Client> client,
                                               api::Informers& informers);

}  // namespace controllers
