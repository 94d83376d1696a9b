#pragma once
// Deletes pods whose devices have a taint with NoExecute, by their driver or by a DeviceTaintRule,
// once no toleration holds. A rule says in its status how many are left, or with the effect None
// how many it would be.

#include <memory>

#include "api/client/controller.h"
#include "api/client/events.h"

namespace controllers {

std::unique_ptr<api::Controller> make_device_eviction(base::Loop& loop,
                                                      std::shared_ptr<api::Client> client,
                                                      api::Informers& informers,
                                                      api::EventRecorder& events);

}  // namespace controllers
