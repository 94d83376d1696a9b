#pragma once
// Blocking calls to the etcd v3 API, for administrative tools and for a member that is joining.
// Each call runs its own event loop on the calling thread. Errors are the server's, or Unavailable.

#include <optional>
#include <string>
#include <vector>

#include "base/result.h"
#include "net/client.h"
#include "net/tls_files.h"

namespace etcdserverpb {
class AuthenticateRequest;
}

namespace tools {

inline constexpr const char* kSignIn = "/etcdserverpb.Auth/Authenticate";

struct Target {
    std::vector<net::Endpoint> endpoints;
    std::optional<net::ClientTls> tls;
    // The user who asks; "": none.
    std::string user;
    std::string password;
    std::string token;
    base::Millis timeout{5000};  // of each call_at()

    net::GrpcChannelOptions channel() const;
    // What every call carries.
    net::Headers metadata() const;
    // What kSignIn answers with a token.
    etcdserverpb::AuthenticateRequest credentials() const;
    Target only(net::Endpoint endpoint) const {
        Target one = *this;
        one.endpoints = {std::move(endpoint)};
        return one;
    }
};

// Uses TLS if `tls` has a CA or an endpoint is an https URL. InvalidArgument for a bad endpoint.
base::Result<Target> target_at(const std::vector<std::string>& endpoints, const net::TlsFiles& tls);

// One unary call: a serialized message for another. The next endpoint is tried when one fails, or
// is a learner's, which does not serve the call.
base::Result<std::string> call_bytes(const Target& target, const char* path, std::string message,
                                     base::Millis timeout);

// Whether the member is a learner and does not serve such a call.
bool is_learners(const base::Error& refusal);
// Gets the token of the target's user. A store that checks no users gives none and needs none.
base::Status sign_in(Target* target, base::Millis timeout);

// The error for a response to `rpc` that is not a valid protobuf message. Names the endpoints.
base::Error undecodable_response(const Target& target, std::string_view rpc);

template <class Response, class Request>
base::Result<Response> call_at(const Target& target, const char* path, const Request& request) {
    TRY(const std::string bytes,
        call_bytes(target, path, request.SerializeAsString(), target.timeout));
    Response response;
    if (!response.ParseFromString(bytes)) return undecodable_response(target, path);
    return response;
}

}  // namespace tools
