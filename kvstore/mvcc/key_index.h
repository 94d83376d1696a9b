#pragma once
// KeyIndex: the live keys by their hashes, in a table of a fixed size, with the revisions of those
// that were put since it was filled. It tells a write that its key is new, and saves a read the
// key's head. As it overflows it knows less, but it is never wrong. Pure; one thread.

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace kvstore {

class KeyIndex {
  public:
    struct Guess {
        bool is_absent = false;
        // If the key has a version of this revision, that is its newest. 0: unknown.
        std::int64_t revision = 0;
    };

    // It covers no key yet. Below 64 `bytes`, it never knows anything.
    explicit KeyIndex(std::size_t bytes = 0);

    Guess guess(std::string_view key) const;
    // Each change of the store must be noted. `is_new`: the key was absent.
    void note_put(std::string_view key, std::int64_t revision, bool is_new);
    void note_deletion(std::string_view key);

    // It is filled in the order of keys, between changes. The first key that it does not cover;
    // nothing once it covers all.
    const std::optional<std::string>& uncovered() const { return uncovered_; }
    // `key` is the first live one from uncovered() on.
    void cover(std::string_view key);
    // `has_all`: there is no further live key. Otherwise, it will know only what is put from now
    // on.
    void finish(bool has_all);
    // Of more keys, most buckets overflow.
    std::int64_t capacity() const { return std::ssize(buckets_) * std::int64_t{kSlots}; }

  private:
    static constexpr std::size_t kSlots = 8;
    // A slot has a part of the hash above the revision, or is 0. One cache line.
    struct alignas(64) Bucket {
        std::array<std::uint64_t, kSlots> slots{};
    };
    struct Place {
        std::size_t bucket = 0;
        std::uint64_t mark = 0;
        std::size_t slot = kSlots;  // that has the mark; kSlots if none does
    };

    // Nothing if it does not cover the key.
    std::optional<Place> find(std::string_view key) const;

    std::vector<Bucket> buckets_;
    // Unless this is set for a bucket, each live key that belongs there has a slot of its own.
    std::vector<bool> is_lossy_;
    std::optional<std::string> uncovered_;
};

}  // namespace kvstore
