#pragma once
// ServiceIndex: which stored Services use a cluster IP or node port, by its allocation key. The
// Services are the truth; the keys only arbitrate between concurrent writes, and may be missing in
// data that another API server wrote. Owned by Admission; API loop.

#include <map>
#include <string>

#include "apiserver/cache/index.h"

namespace apiserver {

class ServiceIndex final : public CacheIndex {
  public:
    // By the Service's storage key. Not empty; more than one is a conflict.
    using Users = std::map<std::string, CachedPtr>;

    explicit ServiceIndex(CacheSet& caches);

    // By allocation key. Valid until the cache changes.
    const std::map<std::string, Users>& users() {
        refresh();
        return users_;
    }
    // The Services that have a port, such as "TCP/80", at a Node's address or in their externalIPs.
    Users exposing(const std::string& port);

  private:
    void add(const CachedPtr& service) override;
    void remove(const CachedPtr& service) override;
    void clear() override;

    std::map<std::string, Users> users_;
    std::map<std::string, Users> exposing_;
};

}  // namespace apiserver
