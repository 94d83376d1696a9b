// One blocking call of the store: for coxctl, and for a member that joins.

#include "kvstore/admin/store_call.h"

#include <thread>

#include "base/blocking.h"
#include "kvstore/errors.h"
#include "kvstore/proto/rpc.pb.h"
#include "net/call_failure.h"

namespace tools {

namespace {

base::Task<std::string> call_task(base::Loop* loop, Target target, std::string path,
                                  std::string message, base::Millis timeout) {
    net::GrpcChannel channel(*loop, target.channel());
    for (std::size_t left = target.endpoints.size();; --left) {
        auto answer = co_await channel.call(path, message, timeout, target.metadata());
        if (answer || left <= 1 || !is_learners(answer.error())) co_return answer;
        channel.rotate();
    }
}

}  // namespace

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

base::Error undecodable_response(const Target& target, std::string_view rpc) {
    std::string endpoints;
    for (const auto& endpoint : target.endpoints)
        endpoints += (endpoints.empty() ? "" : " or ") + endpoint.to_string();
    return base::internal_error("cannot decode the response to " + std::string(rpc) + " from " +
                                endpoints + "; check that the endpoint serves the etcd v3 API");
}

base::Status sign_in(Target* target, base::Millis timeout) {
    auto bytes = call_bytes(*target, kSignIn, target->credentials().SerializeAsString(), timeout);
    if (!bytes && kvstore::errors::is(bytes.error(), kvstore::errors::auth_not_enabled()))
        return {};
    if (!bytes) return bytes.error();
    etcdserverpb::AuthenticateResponse response;
    if (!response.ParseFromString(*bytes)) return undecodable_response(*target, kSignIn);
    target->token = response.token();
    return {};
}

base::Result<std::string> call_bytes(const Target& target, const char* path, std::string message,
                                     base::Millis timeout) {
    const auto call = [&](base::Loop& loop) {
        return call_task(&loop, target, path, message, timeout);
    };
    // A member refuses a call when it is shutting down, or when the client certificate has expired
    // since the handshake. A new connection reads the renewed certificate.
    constexpr base::Millis kPause{200};
    const auto deadline = std::chrono::steady_clock::now() + timeout - kPause;
    auto answer = base::run_blocking<std::string>(call);
    while (!answer && answer.error().code == base::Code::kUnavailable &&
           net::call_failure(answer.error()).not_processed &&
           std::chrono::steady_clock::now() < deadline) {
        std::this_thread::sleep_for(kPause);
        answer = base::run_blocking<std::string>(call);
    }
    // A TLS server closes the connection of a plain-text client without a response.
    if (!answer && !target.tls && net::call_failure(answer.error()).closed_by_server)
        return base::Error(answer.error().code,
                           answer.error().message +
                               "; if the server uses TLS, pass --cacert, and also --cert and "
                               "--key-file if it requires a client certificate");
    return answer;
}

}  // namespace tools
