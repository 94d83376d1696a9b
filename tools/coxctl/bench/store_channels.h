#pragma once
// StoreChannels: one thread's connections to an etcd v3 datastore. Like etcd's client, it sends
// each request on the next one. A connection whose member fails or hangs moves on to the next
// endpoint. Errors name the endpoint. Used on its loop.

#include <deque>

#include "kvstore/admin/store_call.h"

namespace tools::bench {

class StoreChannels {
  public:
    // `connections` is rounded up to a multiple of the endpoints.
    StoreChannels(base::Loop& loop, Target target, int connections);

    // Makes each connection with a linearizable read of `key`, so that its member has all earlier
    // writes. Returns the revision.
    base::Task<std::int64_t> open(std::string key);
    // Fails what is in progress.
    void close();

    template <class Request>
    base::Task<std::string> send(const Request& request) {
        return send(next(), Rpc<Request>::kPath, request.SerializeAsString());
    }
    template <class Request>
    base::Task<ResponseTo<Request>> call(Request request) {
        co_return target_.decode<Request>(co_await send(request));
    }
    base::Task<std::shared_ptr<net::GrpcClientStream>> open_watch_stream();

    std::size_t size() const { return channels_.size(); }
    base::Millis timeout() const { return target_.timeout; }

  private:
    net::GrpcChannel* next() { return &channels_[requests_++ % channels_.size()]; }
    base::Task<std::string> send(net::GrpcChannel* channel, const char* path, std::string request);
    base::Awaitable<void> sign_in(net::GrpcChannel* channel);

    Target target_;
    std::deque<net::GrpcChannel> channels_;
    std::size_t requests_ = 0;
    bool is_signing_in_ = false;
};

}  // namespace tools::bench
