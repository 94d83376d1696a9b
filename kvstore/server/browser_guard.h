#pragma once
// Keeps web pages away from a member's client port. A browser reaches loopback and private networks
// on behalf of any page, and may present its user's client certificate. Store loop only.

#include "net/server.h"

namespace kvstore {

// Returns handlers that respond with 403 to a web page's request, and pass all others to
// `handlers`, which must have both on_exchange and on_request.
//
// By the Fetch standard, a browser adds Origin to every request other than GET and HEAD, and to
// WebSocket handshakes, and no script can remove it. Its value is ignored: the datastore serves no
// pages, and after DNS rebinding a foreign page has the datastore's own origin. A page's GET may
// pass, so `handlers` must neither change nor return stored data for one.
net::ServerHandlers without_web_pages(net::ServerHandlers handlers);

}  // namespace kvstore
