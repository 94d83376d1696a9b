#pragma once
// The commands of local clusters and of the datastore; host_commands.h has those of hosts. Each
// runs while the line is parsed, and leaves the process's exit code in exit_code(). Main thread.

#include <string>
#include <vector>

#include "tools/describe.h"

namespace tools {

// `coxctl cluster …`: a cluster of this machine's processes.
void add_cluster_commands(CLI::App& app);
// Keeps the words after "cluster run ... --" from CLI11, which would split one such as [a,b].
// Returns the number of arguments that are left to parse.
int take_cluster_run_command(int argc, char** argv);
// It sets the exit code to 1 after a violation, and to 2 if the test cannot start.
void add_chaos_command(CLI::App& cluster);
void add_bench_command(CLI::App& app);
void add_explain_command(CLI::App& app);
void add_top_command(CLI::App& app);

// The datastore's admin tool, over etcd v3 gRPC.
// get, list, put, del
void add_key_commands(CLI::App& app);
void add_watch_command(CLI::App& app);
void add_txn_command(CLI::App& app);
void add_lease_commands(CLI::App& app);
void add_lock_command(CLI::App& app);
// auth, user, role
void add_auth_commands(CLI::App& app);
// member list, add, update, remove, promote
void add_member_commands(CLI::App& app);
// compact, defrag, alarm, status, hash, move-leader
void add_admin_commands(CLI::App& app);
// snapshot save, status, restore
void add_snapshot_commands(CLI::App& app);
void add_import_command(CLI::App& app);

// coxctl's help, and its responses to a mistyped command line.

// Groups the commands, and gives each its examples. Call it after the last one is added.
void add_help(CLI::App& app);

// Parses the command line, which runs the command. Returns 0, or kUsageError.
int parse_with_help(CLI::App& app, int argc, char** argv);

// The values that shell completion offers from the cluster itself: the names of members, and of the
// runbook's pages. Blocking; main thread.
// It only reads, and never prompts. It returns nothing for another flag or argument, or if the
// cluster does not respond. Call it at most once, and instead of parsing the command line.
std::vector<std::string> complete_from_cluster(const OpenValue& value);

}  // namespace tools
