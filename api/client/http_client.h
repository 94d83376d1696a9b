#pragma once
// HttpClient: the Kubernetes API over HTTP(S), for parts of a master in processes of their own and
// for hollow nodes. Bodies are protobuf. HTTP/2 where TLS lets it be chosen, so that many watches
// share a connection.

#include <memory>
#include <string>

#include "api/client/client.h"
#include "net/client.h"

namespace api {

// A bearer token that changes over time. Used on the client's loop.
class TokenSource {
  public:
    virtual ~TokenSource() = default;
    // Never NotFound, which callers would take for the absence of the object that they asked for.
    virtual base::Task<std::string> token() = 0;
    // The API server has rejected the last token.
    virtual void reset() = 0;
};

// What identifies a client beyond net::ClientOptions.
struct Credentials {
    net::Headers headers;                 // sent with every request, such as Impersonate-User
    std::shared_ptr<TokenSource> tokens;  // may be null
    std::string field_manager;            // of its patches; if empty, the user agent decides
};

// Used on `loop`, and destroyed there. `timeout` is of a call; watches have none.
std::shared_ptr<Client> make_http_client(base::Loop& loop, net::ClientOptions options,
                                         base::Millis timeout = base::Millis(10'000),
                                         Credentials credentials = {});

// Tokens of a service account, which `client` requests with its own permissions and which are
// replaced halfway through their lifetime.
std::shared_ptr<TokenSource> service_account_tokens(std::shared_ptr<Client> client,
                                                    std::string namespace_name, std::string name);

// How such a client's requests reach a server; the methods are those of net::HttpClient.
class HttpTransport {
  public:
    virtual ~HttpTransport() = default;
    virtual base::Task<net::Response> send(net::Request request, base::Millis deadline) = 0;
    virtual base::Task<std::shared_ptr<net::ResponseStream>> open(net::Request request,
                                                                  base::Millis deadline) = 0;
    // Fails the calls under way, and later ones, with Cancelled.
    virtual void close() {}
};
std::shared_ptr<Client> make_http_client(std::shared_ptr<HttpTransport> transport,
                                         base::Millis timeout = base::Millis(10'000));

}  // namespace api
