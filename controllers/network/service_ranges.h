#pragma once
// The controller of ServiceCIDRs: it opens each for services' addresses, and keeps one that is
// deleted until no service has an address that only this one holds.

#include <memory>
#include <vector>

#include "api/proto/networking_v1.pb.h"
#include "api/client/controller.h"

namespace controllers {

using ServiceRange = api::networking::ServiceCIDR;

// Whether each address that `range` holds is held by another one, too. `all`: with those that are
// deleted, which do not count.
bool is_dispensable(const ServiceRange& range, const std::vector<api::Ptr<ServiceRange>>& all,
                    const std::vector<api::Ptr<api::networking::IPAddress>>& addresses);

// `grace`: how long a deleted range stays at least. An API server that has not heard of its end may
// still give an address of it.
std::unique_ptr<api::Controller> make_service_ranges(base::Loop& loop,
                                                     std::shared_ptr<api::Client> client,
                                                     api::Informers& informers,
                                                     base::Millis grace = std::chrono::seconds(10));

}  // namespace controllers
