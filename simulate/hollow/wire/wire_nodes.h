#pragma once
// WireNodes: hollow nodes in wire mode. To the API server, each is a kubelet and a kube-proxy, with
// their identities, connections, watches and requests. They print what they measure to standard
// output, as lines of JSON, and list and watch again on SIGUSR1. Used on the given loop.

#include <memory>
#include <string>

#include "base/coro.h"
#include "net/client.h"

namespace tools {

struct WireNodesOptions {
    int count = 1;
    std::string prefix;
    base::Millis start_delay{0};  // of a pod's containers
    int concurrency = 1;          // of joins, of relists and of TLS handshakes
    base::Millis report_interval{1000};
};

class WireNodes {
  public:
    // The nodes wait for join(). Of `client`, the endpoint and the TLS settings are used, whose
    // certificate and key files must be a CA's. InvalidArgument for unusable TLS settings or too
    // low a limit on open files; Unavailable if the server's name does not resolve.
    static base::Result<std::unique_ptr<WireNodes>> create(base::Loop& loop,
                                                           const net::ClientOptions& client,
                                                           WireNodesOptions options);
    ~WireNodes();

    // A client's settings for a cluster administrator, with a certificate from the same CA.
    static base::Result<net::ClientOptions> administrator(net::ClientOptions client);

    // Call it once.
    void join();
    // The nodes stay registered. Await it before destruction.
    base::Awaitable<void> stop();

  private:
    struct Impl;
    explicit WireNodes(std::unique_ptr<Impl> impl);
    std::unique_ptr<Impl> impl_;
};

}  // namespace tools
