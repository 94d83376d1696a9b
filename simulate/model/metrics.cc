#include "simulate/model/metrics.h"

#include <fmt/format.h>
#include <re2/re2.h>

namespace simulate {

base::Result<Expectation> Expectation::parse(const std::string& text) {
    std::string choices;
    for (const Metric& metric : kMetrics) {
        if (metric.zero_name == nullptr) continue;
        if (text == metric.zero_name) return Expectation{text, metric.name, "==", 0};
        choices += fmt::format("{}, ", metric.zero_name);
    }
    choices += "or a comparison such as evictedPods<=10 with one of:";
    Expectation out{text};
    const bool is_comparison = RE2::FullMatch(text, R"((\w+) *([<>]=?|==) *(\d+(?:\.\d+)?))",
                                              &out.metric, &out.comparison, &out.bound);
    for (const Metric& metric : kMetrics) {
        if (is_comparison && out.metric == metric.name) return out;
        choices += fmt::format(" {}", metric.name);
    }
    return base::invalid_argument(fmt::format("invalid expectation \"{}\": use {}", text, choices));
}

bool Expectation::holds_for(double value) const {
    const char relation = value < bound ? '<' : value > bound ? '>' : '=';
    return comparison.find(relation) != std::string::npos;
}

}  // namespace simulate
