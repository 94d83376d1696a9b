#pragma once
// What containerd needs for the cluster's Registries. Pure.

#include "hosts/objects/registries.h"

namespace tools {

// By their paths below a directory of containerd's registry.config_path.
std::map<std::string, std::string> registry_files(const Registries& registries);
// TOML tables for the end of containerd's configuration. `plugin` is the one that pulls images.
std::string registry_credentials(const Registries& registries, const std::string& plugin);

}  // namespace tools
