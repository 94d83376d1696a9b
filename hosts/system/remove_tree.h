#pragma once
// Listing and deleting directories, in which volumes may be mounted. Blocking; any thread.

#include <filesystem>
#include <vector>

#include "base/result.h"

namespace tools {

// Absolute and normalized, so the same with and without a slash at the end. Links stay.
inline std::string normal_directory(const std::string& path) {
    return (std::filesystem::absolute(path) / "").lexically_normal().parent_path();
}

// Sorted. None if the directory is missing.
std::vector<std::filesystem::path> entries_of(const std::filesystem::path& directory);

// Like rm -rf, but it enters no mount point, not even a bind mount of the same file system or
// `path` itself, and follows no symbolic link below the parent of `path`. It deletes what it can,
// and returns the first error. A missing `path` is no error.
base::Status remove_tree(const std::filesystem::path& path);

// False if that is unknown, as before Linux 5.8.
bool is_mount_point(const std::string& path);

}  // namespace tools
