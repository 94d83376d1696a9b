#pragma once
// The request that is running, as the layers below its handler see it: where its time goes, for the
// log of slow requests, and whether it may go on. API loop.

#include <array>
#include <chrono>
#include <cstdint>
#include <memory>

#include "base/loop.h"
#include "base/result.h"

namespace apiserver::flow {

class Ticket;

enum class Phase : std::uint8_t {
    kQueue,  // waiting for seats or for the loop
    kAuthentication,
    kBody,  // receiving it
    kStore,
    kEncoding,
    kClient,  // waiting for it to read the response
};
inline constexpr std::array kPhaseNames{"queue", "authentication", "body",
                                        "store", "encoding",       "client"};

// Adds its lifetime to a phase of the request that is running, if one is. Time that goes to other
// phases meanwhile is left out. It may be held across co_await.
class PhaseScope {
  public:
    explicit PhaseScope(Phase phase);
    ~PhaseScope();
    PhaseScope(const PhaseScope&) = delete;
    PhaseScope& operator=(const PhaseScope&) = delete;

  private:
    std::shared_ptr<Ticket> ticket_;
    Phase phase_;
    base::SteadyTime began_;
    std::chrono::nanoseconds others_{0};  // the sum of all phases at the beginning
};

// Fails if a request is running and has timed out. A write that is not yet committed then stops.
base::Status check_deadline();
// `timeout`, or the time that the current request has left if that is less. Rounded up.
std::chrono::seconds within_deadline(std::chrono::milliseconds timeout);
// Fails if a request is running, and the memory budget has no room for a stored object to grow so.
// `bytes_before` is 0 for a new object.
base::Status admit_growth(std::size_t bytes_before, std::size_t bytes_after);

}  // namespace apiserver::flow
