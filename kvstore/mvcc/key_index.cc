#include "kvstore/mvcc/key_index.h"

#include <algorithm>
#include <functional>

#include "base/check.h"

namespace kvstore {
namespace {

// A larger revision is stored as 0.
constexpr std::uint64_t kRevisionMask = (std::uint64_t{1} << 40U) - 1;

}  // namespace

KeyIndex::KeyIndex(std::size_t bytes)
    : buckets_(bytes / sizeof(Bucket)), is_lossy_(buckets_.size()) {
    if (!buckets_.empty()) uncovered_ = "";
}

std::optional<KeyIndex::Place> KeyIndex::find(std::string_view key) const {
    if (buckets_.empty() || (uncovered_ && key >= *uncovered_)) return std::nullopt;
    const std::uint64_t hash = std::hash<std::string_view>()(key);
    Place out{.bucket = (hash & kRevisionMask) % buckets_.size(),
              .mark = std::max(hash & ~kRevisionMask, kRevisionMask + 1)};
    const auto& slots = buckets_[out.bucket].slots;
    const auto mark_of = [](std::uint64_t slot) { return slot & ~kRevisionMask; };
    out.slot = std::ranges::find(slots, out.mark, mark_of) - slots.begin();
    return out;
}

KeyIndex::Guess KeyIndex::guess(std::string_view key) const {
    const auto place = find(key);
    if (!place) return {};
    if (place->slot == kSlots) return {.is_absent = !is_lossy_[place->bucket]};
    return {.revision = std::int64_t(buckets_[place->bucket].slots[place->slot] & kRevisionMask)};
}

void KeyIndex::note_put(std::string_view key, std::int64_t revision, bool is_new) {
    const auto place = find(key);
    if (!place) return;
    auto& slots = buckets_[place->bucket].slots;
    const bool has_mark = place->slot < kSlots;
    // A free slot, or else the one that was written longest ago.
    const auto age_of = [](std::uint64_t slot) {
        return std::pair(slot != 0, slot & kRevisionMask);
    };
    std::uint64_t& slot =
        has_mark ? slots[place->slot] : *std::ranges::min_element(slots, {}, age_of);
    const bool is_of_another_key = has_mark ? is_new : slot != 0;
    if (is_of_another_key) is_lossy_[place->bucket] = true;
    // A key with the same mark may have a version of this revision too, so its later changes must
    // all be noted.
    const bool keeps_revision = !uncovered_ && std::uint64_t(revision) <= kRevisionMask;
    slot = place->mark | (keeps_revision ? revision : 0);
}

void KeyIndex::note_deletion(std::string_view key) {
    if (const auto place = find(key); place && place->slot < kSlots)
        buckets_[place->bucket].slots[place->slot] = 0;
}

void KeyIndex::cover(std::string_view key) {
    CHECK(uncovered_ && key >= *uncovered_);
    uncovered_->assign(key).push_back('\0');
    note_put(key, 0, true);
}

void KeyIndex::finish(bool has_all) {
    uncovered_.reset();
    if (!has_all) is_lossy_.assign(is_lossy_.size(), true);
}

}  // namespace kvstore
