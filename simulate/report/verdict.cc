#include "simulate/report/verdict.h"

#include <fmt/ranges.h>

#include <algorithm>

#include "simulate/report/report.h"

namespace simulate {
namespace {

// Other metrics do not show these losses, so each is expected to be 0 unless the user allows it.
void add_implied(std::vector<Expectation>* expectations) {
    const auto has = [&](std::string_view metric) {
        return std::ranges::count(*expectations, metric, &Expectation::metric) > 0;
    };
    for (const char* name : {"no-missing-pods", "rollouts-finish", "control-plane-available"}) {
        const Expectation implied = Expectation::parse(name).value();
        if (!has(implied.metric) && !(implied.metric == "missingPods" && has("affectedWorkloads")))
            expectations->push_back(implied);
    }
}

std::string answer_of(const json::object& run) {
    const auto metric = [&](const char* name) {
        return run.at("summary").at(name).to_number<double>();
    };
    const std::size_t workloads = run.at("health").as_array().size();
    std::vector<std::string> parts;
    if (const double down = metric("downWorkloads"); down > 0)
        parts.push_back(fmt::format("{} of {} went down, for up to {}", down,
                                    counted(workloads, "workload"),
                                    duration_text(metric("maxDownSeconds"))));
    else if (workloads > 0)
        parts.emplace_back("No workload went down");
    if (workloads > 0) parts.back() += already_down(run.at("health"));
    if (metric("fewestServingPods") < metric("servingPodsAtStart"))
        parts.push_back(fmt::format("serving replicas fell from {} to {}",
                                    metric("servingPodsAtStart"), metric("fewestServingPods")));
    if (const double seconds = metric("controlPlaneDownSeconds"); seconds > 0)
        parts.push_back("the control plane was down for " + duration_text(seconds));
    for (const auto& [name, noun, what] : {std::tuple("completedJobs", "Job", "completed"),
                                           {"failedJobs", "Job", "failed"},
                                           {"unfinishedSteps", "step", "did not finish"},
                                           {"unfinishedRollouts", "rollout", "did not finish"},
                                           {"missingPods", "pod", "got no replacement"},
                                           {"pendingPods", "pod", "remained pending"}})
        if (metric(name) > 0) parts.push_back(counted(metric(name), noun) + " " + what);
    return parts.empty() ? "No workload ran." : fmt::format("{}.", fmt::join(parts, "; "));
}

}  // namespace

void judge(std::vector<Expectation> expectations, const std::set<std::string>& subjects,
           json::object* run) {
    const std::size_t stated = expectations.size();
    if (stated > 0) add_implied(&expectations);
    json::array rows;
    bool all_hold = true;
    for (std::size_t i = 0; i < expectations.size(); ++i) {
        const Expectation& expected = expectations[i];
        const auto value = run->at("summary").at(expected.metric).to_number<double>();
        const char* subject = std::ranges::find(kMetrics, expected.metric, &Metric::name)->subject;
        const bool is_vacuous = i < stated && subject != nullptr && !subjects.contains(subject);
        const bool holds = expected.holds_for(value) && !is_vacuous;
        if (holds && i >= stated) continue;
        all_hold = all_hold && holds;
        rows.push_back({{"expect", expected.text},
                        {"metric", expected.metric},
                        {"value", value},
                        {"holds", holds}});
        if (is_vacuous) rows.back().as_object()["lacks"] = subject;
        if (i >= stated) rows.back().as_object()["implied"] = true;
    }
    const bool is_doubtful =
        std::ranges::any_of(run->at("leftOut").as_array(),
                            [](const auto& row) { return !rows_of(row, "decisive").empty(); });
    const char* verdict = !all_hold ? kFail : is_doubtful ? kInconclusive : kPass;
    (*run)["expectations"] = std::move(rows);
    (*run)["passed"] = stated == 0 || (all_hold && !is_doubtful);
    (*run)["verdict"] = stated == 0 ? json::value() : json::value(verdict);
    (*run)["answer"] = answer_of(*run);
}

std::string already_down(const json::value& health) {
    const auto count = std::ranges::count_if(health.as_array(), [](const json::value& row) {
        return row.at("wentDown") == false && row.at("downSeconds").to_number<double>() > 0;
    });
    return count == 0 ? ""
                      : fmt::format("; {} {} down already", count, count == 1 ? "was" : "were");
}

std::string worst_verdict(const json::array& runs) {
    for (const char* verdict : {kFail, kInconclusive})
        for (const auto& run : runs)
            if (run.at("verdict") == verdict) return verdict;
    return kPass;
}

}  // namespace simulate
