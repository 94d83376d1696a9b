#pragma once
// `coxswain __validate-objects`, for tools::validation_errors(). It is a process of its own,
// because a process emulates only one release. Blocking; main thread.

#include <string>

#include "api/release.h"

namespace tools {

// Reads the built-in objects through the API server of the node in `host_directory`. Returns a line
// for each error that `release` would report if the object were created. It skips Pods and Events,
// which are never created again.
base::Result<std::string> validate_objects(const std::string& host_directory, api::Release release);

}  // namespace tools
