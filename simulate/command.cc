#include "simulate/command.h"

#include <re2/re2.h>
#include <unistd.h>

#include <cstdio>
#include <filesystem>

#include "api/codec/json.h"
#include "base/file.h"
#include "base/log.h"
#include "simulate/report.h"
#include "simulate/simulation.h"

namespace simulate {
namespace {

base::Result<Scenario> scenario_with_flags(const std::string& file, const Command& command) {
    TRY(Scenario out, read_scenario(file));
    if (!command.cluster.empty()) out.cluster = command.cluster;
    if (!command.stages.empty()) out.stages = command.stages;
    if (!command.scheduler_config.empty()) out.scheduler_config = command.scheduler_config;
    out.seed = command.seed.value_or(out.seed);
    for (const auto& text : command.expect) {
        const auto expectation = Expectation::parse(text);
        if (!expectation) return expectation.error().with_context("--expect");
        out.expectations.push_back(*expectation);
    }
    return out;
}

base::Result<json::object> run_with_progress_bar(const Scenario& scenario) {
    if (::isatty(STDERR_FILENO) == 0) return run_scenario(scenario, [](base::Millis) {});
    constexpr std::int64_t kWidth = 30;
    const auto total = scenario.warm_up + scenario.duration;
    auto out = run_scenario(scenario, [&](base::Millis now) {
        const auto done = scenario.warm_up + now;
        fmt::print(stderr, "\r[{:<{}}] {:3}% {}\x1b[K", std::string(done * kWidth / total, '#'),
                   kWidth, done * 100 / total,
                   now.count() < 0 ? "warming up" : duration_text(to_seconds(now)));
    });
    fmt::print(stderr, "\r\x1b[K");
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

// Whether all expectations hold.
base::Result<bool> run_and_report(const Command& command) {
    if (!command.html.empty()) TRY_VOID(check_report_path(command.html));
    json::array runs;
    if (!command.baseline.empty()) {
        TRY(runs, read_runs(command.baseline));
    }
    if (runs.size() + command.scenarios.size() > 2)
        return base::invalid_argument("at most two runs can be compared, including --baseline");
    std::vector<Scenario> scenarios;
    for (const auto& file : command.scenarios) {
        TRY(scenarios.emplace_back(), scenario_with_flags(file, command));
    }
    bool passed = true;
    for (const auto& scenario : scenarios) {
        TRY(auto run, run_with_progress_bar(scenario));
        passed = passed && run.at("passed").as_bool();
        runs.push_back(std::move(run));
    }
    const std::string text = command.output == "json" ? json_report(runs) : text_report(runs);
    TRY_VOID(base::write_all(STDOUT_FILENO, text, "stdout"));
    if (!command.html.empty()) TRY_VOID(base::write_file_atomic(command.html, html_report(runs)));
    return passed;
}

}  // namespace

int run_command(const Command& command) {
    base::set_log_level(command.verbose ? base::LogLevel::kInfo : base::LogLevel::kOff);
    const auto passed = run_and_report(command);
    if (passed) return *passed ? 0 : kExpectationFailed;
    // An unquoted password that begins with "*" is a YAML alias, which the error would name.
    std::string why = passed.error().message;
    RE2::Replace(&why, "anchor '.*'", "anchor");
    fmt::print(stderr, "coxswain: {}\n", printable(why));
    return kBadInput;
}

}  // namespace simulate
