#pragma once
// StatefulSet: pods with numbers, each with a name and claims of its own that outlive it. See
// stateful_plan.h for what is decided.

#include <memory>

#include "api/client/controller.h"
#include "api/client/events.h"

namespace controllers {

std::unique_ptr<api::Controller> make_statefulset(base::Loop& loop,
                                                  std::shared_ptr<api::Client> client,
                                                  api::Informers& informers,
                                                  api::EventRecorder& events);

}  // namespace controllers
