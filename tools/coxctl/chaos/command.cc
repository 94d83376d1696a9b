// `coxctl cluster chaos`: its flags and its output.

#include <CLI/CLI.hpp>
#include <boost/json.hpp>
#include <span>

#include "base/duration.h"
#include "base/random.h"
#include "hosts/system/progress.h"
#include "tools/coxctl/chaos/chaos.h"
#include "tools/coxctl/commands.h"
#include "tools/coxctl/store_client.h"
#include "tools/coxctl/unoptimized.h"

namespace tools {
namespace {

// One lost write can be seen by thousands of operations.
constexpr std::size_t kViolationsShown = 5;

struct ChaosFlags {
    std::optional<std::uint32_t> seed;
    std::string duration = "25s";
    std::string format = "table";
};

double in_seconds(base::Millis time) {
    return std::chrono::duration<double>(time).count();
}

auto first_violations(const chaos::Check& check) {
    return std::span(check.violations).first(std::min(check.violations.size(), kViolationsShown));
}

void print_fault_row(std::FILE* out, const std::array<std::string, 6>& cells) {
    fmt::print(out, "{:16}{:8}{:>6}{:>17}{:>18}   {}\n", cells[0], cells[1], cells[2], cells[3],
               cells[4], cells[5]);
    (void)std::fflush(out);
}

void print_fault(std::FILE* out, const chaos::Fault& fault) {
    print_fault_row(out, {fault.action + " " + fault.role, fault.member,
                          fmt::format("{:.1f} s", in_seconds(fault.duration)),
                          fmt::format("{} ms", fault.datastore_wait.count()),
                          fmt::format("{} ms", fault.kubernetes_wait.count()),
                          fault.leader + (fault.is_new_leader ? " (new)" : "")});
}

void print_checks(const chaos::Report& report) {
    fmt::print("\n");
    for (const chaos::Check& check : report.checks) {
        fmt::print("{}  {} ({}).\n", check.violations.empty() ? "PASS" : "FAIL", check.guarantee,
                   check.coverage);
        for (const std::string& violation : first_violations(check))
            for (const std::string& line : CLI::detail::split(violation, '\n'))
                fmt::print("      {}\n", line);
        if (check.violations.size() > kViolationsShown)
            fmt::print("      and {} more\n", check.violations.size() - kViolationsShown);
    }
}

void print_chaos_json(const chaos::Report& report, std::uint64_t seed) {
    boost::json::array faults;
    for (const chaos::Fault& fault : report.faults)
        faults.push_back({{"action", fault.action},
                          {"role", fault.role},
                          {"member", fault.member},
                          {"seconds", in_seconds(fault.duration)},
                          {"datastore_wait_ms", fault.datastore_wait.count()},
                          {"kubernetes_wait_ms", fault.kubernetes_wait.count()},
                          {"leader", fault.leader},
                          {"new_leader", fault.is_new_leader}});
    boost::json::object checks;
    for (const chaos::Check& check : report.checks) {
        const auto shown = first_violations(check);
        checks[check.name] = {{"passed", shown.empty()},
                              {"coverage", check.coverage},
                              {"violations", boost::json::array(shown.begin(), shown.end())}};
    }
    fmt::print("{}\n", serialize(boost::json::object{{"seed", seed},
                                                     {"passed", report.has_passed()},
                                                     {"faults", faults},
                                                     {"checks", checks},
                                                     {"evidence", report.evidence},
                                                     {"optimized", kIsFileOptimized}}));
}

base::Result<bool> run_chaos(const ChaosFlags& flags) {
    const bool is_json = flags.format == "json";
    chaos::Options options{.seed = flags.seed.value_or(base::entropy64() % 1'000'000)};
    TRY(options.duration, base::parse_duration("--duration", flags.duration));
    // Beside a JSON document, the rows are progress.
    std::FILE* const rows = is_json ? stderr : stdout;
    options.on_fault = [rows, is_first = true](const chaos::Fault& fault) mutable {
        if (std::exchange(is_first, false))
            print_fault_row(
                rows, {"FAULT", "MEMBER", "FOR", "DATASTORE WAIT", "KUBERNETES WAIT", "LEADER"});
        print_fault(rows, fault);
    };
    say("Starting a temporary cluster of three members, for {} of faults with --seed {}.",
        flags.duration, options.seed);
    TRY(const chaos::Report report, chaos::run(options));
    if (is_json)
        print_chaos_json(report, options.seed);
    else
        print_checks(report);
    if (!report.evidence.empty())
        say("The members' logs and the clients' operations are in {}.", report.evidence);
    if (!kIsFileOptimized) say("{}", kUnoptimizedNote);
    return report.has_passed();
}

}  // namespace

void add_chaos_command(CLI::App& cluster) {
    auto flags = std::make_shared<ChaosFlags>();
    CLI::App* command = cluster.add_subcommand(
        "chaos",
        "Kill and pause the members of a temporary cluster under load, and check that nothing is "
        "lost. It exits with 1 after a violation, and with 2 if it cannot start.");
    command->add_option("--seed", flags->seed,
                        "Seed of the order and the durations of the faults. Default: random.");
    add_text(command, "--duration", flags->duration, "How long to inject faults, such as 10m.");
    add_text(command, "-o,--output", flags->format, "Output format: table or json.",
             {"table", "json"});
    command->callback([flags] {
        const auto has_passed = run_chaos(*flags);
        if (!has_passed) say("coxctl: {}", has_passed.error().message);
        set_exit_code(has_passed ? int(!*has_passed) : 2);
    });
}

}  // namespace tools
