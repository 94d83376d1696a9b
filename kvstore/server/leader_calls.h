#pragma once
// LeaderCalls: what only the leader can answer, a follower passes on to its client port, if the
// leader runs a release that takes no calls on its peer port. Store loop.

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "kvstore/node.h"
#include "net/client.h"
#include "net/grpc.h"

namespace kvstore {

class LeaderCalls {
  public:
    struct Call {
        std::string path;
        std::string message;
        std::string token;
        Done<std::string> done;
        int retries = 0;
    };

    // `replica` outlives it. Without `tls`: in clear text.
    LeaderCalls(base::Loop& loop, Replica& replica, std::optional<net::ClientTls> tls)
        : loop_(loop), replica_(replica), tls_(std::move(tls)), retry_(loop) {}

    // Waits up to two seconds for the address of a new leader; then Unavailable.
    void ask(const Member& leader, Call call);
    // For a member that stops: from now on no call waits for an address.
    void stop_waiting();
    void hang_up() { channels_.clear(); }

  private:
    void ask_again();
    void send(const Member& leader, Call call);

    base::Loop& loop_;
    Replica& replica_;
    const std::optional<net::ClientTls> tls_;
    std::map<std::string, std::unique_ptr<net::GrpcChannel>> channels_;
    std::vector<Call> waiting_;
    base::Timer retry_;
    bool stops_ = false;
};

}  // namespace kvstore
