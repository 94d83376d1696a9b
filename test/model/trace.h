#pragma once
// Traces of the consensus core, as in test/data/raft/*.txt. A block has commands, "----", the full
// output and an empty line. "#" begins a comment.
//
//   nodes 3 [OPTION…]         a group of the members 1 to 3. The options are `learners N`, `lease`,
//                             `promise MS`, `window N`, `priority ID N`, `one-entry` (in a message)
//                             and `named` (terms, as real members have them)
//   log N TERM…               gives N, before anything else, a log with these terms
//
//   tick N [COUNT]            time passes at N, 10 ms each
//   clock N MS | pass MS      time passes without a tick, at N or everywhere
//   campaign N                N ticks until its election timer runs out
//   timeout N                 N's election or heartbeat timer fires at once
//   wait N                    N gives up on its leader, or on its quorum
//   settle N                  N times: a tick everywhere, then stabilize; prints changes of role
//
//   stabilize [N…]            messages and disk writes until nothing is left (only at these)
//   step N                    one round of messages to N
//   deliver A->B [TYPE [K]]   the messages under way, or the oldest of a type, or K after that
//   drop A->B [TYPE [K]]      loses them
//   keep A->B [TYPE [K]]      keeps copies of them
//   late [A->B [TYPE [K]]]    puts all copies under way, or delivers these
//   say A->B TYPE TERM        a message from outside the group, of a log that is ahead
//   isolate N | rejoin N      every message from and to N is lost, or no longer
//   unreachable N PEER        the connection breaks
//
//   hold-disk N | disk N      the writes at N stay under way, or are done
//   write N                   the oldest write at N is done
//   low-space N | has-space N what the disk of N reports
//   restart N [promise MS]    with what was durable
//   save N | roll-back N      takes a snapshot of N's disk, or restarts N from it
//   empty N                   restarts N with an empty disk
//   damage N KEEP             restarts N with its first KEEP entries, and it knows of the loss
//   lose N KEEP               the same, but it does not know
//
//   propose N TEXT
//   read N CONTEXT
//   transfer N TARGET
//   change N KIND ID…         add-voter, add-learner, promote, remove or update, in one step
//   status                    prints one line for each member
//   quietly COMMAND…          prints only changes of role, and who gives up its data

#include <string>

namespace raft {

// Returns `text` with the output that its commands have now.
std::string run_trace(const std::string& text);

}  // namespace raft
