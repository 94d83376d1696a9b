#include "api/client/object_cache.h"

#include "api/shared_spec.h"
#include "api/util.h"
#include "base/quarantine.h"

namespace api {

ObjectPtr ObjectCache::put(std::string key, ObjectPtr object) {
    if (prototype_ == nullptr) {
        prototype_.reset(object->New());
        kind_ = object->GetDescriptor()->name();
    }
    const auto [it, is_new] = entries_.try_emplace(std::move(key));
    Entry& entry = it->second;
    ObjectPtr before = is_new ? nullptr : peek(entry);
    entry.key = it->first;
    entry.epoch = epoch_;
    entry.object = std::move(object);
    entry.packed.reset();
    unlink(&entry);
    for (auto& [name, one] : indexes_)
        reindex(&one, &entry, before.get(), entry.object.get());
    use(&entry);
    return before;
}

ObjectPtr ObjectCache::erase(std::string_view key) {
    const auto it = entries_.find(key);
    if (it == entries_.end()) return nullptr;
    Entry& entry = it->second;
    ObjectPtr before = peek(entry);
    for (auto& [name, one] : indexes_)
        reindex(&one, &entry, before.get(), nullptr);
    unlink(&entry);
    entries_.erase(it);
    return before;
}

void ObjectCache::add_index(std::string_view name, IndexFunction function) {
    if (indexes_.contains(name)) return;
    Index& added = indexes_[std::string(name)];
    added.function = std::move(function);
    const base::ActivityPause pause;
    for (auto& [key, entry] : entries_)
        reindex(&added, &entry, nullptr, peek(entry).get());
}

void ObjectCache::reindex(Index* index, Entry* entry, const Message* before, const Message* now) {
    const base::Activity activity("indexing ", kind_, " ", entry->key);
    if (base::is_quarantined()) return;
    auto old_values = before == nullptr ? std::vector<std::string>() : index->function(*before);
    auto new_values = now == nullptr ? std::vector<std::string>() : index->function(*now);
    if (old_values == new_values) return;
    for (const auto& value : old_values) {
        const auto it = index->buckets.find(value);
        if (it == index->buckets.end()) continue;
        it->second.erase(entry);
        if (it->second.empty()) index->buckets.erase(it);
    }
    for (auto& value : new_values)
        index->buckets[std::move(value)].insert(entry);
}

std::vector<std::string> ObjectCache::keys_not_put() const {
    std::vector<std::string> out;
    for (const auto& [key, entry] : entries_)
        if (entry.epoch != epoch_) out.push_back(key);
    return out;
}

ObjectPtr ObjectCache::peek(const Entry& entry) const {
    if (entry.object != nullptr) return entry.object;
    CHECK(entry.packed.has_value());
    ObjectPtr object = decode_shared(*prototype_, entry.packed->join());
    CHECK(object != nullptr, "cannot decode the serialized {}", entry.key);
    return object;
}

ObjectPtr ObjectCache::use(Entry* entry) const {
    if (max_decoded_ == 0) return entry->object;
    entry->object = peek(*entry);
    entry->used = true;
    if (!entry->is_linked())
        entry->decoded_bytes = static_cast<std::uint32_t>(decoded_bytes(entry->object));
    unlink(entry);
    decoded_.push_back(*entry);
    decoded_bytes_ += entry->decoded_bytes;
    ObjectPtr out = entry->object;
    while (decoded_.size() > max_decoded_ || decoded_bytes_ > kMaxDecodedBytes)
        pack_oldest();
    return out;
}

void ObjectCache::unlink(Entry* entry) const {
    if (!entry->is_linked()) return;
    decoded_.erase(decoded_.iterator_to(*entry));
    decoded_bytes_ -= entry->decoded_bytes;
}

void ObjectCache::pack_oldest() const {
    Entry& entry = decoded_.front();
    if (!entry.packed) {
        const std::string bytes = stable_bytes(*entry.object);
        entry.packed = Sections::of_message(*entry.object->GetDescriptor(), bytes);
        if (!entry.packed) entry.packed = Sections::of_text(bytes);
    }
    entry.object.reset();
    unlink(&entry);
}

void ObjectCache::pack_idle() {
    while (!decoded_.empty() && !decoded_.front().used)
        pack_oldest();
    for (Entry& entry : decoded_)
        entry.used = false;
}

ObjectPtr ObjectCache::get(std::string_view key) const {
    const auto it = entries_.find(key);
    return it == entries_.end() ? nullptr : use(&it->second);
}

void ObjectCache::for_each(std::string_view key_prefix, const Visitor& visit) const {
    for (auto it = entries_.lower_bound(key_prefix);
         it != entries_.end() && it->first.starts_with(key_prefix); ++it)
        visit(peek(it->second));
}

const ObjectCache::Index& ObjectCache::index(std::string_view name) const {
    const auto it = indexes_.find(name);
    CHECK(it != indexes_.end(), "no index {}", name);
    return it->second;
}

const ObjectCache::Bucket& ObjectCache::bucket(std::string_view name,
                                               const std::string& value) const {
    static const Bucket kEmpty;
    const auto& buckets = index(name).buckets;
    const auto it = buckets.find(value);
    return it == buckets.end() ? kEmpty : it->second;
}

std::vector<ObjectPtr> ObjectCache::by_index(std::string_view name,
                                             const std::string& value) const {
    const Bucket& entries = bucket(name, value);
    std::vector<ObjectPtr> out;
    out.reserve(entries.size());
    for (Entry* entry : entries)
        out.push_back(use(entry));
    return out;
}

void ObjectCache::for_each_by_index(std::string_view name, const std::string& value,
                                    const Visitor& visit) const {
    for (const Entry* entry : bucket(name, value))
        visit(peek(*entry));
}

std::size_t ObjectCache::count_by_index(std::string_view name, const std::string& value) const {
    return bucket(name, value).size();
}

}  // namespace api
