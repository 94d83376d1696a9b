#pragma once
// One blocking HTTP request, for command lines. Main thread.

#include <optional>
#include <string>

#include "net/client.h"

namespace tools {

// `url`: http://host:port/path or https://…; with a `body` it is a POST of JSON. Answers of any
// status are answers. `method` overrides GET or POST; a PATCH is a merge patch, and APPLY
// is the PATCH of a server-side apply.
base::Result<net::Response> http_call(const std::string& url, std::optional<net::ClientTls> tls,
                                      base::Millis timeout, std::string body = {}, const std::string& method = {},
                                      std::shared_ptr<const net::Proxy> proxy = {},
                                      std::string bearer_token = {});

}  // namespace tools
