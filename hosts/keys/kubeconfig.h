#pragma once
// The file by which kubectl finds a cluster, and says who asks.

#include <string>
#include <string_view>

#include "net/pki.h"

namespace hosts {

// `authority`, `user`: PEM; without them the API is spoken to in clear text.
std::string kubeconfig(std::string_view server, std::string_view authority,
                       const net::KeyPair& user);

}  // namespace hosts
