#pragma once
// StoreConnection: the connection of a command that keeps running, such as a watch or a lock. It
// moves on to another member when one fails, and logs in again when its token has expired. Used on
// one loop. It must outlive its tasks.

#include <memory>
#include <string>

#include "kvstore/admin/store_call.h"

namespace tools {

class StoreConnection {
  public:
    StoreConnection(base::Loop& loop, Target target);

    // One unary call. It is not repeated.
    template <class Request>
    base::Task<ResponseTo<Request>> call(Request request, base::Millis timeout) {
        const auto bytes = co_await channel_.call(Rpc<Request>::kPath, request.SerializeAsString(),
                                                  timeout, target_.metadata());
        co_return target_.decode<Request>(bytes);
    }

    // Opens a stream, and writes `request` to it. Fails if no member accepts a connection.
    base::Task<std::shared_ptr<net::GrpcClientStream>> open(const char* path, std::string request);

    // The next response of a watch. Its cancellation and the end of the stream are errors.
    base::Task<etcdserverpb::WatchResponse> read_watch(
        std::shared_ptr<net::GrpcClientStream> stream);

    // Renews a lease once. NotFound if it has expired or was revoked.
    base::Task<etcdserverpb::LeaseKeepAliveResponse> renew(std::int64_t lease,
                                                           base::Millis timeout);

    // Prepares another attempt after `error`, and pauses briefly. Returns `error` if no attempt can
    // succeed, as after a rejection or close().
    base::Task<void> recover(base::Error error);

    bool is_connected() const { return channel_.connected(); }
    // Fails all calls and streams, now and later.
    void close();

  private:
    Target target_;
    net::GrpcChannel channel_;
    bool is_closed_ = false;
};

}  // namespace tools
