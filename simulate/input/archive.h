#pragma once
// Reads a file that may be compressed, and may be a tar or ZIP archive. Nothing is
// written to disk, links are not followed, and unwanted tar members take no memory. Blocking.
//
// Like tar, it runs xz, zstd or bzip2 for their formats. libarchive would add all their libraries
// to the static binary.

#include <functional>
#include <optional>
#include <string>

#include "base/result.h"

namespace simulate {

struct ArchiveVisitor {
    // Called with the path of each regular file.
    std::function<bool(const std::string& name)> wants;
    std::function<base::Status(const std::string& name, std::string content)> read;
};

// Visits the members of an archive, or else returns the file's content. "-" is standard input.
// InvalidArgument if it is corrupt or truncated, exceeds a limit of docs/simulate.md, or has a path
// that leaves the archive.
base::Result<std::optional<std::string>> unpack(const std::string& path,
                                                const ArchiveVisitor& visitor);

}  // namespace simulate
