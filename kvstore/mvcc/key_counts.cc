#include "kvstore/mvcc/key_counts.h"

#include <algorithm>
#include <cstdlib>
#include <optional>
#include <utility>

#include "base/check.h"
#include "kvstore/mvcc/db.h"
#include "kvstore/mvcc/record_cursor.h"
#include "kvstore/mvcc/store.h"

namespace kvstore {
namespace {

// Clients that page at different revisions then each keep one.
constexpr std::size_t kTalliesPerEnd = 4;

}  // namespace

// One count: the database as it stands, an interval, and a revision.
class KeyCounts::Counter {
  public:
    Counter(const Database& db, const schema::KeyInterval& interval, std::int64_t revision)
        : db_(db),
          interval_(interval),
          history_(MvccStore::history_span(db)),
          revision_(revision > 0 ? revision : history_.revision) {}

    std::int64_t visited() const { return visited_; }

    // Of the tallies that can be corrected, the nearest in time, but rather one that covers the
    // whole interval. May be null.
    std::shared_ptr<const Tally> nearest(Tallies tallies) const {
        std::erase_if(tallies, [&](const auto& one) {
            const std::size_t first = first_mark(*one);
            return one->revision < history_.compacted || one->revision > history_.revision ||
                   first == one->marks->size() || distance(*one) > one->keys_from[first];
        });
        const auto best = std::ranges::min_element(tallies, {}, [&](const auto& one) {
            return std::pair(one->marks->front() > interval_.begin, distance(*one));
        });
        return best != tallies.end() ? *best : nullptr;
    }

    // A result of nearest(), as of this count's revision. Nullopt if that costs more than it can
    // save.
    std::optional<Tally> corrected(const Tally& from) {
        const std::vector<std::string>& marks = *from.marks;
        const std::size_t first = first_mark(from);
        Tally out = from;
        out.revision = revision_;
        if (from.revision == revision_) return out;
        const auto [older, newer] = std::minmax(from.revision, revision_);
        std::vector<std::int64_t> created(marks.size());  // between a mark and the next
        const auto log = db_.cursor();
        for (log->seek(schema::revision_key(older + 1)); log->valid(); log->next()) {
            const auto at = schema::parse_revision_key(log->key());
            if (!at || at->revision > newer) break;
            if (++visited_ > from.keys_from[first]) return std::nullopt;
            const auto change = schema::parse_change(log->value());
            CHECK(change.has_value(), "the change at revision {} cannot be read", at->revision);
            const int growth = (change->is_delete ? 0 : 1) - (change->replaced != 0 ? 1 : 0);
            if (growth == 0 || (!interval_.unbounded && change->key >= interval_.end)) continue;
            const auto next = std::upper_bound(marks.begin(), marks.end(), change->key);
            if (next != marks.begin()) created[next - marks.begin() - 1] += growth;
        }
        std::int64_t sum = 0;
        for (std::size_t i = marks.size(); i-- > 0;) {
            sum += created[i];
            out.keys_from[i] += revision_ == newer ? sum : -sum;
        }
        return out;
    }

    // Visits the keys up to the first mark of `known`, or all, and adds that mark's number.
    std::int64_t count(const std::optional<Tally>& known) {
        schema::KeyInterval head = interval_;
        std::int64_t rest = 0;
        if (known) {
            const std::size_t first = first_mark(*known);
            head = {.begin = interval_.begin, .end = (*known->marks)[first]};
            rest = known->keys_from[first];
        }
        if (revision_ < history_.revision) {
            RecordCursor records(db_, head, revision_);
            return rest + visit(records);
        }
        KeyCursor keys(db_, head);
        keys.seek_to_first();
        return rest + visit(keys);
    }

    // What count() has found with `known`, for later counts. Null if it would save them little.
    std::shared_ptr<const Tally> improved(std::optional<Tally> known, std::int64_t keys) {
        // Fewer new marks than these do not repay copying the others.
        constexpr std::size_t kFewMarks = 3;
        if (new_marks_.size() < kFewMarks)
            return known && visited_ > 2 * kKeysPerMark
                       ? std::make_shared<const Tally>(std::move(*known))
                       : nullptr;
        Tally out{.revision = revision_};
        std::vector<std::string> marks;
        const auto add = [&](std::string mark, std::int64_t keys_from) {
            // Deletions must not leave the marks denser than this.
            if (!marks.empty() && out.keys_from.back() - keys_from < kKeysPerMark / 2) return;
            marks.push_back(std::move(mark));
            out.keys_from.push_back(keys_from);
        };
        const std::size_t first = known ? first_mark(*known) : 0;
        for (std::size_t i = 0; i < first; ++i)
            add((*known->marks)[i], known->keys_from[i]);
        for (std::string& mark : new_marks_)
            add(std::move(mark), std::exchange(keys, keys - kKeysPerMark));
        for (std::size_t i = first; known && i < known->marks->size(); ++i)
            add((*known->marks)[i], known->keys_from[i]);
        out.mark_bytes = base::heap_bytes(marks);
        out.marks = std::make_shared<const std::vector<std::string>>(std::move(marks));
        return std::make_shared<const Tally>(std::move(out));
    }

  private:
    std::int64_t distance(const Tally& tally) const { return std::abs(tally.revision - revision_); }

    // The index of the first one in the interval, or the number of marks.
    std::size_t first_mark(const Tally& tally) const {
        return std::ranges::lower_bound(*tally.marks, interval_.begin) - tally.marks->begin();
    }

    template <class Keys>
    std::int64_t visit(Keys& at) {
        std::int64_t keys = 0;
        for (; at.valid(); at.next(), ++keys) {
            if (keys % kKeysPerMark != 0 || new_mark_bytes_ > kMaxBytes) continue;
            new_mark_bytes_ += new_marks_.emplace_back(at.key()).size();
        }
        visited_ += keys;
        return keys;
    }

    const Database& db_;
    const schema::KeyInterval& interval_;
    const MvccStore::HistorySpan history_;
    const std::int64_t revision_;
    std::int64_t visited_ = 0;
    std::vector<std::string>
        new_marks_;  // the first visited key, and each kKeysPerMark-th after it
    std::size_t new_mark_bytes_ = 0;
};

KeyCounts::Count KeyCounts::count(const Database& db, const schema::KeyInterval& interval,
                                  std::int64_t revision) {
    CHECK(!interval.single);
    if (interval.empty()) return {};
    Counter counter(db, interval, revision);
    std::optional<Tally> known;
    // Inside a command, the newest revision is incomplete.
    const bool may_share = !db.has_uncommitted() && !db.writes_in_slices();
    const std::string end = interval.unbounded ? "" : interval.end;
    if (const auto tally = may_share ? counter.nearest(find(end)) : nullptr)
        known = counter.corrected(*tally);
    const std::int64_t keys = counter.count(known);
    if (auto better = may_share ? counter.improved(std::move(known), keys) : nullptr)
        keep(end, std::move(better));
    return {keys, counter.visited()};
}

KeyCounts::Tallies KeyCounts::find(const std::string& end) {
    const auto cache = by_end_.lock();
    const Tallies* found = cache->find(end);
    return found != nullptr ? *found : Tallies();
}

void KeyCounts::keep(const std::string& end, std::shared_ptr<const Tally> tally) {
    // Of two concurrent additions, one may be lost. That costs only time.
    Tallies tallies = find(end);
    std::erase_if(tallies, [&](const auto& one) { return one->revision == tally->revision; });
    tallies.push_back(std::move(tally));
    const auto bytes = [&] {
        std::size_t sum = 0;
        for (const auto& one : tallies)
            sum += sizeof(Tally) + one->mark_bytes + (one->keys_from.size() * sizeof(std::int64_t));
        return sum;
    };
    while (tallies.size() > kTalliesPerEnd || (tallies.size() > 1 && bytes() > kMaxBytes / 2))
        tallies.erase(tallies.begin());
    const std::size_t charge = bytes();
    by_end_.lock()->put(end, std::move(tallies), charge);
}

}  // namespace kvstore
