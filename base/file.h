#pragma once
// Helpers with files, for start-up, configuration and tools: blocking, so never on a loop that
// serves requests.

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "base/result.h"

namespace base {

// How many files and sockets this process may have open; the first call raises that as far as the
// system allows. Never less than 64.
std::size_t max_open_files();

// The whole content. NotFound, PermissionDenied, … with the path in the message.
Result<std::string> read_file(const std::string& path);
// Replaces `path` by a file with `content`, whole or not at all: written beside it, synced,
// renamed, directory synced. `mode` is the permission bits of a new file (use 0600 for keys).
// Also removes the temporary files of writes to `path` that crashed more than ten minutes ago.
Status write_file_atomic(const std::string& path, std::string_view content, unsigned mode = 0644);
// All of it. `path` names the file in errors.
Status write_all(int fd, std::string_view bytes, const std::string& path);
// A file's bytes as they lie in the page cache, read only. The file must not become shorter.
class Mapping {
  public:
    // A whole file. Errors as of read_file(); InvalidArgument where it is no regular file.
    static Result<Mapping> open(const std::string& path);
    // The first `bytes` of an open file, which may then be closed.
    static Result<Mapping> of(int fd, std::size_t bytes, const std::string& path);
    Mapping() = default;
    ~Mapping();
    Mapping(Mapping&& other) noexcept : bytes_(std::exchange(other.bytes_, {})) {}
    Mapping& operator=(Mapping&& other) noexcept {
        std::swap(bytes_, other.bytes_);
        return *this;
    }

    std::string_view bytes() const { return bytes_; }

  private:
    explicit Mapping(std::string_view bytes) : bytes_(bytes) {}
    std::string_view bytes_;
};

// A file without a name, which is gone with this.
class UnnamedFile {
  public:
    // In this directory's file system.
    static Result<std::unique_ptr<UnnamedFile>> open(const std::string& directory);
    ~UnnamedFile();
    UnnamedFile(const UnnamedFile&) = delete;
    UnnamedFile& operator=(const UnnamedFile&) = delete;

    int fd() const { return fd_; }
    // What it is called in errors.
    const std::string& path() const { return path_; }
    // `bytes` from `at` on. DataLoss when it is shorter.
    Result<std::string> read(std::uint64_t at, std::size_t bytes) const;

  private:
    UnnamedFile(int fd, std::string path) : fd_(fd), path_(std::move(path)) {}
    int fd_;
    std::string path_;
};

// Says that this process uses the directory at `path`, there or not, for as long as this lives.
// Whoever renames the directory while it is in use, and puts another in its place, is told so: the
// process goes on writing by that path.
class PlaceInUse {
  public:
    // Unavailable: another process does. Where the system does not let one say so, nothing is said.
    static Result<std::unique_ptr<PlaceInUse>> claim(const std::string& path);
    ~PlaceInUse();
    PlaceInUse(const PlaceInUse&) = delete;
    PlaceInUse& operator=(const PlaceInUse&) = delete;

  private:
    explicit PlaceInUse(int fd) : fd_(fd) {}
    int fd_;
};

// What was made, renamed or removed in it is durable. "": the present directory.
Status sync_directory(const std::string& path);
// Makes the directory and its parents; no error when it is there.
Status make_directories(const std::string& path, unsigned mode = 0755);
// Of the file system that `path` lies in, in bytes: what an ordinary user may still take, and what
// there is altogether. Endless where it does not say (a tmpfs without a limit, some of FUSE).
struct DiskSpace {
    std::uint64_t free = UINT64_MAX;
    std::uint64_t total = UINT64_MAX;
};
DiskSpace disk_space(const std::string& path);
inline std::uint64_t free_bytes(const std::string& path) {
    return disk_space(path).free;
}

}  // namespace base
