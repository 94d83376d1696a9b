#include "tools/coxctl/bench/store_channels.h"

#include <algorithm>
#include <utility>

#include "hosts/coordination/requests.h"
#include "hosts/system/aliases.h"
#include "kvstore/errors.h"

namespace tools::bench {
namespace {

// Gives the errors that every further request would get a code that ends the load.
base::Error explained(base::Error error) {
    using kvstore::errors::is;
    if (is(error, kvstore::errors::no_space()))
        return base::invalid_argument(
            error.message +
            ". It now rejects all puts. To make room, run coxctl compact with the revision from "
            "coxctl status, which discards all history, then coxctl defrag, and coxctl alarm "
            "disarm");
    // gRPC has this code for a message that is too large.
    if (error.code == base::Code::kResourceExhausted && !error.message.starts_with("etcdserver"))
        error.code = base::Code::kInvalidArgument;
    if (is_stale_token(error)) error.code = base::Code::kUnavailable;
    return error;
}

}  // namespace

StoreChannels::StoreChannels(base::Loop& loop, Target target, int connections)
    : target_(std::move(target)) {
    net::GrpcChannelOptions options = target_.channel();
    while (std::ssize(channels_) < connections ||
           channels_.size() % options.endpoints.size() != 0) {
        channels_.emplace_back(loop, options);
        std::ranges::rotate(options.endpoints, options.endpoints.begin() + 1);
    }
}

base::Task<std::int64_t> StoreChannels::open(std::string key) {
    constexpr int kAttempts = 3;  // an election may be in progress
    const std::string request = hosts::range_of(key).SerializeAsString();
    std::int64_t revision = 0;
    for (net::GrpcChannel& channel : channels_) {
        base::Result<std::string> bytes = base::unavailable("not sent");
        for (int attempt = 0; attempt < kAttempts && !bytes; ++attempt)
            bytes = co_await send(&channel, Rpc<pb::RangeRequest>::kPath, request);
        CO_TRY(const auto response, target_.decode<pb::RangeRequest>(bytes));
        revision = response.header().revision();
    }
    co_return revision;
}

void StoreChannels::close() {
    for (net::GrpcChannel& channel : channels_)
        channel.close();
}

base::Task<std::string> StoreChannels::send(net::GrpcChannel* channel, const char* path,
                                            std::string request) {
    const net::Endpoint asked = channel->endpoint();
    auto response =
        co_await channel->call(path, std::move(request), target_.timeout, target_.metadata());
    if (response) co_return response;
    const bool hangs = response.error().code == base::Code::kDeadlineExceeded;
    if (hangs && target_.endpoints.size() > 1 && channel->endpoint() == asked) channel->rotate();
    if (is_stale_token(response.error())) co_await sign_in(channel);
    co_return explained(response.error()).with_context(asked.to_string());
}

// A token expires, and etcd forgets it when it restarts.
base::Awaitable<void> StoreChannels::sign_in(net::GrpcChannel* channel) {
    if (std::exchange(is_signing_in_, true)) co_return;
    const auto response = target_.decode<pb::AuthenticateRequest>(
        co_await channel->call(Rpc<pb::AuthenticateRequest>::kPath,
                               target_.credentials().SerializeAsString(), target_.timeout));
    if (response) target_.token = response->token();
    is_signing_in_ = false;
}

base::Task<std::shared_ptr<net::GrpcClientStream>> StoreChannels::open_watch_stream() {
    return next()->open(Rpc<pb::WatchRequest>::kPath, target_.timeout, target_.metadata());
}

}  // namespace tools::bench
