#pragma once
// Compression for caches of objects. The pods of a workload, and their Events, differ in little
// more than names and times, so each is compressed with an earlier object as its LZ4 dictionary.

#include <array>
#include <map>
#include <memory>
#include <string>
#include <string_view>

namespace api {

// Bytes that may be compressed. Immutable; any thread.
class PackedBytes {
  public:
    // Uncompressed.
    explicit PackedBytes(std::string bytes) : own_(std::move(bytes)), size_(own_.size()) {}

    // The original bytes, which are either in this object or in `buffer`.
    std::string_view unpack(std::string* buffer) const;
    // Of the original bytes.
    std::size_t size() const { return size_; }
    // How much smaller it is than the original bytes, not counting its dictionary.
    std::size_t saving() const { return own_.empty() ? 0 : size_ - own_.size(); }

  private:
    friend class Packer;
    using Dictionary = std::shared_ptr<const std::string>;
    PackedBytes(Dictionary dictionary, std::string_view block, std::size_t size)
        : dictionary_(std::move(dictionary)), own_(block), size_(size) {}

    Dictionary dictionary_;
    std::string own_;  // with a dictionary: an LZ4 block, or "" for the dictionary itself
    std::size_t size_;
};

// Chooses the dictionaries for the objects of one resource. One thread.
class Packer {
  public:
    // An object that shrinks neither to a third nor to 256 bytes becomes a dictionary. So even an
    // object that is the last user of its dictionary takes less than twice its size.
    // The `kind` Secret stays uncompressed, because a dictionary would outlive its deletion.
    PackedBytes pack(std::string_view kind, std::string bytes);

  private:
    // By size class, most recently used first. A dictionary is freed with its last object.
    std::map<std::size_t, std::array<std::weak_ptr<const std::string>, 4>> recent_;
};

}  // namespace api
