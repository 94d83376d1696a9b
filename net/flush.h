#pragma once
// For streamed responses.

#include "net/server.h"

namespace net {

// Hands queued output to the socket now, as far as the peer takes it, instead of in the loop's next
// turn. It may end the connection.
void flush(Exchange& exchange);

// Frees the copy of the headers that request() has made, and invalidates references to it.
void release_request(Exchange& exchange);

}  // namespace net
