#pragma once
// From where services get their addresses: from the ServiceCIDRs, of which the first is made from
// --service-cluster-ip-range. API loop.

#include <optional>
#include <vector>

#include "api/address_range.h"
#include "apiserver/cache/object_cache.h"

namespace apiserver {

// Those that give addresses; `first` as long as none is there.
std::vector<api::AddressRange> service_ranges(CacheSet& caches,
                                              const std::vector<api::AddressRange>& first);

// Each index of a range once: from a random one on, and last the first ones, which are left to
// those who ask for one by name.
class Order {
  public:
    Order(std::uint32_t room, std::uint64_t random);
    // Null when all were told.
    std::optional<std::uint32_t> next();

  private:
    std::uint32_t left_free_, rest_, begin_, told_ = 0;
};

}  // namespace apiserver
