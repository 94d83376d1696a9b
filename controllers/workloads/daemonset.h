#pragma once
// DaemonSet: a pod on each node that it is for, brought there by the scheduler. See daemon_plan.h
// for what is decided.

#include <memory>

#include "api/client/controller.h"
#include "api/client/events.h"

namespace controllers {

std::unique_ptr<api::Controller> make_daemonset(base::Loop& loop,
                                                std::shared_ptr<api::Client> client,
                                                api::Informers& informers,
                                                api::EventRecorder& events);

}  // namespace controllers
