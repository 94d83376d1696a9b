// What a busy leader may send later. The first proposal after a pause goes to everybody, and begins
// a period, which the driver ends a few milliseconds later. Until then, a member is sent only what
// a client waits for, so that it syncs and applies the rest together. To Raft, that is a slow link.

#include <algorithm>
#include <utility>

#include "raft/core/core.h"

namespace raft {
namespace {

// So long after a read, a member is expected to have more.
constexpr std::uint64_t kReaderTicks = 2;

}  // namespace

void Core::broadcast_append() {
    for (auto& [id, p] : lead_.progress)
        hurry(id, p, log_.last_index());
}

// A member that proposes needs the entry anyway, so it is the first choice for the quorum.
void Core::replicate_for(NodeId proposer) {
    if (!std::exchange(lead_.is_deferring, true)) {
        if (lead_.race <= log_.commit()) lead_.race = log_.last_index();
        return broadcast_append();
    }
    const bool needs_others = !config().majority([&](NodeId id) {
        const Progress& p = lead_.progress.at(id);
        return counts(p) && (id == options_.id ? p.is_prompt : id == proposer);
    });
    for (auto& [id, p] : lead_.progress) {
        if (id == proposer) p.awaited = log_.last_index();
        // A read would otherwise wait for a sync.
        if (id == proposer || now_ < p.reads_until || (needs_others && p.is_prompt))
            p.due = log_.last_index();
        send_due(id, p);
    }
}

void Core::note_reader(NodeId id) {
    const auto it = lead_.progress.find(id);
    if (it == lead_.progress.end()) return;
    it->second.reads_until = now_ + kReaderTicks;
    if (lead_.is_deferring) hurry(id, it->second, log_.commit());
}

// Only an entry that all were sent at once tells who is prompt.
void Core::note_commit(Index index) {
    if (lead_.race <= log_.commit() || index < lead_.race) return;
    for (auto& [id, p] : lead_.progress)
        p.is_prompt = counts(p) && p.match >= lead_.race;
}

void Core::hurry(NodeId to, Progress& p, Index index) {
    p.due = std::max(p.due, index);
    p.awaited = std::max(p.awaited, index);
    send_due(to, p);
    tell_awaited(to, p);
}

void Core::send_due(NodeId to, Progress& p) {
    if (to != options_.id && (!lead_.is_deferring || p.next <= p.due)) send_append(to, p, false);
}

void Core::tell_awaited(NodeId to, Progress& p) {
    if (!lead_.is_deferring || p.sent_commit < p.awaited) tell_commit(to, p);
}

bool Core::has_deferred() const {
    return lead_.is_deferring && std::ranges::any_of(lead_.progress, [this](const auto& member) {
               return member.first != options_.id && member.second.awaited < log_.last_index();
           });
}

void Core::end_deferral() {
    if (has_deferred()) broadcast_append();
    lead_.is_deferring = false;
}

}  // namespace raft
