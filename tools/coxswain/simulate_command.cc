#include "tools/coxswain/simulate_command.h"

namespace tools {

void add_flags(CLI::App& app, simulate::Command& c) {
    app.add_option("scenario", c.scenarios, "Scenario file. Give two to compare them side by side.")
        ->required();
    app.add_option("--cluster", c.cluster,
                   "Manifest file or directory, kubectl dump, or snapshot of etcd or Coxswain. "
                   "Repeatable. Replaces the scenario's cluster.")
        ->allow_extra_args(false);
    app.add_option("--scheduler-config", c.scheduler_config,
                   "KubeSchedulerConfiguration file. Replaces the scenario's.");
    app.add_option("--stages", c.stages,
                   "File with KWOK Stage objects. Repeatable. Replaces the scenario's.")
        ->allow_extra_args(false);
    app.add_option("--seed", c.seed, "Seed of all random choices. Replaces the scenario's.");
    app.add_option("--expect", c.expect,
                   "Exit with code 1 unless this holds, such as deployments-available or "
                   "'evictedPods<=10'. Repeatable.")
        ->allow_extra_args(false);
    app.add_option("--baseline", c.baseline, "JSON report of an earlier run to compare with.");
    app.add_option("--html", c.html, "Write a self-contained HTML report to this file.");
    app.add_option("-o,--output", c.output, "Format of the report on stdout.")
        ->check(CLI::IsMember({"text", "json"}))
        ->capture_default_str();
    app.add_flag("-v,--verbose", c.verbose, "Print the control plane's log on stderr.");
}

int run_simulate(int argc, char** argv) {
    CLI::App app{kSimulateHelp, "coxswain simulate"};
    simulate::Command command;
    add_flags(app, command);
    try {
        app.parse(argc, argv);
    } catch (const CLI::ParseError& error) {
        return app.exit(error) == 0 ? 0 : simulate::kBadInput;
    }
    return simulate::run_command(command);
}

}  // namespace tools
