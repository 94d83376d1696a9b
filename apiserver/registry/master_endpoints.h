#pragma once
// MasterEndpoints: the API servers that live, as the endpoints of the service `kubernetes`. Each
// says that it lives by a key with a lease below /registry/masterleases/; each writes the Endpoints
// and EndpointSlices that follow from all of these keys. API loop.

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "apiserver/registry/registry.h"

namespace apiserver {

// Whether a kube-apiserver is serving this datastore, as during a migration.
base::Task<bool> has_kube_apiserver(kvstore::Client& store);

class MasterEndpoints {
  public:
    // How often publish() wants to be called; a server that has not been for three times as long is
    // taken out by the others.
    static constexpr base::Millis kRenewEvery{5'000};

    // Where this server is reached. An address that is none, or stands for all, is not published.
    MasterEndpoints(Registry& registry, std::string address, std::uint16_t port);

    // Leaves the endpoints to another component. Call it before publish(), which then does nothing.
    void disable() { is_withdrawn_ = true; }

    base::Task<void> publish();
    // Whether publish() has found another server that has started, or come back, since the last call.
    bool take_arrival() { return std::exchange(has_arrival_, false); }
    // Takes this server out, when it stops in good order.
    // From then on, publish() does nothing. A repeated call completes an interrupted one.
    base::Task<void> withdraw();

  private:
    struct Master {
        std::string address;
        std::uint16_t port = 0;
        bool operator==(const Master&) const = default;
    };
    struct Masters {
        std::vector<Master> all;  // sorted by port and address
        std::int64_t revision = 0;
    };
    base::Task<void> renew();
    base::Task<void> reconcile();
    base::Task<Masters> living();
    // These return Conflict for an object that was written after the leases were read.
    base::Task<void> write(Masters masters);
    base::Task<void> write_slices(Masters masters);
    base::Task<void> put(std::shared_ptr<api::Message> wanted, std::int64_t revision);
    base::Task<void> remove(CachedPtr object, std::int64_t revision);

    Registry& registry_;
    std::string address_;
    std::uint16_t port_;
    std::int64_t lease_ = 0;
    std::optional<std::set<std::int64_t>> others_;  // their leases, once they have been read
    bool has_arrival_ = false;
    bool is_withdrawn_ = false;
};

}  // namespace apiserver
