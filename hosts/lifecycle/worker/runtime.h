#pragma once
// What coxctl itself requests from the container runtime. Blocking; main thread.

#include "hosts/lifecycle/worker/programs.h"

namespace tools {

// Whether the CRI runtime at that socket serves.
base::Status probe_runtime(const std::string& socket);
// Stops and removes all its pods, with their networks.
base::Status remove_pods(const std::string& socket);

// Imports the new and changed archives of the package and of images/ in kWorkerState, and pins
// their images. A bad archive does not hold up the others.
base::Status import_images(const WorkerView& view);

}  // namespace tools
