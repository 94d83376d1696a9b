#pragma once
// What the service behind an APIService has to be like, and what its server says of its resources.
// Reasons and messages are upstream's (kube-aggregator). Pure.

#include <boost/json.hpp>
#include <optional>
#include <string>
#include <vector>

#include "api/object.h"
#include "api/proto/apiregistration_v1.pb.h"
#include "api/proto/core_v1_service.pb.h"
#include "api/proto/discovery_v1.pb.h"
#include "base/result.h"

namespace apiserver {

using APIService = ::k8s::io::kube_aggregator::pkg::apis::apiregistration::v1::APIService;

// The condition Available.
struct Availability {
    std::string status;
    std::string reason;
    std::string message;
};

// What is known without asking the server; nullopt: only it can tell. `service`: null when there is
// none; `slices`: those of the service.
std::optional<Availability> judge(
    const APIService& of, const api::core::Service* service,
    const std::vector<api::Ptr<api::discovery::EndpointSlice>>& slices);

bool is_available(const APIService& service);
// Of its service.
int port_of(const APIService& service);

// The resources of an APIResourceList as aggregated discovery has them. InvalidArgument for what is
// none.
base::Result<boost::json::array> read_resources(std::string_view list, std::string_view group,
                                                std::string_view version);
// The same from an APIGroupDiscoveryList. InvalidArgument also if it lacks the version.
base::Result<boost::json::array> read_aggregated_resources(std::string_view list,
                                                           const APIService& of);

}  // namespace apiserver
