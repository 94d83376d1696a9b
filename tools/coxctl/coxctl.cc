// coxctl: brings clusters up and down on this machine, and is the store's admin tool. Command line
// and output only.

#include <fmt/format.h>

#include <CLI/CLI.hpp>
#include <cstdio>

#include "base/log.h"
#include "hosts/node/master_host.h"
#include "hosts/node/systemd_unit.h"
#include "base/version.h"
#include "tools/coxctl/bench/command.h"
#include "tools/coxctl/chaos/command.h"
#include "tools/coxctl/cluster_commands.h"
#include "tools/coxctl/explain_command.h"
#include "tools/coxctl/help.h"
#include "tools/coxctl/host_commands.h"
#include "tools/coxctl/output.h"
#include "tools/coxctl/separate_commands.h"
#include "tools/coxctl/store_commands.h"
#include "tools/describe.h"

namespace {
std::string version_line() {
    return "coxctl " + std::string(base::kVersion.text);
}
}

int main(int argc, char** argv) {
    tools::protect_terminals();
    CLI::App app{"Administer Coxswain clusters.", "coxctl"};
    app.require_subcommand(1);
    app.set_version_flag("--version", version_line());
    base::set_log_level(base::LogLevel::kError);
    int exit_code = 0;
    tools::add_host_commands(app, &exit_code);
    tools::add_doctor_command(app, &exit_code);
    tools::add_operation_commands(app, &exit_code);
    tools::add_standby_commands(app, &exit_code);
    tools::add_recovery_commands(app, &exit_code);
    tools::add_host_admin_commands(app, &exit_code);
    tools::add_credential_commands(app, &exit_code);
    tools::add_separate_commands(app, &exit_code);
    tools::add_migrate_commands(app, &exit_code);
    tools::add_balancer_commands(app, &exit_code);
    tools::add_cluster_commands(app, &exit_code);
    tools::add_key_commands(app, &exit_code);
    tools::add_watch_command(app, &exit_code);
    tools::add_txn_command(app, &exit_code);
    tools::add_lease_commands(app, &exit_code);
    tools::add_lock_command(app, &exit_code);
    tools::add_auth_commands(app, &exit_code);
    tools::add_member_commands(app, &exit_code);
    tools::add_admin_commands(app, &exit_code);
    tools::add_snapshot_commands(app, &exit_code);
    tools::add_snapshot_list_command(*app.get_subcommand("snapshot"), &exit_code);
    tools::add_import_command(app, &exit_code);
    tools::add_bench_command(app, &exit_code);
    tools::add_chaos_command(*app.get_subcommand("cluster"), &exit_code);
    tools::add_top_command(app, &exit_code);
    tools::add_explain_command(app, &exit_code);
    if (argc == 3 && std::string_view(argv[1]) == "__unit") {
        // To be installed with the programs, which are in that directory.
        fmt::print("{}", tools::systemd_unit(std::string(argv[2]) + "/coxswain",
                                             std::string(tools::kHostDirectory) + "/config.yaml"));
        return 0;
    }
    if (tools::asks_for_description(argc, argv))
        return tools::describe(app, 1, version_line(), argc, argv);
    const int usage = tools::parse_with_help(app, argc, argv);
    return usage != 0 ? usage : exit_code;
}
