#include "kvstore/admin/store_session.h"

namespace tools {

struct StoreSession::Call {
    const char* path;
    std::string message;
    std::promise<base::Result<std::string>> answer;
    bool signed_in_again = false;
    std::size_t learners = 0;  // that have rejected it
};

StoreSession::StoreSession(Target target) : target_(std::move(target)), loop_("session") {
    loop_.start();
    loop_.run_and_wait(
        [&] { channel_ = std::make_unique<net::GrpcChannel>(loop_, target_.channel()); });
}

StoreSession::~StoreSession() {
    loop_.run_and_wait([&] { channel_.reset(); });
}

StoreSession::Answer StoreSession::begin(const char* path, std::string message) {
    auto call = std::make_shared<Call>(path, std::move(message));
    Answer answer = call->answer.get_future();
    loop_.post([this, c = std::move(call)]() mutable { send(std::move(c)); });
    return answer;
}

void StoreSession::send(std::shared_ptr<Call> call) {
    auto done = [this, call](base::Result<std::string> r) {
        // What is refused for its token was not done.
        if (!r && is_stale_token(r.error()) && !target_.user.empty() &&
            !std::exchange(call->signed_in_again, true))
            return sign_in_and_send(call);
        if (!r && is_learners(r.error()) && ++call->learners < target_.endpoints.size())
            return loop_.post([this, call] {
                if (!channel_) return;  // the session has ended
                channel_->rotate();
                send(call);
            });
        call->answer.set_value(std::move(r));
    };
    channel_->call_async(call->path, call->message, target_.timeout, target_.metadata(),
                         std::move(done));
}

void StoreSession::sign_in_and_send(std::shared_ptr<Call> call) {
    using Request = etcdserverpb::AuthenticateRequest;
    auto done = [this, call](base::Result<std::string> r) {
        const auto response = target_.decode<Request>(r);
        if (!response) return call->answer.set_value(response.error());
        target_.token = response->token();
        send(call);
    };
    channel_->call_async(Rpc<Request>::kPath, target_.credentials().SerializeAsString(),
                         target_.timeout, {}, std::move(done));
}

}  // namespace tools
