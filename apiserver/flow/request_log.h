#pragma once
// RequestLog: logs the failed, slow and rejected requests of one API loop, at a bounded rate.

#include <map>
#include <string>
#include <string_view>

#include "base/loop.h"

namespace apiserver::flow {

class Ticket;

class RequestLog {
  public:
    explicit RequestLog(base::Millis slow_threshold) : slow_threshold_(slow_threshold) {}

    // When its handler has returned.
    void observe(const Ticket& ticket);
    // Rejections are summed up in one line every ten seconds.
    void note_rejection(const std::string& user, std::string_view level, std::string_view reason);
    // Connections of `user` are being closed, because the server has too many.
    void note_eviction(std::string_view user, std::size_t connections);
    // Once a second.
    void tick();

  private:
    struct Quota {
        int logged = 0;  // in this second
        std::uint64_t suppressed = 0;
    };
    struct Rejections {
        std::string user;  // of the last one
        std::uint64_t count = 0;
        std::string level;
        std::string reason;
    };

    base::Millis slow_threshold_;
    Quota failed_;
    Quota slow_;
    bool logged_eviction_ = false;                               // in this second
    std::map<std::string, Rejections, std::less<>> rejections_;  // by tenant
    int quiet_seconds_ = 0;                                      // until the next such line
};

}  // namespace apiserver::flow
