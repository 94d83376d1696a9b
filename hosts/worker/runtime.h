#pragma once
// What coxctl itself requests from the container runtime. Blocking; main thread.

#include "hosts/worker/programs.h"

namespace tools {

// Whether the CRI runtime at that socket serves.
base::Status probe_runtime(const std::string& socket);
// Stops and removes all its pods, with their networks.
base::Status remove_pods(const std::string& socket);

// Makes kDefaultRuntime a link to the worker's own containerd, unless it exists. A containerd that
// starts later replaces the link.
base::Status link_default_runtime();
// Removes that link, and the shims' directories beside it if they are empty.
void unlink_default_runtime();

// Imports the new and changed archives of the package and of images/ in kWorkerState, and pins
// their images. A bad archive does not hold up the others.
base::Status import_images(const WorkerView& view);

}  // namespace tools
