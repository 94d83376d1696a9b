// One blocking call of the store: for coxctl, and for a member that joins.

#include "kvstore/admin/store_call.h"
#include "base/blocking.h"
#include "kvstore/errors.h"
#include "kvstore/proto/rpc.pb.h"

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
    return refusal.message == kvstore::errors::not_supported_for_learner().message;
}

net::GrpcChannelOptions Target::channel() const {
    net::GrpcChannelOptions options;
    options.endpoints = endpoints;
    options.tls = tls;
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

base::Status sign_in(Target* target, base::Millis timeout) {
    auto bytes = call_bytes(*target, kSignIn, target->credentials().SerializeAsString(), timeout);
    if (!bytes && bytes.error().message == kvstore::errors::auth_not_enabled().message) return {};
    if (!bytes) return bytes.error();
    etcdserverpb::AuthenticateResponse response;
    if (!response.ParseFromString(*bytes)) return base::internal_error("the answer cannot be read");
    target->token = response.token();
    return {};
}

base::Result<std::string> call_bytes(const Target& target, const char* path, std::string message,
                                     base::Millis timeout) {
    auto answer = base::run_blocking<std::string>([&](base::Loop& loop) {
        return call_task(&loop, target, path, std::move(message), timeout);
    });
    // So a server of TLS says that it was not spoken to in TLS.
    if (!answer && !target.tls &&
        answer.error().message.find("closed the connection") != std::string::npos)
        return base::Error(answer.error().code,
                           answer.error().message +
                               ": if it speaks TLS, it has to be asked with --cacert, and with "
                               "--cert and --key-file where it wants a certificate");
    return answer;
}

}  // namespace tools
