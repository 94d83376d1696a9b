#pragma once
// Keeper: keeps a master's files (host_files.h) what they have to be, for as long as it runs: it
// follows the keyring in the store, renews this host's certificate and, when an authority is half
// way through its life, the authority; the first master to notice does so for all. Servers read
// changed files by themselves. On a loop of its own, for it writes files.

#include <memory>

#include "base/coro.h"
#include "hosts/keys/host_files.h"
#include "kvstore/client.h"

namespace hosts {

struct KeeperOptions {
    HostFiles files;
    Lifetimes lifetimes;
    std::string name;
    std::vector<std::string> addresses;
    std::string own_api_url;
    // Called when a revocation takes full effect only after a restart.
    std::function<void()> restart;
};

// Makes the files what this host's own keyring says. Before a master starts: its certificate may
// have ended while it was off, and without one it finds no other.
// Returns the keyring's serial.
base::Result<std::int64_t> refresh(const KeeperOptions& options);

class Keeper {
  public:
    // `store` is this loop's. `serial` is the result of refresh() at the start of the process.
    Keeper(base::Loop& loop, std::shared_ptr<kvstore::Client> store, KeeperOptions options, std::int64_t serial);

    void start();
    base::Awaitable<void> stop() {
        store_->give_up();
        return tasks_.stop();
    }

  private:
    base::Awaitable<void> run();
    // Brings the host's keyring and the store's together. The store may be away: then the host's
    // own will do.
    base::Task<Keyring> follow();
    // As renew(), but only if a quorum confirms this host's clock.
    base::Result<bool> renew_by_quorum_time(Keyring* keyring);
    // Returns after `pause`, or soon after the keyring in the datastore has changed.
    base::Task<void> wait_for_change(base::Millis pause);

    std::shared_ptr<kvstore::Client> store_;
    KeeperOptions options_;
    std::int64_t started_at_serial_;
    std::int64_t seen_revision_ = 0;  // of the keyring that follow() has last read
    std::string cluster_key_;         // as last read: revocations must outlive its file
    base::Status clock_;              // why the current round has withheld a change
    base::Timer meanwhile_;
    base::TaskGroup tasks_;
};

}  // namespace hosts
