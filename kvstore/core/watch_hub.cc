#include "kvstore/core/watch_hub.h"

#include <algorithm>
#include <utility>

#include "kvstore/core/watch_state.h"

namespace kvstore {

WatchHub::WatchHub(const MvccStore& store) : store_(store) {}
WatchHub::~WatchHub() = default;

std::int64_t WatchHub::add(const Request& request, WatchSink* sink) {
    auto watcher = std::make_unique<Watcher>();
    Watcher& w = *watcher;
    w.id = next_id_++;
    w.request = request;
    w.interval = schema::KeyInterval::of(request.key, request.range_end);
    w.sink = sink;
    w.next_revision = request.start_revision > 0 ? request.start_revision : store_.revision() + 1;
    watchers_.emplace(w.id, std::move(watcher));
    SinkEntry& entry = sinks_[sink];
    if (++entry.watchers == 1) entry.number = next_sink_++;
    w.sink_number = entry.number;
    index(w);
    if (w.next_revision <= store_.revision()) fall_behind(w);
    return w.id;
}

void WatchHub::remove(std::int64_t id) {
    auto it = watchers_.find(id);
    if (it == watchers_.end()) return;
    Watcher& w = *it->second;
    if (scan_ && w.scan_place < scan_->watchers.size() && scan_->watchers[w.scan_place] == &w)
        scan_->watchers[w.scan_place] = nullptr;
    be_synced(w);
    unindex(w);
    const auto entry = sinks_.find(w.sink);
    if (--entry->second.watchers == 0) sinks_.erase(entry);
    watchers_.erase(it);
}

KeySpan WatchHub::span_of(const Watcher& w) {
    return {w.interval.begin, w.interval.end, w.interval.unbounded};
}

void WatchHub::index(Watcher& w) {
    Group& group = w.interval.single ? by_key_[w.interval.begin] : by_interval_[span_of(w)];
    w.place = group.watchers.size();
    group.watchers.push_back(&w);
    ++group.size;
    w.group = &group;
    if (w.request.previous) ++group.want_previous;
}

void WatchHub::unindex(Watcher& w) {
    Group& group = *w.group;
    group.watchers[w.place] = nullptr;
    if (w.request.previous) --group.want_previous;
    if (--group.size > 0) return;
    std::erase_if(kept_, [&](const Kept& kept) { return kept.audience.first == &group; });
    if (scan_)
        for (const unsigned kind : scan_->kinds)
            scan_->missed.erase({&group, kind});
    std::erase(handing_, &group);
    if (w.interval.single)
        by_key_.erase(w.interval.begin);
    else
        by_interval_.erase(span_of(w));
}

void WatchHub::fall_behind(Watcher& w) {
    if (std::exchange(w.is_behind, true)) return;
    behind_[w.sink_number][w.id] = &w;
}

void WatchHub::be_synced(Watcher& w) {
    w.claim = nullptr;
    if (!std::exchange(w.is_behind, false)) return;
    const auto entry = behind_.find(w.sink_number);
    entry->second.erase(w.id);
    if (entry->second.empty()) behind_.erase(entry);
    if (behind_.empty()) kept_.clear();
}

void WatchHub::offer(Group& group, const RevisionEventsPtr& owner, const Event& event) {
    auto& batch = group.batch;
    if (batch.events.empty()) offered_.push_back(&group);
    batch.events.push_back({owner->revision, {owner, &event}});
    if (group.want_previous == 0 || event.replaced == 0 || !event.previous.empty()) return;
    if (previous_bytes_ > max_revision_bytes) {
        batch.lacks_previous = true;
        return;
    }
    event.previous = store_.version(event.key, event.replaced);
    previous_bytes_ += event.previous.size();
}

// What of a batch a watcher is handed: all of it, as most are, or what it wants. Null: nothing.
WatchBatchPtr WatchHub::part_of(const WatchBatchPtr& batch, const Watcher& w) {
    if (batch->events.empty()) return nullptr;
    if (w.wants_all() && w.next_revision <= batch->events.front().revision) return batch;
    auto some = std::make_shared<WatchBatch>();
    some->revision = batch->revision;
    for (const auto& entry : batch->events)
        if (w.wants(*entry.event) && entry.revision >= w.next_revision)
            some->events.push_back(entry);
    return some->events.empty() ? nullptr : some;
}

void WatchHub::hand(Watcher& w, const WatchBatchPtr& all) {
    // One that waits for the future misses nothing.
    if (w.is_behind || w.next_revision > all->revision) return;
    // A sink that is not ready gets none of it, and reads it from history later.
    if (!w.sink->ready() || (all->lacks_previous && w.request.previous)) {
        w.next_revision = std::max(w.next_revision, all->events.front().revision);
        return fall_behind(w);
    }
    const auto batch = part_of(all, w);
    if (!batch) return;
    w.next_revision = all->revision + 1;
    w.sink->deliver(w.request.tag, batch);
}

// What is for one sink is handed to it in a row, so that it leaves in few pieces. A sort for each
// eighth that is new, or gap for each that is there, is paid for by who came and went.
void WatchHub::tidy(Group& group) {
    auto& watchers = group.watchers;
    const std::size_t all = watchers.size();
    if (all <= 2 * group.size && (all - group.in_order) * 8 <= all) return;
    std::erase(watchers, nullptr);
    std::stable_sort(watchers.begin(), watchers.end(), [](const Watcher* a, const Watcher* b) {
        return a->sink_number < b->sink_number;
    });
    for (std::size_t i = 0; i < watchers.size(); ++i)
        watchers[i]->place = i;
    group.in_order = watchers.size();
}

std::size_t WatchHub::hand_out(Group& group, std::size_t budget) {
    for (; budget > 0 && group.handed < group.watchers.size(); --budget)
        if (Watcher* w = group.watchers[group.handed++]) hand(*w, group.handing);
    if (group.handed == group.watchers.size()) group.handing = nullptr;
    return budget;
}

void WatchHub::hand_out(std::size_t budget) {
    while (budget > 0 && !handing_.empty()) {
        Group& group = *handing_.front();
        budget = hand_out(group, budget);
        if (!group.handing) handing_.pop_front();
    }
}

void WatchHub::notify(const std::vector<RevisionEventsPtr>& batch) {
    if (batch.empty() || watchers_.empty()) return;
    previous_bytes_ = 0;
    for (const auto& owner : batch)
        for (const auto& event : owner->events)
            each_group_of(event.key, [&](Group& group) { offer(group, owner, event); });
    for (Group* group : std::exchange(offered_, {})) {
        // Who is slower than the changes come gets them one batch after the other all the same.
        if (group->handing)
            hand_out(*group, SIZE_MAX);
        else
            handing_.push_back(group);
        tidy(*group);
        group->batch.revision = batch.back()->revision;
        group->handing = std::make_shared<const WatchBatch>(std::exchange(group->batch, {}));
        group->handed = 0;
    }
    hand_out(wants_pump ? slice : SIZE_MAX);
    if (wants_pump && (!handing_.empty() || previous_bytes_ > max_revision_bytes)) wants_pump();
}

bool WatchHub::pump() {
    if (!handing_.empty()) {
        hand_out(slice);
        return !handing_.empty() || !behind_.empty();
    }
    return catch_up();
}

bool WatchHub::watches(const schema::KeyInterval& keys) const {
    return std::any_of(watchers_.begin(), watchers_.end(),
                       [&](const auto& w) { return w.second->interval.overlaps(keys); });
}

void WatchHub::reset(std::int64_t previous_revision, const schema::KeyInterval& keys) {
    settle();
    for (auto& [id, w] : watchers_) {
        if (!w->interval.overlaps(keys)) continue;
        if (!w->is_behind) w->next_revision = std::max(w->next_revision, previous_revision + 1);
        if (w->is_behind || w->next_revision > store_.revision()) continue;
        w->claim = owed_;
        fall_behind(*w);
    }
    if (wants_pump && !behind_.empty()) wants_pump();
}

std::size_t WatchHub::behind() const {
    std::size_t sum = 0;
    for (const auto& [sink, watchers] : behind_)
        sum += watchers.size();
    return sum;
}

bool WatchHub::synced(std::int64_t watcher) const {
    auto it = watchers_.find(watcher);
    if (it == watchers_.end() || it->second->is_behind) return false;
    const Group& group = *it->second->group;
    return !group.handing || it->second->place < group.handed;
}

}  // namespace kvstore
