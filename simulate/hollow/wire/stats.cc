#include "simulate/hollow/wire/stats.h"

#include <algorithm>
#include <boost/json.hpp>

namespace tools::wire {

void Latencies::add(std::chrono::nanoseconds duration) {
    const std::int64_t micros =
        std::max<std::int64_t>(1, std::chrono::ceil<std::chrono::microseconds>(duration).count());
    std::int64_t step = 1;
    while (micros > 100 * step)
        step *= 10;
    ++counts[(micros + step - 1) / step * step];
}

void Stats::add_error(const base::Error& error) {
    if (error.code == base::Code::kCancelled) return;
    ++errors;
    if (error.code == base::Code::kResourceExhausted) ++rejected;
    last_error = error.message;
}

std::string Stats::take_report() {
    boost::json::object out{{"nodes", nodes},
                            {"pods", pods},
                            {"watches", watches},
                            {"watches_pending", watches_pending},
                            {"requests", requests},
                            {"watch_events", watch_events},
                            {"received_bytes", received_bytes},
                            {"errors", errors},
                            {"rejected", rejected},
                            {"nodes_relisted", nodes_relisted},
                            {"nodes_not_ready", nodes_not_ready},
                            {"pods_evicted", pods_evicted},
                            {"last_error", std::exchange(last_error, {})}};
    auto& all = out["latency_us"].emplace_object();
    const auto take = [&](const char* name, Latencies* latencies) {
        auto& histogram = all[name].emplace_object();
        for (const auto& [micros, count] : std::exchange(latencies->counts, {}))
            histogram[std::to_string(micros)] = count;
    };
    take("lease", &lease);
    take("call", &call);
    take("list", &list);
    take("startup", &startup);
    return boost::json::serialize(out);
}

}  // namespace tools::wire
