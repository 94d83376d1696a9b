#pragma once
// DialGate: lets the dials of one program through one at a time. Go's HTTP transport dials once for
// each request that finds no connection, and gives the first HTTP/2 connection to all requests that
// are waiting by then. Their other dials would only cost the API servers a TLS handshake each, so
// the gate holds them, and then drops them. A later dial may be needed, and is never dropped for an
// earlier connection: a new connection takes only 100 requests until it has the server's settings.
//
// It is a core: it has no clock or socket. Its owner calls on_time() at due().

#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "base/loop.h"

namespace tools {

class DialGate {
  public:
    // Later dials have higher numbers.
    using Dial = std::uint64_t;
    // The first dial waits this long for the others of its burst.
    static constexpr base::Millis kGathering{25};
    // If a dial has no connection after this long, its server may hang, and another one passes.
    static constexpr base::Millis kPatience{2000};
    // How long the program may take to hand a new connection to its waiting requests.
    static constexpr base::Millis kHandOver{250};
    // client-go gives up a TLS handshake after this long.
    static constexpr base::Millis kAbandoned{10'000};

    // Each dial appears in one of these exactly once.
    struct Effects {
        std::optional<Dial> pass;
        std::vector<Dial> drop;
    };

    void on_dial(Dial dial, base::SteadyTime now);
    // A dial that has passed has completed its handshake. `covers` is the latest dial that the
    // program has made before it could use this connection.
    struct Established {
        Dial dial = 0;
        Dial covers = 0;
    };
    void on_established(Established connection, base::SteadyTime now);
    // A dial that has passed has failed, or its connection has ended.
    void on_closed(Dial dial, base::SteadyTime now);
    // Does nothing before due().
    Effects on_time(base::SteadyTime now);
    // Empty if the gate is at rest.
    std::optional<base::SteadyTime> due() const { return due_; }

  private:
    // Invariant: it is set while a dial waits.
    std::optional<base::SteadyTime> due_;
    std::optional<Dial> leader_;  // the dial that the others wait for
    std::optional<Dial> covers_;  // set once the leader is established
    std::map<Dial, base::SteadyTime> waiting_;
};

}  // namespace tools
