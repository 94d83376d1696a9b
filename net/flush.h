#pragma once
// Control over the buffers and copies of an exchange.

#include "net/server.h"

namespace net {

// Hands queued output to the socket now, as far as the peer takes it, instead of in the loop's next
// turn. It may end the connection.
void flush(Exchange& exchange);

// Whether the name of any request header begins with `prefix`, in lower case. Unlike request(), it
// copies nothing.
bool has_header_with_prefix(Exchange& exchange, std::string_view prefix);

// Frees the copy of the headers that request() has made, and invalidates references to it.
void release_request(Exchange& exchange);

}  // namespace net
