#pragma once
// Whose share of the server a user draws on. Pure.

#include <string_view>

namespace apiserver::flow {

// A namespace's admin can create or impersonate any number of its service accounts, so they are one
// tenant, "system:serviceaccount:NAMESPACE". Every other user is a tenant of its own, and so is
// each account in kube-system, where the controllers' are. The result points into `user`.
inline std::string_view tenant_of(std::string_view user) {
    constexpr std::string_view kAccounts = "system:serviceaccount:";
    if (!user.starts_with(kAccounts) || user.substr(kAccounts.size()).starts_with("kube-system:"))
        return user;
    return user.substr(0, user.find(':', kAccounts.size()));
}

}  // namespace apiserver::flow
