#pragma once
// World: simulated time. Events run in the order of their time, then of their making; nothing else
// happens. Everything random in a run comes from its one generator, so a seed is a run.

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/function.h"
#include "base/random.h"

namespace sim {

using Micros = std::uint64_t;
inline constexpr Micros kMilli = 1000;
inline constexpr Micros kSecond = 1000000;

class World {
  public:
    explicit World(std::uint64_t seed) : random(seed) {}

    Micros now() const { return now_; }
    void after(Micros delay, base::UniqueFunction<void()> f);
    // Runs the next event; false when there is none.
    bool step();
    std::uint64_t events_run() const { return ran_; }

    // Mixes what happened into the trace; with `verbose` also prints it.
    void trace(std::string_view text);
    std::uint64_t trace_hash() const { return hash_; }

    base::Random random;
    bool verbose = false;
    // How often each interesting thing happened, over all runs of the process.
    using Coverage = std::map<std::string, std::uint64_t, std::less<>>;
    static Coverage& coverage();
    static void cover(std::string_view what, std::uint64_t n = 1);

  private:
    struct Event {
        Micros at = 0;
        std::uint64_t number = 0;  // in the order of making
        base::UniqueFunction<void()> run;
        bool operator>(const Event& other) const {
            return at != other.at ? at > other.at : number > other.number;
        }
    };

    Micros now_ = 0;
    std::uint64_t made_ = 0;
    std::uint64_t ran_ = 0;
    std::uint64_t hash_ = 0xcbf29ce484222325;
    std::vector<Event> events_;  // a heap, with the next one in front
};

// Flips a bit of the first `used` bytes.
inline void flip_a_bit(base::Random& random, std::string& bytes, std::size_t used) {
    bytes[random.below(used)] ^= static_cast<char>(1U << random.below(8));
}

}  // namespace sim
