#include "hosts/engine/operation.h"

#include <fmt/format.h>

#include <algorithm>
#include <tuple>

namespace tools {

namespace {

// `order` has the members that this run has touched, the failed one first.
base::Status undo_all(Operation& operation, const std::vector<MemberState>& members,
                      std::vector<std::string> order) {
    // An interrupted run may have changed the others.
    for (const MemberState& member : members)
        if (member.is_up && std::ranges::count(order, member.name) == 0)
            order.push_back(member.name);
    for (const std::string& name : order) {
        // The failed member may be what the quorum, and so the lock, is waiting for.
        if (name != order.front()) TRY_VOID(operation.renew_lock());
        TRY_VOID(operation.undo(name));
    }
    TRY_VOID(operation.renew_lock());
    return operation.finish(false);
}

}  // namespace

base::Status refuse_hazards(const std::vector<std::string>& hazards, bool force) {
    if (hazards.empty() || force) return {};
    return base::Error(
        base::Code::kFailedPrecondition,
        fmt::format("{}\nTo proceed regardless, add --force.", fmt::join(hazards, "\n")));
}

std::vector<std::string> steps_of(const Operation& operation, std::vector<MemberState> members) {
    // The timer of a trial could restart its member while another is down. The last API server
    // that is ready must not be the first to stop. With the leader last, there is one election.
    std::ranges::stable_sort(members, {}, [](const MemberState& m) {
        return std::tuple(!m.is_on_trial, m.is_ready, m.is_leader);
    });
    std::vector<std::string> out;
    for (const MemberState& member : members)
        if (member.is_up && operation.changes(member.name)) out.push_back(member.name);
    return out;
}

base::Status run_operation(Operation& operation, const std::vector<MemberState>& members) {
    const std::vector<std::string> steps = steps_of(operation, members);
    TRY_VOID(operation.begin());
    std::vector<std::string> touched;
    for (const std::string& name : steps) {
        TRY_VOID(operation.renew_lock());
        touched.insert(touched.begin(), name);
        const base::Status done =
            operation.apply(name, fmt::format("{} of {}", touched.size(), steps.size()));
        if (done) continue;
        if (!operation.rolls_back(done.error()))
            return done.error().with_context("stopped without a rollback");
        if (const auto undone = undo_all(operation, members, touched); !undone)
            return undone.error().with_context("the rollback is incomplete, see coxctl doctor");
        return done.error().with_context("the change was rolled back");
    }
    TRY_VOID(operation.renew_lock());
    return operation.finish(true);
}

}  // namespace tools
