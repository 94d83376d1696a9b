#pragma once
// Every timeout between members is derived here, from the configured election timeout and from
// what the member measures. On a fast network with fast disks, the measurements add nothing.
//
// Only liveness depends on these values, so members need not agree on them. Pure.

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <utility>

namespace raft {

// How long something takes, in ticks. One slow sample is a stall, and does not count.
class Latency {
  public:
    void note(std::uint64_t ticks) { previous_ = std::exchange(latest_, ticks); }
    std::uint64_t ticks() const { return std::min(previous_, latest_); }

  private:
    std::uint64_t previous_ = 0;
    std::uint64_t latest_ = 0;
};

// The timeouts that follow measurements. All values are in ticks.
class Timeouts {
  public:
    explicit Timeouts(std::uint32_t election) : election_(election) {}

    // The longest round trip to another voter.
    void note_round_trip(std::uint64_t ticks) { round_trip_ = bounded(ticks); }
    // How long the latest write took to become durable.
    void note_write(std::uint64_t ticks) { write_.note(ticks); }
    // This member stands for election in another term.
    void note_candidacy() { candidacies_ = std::min(candidacies_ + 1, kMaxCandidacies); }
    void note_leader() { candidacies_ = 0; }

    std::uint32_t round_trip() const { return round_trip_; }
    // The silence after which a peer is considered lost. TCP needs up to three round trips to
    // recover a packet. Heartbeats wait for no disk.
    std::uint32_t silence() const { return std::max(election_, 3 * round_trip_); }
    // The same for a peer that receives a snapshot, which it syncs on its loop.
    std::uint32_t snapshot_silence() const { return 10 * silence(); }
    // How long a candidate waits once its own vote is durable. Each failed term doubles it.
    std::uint32_t candidacy() const { return silence() << (std::max(candidacies_, 1U) - 1); }
    // When a read index is requested again. The earlier request stays valid.
    std::uint32_t read_retry() const { return election_ / 2 + 2 * round_trip_; }
    // What slowness adds to a failover: pre-vote, vote, first entry and the repeated request.
    std::uint32_t failover_delay() const { return 4 * (round_trip_ + bounded(write_.ticks())); }
    // For a change of leader, once it has begun.
    std::uint32_t handover() const { return election_ + failover_delay(); }
    // The same towards a member that takes this long to acknowledge an entry. Its disk may be
    // slower than ours.
    std::uint32_t handover(Latency append) const {
        return std::max(handover(), election_ + 4 * bounded(append.ticks()));
    }

  private:
    static constexpr std::uint32_t kMaxCandidacies = 4;
    // One stall must not disable the timeouts.
    std::uint32_t bounded(std::uint64_t ticks) const {
        return static_cast<std::uint32_t>(std::min(ticks, std::uint64_t{4} * election_));
    }

    std::uint32_t election_;
    std::uint32_t round_trip_ = 0;
    Latency write_;
    std::uint32_t candidacies_ = 0;
};

// The timeouts that only bound a wait for something that has failed.
struct Deadlines {
    std::chrono::milliseconds request;     // of a client, before Timeouts::failover_delay()
    std::chrono::milliseconds disk_stall;  // of a leader whose followers commit without it
    std::chrono::milliseconds ping;        // between the checks of a connection
    std::chrono::milliseconds dial;        // for a connection and its TLS handshake
    std::chrono::milliseconds stall;       // of a peer that sends no handshake, or does not read
    std::chrono::milliseconds snapshot_stall;  // of a snapshot's connection
    std::chrono::milliseconds snapshot;        // of a snapshot, over all its connections
};

// An election timeout below the default shortens none of them.
constexpr Deadlines deadlines_for(std::chrono::milliseconds election) {
    const auto unit = std::max(election, std::chrono::milliseconds(500));
    return {.request = std::chrono::seconds(6) + 2 * unit,
            .disk_stall = 10 * unit,
            .ping = 2 * unit,
            .dial = 6 * unit,
            .stall = 10 * unit,
            .snapshot_stall = 30 * unit,
            .snapshot = 120 * unit};
}
inline constexpr Deadlines kDefaultDeadlines = deadlines_for({});

}  // namespace raft
