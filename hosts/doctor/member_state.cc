#include "hosts/doctor/member_state.h"

#include <fmt/format.h>

#include <algorithm>

namespace tools {

bool has_quorum_without(const std::vector<MemberState>& members, const std::string& name,
                        bool is_removed) {
    const auto voters = std::ranges::count_if(
        members, [&](const MemberState& m) { return m.votes && !(is_removed && m.name == name); });
    const auto remains = [&](const MemberState& m) { return m.votes && m.is_up && m.name != name; };
    return std::ranges::any_of(members, [&](const MemberState& leader) {
        const auto follows = [&](const MemberState& m) {
            return remains(m) && std::ranges::count(m.unreachable, leader.name) == 0 &&
                   std::ranges::count(leader.unreachable, m.name) == 0;
        };
        return remains(leader) && 2 * std::ranges::count_if(members, follows) > voters;
    });
}

std::string stop_hazard(const std::vector<MemberState>& members, const std::string& name) {
    if (has_quorum_without(members, name)) return "";
    if (std::ranges::any_of(members, [&](auto& m) { return m.name == name && m.lacks_files; }))
        return fmt::format(
            "Stopping {} can lose the cluster's data, because its files were deleted. Save a "
            "snapshot first; see coxctl doctor.",
            name);
    if (!has_quorum_without(members, "")) return "";
    std::vector<std::string> faults;
    for (const MemberState& m : members) {
        if (!m.votes || m.name == name) continue;
        if (!m.is_up) faults.push_back(m.name + " is unavailable");
        for (const auto& other : m.unreachable)
            faults.push_back(m.name + " cannot reach " + other);
    }
    if (faults.empty()) return "";
    return fmt::format(
        "The cluster has no quorum while {} is stopped, because {}. Repair that first; see coxctl "
        "doctor.",
        name, fmt::join(faults, ", and "));
}

}  // namespace tools
