#pragma once
// ProxyClients: connections to the servers that requests are passed on to: kubelets, pods, and API
// servers behind this one. They are kept for the next request. API loop.

#include <map>
#include <memory>
#include <optional>
#include <string>

#include "apiserver/external/egress.h"
#include "net/client.h"

namespace apiserver {

class ProxyClients {
  public:
    ProxyClients(base::Loop& loop, EgressProxy proxy) : loop_(loop), proxy_(std::move(proxy)) {}

    // Whoever calls holds it until the answer is through. Without `tls`: in clear text.
    std::shared_ptr<net::HttpClient> find(const net::Endpoint& endpoint,
                                          const std::optional<net::ClientTls>& tls);
    // Ends all that is under way. None are made from then on: find() gives closed ones.
    void close();

  private:
    // More servers than this are not remembered, unless they are in use.
    static constexpr std::size_t kMostIdle = 1024;

    base::Loop& loop_;
    const EgressProxy proxy_;
    std::map<std::string, std::shared_ptr<net::HttpClient>> clients_;
    bool closed_ = false;
};

}  // namespace apiserver
