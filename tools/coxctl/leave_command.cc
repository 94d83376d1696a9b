// `coxctl leave`: removes this host's worker and control plane from their cluster.

#include <CLI/CLI.hpp>

#include "hosts/node/host_api.h"
#include "hosts/operations/leave_host.h"
#include "hosts/system/progress.h"
#include "hosts/worker/service.h"
#include "hosts/worker/worker_host.h"
#include "tools/coxctl/host_commands.h"

namespace tools {
namespace {

struct LeaveFlags : LeaveOptions {
    bool deletes_volumes = false;
} leave_flags;

base::Status leave_worker() {
    TRY(const WorkerConfig config, read_worker_config());
    TRY_VOID(remove_worker(
        {.deletes_volumes = leave_flags.deletes_volumes, .force = leave_flags.force}));
    // A node may not delete itself.
    const auto member = MasterHost::open(host_directory());
    const bool is_deleted =
        member && !leave_flags.force && call_api(*member, "DELETE", "/api/v1/nodes/" + config.name);
    say("{} is no longer a worker{}", config.name,
        is_deleted ? "" : "; run kubectl delete node " + config.name);
    if (member) say("if it joins again and should run pods, the join command needs --worker");
    return {};
}

base::Status leave() {
    leave_flags.before = [] {
        return act_on_worker(host_directory(), leave_flags.dry_run, "remove", leave_worker);
    };
    if (is_only_worker(host_directory())) return leave_flags.before();
    TRY(const MasterHost host, leave_flags.force ? MasterHost::open_for_removal(host_directory())
                                                 : MasterHost::open(host_directory()));
    return leave_host(host, leave_flags);
}

}  // namespace

void add_leave_command(CLI::App& app) {
    auto* command = host_command(
        app, "leave",
        "Remove this node from its cluster and delete its data, configuration and keys. Unless "
        "the other members have a quorum, first save a snapshot and its key.",
        leave);
    add_dry_run_flag(command, &leave_flags.dry_run);
    command->add_flag("--delete-cluster", leave_flags.deletes_cluster,
                      "Allow removing the only control-plane node, which deletes the cluster, or "
                      "with --force a node that the quorum needs.");
    command->add_flag("--delete-volumes", leave_flags.deletes_volumes,
                      "Also delete the data of this worker's local PersistentVolumes.");
    command->add_flag(
        "--force", leave_flags.force,
        "Do not change the cluster. If it still exists, it keeps this node as a member "
        "until coxctl member remove.");
}

}  // namespace tools
