#pragma once
// What decides whether a member can be stopped. Pure.

#include <string>
#include <vector>

namespace tools {

struct MemberState {
    std::string name;
    bool votes = true;
    bool is_up = true;  // it responds, is in contact with the leader, and has its data
    bool is_leader = false;
    bool is_ready = true;  // its API server
    bool is_on_trial = false;
    std::vector<std::string> unreachable;  // the members whose peer port it cannot reach
    bool lacks_files = false;              // it runs, but its data directory was deleted
};

// Whether the others can elect a leader while `name` is stopped, or after it was removed.
bool has_quorum_without(const std::vector<MemberState>& members, const std::string& name,
                        bool is_removed = false);
// Why a fault makes it harmful to stop `name`, and the safe way; or "". A healthy cluster of one or
// two has no safe way, and so no hazard.
std::string stop_hazard(const std::vector<MemberState>& members, const std::string& name);

}  // namespace tools
