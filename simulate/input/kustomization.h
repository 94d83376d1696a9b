#pragma once
// Directories with a kustomization. Blocking.

#include <filesystem>
#include <optional>
#include <string>
#include <vector>

#include "base/result.h"

namespace simulate {

struct ManifestText {
    std::string origin;  // for errors
    std::string text;
};

// Whether the file has one of the names that Kustomize looks for.
bool is_kustomization(const std::filesystem::path& file);
// The kustomization that `path` is, or that the directory `path` has.
std::optional<std::filesystem::path> find_kustomization(const std::filesystem::path& path);
// The manifests that it stands for. One that only lists files is read directly. Any other needs
// kubectl or kustomize in PATH, whose messages go to standard error. Errors name the file.
base::Result<std::vector<ManifestText>> render_kustomization(const std::filesystem::path& file);

}  // namespace simulate
