#pragma once
// LeaderElector: one of many processes leads, agreed upon through a Lease. Never ends the process:
// who loses stops leading and goes on trying. Clocks of other machines do not matter: a lease has
// expired when it was not seen to change for its duration. While it leads, the client writes in the
// lease's term: who was stopped, and wakes when another leads, changes nothing any more. Used on
// its loop.

#include <functional>
#include <memory>
#include <string>

#include "api/proto/coordination_v1.pb.h"
#include "api/client/client.h"
#include "api/client/election_defaults.h"

namespace api {

// Whether a holder is known to have ended, though its lease goes on. May be wrong: what it then
// still writes is refused (LeaseTerm). It may wait for one retry period before it returns false.
using IsGone = std::function<base::Task<bool>(std::string identity)>;

struct LeaderElectionOptions {
    std::string namespace_name = "kube-system";
    std::string name;
    std::string identity;
    base::Millis lease = kDefaultLease;
    // Leading ends when the lease was not renewed for so long; less than `lease`.
    base::Millis renew_deadline = kDefaultRenewDeadline;
    base::Millis retry = kDefaultRetry;
    IsGone is_gone;  // none: only the lease's end tells
};

class LeaderElector {
  public:
    // `started` is called when leading begins. `stopped` is awaited when it ends, before anything
    // else is tried; it must end within lease - renew_deadline.
    LeaderElector(base::Loop& loop, std::shared_ptr<Client> client, LeaderElectionOptions options,
                  std::function<void()> started, std::function<base::Awaitable<void>()> stopped);
    ~LeaderElector();

    void start();
    // Ends leading (stopped() is awaited) and gives the lease back.
    base::Awaitable<void> stop();
    bool leading() const { return leading_; }
    // While it leads: what further clients of the leader are to write in.
    LeaseTerm term() const;
    // Who holds the lease, as last seen; "" when nobody does.
    std::string holder() const;

  private:
    base::Awaitable<void> run();
    base::Task<bool> try_acquire_or_renew();
    base::Task<void> release();
    // Until it is worth while to try again.
    base::Awaitable<void> pause(base::Millis most);
    base::Awaitable<void> hand_over();
    void observe(Ptr<coordination::Lease> lease);
    bool held_by_other() const;
    std::shared_ptr<coordination::Lease> claim() const;
    base::Millis retry_delay();
    void became_leader();
    void lose(std::string_view why);

    std::shared_ptr<Client> client_;
    LeaderElectionOptions options_;
    std::function<void()> started_;
    std::function<base::Awaitable<void>()> stopped_;
    base::TaskGroup tasks_;
    base::Timer watchdog_;
    Ptr<coordination::Lease> observed_;
    base::SteadyTime observed_at_{};
    bool leading_ = false;
    bool handing_over_ = false;
    std::string gone_;  // the holder that is known to have ended
};

}  // namespace api
