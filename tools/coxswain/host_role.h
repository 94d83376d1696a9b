#pragma once
// HostRole: keeps the certificates and keys in --host-dir up to date (hosts/keys/keeper.h), as an object
// that a process starts and stops; it has a loop of its own. Used from the main thread.

#include <memory>

#include "base/result.h"
#include "tools/coxswain/config.h"
#include "tools/coxswain/store_role.h"

namespace tools {

class HostRole {
  public:
    // Writes the files that the configuration refers to: call it before validate().
    static base::Status prepare(const Config& config);
    // `store` is this process's, and outlives it, or is null for the one at --store.
    static base::Result<std::unique_ptr<HostRole>> start(const Config& config, StoreRole* store);
    virtual ~HostRole() = default;
    // Only with the datastore at --store: whether the files have caught up with its keyring once,
    // and so have every revocation from before this process started.
    virtual bool has_caught_up() const = 0;
    virtual void stop() = 0;
};

}  // namespace tools
