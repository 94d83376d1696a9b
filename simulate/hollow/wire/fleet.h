#pragma once
// Fleet: what all wire-mode nodes of a process share. WireNodes owns it, and it outlives them.
// Used on `loop` only.

#include <boost/asio/ip/tcp.hpp>
#include <deque>

#include "base/clock.h"
#include "base/coro.h"
#include "base/random.h"
#include "net/deadlines.h"
#include "simulate/hollow/wire/identities.h"
#include "simulate/hollow/wire/stats.h"

namespace tools::wire {

struct Fleet {
    Fleet(base::Loop& l, Identities i)
        : loop(l), identities(std::move(i)), tasks(l), deadlines(l), random(base::entropy64()) {}

    base::SteadyTime now() const { return base::steady_now(); }
    // Between `least` and twice that.
    base::Millis jittered(base::Millis least) {
        return least + base::Millis(random.below(static_cast<std::uint64_t>(least.count())));
    }
    // The pause after so many failures in a row, as in client-go's reflector.
    base::Millis backoff(int failures) {
        return jittered(std::min(base::Millis(800 << std::min(failures, 6)), base::Millis(30'000)));
    }
    // Starts waiting handshakes while slots are free. Without a limit, the handshakes of all nodes
    // would share this thread after a restart of the server, and time out together.
    void admit_handshakes() {
        for (; handshake_slots > 0 && !handshakes.empty(); handshakes.pop_front())
            if (handshakes.front()()) --handshake_slots;
    }

    base::Loop& loop;
    Identities identities;
    base::TaskGroup tasks;
    net::Deadlines deadlines;
    base::Random random;
    Stats stats;
    net::Endpoint server;
    boost::asio::ip::tcp::endpoint server_address;
    base::Millis start_delay{0};  // of a pod's containers
    // Each starts to connect, or returns false. One that has started gives its slot back later.
    std::deque<base::UniqueFunction<bool()>> handshakes;
    int handshake_slots = 0;
};

}  // namespace tools::wire
