#pragma once
// The identities of the control plane's own clients, for ApiServer::make_client(). Pure.

#include <string_view>

#include "apiserver/request/user.h"

namespace apiserver {

// The user system:COMPONENT or, if `account` is not empty, that service account in kube-system.
User component_user(std::string_view component, std::string_view account);

}  // namespace apiserver
