#pragma once
// JoinService: what a master says to hosts that want to become one (join.h). On the API server's
// port and loop; the files are small and local, and are read on it.

#include <memory>
#include <string>
#include <vector>

#include "base/coro.h"
#include "hosts/keys/host_files.h"
#include "hosts/keys/join.h"
#include "kvstore/client.h"
#include "net/server.h"

namespace hosts {

// In the response to kAuthorityPath. It tells `coxctl doctor` which node a load balancer has chosen.
inline constexpr std::string_view kServedByHeader = "coxswain-served-by";
// Its value on the node with this datastore URL.
std::string served_by(std::string_view client_url);

class JoinService {
  public:
    struct Options {
        HostFiles files;
        Lifetimes lifetimes;
        std::vector<std::string> stores;  // client URLs that are told to who joins
        bool has_workers = false;         // whether it serves kServingPath
    };
    // `store` is the API loop's.
    JoinService(std::shared_ptr<kvstore::Client> store, Options options)
        : store_(std::move(store)), options_(std::move(options)) {}

    // For paths below kPathPrefix.
    base::Awaitable<void> serve(std::shared_ptr<net::Exchange> exchange);

  private:
    base::Task<JoinAnswer> join(std::string body);
    base::Task<void> use_token(JoinRequest request);

    std::shared_ptr<kvstore::Client> store_;
    Options options_;
    std::string api_authority_ = options_.files.api_authority();
    base::SteadyTime quiet_until_;
};

}  // namespace hosts
