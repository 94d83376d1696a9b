#pragma once
// The provisioner of the default StorageClass of Coxswain's workers. It creates and deletes the
// PVs, and the workers their directories (api/worker_names.h).

#include "api/client/controller.h"
#include "api/client/events.h"

namespace controllers {

std::unique_ptr<api::Controller> make_local_volumes(base::Loop& loop,
                                                    std::shared_ptr<api::Client> client,
                                                    api::Informers& informers,
                                                    api::EventRecorder& events);

}  // namespace controllers
