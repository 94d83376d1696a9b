// format_table().

#include <fmt/format.h>

#include <algorithm>
#include <cmath>

#include "base/counted.h"
#include "tools/coxctl/bench/report.h"

namespace tools::bench {
namespace {

using Cells = std::vector<std::string>;

std::string format_rate(double rate) {
    if (rate < 10) return fmt::format("{:.2g}", rate);
    return fmt::to_string(fmt::group_digits(std::llround(rate)));
}

std::string format_time(double time) {
    return fmt::format("{:.{}f}", time, int(time < 10) + int(time < 100));
}

// The first column is aligned left.
std::string align(const std::vector<Cells>& lines) {
    std::vector<std::size_t> widths(lines.at(0).size());
    for (const Cells& cells : lines)
        for (std::size_t i = 0; i < cells.size(); ++i)
            widths[i] = std::max(widths[i], cells[i].size());
    std::string out;
    for (const Cells& cells : lines) {
        out += fmt::format("{:{}}", cells[0], widths[0]);
        for (std::size_t i = 1; i < cells.size(); ++i)
            out += fmt::format("  {:>{}}", cells[i], widths[i]);
        out += '\n';
    }
    return out;
}

class Table {
  public:
    explicit Table(const Results& results) : results_(results), targets_(results.targets) {
        for (const TargetResults& target : targets_) {
            for (const Row& row : target.rows) {
                has_errors_ = has_errors_ || !row.measurement.errors.empty();
                has_rates_ = has_rates_ || row.rate > 0 || results.p99_ms > 0;
            }
        }
    }

    std::string side_by_side() const {
        std::string out;
        std::vector<Cells> lines = {load_headings()};
        for (const TargetResults& target : targets_) {
            out += title_of(target);
            add_headings(letter_of(target), &lines[0]);
        }
        if (targets_.size() == 2) lines[0].emplace_back("A/B");
        for (std::size_t i = 0; i < targets_[0].rows.size(); ++i) {
            const Row& first = targets_[0].rows[i];
            Cells& cells = lines.emplace_back(load_of(first));
            add_figures(first.measurement, &cells);
            // An interruption may have come between the two.
            if (targets_.size() == 1 || i >= targets_[1].rows.size()) continue;
            const Measurement& second = targets_[1].rows[i].measurement;
            add_figures(second, &cells);
            cells.push_back(ratio(first.measurement.per_second(), second.per_second()));
        }
        return out + align(lines);
    }

    std::string steps() const {
        std::string out;
        for (const TargetResults& target : targets_) {
            std::vector<Cells> lines = {load_headings()};
            add_headings("", &lines[0]);
            lines[0].emplace_back("HOLDS");
            for (const Row& row : target.rows) {
                Cells& cells = lines.emplace_back(load_of(row));
                add_figures(row.measurement, &cells);
                if (row.holds) cells.emplace_back(*row.holds ? "yes" : "no");
            }
            out += title_of(target) + align(lines) + '\n';
        }
        return out +
               fmt::format("The highest rate with a P99 of {:g} ms or less:\n", results_.p99_ms) +
               highest_rates();
    }

  private:
    static std::string ratio(double a, double b) {
        return b > 0 ? fmt::format("{:.2f}", a / b) : "-";
    }

    std::string highest_rates() const {
        std::vector<Cells> lines = {{"WORKLOAD"}};
        for (const TargetResults& target : targets_)
            lines[0].push_back(letter_of(target) + "TARGET/S");
        if (targets_.size() == 2) lines[0].emplace_back("A/B");
        for (const Workload& workload : results_.workloads) {
            if (std::ranges::count(targets_[0].rows, workload.name, &Row::workload) == 0) continue;
            Cells& cells = lines.emplace_back(Cells{workload.name});
            for (const TargetResults& target : targets_) {
                const double rate = target.highest_rate(workload.name);
                if (target.searched.contains(workload.name))
                    cells.push_back(rate > 0 ? format_rate(rate) : "none");
                else
                    cells.push_back(rate > 0 ? "at least " + format_rate(rate) : "unknown");
            }
            const auto is_searched = [&](const TargetResults& target) {
                return target.searched.contains(workload.name);
            };
            if (targets_.size() == 2 && std::ranges::all_of(targets_, is_searched))
                cells.push_back(ratio(targets_[0].highest_rate(workload.name),
                                      targets_[1].highest_rate(workload.name)));
        }
        return align(lines);
    }

    std::string letter_of(const TargetResults& target) const {
        if (targets_.size() == 1) return "";
        return &target == targets_.data() ? "A: " : "B: ";
    }

    std::string title_of(const TargetResults& target) const {
        const Description& it = target.description;
        const std::string members =
            it.members > 0 ? ", " + base::counted(it.members, "member") : "";
        return fmt::format("{}{}{}, {} TLS\n", letter_of(target), it.name, members,
                           it.has_tls ? "with" : "without");
    }

    Cells load_headings() const { return {"WORKLOAD", has_rates_ ? "TARGET/S" : "CLIENTS"}; }

    Cells load_of(const Row& row) const {
        if (!has_rates_) return {row.workload, std::to_string(row.clients)};
        return {row.workload, row.rate > 0 ? format_rate(row.rate) : "peak"};
    }

    void add_headings(const std::string& letter, Cells* out) const {
        out->insert(out->end(), {"  " + letter + "RATE/S", "P50 MS", "P99 MS", "MAX MS", "CPU US"});
        if (has_errors_) out->emplace_back("ERRORS");
    }

    void add_figures(const Measurement& measured, Cells* out) const {
        out->push_back(format_rate(measured.per_second()));
        const Latencies latencies = measured.latencies();
        for (const double percent : {50, 99, 100})
            out->push_back(latencies.count() > 0 ? format_time(latencies.percentile_ms(percent))
                                                 : "-");
        const auto cpu_us = measured.server_cpu_us();
        out->push_back(cpu_us ? format_time(*cpu_us) : "-");
        if (has_errors_) out->push_back(fmt::to_string(fmt::group_digits(measured.error_count())));
    }

    const Results& results_;
    const std::vector<TargetResults>& targets_;
    bool has_errors_ = false;
    bool has_rates_ = false;
};

}  // namespace

std::string format_table(const Results& results) {
    const Table table(results);
    return results.p99_ms > 0 ? table.steps() : table.side_by_side();
}

}  // namespace tools::bench
