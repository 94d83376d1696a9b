// How the WatchHub's watchers catch up from the history.

#include <algorithm>

#include "base/planted.h"
#include "kvstore/core/watch_state.h"

namespace kvstore {
namespace {

// What a scan reads in one turn of the loop.
constexpr std::size_t kSliceChanges = 10'000;
constexpr std::size_t kSliceEvents = 512;
constexpr std::size_t kSliceBytes = 1 << 20;
// Each scan visits all its watchers, so the slices grow with their number.
constexpr std::size_t kWatchersPerSlice = 20'000;
// Beside its texts.
constexpr std::size_t kEventBytes = 160;
constexpr std::size_t kKeptScans = 8;

}  // namespace

std::int64_t WatchHub::oldest_for(const Watcher& w) const {
    return w.claim ? store_.intact_revision() : store_.compacted_revision();
}

std::int64_t WatchHub::scan_oldest() const {
    return scan_->has_claim ? store_.intact_revision() : store_.compacted_revision();
}

// Scans begin in turn with the watcher that is furthest behind, and with the one that is least. The
// former collects all others on its way, and the latter need not wait for that.
bool WatchHub::begin_scan() {
    std::vector<Watcher*> ready;
    for (const auto& [sink, watchers] : behind_)
        if (watchers.begin()->second->sink->ready())
            for (const auto& [id, watcher] : watchers)
                ready.push_back(watcher);
    if (ready.empty()) return false;
    const bool takes_oldest = ++scans_ % 2 == 1;
    const Watcher* lead = nullptr;
    for (const Watcher* w : ready)
        if (w->next_revision >= oldest_for(*w) &&
            (lead == nullptr || (w->next_revision < lead->next_revision) == takes_oldest))
            lead = w;
    scan_ = std::make_unique<Scan>();
    if (lead != nullptr) scan_->from = scan_->at.revision = lead->next_revision;
    const auto kept = std::ranges::find_if(kept_, [&](const Kept& one) {
        return lead != nullptr && one.audience == lead->audience() && one.from <= scan_->from &&
               scan_->from <= one.batch->revision;
    });
    for (Watcher* w : ready) {
        w->is_compacted = w->next_revision < oldest_for(*w);
        const bool joins = !w->is_compacted && w->next_revision >= scan_->from &&
                           (kept == kept_.end() || w->audience() == kept->audience);
        if (!joins && !w->is_compacted) continue;
        w->scan_place = scan_->watchers.size();
        scan_->watchers.push_back(w);
        if (!joins) continue;
        scan_->kinds.insert(w->audience().second);
        scan_->has_claim = scan_->has_claim || w->claim != nullptr;
        Missed& missed = scan_->missed[w->audience()];
        missed.from = std::min(missed.from, w->next_revision);
    }
    if (lead == nullptr) scan_->next = 0;
    if (kept != kept_.end()) {
        scan_->missed[kept->audience].batch = kept->batch;
        scan_->next = kept->batch->revision + 1;
    }
    return true;
}

std::size_t WatchHub::gather(schema::RevisionKey at, const schema::Change& change) {
    Scan& scan = *scan_;
    std::shared_ptr<const Event> event;
    const auto add = [&](Missed& missed, unsigned kind) {
        if (at.revision < missed.from || missed.is_postponed ||
            (kind & (change.is_delete ? kNoDelete : kNoPut)) != 0)
            return;
        missed.is_postponed =
            !missed.first && scan.has_large_revision && scan.bytes > max_revision_bytes;
        if (missed.is_postponed) return;
        missed.first = missed.first.value_or(at);
        missed.last = at;
        if (missed.is_large) return;
        if (!event) event = std::make_shared<const Event>(store_.event_of(at.revision, change));
        const bool wants_previous = (kind & kPrevious) != 0;
        if (wants_previous && event->previous.empty())
            event->previous = store_.previous_of(at.revision, *event, scan_oldest());
        const std::size_t bytes = kEventBytes + event->key.size() + event->record.size() +
                                  (wants_previous ? event->previous.size() : 0);
        missed.batch->events.push_back({at.revision, event});
        missed.bytes += bytes;
        scan.bytes += bytes;
        const std::size_t limit = (kind & kFragment) != 0
                                      ? std::min(kSliceBytes, max_revision_bytes)
                                  : wants_previous ? max_revision_bytes
                                                   : max_plain_revision_bytes;
        if (at.revision > scan.from || missed.bytes <= limit || missed.batch->events.size() == 1)
            return;
        missed.is_large = scan.has_large_revision = true;
        missed.batch->events = {};
        scan.bytes -= std::exchange(missed.bytes, 0);
    };
    each_group_of(change.key, [&](Group& group) {
        for (const unsigned kind : scan.kinds)
            if (const auto it = scan.missed.find({&group, kind}); it != scan.missed.end())
                add(it->second, kind);
    });
    return event ? event->record.size() + event->previous.size() : 0;
}

void WatchHub::read_on() {
    ++history_reads_;
    Scan& scan = *scan_;
    const std::size_t slices = 1 + (scan.watchers.size() / kWatchersPerSlice);
    const std::size_t max_bytes = std::min(kSliceBytes, max_revision_bytes);
    std::size_t changes = 0;
    std::size_t events = 0;
    std::size_t bytes = 0;
    scan.next = store_.revision() + 1;
    store_.visit_changes(scan.at, [&](schema::RevisionKey at, const schema::Change& change) {
        if (at.sub > 0 && base::planted(base::PlantedBug::kRevisionSplit)) {
            scan.next = at.revision + 1;
            return false;
        }
        const bool is_full = changes >= slices * kSliceChanges || events >= slices * kSliceEvents ||
                             bytes >= max_bytes;
        if (at.revision > scan.from && (is_full || scan.has_large_revision)) {
            scan.next = at.revision;
            return false;
        }
        if (is_full) {
            scan.has_large_revision = true;
            scan.at = at;
            scan.next.reset();
            return false;
        }
        const std::size_t read = gather(at, change);
        ++changes;
        events += read > 0 ? 1 : 0;
        bytes += read;
        return true;
    });
    if (scan.next) end_reading();
}

void WatchHub::end_reading() {
    const std::int64_t next = scan_->next.value_or(0);
    for (auto& [audience, missed] : scan_->missed) {
        auto& events = missed.batch->events;
        while (!events.empty() && events.back().revision >= next)
            events.pop_back();
        missed.batch->revision = next - 1;
    }
    // In the order of the watchers, because that of addresses would make two runs differ.
    std::size_t added = 0;
    for (const Watcher* w : scan_->watchers) {
        if (added == kKeptScans) break;
        if (w == nullptr || w->group->size == 1 || w->is_compacted) continue;
        const Missed& missed = scan_->missed.at(w->audience());
        if (missed.is_large || missed.is_postponed || missed.bytes > 2 * kSliceBytes ||
            std::ranges::count(kept_, missed.batch, &Kept::batch) > 0)
            continue;
        if (kept_.size() == kKeptScans) kept_.pop_front();
        kept_.push_back({w->audience(), missed.from, missed.batch});
        ++added;
    }
}

void WatchHub::hand_missed(Watcher& w) {
    if (!w.sink->ready()) return;
    const auto cancel = [&](std::int64_t first_revision) {
        WatchSink* sink = w.sink;
        const std::int64_t tag = w.request.tag;
        remove(w.id);
        sink->compacted(tag, first_revision);
    };
    if (w.is_compacted) return cancel(store_.compacted_revision());
    const Missed& missed = scan_->missed.at(w.audience());
    const std::int64_t next = scan_->next.value_or(0);
    if (missed.is_postponed) return;
    const bool is_large = missed.is_large && w.next_revision == scan_->from;
    if (is_large && !w.request.fragment) return cancel(w.next_revision + 1);
    const WatchBatchPtr batch = part_of(missed.batch, w);
    w.next_revision = std::max(w.next_revision, next);
    const HistoryClaim claim = w.claim;
    if (w.next_revision > store_.revision()) be_synced(w);
    if (batch) w.sink->deliver(w.request.tag, batch);
    if (is_large)
        w.sink->deliver_large(
            w.request.tag,
            RevisionReader(store_,
                           {missed.first.value_or(missed.last), missed.last, w.interval,
                            w.request.no_put, w.request.no_delete, w.request.previous, claim}));
}

bool WatchHub::catch_up() {
    // The rest of its revision may be gone.
    if (scan_ && !scan_->next && scan_->from < scan_oldest()) scan_ = nullptr;
    if (!scan_ && !begin_scan()) return false;
    if (!scan_->next) read_on();
    if (!scan_->next) return true;
    for (std::size_t left = slice; left > 0 && scan_->handed < scan_->watchers.size(); --left)
        if (Watcher* w = scan_->watchers[scan_->handed++]) hand_missed(*w);
    if (scan_->handed == scan_->watchers.size()) scan_ = nullptr;
    return scan_ || !behind_.empty();
}

}  // namespace kvstore
