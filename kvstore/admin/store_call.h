#pragma once
// Target: where a datastore is and who calls it, for administrative tools and for a member that is
// joining. Its calls block. Errors are the server's, or Unavailable.

#include <optional>
#include <string>
#include <vector>

#include "base/result.h"
#include "kvstore/admin/rpc_table.h"
#include "net/client.h"
#include "net/tls_files.h"

namespace tools {

struct Target {
    std::vector<net::Endpoint> endpoints;
    std::optional<net::ClientTls> tls;
    // The user who asks; "": none.
    std::string user;
    std::string password;
    std::string token;
    base::Millis timeout{5000};  // of each call

    // One unary call, on a StoreSession of its own. Any thread.
    template <class Request>
    base::Result<ResponseTo<Request>> call(const Request& request) const {
        return decode<Request>(call_bytes(Rpc<Request>::kPath, request.SerializeAsString()));
    }
    base::Result<std::string> call_bytes(const char* path, const std::string& message) const;
    // Gets the user's token. A datastore without authentication returns none and needs none.
    base::Status sign_in();

    net::GrpcChannelOptions channel() const;
    // What every call carries.
    net::Headers metadata() const;
    etcdserverpb::AuthenticateRequest credentials() const;
    Target only(net::Endpoint endpoint) const {
        Target one = *this;
        one.endpoints = {std::move(endpoint)};
        return one;
    }
    Target within(base::Millis time) const {
        Target out = *this;
        out.timeout = time;
        return out;
    }

    // The response to a `Request`, or the error of its call.
    template <class Request>
    base::Result<ResponseTo<Request>> decode(const base::Result<std::string>& bytes) const {
        if (!bytes) return bytes.error();
        ResponseTo<Request> response;
        if (!response.ParseFromString(*bytes)) return undecodable(Rpc<Request>::kPath);
        return response;
    }
    // The error for a response to `rpc` that is not a valid protobuf message. Names the endpoints.
    base::Error undecodable(std::string_view rpc) const;
};

// Uses TLS if `tls` has a CA or an endpoint is an https URL. InvalidArgument for a bad endpoint.
base::Result<Target> target_at(const std::vector<std::string>& endpoints, const net::TlsFiles& tls);

// Whether the member is a learner and does not serve such a call.
bool is_learners(const base::Error& refusal);
// Whether the user's token has expired, or predates a change of the users. Signing in cures both.
bool is_stale_token(const base::Error& error);

}  // namespace tools
