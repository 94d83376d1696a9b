#pragma once
// The controller that says in a ValidatingAdmissionPolicy's status whether its expressions fit the
// kinds that it is for (api/kinds/policy_types.h).

#include <memory>

#include "api/client/controller.h"

namespace controllers {

std::unique_ptr<api::Controller> make_policy_status(base::Loop& loop,
                                                    std::shared_ptr<api::Client> client,
                                                    api::Informers& informers);

}  // namespace controllers
