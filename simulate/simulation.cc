#include "simulate/simulation.h"

#include <fmt/format.h>

#include <filesystem>

#include "base/clock.h"
#include "base/file.h"
#include "controllers/pod_util.h"
#include "simulate/loader.h"
#include "simulate/model/worst_placement.h"
#include "simulate/report/report.h"
#include "simulate/report/verdict.h"

namespace simulate {
namespace {

// Timelines have this many intervals whatever the duration, which bounds their memory.
constexpr int kIntervals = 240;
constexpr std::chrono::minutes kQuietTime{1};
constexpr std::chrono::hours kLongestSettling{2};

base::Result<scheduler::Configuration> read_scheduling(const std::string& file, Caveats* caveats) {
    if (file.empty()) return scheduler::default_configuration();
    TRY(const std::string text, base::read_file(file));
    auto out = scheduler::read_configuration(text);
    if (!out) return out.error().with_context(file);
    for (std::size_t i = 0; i < out->extenders.size(); ++i)
        caveats->doubt(Doubt::kSchedulers, fmt::format("extenders[{}]", i));
    out->extenders.clear();
    return out;
}

template <class Action>
bool has_step(const Scenario& scenario) {
    return std::ranges::any_of(scenario.steps, [](const Step& step) {
        return std::holds_alternative<Action>(step.action);
    });
}

void note_stages_of_jobs(const Scenario& scenario, const std::vector<tools::stages::Stage>& stages,
                         Caveats* caveats) {
    if (std::ranges::none_of(stages, [](const auto& s) { return s.resource->kind == "Pod"; }))
        return;
    for (const Step& step : scenario.steps)
        if (const auto* trace = std::get_if<TraceAction>(&step.action))
            caveats->note(
                "The durations of these traces apply only if a stage reads hollow/run-for",
                std::filesystem::path(trace->file).filename());
}

// The UID, node and readiness of each workload's pods. Those of Jobs come and go by themselves.
using Placement = std::set<std::tuple<std::string, std::string, bool>>;
std::map<std::string, Placement> placements(const Objects& objects) {
    std::map<std::string, Placement> out;
    for (const PodPtr& pod : objects.all<Pod>())
        if (const auto id = workload_of(*pod);
            controllers::is_active(*pod) && !id.starts_with("Job "))
            out[id].emplace(pod->metadata().uid(), pod->spec().nodename(),
                            controllers::is_ready(*pod));
    return out;
}

std::string ready_text(const Placement& pods) {
    const auto is_ready = [](const auto& pod) { return std::get<bool>(pod); };
    return fmt::format("{}/{}", std::ranges::count_if(pods, is_ready), pods.size());
}

}  // namespace

base::Result<Dump> prepare_dump(Input input, const Scenario& scenario) {
    const bool has_nodes = !scenario.nodes.empty() ||
                           std::ranges::count(input.objects, "Node", &InputObject::kind) > 0;
    TRY(Dump out, Dump::decode(std::move(input)));
    complete(&out);
    if (has_nodes) return out;
    invent_nodes(&out);
    out.lacks_nodes = !out.objects.all<Node>().empty();
    // Nothing would run, which meets most expectations.
    if (out.objects.all<Node>().empty() && !has_step<NodePool>(scenario) &&
        !has_step<ApplyAction>(scenario))
        return base::invalid_argument(
            scenario.name +
            ": the cluster has no nodes; add them to the input, or set nodes in the scenario");
    return out;
}

Simulation::Simulation(const Scenario& setup, const Dump& dump)
    : setup_(setup),
      dump_(dump),
      zero_(setup.start.value_or(dump.rest.taken_at ? *dump.rest.taken_at + setup.warm_up
                                                    : base::VirtualTime::kDefaultStart)),
      world_(setup.seed, zero_ - setup.warm_up, dump, setup.pods),
      recorder_(world_.mirror(), world_.caveats()),
      health_(world_.mirror(), dump),
      stand_ins_(world_),
      pools_(world_, setup.nodes) {
    discard_finished_jobs(&world_);
}

Simulation::~Simulation() {
    world_.stop();
}

base::Status Simulation::warm_up() {
    TRY(auto scheduling, read_scheduling(setup_.scheduler_config, &caveats()));
    if (setup_.placement == "worst" && dump_.has_manifest_workloads())
        place_manifests_worst(dump_, mirror(), &scheduling);
    TRY(auto stages, tools::read_stage_files(setup_.stages));
    note_stages_of_jobs(setup_, stages, &caveats());
    for (const auto& profile : scheduling.profiles)
        recorder_.add_scheduler(profile.name);
    TRY_VOID(world_.run(load_dump(&world_, &dump_)));
    TRY_VOID(pools_.create());
    world_.start(std::move(stages), std::move(scheduling));
    autoscaler_.emplace(world_, pools_);
    base::VirtualTime& time = world_.time();
    if (time.system_now() > zero_)
        return base::invalid_argument("warmUp is too short to load this cluster");
    TRY_VOID(world_.advance(zero_ - time.system_now()));
    note_drift();
    return {};
}

void Simulation::note_drift() {
    const bool is_edited =
        std::ranges::count(dump_.rest.objects, "", &InputObject::uid) > 0 ||
        std::ranges::any_of(setup_.nodes, [](const NodePool& p) { return !p.adopts || p.count; });
    auto dumped = placements(dump_.objects);
    auto now = placements(mirror().objects());
    for (const auto& [id, pods] : now)
        if (dump_.by_id.contains(id)) dumped.try_emplace(id);
    for (const auto& [id, pods] : dumped) {
        if (pods == now[id]) continue;
        const auto change = fmt::format("{} ({} ready in the dump, then {})", id, ready_text(pods),
                                        ready_text(now[id]));
        if (is_edited)
            caveats().note("With the scenario's manifests and nodes, these differ from the dump",
                           change);
        else
            caveats().doubt(Doubt::kDrift, change, id);
    }
    for (const auto& deployment : mirror().objects().all<api::apps::Deployment>())
        if (deployment->status().updatedreplicas() < deployment->status().replicas())
            caveats().doubt(Doubt::kDrift, id_of(*deployment) + " (in a rollout)",
                            id_of(*deployment));
    for (const PodPtr& pod : changing_pods())
        if (!api::is_deleting(*pod))
            caveats().note("The warm-up ends before these pods start; raise warmUp",
                           api::key_of(*pod));
}

std::vector<PodPtr> Simulation::changing_pods() {
    auto pods = mirror().objects().all<Pod>();
    std::erase_if(pods, [&](const PodPtr& pod) {
        if (api::is_terminal(*pod) || (controllers::is_ready(*pod) && !api::is_deleting(*pod)))
            return true;
        return !is_replica(*pod) || !is_up(mirror().node(pod->spec().nodename())) ||
               world_.behavior_of(*pod).start != tools::PodBehavior::Start::kReady;
    });
    return pods;
}

bool Simulation::is_steady() {
    return base::steady_now() >= health_.last_change() + kQuietTime && changing_pods().empty();
}

base::Status Simulation::change(const std::vector<Step>& steps) {
    for (const Step& step : steps) {
        const StepRunner runner(world_, {&step, 1}, [](const Pod&, bool) {});
        world_.time().run_until([&] { return runner.is_done() || !runner.status(); }, kQuietTime);
        if (!runner.status()) caveats().note("These changes could not be made", step.title);
    }
    const auto deadline = base::steady_now() + kLongestSettling;
    do {
        TRY_VOID(world_.advance(kQuietTime));
    } while (!is_steady() && base::steady_now() < deadline);
    return {};
}

base::Result<PodGroups> Simulation::pod_groups() {
    return PodGroups::find(mirror(), dump_, world_.webhooks(), setup_.objectives);
}

bool Simulation::report_caveats(const std::vector<Finding>& findings, json::object* run) {
    std::set<std::pair<Doubt, std::string>> under_findings;
    for (const Finding& finding : findings)
        if (finding.counts() && finding.doubt) {
            under_findings.emplace(*finding.doubt, finding.workload);
            caveats().doubt(*finding.doubt, finding.workload, finding.workload);
        }
    const auto counts = [&](Doubt doubt, const std::string& name, const std::string& workload) {
        if (under_findings.contains({doubt, name})) return true;
        if (setup_.assumed.contains(doubt)) return false;
        if (is_about_coverage(doubt)) return workload.empty() || diagnosis_->is_judged(workload);
        return !setup_.baseline.doubts.contains({doubt, name}) &&
               (workload.empty() ||
                (health_.disturbed().contains(workload) && diagnosis_->is_judged(workload)));
    };
    (*run)["leftOut"] = caveats().report(counts);
    return caveats().any(counts);
}

base::Result<json::object> Simulation::run(const Scenario& scenario, const Progress& progress) {
    const auto expects = [&](const char* metric) {
        return std::ranges::count(scenario.expectations, metric, &Expectation::metric) > 0;
    };
    if (dump_.may_lack_pdbs() && has_step<DrainAction>(scenario) &&
        (scenario.is_trial || expects("unfinishedSteps")))
        caveats().doubt(Doubt::kPdbs, "any drain");
    const auto zero = base::steady_now();
    recorder_.sample();
    pools_.start_counting();
    world_.webhooks().enforce();
    TRY(PodGroups groups, pod_groups());
    diagnosis_.emplace(world_, health_, std::move(groups), setup_, dump_);
    const StepRunner steps(world_, scenario.steps,
                           std::bind_front(&Diagnosis::note_blocked, &*diagnosis_));
    base::Millis elapsed{0};
    base::Millis busy_until{0};
    const auto goes_on = [&](int samples) {
        if (!steps.is_done() && world_.has_control_plane()) busy_until = elapsed;
        if (samples < kIntervals || samples % Usage::kSamplesPerNodePoint != 0) return true;
        return scenario.is_trial && elapsed < busy_until + kLongestSettling &&
               (busy_until == elapsed || !is_steady());
    };
    for (int i = 0; goes_on(i); ++i) {
        elapsed = scenario.duration * (i + 1) / kIntervals;
        TRY_VOID(world_.advance(zero + elapsed - base::steady_now()));
        TRY_VOID(steps.status());
        recorder_.sample();
        diagnosis_->look();
        progress((i + 1.0) / kIntervals, duration_text(to_seconds(elapsed)));
    }

    json::object run{{"name", scenario.name},
                     {"seed", setup_.seed},
                     {"seconds", to_seconds(elapsed)},
                     {"revisions", world_.store().revision()},
                     {"traceHash", fmt::format("{:016x}", world_.store().trace_hash())}};
    recorder_.report(&run);
    steps.report(&run);
    pools_.report(&run);
    health_.report(&run);
    Evidence evidence{.findings = diagnosis_->report(&run),
                      .subjects = recorder_.subjects(),
                      .is_trial = scenario.is_trial};
    if (expects("affectedWorkloads"))
        diagnosis_->doubt_ensembles();
    else
        evidence.findings.clear();
    if (expects("downWorkloads") || expects("maxDownSeconds") || expects("affectedWorkloads"))
        diagnosis_->doubt_timing();
    // The metric does not count a rollout that began before the dump.
    const auto doubt_rollout = [&](const api::Message& owner, int outdated_pods) {
        if (outdated_pods > 0 && expects("unfinishedRollouts") && !health_.is_rolling(id_of(owner)))
            caveats().doubt(Doubt::kDrift, id_of(owner) + " (in a rollout)");
    };
    for (const auto& one : mirror().objects().all<api::apps::Deployment>())
        doubt_rollout(*one, one->status().replicas() - one->status().updatedreplicas());
    for (const auto& one : mirror().objects().all<api::apps::StatefulSet>())
        if (const auto& strategy = one->spec().updatestrategy(); strategy.type() != "OnDelete")
            doubt_rollout(*one, one->status().replicas() - one->status().updatedreplicas() -
                                    strategy.rollingupdate().partition());
    for (const auto& one : mirror().objects().all<api::apps::DaemonSet>())
        if (one->spec().updatestrategy().type() != "OnDelete")
            doubt_rollout(*one, one->status().currentnumberscheduled() -
                                    one->status().updatednumberscheduled());
    evidence.is_doubtful = report_caveats(evidence.findings, &run);
    for (const auto& [id, workload] : health_.workloads())
        if (workload.went_down || workload.ready_at_start + workload.ready() > 0)
            evidence.subjects.insert("running workload");
    for (const NodePool& pool : setup_.nodes)
        if (pool.price) evidence.subjects.insert("pool with a price");
    judge(scenario.expectations, evidence, &run);
    world_.mirror().drop_handlers();
    return run;
}

base::Result<json::object> run_scenario(const Scenario& scenario, const Dump& dump,
                                        const Progress& progress) {
    progress(0, "warming up");
    Simulation simulation(scenario, dump);
    TRY_VOID(simulation.warm_up());
    return simulation.run(scenario, progress);
}

}  // namespace simulate
