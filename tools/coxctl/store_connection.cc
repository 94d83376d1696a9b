#include "tools/coxctl/store_connection.h"

#include <fmt/format.h>

#include "kvstore/errors.h"
#include "tools/coxctl/store_client.h"

namespace tools {

namespace {

net::GrpcChannelOptions channel_options(const Target& target) {
    net::GrpcChannelOptions out = target.channel();
    const EtcdctlFlags& flags = etcdctl_flags();
    if (flags.keepalive_time.count() > 0) out.ping_interval = flags.keepalive_time;
    if (flags.keepalive_timeout.count() > 0) out.ping_timeout = flags.keepalive_timeout;
    return out;
}

bool is_transient(const base::Error& error) {
    using enum base::Code;
    return is_learners(error) || error.code == kUnavailable || error.code == kDeadlineExceeded ||
           error.code == kCancelled || error.code == kResourceExhausted;
}

}  // namespace

StoreConnection::StoreConnection(base::Loop& loop, Target target)
    : target_(std::move(target)), channel_(loop, channel_options(target_)) {}

base::Task<std::shared_ptr<net::GrpcClientStream>> StoreConnection::open(const char* path,
                                                                         std::string request) {
    CO_TRY(auto stream, co_await channel_.open(path, target_.timeout, target_.metadata()));
    // The next read reports why a write has failed.
    (void)stream->write(request);
    co_return stream;
}

base::Task<pb::WatchResponse> StoreConnection::read_watch(
    std::shared_ptr<net::GrpcClientStream> stream) {
    CO_TRY(const auto message, co_await stream->read());
    if (!message) co_return base::unavailable("the member has ended the watch");
    CO_TRY(auto response, target_.decode<pb::WatchRequest>(*message));
    if (response.compact_revision() > 0)
        co_return base::Error(base::Code::kOutOfRange,
                              fmt::format("has been compacted; the oldest available revision is {}",
                                          response.compact_revision()));
    if (response.canceled())
        co_return base::Error(base::Code::kAborted,
                              "the watch was cancelled: " + response.cancel_reason());
    co_return response;
}

base::Task<pb::LeaseKeepAliveResponse> StoreConnection::renew(std::int64_t lease,
                                                              base::Millis timeout) {
    pb::LeaseKeepAliveRequest request;
    request.set_id(lease);
    // A stream of one request and one response, which gives it a deadline.
    CO_TRY(auto response, co_await call(request, timeout));
    if (response.ttl() <= 0) co_return base::not_found(fmt::format("no such lease: {:x}", lease));
    co_return response;
}

base::Task<void> StoreConnection::recover(base::Error error) {
    if (!is_closed_ && is_stale_token(error) && !target_.user.empty()) {
        const std::string stale = std::exchange(target_.token, "");
        const auto login = co_await call(target_.credentials(), target_.timeout);
        if (login) target_.token = login->token();
        if (login || kvstore::errors::is(login.error(), kvstore::errors::auth_not_enabled()))
            co_return base::Status();
        error = login.error();
        // The next attempt fails in the same way, and logs in again.
        target_.token = stale;
    }
    if (is_closed_ || !is_transient(error)) co_return error;
    // The member responds, but cannot serve.
    if (channel_.connected()) channel_.rotate();
    co_return co_await base::sleep_for(base::Millis(200));
}

void StoreConnection::close() {
    is_closed_ = true;
    channel_.close();
}

}  // namespace tools
