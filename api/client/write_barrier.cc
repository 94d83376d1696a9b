#include "api/client/write_barrier.h"

#include "api/util.h"

namespace api {

void WriteBarrier::wrote(WorkQueue& queue, const std::string& key, const Message& written) {
    Hold hold{.queue = &queue, .key = key, .object = key_of(written), .lists = lists_};
    queue.hold(key);
    if (version_of(written) <= revision_) return release_write(hold);
    writes_.emplace(version_of(written), std::move(hold));
}

void WriteBarrier::deleted(WorkQueue& queue, const std::string& key, const Message& object) {
    const std::string& uid = meta_of(object).uid();
    if (shows_deletion(key_of(object), uid)) return;
    queue.hold(key);
    deletions_.emplace(key_of(object),
                       Hold{.queue = &queue, .key = key, .object = uid, .lists = lists_});
}

bool WriteBarrier::shows_deletion(const std::string& object_key, const std::string& uid) const {
    const ObjectPtr cached = cache_.get(object_key);
    return cached == nullptr || meta_of(*cached).uid() != uid || is_deleting(*cached);
}

void WriteBarrier::release_write(const Hold& hold) const {
    if (cache_.get(hold.object) == nullptr) hold.queue->add(hold.key);
    hold.queue->release(hold.key);
}

void WriteBarrier::on_event(const Message& object) {
    revision_ = version_of(object);
    while (!writes_.empty() && writes_.begin()->first <= revision_)
        release_write(writes_.extract(writes_.begin()).mapped());
    if (deletions_.empty()) return;
    for (auto [it, end] = deletions_.equal_range(key_of(object)); it != end;) {
        const bool is_shown = shows_deletion(it->first, it->second.object);
        if (is_shown) it->second.queue->release(it->second.key);
        it = is_shown ? deletions_.erase(it) : std::next(it);
    }
}

// A list shows all writes that ended before it began, unless a restore has undone them.
void WriteBarrier::end_list(std::int64_t revision) {
    revision_ = revision;
    std::erase_if(writes_, [this](const auto& entry) {
        const auto& [written, hold] = entry;
        if (written > revision_ && hold.lists == lists_) return false;
        hold.queue->add(hold.key);
        hold.queue->release(hold.key);
        return true;
    });
    std::erase_if(deletions_, [this](const auto& entry) {
        const auto& [object_key, hold] = entry;
        if (!shows_deletion(object_key, hold.object) && hold.lists == lists_) return false;
        hold.queue->add(hold.key);
        hold.queue->release(hold.key);
        return true;
    });
}

}  // namespace api
