#pragma once
// Admission fails closed while objects that it reads cannot be decrypted. The caches lack those, so
// a webhook, a quota or a limit would otherwise seem not to exist. Each function returns Forbidden
// then, as kube-apiserver does before its informers have synced. Call it right before the caches
// are read, without suspending in between. API loop.

#include "apiserver/admission/write.h"
#include "base/result.h"

namespace apiserver {

// For what the built-in plugins read to admit `write`.
base::Status check_plugin_inputs(CacheSet& caches, const AdmittedWrite& write);
// For the policies and bindings, or the webhook configurations, unless `write` is exempt from them.
base::Status check_policies_known(CacheSet& caches, const AdmittedWrite& write);
base::Status check_webhooks_known(CacheSet& caches, const AdmittedWrite& write);

}  // namespace apiserver
