#pragma once
// For a streamed response that must keep up with its source while the loop is busy.

#include "net/server.h"

namespace net {

// Hands queued output to the socket now, as far as the peer takes it, instead of in the loop's next
// turn. It may end the connection.
void flush(Exchange& exchange);

}  // namespace net
