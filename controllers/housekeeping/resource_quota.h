#pragma once
// The controller of ResourceQuotas: counts what a namespace's objects take of them, when a quota is
// new or changes, when something that they count goes, and from time to time. What is new is added
// by admission.

#include <memory>

#include "api/client/controller.h"

namespace controllers {

std::unique_ptr<api::Controller> make_resource_quota(base::Loop& loop,
                                                     std::shared_ptr<api::Client> client,
                                                     api::Informers& informers);

}  // namespace controllers
