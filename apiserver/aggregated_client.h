#pragma once
// The part of the in-process client that reaches aggregated API servers. Requests are authorized
// and proxied as if they had arrived over HTTP. Used on the caller's loop.

#include <memory>

#include "api/client/client.h"
#include "apiserver/request/user.h"
#include "base/calls.h"

namespace apiserver {

class Worker;

// Whether the caller learned of the resource from discovery: it is neither built in nor a CRD's.
inline bool is_aggregated(const api::ResourceInfo& resource) {
    return !resource.has_own_message() && resource.custom == nullptr;
}

// Acts as `user`. `server` and `calls` outlive it; `calls->give_up()` ends its pending requests.
// Paths that no aggregated API server serves return NotFound.
std::shared_ptr<api::Client> make_aggregated_client(Worker& server, User user, base::Calls* calls);

}  // namespace apiserver
