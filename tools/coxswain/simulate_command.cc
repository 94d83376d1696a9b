#include "tools/coxswain/simulate_command.h"

#include <unistd.h>

#include "base/file.h"
#include "base/huge_pages.h"
#include "simulate/fixture.h"
#include "tools/coxswain/examples.h"
#include "tools/usage.h"

namespace tools {
namespace {

using Mode = simulate::Command::Mode;

constexpr const char* kClusterHelp =
    "Dump, must-gather, support bundle, manifests or snapshot: a file, directory or archive, or - "
    "for standard input. Repeatable. Replaces the scenario's cluster.";

void add_shared_flags(CLI::App& app, simulate::Command& c) {
    auto* live = app.add_option("--kubeconfig", c.kubeconfig,
                                "Read the cluster from its API server, with list requests only.");
    app.add_option("--context", c.context, "Context of the kubeconfig, instead of its current one.")
        ->needs(live);
    app.add_option("--scheduler-config", c.scheduler_config,
                   "KubeSchedulerConfiguration file. Replaces the scenario's.");
    app.add_option("--seed", c.seed, "Seed of all random choices. Replaces the scenario's.");
    app.add_option("--assume", c.assume,
                   "Accept an assumption that makes the verdict INCONCLUSIVE, by the name that the "
                   "report gives. Repeatable.")
        ->delimiter(',')
        ->allow_extra_args(false);
    app.add_option("--html", c.html, "Write a self-contained HTML report to this file.");
    auto* output = app.add_option("-o,--output", c.output, "Format of the report on stdout.")
                       ->check(CLI::IsMember({"text", "json", "markdown"}))
                       ->capture_default_str();
    app.add_flag_callback(
           "--markdown", [&c] { c.output = "markdown"; },
           "Print a summary for a pull request. Short for -o markdown.")
        ->excludes(output);
    app.add_flag("-v,--verbose", c.verbose, "Print the control plane's log on stderr.");
}

void add_scenario_flags(CLI::App& app, simulate::Command& c) {
    app.add_option("--cluster", c.cluster, kClusterHelp)->allow_extra_args(false);
    app.add_option("--stages", c.stages,
                   "File with KWOK Stage objects. Repeatable. Replaces the scenario's.")
        ->allow_extra_args(false);
    app.add_option("--expect", c.expect,
                   "Exit with code 1 unless this holds, such as no-outage or 'evictedPods<=10'. "
                   "Repeatable.")
        ->allow_extra_args(false);
    add_shared_flags(app, c);
}

void add_check_flags(CLI::App& app, simulate::Command& c) {
    app.callback([&c] { c.mode = Mode::kCheck; });
    app.add_option("cluster", c.cluster, kClusterHelp);
    app.add_option("--scenario", c.scenarios,
                   "Use the cluster, pools, objectives, expectations and settings of this "
                   "scenario, without its steps.")
        ->allow_extra_args(false);
    app.add_option("--nodes", c.check.nodes,
                   "Minimum number of nodes that are failed one at a time.")
        ->check(CLI::Range(1, 100'000))
        ->capture_default_str();
    app.add_option("--upgrade", c.check.upgrade,
                   "How pools are upgraded. auto replaces the nodes of cloud providers' pools.")
        ->check(CLI::IsMember({"auto", "replace", "in-place"}))
        ->capture_default_str();
    app.add_option("-n,--namespace", c.check.namespaces,
                   "Judge only the workloads of this namespace, which may be a glob. Repeatable.")
        ->delimiter(',')
        ->allow_extra_args(false);
    app.add_option("--max-downtime", c.check.max_downtime,
                   "Tolerate outages that end within this time, unless an objective sets another.")
        ->capture_default_str();
    app.add_option("--baseline", c.baseline,
                   "JSON report of an earlier check. Only new or worse findings, and new "
                   "assumptions, affect the verdict.");
    app.add_flag("--all", c.check.shows_all,
                 "Print all findings, notes and trials, and the cures as kubectl commands.");
    app.add_flag("--no-verify", c.check.skips_cures, "Do not run the trials again with the cures.");
    add_shared_flags(app, c);
}

void add_size_flags(CLI::App& app, simulate::Command& c) {
    app.callback([&c] { c.mode = Mode::kSize; });
    app.add_option("scenario", c.scenarios, "Scenario file whose pools have a max and a price.")
        ->required();
    app.add_option("--seeds", c.seeds, "Number of seeds with which each size must pass.")
        ->check(CLI::Range(1, 1000))
        ->capture_default_str();
    add_scenario_flags(app, c);
}

// Not with kUsageError: the released command documented kBadInput, and CI gates branch on it.
int report_slip(std::string_view command, std::string_view problem) {
    print_usage_error(command, problem);
    return simulate::kBadInput;
}

}  // namespace

void add_flags(CLI::App& app, simulate::Command& c) {
    app.add_option("scenario", c.scenarios, "Scenario file. Give two to compare them.");
    app.add_option("--baseline", c.baseline, "JSON report of an earlier run to compare with.");
    add_scenario_flags(app, c);
    app.require_subcommand(0, 1);
    add_check_flags(*app.add_subcommand("check",
                                        "Fail each zone and the critical nodes, upgrade each pool, "
                                        "and report what goes down and what cures it."),
                    c);
    add_size_flags(
        *app.add_subcommand(
            "size", "Search for the cheapest node pools that meet a scenario's expectations."),
        c);
}

int print_fixture(const char* request) {
    const auto text = simulate::read_fixture(request);
    return base::write_all(STDOUT_FILENO, text ? *text : text.error().message, "stdout") && text
               ? 0
               : 1;
}

int run_simulate(int argc, char** argv) {
    CLI::App app{kSimulateHelp, "coxswain simulate"};
    simulate::Command command;
    add_flags(app, command);
    try {
        const auto words = split_empty_values(app, {argv + 1, argv + argc});
        app.parse(std::vector(words.rbegin(), words.rend()));
    } catch (const CLI::ParseError& error) {
        format_help(app);
        add_examples(app, kCoxswainExamples);
        return print_parse_result(app, error) == 0 ? 0 : simulate::kBadInput;
    }
    const bool is_check = command.mode == Mode::kCheck;
    if (command.scenarios.empty() && !is_check)
        return report_slip("coxswain simulate",
                           "give a scenario file, or run: coxswain simulate check CLUSTER");
    if (command.scenarios.empty() && command.cluster.empty() && command.kubeconfig.empty())
        return report_slip("coxswain simulate check",
                           "give a dump, - for standard input, or --kubeconfig");
    // It starts a thread, and the other modes fork.
    if (command.mode == Mode::kRun) base::use_huge_pages_when_busy();
    return simulate::run_command(command);
}

}  // namespace tools
