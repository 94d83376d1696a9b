#include "client/write_barrier.h"

#include "api/util.h"

namespace api {

void WriteBarrier::wrote(WorkQueue& queue, const std::string& key, const Message& written) {
    Hold hold{.queue = &queue, .key = key, .object = key_of(written), .lists = lists_};
    queue.hold(key);
    if (version_of(written) <= revision_) return release_write(hold);
    writes_.emplace(version_of(written), std::move(hold));
}

void WriteBarrier::deleted(WorkQueue& queue, const std::string& key, const Message& object) {
    await_change(queue, key, object, 0);
}

void WriteBarrier::replaced(WorkQueue& queue, const std::string& key, const Message& object) {
    await_change(queue, key, object, version_of(object));
}

void WriteBarrier::await_change(WorkQueue& queue, const std::string& key, const Message& object,
                                std::int64_t replaced) {
    Hold hold{.queue = &queue,
              .key = key,
              .object = meta_of(object).uid(),
              .replaced = replaced,
              .lists = lists_};
    if (shows_change(key_of(object), hold)) return;
    queue.hold(key);
    changes_.emplace(key_of(object), std::move(hold));
}

bool WriteBarrier::shows_change(const std::string& object_key, const Hold& hold) const {
    const ObjectPtr cached = cache_.get(object_key);
    if (cached == nullptr || meta_of(*cached).uid() != hold.object) return true;
    return hold.replaced > 0 ? version_of(*cached) > hold.replaced : is_deleting(*cached);
}

void WriteBarrier::release_write(const Hold& hold) const {
    if (cache_.get(hold.object) == nullptr) hold.queue->add(hold.key);
    hold.queue->release(hold.key);
}

void WriteBarrier::on_event(const Message& object) {
    revision_ = version_of(object);
    while (!writes_.empty() && writes_.begin()->first <= revision_)
        release_write(writes_.extract(writes_.begin()).mapped());
    if (changes_.empty()) return;
    for (auto [it, end] = changes_.equal_range(key_of(object)); it != end;) {
        const bool is_shown = shows_change(it->first, it->second);
        if (is_shown) it->second.queue->release(it->second.key);
        it = is_shown ? changes_.erase(it) : std::next(it);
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
    std::erase_if(changes_, [this](const auto& entry) {
        const auto& [object_key, hold] = entry;
        if (!shows_change(object_key, hold) && hold.lists == lists_) return false;
        hold.queue->add(hold.key);
        hold.queue->release(hold.key);
        return true;
    });
}

}  // namespace api
