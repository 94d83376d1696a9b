#pragma once
// DelegatedAuth: authenticates and authorizes requests to a component's own port with TokenReviews
// and SubjectAccessReviews. Decisions are cached for 10 s, as upstream. Used on the client's loop.

#include <memory>
#include <string>

#include "api/client/client.h"
#include "base/lru_cache.h"
#include "net/http.h"

namespace api {

class DelegatedAuth {
  public:
    struct Request {
        std::shared_ptr<const net::PeerIdentity> peer;  // null without a client certificate
        std::string authorization;                      // the header
        std::string path;
    };

    explicit DelegatedAuth(std::shared_ptr<Client> client) : client_(std::move(client)) {}

    // Whether the caller may GET the path. Errors carry a Status: 401, 403, 429 while too many
    // reviews are under way, and 503 if the API server does not complete one.
    base::Task<void> check(Request request);
    // Fails the reviews that are under way.
    void give_up() { client_->give_up(); }

  private:
    struct Decision {
        base::Status status;
    };

    // The outer error: there is no decision.
    base::Task<Decision> review(Request request);

    std::shared_ptr<Client> client_;
    base::LruCache<base::Status> decisions_{256 << 10};  // by a hash of the request
    int reviews_ = 0;                                    // under way
};

}  // namespace api
