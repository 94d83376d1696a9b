#pragma once
// Outages: the recent periods in which a member was in contact with no quorum. They are its proof
// that a later epoch (lineage.h) has replaced a lost cluster, and not a live one. A member that
// lacks the proof keeps serving, so every failure here errs on the side of having no outage.
//
// Times are Unix times on the member's clock. Pure, except for the functions that take a directory,
// which block.

#include <cstdint>
#include <string>
#include <vector>

#include "hosts/system/described_json.h"

namespace tools {

struct Outage {
    std::int64_t from = 0;
    std::int64_t to = 0;  // included; 0 while it lasts

    friend bool operator==(const Outage&, const Outage&) = default;
};
BOOST_DESCRIBE_STRUCT(Outage, (), (from, to))

class Outages {
  public:
    // A shorter gap is an election.
    static constexpr std::int64_t kShortestSeconds = 5;
    // A cluster that has served for longer since an outage has writes that only a person may give
    // up.
    static constexpr std::int64_t kMemorySeconds = 600;

    // Of a member that starts at `now` with those periods, of which only the last may still last.
    Outages(std::vector<Outage> periods, std::int64_t now)
        : periods_(std::move(periods)), last_quorum_(now) {}

    // Call it every second. A longer silence, as of a paused host, is an outage too.
    void note(bool has_quorum, std::int64_t now);
    // For a member that has learned that its cluster had a quorum without it.
    void forget(std::int64_t now) { *this = Outages({}, now); }

    bool include(std::int64_t time) const;
    const std::vector<Outage>& periods() const { return periods_; }

  private:
    bool lasts() const { return !periods_.empty() && periods_.back().to == 0; }

    std::vector<Outage> periods_;
    std::int64_t last_quorum_;
};

// Those that a member has saved in its data directory; none if they cannot be read.
std::vector<Outage> read_outages(const std::string& data_dir);
base::Status write_outages(const std::string& data_dir, const std::vector<Outage>& periods);
// Saves the time for which a member was down. That began with the last write to its Raft log, so
// call it before the member opens the log. A control plane renews its Leases every two seconds.
void note_downtime(const std::string& data_dir);

}  // namespace tools
