#include "apiserver/proxy/clients.h"

#include <fmt/format.h>

namespace apiserver {

namespace {

constexpr std::size_t kMostConnections = 10'000;

std::string key_of(const net::Endpoint& endpoint, const std::optional<net::ClientTls>& tls) {
    if (!tls) return endpoint.to_string();
    return fmt::format("{}\n{}\n{}\n{}\n{}\n{}\n{}", endpoint.to_string(), tls->server_name,
                       tls->skip_verify, tls->ca.file, tls->ca.pem, tls->certificate.file,
                       tls->certificate.pem);
}

}  // namespace

std::shared_ptr<net::HttpClient> ProxyClients::find(const net::Endpoint& endpoint,
                                                    const std::optional<net::ClientTls>& tls) {
    const std::string key = key_of(endpoint, tls);
    if (const auto it = clients_.find(key); it != clients_.end()) return it->second;
    if (clients_.size() >= kMostIdle)
        std::erase_if(clients_, [](const auto& entry) { return entry.second.use_count() == 1; });
    net::ClientOptions options;
    options.endpoint = endpoint;
    options.tls = tls;
    options.proxy = proxy_;
    // A stream has a connection to itself: HTTP/2 would let only so many follow logs at a time.
    options.protocol = net::Protocol::kHttp1;
    options.max_connections = kMostConnections;
    options.max_response_bytes = std::size_t{32} << 20;  // proxied responses are streamed
    options.user_agent.clear();
    auto client = std::make_shared<net::HttpClient>(loop_, std::move(options));
    if (closed_) client->close();
    return clients_.emplace(key, std::move(client)).first->second;
}

void ProxyClients::close() {
    closed_ = true;
    for (const auto& [key, client] : clients_)
        client->close();
}

}  // namespace apiserver
