#pragma once
// The simulator's input and node pools, prepared for a local cluster. coxctl gets them from
// `coxswain __fixture`, since it does not link the API server that decodes snapshots. Blocking.

#include <string>

#include "base/result.h"

namespace simulate {

// Both are JSON. The request has "manifests" (paths), "pools" (YAML texts) and "scenario" (a path,
// or ""). The response has "nodes" for hollow nodes to register, "warnings", and "objects" to
// apply, each with its "origin", its "object", and whether it is "optional" and "custom". Errors
// name the file.
base::Result<std::string> read_fixture(const std::string& request);

}  // namespace simulate
