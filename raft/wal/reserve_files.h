#pragma once
// ReserveFiles: a few small files in the log's directory, whose blocks are allocated while the disk
// has space. When it has none, they become segments, so the log takes the entries that free space.
// A rename needs no block, so a program that keeps filling the disk cannot take them. They outlive
// the process, and their names begin with a dot, so Disk::list() omits them. One thread; blocking.

#include <cstdint>
#include <string>
#include <utility>

namespace raft {

class ReserveFiles {
  public:
    // The size of each file, and of the segments that the log makes when space is short.
    static constexpr std::uint64_t kBytes = 1 << 20;
    static constexpr int kCount = 4;

    explicit ReserveFiles(std::string directory) : directory_(std::move(directory)) {}

    // Allocates the missing files. One that cannot be allocated stays missing.
    void refill() const;
    // Renames one to `path`. False if none is left. It reads as zeros.
    bool take(const std::string& path) const;

  private:
    std::string path_of(int number) const;

    std::string directory_;
};

}  // namespace raft
