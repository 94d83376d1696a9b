#pragma once
// MembershipWatch: gets this member's client URL into the log, and that it has run
// (raft::Peer::started). It also notices when the member has been removed. Store loop.

#include <functional>
#include <optional>
#include <string>

#include "kvstore/replica/replica.h"
#include "kvstore/timers.h"

namespace kvstore {

// Nullopt when the membership does not have it.
std::optional<Member> own_member(const Replica& replica);

class MembershipWatch {
  public:
    struct Options {
        std::string name;
        std::string client_url;
        std::function<void()> on_removed;  // called once
    };
    // `replica` outlives it.
    MembershipWatch(Timers& timers, Replica& replica, Options options);

  private:
    void watch();
    void check();
    void publish(Member own);

    Replica& replica_;
    const Options options_;
    std::unique_ptr<Timers::Timer> timer_;
    // Callbacks, which may run after this is gone, hold it weakly.
    std::shared_ptr<bool> publishing_ = std::make_shared<bool>(false);
    bool is_published_ = false;
    bool was_member_ = false;
    int checks_out_ = 0;
};

}  // namespace kvstore
