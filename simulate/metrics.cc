#include "simulate/metrics.h"

#include <fmt/format.h>
#include <re2/re2.h>

namespace simulate {

base::Result<Expectation> Expectation::parse(const std::string& text) {
    constexpr std::pair<const char*, const char*> kNamed[] = {
        {"deployments-available", "unavailableDeployments"},
        {"pdbs-hold", "violatedPDBs"},
        {"no-pending-pods", "pendingPods"},
        {"steps-finish", "unfinishedSteps"}};
    std::string choices;
    for (const auto& [name, metric] : kNamed) {
        if (text == name) return Expectation{text, metric, "==", 0};
        choices += fmt::format("{}, ", name);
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
