// `coxctl recover`, `restore` and `standby promote`.

#include <CLI/CLI.hpp>

#include "hosts/lifecycle/recovery.h"
#include "tools/coxctl/host_commands.h"

namespace tools {
namespace {

RecoveryOptions flags;

CLI::App* command(CLI::App& app, int* exit_code, const char* name, const char* help,
                  base::Status (*run)(const RecoveryOptions&)) {
    auto* sub = host_command(
        app, exit_code, name, help, [run] { return run(flags); }, &flags.host.directory);
    sub->add_option("--masters", flags.masters,
                    "Planned number of control-plane nodes, including this one. The printed join "
                    "token admits the others.")
        ->check(CLI::Range(1, 99))
        ->capture_default_str();
    return sub;
}

void add_force(CLI::App* sub) {
    sub->add_flag("--force", flags.force, "Proceed even if the cluster appears to have quorum.");
}

}  // namespace

void add_promote_command(CLI::App& standby, int* exit_code) {
    add_force(command(standby, exit_code, "promote",
                      "Turn this standby into the first control-plane node of a new cluster, after "
                      "the old cluster is permanently lost.",
                      promote));
}

void add_recovery_commands(CLI::App& app, int* exit_code) {
    add_force(command(app, exit_code, "recover",
                      "Rebuild the cluster from this node's data after quorum is permanently lost.",
                      recover));
    auto* again = command(
        app, exit_code, "restore",
        "Restore a lost cluster from a snapshot, with this host as its first control-plane node.",
        restore);
    again->add_option("file", flags.file, "Path of the snapshot.")->required();
    again
        ->add_option(
            "--cluster-key", flags.cluster_key,
            "Path of cluster.key from any node of the lost cluster, or the contents of that file.")
        ->required();
    add_host_options(again, &flags.host);
}

}  // namespace tools
