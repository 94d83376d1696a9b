#pragma once
// Files: what the store does with whole files and directories beside those of LevelDB. Blocking;
// any thread. The operating system's, or the simulator's twin.

#include <string>
#include <string_view>
#include <vector>

#include "base/file.h"
#include "base/result.h"

namespace kvstore {

class Files {
  public:
    virtual ~Files() = default;
    // The whole content; NotFound.
    virtual base::Result<std::string> read(const std::string& path) = 0;
    // The same in the memory of `out`, for a file that does not change. DataLoss if the disk cannot
    // give it back.
    virtual base::Status read_into(const std::string& path, std::string* out) {
        TRY(*out, read(path));
        return {};
    }
    // Whole or not at all, durable when it returns.
    virtual base::Status write_atomic(const std::string& path, std::string_view content) = 0;
    // With its parents; no error when it is there. Afterwards, only its owner has access to it and
    // to what it holds.
    virtual base::Status make_directories(const std::string& path) = 0;
    // Names of the directories in a directory, sorted.
    virtual base::Result<std::vector<std::string>> directories_in(const std::string& path) = 0;
    // The same for its files.
    virtual base::Result<std::vector<std::string>> files_in(const std::string& path) = 0;
    // Gives a file a second name. NotFound if it is gone.
    virtual base::Status link(const std::string& from, const std::string& to) = 0;
    // A file, or a directory with all that is in it; no error when there is none.
    virtual base::Status remove_all(const std::string& path) = 0;
    virtual base::Status rename(const std::string& from, const std::string& to) = 0;
    // Makes the names in a directory durable.
    virtual base::Status sync_directory(const std::string& path) = 0;
    virtual bool exists(const std::string& path) = 0;
    // Of the disk that `path` lies on.
    virtual base::DiskSpace space(const std::string& path) = 0;
    // Makes a file that takes so many bytes and says nothing. At once, or not at all.
    virtual base::Status reserve(const std::string& path, std::uint64_t bytes) = 0;

    static Files& of_system();
};

}  // namespace kvstore
