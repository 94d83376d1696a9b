#include "tools/coxctl/bench/report.h"

#include <fmt/format.h>

#include <boost/json.hpp>

#include "base/counted.h"

namespace tools::bench {
namespace {

double rate_of(const Row& row) {
    return double(row.measurement.count) / row.measurement.seconds;
}

std::string format_cells(std::string_view rate, const std::array<std::string, 3>& latencies) {
    return fmt::format("{:>13}{:>8}{:>8}{:>8}", rate, latencies[0], latencies[1], latencies[2]);
}

std::string format_cells(const Row& row) {
    const auto at = [&](double percent) {
        const double ms = row.measurement.latencies.percentile_ms(percent);
        return fmt::format("{:.{}f}", ms, ms < 10 ? 2 : ms < 100 ? 1 : 0);
    };
    return format_cells(with_commas(std::llround(rate_of(row))), {at(50), at(99), at(100)});
}

}  // namespace

std::string with_commas(std::int64_t number) {
    return fmt::to_string(fmt::group_digits(number));
}

std::string format_table(const std::vector<Results>& targets) {
    const bool has_ratio = targets.size() == 2;
    std::string out;
    std::string header = "WORKLOAD  CLIENTS";
    for (const Results& target : targets) {
        const std::string_view letter = !has_ratio ? "" : &target == &targets[0] ? "A: " : "B: ";
        out += fmt::format("{}{}, {}, {} TLS\n", letter, target.name,
                           base::counted(target.members, "member"),
                           target.has_tls ? "with" : "without");
        header += format_cells(fmt::format("{}RATE/S", letter), {"P50 MS", "P99 MS", "MAX MS"});
    }
    out += header + (has_ratio ? "    A/B\n" : "\n");
    for (std::size_t i = 0; i < targets[0].rows.size(); ++i) {
        const Row& first = targets[0].rows[i];
        out += fmt::format("{:8}{:>9}", first.workload, first.clients);
        for (const Results& target : targets)
            out += format_cells(target.rows[i]);
        if (has_ratio) out += fmt::format("{:>7.2f}", rate_of(first) / rate_of(targets[1].rows[i]));
        out += "\n";
    }
    return out;
}

boost::json::value to_json(const std::vector<Results>& targets) {
    boost::json::array out;
    for (const Results& target : targets) {
        boost::json::array rows;
        for (const Row& row : target.rows) {
            const Measurement& measured = row.measurement;
            boost::json::object latencies;
            for (const double percent : {50.0, 90.0, 99.0, 99.9})
                latencies[fmt::format("p{}", percent)] = measured.latencies.percentile_ms(percent);
            latencies["max"] = measured.latencies.percentile_ms(100);
            rows.push_back({{"workload", row.workload},
                            {"clients", row.clients},
                            {"count", measured.count},
                            {"seconds", measured.seconds},
                            {"per_second", rate_of(row)},
                            {"latency_ms", latencies},
                            {"client_cpu_share", measured.client_cpu_share}});
        }
        out.push_back({{"name", target.name},
                       {"members", target.members},
                       {"tls", target.has_tls},
                       {"prefix", target.prefix},
                       {"rows", rows}});
    }
    return boost::json::object{{"targets", out}};
}

}  // namespace tools::bench
