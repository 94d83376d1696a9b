#include "kvstore/mvcc/erased_spans.h"

#include <algorithm>
#include <ranges>
#include <utility>

#include "base/bytes.h"
#include "base/check.h"
#include "kvstore/mvcc/schema.h"

namespace kvstore {
namespace {

using Span = ErasedSpans::Span;

void absorb(Span* into, const Span& other) {
    if (other.first < into->first) into->first = other.first;
    if (other.last > into->last) into->last = other.last;
    into->records += other.records;
    into->worth_bytes += other.worth_bytes;
}

bool is_same_space(const Span& a, const Span& b) {
    return a.first[0] == b.first[0];
}

bool is_valid(const Span& span) {
    return !span.first.empty() && span.first <= span.last && span.first[0] == span.last[0];
}

void append_span(std::string* out, const Span& span) {
    for (const std::string_view key : {std::string_view(span.first), std::string_view(span.last)}) {
        base::append_varint(out, key.size());
        out->append(key);
    }
    base::append_varint(out, span.records);
    base::append_varint(out, span.worth_bytes);
}

bool take_span(std::string_view* in, Span* span) {
    for (std::string* key : {&span->first, &span->last}) {
        std::uint64_t size = 0;
        if (!base::take_varint(in, &size) || size > in->size()) return false;
        *key = in->substr(0, size);
        in->remove_prefix(size);
    }
    return base::take_varint(in, &span->records) && base::take_varint(in, &span->worth_bytes);
}

}  // namespace

void ErasedSpans::add(Span span) {
    CHECK(is_valid(span));
    span.first.resize(std::min(span.first.size(), kMaxKeyBytes));
    if (span.last.size() > kMaxKeyBytes) span.last = span.last.substr(0, kMaxKeyBytes) + '\xFF';
    unassessed_bytes_ += span.worth_bytes;
    unrecorded_records_ += span.records;
    unrecorded_bytes_ += span.worth_bytes;
    auto at = entries_.upper_bound(span.first);
    if (at != entries_.begin() && std::prev(at)->second.span.last >= span.first) --at;
    for (; at != entries_.end() && at->first <= span.last; at = entries_.erase(at))
        absorb(&span, at->second.span);
    entries_[span.first] = {span};
    if (entries_.size() > kMaxSpans) coalesce();
    find_slow_keys();
}

// Joins light neighbors, which leaves about half of the spans.
void ErasedSpans::coalesce() {
    std::uint64_t total = 0;
    for (const auto& [first, entry] : entries_)
        total += entry.span.worth_bytes;
    const std::uint64_t light = 4 * total / kMaxSpans;
    for (auto at = entries_.begin(); std::next(at) != entries_.end();) {
        Entry& entry = at->second;
        const Entry& next = std::next(at)->second;
        if (!is_same_space(entry.span, next.span) ||
            entry.span.worth_bytes + next.span.worth_bytes > light) {
            ++at;
            continue;
        }
        absorb(&entry.span, next.span);
        entry.is_sparse = entry.is_sparse && next.is_sparse;
        entries_.erase(std::next(at));
    }
}

// A seek ends only at a live record, so it may step over all that follows in its space.
void ErasedSpans::find_slow_keys() {
    slow_until_.clear();
    char space = 0;
    std::uint64_t records = 0;
    for (const auto& [first, entry] : std::views::reverse(entries_)) {
        if (std::exchange(space, first[0]) != first[0]) records = 0;
        if (entry.is_sparse || records >= kSlowRecords) continue;
        records += entry.span.records;
        if (records >= kSlowRecords) slow_until_[space] = entry.span.last;
    }
    for (const Span& run : merging_)
        if (std::string& until = slow_until_[run.last[0]]; run.last > until) until = run.last;
}

bool ErasedSpans::may_be_slow(std::string_view key) const {
    const auto until = slow_until_.find(key[0]);
    return until != slow_until_.end() && key <= until->second;
}

std::vector<Span> ErasedSpans::spans() const {
    std::vector<Span> out;
    out.reserve(entries_.size());
    for (const auto& [first, entry] : entries_)
        out.push_back(entry.span);
    return out;
}

std::vector<Span> ErasedSpans::dense_runs(const std::vector<Span>& spans, const SizeOf& size_of,
                                          std::uint64_t piece_bytes) {
    std::vector<Span> out;
    // Of the run that is being extended: its tables, and by how much its worth exceeds them.
    std::uint64_t bytes = 0;
    std::int64_t gain = 0;
    for (const Span& span : spans) {
        const auto worth = static_cast<std::int64_t>(span.worth_bytes);
        if (!out.empty() && is_same_space(out.back(), span)) {
            // Samples leave uneven gaps, which the gain so far may bridge.
            const std::uint64_t more = size_of(out.back().last, span.last);
            if (bytes + more <= piece_bytes && std::cmp_less_equal(more, gain + worth)) {
                absorb(&out.back(), span);
                bytes += more;
                gain += worth - static_cast<std::int64_t>(more);
                continue;
            }
        }
        const std::uint64_t own = size_of(span.first, span.last);
        if (own > span.worth_bytes) continue;
        out.push_back(span);
        bytes = own;
        gain = worth - static_cast<std::int64_t>(own);
    }
    // A lone sample says nothing of its surroundings.
    std::erase_if(out, [](const Span& run) {
        return run.records < kSlowRecords / 4 && run.worth_bytes < kLeastWorthBytes;
    });
    return out;
}

void ErasedSpans::set_assessed(const std::vector<Span>& dense) {
    unassessed_bytes_ = 0;
    for (auto& [first, entry] : entries_) {
        const auto run = std::ranges::lower_bound(dense, first, {}, &Span::last);
        entry.is_sparse = run == dense.end() || run->first > entry.span.last;
    }
    find_slow_keys();
}

void ErasedSpans::begin_merge(const Span& run) {
    for (auto at = entries_.lower_bound(run.first);
         at != entries_.end() && at->second.span.last <= run.last;)
        at = entries_.erase(at);
    merging_.push_back(run);
    find_slow_keys();
}

void ErasedSpans::end_merge() {
    CHECK(!merging_.empty());
    unrecorded_records_ += merging_.front().records;
    unrecorded_bytes_ += merging_.front().worth_bytes;
    merging_.erase(merging_.begin());
    find_slow_keys();
}

std::optional<std::string> ErasedSpans::take_record() {
    constexpr std::uint64_t kRecordedBytes = 16 << 20;
    if (unrecorded_records_ < kSlowRecords && unrecorded_bytes_ < kRecordedBytes)
        return std::nullopt;
    unrecorded_records_ = unrecorded_bytes_ = 0;
    std::string out;
    for (const auto& [first, entry] : entries_)
        append_span(&out, entry.span);
    for (const Span& run : merging_)
        append_span(&out, run);
    return out;
}

void ErasedSpans::add_record(std::string_view record) {
    for (Span span; take_span(&record, &span) && is_valid(span);)
        add(span);
}

}  // namespace kvstore
