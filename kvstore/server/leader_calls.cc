#include "kvstore/server/leader_calls.h"

#include <algorithm>

namespace kvstore {
namespace {

// A new leader's address follows its election by an entry or two of the log.
constexpr base::Millis kAddressRetry{20};
constexpr int kAddressRetries = 100;
constexpr std::size_t kMostWaitingForAddress = 1000;

}  // namespace

void LeaderCalls::ask(const Member& leader, Call call) {
    if (!leader.client_urls.empty()) return send(leader, std::move(call));
    if (stops_ || waiting_.size() == kMostWaitingForAddress)
        return call.done(base::unavailable("the leader has not published its client URL yet"));
    if (waiting_.empty()) retry_.every(kAddressRetry, [this] { ask_again(); });
    waiting_.push_back(std::move(call));
}

void LeaderCalls::ask_again() {
    const auto leader = replica_.leader();
    const auto members = replica_.members();
    const auto m = std::ranges::find(members, leader, &Member::id);
    const bool known = m != members.end() && !m->client_urls.empty();
    for (Call& call : std::exchange(waiting_, {})) {
        if (known)
            send(*m, std::move(call));
        else if (++call.retries < kAddressRetries)
            waiting_.push_back(std::move(call));
        else
            call.done(base::unavailable("the leader has not published its client URL yet"));
    }
    if (waiting_.empty()) retry_.cancel();
}

void LeaderCalls::send(const Member& leader, Call call) {
    auto& channel = channels_[leader.client_urls.front()];
    if (!channel) {
        auto endpoint = net::Endpoint::parse(leader.client_urls.front());
        if (!endpoint) return call.done(endpoint.error());
        net::GrpcChannelOptions options;
        options.endpoints = {*endpoint};
        options.tls = tls_;
        channel = std::make_unique<net::GrpcChannel>(loop_, std::move(options));
    }
    net::Headers metadata;
    if (!call.token.empty()) metadata.add("token", call.token);
    const bool is_repeated = call.path.starts_with("/etcdserverpb.Lease/");  // by the node
    const auto timeout = is_repeated ? 2 * replica_.handover_timeout() : replica_.request_timeout();
    channel->call_async(std::move(call.path), call.message, timeout, metadata,
                        std::move(call.done));
}

void LeaderCalls::stop_waiting() {
    stops_ = true;
    retry_.cancel();
    for (Call& call : std::exchange(waiting_, {}))
        call.done(base::unavailable("this member is shutting down"));
}

}  // namespace kvstore
