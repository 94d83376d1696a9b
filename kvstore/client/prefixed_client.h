#pragma once
// kube-apiserver's --etcd-prefix, with which several clusters share one datastore. The API server
// names its keys /registry/..., and this client stores them under another prefix.

#include <memory>
#include <string>
#include <string_view>

#include "kvstore/client.h"

namespace kvstore {

inline constexpr std::string_view kRegistryPrefix = "/registry";

// The key in the datastore. `prefix` has no trailing slash. Unless it is kRegistryPrefix, keys
// outside /registry move under it too, because a tenant may have no permission elsewhere.
inline std::string prefixed_key(std::string_view prefix, std::string_view key) {
    if (prefix == kRegistryPrefix) return std::string(key);
    if (key.starts_with(kRegistryPrefix)) key.remove_prefix(kRegistryPrefix.size());
    return std::string(prefix).append(key);
}

// Keys and range ends must begin with a slash. Transactions must not be nested, and no call may
// request previous values except a watch.
std::shared_ptr<Client> make_prefixed_client(std::shared_ptr<Client> inner, std::string prefix);

}  // namespace kvstore
