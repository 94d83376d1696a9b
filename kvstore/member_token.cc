#include "kvstore/member_token.h"

#include <vector>

#include "kvstore/errors.h"

namespace kvstore {

namespace {

constexpr std::size_t kMostWaiting = 1000;

class MemberCalls : public std::enable_shared_from_this<MemberCalls> {
  public:
    struct Call {
        Member leader;
        std::string path;
        std::string message;
        Done<std::string> done;
        bool again = false;
    };

    MemberCalls(Node& node, Node::AskLeader ask) : node_(node), ask_(std::move(ask)) {}

    void begin(Call call) {
        if (!node_.machine().auth().enabled() || !token_.empty()) return send(std::move(call));
        if (waiting_.size() == kMostWaiting) return call.done(errors::too_many_requests());
        waiting_.push_back(std::move(call));
        if (waiting_.size() == 1) make_token();
    }

  private:
    void send(Call call) {
        const Member leader = call.leader;
        std::string path = call.path;
        std::string message = call.message;
        auto answered = [self = shared_from_this(), used = token_,
                         c = std::move(call)](base::Result<std::string> answer) mutable {
            const bool unknown =
                !answer && errors::is(answer.error(), errors::invalid_auth_token());
            if (!unknown || std::exchange(c.again, true)) return c.done(std::move(answer));
            if (self->token_ == used) self->token_.clear();
            self->begin(std::move(c));
        };
        ask_(leader, std::move(path), std::move(message), token_, std::move(answered));
    }

    void make_token() {
        auto made = [self = shared_from_this()](base::Result<std::string> token) {
            if (token) self->token_ = std::move(*token);
            for (Call& call : std::exchange(self->waiting_, {}))
                if (token)
                    self->send(std::move(call));
                else
                    call.done(token.error());
        };
        node_.grant_token({}, node_.machine().auth().revision(), std::move(made));
    }

    Node& node_;
    Node::AskLeader ask_;
    std::string token_;
    std::vector<Call> waiting_;  // for the token
};

}  // namespace

Node::AskLeader as_member(Node& node, Node::AskLeader ask) {
    auto calls = std::make_shared<MemberCalls>(node, std::move(ask));
    return [calls](const Member& leader, std::string path, std::string message, std::string,
                   Done<std::string> done) {
        calls->begin({leader, std::move(path), std::move(message), std::move(done)});
    };
}

}  // namespace kvstore
