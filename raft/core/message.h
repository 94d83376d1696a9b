#pragma once
// What members say to each other. One flat struct: which fields mean something for which type
// stands at the type. Pure; how it looks on the wire is raft/transport's business.

#include <vector>

#include "base/cluster_version.h"
#include "raft/core/config.h"
#include "raft/core/types.h"

namespace raft {

enum class MessageType : std::uint8_t {
    // Elections. index/log_term: the candidate's last entry. force: the leader wants it so.
    kPreVote = 1,
    kPreVoteResponse,  // reject
    kVote,
    kVoteResponse,  // reject
    // Replication. index/log_term: the entry before `entries`; commit.
    kAppend,
    // index: the last entry that matches and is durable. reject: index is what was refused, and
    // hint/log_term a position up to which the logs may agree.
    kAppendResponse,
    // commit (never past what the receiver has acknowledged), context. low_space: the receiver is
    // low on space, and a quorum is not. index/log_term: the last entry that the receiver has
    // acknowledged; 0 where that is unknown. repair: that of the receiver, once the others have
    // confirmed the leader since it began.
    kHeartbeat,
    // context, echoed: confirms the leader for reads up to it. lease_ms: the sender helps nobody to
    // depose the leader for that long. priority: the sender's. reject: it has no vote for now
    // (Core::repairing). low_space: the sender is. lacks_state: see Core::lacks_state.
    kHeartbeatResponse,
    kCommit,  // commit and index/log_term as in kHeartbeat; needs no answer
    // Requests of followers to the leader.
    kPropose,            // payload; context names it. Valid only in `term`: see Core::propose
    kProposeConfig,      // payload: a ChangeRequest; context and term as above
    kReject,             // context, reason
    kReadIndex,          // context. force: in a rival's read, its group has several voters
    kReadIndexResponse,  // context, index
    kTransfer,           // hint_node: the wanted leader
    kTimeoutNow,         // campaign at once
    // A complete snapshot has arrived on its own stream: index/log_term, payload: a ConfigEntry.
    kSnapshot,
    // A request to the leader's service and its response, which the driver handles, not the core:
    // context, payload. reject: hint is an error's code, and payload its text.
    kCall,
    kCallResponse,
};
inline constexpr MessageType kLastMessageType = MessageType::kCallResponse;
std::string_view message_type_name(MessageType type);
// Whether the message tells its receiver that the sender leads.
constexpr bool is_from_leader(MessageType type) {
    return type == MessageType::kAppend || type == MessageType::kHeartbeat ||
           type == MessageType::kCommit || type == MessageType::kSnapshot;
}

// Whether the message is small and valid in any order, so that it need not wait behind entries.
bool may_overtake(MessageType type);

struct Message {
    MessageType type = MessageType::kHeartbeat;
    NodeId from;
    NodeId to;
    Term term;
    Index index;
    Term log_term;
    Index commit;
    Index hint;
    std::uint64_t context = 0;
    NodeId hint_node;
    bool reject = false;
    bool force = false;
    bool low_space = false;
    bool has_run = false;  // the receiver, as its sender's membership says (Peer::started)
    Priority priority = 0;
    Reject reason = Reject::kNone;
    std::vector<Entry> entries;
    Payload payload;
    Origin origin;  // of the sender's log
    bool lacks_state = false;
    Position committed;  // in the sender's log
    Index committed_from;  // all entries from here to `committed` have its term
    Position heard;      // a later commit, of which the sender has only heard
    bool rival = false;  // the sender and the receiver have committed different entries
    std::uint64_t repair = 0;  // names the sender's repair, while it lasts
    std::uint64_t lease_ms = 0;
    // 0 from a sender that names none. The transport refuses one that is too old.
    std::uint32_t protocol = base::kClusterVersion;

    // About what it takes in memory and on the wire, in bytes.
    std::size_t cost() const;
};

// One line, for traces and logs.
std::string to_string(const Message& message);

}  // namespace raft
