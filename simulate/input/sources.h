#pragma once
// Where the objects of a simulation come from. Blocking.

#include <functional>
#include <string>

#include "simulate/input/input.h"

namespace simulate {

// Adds a YAML or JSON file, a directory or an archive of them, a kustomization, or a snapshot. "-"
// is standard input. In a directory or archive, files without Kubernetes objects are skipped and
// noted. Errors name the file.
base::Status read_path(const std::string& path, Input* input);

struct LiveCluster {
    std::string kubeconfig;
    std::string context;  // "": the current one
};

// Adds the objects that affect scheduling and eviction. It only lists, and never requests Secrets
// or ConfigMaps. A kind that it may not list becomes a doubt.
base::Status read_live(const LiveCluster& cluster, const Progress& progress, Input* input);

}  // namespace simulate
