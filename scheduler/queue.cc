#include "scheduler/queue.h"

#include <algorithm>
#include <vector>

#include "api/util.h"

namespace scheduler {

namespace {

// Whether the change is one of the spec or labels, or gives it claims; not others of the status.
bool may_matter(const api::core::Pod& before, const api::core::Pod& now) {
    if (before.metadata().uid() != now.metadata().uid()) return true;
    if (before.metadata().resourceversion() == now.metadata().resourceversion()) return false;
    const auto same_map = [](const auto& a, const auto& b) {
        return a.size() == b.size() && std::all_of(a.begin(), a.end(), [&](const auto& entry) {
                   const auto it = b.find(entry.first);
                   return it != b.end() && it->second == entry.second;
               });
    };
    const auto& claims = now.status().resourceclaimstatuses();
    const auto& had = before.status().resourceclaimstatuses();
    return !same_map(before.metadata().labels(), now.metadata().labels()) ||
           !std::equal(claims.begin(), claims.end(), had.begin(), had.end(), api::same) ||
           !api::same(before.spec(), now.spec());
}

constexpr const char* kAttemptFailed = "ScheduleAttemptFailure";

// Changes of storage and of devices are not told apart by resource, as they are upstream.
const char* event_of_change(Change::Kind kind) {
    constexpr std::pair<Change::Kind, const char*> kEvents[] = {
        {Change::kNodeAdded, "NodeAdd"},
        {Change::kNodeChanged, "NodeUpdate"},
        {Change::kNodeRemoved, "NodeDelete"},
        {Change::kPodPlaced, "AssignedPodAdd"},
        {Change::kPodChanged, "AssignedPodUpdate"},
        {Change::kPodRemoved, "AssignedPodDelete"},
        {Change::kDevices, "DeviceChange"},
        {Change::kDeviceClass, "DeviceChange"}};
    for (const auto& [known, event] : kEvents)
        if (known == kind) return event;
    return "StorageChange";
}

}  // namespace

std::chrono::milliseconds Queue::backoff_of(int attempts) const {
    auto out = options_.first_backoff;
    for (int i = 1; i < attempts && out < options_.max_backoff; ++i)
        out *= 2;
    return std::min(out, options_.max_backoff);
}

void Queue::take_out(const std::string& key, const Entry& entry) {
    switch (entry.place) {
        case Place::kActive:
            active_.erase({-entry.priority, entry.order, key});
            break;
        case Place::kBackoff:
            backoff_.erase({entry.due, key});
            break;
        case Place::kErrors:
            errors_.erase({entry.due, key});
            break;
        case Place::kUnschedulable:
            unschedulable_.erase({entry.failed_at, key});
            for (const auto* plugin : entry.refused_by) {
                const auto it = waiting_.find(plugin);
                it->second.erase(key);
                if (it->second.empty()) waiting_.erase(it);
            }
            break;
        case Place::kUnderWay:
            --under_way_;
            break;
    }
}

bool Queue::is_under_way(const std::string& key) const {
    const auto it = pods_.find(key);
    return it != pods_.end() && it->second.place == Place::kUnderWay;
}

// What exactly changed is not kept: a cycle in vain costs less.
bool Queue::missed_change(const Entry& entry) const {
    if (entry.changed) return true;
    return std::any_of(last_change_.begin(), last_change_.end(), [&](const auto& last) {
        const auto cares = [&](const Plugin* plugin) {
            return plugin == nullptr || (plugin->wakes_on() & last.first) != 0;
        };
        return last.second > entry.popped &&
               std::any_of(entry.refused_by.begin(), entry.refused_by.end(), cares);
    });
}

void Queue::activate(const std::string& key, Entry* entry, const char* event) {
    if (options_.on_enter) options_.on_enter(SubQueue::kActive, event);
    entry->place = Place::kActive;
    entry->priority = entry->pod->priority;
    entry->order = next_order_++;
    active_.insert({-entry->priority, entry->order, key});
}

// To the active ones, or first through what is left of its backoff. It is in no place now.
void Queue::release(const std::string& key, Entry* entry, Time now, const char* event) {
    const int attempts = entry->errors > 0 ? entry->errors : entry->refusals;
    entry->due = entry->failed_at + backoff_of(attempts);
    if (attempts == 0 || entry->due <= now) return activate(key, entry, event);
    if (options_.on_enter) options_.on_enter(SubQueue::kBackoff, event);
    entry->place = entry->errors > 0 ? Place::kErrors : Place::kBackoff;
    (entry->errors > 0 ? errors_ : backoff_).insert({entry->due, key});
}

void Queue::set(PodInfoPtr pod, Time now) {
    const std::string key = pod->key;
    const auto it = pods_.find(key);
    if (it == pods_.end()) {
        Entry& entry = pods_[key];
        entry.pod = std::move(pod);
        entry.history.queued = now;
        return activate(key, &entry, "UnscheduledPodAdd");
    }
    Entry& entry = it->second;
    const bool matters = may_matter(*entry.pod->pod, *pod->pod);
    entry.pod = std::move(pod);
    entry.changed = entry.changed || matters;
    if (matters) retry(key, now, "UnscheduledPodUpdate");
}

void Queue::remove(const std::string& key) {
    const auto it = pods_.find(key);
    if (it == pods_.end()) return;
    take_out(key, it->second);
    pods_.erase(it);
}

void Queue::advance(Time now) {
    for (auto* places : {&backoff_, &errors_})
        while (!places->empty() && places->begin()->first <= now) {
            const std::string key = places->begin()->second;
            places->erase(places->begin());
            activate(key, &pods_.at(key), "BackoffComplete");
        }
    while (!unschedulable_.empty() && unschedulable_.begin()->first + options_.flush <= now) {
        const std::string key = unschedulable_.begin()->second;
        retry(key, now, "UnschedulableTimeout");
    }
}

PodInfoPtr Queue::pop(Time now) {
    advance(now);
    std::string key;
    if (!active_.empty())
        key = std::get<2>(*active_.begin());
    else if (!backoff_.empty())
        key = backoff_.begin()->second;
    else
        return nullptr;
    Entry& entry = pods_.at(key);
    take_out(key, entry);
    entry.place = Place::kUnderWay;
    entry.popped = changes_;
    entry.changed = false;
    ++entry.history.attempts;
    last_popped_ = entry.history;
    ++under_way_;
    return entry.pod;
}

void Queue::refused(const std::string& key, const std::set<const Plugin*>& by, Time now,
                    Attempt attempt) {
    const auto it = pods_.find(key);
    if (it == pods_.end() || it->second.place != Place::kUnderWay) return;
    Entry& entry = it->second;
    --under_way_;
    if (attempt == Attempt::kCounts) ++entry.refusals;
    entry.errors = 0;
    entry.failed_at = now;
    entry.refused_by = by;
    if (by.empty()) entry.refused_by.insert(nullptr);
    if (missed_change(entry)) return release(key, &entry, now, kAttemptFailed);
    if (options_.on_enter) options_.on_enter(SubQueue::kUnschedulable, kAttemptFailed);
    entry.place = Place::kUnschedulable;
    unschedulable_.insert({now, key});
    for (const auto* plugin : entry.refused_by)
        waiting_[plugin].emplace(key, &entry);
}

void Queue::failed(const std::string& key, Time now) {
    const auto it = pods_.find(key);
    if (it == pods_.end() || it->second.place != Place::kUnderWay) return;
    --under_way_;
    ++it->second.errors;
    it->second.failed_at = now;
    release(key, &it->second, now, kAttemptFailed);
}

void Queue::failed_later(const std::string& key, Time now) {
    const auto it = pods_.find(key);
    if (it == pods_.end() || it->second.place == Place::kUnderWay) return;
    take_out(key, it->second);
    it->second.errors = std::max(1, it->second.refusals);
    it->second.failed_at = now;
    release(key, &it->second, now, kAttemptFailed);
}

void Queue::retry(const std::string& key, Time now, const char* event) {
    const auto it = pods_.find(key);
    if (it == pods_.end() || it->second.place != Place::kUnschedulable) return;
    take_out(key, it->second);
    release(key, &it->second, now, event);
}

void Queue::wake(const Change& change, const Cluster& cluster, Time now) {
    last_change_[change.kind] = ++changes_;
    std::set<std::string> woken;
    for (const auto& [plugin, entries] : waiting_) {
        if (plugin != nullptr && (plugin->wakes_on() & change.kind) == 0) continue;
        for (const auto& [key, entry] : entries)
            if (plugin == nullptr || plugin->may_help(change, *entry->pod, cluster))
                woken.insert(key);
    }
    for (const auto& key : woken)
        retry(key, now, event_of_change(change.kind));
}

std::optional<Queue::Time> Queue::next_due() const {
    std::optional<Time> out;
    const auto earliest = [&out](Time due) { out = out ? std::min(*out, due) : due; };
    if (!backoff_.empty()) earliest(backoff_.begin()->first);
    if (!errors_.empty()) earliest(errors_.begin()->first);
    if (!unschedulable_.empty()) earliest(unschedulable_.begin()->first + options_.flush);
    return out;
}

}  // namespace scheduler
