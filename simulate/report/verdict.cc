#include "simulate/report/verdict.h"

#include <fmt/ranges.h>

#include <algorithm>

#include "api/codec/json.h"
#include "simulate/input/input.h"
#include "simulate/report/report.h"

namespace simulate {
namespace {

constexpr const char* kVerdictNames[] = {"FAIL", "INCONCLUSIVE", "PASS"};

// Other metrics do not show these losses, so each is expected to be 0 unless the user allows it.
void add_implied(const json::object& run, const Evidence& evidence,
                 std::vector<Expectation>* expectations) {
    const auto has = [&](std::string_view metric) {
        return std::ranges::count(*expectations, metric, &Expectation::metric) > 0;
    };
    std::vector names{"no-missing-pods", "rollouts-finish", "control-plane-available"};
    // Only a trace may outlast the run.
    for (const auto& step : run.at("steps").as_array())
        if (step.at("started").is_null() || !rows_of(step, "blocked").empty())
            names.push_back("steps-finish");
    if (evidence.is_trial) {
        names = {"steps-finish"};
        for (const Finding& finding : evidence.findings)
            if (finding.blocks_drain || finding.cause == Cause::kControlPlane) names.clear();
        for (const Finding& finding : evidence.findings)
            if (finding.cause == Cause::kControlPlane && finding.counts())
                names = {"control-plane-available"};
    }
    for (const char* name : names) {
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

void judge(std::vector<Expectation> expectations, const Evidence& evidence, json::object* run) {
    const std::size_t stated = expectations.size();
    if (stated > 0) add_implied(*run, evidence, &expectations);
    json::array rows;
    bool all_hold = true;
    for (std::size_t i = 0; i < expectations.size(); ++i) {
        const Expectation& expected = expectations[i];
        const auto value = run->at("summary").at(expected.metric).to_number<double>();
        const char* subject = std::ranges::find(kMetrics, expected.metric, &Metric::name)->subject;
        const bool is_vacuous =
            i < stated && subject != nullptr && !evidence.subjects.contains(subject);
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
    const Verdict verdict = !all_hold              ? Verdict::kFail
                            : evidence.is_doubtful ? Verdict::kInconclusive
                                                   : Verdict::kPass;
    (*run)["expectations"] = std::move(rows);
    (*run)["passed"] = stated == 0 || verdict == Verdict::kPass;
    (*run)["verdict"] = stated == 0 ? json::value() : json::value(verdict_name(verdict));
    (*run)["answer"] = answer_of(*run);
}

std::string already_down(const json::value& health) {
    std::map<std::string, int> counts;
    for (const auto& row : health.as_array())
        if (const std::string state = api::string_at(row, "/spans/0/state");
            row.at("wentDown") == false && (state == "down" || state == "degraded"))
            ++counts[state];
    std::string out;
    for (const auto& [state, count] : counts)
        out += fmt::format("; {} {} {} already", count, count == 1 ? "was" : "were", state);
    return out;
}

const char* verdict_name(Verdict verdict) {
    return kVerdictNames[static_cast<int>(verdict)];
}

Verdict verdict_named(std::string_view name) {
    const auto* found = std::ranges::find(kVerdictNames, name);
    CHECK(found != std::end(kVerdictNames));
    return static_cast<Verdict>(found - kVerdictNames);
}

Verdict run_verdict(const json::value& run) {
    if (run.at("passed").as_bool()) return Verdict::kPass;
    return run.at("verdict") == verdict_name(Verdict::kInconclusive) ? Verdict::kInconclusive
                                                                     : Verdict::kFail;
}

Verdict worst_verdict(const json::array& runs) {
    Verdict out = Verdict::kPass;
    for (const auto& run : runs)
        out = std::min(out, run_verdict(run));
    return out;
}

}  // namespace simulate
