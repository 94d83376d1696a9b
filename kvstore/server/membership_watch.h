#pragma once
// MembershipWatch: gets this member's client URL into the log, and notices when the member has been
// removed. Store loop.

#include <functional>
#include <optional>
#include <string>

#include "base/loop.h"
#include "kvstore/replica/replica.h"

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
    MembershipWatch(base::Loop& loop, Replica& replica, Options options);

  private:
    void check();
    void publish(Member own);

    Replica& replica_;
    const Options options_;
    base::Timer timer_;
    // Shared with the change that is under way, which may end after this.
    std::shared_ptr<bool> publishing_ = std::make_shared<bool>(false);
    bool is_published_ = false;
    bool was_member_ = false;
    int checks_out_ = 0;
};

}  // namespace kvstore
