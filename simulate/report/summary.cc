// The report for a terminal or a pull request.

#include <fmt/ranges.h>

#include <algorithm>

#include "api/codec/json.h"
#include "simulate/input/input.h"
#include "simulate/report/report.h"

namespace simulate {
namespace {

using Lines = std::vector<std::string>;

// Of each list, so many entries are shown.
constexpr std::size_t kShown = 5;

std::string plain(const json::value& value) {
    return printable(value.is_string() ? std::string(value.get_string()) : api::json_text(value));
}

std::string time_of(const json::value& seconds) {
    return duration_text(seconds.to_number<double>());
}

Lines first_of(Lines lines, std::size_t most = kShown) {
    if (const std::size_t all = lines.size(); all > most + 1) {
        lines.resize(most);
        lines.push_back(fmt::format("and {} more", all - most));
    }
    return lines;
}

class Summary {
  public:
    explicit Summary(bool is_markdown) : is_markdown_(is_markdown) {}

    std::string write(const json::object& report) {
        const json::array& runs = report.at("runs").as_array();
        if (const auto* check = report.if_contains("check")) {
            lead(*check, "");
            if (const auto* cured = check->as_object().if_contains("cured"))
                section("With these cures", {verdict_of(*cured) + plain(cured->at("answer"))});
            list("Trials", runs, 4 * kShown, [&](const json::value& run) {
                const bool is_unexplained =
                    run.at("verdict") == "FAIL" && rows_of(run, "causes").empty();
                return fmt::format("{}  {}{}", plain(run.at("verdict")), name(run.at("name")),
                                   is_unexplained ? ": " + plain(run.at("answer")) : "");
            });
            if (!is_markdown_) notes(*check);
            return out_;
        }
        if (const auto* size = report.if_contains("size")) lead(*size, "");
        for (const auto& run : runs)
            lead(run, runs.size() > 1 ? name(run.at("name")) + ": " : "");
        metrics(runs);
        for (const auto& run : runs)
            if (!is_markdown_) details(run);
        return out_;
    }

  private:
    // For text from the input. A code span also keeps it from becoming a link or a mention.
    std::string name(const json::value& value) const {
        std::string text = plain(value);
        if (!is_markdown_) return text;
        std::string fence = "`";
        while (text.find(fence) != std::string::npos)
            fence += '`';
        const char* pad = fence.size() > 1 || text.empty() ? " " : "";
        return fence + pad + text + pad + fence;
    }

    static std::string verdict_of(const json::value& part) {
        const std::string verdict = text_at(part, "/verdict");
        if (!part.as_object().contains("verdict")) return "from an earlier release";
        return verdict.empty() ? "" : printable(verdict) + ": ";
    }

    void section(const std::string& title, const Lines& lines) {
        if (lines.empty()) return;
        out_ += is_markdown_ ? fmt::format("\n**{}**\n\n- {}\n", title, fmt::join(lines, "\n- "))
                             : fmt::format("\n{}:\n  {}\n", title, fmt::join(lines, "\n  "));
    }

    // `line_of` returns "" to leave a row out.
    template <class LineOf>
    void list(const std::string& title, const json::array& rows, std::size_t most, LineOf line_of) {
        Lines lines;
        for (const auto& row : rows)
            if (std::string line = line_of(row); !line.empty()) lines.push_back(std::move(line));
        section(title, first_of(std::move(lines), most));
    }

    std::string caveat(const json::value& row, std::string_view field) const {
        Lines names;
        for (const auto& one : rows_of(row, field))
            names.push_back(name(one));
        return fmt::format("{}: {}", plain(row.at("why")), fmt::join(first_of(names, 3), ", "));
    }

    std::string finding(const json::value& row) const {
        const bool recovers = row.at("recovers").as_bool();
        Lines effects;
        if (row.at("downSeconds").to_number<double>() > 0)
            effects.push_back(recovers ? "is down for " + time_of(row.at("downSeconds"))
                                       : "stays down");
        else if (!recovers)
            effects.emplace_back("stays degraded");
        if (row.at("blocksDrain").as_bool()) effects.emplace_back("blocks the drain");
        std::string out = fmt::format("{} {}", name(row.at("name")), fmt::join(effects, " and "));
        const auto& trials = rows_of(row, "trials");
        if (!trials.empty()) out += " if " + name(trials[0]);
        if (trials.size() > 1) out += " (and in " + counted(trials.size() - 1, "more trial") + ")";
        return out;
    }

    // A cause has a group for each of its cures.
    void causes(const json::value& part) {
        std::string title;
        Lines lines;
        for (const auto& group : rows_of(part, "causes")) {
            const bool has_cure = group.as_object().contains("cure");
            const bool is_follow_up = has_cure && group.at("followUp") == true;
            if (auto next =
                    plain(group.at("title")) + (is_follow_up ? ", after the cures above" : "");
                next != title)
                section(std::exchange(title, next), std::exchange(lines, {}));
            Lines rows;
            for (const auto& row : rows_of(group, "workloads"))
                rows.push_back(finding(row));
            std::ranges::move(first_of(std::move(rows)), std::back_inserter(lines));
            if (has_cure)
                lines.push_back(fmt::format("  Cure ({}): {}", plain(group.at("outcome")),
                                            name(group.at("cure"))));
        }
        section(title, lines);
    }

    void lead(const json::value& part, const std::string& prefix) {
        out_ += fmt::format("{}{}{}{}{}\n", out_.empty() ? "" : "\n", is_markdown_ ? "### " : "",
                            prefix, verdict_of(part), printable(text_at(part, "/answer")));
        list("Expectations", rows_of(part, "expectations"), INT32_MAX, [&](const json::value& row) {
            const std::string lacks = text_at(row, "/lacks");
            return fmt::format(
                "{}  {} ({}{})", row.at("holds").as_bool() ? "PASS" : "FAIL",
                name(row.at("expect")), row.as_object().contains("implied") ? "implied; " : "",
                lacks.empty() ? plain(row.at("metric")) + " is " + plain(row.at("value"))
                              : "the run has no " + printable(lacks));
        });
        causes(part);
        list("Assumptions that could change the outcome", rows_of(part, "leftOut"), INT32_MAX,
             [&](const json::value& row) {
                 if (rows_of(row, "decisive").empty()) return std::string();
                 return caveat(row, "decisive") + " (--assume " + plain(row.at("assumption")) + ")";
             });
    }

    // Those that are 0 in every run are left out.
    void metrics(const json::array& runs) {
        const auto row = [&](const std::string& title, const auto& cell_of, const char* change) {
            out_ += is_markdown_ ? "| " + title : fmt::format("{:30}", title);
            for (const auto& run : runs)
                out_ += is_markdown_
                            ? " | " + cell_of(run)
                            : fmt::format("  {:>{}}", cell_of(run),
                                          std::max<std::size_t>(plain(run.at("name")).size(), 9));
            out_ += fmt::format("{}{}\n", change, is_markdown_ ? " |" : "");
        };
        out_ += '\n';
        if (is_markdown_)
            out_ +=
                runs.size() > 1 ? "| | First | Second |\n|---|---|---|\n" : "| | |\n|---|---|\n";
        else if (runs.size() > 1)
            row(
                "", [](const json::value& run) { return plain(run.at("name")); }, "");
        for (const Metric& metric : kMetrics) {
            // An earlier release's baseline lacks some.
            const auto value_of = [&](const json::value& run) {
                const auto* found = run.at("summary").as_object().if_contains(metric.name);
                return found != nullptr ? found->to_number<double>() : NAN;
            };
            if (!(value_of(runs.at(0)) > 0 || value_of(runs.back()) > 0)) continue;
            const auto cell_of = [&](const json::value& run) {
                const double value = value_of(run);
                const bool is_time = std::string_view(metric.name).ends_with("Seconds");
                return std::isnan(value) ? "-" : is_time ? duration_text(value) : plain(value);
            };
            const double gain =
                (value_of(runs.back()) - value_of(runs[0])) * static_cast<int>(metric.better);
            row(metric.title, cell_of, gain > 0 ? "  better" : gain < 0 ? "  worse" : "");
        }
    }

    void notes(const json::value& part) {
        list("Left out or assumed", rows_of(part, "leftOut"), INT32_MAX,
             [&](const json::value& row) {
                 return rows_of(row, "decisive").empty() ? caveat(row, "names") : "";
             });
    }

    static std::string timed(const json::value& row, const char* title) {
        const auto& started = row.at("started");
        std::string end = " (not finished)";
        if (const auto& finished = row.at("finished"); finished.is_number()) {
            const double took = finished.to_number<double>() - started.to_number<double>();
            end = took < 1 ? "" : fmt::format(" (took {})", duration_text(took));
        }
        Lines lines{plain(row.at(title)) + end};
        for (const auto& why : rows_of(row, "blocked"))
            lines.push_back(plain(why));
        return fmt::format("{:>8}  {}", started.is_null() ? "-" : time_of(started),
                           fmt::join(first_of(lines), "\n            "));
    }

    void details(const json::value& run) {
        out_ += fmt::format("\n{}: {} simulated, seed {}, trace {}\n", plain(run.at("name")),
                            time_of(run.at("seconds")), plain(run.at("seed")),
                            plain(run.at("traceHash")));
        list("Steps", rows_of(run, "steps"), 4 * kShown,
             [](const auto& row) { return timed(row, "title"); });
        list("Rollouts", rows_of(run, "rollouts"), kShown,
             [](const auto& row) { return timed(row, "name"); });
        list("Pools", rows_of(run, "pools"), 4 * kShown, [](const json::value& row) {
            return fmt::format("{}: {} nodes at the end, {} at most, {} node-hours",
                               plain(row.at("name")), plain(row.at("nodes")),
                               plain(row.at("peakNodes")), plain(row.at("nodeHours")));
        });
        list("Below their minimum", rows_of(run, "workloads"), kShown, [](const json::value& row) {
            if (!row.at("wasUnavailable").as_bool()) return std::string();
            return fmt::format("{} {} for {}, down to {} ready", plain(row.at("kind")),
                               plain(row.at("name")), time_of(row.at("unavailableSeconds")),
                               plain(row.at("fewestReady")));
        });
        std::map<std::string, Lines> pending;
        for (const auto& row : rows_of(run, "waits"))
            if (const auto& reasons = rows_of(row, "reasons"); row.at("outcome") == "pending") {
                const std::string why = plain(reasons.at(reasons.size() - 1).at("message"));
                pending[why.substr(0, why.find(" preemption: "))].push_back(plain(row.at("pod")));
            }
        Lines reasons;
        for (const auto& [why, pods] : pending)
            reasons.push_back(fmt::format("{}: {}", fmt::join(first_of(pods, 1), " "), why));
        section("Still pending", first_of(reasons));
        list("Warnings", rows_of(run, "warnings"), kShown, [](const json::value& row) {
            return plain(row.at("object")) + ": " + plain(row.at("message"));
        });
        notes(run);
    }

    const bool is_markdown_;
    std::string out_;
};

}  // namespace

std::string text_report(const json::object& report) {
    return Summary(false).write(report);
}

std::string markdown_report(const json::object& report) {
    return Summary(true).write(report);
}

}  // namespace simulate
