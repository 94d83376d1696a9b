#pragma once
// Authentication by a proxy in front of the API server, which presents its own certificate and
// names the user in request headers.

#include <chrono>
#include <optional>

#include "apiserver/auth/options.h"
#include "apiserver/request/user.h"
#include "net/tls.h"

namespace apiserver {

// Reads the files. Errors name the flag. `client_cas` verify the certificates of users.
base::Status validate_front_proxy(const FrontProxyOptions& options,
                                  const std::vector<net::PemSource>& client_cas);

// nullopt unless `peer` is a trusted proxy and the headers name a user.
std::optional<User> proxied_user(const FrontProxyOptions& options, const net::PeerIdentity& peer,
                                 const net::Headers& headers);

// Whether aggregated API servers take this header for a part of the user's identity.
bool is_identity_header(const FrontProxyOptions& options, std::string_view name);

// Adds each header that starts with `prefix` to the user's extra fields.
void add_extra_headers(const net::Headers& headers, std::string_view prefix, User* user);

// The certificates of a PEM bundle that have not expired, each once.
std::string unexpired_certificates(std::string_view all, std::chrono::system_clock::time_point now);

}  // namespace apiserver
