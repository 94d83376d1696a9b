#pragma once
// The checks of a URL in ReplicatedOptions. Pure.

#include <string>

#include "base/result.h"
#include "kvstore/replicated.h"
#include "net/http.h"

namespace kvstore {

struct UrlOption {
    std::string name;    // for errors
    std::string url;     // at which others reach the port
    std::string listen;  // HOST:PORT; empty: those of the URL
};

// Returns the address to listen on. InvalidArgument unless the URL is https and `options` has TLS
// files, or it is http, there are none, and plaintext is allowed at both addresses.
base::Result<net::Endpoint> check_member_url(const UrlOption& option,
                                             const ReplicatedOptions& options);

}  // namespace kvstore
