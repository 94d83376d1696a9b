#pragma once
// Keeps the ServiceAccounts in kube-system that the controllers act as in existence.

#include <memory>
#include <set>
#include <string>

#include "api/client/controller.h"

namespace controllers {

std::unique_ptr<api::Controller> make_controller_accounts(base::Loop& loop,
                                                          std::shared_ptr<api::Client> client,
                                                          api::Informers& informers,
                                                          std::set<std::string> names);

}  // namespace controllers
