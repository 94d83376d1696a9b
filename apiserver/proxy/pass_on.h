#pragma once
// Passing a request on to another server, and its answer back, as both come: bodies of any length,
// streams without an end, and connections that change their protocol (WebSocket, SPDY), whose bytes
// nobody reads here. Who reads slowly slows the other side down; little is kept of it. API loop.

#include <memory>
#include <string>

#include "net/client.h"
#include "net/server.h"

namespace apiserver {

struct FrontProxyOptions;

struct Passage {
    std::shared_ptr<net::HttpClient> client;
    std::string target;    // path and query, as the other server knows them
    net::Headers headers;  // in place of what the client says by these names, or beside it
    // By which path the other server is reached here: its redirects get it in front. "": they stay.
    std::string prefix;
    std::string host;  // the other server's, as its redirects may say it
    // Respond with 502 instead of a redirect, which clients would follow with their credentials.
    bool rejects_redirects = false;
    // If set, the identity headers that it names are removed from the client's request.
    const FrontProxyOptions* front_proxy = nullptr;
    // Until the answer begins. It may take as long as it likes then.
    base::Millis patience = std::chrono::hours(24);
};

// An error when nothing was answered: the other server was not reached, or broke off before its
// answer began (ResourceExhausted: the client sends a body with an upgrade).
base::Task<void> pass_on(std::shared_ptr<net::Exchange> exchange, Passage passage);

// Sends a request for the client of `exchange`: it ends when that one goes.
base::Task<std::shared_ptr<net::ResponseStream>> open_for(std::shared_ptr<net::Exchange> exchange,
                                                          std::shared_ptr<net::HttpClient> client,
                                                          net::Request request,
                                                          base::Millis patience);
// Answers with what open_for() gave, under these headers.
base::Task<void> pass_back(std::shared_ptr<net::Exchange> exchange,
                           std::shared_ptr<net::ResponseStream> answer, net::Headers headers);

}  // namespace apiserver
