#include "simulate/simulation.h"

#include <fmt/format.h>

#include <filesystem>

#include "base/file.h"
#include "simulate/loader.h"
#include "simulate/recorder.h"
#include "simulate/steps.h"

namespace simulate {
namespace {

// Timelines have this many intervals whatever the duration, which bounds their memory.
constexpr int kIntervals = 240;

base::Result<scheduler::Configuration> read_scheduling(const std::string& file,
                                                       Omissions* omissions) {
    if (file.empty()) return scheduler::default_configuration();
    TRY(const std::string text, base::read_file(file));
    auto out = scheduler::read_configuration(text);
    if (!out) return out.error().with_context(file);
    for (std::size_t i = 0; i < out->extenders.size(); ++i)
        (*omissions)["Scheduler extenders are not called"].insert(fmt::format("extenders[{}]", i));
    out->extenders.clear();
    return out;
}

template <class Action>
bool has_step(const Scenario& scenario) {
    return std::ranges::any_of(scenario.steps, [](const Step& step) {
        return std::holds_alternative<Action>(step.action);
    });
}

base::Result<Input> read_cluster(const Scenario& scenario) {
    Input out;
    for (const auto& path : scenario.cluster)
        TRY_VOID(out.read(path));
    // Nothing would run, which meets most expectations.
    if (scenario.nodes.empty() &&
        std::ranges::count(out.objects, "Node", &InputObject::kind) == 0 &&
        !has_step<NodePool>(scenario) && !has_step<ApplyAction>(scenario))
        return base::invalid_argument(
            scenario.name + ": the cluster has no nodes; add them to --cluster, or set nodes");
    return out;
}

void note_stages_of_jobs(const Scenario& scenario, const std::vector<tools::stages::Stage>& stages,
                         Omissions* omissions) {
    if (std::ranges::none_of(stages, [](const auto& s) { return s.resource->kind == "Pod"; }))
        return;
    for (const Step& step : scenario.steps)
        if (const auto* trace = std::get_if<TraceAction>(&step.action))
            (*omissions)["The durations of these traces apply only if a stage reads hollow/run-for"]
                .insert(std::filesystem::path(trace->file).filename());
}

void report_expectations(const Scenario& scenario, json::object* run) {
    json::array rows;
    bool passed = true;
    for (const Expectation& expectation : scenario.expectations) {
        const auto value = run->at("summary").at(expectation.metric).to_number<double>();
        passed = passed && expectation.holds_for(value);
        rows.push_back({{"expect", expectation.text},
                        {"metric", expectation.metric},
                        {"value", value},
                        {"holds", expectation.holds_for(value)}});
    }
    (*run)["expectations"] = std::move(rows);
    (*run)["passed"] = passed;
}

}  // namespace

base::Result<json::object> run_scenario(const Scenario& scenario,
                                        const std::function<void(base::Millis)>& progress) {
    progress(-scenario.warm_up);
    Omissions omissions;
    TRY(auto scheduling, read_scheduling(scenario.scheduler_config, &omissions));
    TRY(auto stages, tools::read_stage_files(scenario.stages));
    note_stages_of_jobs(scenario, stages, &omissions);
    TRY(Input input, read_cluster(scenario));
    std::set<std::string> schedulers;
    for (const auto& profile : scheduling.profiles)
        schedulers.insert(profile.name);

    const auto zero = scenario.start.value_or(input.taken_at ? *input.taken_at + scenario.warm_up
                                                             : base::VirtualTime::kDefaultStart);
    World world(scenario.seed, zero - scenario.warm_up);
    base::VirtualTime& time = world.time();
    Recorder recorder(world.store(), std::move(schedulers), omissions);
    TRY_VOID(world.run(load_input(&world, std::move(input), &omissions)));
    for (const NodePool& pool : scenario.nodes)
        if (const auto added = world.run(add_nodes(&world, &pool)); !added)
            return added.error().with_context(pool.origin);
    world.start({.start_delay = scenario.pod_start_time, .max_grace = scenario.pod_stop_time},
                std::move(stages), std::move(scheduling));
    if (time.system_now() > zero)
        return base::invalid_argument("warmUp is too short to load this cluster");
    time.run_for(zero - time.system_now());

    recorder.sample();
    const StepRunner steps(world, scenario.steps, omissions);
    for (int i = 1; i <= kIntervals; ++i) {
        const base::Millis until = scenario.duration * i / kIntervals;
        time.run_for(zero + until - time.system_now());
        TRY_VOID(steps.status());
        recorder.sample();
        progress(until);
    }

    json::object run{{"name", scenario.name},
                     {"seed", scenario.seed},
                     {"seconds", to_seconds(scenario.duration)},
                     {"revisions", world.store().revision()},
                     {"traceHash", fmt::format("{:016x}", world.store().trace_hash())}};
    recorder.report(&run);
    steps.report(&run);
    report_expectations(scenario, &run);
    auto& left_out = run["leftOut"].emplace_array();
    for (const auto& [why, names] : omissions)
        left_out.push_back({{"why", why}, {"names", json::array(names.begin(), names.end())}});
    return run;
}

}  // namespace simulate
