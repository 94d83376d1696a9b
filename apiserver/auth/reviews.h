#pragma once
// Reviews: questions about access and identity, which are answered and not stored. API loop.

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "api/object.h"
#include "api/scheme.h"
#include "apiserver/auth/authorizer.h"
#include "apiserver/request/user.h"
#include "base/coro.h"

namespace apiserver {

bool is_review(const api::ResourceInfo& resource);

// Who a bearer token belongs to, and for which of the audiences it is.
using Authenticate =
    std::function<base::Task<Authenticated>(std::string token, std::vector<std::string> audiences)>;

// The review with its answer. `user` asks. `authorizer` outlives the task.
base::Task<api::ObjectPtr> answer_review(const Authorizer& authorizer, Authenticate authenticate,
                                         const api::ResourceInfo* resource, User user,
                                         std::shared_ptr<api::Message> review);

}  // namespace apiserver
