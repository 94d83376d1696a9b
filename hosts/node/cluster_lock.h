#pragma once
// ClusterLock: keeps two commands from changing the control-plane nodes at the same time. It is a
// datastore key on a lease, so it ends a few seconds after its holder is killed. Blocking.

#include <memory>
#include <thread>

#include "hosts/node/node_call.h"
#include "kvstore/admin/store_call.h"

namespace tools {

inline constexpr const char* kLockKey = "/coxswain/lock";

class ClusterLock {
  public:
    // Needs a quorum. Waits for a dead holder's lease, and then fails with the holder's `command`.
    // That error is Aborted. ResourceExhausted if the datastore is full. `members` is for a host
    // that is not one of them yet.
    static base::Result<std::unique_ptr<ClusterLock>> acquire(const MasterHost& host,
                                                              const std::string& command,
                                                              const Target* members = nullptr);
    ~ClusterLock();
    ClusterLock(const ClusterLock&) = delete;
    ClusterLock& operator=(const ClusterLock&) = delete;

    // Aborted if another command has taken the lock, for example while this one was suspended.
    base::Status renew() const;

  private:
    ClusterLock(Target store, std::string holder)
        : store_(std::move(store)), holder_(std::move(holder)) {}

    Target store_;
    std::string holder_;
    std::jthread renewer_;
};

}  // namespace tools
