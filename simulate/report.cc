#include "simulate/report.h"

#include <fmt/format.h>
#include <re2/re2.h>

#include <algorithm>
#include <boost/algorithm/string/replace.hpp>
#include <cmath>

#include "api/codec/json.h"
#include "base/file.h"

namespace simulate {
namespace {

constexpr int kReportVersion = 1;
// The terminal shows this many entries of each list.
constexpr std::size_t kShown = 5;
constexpr std::string_view kPage =
#include "simulate/report_page.inc"
    ;

std::string shown(const json::value& value) {
    return printable(value.is_string() ? std::string(value.get_string()) : api::json_text(value));
}

std::string shown_time(const json::value& seconds) {
    return duration_text(seconds.to_number<double>());
}

std::string section(std::string_view title, std::vector<std::string> lines, std::size_t most) {
    if (lines.empty()) return "";
    if (const std::size_t all = lines.size(); all > most) {
        lines.resize(most);
        lines.push_back(fmt::format("and {} more", all - most));
    }
    return fmt::format("  {}:\n    {}\n", title, fmt::join(lines, "\n    "));
}

std::string steps_text(const json::value& run) {
    std::vector<std::string> lines;
    for (const auto& step : run.at("steps").as_array()) {
        const auto& started = step.at("started");
        const auto& finished = step.at("finished");
        std::string end = " (not finished)";
        if (finished.is_number()) {
            const double took = finished.to_number<double>() - started.to_number<double>();
            end = took < 1 ? "" : fmt::format(" (took {})", duration_text(took));
        }
        lines.push_back(fmt::format("{:>8}  {}{}", started.is_null() ? "-" : shown_time(started),
                                    shown(step.at("title")), end));
        for (const auto& why : step.at("blocked").as_array())
            lines.push_back(fmt::format("{:10}{}", "", shown(why)));
    }
    return section("Steps", std::move(lines), 4 * kShown);
}

std::string findings_text(const json::value& run) {
    std::vector<std::string> unavailable;
    for (const auto& row : run.at("workloads").as_array())
        if (row.at("wasUnavailable").as_bool())
            unavailable.push_back(fmt::format(
                "{} {} for {}, down to {} ready", shown(row.at("kind")), shown(row.at("name")),
                shown_time(row.at("unavailableSeconds")), shown(row.at("fewestReady"))));
    std::vector<std::string> pending;
    for (const auto& row : run.at("waits").as_array())
        if (const auto& reasons = row.at("reasons").as_array(); row.at("outcome") == "pending")
            pending.push_back(shown(row.at("pod")) + ": " +
                              shown(reasons.at(reasons.size() - 1).at("message")));
    std::vector<std::string> warnings;
    for (const auto& row : run.at("warnings").as_array())
        warnings.push_back(shown(row.at("object")) + ": " + shown(row.at("message")));
    std::vector<std::string> left_out;
    for (const auto& row : run.at("leftOut").as_array()) {
        const auto& names = row.at("names").as_array();
        std::string& line = left_out.emplace_back(shown(row.at("why")));
        for (std::size_t i = 0; i < std::min(names.size(), kShown); ++i)
            line += (i == 0 ? ": " : ", ") + shown(names[i]);
        if (names.size() > kShown) line += fmt::format(" and {} more", names.size() - kShown);
    }
    std::vector<std::string> expectations;
    for (const auto& row : run.at("expectations").as_array())
        expectations.push_back(
            fmt::format("{}  {} ({} is {})", row.at("holds").as_bool() ? "PASS" : "FAIL",
                        shown(row.at("expect")), shown(row.at("metric")), shown(row.at("value"))));
    return section("Unavailable", unavailable, kShown) + section("Still pending", pending, kShown) +
           section("Warnings", warnings, kShown) + section("Left out", left_out, SIZE_MAX) +
           section("Expectations", expectations, SIZE_MAX);
}

}  // namespace

std::string text_report(const json::array& runs) {
    const auto cell = [](const json::value& run, const std::string& text) {
        return fmt::format("  {:>{}}", text,
                           std::max<std::size_t>(shown(run.at("name")).size(), 9));
    };
    std::string out = fmt::format("{:30}", "");
    for (const auto& run : runs)
        out += cell(run, shown(run.at("name")));
    for (const Metric& metric : kMetrics) {
        out += fmt::format("\n{:30}", metric.title);
        const auto format = std::string_view(metric.name).ends_with("Seconds") ? shown_time : shown;
        for (const auto& run : runs)
            out += cell(run, format(run.at("summary").at(metric.name)));
    }
    out += '\n';
    for (const auto& run : runs)
        out += fmt::format("\n{}: {} simulated, seed {}, trace {}\n{}{}", shown(run.at("name")),
                           shown_time(run.at("seconds")), shown(run.at("seed")),
                           shown(run.at("traceHash")), steps_text(run), findings_text(run));
    return out;
}

std::string json_report(const json::array& runs) {
    json::object titles;
    for (const Metric& metric : kMetrics)
        titles[metric.name] = metric.title;
    return api::json_text({{"version", kReportVersion}, {"metrics", titles}, {"runs", runs}}) +
           '\n';
}

std::string html_report(const json::array& runs) {
    // Without a "<", no name can end the script element that holds the data.
    const std::string data = boost::replace_all_copy(json_report(runs), "<", "\\u003c");
    return boost::replace_first_copy(std::string(kPage), "REPORT_JSON", data);
}

base::Result<json::array> read_runs(const std::string& file) {
    TRY(const std::string text, base::read_file(file));
    const auto invalid = [&] {
        return base::invalid_argument(file + " is not a report of coxswain simulate -o json");
    };
    const auto report = api::parse_json(text);
    try {
        if (!report || report->at("version") != kReportVersion) return invalid();
        // Boost.JSON throws at the first field that is missing or has another type.
        text_report(report->at("runs").as_array());
        return report->at("runs").as_array();
    } catch (const std::exception&) {
        return invalid();
    }
}

std::string duration_text(double seconds) {
    if (seconds < 10) return fmt::format("{}s", std::round(seconds * 10) / 10);
    const auto whole = std::llround(seconds);
    std::string out;
    for (const auto& [amount, unit] : {std::pair(whole / 3600, 'h'),
                                       std::pair(whole / 60 % 60, 'm'), std::pair(whole % 60, 's')})
        if (amount > 0) out += fmt::format("{}{}", amount, unit);
    return out;
}

std::string printable(std::string text) {
    static const RE2 kControl(R"(\p{Cc})");
    RE2::GlobalReplace(&text, kControl, "?");
    return text;
}

}  // namespace simulate
