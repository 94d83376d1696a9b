#pragma once
// Builds the authorizer chain from --authorization-config or --authorization-mode. API loop.

#include "apiserver/auth/authorizer.h"
#include "apiserver/auth/options.h"
#include "apiserver/config/config_file.h"
#include "apiserver/external/egress.h"
#include "base/shared_cache.h"

namespace apiserver {

// Sets the chain of `authorizer`, now and whenever `file` changes. Errors name the flag and the
// field. `loop` and `authorizer` outlive `file`.
base::Status configure_authorizer(base::Loop& loop, const AuthorizationOptions& options,
                                  const EgressProxy& proxy, Authorizer& authorizer,
                                  ReloadedFile& file,
                                  const base::SharedCache<AccessDecision>& decisions);

}  // namespace apiserver
