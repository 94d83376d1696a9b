#pragma once
// DialGate: lets the dials of one program through one at a time. Go's HTTP transport dials once for
// each request that finds no connection, and gives the first HTTP/2 connection to all of them. So
// the other dials would only cost the API servers a TLS handshake each. The gate holds them, and
// drops them once a connection is established.
//
// It is a core: it has no clock or socket. Its owner calls on_time() at due().

#include <cstdint>
#include <deque>
#include <optional>
#include <vector>

#include "base/clock.h"

namespace tools {

class DialGate {
  public:
    using Dial = std::uint64_t;
    // If a dial has no connection after this long, its server may hang, and the next one passes.
    static constexpr base::Millis kPatience{2000};
    // How long the program may take to hand a new connection to its waiting requests.
    static constexpr base::Millis kHandOver{250};

    // Each dial appears in one of these exactly once.
    struct Effects {
        std::optional<Dial> pass;
        std::vector<Dial> drop;
    };

    Effects on_dial(Dial dial, base::SteadyTime now);
    // A dial that has passed has completed its handshake.
    Effects on_established(Dial dial, base::SteadyTime now);
    // A dial that has passed has failed, or its connection has ended.
    Effects on_closed(Dial dial, base::SteadyTime now);
    // Does nothing before due().
    Effects on_time(base::SteadyTime now);
    // Empty if the next dial would pass at once.
    std::optional<base::SteadyTime> due() const;

  private:
    struct Leader {
        Dial dial;
        base::SteadyTime until;
        bool is_established = false;
    };
    Effects pass_next(base::SteadyTime now);

    // The dial that the others wait for. Invariant: none waits without it.
    std::optional<Leader> leader_;
    std::deque<Dial> waiting_;
};

}  // namespace tools
