#pragma once
// A directory of manifests that a local cluster gets at its start. Blocking; main thread.

#include <string>
#include <vector>

#include "hosts/lifecycle/cluster.h"

namespace tools {

struct Manifest {
    std::string file;
    std::string api_version;
    std::string kind;
    std::string namespace_name;
    std::string name;
    std::string json;
};

// The objects in the .yaml, .yml and .json files of `directory`, in the order of the files' names.
// An error names the file.
base::Result<std::vector<Manifest>> read_manifests(const std::string& directory);

// With server-side apply. An object may precede its Namespace or its CRD, because those that fail
// are retried while others succeed. An error names the file and the object.
base::Status apply_manifests(const Cluster& cluster, std::vector<Manifest> manifests);

}  // namespace tools
