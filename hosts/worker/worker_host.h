#pragma once
// What the commands do with this host's worker. Blocking; main thread.

#include "hosts/node/join_options.h"
#include "hosts/worker/layout.h"

namespace tools {

// Completes `config`, which has the flags, and checks the host for it. It prints the warnings and
// changes nothing. `api` is null for a cluster that does not exist yet. The Node `replaces` may
// exist.
base::Result<WorkerConfig> plan_worker(WorkerConfig config, const ClusterProfile& cluster,
                                       const ApiEndpoint* api, const std::string& replaces = "");
// Whether a Node can have this address.
base::Status check_worker_address(const std::string& address, const ClusterProfile& cluster);
// Makes a running member a worker too, and waits until its Node is ready.
base::Status add_worker(const WorkerConfig& config, const MasterHost& member);
// Both steps, with a worker's token. A worker of that cluster only gets new credentials.
base::Status join_worker(WorkerConfig config, const JoinOptions& options);

// Whether the host has a worker to which a command with this --dir applies.
bool has_worker(const std::string& host_directory);
// Starts the service, also at boot, and waits until it reports no problem.
base::Status start_worker();
// Pods keep running, and so does CoreDNS if there are any.
base::Status stop_worker();
// None if all works.
std::vector<std::string> worker_problems();

struct WorkerRemoval {
    bool deletes_volumes = false;
    bool force = false;  // although pods cannot be stopped
};
// Stops the pods, and removes what the worker has added to the host. It keeps the operator's files,
// and can be repeated after a failure.
base::Status remove_worker(const WorkerRemoval& options);

}  // namespace tools
