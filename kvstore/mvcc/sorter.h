#pragma once
// Sorter: sorts any number of entries by their keys in bounded memory. What does not fit goes to an
// unnamed file in sorted runs, which are merged as they are read. The sort is stable. Blocking; one
// thread.

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/file.h"
#include "base/result.h"

namespace kvstore {

class Sorter {
  public:
    // Runs begin at `run_bytes`, and grow to eight times that, which bounds the memory.
    explicit Sorter(std::string directory, std::size_t run_bytes = std::size_t{8} << 20)
        : directory_(std::move(directory)), run_bytes_(run_bytes) {}

    // Errors are those of the file. ResourceExhausted if the disk has less than 128 MiB free, or an
    // eighth of a small one, which the datastore needs. Nothing works after an error.
    base::Status add(std::string_view key, std::string_view value);
    // After the last add(): moves to the first entry.
    base::Status finish();
    bool valid() const { return valid_; }
    base::Status next();
    // Valid until next().
    std::string_view key() const { return entry_.key; }
    std::string_view value() const { return entry_.value; }
    // Makes it as new, but keeps its memory.
    void clear();

  private:
    struct Entry {
        std::string_view key;
        std::string_view value;
    };
    // An entry in `buffer_`.
    struct Place {
        std::uint64_t start = 0;  // eight bytes of its key, after those that all keys share
        std::size_t offset = 0;
    };
    struct Run {
        std::uint64_t unread = 0;  // offsets in the file
        std::uint64_t end = 0;
        std::string buffer{};
        std::size_t taken = 0;  // of the buffer
        Entry entry{};
    };

    Entry entry_at(const Place& place) const;
    void sort();
    base::Status spill();
    // Moves it to its next entry. False at its end.
    base::Result<bool> advance(Run& run) const;
    base::Status fill(Run& run, std::size_t bytes) const;
    static bool comes_later(const Run* a, const Run* b);

    const std::string directory_;
    const std::size_t run_bytes_;
    std::string buffer_;
    std::vector<Place> places_;
    std::size_t next_place_ = 0;
    std::unique_ptr<base::UnnamedFile> file_;
    std::vector<Run> runs_;
    std::vector<Run*> heap_;  // its last one has the current entry, and is not in heap order
    Entry entry_;
    bool valid_ = false;
};

}  // namespace kvstore
