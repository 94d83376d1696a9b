#include "tools/coxctl/bench/report.h"

#include <fmt/format.h>

#include <boost/json.hpp>

#include "api/codec/json.h"
#include "base/page/page.h"
#include "base/version.h"

namespace tools::bench {
namespace {

namespace json = boost::json;

constexpr std::string_view kPage =
#include "tools/bench_page.inc"
    ;

json::object percentiles_of(const Latencies& latencies) {
    json::object out;
    for (const double percent : {50.0, 90.0, 99.0, 99.9})
        out[fmt::format("p{}", percent)] = latencies.percentile_ms(percent);
    out["max"] = latencies.percentile_ms(100);
    return out;
}

json::array histogram_of(const Latencies& latencies) {
    json::array out;
    for (const auto& [top, count] : latencies.buckets())
        out.push_back(json::array{to_ms(top), count});
    return out;
}

json::object to_json(const Series& series) {
    json::object out{{"interval_seconds", to_seconds(series.interval())}};
    const auto add = [&](const char* name, auto value_of) {
        json::array& values = out[name].emplace_array();
        for (const Series::Slot& slot : series.slots())
            values.push_back(json::value(value_of(slot)));
    };
    add("count", [](const Series::Slot& slot) { return slot.count; });
    add("errors", [](const Series::Slot& slot) { return slot.errors; });
    for (const auto& column :
         {std::pair("p50_ms", 50), std::pair("p99_ms", 99), std::pair("max_ms", 100)})
        add(column.first, [&](const Series::Slot& slot) {
            return slot.latencies.count() > 0
                       ? json::value(slot.latencies.percentile_ms(column.second))
                       : json::value();
        });
    return out;
}

json::object to_json(const Row& row) {
    const Measurement& measured = row.measurement;
    const Latencies latencies = measured.latencies();
    json::object kinds;
    for (const auto& [name, kind] : measured.kinds)
        kinds[name] = {{"samples", kind.latencies.count()},
                       {"latency_ms", percentiles_of(kind.latencies)}};
    json::object errors;
    for (const auto& [code, alike] : measured.errors)
        errors[code] = {{"count", alike.count}, {"example", alike.example}};
    json::object out{{"workload", row.workload},
                     {"clients", row.clients},
                     {"count", measured.count},
                     {"warmup_count", measured.warmup_count},
                     {"seconds", measured.seconds},
                     {"per_second", measured.per_second()},
                     {"latency_ms", percentiles_of(latencies)},
                     {"operations", kinds},
                     {"errors", errors},
                     {"misses", measured.misses},
                     {"held_back", measured.held_back},
                     {"threads", measured.threads},
                     {"client_cpu_share", measured.client_cpu_share}};
    if (const auto cpu_us = measured.server_cpu_us()) out["server_cpu_us"] = *cpu_us;
    if (row.rate > 0) out["target_per_second"] = row.rate;
    if (row.rate > 0) out["late_ms"] = percentiles_of(measured.lateness);
    if (row.holds) out["holds"] = *row.holds;
    out["series"] = to_json(measured.series);
    out["histogram"] = histogram_of(latencies);
    return out;
}

json::object to_json(const TargetResults& target, const Results& results) {
    const Description& it = target.description;
    json::object out{
        {"name", it.name}, {"tls", it.has_tls}, {"version", it.version}, {"prefix", it.prefix}};
    if (it.members > 0) out["members"] = it.members;
    if (results.p99_ms > 0) {
        json::object& highest = out["searches"].emplace_object();
        for (const Row& row : target.rows)
            highest[row.workload] = {
                {"highest_target_per_second", target.highest_rate(row.workload)},
                {"finished", target.searched.contains(row.workload)}};
    }
    json::array& rows = out["rows"].emplace_array();
    for (const Row& row : target.rows)
        rows.push_back(to_json(row));
    return out;
}

json::object to_json(const Workload& workload) {
    return {{"name", workload.name},
            {"mix", workload.mix.to_string()},
            {"keys", workload.keys},
            {"distribution", name_of(workload.distribution)},
            {"value_bytes", workload.value_bytes},
            {"batch", workload.batch},
            {"watchers", workload.watchers},
            {"connections", workload.connections},
            {"serializable", workload.is_serializable}};
}

}  // namespace

json::object to_json(const Results& results) {
    json::array targets;
    for (const TargetResults& target : results.targets)
        targets.push_back(to_json(target, results));
    json::array workloads;
    for (const Workload& workload : results.workloads)
        workloads.push_back(to_json(workload));
    json::object out{{"targets", targets},
                     {"workloads", workloads},
                     {"started_at", results.started_at},
                     {"coxctl_version", base::kVersion.text},
                     {"client_cores", results.cores},
                     {"notes", json::value_from(results.notes)}};
    if (results.p99_ms > 0) out["p99_ms"] = results.p99_ms;
    return out;
}

std::string to_html(const Results& results) {
    return base::fill_page(kPage, api::json_text(json::value(to_json(results))));
}

}  // namespace tools::bench
