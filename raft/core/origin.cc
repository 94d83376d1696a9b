// Origins: telling apart two logs that began under the same cluster ID. See Core::origin().

#include <algorithm>

#include "base/planted.h"
#include "raft/core/core.h"

namespace raft {
namespace {

// The first entry that a leader writes. Entry 1 follows from the initial members alone.
constexpr Index kOriginIndex{2};

// An origin is a membership entry that changes nothing, and whose request names no member.
// Releases that know no origins replicate and apply such an entry like any other.
Origin origin_of(const Entry& entry) {
    if (entry.type != EntryType::kConfig) return kUnnamedOrigin;
    const auto decoded = decode_config_entry(entry.data());
    return decoded && decoded->request.node == kNobody && decoded->request.sequence != 0
               ? Origin(decoded->request.sequence)
               : kUnnamedOrigin;
}

}  // namespace

void Core::recover_origin(Origin stored) {
    stored_origin_ = stored;
    if (log_.last_index() < kOriginIndex) return;
    origin_ = stored;
    if (log_.base().index < kOriginIndex) note_origin(log_.slice(kOriginIndex, kOriginIndex, 1));
}

void Core::note_origin(const std::vector<Entry>& appended) {
    if (appended.empty() || appended.front().index > kOriginIndex) return;
    const auto entry = std::ranges::find(appended, kOriginIndex, &Entry::index);
    if (entry != appended.end()) origin_ = origin_of(*entry);
}

void Core::adopt_origin(const Message& m) {
    if (m.index >= kOriginIndex && origin_ <= kUnnamedOrigin) origin_ = std::max(origin_, m.origin);
}

void Core::append_first_of_term() {
    if (log_.last_index() + 1 != kOriginIndex || options_.origin == Origin() ||
        base::planted(base::PlantedBug::kSameOrigin)) {
        append_own(EntryType::kData, nullptr);
    } else {
        const ConfigEntry entry{{kNobody, options_.origin.value()}, config()};
        append_own(EntryType::kConfig, std::make_shared<const std::string>(encode(entry)));
    }
    note_origin({entries_.back()});
}

bool Core::has_committed_origin() const {
    return log_.commit() >= kOriginIndex;
}

bool Core::has_other_origin(const Message& m) const {
    if (origin_ == Origin() || m.origin == Origin() || m.origin == origin_) return false;
    // An earlier release drops entry 2 without storing its origin, which then seems unnamed. Two
    // members that have seen each other run share a history all the same.
    const Peer* sender = config().find(m.from);
    const bool know_each_other = m.has_run && sender != nullptr && sender->started;
    return !know_each_other || (origin_ != kUnnamedOrigin && m.origin != kUnnamedOrigin);
}

bool Core::matches(Position position, const Message& m) const {
    return log_.matches(position) && (position.index < kOriginIndex || !has_other_origin(m));
}

// Responses pass: a follower may still hold the entry of a first leader that never committed it.
bool Core::drops_as_foreign(const Message& m) {
    const bool asks_vote = m.type == MessageType::kPreVote || m.type == MessageType::kVote;
    if (!has_other_origin(m) || !has_committed_origin() || !(asks_vote || is_from_leader(m.type)))
        return false;
    ++counters_.foreign;
    // A candidate may be a forgotten host of a cluster that was deleted. A leader has a quorum.
    if (m.has_run && !asks_vote) diverged_ = true;
    return true;
}

}  // namespace raft
