#include "apiserver/cache/recent_events.h"

#include <algorithm>
#include <unordered_map>

#include "apiserver/encryption/stored_object.h"
#include "base/check.h"
#include "kvstore/mvcc/record.h"

namespace apiserver {
namespace {

kvstore::RecordView parse(const std::string& bytes) {
    const auto record = kvstore::RecordView::parse(bytes);
    CHECK(record.has_value());
    return *record;
}

}  // namespace

std::size_t topic_hash(std::string_view topic) {
    return topic.empty() ? 0 : std::hash<std::string_view>()(topic) | 1;
}

std::string_view namespace_topic(const api::ResourceInfo& resource, std::string_view key) {
    return key.substr(0, key.find('/', resource.storage_prefix.size() + 1) + 1);
}

Topics topics_of(const CacheEvent& event) {
    const Cached& shown = event.shown();
    const bool has_moved = event.previous && event.previous->node() != shown.node();
    return {topic_hash(shown.key()), topic_hash(namespace_topic(shown.resource(), shown.key())),
            topic_hash(shown.node()), has_moved ? topic_hash(event.previous->node()) : 0};
}

void RecentEvents::begin(std::int64_t revision) {
    events_.clear();
    bytes_ = 0;
    complete_since_ = revision;
}

void RecentEvents::add(CacheEventPtr event, std::size_t objects, bool stretched) {
    bytes_ += event->shown().size();
    const Topics topics = topics_of(*event);
    events_.push_back({std::move(event), topics});
    constexpr std::size_t kBytesEach = 4096;
    const std::size_t grown = objects / 8;
    const std::size_t factor = stretched ? 8 : 1;
    while (events_.size() > std::max(factor * kRecentEvents, grown) ||
           bytes_ > std::max(factor * kRecentBytes, grown * kBytesEach)) {
        const auto& oldest = events_.front().event;
        bytes_ -= oldest->shown().size();
        complete_since_ = oldest->revision;
        events_.pop_front();
    }
}

bool RecentEvents::since(std::int64_t revision, std::vector<CacheEventPtr>* out,
                         std::string_view topic) const {
    if (revision < complete_since_) return false;
    const std::size_t wanted = topic_hash(topic);
    const auto revision_of = [](const Entry& entry) { return entry.event->revision; };
    out->clear();
    for (auto it = std::ranges::upper_bound(events_, revision, {}, revision_of);
         it != events_.end(); ++it)
        if (wanted == 0 || std::ranges::count(it->topics, wanted) > 0) out->push_back(it->event);
    return true;
}

void PastEvents::add(std::shared_ptr<const kvstore::Event> event) {
    bytes_ += event->record.size();
    events_.push_back(std::move(event));
    while (events_.size() > kRecentEvents || bytes_ > kRecentBytes) {
        bytes_ -= events_.front()->record.size();
        dropped_up_to_ = parse(events_.front()->record).mod_revision;
        events_.pop_front();
    }
}

void PastEvents::move_to(RecentEvents* out, const api::ResourceInfo& resource, std::int64_t since,
                         const CachedObjects& now) {
    out->begin(std::max(since, dropped_up_to_));
    std::unordered_map<std::string, CachedPtr> last;  // of the keys that were changed so far
    for (const auto& event : std::exchange(events_, {})) {
        const auto record = parse(event->record);
        // Left over from an interrupted recall. Its eviction would mark the unread rest as known.
        if (record.mod_revision < since) continue;
        auto made = std::make_shared<CacheEvent>();
        made->revision = record.mod_revision;
        const bool replaces = event->is_delete || record.version > 1;
        if (const auto known = last.find(event->key); known != last.end()) {
            made->previous = known->second;
        } else if (replaces && event->previous.empty()) {
            // Compacted meanwhile: nobody can be told what this changed.
            out->begin(made->revision);
        } else if (replaces) {
            const auto before = parse(event->previous);
            made->previous =
                Cached::make(resource, event->key, before.mod_revision, before.value);
        }
        if (!event->is_delete) {
            const auto there = now.find(event->key);
            // After a key rotation, it is normal that earlier revisions cannot be decrypted.
            if (there != now.end() && there->second->revision() == made->revision)
                made->object = there->second;
            else if (!is_encrypted(record.value))
                made->object =
                    Cached::make(resource, event->key, made->revision, record.value);
        }
        if (!event->is_delete && !made->object) {
            // An undecodable value is not a deletion, and no watch can resume across it.
            out->begin(made->revision);
            last[event->key] = made->previous;
            continue;
        }
        last[event->key] = made->object;
        if (!made->object && !made->previous) {
            // Nor across the deletion of such a value.
            out->begin(made->revision);
            continue;
        }
        if (!made->object) made->tombstone = made->previous->at(made->revision);
        out->add(std::move(made));
    }
    *this = {};
}

}  // namespace apiserver
