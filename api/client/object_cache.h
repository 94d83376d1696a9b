#pragma once
// ObjectCache: an informer's objects by key, and their indexes. With a limit on decoded objects,
// those that are not in use are kept as shared sections, and are decoded again when they are
// read. Readers therefore hold an ObjectPtr, never just a reference, and do not compare pointers.
// Owned by an Informer and used on its loop.

#include <absl/container/btree_set.h>

#include <boost/intrusive/list.hpp>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "api/object.h"
#include "api/sections.h"

namespace api {

class ObjectCache {
  public:
    using IndexFunction = std::function<std::vector<std::string>(const Message&)>;
    using Visitor = std::function<void(const ObjectPtr&)>;

    static constexpr std::size_t kMaxDecodedBytes = 64 << 20;

    // `max_decoded` 0: nothing is ever serialized. Otherwise kMaxDecodedBytes applies too.
    explicit ObjectCache(std::size_t max_decoded) : max_decoded_(max_decoded) {}

    // Returns the object that was under `key`, or null.
    ObjectPtr put(std::string key, ObjectPtr object);
    // Returns the erased object, or null.
    ObjectPtr erase(std::string_view key);
    // Indexes the present objects, too. An index that exists stays as it is.
    void add_index(std::string_view name, IndexFunction function);

    // keys_not_put() returns the objects that have not been put since begin_replace().
    void begin_replace() { ++epoch_; }
    std::vector<std::string> keys_not_put() const;

    // Serializes the objects that have not been put or read since the previous call.
    void pack_idle();
    std::size_t decoded() const { return decoded_.size(); }

    std::size_t size() const { return entries_.size(); }
    // Null if there is none.
    ObjectPtr get(std::string_view key) const;
    // In key order. A scan does not count as use. `visit` may read the cache but not change it.
    void for_each(std::string_view key_prefix, const Visitor& visit) const;

    // The index must exist. Objects are in key order.
    std::vector<ObjectPtr> by_index(std::string_view index, const std::string& value) const;
    // As for_each().
    void for_each_by_index(std::string_view index, const std::string& value,
                           const Visitor& visit) const;
    std::size_t count_by_index(std::string_view index, const std::string& value) const;

  private:
    // Invariant: `object` or `packed` is set. It is in decoded_ if `object` is and there is a
    // limit.
    struct Entry : boost::intrusive::list_base_hook<> {
        std::string_view key;
        ObjectPtr object;
        std::optional<Sections> packed;
        std::uint32_t decoded_bytes = 0;  // while it is in decoded_
        std::uint32_t epoch = 0;
        bool used = false;
    };
    struct ByKey {
        bool operator()(const Entry* a, const Entry* b) const { return a->key < b->key; }
    };
    using Bucket = absl::btree_set<Entry*, ByKey>;
    struct Index {
        IndexFunction function;
        std::unordered_map<std::string, Bucket> buckets;
    };

    ObjectPtr peek(const Entry& entry) const;
    ObjectPtr use(Entry* entry) const;
    void unlink(Entry* entry) const;
    void pack_oldest() const;
    const Index& index(std::string_view name) const;
    const Bucket& bucket(std::string_view name, const std::string& value) const;
    void reindex(Index* index, Entry* entry, const Message* before, const Message* now);

    const std::size_t max_decoded_;
    std::unique_ptr<Message> prototype_;
    std::string_view kind_;
    mutable std::map<std::string, Entry, std::less<>> entries_;
    mutable boost::intrusive::list<Entry> decoded_;  // the least recently used first
    mutable std::size_t decoded_bytes_ = 0;
    std::map<std::string, Index, std::less<>> indexes_;
    std::uint32_t epoch_ = 0;
};

}  // namespace api
