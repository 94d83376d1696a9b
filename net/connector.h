#pragma once
// Making a client's connection: resolve, connect, TLS handshake, under one timeout. Loop's thread
// only. Private to net/.

#include <memory>

#include "base/function.h"
#include "net/transport.h"

namespace net {

// Marks `error` as that of a request which the server cannot have seen (maybe_processed()).
base::Error not_processed(base::Error error);
// The error for a connection that the server closed.
base::Error closed_by_server();

struct Proxy;
using Connected = base::UniqueFunction<void(base::Result<std::shared_ptr<Transport>>)>;

class ConnectAttempt {
  public:
    virtual ~ConnectAttempt() = default;
    // Drops `done` uncalled.
    virtual void cancel() = 0;
};

// `done` gets an open transport whose owner the caller must set in the call, or an error; not
// called inside connect(). `tls` may be null.
std::shared_ptr<ConnectAttempt> connect(
    base::Loop& loop, const Endpoint& endpoint, std::shared_ptr<TlsContext> tls,
    base::Millis timeout,
    base::UniqueFunction<void(base::Result<std::shared_ptr<Transport>>)> done);
// The same in plaintext, to the Unix socket at `path`, or to an abstract one if it starts with '@'.
// Separate from connect(), whose hosts may come from API objects.
std::shared_ptr<ConnectAttempt> connect_unix(
    base::Loop& loop, const std::string& path, base::Millis timeout,
    base::UniqueFunction<void(base::Result<std::shared_ptr<Transport>>)> done);
// As connect(), through a tunnel of `proxy`, which also resolves the host. `proxy_tls` may be null.
std::shared_ptr<ConnectAttempt> connect_through(base::Loop& loop, const Proxy& proxy,
                                                std::shared_ptr<TlsContext> proxy_tls,
                                                const Endpoint& endpoint,
                                                std::shared_ptr<TlsContext> tls,
                                                base::Millis timeout, Connected done);

}  // namespace net
