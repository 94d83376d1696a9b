#include "test/sim/world.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdio>

namespace sim {

void World::after(Micros delay, base::UniqueFunction<void()> f) {
    events_.push_back({now_ + delay, ++made_, std::move(f)});
    std::push_heap(events_.begin(), events_.end(), std::greater());
}

bool World::step() {
    if (events_.empty()) return false;
    std::pop_heap(events_.begin(), events_.end(), std::greater());
    Event event = std::move(events_.back());
    events_.pop_back();
    now_ = event.at;
    ++ran_;
    event.run();
    return true;
}

void World::trace(std::string_view text) {
    for (const char c : text)
        hash_ = (hash_ ^ static_cast<unsigned char>(c)) * 0x100000001b3;
    hash_ = (hash_ ^ now_) * 0x100000001b3;
    if (verbose) fmt::print("{:>10.3f} ms  {}\n", static_cast<double>(now_) / 1000.0, text);
}

World::Coverage& World::coverage() {
    static Coverage counts;
    return counts;
}

void World::cover(std::string_view what, std::uint64_t n) {
    auto it = coverage().find(what);
    if (it == coverage().end()) it = coverage().emplace(what, 0).first;
    it->second += n;
}

}  // namespace sim
