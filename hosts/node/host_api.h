#pragma once
// Requests to this node's Kubernetes API, with the node's own credentials. Blocking; main thread.

#include <boost/json/value.hpp>
#include <string>

#include "api/codec/json.h"
#include "hosts/node/master_host.h"

namespace tools {

struct ApiEndpoint {
    std::string url;
    net::ClientTls tls;
    base::Millis timeout{15'000};
    std::string token{};  // a bearer token, if `tls` has no certificate

    // `method` is as for http_call(). A rejection has the code and the Status that api::Client
    // would return: PermissionDenied for 403, AlreadyExists or Aborted for 409, and so on.
    // Unavailable if the server does not respond. Any thread.
    base::Result<boost::json::value> call(const std::string& method, const std::string& path,
                                          const boost::json::value& body = nullptr) const;
};

// The error of such a rejection.
base::Error rejection_in(const net::Response& response);

// ApiEndpoint::call() on this node.
base::Result<boost::json::value> call_api(const MasterHost& host, const std::string& method,
                                          const std::string& path,
                                          const boost::json::value& body = nullptr);

using api::string_at;
using api::value_at;
// The number at a JSON pointer, or 0.
double number_at(const boost::json::value& root, std::string_view pointer);
// The object at a JSON pointer, or an empty one.
boost::json::object object_at(const boost::json::value& root, std::string_view pointer);
// The array at a JSON pointer, or an empty one.
boost::json::array array_at(const boost::json::value& root, std::string_view pointer);

// Binds hosts::kAdminGroup to cluster-admin, unless that binding exists. Only prints a failure,
// because the admission policies of an adopted cluster may forbid it.
void bind_administrators(const MasterHost& host);

}  // namespace tools
