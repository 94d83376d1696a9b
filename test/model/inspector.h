#pragma once
// Inspector: the model check's access to the inside of a Core. It copies a core, tells equal states
// from different ones, and takes the place of its timers, so that the search decides when each one
// fires. It changes nothing that the protocol's decisions are about.

#include <memory>
#include <string>

#include "raft/core/core.h"

namespace raft {

// How much of a member tells two states apart.
enum class Detail : std::uint8_t {
    kExact,
    // Without what it has sent to whom, and whom it takes for the leader. The next heartbeat or
    // timeout makes up for a difference in those.
    kCoarse,
    // Also without its candidacy, for which no vote can arrive any more.
    kCoarseAtRest,
};

class Inspector {
  public:
    // The copy reads old entries from the same EntrySource.
    static std::unique_ptr<Core> copy(const Core& core);
    // Appends bytes that differ for any two cores that may behave differently, given that their
    // timers fire only through the functions below. Requires that all effects were taken.
    static void describe(const Core& core, Detail detail, std::string* out);

    // The member hears nothing for as long as it takes to give up on its leader or its quorum.
    static void wait(Core& core);
    // The election timer fires, or the leader's heartbeat timer.
    static void fire_timer(Core& core);

  private:
    static void describe_leadership(const Core& core, Detail detail, std::string* out);
};

// Appends bytes that differ for different entries.
void describe(const std::vector<Entry>& entries, std::string* out);

}  // namespace raft
