#include "simulate/command.h"

#include <unistd.h>

#include <cstdio>
#include <filesystem>
#include <utility>

#include "api/codec/json.h"
#include "base/file.h"
#include "base/log.h"
#include "simulate/check.h"
#include "simulate/input/sources.h"
#include "simulate/report/report.h"
#include "simulate/report/verdict.h"
#include "simulate/simulation.h"
#include "simulate/size.h"

namespace simulate {
namespace {

base::Result<Scenario> with_flags(Scenario out, const Command& command) {
    if (!command.cluster.empty() || !command.kubeconfig.empty()) out.cluster = command.cluster;
    if (!command.stages.empty()) out.stages = command.stages;
    if (!command.scheduler_config.empty()) out.scheduler_config = command.scheduler_config;
    out.seed = command.seed.value_or(out.seed);
    for (const auto& text : command.expect) {
        const auto expectation = Expectation::parse(text);
        if (!expectation) return expectation.error().with_context("--expect");
        out.expectations.push_back(*expectation);
    }
    for (const auto& name : command.assume) {
        const auto doubt = parse_doubt(name);
        if (!doubt) return doubt.error().with_context("--assume");
        out.assumed.insert(*doubt);
    }
    out.objectives.namespaces = command.check.namespaces;
    TRY(out.objectives.tolerated_downtime,
        parse_scenario_time("--max-downtime", command.check.max_downtime));
    if (command.mode == Command::Mode::kCheck && !command.baseline.empty()) {
        auto baseline = Baseline::read(command.baseline);
        if (!baseline) return baseline.error().with_context("--baseline");
        out.baseline = std::move(*baseline);
    }
    return out;
}

// Spaces erase the last text, because not every terminal knows an escape sequence for that.
void replace_progress_line(const std::string& text) {
    static std::size_t width = 0;
    if (::isatty(STDERR_FILENO) == 0) return;
    fmt::print(stderr, "\r{}\r{}", std::string(std::exchange(width, text.size()), ' '), text);
}

void show_progress(double done, const std::string& activity) {
    constexpr std::size_t kWidth = 20;
    constexpr std::size_t kLongestActivity = 50;
    replace_progress_line(fmt::format(
        "[{:<{}}] {:3.0f}% {}", std::string(static_cast<std::size_t>(done * kWidth), '#'), kWidth,
        done * 100, printable(activity).substr(0, kLongestActivity)));
}

base::Result<Input> read_cluster(const Scenario& scenario, const Command& command) {
    Input out;
    if (!command.kubeconfig.empty())
        TRY_VOID(read_live({command.kubeconfig, command.context}, show_progress, &out));
    for (const auto& path : scenario.cluster) {
        if (command.output == "markdown" && path.ends_with(".md"))
            return base::invalid_argument("--markdown takes no file; redirect the output to " +
                                          path);
        show_progress(0, "reading " + path);
        TRY_VOID(read_path(path, &out));
    }
    return out;
}

// Checked before the run, which may take minutes. The report replaces whatever has that name.
base::Status check_report_path(const std::filesystem::path& path) {
    const auto invalid = [&](const char* why) {
        return base::invalid_argument(fmt::format("--html {}: {}", path.string(), why));
    };
    std::error_code ec;
    if (path.has_parent_path() && !is_directory(path.parent_path(), ec))
        return invalid("its directory does not exist");
    const auto present = symlink_status(path, ec);
    if (!exists(present)) return {};
    if (!is_regular_file(present)) return invalid("is not a regular file");
    if (file_size(path, ec) == 0) return {};
    if (const auto file = base::Mapping::open(path);
        !file || !file->bytes().starts_with("<!doctype html>"))
        return invalid("would overwrite a file that is not a report");
    return {};
}

base::Result<json::object> run_scenarios(const Command& command) {
    const bool is_check = command.mode == Command::Mode::kCheck;
    std::vector<Scenario> scenarios;
    for (const auto& file : command.scenarios) {
        TRY(scenarios.emplace_back(),
            read_scenario(file, is_check ? ScenarioUse::kSettings : ScenarioUse::kRun));
    }
    if (scenarios.empty()) scenarios.push_back({.name = "check"});
    for (Scenario& scenario : scenarios) {
        TRY(scenario, with_flags(std::move(scenario), command));
    }
    json::array runs;
    // Standard input and a live cluster can be read only once.
    std::optional<Input> kept;
    for (const Scenario& scenario : scenarios) {
        TRY(Input input, kept ? std::move(*kept) : read_cluster(scenario, command));
        if (&scenario != &scenarios.back() && scenario.cluster == scenarios.back().cluster)
            kept = input;
        if (is_check) return run_check(scenario, std::move(input), command.check, show_progress);
        TRY(const Dump dump, prepare_dump(std::move(input), scenario));
        if (command.mode == Command::Mode::kSize)
            return run_size(scenario, dump, command.seeds, show_progress);
        TRY(runs.emplace_back(nullptr), run_scenario(scenario, dump, show_progress));
    }
    return json::object{{"runs", std::move(runs)}};
}

base::Result<Verdict> run_and_report(const Command& command) {
    const bool is_check = command.mode == Command::Mode::kCheck;
    if (!command.html.empty()) TRY_VOID(check_report_path(command.html));
    json::array baseline;
    if (!command.baseline.empty() && !is_check) {
        TRY(baseline, read_runs(command.baseline));
    }
    if (baseline.size() + command.scenarios.size() > (command.mode == Command::Mode::kRun ? 2 : 1))
        return base::invalid_argument(
            "at most two runs can be compared, including --baseline, and none with check or size");
    auto report = run_scenarios(command);
    replace_progress_line("");
    TRY_VOID(report);
    json::array& runs = report->at("runs").as_array();
    const Verdict verdict = is_check
                                ? verdict_named(api::string_at(report->at("check"), "/verdict"))
                                : worst_verdict(runs);
    runs.insert(runs.begin(), baseline.begin(), baseline.end());
    const std::string text = command.output == "json" ? json_report(*report)
                             : command.output == "markdown"
                                 ? markdown_report(*report, command.check.shows_all)
                                 : text_report(*report, command.check.shows_all);
    TRY_VOID(base::write_all(STDOUT_FILENO, text, "stdout"));
    if (!command.html.empty())
        TRY_VOID(base::write_file_atomic(command.html, html_report(*report)));
    return verdict;
}

}  // namespace

int run_command(const Command& command) {
    base::set_log_level(command.verbose ? base::LogLevel::kInfo : base::LogLevel::kOff);
    const auto verdict = run_and_report(command);
    if (verdict)
        return *verdict == Verdict::kPass   ? 0
               : *verdict == Verdict::kFail ? kExpectationFailed
                                            : kNoVerdict;
    fmt::print(stderr, "coxswain: {}\n", printable(verdict.error().message));
    return kBadInput;
}

}  // namespace simulate
