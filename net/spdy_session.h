#pragma once
// SpdySession: a connection that a client has upgraded to SPDY/3.1, with the streams that it opens.
// Loop's thread only.

#include <memory>
#include <optional>
#include <string>

#include "net/server.h"
#include "net/spdy.h"

namespace net {

class SpdySession {
  public:
    // Answers the request. `protocol`: what the streams mean, of those that the client offers.
    static base::Task<std::shared_ptr<SpdySession>> accept(std::shared_ptr<net::Exchange> exchange,
                                                           std::string protocol);

    // The next stream or its bytes; streams are taken, pings answered. Nullopt when the client has
    // gone.
    base::Task<std::optional<SpdyFrame>> next();
    // Returns once the client has taken most of it.
    base::Task<void> write(std::uint32_t stream, std::string bytes, bool is_last);
    void close() { exchange_->finish(); }

  private:
    explicit SpdySession(std::shared_ptr<net::Exchange> exchange)
        : exchange_(std::move(exchange)) {}

    std::shared_ptr<net::Exchange> exchange_;
    SpdyCodec codec_;
};

}  // namespace net
