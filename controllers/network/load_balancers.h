#pragma once
// The controller that writes the decisions of load_balancer_plan.h into the Services' status. It
// considers only the Nodes whose worker reports its host's ports. Used on its loop.

#include <memory>

#include "api/client/controller.h"
#include "api/client/events.h"
#include "controllers/network/load_balancer_options.h"

namespace controllers {

std::unique_ptr<api::Controller> make_load_balancers(base::Loop& loop,
                                                     std::shared_ptr<api::Client> client,
                                                     api::Informers& informers,
                                                     api::EventRecorder& events,
                                                     LoadBalancerOptions options);

}  // namespace controllers
