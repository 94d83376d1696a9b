// How a Database finds its erased records, and merges them away.

#include <algorithm>

#include "base/log.h"
#include "kvstore/mvcc/level.h"

namespace kvstore {
namespace {

// One in so many erasures stands for all of them.
constexpr std::uint64_t kRecordsPerSample = 256;
constexpr std::uint64_t kLargeRecordsPerSample = 4;
// LevelDB's sequence number and lengths.
constexpr std::uint64_t kEntryBytes = 11;
// A span is merged once a third of it is erased, so a byte is rewritten twice on average.
constexpr std::uint64_t kWorthOfAByte = 3;
// Other long tasks wait for one piece.
constexpr std::uint64_t kPieceBytes = 256 << 20;

// Each merge writes the memtable out, and rewrites whole tables of every level at both its ends.
std::uint64_t fixed_cost_bytes(std::uint64_t database_bytes) {
    return std::clamp<std::uint64_t>(database_bytes / 4, ErasedSpans::kLeastWorthBytes, 64 << 20);
}

}  // namespace

void Database::sample_erasure(std::string_view key) {
    const std::uint64_t records =
        key[0] == schema::kLarge ? kLargeRecordsPerSample : kRecordsPerSample;
    if (sampler_() % records != 0) return;
    // The record, and the tombstone that hides it.
    const std::uint64_t bytes = (2 * (key.size() + kEntryBytes)) + get(key).value_or("").size();
    level_->erased.lock()->add(
        {std::string(key), std::string(key), records, records * bytes * kWorthOfAByte});
}

// This also finds old values of keys that were overwritten, and what has no sample.
void Database::note_slow_step(std::string_view from, std::optional<std::string_view> to,
                              std::uint64_t comparisons) const {
    if (from.empty()) return;
    ErasedSpans::Span span{.first = std::string(from), .worth_bytes = comparisons};
    span.last = to && to->starts_with(from[0]) ? *to : std::string{from[0], '\xFF'};
    span.last = std::max(span.first, span.last);
    // Short steps add no records, because each of them would count the same ones again.
    if (const std::uint64_t records = comparisons / 3; records >= ErasedSpans::kSlowRecords)
        span.records = records;
    level_->erased.lock()->add(std::move(span));
}

bool Database::may_be_slow(std::string_view key) const {
    return level_->erased.lock()->may_be_slow(key);
}

// A simulated LevelDB has no thread that a merge could wait for.
bool Database::has_erased() const {
    return !level_->is_simulated() &&
           (!level_->planned.empty() ||
            level_->erased.lock()->unassessed_bytes() >= ErasedSpans::kLeastWorthBytes);
}

void Database::plan_merges() const {
    const auto spans = level_->erased.lock()->spans();
    auto runs =
        ErasedSpans::dense_runs(spans, std::bind_front(&Level::size_of, level_.get()), kPieceBytes);
    const std::uint64_t fixed_cost = fixed_cost_bytes(level_->size());
    const bool is_young = level_->is_young();
    const auto nothing = [](std::string_view, std::string_view) { return 0; };
    level_->planned_at = level_->writes;
    const auto erased = level_->erased.lock();
    erased->set_assessed(runs);
    std::erase_if(runs, [&](const auto& run) { return run.worth_bytes < fixed_cost; });
    // A young database is merged as a whole.
    if (!runs.empty() && is_young) runs = ErasedSpans::dense_runs(spans, nothing, UINT64_MAX);
    for (ErasedSpans::Span& run : runs) {
        erased->begin_merge(run);
        level_->planned.push_back(std::move(run));
    }
}

bool Database::merge_erased() const {
    auto& planned = level_->planned;
    if (planned.empty()) plan_merges();
    if (planned.empty() || !level_->may_merge()) return false;
    // LevelDB keeps what an older snapshot can read.
    if (const auto all = level_->snapshots.lock();
        !all->empty() && all->begin()->first < level_->planned_at)
        return false;
    const std::size_t covered = level_->is_young() ? planned.size() : 1;
    // The next write reports it too.
    if (const auto merged = level_->merge(planned.front().first, planned.front().last); !merged)
        LOG_WARN("kvstore", "cannot merge erased records away: {}", merged.error().message);
    for (std::size_t i = 0; i < covered; ++i) {
        planned.pop_front();
        level_->erased.lock()->end_merge();
    }
    return !planned.empty();
}

}  // namespace kvstore
