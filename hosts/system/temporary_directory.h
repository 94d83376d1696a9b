#pragma once
// A private directory that is deleted with its last reference. Blocking.

#include <cstdlib>
#include <filesystem>
#include <memory>
#include <string>

#include "base/result.h"

namespace tools {

// Its path.
using TemporaryDirectory = std::shared_ptr<const std::string>;

// In `parent`, or in the system's temporary directory.
inline base::Result<TemporaryDirectory> make_temporary_directory(
    std::filesystem::path parent = {}) {
    std::error_code ec;
    if (parent.empty()) parent = std::filesystem::temp_directory_path(ec);
    if (ec) return base::errno_error(ec.value(), "the temporary directory");
    std::string path = parent / "coxswain-check-XXXXXX";
    if (::mkdtemp(path.data()) == nullptr) return base::errno_error(errno, path);
    return TemporaryDirectory(new std::string(path), [](const std::string* made) {
        std::error_code ignored;
        std::filesystem::remove_all(*made, ignored);
        delete made;
    });
}

}  // namespace tools
