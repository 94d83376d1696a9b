#pragma once
// The controller that mirrors Endpoints which others than the endpoints controller write, those of
// Services without a selector, in EndpointSlices: proxies read nothing else. What the slices say is
// computed by the pure function here.

#include <memory>
#include <vector>

#include "api/proto/core_v1_service.pb.h"
#include "api/proto/discovery_v1.pb.h"
#include "client/controller.h"

namespace controllers {

// Of a subset, ready ones first; the rest is left out.
inline constexpr int kMaxMirroredEndpoints = 1000;

// Address type, endpoints and ports of a slice for each subset and family of addresses.
std::vector<api::discovery::EndpointSlice> mirrored_slices(const api::core::Endpoints& endpoints);

std::unique_ptr<api::Controller> make_endpoint_mirroring(base::Loop& loop,
                                                         std::shared_ptr<api::Client> client,
                                                         api::Informers& informers);

}  // namespace controllers
