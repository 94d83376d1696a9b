#pragma once
// Clears away the secrets with tokens that Kubernetes before 1.24 made for each service account.
// One that nobody has used for a year, and that no pod mounts, is labelled as invalid, and deleted
// after another year. It does nothing until a year after the day in the config map
// kube-apiserver-legacy-service-account-token-tracking. Only imported clusters have that map.

#include <functional>
#include <memory>

#include "api/client/controller.h"
#include "controllers/pod_util.h"

namespace controllers {

std::unique_ptr<api::Controller> make_legacy_tokens(base::Loop& loop,
                                                    std::shared_ptr<api::Client> client,
                                                    api::Informers& informers,
                                                    std::function<WallTime()> clock);

}  // namespace controllers
