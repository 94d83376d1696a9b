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
// Of the marks of one tally.
constexpr std::size_t kMaxMarkBytes = KeyCounts::kMaxBytes / 4;

struct Mark {
    std::string key;
    std::int64_t keys_before = 0;
};

// Takes ascending marks, and keeps them far enough apart to fit into kMaxMarkBytes.
struct Marks {
    void add(Mark mark) {
        // Deletions must not leave the marks denser than this.
        if (!all.empty() && mark.keys_before - all.back().keys_before <= keys_per_mark / 2) return;
        bytes += sizeof(Mark) + mark.key.size();
        all.push_back(std::move(mark));
        if (bytes <= kMaxMarkBytes || all.size() == 1) return;
        keys_per_mark *= 2;
        bytes = 0;
        for (Mark& one : std::exchange(all, {}))
            add(std::move(one));
    }

    std::int64_t keys_per_mark = KeyCounts::kKeysPerMark;
    std::vector<Mark> all{};
    std::size_t bytes = 0;
};

// The shortest start of `key` that follows `before`.
std::string separator(std::string_view before, std::string_view key) {
    return std::string(key.substr(0, std::ranges::mismatch(before, key).in2 - key.begin() + 1));
}

// Inside a command, the newest revision has changes but is not recorded yet.
bool is_in_command(const Database& db, std::int64_t recorded) {
    return db.get_in_batch(schema::revision_key(recorded + 1)).has_value();
}

}  // namespace

// One count: the database as it stands, an interval, and a revision.
class KeyCounts::Counter {
  public:
    Counter(const Database& db, const schema::KeyInterval& interval, std::int64_t revision)
        : db_(db),
          interval_(interval),
          history_(MvccStore::history_span(db)),
          newest_(history_.revision + (is_in_command(db, history_.revision) ? 1 : 0)),
          revision_(revision > 0 ? revision : newest_) {}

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
    std::optional<Tally> corrected(const Tally& from) { return corrected(from, revision_); }

    // Null if `tally` is null, or of a revision that has not ended and too costly to take back.
    std::shared_ptr<const Tally> lasting(std::shared_ptr<const Tally> tally) {
        if (!tally || tally->revision <= history_.revision) return tally;
        if (first_mark(*tally) == tally->marks->size()) return nullptr;
        auto before = corrected(*tally, history_.revision);
        return before ? std::make_shared<const Tally>(std::move(*before)) : nullptr;
    }

    std::optional<Tally> corrected(const Tally& from, std::int64_t revision) {
        const std::vector<std::string>& marks = *from.marks;
        const std::int64_t saved = visited_ + from.keys_from[first_mark(from)];
        Tally out = from;
        out.revision = revision;
        if (from.revision == revision) return out;
        const auto [older, newer] = std::minmax(from.revision, revision);
        std::vector<std::int64_t> created(marks.size());  // between a mark and the next
        const auto log = db_.cursor();
        for (log->seek(schema::revision_key(older + 1)); log->valid(); log->next()) {
            const auto at = schema::parse_revision_key(log->key());
            if (!at || at->revision > newer) break;
            if (++visited_ > saved) return std::nullopt;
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
            out.keys_from[i] += revision == newer ? sum : -sum;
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
            new_marks_.keys_per_mark = known->keys_per_mark;
        }
        if (revision_ < newest_) {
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
        if (new_marks_.all.size() < kFewMarks)
            return known && visited_ > 2 * known->keys_per_mark
                       ? std::make_shared<const Tally>(std::move(*known))
                       : nullptr;
        Marks joined{new_marks_.keys_per_mark};
        const auto add_known = [&](std::size_t begin, std::size_t end) {
            for (std::size_t i = begin; i < end; ++i)
                joined.add({(*known->marks)[i], keys - known->keys_from[i]});
        };
        const std::size_t first = known ? first_mark(*known) : 0;
        add_known(0, first);
        for (Mark& mark : new_marks_.all)
            joined.add(std::move(mark));
        add_known(first, known ? known->marks->size() : 0);
        Tally out{.revision = revision_, .keys_per_mark = joined.keys_per_mark};
        std::vector<std::string> marks;
        for (Mark& mark : joined.all) {
            marks.push_back(std::move(mark.key));
            out.keys_from.push_back(keys - mark.keys_before);
        }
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
        std::string before;
        for (; at.valid(); at.next(), ++keys) {
            const std::int64_t step = new_marks_.keys_per_mark;
            if (keys % step == step - 1) before = at.key();
            if (keys % step == 0)
                new_marks_.add({keys == 0 ? interval_.begin : separator(before, at.key()), keys});
        }
        visited_ += keys;
        return keys;
    }

    const Database& db_;
    const schema::KeyInterval& interval_;
    const MvccStore::HistorySpan history_;
    const std::int64_t newest_;
    const std::int64_t revision_;
    std::int64_t visited_ = 0;
    Marks new_marks_;  // among the visited keys
};

KeyCounts::Count KeyCounts::count(const Database& db, const schema::KeyInterval& interval,
                                  std::int64_t revision) {
    CHECK(!interval.single);
    if (interval.empty()) return {};
    Counter counter(db, interval, revision);
    std::optional<Tally> known;
    CHECK(!db.writes_in_slices());
    const std::string end = interval.unbounded ? "" : interval.end;
    if (const auto tally = counter.nearest(find(end))) known = counter.corrected(*tally);
    const std::int64_t keys = counter.count(known);
    if (auto better = counter.lasting(counter.improved(std::move(known), keys)))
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
