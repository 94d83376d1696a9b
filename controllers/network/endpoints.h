#pragma once
// The Endpoints and EndpointSlice controllers: which pods stand behind a Service. What a slice and
// an Endpoints object say is computed by the pure functions here.

#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "api/proto/core_v1_pod.pb.h"
#include "api/proto/core_v1_service.pb.h"
#include "api/proto/discovery_v1.pb.h"
#include "api/client/controller.h"
#include "api/client/events.h"

namespace controllers {

// Of one slice, as upstream's default.
inline constexpr int kMaxEndpointsPerSlice = 100;
// Of an Endpoints object; those that are not ready are left out first.
inline constexpr std::size_t kMaxAddresses = 1000;

using PodList = std::vector<api::Ptr<api::core::Pod>>;
using SliceList = std::vector<api::Ptr<api::discovery::EndpointSlice>>;
// The zone of a node; "" when it has none.
using ZoneOf = std::function<std::string(const std::string& node)>;

// "IPv4", "IPv6" or both, the primary one first.
std::vector<std::string> address_types_of(const api::core::Service& service);

struct Subsets {
    google::protobuf::RepeatedPtrField<api::core::EndpointSubset> subsets;
    bool truncated = false;
};
// Subsets for the pods the Service selects, with one set of ports each.
Subsets subsets_of(const api::core::Service& service, const PodList& pods);
// Ports and endpoints of the Service's slices: those of `current`, in their order, then of new
// ones. Who is in a slice stays there: slices are written one after the other, and nobody may be in
// none meanwhile. Those without endpoints are of no more use.
std::vector<api::discovery::EndpointSlice> slices_of(const api::core::Service& service,
                                                     const PodList& pods, const SliceList& current,
                                                     const ZoneOf& zone_of,
                                                     std::string_view address_type = "IPv4");

std::unique_ptr<api::Controller> make_endpoints(base::Loop& loop,
                                                std::shared_ptr<api::Client> client,
                                                api::Informers& informers);
std::unique_ptr<api::Controller> make_endpointslice(base::Loop& loop,
                                                    std::shared_ptr<api::Client> client,
                                                    api::Informers& informers,
                                                    api::EventRecorder& events);

}  // namespace controllers
