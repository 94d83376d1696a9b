#pragma once
// Presence: says in the store that this master lives, by a key whose lease ends soon after it does,
// and tells whether another one does. Renewing a lease writes nothing. On its loop.
//
// The key is named after the process's identity in leader elections (base/candidate.h). A member
// that starts deletes the keys of earlier processes with its name, so that the Leases that it held
// before a crash, a restore or a clone are free at once.
//
// The TTL is 1 s. It doubles whenever the lease of a running member expires, and shrinks again once
// renewals are fast. While no other member is present, none could take over, and the TTL is 15 s.

#include <functional>
#include <memory>
#include <string>

#include "base/coro.h"
#include "kvstore/client.h"

namespace hosts {

inline constexpr const char* kPresencePrefix = "/coxswain/masters/";

class Presence {
  public:
    // `present` is called once, when the store knows of this master.
    Presence(base::Loop& loop, std::shared_ptr<kvstore::Client> store, std::string identity,
             std::function<void()> present);

    void start();
    // The others know at once.
    base::Awaitable<void> stop();
    // Ends the calls that wait for an answer.
    void give_up() { store_->give_up(); }
    // Whether a member that had a presence has ended. Waits up to `wait` for that to happen, and
    // then for as long as a running member needs to return. An error if `store` cannot write.
    static base::Task<bool> is_gone(std::shared_ptr<kvstore::Client> store, std::string identity,
                                    base::Millis wait);

  private:
    base::Awaitable<void> run();
    // Puts the key on a lease with the right TTL, or else waits for any presence to change.
    base::Task<void> reconcile();
    base::Task<void> appear(std::chrono::seconds ttl);
    base::Task<void> remove_predecessors(etcdserverpb::RangeResponse all);
    void lengthen();
    void renew_every(base::Millis period);
    base::Awaitable<void> renew(std::int64_t lease);

    base::Loop& loop_;
    std::shared_ptr<kvstore::Client> store_;
    std::string identity_;
    std::function<void()> present_;
    base::TaskGroup tasks_;
    base::Timer renewals_;
    std::int64_t lease_ = 0;
    std::int64_t next_lease_ = 0;  // while the key moves to it
    std::chrono::seconds lease_ttl_{0};
    std::chrono::seconds ttl_{1};  // while other members are present
    base::SteadyTime calm_since_;
    std::chrono::nanoseconds slowest_renewal_{0};
};

}  // namespace hosts
