// coxctl: brings clusters up and down on this machine, and is the store's admin tool. Command line
// and output only.

#include <fmt/format.h>

#include <CLI/CLI.hpp>

#include "base/log.h"
#include "hosts/node/master_host.h"
#include "hosts/node/systemd_unit.h"
#include "base/version.h"
#include "tools/coxctl/host_commands.h"
#include "tools/coxctl/output.h"
#include "tools/describe.h"
#include "tools/coxctl/commands.h"
#include "tools/coxctl/store_client.h"

int main(int argc, char** argv) {
    tools::protect_terminals();
    CLI::App app{"Administer Coxswain clusters.", "coxctl"};
    app.require_subcommand(1);
    // Otherwise, CLI11 2.7 rejects an argument and a flag of the same name, such as key and --key.
    app.option_defaults()->configurable(false);
    const std::string version = "coxctl " + std::string(base::kVersion.text);
    app.set_version_flag("--version", version);
    base::set_log_level(base::LogLevel::kError);
    tools::add_host_commands(app);
    tools::add_doctor_command(app);
    tools::add_operation_commands(app);
    tools::add_standby_commands(app);
    tools::add_recovery_commands(app);
    tools::add_host_admin_commands(app);
    tools::add_runbook_command(app);
    tools::add_credential_commands(app);
    tools::add_separate_commands(app);
    tools::add_migrate_commands(app);
    tools::add_balancer_commands(app);
    tools::add_cluster_commands(app);
    tools::add_key_commands(app);
    tools::add_watch_command(app);
    tools::add_txn_command(app);
    tools::add_lease_commands(app);
    tools::add_lock_command(app);
    tools::add_auth_commands(app);
    tools::add_member_commands(app);
    tools::add_admin_commands(app);
    tools::add_snapshot_commands(app);
    tools::add_snapshot_list_command(*app.get_subcommand("snapshot"));
    tools::add_import_command(app);
    tools::add_bench_command(app);
    tools::add_chaos_command(*app.get_subcommand("cluster"));
    tools::add_top_command(app);
    tools::add_explain_command(app);
    tools::file_command(app, "version", "Print the version of this program.", [&version] {
        return tools::print_result({{"version", std::string(base::kVersion.text)},
                                    {"commit", std::string(base::kVersion.commit)}},
                                   version + "\n");
    });
    tools::add_help(app);
    if (argc == 3 && std::string_view(argv[1]) == "__unit") {
        // To be installed with the programs, which are in that directory.
        fmt::print("{}", tools::systemd_unit(std::string(argv[2]) + "/coxswain",
                                             std::string(tools::kHostDirectory) + "/config.yaml"));
        return 0;
    }
    if (tools::asks_for_description(argc, argv))
        return tools::describe(app, 1, version, argc, argv, tools::complete_from_cluster);
    const int usage = tools::parse_with_help(app, argc, argv);
    return usage != 0 ? usage : tools::exit_code();
}
