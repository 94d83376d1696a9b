#pragma once
// Sends the items of a watch to an HTTP client, in the format that it asked for. API loop.

#include <memory>

#include "apiserver/http/context.h"
#include "apiserver/operations/watch.h"
#include "net/websocket.h"

namespace apiserver {

class Worker;

// Where the events go: into the response body one after the other, or each into a message of a
// WebSocket, as browsers ask for them.
struct WatchSink {
    std::shared_ptr<net::Exchange> exchange;  // its response has started
    std::shared_ptr<net::WebSocket> socket;   // null: the body
};

// Sends `watch`, or its error, and ends the response when the watch is over. Returns when the
// initial items have been sent, so that the request's seats, coroutines and context are freed;
// later items are sent by callbacks and by tasks of the server's WatchSet. Takes over the context's
// audit trail.
base::Awaitable<void> stream_watch(Worker& server, std::shared_ptr<RequestContext> context,
                                   WatchSink sink, base::Result<std::shared_ptr<CacheWatch>> watch);

}  // namespace apiserver
