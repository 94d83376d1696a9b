#include "tools/coxctl/bench/subject.h"

#include <cstdlib>

#include "hosts/system/http_call.h"
#include "tools/coxctl/bench/progress_line.h"

namespace tools::bench {
namespace {

constexpr base::Millis kMetricsTimeout{2000};

struct Process {
    double start_time = 0;
    double cpu_seconds = 0;
};

std::optional<double> metric_in(std::string_view page, std::string_view name) {
    const std::string start = fmt::format("\n{} ", name);
    const auto at = page.find(start);
    if (at == std::string_view::npos) return std::nullopt;
    return std::strtod(std::string(page.substr(at + start.size(), 40)).c_str(), nullptr);
}

std::optional<Process> look_at(const MetricsPage& fetch) {
    const auto page = fetch();
    if (!page) return std::nullopt;
    const auto start_time = metric_in(page->text(), "process_start_time_seconds");
    const auto cpu_seconds = metric_in(page->text(), "process_cpu_seconds_total");
    if (!start_time || !cpu_seconds) return std::nullopt;
    return Process{*start_time, *cpu_seconds};
}

using Sample = std::vector<std::optional<Process>>;

Sample sample_of(const std::vector<MetricsPage>& processes) {
    Sample out;
    for (const MetricsPage& page : processes)
        out.push_back(look_at(page));
    return out;
}

// Another start time is a restart, or another server behind a load balancer.
std::optional<double> cpu_seconds_between(const Sample& before, const Sample& after) {
    std::optional<double> sum;
    for (std::size_t i = 0; i < before.size(); ++i) {
        const auto& first = before[i];
        const auto& last = after[i];
        if (!first && !last) continue;
        if (!first || !last || first->start_time != last->start_time) return std::nullopt;
        sum = sum.value_or(0) + last->cpu_seconds - first->cpu_seconds;
    }
    return sum;
}

}  // namespace

std::vector<MetricsPage> metrics_pages(const Target& target) {
    std::vector<MetricsPage> out;
    for (const net::Endpoint& endpoint : target.endpoints) {
        const std::string url =
            fmt::format("http{}://{}/metrics", target.tls ? "s" : "", endpoint.to_string());
        out.emplace_back([url, tls = target.tls] { return http_call(url, tls, kMetricsTimeout); });
    }
    return out;
}

Measurement drive_visibly(const std::string& title, const Pace& pace,
                          const MakeSession& make_session,
                          const std::vector<MetricsPage>& processes) {
    ProgressLine progress(title);
    const Sample before = sample_of(processes);
    Measurement out = drive(pace, make_session, [&](std::int64_t count) {
        progress.update(count);
        return g_is_interrupted == 0;
    });
    out.server_cpu_seconds = cpu_seconds_between(before, sample_of(processes));
    return out;
}

}  // namespace tools::bench
