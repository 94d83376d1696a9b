#pragma once
// `coxctl init`, `join`, `leave`, `recover`, `restore`, `token`, `certs`, `haproxy-config`,
// `keepalived-config`, `standby`: masters on hosts of their own. Each is run on a master's host, or
// makes one of it; `wake-clients` is run by keepalived.

#include <functional>
#include <string>
#include <vector>

#include "base/result.h"
#include "hosts/node/master_host.h"
#include "hosts/system/progress.h"
#include "tools/coxctl/store_client.h"

namespace tools {

void add_host_commands(CLI::App& app);  // init, join, start, stop, restart
void add_leave_command(CLI::App& app);
void add_recovery_commands(CLI::App& app);
void add_standby_commands(CLI::App& app);
void add_promote_command(CLI::App& standby);
void add_host_admin_commands(CLI::App& app);
void add_credential_commands(CLI::App& app);  // after the previous one
void add_runbook_command(CLI::App& app);
std::vector<std::string> runbook_page_names(const MasterHost& host);
void add_separate_commands(CLI::App& app);
void add_migrate_commands(CLI::App& app);
void add_balancer_commands(CLI::App& app);
void add_doctor_command(CLI::App& app);
void add_operation_commands(CLI::App& app);
void add_snapshot_list_command(CLI::App& snapshot);

// --timeout, whose default is `*value`.
CLI::Option* add_timeout_option(CLI::App* command, base::Millis* value, const char* help);
// Warns on standard error if COXCTL_CLUSTER_DIR is set. For a command that is only for hosts.
void note_ignored_cluster();
// A command with the flag --dir, the host's directory. If it also gets add_cluster_option(), `run`
// must prefer local_cluster_directory(). Otherwise it calls note_ignored_cluster().
CLI::App* host_command(CLI::App& parent, const char* name, const char* help,
                       std::function<base::Status()> run,
                       std::string* directory = &host_directory());
// The same for a command that needs the control-plane node in that directory.
CLI::App* node_command(CLI::App& parent, const char* name, const char* help,
                       std::function<base::Status(const MasterHost&)> run,
                       std::string* directory = &host_directory());
struct JoinOptions;
// Where the cluster is that this host is to join.
void add_join_options(CLI::App* command, JoinOptions* options);
// The flags of those that make a master.
void add_host_options(CLI::App* command, HostOptions* options);
void add_masters_option(CLI::App* command, int* masters);
void add_s3_options(CLI::App* command, S3Options* options);
void add_dry_run_flag(CLI::App* command, bool* dry_run);

// Whether the host with this --dir has a worker and no control plane.
bool is_only_worker(const std::string& directory);
// Calls `run` if it has a worker. A dry run only prints `verb`.
base::Status act_on_worker(const std::string& directory, bool dry_run, const char* verb,
                           base::Status (*run)());

}  // namespace tools
