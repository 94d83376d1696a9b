#pragma once
// What coxctl itself requests from the container runtime. Blocking; main thread.

#include "hosts/worker/programs.h"

namespace tools {

// Whether the CRI runtime at that socket serves.
base::Status probe_runtime(const std::string& socket);
// The IDs of its pods' sandboxes.
base::Result<std::vector<std::string>> list_sandboxes(const std::string& socket);
// Stops and removes all its pods, with their networks.
base::Status remove_pods(const std::string& socket);

// Makes kDefaultRuntime a link to the worker's own containerd, unless it exists. A containerd that
// starts later replaces the link.
base::Status link_default_runtime();
// Removes that link, and the shims' directories beside it if they are empty.
void unlink_default_runtime();

// Imports the archives of the package and of images/ in kWorkerState, and pins their images.
class ImageImporter {
  public:
    // Those that are new or changed, or of which containerd lacks an image. A bad archive does not
    // hold up the others.
    base::Status import_missing(const WorkerView& view);

  private:
    std::map<std::string, std::vector<std::string>> names_;  // of the images, by an archive's stamp
    base::SteadyTime listed_;  // when containerd was last asked for its images
};

}  // namespace tools
