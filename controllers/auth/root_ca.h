#pragma once
// Publishes the authority that signed the API server's certificates as the ConfigMap
// kube-root-ca.crt of every namespace, from where pods get it.

#include <memory>
#include <string>

#include "api/client/controller.h"
#include "controllers/auth/authority.h"

namespace controllers {

// `authority`: PEM; may be empty where there is no TLS.
std::unique_ptr<api::Controller> make_root_ca_publisher(base::Loop& loop,
                                                        std::shared_ptr<api::Client> client,
                                                        api::Informers& informers,
                                                        Authority& authority);

}  // namespace controllers
