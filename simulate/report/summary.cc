// The report for a terminal or a pull request.

#include <fmt/ranges.h>

#include <algorithm>

#include "api/codec/json.h"
#include "simulate/input/input.h"
#include "simulate/model/finding.h"
#include "simulate/report/report.h"

namespace simulate {
namespace {

using Lines = std::vector<std::string>;

// Of each list, so many entries are shown.
constexpr std::size_t kShown = 5;
constexpr std::size_t kScreenRows = 40;
constexpr std::size_t kScreenColumns = 120;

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

std::size_t screen_rows(std::string_view text) {
    std::size_t rows = 0;
    for (std::size_t column = 0; const char c : text)
        if (c == '\n' || ++column == kScreenColumns) ++rows, column = 0;
    return rows;
}

class Summary {
  public:
    Summary(bool is_markdown, bool shows_all) : is_markdown_(is_markdown), shows_all_(shows_all) {}

    std::string write(const json::object& report) {
        const json::array& runs = report.at("runs").as_array();
        if (const auto* check = report.if_contains("check")) {
            most_rows_ = shows_all_ ? INT32_MAX : is_markdown_ ? kShown : 2;
            most_names_ = shows_all_ ? INT32_MAX : 1;
            if (!shows_all_) most_groups_ = 2 * kShown;
            do {
                out_.clear();
                write_check(*check, runs);
            } while (!shows_all_ && !is_markdown_ && screen_rows(out_) > kScreenRows &&
                     --most_groups_ > 0);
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
    void write_check(const json::value& check, const json::array& runs) {
        lead(check, "");
        if (const auto* cured = check.as_object().if_contains("cured")) {
            const auto nodes = cured->at("nodesAdded").to_number<int>();
            section("With these cures" + (nodes > 0 ? ", which add " + counted(nodes, "node") : ""),
                    {verdict_of(*cured) + plain(cured->at("answer"))});
        }
        section("Scope", scope(check));
        list("Trials", runs, most_rows_, [&](const json::value& run) {
            const bool is_unexplained =
                run.at("verdict") == "FAIL" && rows_of(check, "causes").empty();
            if (!shows_all_ && !is_unexplained) return std::string();
            return fmt::format("{}  {}{}", plain(run.at("verdict")), name(run.at("name")),
                               is_unexplained ? ": " + plain(run.at("answer")) : "");
        });
        if (!shows_all_) return;
        for (const auto& group : rows_of(check, "notes"))
            list("Note: " + plain(group.at("title")), rows_of(group, "workloads"), most_rows_,
                 [&](const json::value& row) { return finding(group, row); });
        most_names_ = kShown;
        notes(check);
    }

    // What a check has tried, and what does not affect its verdict.
    Lines scope(const json::value& check) const {
        const auto count = [&](const char* key) {
            return check.at("coverage").at(key).to_number<int>();
        };
        Lines out{fmt::format(
            "Judged: {} and {}. Tried: each pool's upgrade, {}, and {}{} of {} one at a time.",
            counted(count("workloads"), "workload"), counted(count("services"), "Service"),
            counted(count("zonesTried"), "zone"),
            count("nodesTried") < count("nodes") ? "a sample of " : "", count("nodesTried"),
            counted(count("nodes"), "node"))};
        Lines gaps;
        for (const auto& row : rows_of(check.at("coverage"), "notJudged"))
            gaps.push_back(fmt::format("{} ({})", name(row.at("name")), plain(row.at("why"))));
        if (!gaps.empty())
            out.push_back(
                fmt::format("Not judged: {}", fmt::join(first_of(gaps, most_rows_), ", ")));
        Lines premises;
        for (const auto& premise : rows_of(check, "premises"))
            premises.push_back(plain(premise));
        if (!premises.empty())
            out.push_back(fmt::format("{}", fmt::join(first_of(premises, most_rows_), " ")));
        if (!rows_of(check, "unaffected").empty())
            out.push_back("Services that stay up: " +
                          names(rows_of(check, "unaffected"), most_rows_));
        std::map<std::string, std::set<std::string>> excused;
        for (const Finding& note : findings_in(check.at("notes")))
            excused[note.is_known ? "in the baseline" : note.detail].insert(note.workload);
        Lines reasons;
        for (const auto& [why, workloads] : excused)
            reasons.push_back(fmt::format("{} ({})", why, workloads.size()));
        if (!reasons.empty()) out.push_back(fmt::format("Notes: {}.", fmt::join(reasons, "; ")));
        for (const auto& row : rows_of(check, "leftOut"))
            if (const auto why = api::string_at(row, "/why");
                why == kInvalidOmitted || why == kCrdMissing)
                out.push_back(caveat(row, "names"));
        if (!shows_all_)
            out.emplace_back(
                "--all prints all findings and notes, the patches, and what was left out.");
        return out;
    }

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
        const std::string verdict = api::string_at(part, "/verdict");
        if (!part.as_object().contains("verdict")) return "from an earlier release";
        return verdict.empty() ? "" : printable(verdict) + ": ";
    }

    void section(const std::string& title, const Lines& lines) {
        if (lines.empty()) return;
        out_ += is_markdown_ ? fmt::format("\n**{}**\n\n", title) : fmt::format("\n{}:\n", title);
        // In Markdown, an indented line is an item of a nested list.
        for (std::string line : lines)
            out_ += (is_markdown_ ? line.insert(line.find_first_not_of(' '), "- ") : "  " + line) +
                    "\n";
    }

    // `line_of` returns "" to leave a row out.
    template <class LineOf>
    void list(const std::string& title, const json::array& rows, std::size_t most, LineOf line_of) {
        Lines lines;
        for (const auto& row : rows)
            if (std::string line = line_of(row); !line.empty()) lines.push_back(std::move(line));
        section(title, first_of(std::move(lines), most));
    }

    std::string names(const json::array& values, std::size_t most) const {
        Lines all;
        for (const auto& one : values)
            all.push_back(name(one));
        return fmt::format("{}", fmt::join(first_of(all, most), ", "));
    }

    std::string caveat(const json::value& row, std::string_view field) const {
        return plain(row.at("why")) + ": " + names(rows_of(row, field), most_names_);
    }

    std::string finding(const json::value& group, const json::value& row) const {
        constexpr const char* kClients[] = {"", "DNS", "webhook", "exposed", "", ""};
        const Finding one = Finding::from_json(group.at("cause"), row);
        const std::string time = duration_text(one.down_seconds);
        Lines effects;
        if (one.down_seconds > 0 && one.fewest_ready > 0)
            effects.push_back(fmt::format("{} {} of {} needed pods{}",
                                          one.recovers ? "has" : "stays at", one.fewest_ready,
                                          one.floor, one.recovers ? " for " + time : ""));
        else if (one.down_seconds > 0)
            effects.push_back(one.recovers ? "is down for " + time : "stays down");
        else if (!one.recovers)
            effects.emplace_back("stays degraded");
        if (one.loses_data) effects.emplace_back("loses its local data");
        if (one.blocks_drain) effects.emplace_back("blocks the drain");
        std::string out = name(row.at("name"));
        if (!effects.empty()) out += fmt::format(" {}", fmt::join(effects, " and "));
        const auto& trials = rows_of(row, "trials");
        if (!trials.empty()) out += " if " + name(trials[0]);
        Lines remarks{kClients[static_cast<int>(one.effect)]};
        // A Service or PDB usually has the name of its workload.
        if (!one.group.empty() && !one.workload.ends_with(one.group.substr(one.group.find(' '))))
            remarks.push_back(name(row.at("group")));
        if (!api::string_at(row, "/managedBy").empty())
            remarks.push_back("managed by " + name(row.at("managedBy")));
        if (one.doubt) remarks.push_back(fmt::format("assumes {}", doubt_name(*one.doubt)));
        if (one.is_known) remarks.emplace_back("in the baseline");
        if (!one.detail.empty()) remarks.push_back(name(row.at("detail")));
        std::erase(remarks, "");
        return remarks.empty() ? out : fmt::format("{} ({})", out, fmt::join(remarks, "; "));
    }

    Lines cure(const json::value& group) const {
        const std::string outcome = plain(group.at("outcome"));
        Lines out{fmt::format("  {}: {}",
                              outcome == "no safe cure" ? "No safe cure" : "Cure (" + outcome + ")",
                              name(group.at("cure")))};
        const auto& rows = rows_of(group, "workloads");
        for (std::size_t i = 0; (shows_all_ || is_markdown_) && i < rows.size() && i < most_rows_;
             ++i)
            for (const auto& command : rows_of(rows[i], "commands"))
                out.push_back("    " + name(command));
        return out;
    }

    // A cause has a group for each of its cures.
    void causes(const json::value& part) {
        std::string title;
        Lines lines;
        std::size_t hidden = 0;
        for (std::size_t shown = 0; const auto& group : rows_of(part, "causes")) {
            if (++shown > most_groups_) {
                hidden += rows_of(group, "workloads").size();
                continue;
            }
            const bool has_cure = group.as_object().contains("cure");
            const bool is_follow_up = has_cure && group.at("followUp") == true;
            if (auto next =
                    plain(group.at("title")) + (is_follow_up ? ", after the cures above" : "");
                next != title)
                section(std::exchange(title, next), std::exchange(lines, {}));
            Lines rows;
            for (const auto& row : rows_of(group, "workloads"))
                rows.push_back(finding(group, row));
            std::ranges::move(first_of(std::move(rows), most_rows_), std::back_inserter(lines));
            if (has_cure) std::ranges::move(cure(group), std::back_inserter(lines));
        }
        section(title, lines);
        if (hidden > 0) out_ += fmt::format("\nAnd {}.\n", counted(hidden, "more finding"));
    }

    void lead(const json::value& part, const std::string& prefix) {
        out_ += fmt::format("{}{}{}{}{}\n", out_.empty() ? "" : "\n", is_markdown_ ? "### " : "",
                            prefix, verdict_of(part), printable(api::string_at(part, "/answer")));
        list("Expectations", rows_of(part, "expectations"), INT32_MAX, [&](const json::value& row) {
            const std::string lacks = api::string_at(row, "/lacks");
            return fmt::format(
                "{}  {} ({}{}{})", row.at("holds").as_bool() ? "PASS" : "FAIL",
                name(row.at("expect")), row.as_object().contains("implied") ? "implied; " : "",
                lacks.empty() ? plain(row.at("metric")) + " is " + plain(row.at("value"))
                              : "the run has no " + printable(lacks),
                row.at("holds") == false && row.as_object().contains("trial")
                    ? " if " + name(row.at("trial"))
                    : "");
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
            return fmt::format("{}: {} at the end, {} at most, {} node-hours",
                               plain(row.at("name")),
                               counted(row.at("nodes").to_number<double>(), "node"),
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
    const bool shows_all_;
    std::size_t most_groups_ = SIZE_MAX;
    std::size_t most_rows_ = kShown;
    std::size_t most_names_ = 3;
    std::string out_;
};

}  // namespace

std::string text_report(const json::object& report, bool shows_all) {
    return Summary(false, shows_all).write(report);
}

std::string markdown_report(const json::object& report, bool shows_all) {
    return Summary(true, shows_all).write(report);
}

}  // namespace simulate
