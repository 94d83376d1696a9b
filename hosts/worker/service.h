#pragma once
// `coxctl worker`: the service that keeps a host in line with kWorkerConfig and the cluster's
// profile. It reports what fails in kWorkerStatus and on its Node. Blocking; main thread.

#include "hosts/worker/programs.h"
#include "hosts/worker/worker_config.h"

namespace tools {

// Runs until SIGTERM or SIGINT, and then stops the node programs. Pods and CoreDNS keep running.
// If its own executable is replaced, it runs the new one, and stops nothing.
base::Status serve_worker();

// The copy of the profile with which a worker starts.
base::Result<ClusterProfile> read_saved_profile();
base::Status save_profile(const ClusterProfile& cluster);

}  // namespace tools
