#pragma once
// The controller that mirrors Endpoints which others than the endpoints controller write, those of
// Services without a selector, in EndpointSlices: proxies read nothing else. What the slices say is
// computed by the pure function here.

#include <memory>
#include <vector>

#include "api/proto/core_v1_service.pb.h"
#include "api/proto/discovery_v1.pb.h"
#include "api/client/controller.h"
#include "api/client/events.h"

namespace controllers {

// Of a subset, ready ones first; the rest is left out.
inline constexpr int kMaxMirroredEndpoints = 1000;
// Of all slices of one object. Each repeats its labels and annotations, and may repeat addresses.
inline constexpr std::size_t kMaxMirroredBytes = 8 << 20;

struct MirroredSlices {
    std::vector<api::discovery::EndpointSlice> slices;  // address type, endpoints and ports only
    int invalid = 0;                                    // addresses that are not IP addresses
    int over_limit = 0;
    int over_size = 0;  // addresses that kMaxMirroredBytes leaves out
};
// Subsets are merged first: ports with the same addresses share one slice for each IP family. An
// address that is listed as both ready and not ready for a port is not ready.
MirroredSlices mirrored_slices(const api::core::Endpoints& endpoints);

std::unique_ptr<api::Controller> make_endpoint_mirroring(base::Loop& loop,
                                                         std::shared_ptr<api::Client> client,
                                                         api::Informers& informers,
                                                         api::EventRecorder& events);

}  // namespace controllers
