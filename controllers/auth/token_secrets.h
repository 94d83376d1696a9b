#pragma once
// Fills secrets of type kubernetes.io/service-account-token: a token that does not end, for the
// account that an annotation names, its namespace and the cluster's authority. Secrets of accounts
// that are gone are deleted.

#include <memory>
#include <string>

#include "base/jws.h"
#include "api/client/controller.h"
#include "controllers/auth/authority.h"

namespace controllers {

// `key` signs the tokens. `authority`: PEM; may be empty.
std::unique_ptr<api::Controller> make_token_secrets(base::Loop& loop,
                                                    std::shared_ptr<api::Client> client,
                                                    api::Informers& informers, base::JwsKey key,
                                                    Authority& authority);

}  // namespace controllers
