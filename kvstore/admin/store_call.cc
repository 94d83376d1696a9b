// One blocking call of the store: for coxctl, and for a member that joins.

#include "kvstore/admin/store_call.h"

#include <thread>

#include "kvstore/admin/store_session.h"
#include "kvstore/errors.h"
#include "net/call_failure.h"

namespace tools {

base::Result<Target> target_at(const std::vector<std::string>& endpoints,
                               const net::TlsFiles& tls) {
    Target out;
    bool secure = false;
    for (const auto& text : endpoints) {
        TRY(net::Endpoint endpoint, net::Endpoint::parse(text, &secure));
        out.endpoints.push_back(std::move(endpoint));
    }
    if (!tls.ca.empty() || secure) out.tls = tls.client();
    return out;
}

bool is_learners(const base::Error& refusal) {
    return kvstore::errors::is(refusal, kvstore::errors::not_supported_for_learner());
}

// A watch has the error inside its cancel_reason.
bool is_stale_token(const base::Error& error) {
    return error.message.ends_with(kvstore::errors::invalid_auth_token().message) ||
           error.message.ends_with(kvstore::errors::auth_old_revision().message);
}

net::GrpcChannelOptions Target::channel() const {
    net::GrpcChannelOptions options;
    options.endpoints = endpoints;
    options.tls = tls;
    options.max_message = INT32_MAX;  // as in etcd's client: a range has no size limit
    return options;
}

net::Headers Target::metadata() const {
    net::Headers out;
    if (!token.empty()) out.add("token", token);
    return out;
}

etcdserverpb::AuthenticateRequest Target::credentials() const {
    etcdserverpb::AuthenticateRequest out;
    out.set_name(user);
    out.set_password(password);
    return out;
}

base::Error Target::undecodable(std::string_view rpc) const {
    std::string all;
    for (const auto& endpoint : endpoints)
        all += (all.empty() ? "" : " or ") + endpoint.to_string();
    return base::internal_error("cannot decode the response to " + std::string(rpc) + " from " +
                                all + "; check that the endpoint serves the etcd v3 API");
}

base::Status Target::sign_in() {
    const auto response = call(credentials());
    if (response) token = response->token();
    if (response || kvstore::errors::is(response.error(), kvstore::errors::auth_not_enabled()))
        return {};
    return response.error();
}

base::Result<std::string> Target::call_bytes(const char* path, const std::string& message) const {
    const auto attempt = [&] { return StoreSession(*this).begin(path, message).get(); };
    // A member refuses a call when it is shutting down, or when the client certificate has expired
    // since the handshake. A new connection reads the renewed certificate.
    constexpr base::Millis kPause{200};
    const auto deadline = std::chrono::steady_clock::now() + timeout - kPause;
    auto answer = attempt();
    while (!answer && answer.error().code == base::Code::kUnavailable &&
           net::call_failure(answer.error()).not_processed &&
           std::chrono::steady_clock::now() < deadline) {
        std::this_thread::sleep_for(kPause);
        answer = attempt();
    }
    // A TLS server closes the connection of a plain-text client without a response.
    if (!answer && !tls && net::call_failure(answer.error()).closed_by_server)
        return base::Error(answer.error().code,
                           answer.error().message +
                               "; if the server uses TLS, pass --cacert, and also --cert and "
                               "--key-file if it requires a client certificate");
    return answer;
}

}  // namespace tools
