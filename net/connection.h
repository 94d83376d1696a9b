#pragma once
// A server's connection as an overload policy sees it (ServerHandlers::on_connection). The server's
// loop only.

#include <cstddef>
#include <string>

#include "base/account.h"

namespace net {

class Exchange;

class Connection {
  public:
    virtual ~Connection() = default;

    // "10.0.0.1:34567"
    virtual const std::string& remote_address() const = 0;
    // Up to `most` bytes that have arrived and are unread, as they are on the wire.
    virtual std::string peek(std::size_t most) = 0;
    // Whether the client has hung up during the TLS handshake, and cannot expect a response.
    virtual bool is_abandoned() = 0;
    // Requests that are not complete.
    virtual std::size_t active() const = 0;
    // Request headers, unread request bodies and unsent output.
    virtual std::size_t buffered_bytes() const = 0;
    // Tells the client to send further requests over another connection.
    virtual void retire() = 0;
    // Immediately. Not from within a request handler.
    virtual void close() = 0;
};

// What on_connection returned for the exchange's connection. Null if that is gone.
base::AccountPtr account_of(Exchange& exchange);

}  // namespace net
