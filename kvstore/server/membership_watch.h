#pragma once
// MembershipWatch: gets this member's client URL into the log, and that it has run
// (raft::Peer::started). It also notices when its log has committed its removal. Store loop.

#include <functional>
#include <optional>
#include <string>

#include "kvstore/replica/replica.h"
#include "kvstore/node/timers.h"

namespace kvstore {

// Nullopt when the membership does not have it.
std::optional<Member> own_member(const Replica& replica);

// Whether the member's own log shows that its removal has committed. A member that was away has no
// such entry, and learns it from a peer (raft::TcpPeersOptions::on_removed).
bool has_committed_own_removal(const Replica& replica);

class MembershipWatch {
  public:
    struct Options {
        std::string name;
        std::string client_url;            // empty: it has no client port
        std::function<void()> on_removed;  // called once
        // If it is set, the member publishes it too, and publishes again whenever the membership
        // differs. Otherwise the peer URLs are the operator's to update, as with etcd.
        std::string peer_url;
        bool is_arbiter = false;
    };
    // `replica` outlives it.
    MembershipWatch(Timers& timers, Replica& replica, Options options);

  private:
    void watch();
    void check();
    void publish(const Member& own);

    Replica& replica_;
    const Options options_;
    std::unique_ptr<Timers::Timer> timer_;
    // Callbacks, which may run after this is gone, hold it weakly.
    std::shared_ptr<bool> publishing_ = std::make_shared<bool>(false);
    bool is_published_ = false;
    bool is_removed_ = false;
};

}  // namespace kvstore
