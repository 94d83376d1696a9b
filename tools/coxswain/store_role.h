#pragma once
// StoreRole: a member of the store as an object that a process starts and stops; it has a loop of
// its own. Used from the main thread.

#include <functional>
#include <memory>
#include <string>

#include "base/loop.h"
#include "kvstore/client.h"
#include "tools/coxswain/config.h"

namespace tools {

class NodeAgent;

class StoreRole {
  public:
    // Recovers, binds and serves.
    static base::Result<std::unique_ptr<StoreRole>> start(const Config& config);
    // The errors that start() would return for the TLS files of its ports.
    static base::Status check(const Config& config);
    ~StoreRole();
    // For use on `home`. The role outlives it.
    std::shared_ptr<kvstore::Client> client(base::Loop& home);
    // As this member knows them. For any loop.
    base::Task<etcdserverpb::MemberListResponse> members();
    // Called once, on the store's loop, when this member's removal has committed, even if that
    // was before this call.
    void on_removed(std::function<void()> f);
    // Null unless coxctl manages this node. Valid until stop().
    NodeAgent* agent();
    // Its health checks send clients elsewhere from here on; requests are served as before.
    void leave();
    void stop();

  private:
    struct Impl;
    explicit StoreRole(std::unique_ptr<Impl> impl);
    std::unique_ptr<Impl> impl_;
};

}  // namespace tools
