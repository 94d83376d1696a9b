#pragma once
// Schedules: the states of a group and the steps between them, within Bounds.
//
// An event, such as a timeout, a request or a fault, happens when no message is under way. The
// messages that follow from it are handled in the order in which they were sent. Each is delivered
// or lost, and a copy of it may be kept, to arrive as a later event. Each write ends at once,
// unless its disk stalls: then each write ends as a later event.

#include <array>
#include <boost/container/small_vector.hpp>
#include <optional>
#include <string>
#include <vector>

#include "test/model/bounds.h"
#include "test/model/members.h"
#include "test/support/fault_model.h"

namespace model {

// Plain bytes without padding, so that it can be hashed and stored as it is.
struct State {
    static constexpr std::size_t kMaxMembers = 6;
    static constexpr std::size_t kMaxReads = 6;

    std::array<Id, kMaxMembers> members{};
    Id under_way = 0;  // a list of messages, the oldest first; 0 is the empty one
    Id kept = 0;       // another
    Id judge = 0;      // a FaultModel
    Id saved = 0;      // 1 + the disk that `saved_by` may return to
    std::array<std::uint8_t, kLimits> used{};
    std::array<std::uint8_t, kMaxReads> commits_before_read{};
    std::uint8_t saved_by = 0;
    std::uint8_t stalled = 0;  // members, as bits
};
static_assert(std::has_unique_object_representations_v<State>);

struct Step {
    enum Kind : std::uint8_t {
        kInput,
        kDeliver,  // the oldest message under way
        kDrop,
        kKeep,
        kLate,  // input.value: which of the kept messages
        kStall,
        kSave,
    };
    Kind kind = kInput;
    std::uint8_t member = 0;  // its ID
    Input input = {};
    bool saves_after = false;  // the disk, after a write
};

class Schedules {
  public:
    explicit Schedules(const Bounds& bounds);

    const State& first() const { return first_; }
    // The commands that lead to first().
    std::vector<std::string> opening() const;
    // Replaces `out` by all steps that may follow, in a fixed order.
    void steps_from(const State& state, bool is_first, std::vector<Step>* out) const;

    struct Taken {
        bool is_within_bounds = true;
        sim::FaultModel::Violation violation;
    };
    // Also takes the steps after it that leave no choice.
    // Appends the step's commands to `commands`, unless that is null, before it takes effect.
    Taken take(State* state, const Step& step, std::vector<std::string>* commands);

    // A hash of what tells the state from others.
    std::uint64_t identity(State state) const;
    std::size_t member_states() const { return members_.size(); }

  private:
    // Each step copies one.
    using Messages = boost::container::small_vector<Id, 16>;
    // One call of take().
    struct Move {
        State& state;
        std::vector<std::string>* commands;
        Taken taken = {};
    };

    const Summary& summary(const State& state, std::uint64_t id) const;
    const raft::Member& member(const State& state, std::uint64_t id) const;
    bool allows(const State& state, Limit limit) const;
    void add_arrivals(const State& state, Step step, Id message, std::vector<Step>* out) const;
    void add_requests(const State& state, std::uint8_t id, std::vector<Step>* out) const;
    void add_faults(const State& state, std::uint8_t id, std::vector<Step>* out) const;
    bool may_lose_data(const State& state, std::uint8_t id) const;

    Id list_of(const Messages& messages);
    void settle();
    bool may_save(const State& state) const;
    std::uint8_t next_writer(const State& state) const;
    raft::Detail detail_under_way() const;
    bool has_no_effect(const State& state, Id message);
    void take_forced_steps(Move& move);
    void move_message(Move& move, const Step& step);
    void give(Move& move, std::uint8_t id, Input input);
    void judge_once(Move& move, std::uint8_t id, Input input, const Outcome& outcome);
    void judge(Move& move, std::uint8_t id, Input input, const Outcome& outcome);
    sim::FaultModel::Violation check_matching(const State& state, std::uint8_t id) const;

    Bounds bounds_;
    std::uint8_t size_;  // with the member that may join
    Members members_;
    Interned<Messages> lists_;
    Interned<sim::FaultModel> judges_;
    // For a hash of all that judge() reads, the FaultModel that followed without a violation.
    boost::unordered_flat_map<std::uint64_t, Id> passed_;
    State first_;
};

}  // namespace model
