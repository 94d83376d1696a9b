#include "simulate/check.h"

#include <fmt/ranges.h>

#include <algorithm>

#include "api/codec/json.h"
#include "simulate/fewest_cures.h"
#include "simulate/forks.h"
#include "simulate/model/autoscaling.h"
#include "simulate/model/default_cluster.h"
#include "simulate/model/nodes.h"
#include "simulate/report/coverage.h"
#include "simulate/report/report.h"
#include "simulate/report/verdict.h"
#include "simulate/simulation.h"

namespace simulate {
namespace {

// A cure may need another: a second replica needs room.
constexpr int kCureRounds = 3;

// All trials from one state of the cluster.
struct Round {
    Round(json::array results, const Coverage& covered)
        : runs(std::move(results)), coverage(covered.to_json()), verdict(worst_verdict(runs)) {
        for (const Finding& loss : covered.losses()) {
            weaknesses.push_back({loss});
            verdict = std::min(verdict, loss.doubt ? Verdict::kInconclusive : Verdict::kFail);
        }
        std::map<std::pair<Cause, std::string>, std::vector<std::pair<Finding, json::value>>> seen;
        for (const auto& run : runs) {
            for (const Finding& finding : findings_in(run.at("causes")))
                seen[{finding.cause, finding.workload}].emplace_back(finding, run.at("name"));
            for (const auto& row : run.at("nodesNeeded").as_array()) {
                auto& most = nodes_needed[{std::string(row.at("pool").as_string()),
                                           std::string(row.at("zone").as_string())}];
                most = std::max(most, row.at("count").to_number<std::size_t>());
            }
        }
        for (auto& [key, all] : seen) {
            std::ranges::stable_sort(all, {}, [](const auto& one) { return one.first.rank(); });
            Weakness weakness{all[0].first};
            for (const auto& [finding, trial] : all)
                if (finding.counts()) weakness.trials.push_back(trial);
            if (weakness.worst.counts())
                weaknesses.push_back(std::move(weakness));
            else
                notes.push_back(std::move(weakness.worst));
        }
    }

    json::array runs;
    json::object coverage;
    Verdict verdict;
    std::vector<Weakness> weaknesses;
    std::vector<Finding> notes;  // and what the baseline has
    NodesNeeded nodes_needed;
};

// The caveats of all trials.
json::array merged_caveats(const json::array& runs) {
    std::map<std::pair<bool, std::string>, json::object> rows;
    for (const auto& run : runs)
        for (const auto& row : rows_of(run, "leftOut")) {
            const bool is_note = !row.as_object().contains("decisive");
            auto& all = rows.try_emplace({is_note, api::string_at(row, "/why")}, row.as_object())
                            .first->second;
            for (auto& [field, list] : all) {
                if (!list.is_array()) continue;
                // Boost.JSON's value_to() for a set does not compile after Boost.Range's headers.
                std::set<std::string> names;
                for (const auto& part : {list, row.at(field)})
                    for (const auto& name : part.as_array())
                        names.emplace(name.as_string());
                list = json::array(names.begin(), names.end());
            }
        }
    json::array out;
    for (auto& [key, row] : rows)
        out.push_back(std::move(row));
    return out;
}

std::string answer_for(const Round& round, bool has_baseline) {
    const json::array& runs = round.runs;
    for (const auto& row : runs[0].at("expectations").as_array())
        if (api::string_at(row, "/lacks") == "running workload")
            return "The input has no running workload.";
    constexpr const char* kFates[] = {"went down", "had too few pods",
                                      "blocked a drain or stayed degraded", "may be affected"};
    std::map<std::string, int> fates;
    std::vector<std::string> parts;
    int losses = 0;
    for (const Weakness& weakness : round.weaknesses) {
        const Finding& one = weakness.worst;
        const int fate = one.doubt ? 3 : one.down_seconds == 0 ? 2 : one.fewest_ready > 0 ? 1 : 0;
        if (one.cause == Cause::kControlPlane)
            parts.emplace_back("the control plane went down");
        else if (one.cause == Cause::kNotJudged)
            ++losses;
        else if (const auto it = fates.emplace(one.workload, fate).first; fate < it->second)
            it->second = fate;
    }
    for (int fate = 0; fate < std::ssize(kFates); ++fate)
        if (const auto count =
                std::ranges::count(fates, fate, [](const auto& e) { return e.second; }))
            parts.push_back(counted(count, "workload") + " " + kFates[fate]);
    const auto failed = std::ranges::count(runs, Verdict::kFail, run_verdict);
    if (losses > 0) parts.push_back(counted(losses, "object") + " of the baseline lost all pods");
    if (parts.empty())
        parts.emplace_back(failed > 0     ? "an expectation does not hold"
                           : has_baseline ? "there is no new finding"
                                          : "there is no finding");
    if (const auto gaps = std::ssize(round.coverage.at("notJudged").as_array()) - losses; gaps > 0)
        parts.push_back(counted(gaps, "object") + (gaps == 1 ? " was" : " were") + " not judged");
    return fmt::format("{} of {} failed: {}{}.", failed, counted(runs.size(), "trial"),
                       fmt::join(parts, "; "), already_down(runs[0].at("health")));
}

// The user's expectations come first in each trial. Each gets the first trial that fails it.
json::array merged_expectations(const json::array& runs, std::size_t count) {
    json::array out;
    for (std::size_t i = 0; i < count; ++i) {
        const auto& run = *std::ranges::min_element(runs, {}, [&](const json::value& one) {
            return one.at("expectations").at(i).at("holds").as_bool();
        });
        out.emplace_back(run.at("expectations").at(i)).as_object()["trial"] = run.at("name");
    }
    return out;
}

// Nodes of different classes cannot stand in for each other.
std::string class_of(const Node& node) {
    std::set<std::string> taints;
    for (const auto& taint : node.spec().taints())
        taints.insert(taint.key() + "=" + taint.value());
    return fmt::format("{} {}", pool_of(node), fmt::join(taints, " "));
}

// How much longer than usual a pod may stay on one of these nodes after it has failed.
std::int64_t extra_toleration_seconds(const std::vector<NodePtr>& nodes, const Mirror& mirror) {
    constexpr std::int64_t kUsual = 300;
    constexpr std::int64_t kLongest = 86'400;  // a longer one counts as forever
    std::int64_t out = kUsual;
    for (const NodePtr& node : nodes)
        for (const auto& [key, pod] : mirror.pods_on(node->metadata().name()))
            for (const auto& toleration : pod->spec().tolerations())
                if (toleration.tolerationseconds() <= kLongest)
                    out = std::max<std::int64_t>(out, toleration.tolerationseconds());
    return out - kUsual;
}

// Whether the fate of a workload depends on an assumption in one of these rows of "leftOut".
bool is_doubted(const std::string& workload, const json::array& caveats) {
    for (const auto& row : caveats)
        for (const auto& name : rows_of(row, "decisive"))
            if ((std::string(name.as_string()) + " ").starts_with(workload + " ")) return true;
    return false;
}

class Check {
  public:
    Check(const Scenario& setup, const Dump& dump, const Autoscaling& autoscaling,
          const CheckOptions& options, const Progress& progress)
        : setup_(setup),
          dump_(dump),
          autoscaling_(autoscaling),
          simulation_(setup, dump),
          options_(options),
          progress_(progress) {}

    base::Result<json::object> run() {
        progress_(0, "warming up");
        TRY_VOID(simulation_.warm_up());
        TRY(Round first, run_trials("trying"));
        json::object check = outcome_of(first);
        check["expectations"] = merged_expectations(first.runs, setup_.expectations.size());
        check["notes"] = causes_json(first.notes);
        check["unaffected"] = unaffected(first);
        const auto nodes = [&] {
            return std::ranges::count_if(simulation_.mirror().objects().all<Node>(), is_up);
        };
        const auto nodes_before = nodes();
        (check["coverage"] = first.coverage)
            .as_object()
            .insert({{"nodes", nodes_before},
                     {"nodesTried", critical_.size()},
                     {"zonesTried", zones_tried_}});
        if (options_.skips_cures) weaknesses_ = first.weaknesses;
        std::optional<Round> cured;
        for (int round = 0; round < kCureRounds && !options_.skips_cures; ++round) {
            TRY(const json::array steps, take_new_cures(cured ? *cured : first, round > 0));
            if (steps.empty()) break;
            progress_(0, "applying cures");
            TRY_VOID(apply(steps));
            TRY(cured, run_trials("verifying cures"));
            (check["cured"] = outcome_of(*cured)).as_object()["nodesAdded"] =
                nodes() - nodes_before;
        }
        check["causes"] = causes(cured ? *cured : first);
        check["changes"] = std::move(applied_);
        return json::object{{"check", std::move(check)}, {"runs", std::move(first.runs)}};
    }

  private:
    json::object outcome_of(const Round& round) const {
        return {{"verdict", verdict_name(round.verdict)},
                {"answer", answer_for(round, !setup_.baseline.findings.empty())},
                {"leftOut", merged_caveats(round.runs)}};
    }

    // The Services whose workloads have neither a finding nor a note, the most important first.
    json::array unaffected(const Round& round) const {
        std::set<std::string> hit;
        for (const Weakness& weakness : round.weaknesses)
            hit.insert(weakness.worst.workload);
        for (const Finding& note : round.notes)
            hit.insert(note.workload);
        const auto serves = [&](const PodPtr& pod) { return is_serving(*pod, objects_); };
        std::set<std::pair<Effect, std::string>> ranked;
        for (const PodGroup& group : groups_.all)
            if (group.effect != Effect::kOther && setup_.objectives.covers(group.name) &&
                std::ranges::any_of(group.pods, serves) &&
                std::ranges::none_of(group.workloads,
                                     [&](const auto& id) { return hit.contains(id); }))
                ranked.emplace(group.effect, ObjectId::parse(group.name).key);
        json::array out;
        for (const auto& [effect, name] : ranked)
            out.emplace_back(name);
        return out;
    }

    // For each node, the number of groups and workloads that lose the most pods with it, and then
    // are below their floor.
    std::map<std::string, int> count_dependents() const {
        std::map<std::string, int> out;
        const auto add = [&](const std::string& id, const std::vector<PodPtr>& pods, int floor) {
            std::map<std::string, int> hosts;
            int serving = 0;
            for (const PodPtr& pod : pods)
                if (is_serving(*pod, objects_)) ++serving, ++hosts[pod->spec().nodename()];
            if (serving == 0 || !setup_.objectives.covers(id)) return;
            const auto most =
                std::ranges::max_element(hosts, {}, [](const auto& e) { return e.second; });
            if (serving - most->second < floor) ++out[most->first];
        };
        for (const PodGroup& group : groups_.all)
            add(group.name, group.pods, group.floor);
        for (const auto& [id, workload] : simulation_.health().workloads()) {
            std::vector<PodPtr> pods;
            pods.reserve(workload.serving.size());
            for (const std::string& key : workload.serving)
                pods.push_back(objects_.get<Pod>(key));
            add(id, pods, 1);
        }
        return out;
    }

    // Adds those with the most dependents, all with a dependent that no zone's trial fails, those
    // whose pods request the most of each resource in each class, and one control-plane node. With
    // manifests alone, it adds all with a dependent, so that a baseline has tried the same cases.
    void add_critical_nodes() {
        const Mirror& mirror = simulation_.mirror();
        auto dependents = count_dependents();
        for (const auto& [node, count] : dependents)
            if (zones_tried_ == 0 || zone_of(*mirror.node(node)).empty() || !dump_.has_pods)
                critical_.insert(node);
        std::vector<std::string> nodes;
        // By class and resource, then by node.
        std::map<std::string, std::map<std::string, api::Quantity>> requested;
        for (const NodePtr& node : mirror.objects().all<Node>()) {
            if (!is_up(node)) continue;
            const std::string prefix = class_of(*node) + "/";
            for (const auto& [key, pod] : mirror.pods_on(nodes.emplace_back(api::key_of(*node))))
                for (const auto& [resource, amount] : api::container_requests(pod->spec()))
                    if (is_replica(*pod) && !api::is_terminal(*pod))
                        requested[prefix + resource][nodes.back()] += amount;
        }
        std::ranges::stable_sort(nodes, std::greater(), [&](const std::string& name) {
            return std::pair(dependents[name], mirror.pods_on(name).size());
        });
        bool has_server = false;
        for (std::size_t i = 0; i < nodes.size(); ++i)
            if ((is_control_plane(*mirror.node(nodes[i])) && !std::exchange(has_server, true)) ||
                i < options_.nodes)
                critical_.insert(nodes[i]);
        for (auto& entry : requested)
            critical_.insert(std::ranges::max(
                nodes, {}, [&](const std::string& name) { return entry.second[name]; }));
    }

    // Scenarios, those that take longest first.
    json::array plan_trials() {
        const Mirror& mirror = simulation_.mirror();
        json::array out;
        json::array expected;
        for (const Expectation& stated : setup_.expectations)
            expected.emplace_back(stated.text);
        if (std::ranges::count(setup_.expectations, "affectedWorkloads", &Expectation::metric) == 0)
            expected.emplace_back("workloads-survive");
        const auto add = [&](const std::string& name, const char* verb, json::object action,
                             const std::vector<NodePtr>& nodes, int seconds_each) {
            json::array names;
            for (const NodePtr& node : nodes)
                if (is_up(node)) names.emplace_back(node->metadata().name());
            if (names.empty()) return;
            action["name"] = names;
            const auto seconds =
                std::ssize(names) * seconds_each +
                (action.contains("then") ? 0 : extra_toleration_seconds(nodes, mirror));
            out.push_back({{"name", name},
                           {"duration", fmt::format("{}m", 20 + seconds / 60)},
                           {"steps", json::array(1, {{"at", "1m"}, {verb, action}})},
                           {"expect", expected}});
        };
        for (const auto& [pool, nodes] : nodes_by(pool_of, objects_)) {
            const bool replaces = options_.upgrade == "auto" ? is_in_managed_pool(*nodes[0])
                                                             : options_.upgrade == "replace" &&
                                                                   !is_control_plane(*nodes[0]);
            json::object drain{{"skipAfter", "15m"}, {"then", replaces ? "replace" : "restore"}};
            // A reboot, or the boot of the next new node.
            drain["downtime"] = "2m";
            if (replaces && autoscaling_.protecting.contains(pool))
                drain["protect"] = kDoNotDisrupt;
            add("pool " + pool + (replaces ? " is replaced" : " is upgraded"), "drain", drain,
                nodes, 30);
        }
        auto zones = nodes_by(zone_of, objects_);
        zones.erase("");
        zones_tried_ = zones.size() < 2 ? 0 : zones.size();
        if (zones.size() < 2)
            simulation_.caveats().note("No zone failure is tried, since the cluster has",
                                       zones.empty() ? "no zone labels" : "only one zone");
        // The node lifecycle controller evicts one node of a zone every 10 s.
        for (const auto& [zone, nodes] : zones)
            if (zones.size() > 1) add("zone " + zone + " fails", "fail", {}, nodes, 10);
        add_critical_nodes();
        for (const std::string& name : critical_)
            add("node " + name + " fails", "fail", {}, {mirror.node(name)}, 0);
        return out;
    }

    // With `only`, just the trials of those names.
    base::Result<Round> run_trials(const char* activity, const json::array& only = {}) {
        TRY(groups_, simulation_.pod_groups());
        const Coverage coverage(simulation_.mirror(), simulation_.health(), groups_, dump_, setup_);
        json::array trials;
        for (auto& trial : plan_trials())
            if (only.empty() || std::ranges::count(only, trial.at("name")) > 0)
                trials.push_back(std::move(trial));
        if (trials.empty()) return base::invalid_argument("the cluster has no ready node");
        const auto run_one = [&](std::size_t i) -> base::Result<json::object> {
            TRY(Scenario scenario,
                read_scenario(Field::of(trials[i], api::string_at(trials[i], "/name"))));
            scenario.is_trial = true;
            simulation_.caveats().merge(coverage.caveats());
            TRY(auto run, simulation_.run(scenario, [](double, const std::string&) {}));
            auto& repeatable = (run["scenario"] = trials[i]).as_object();
            repeatable.at("duration") = duration_text(run.at("seconds").as_double());
            if (setup_.placement == "worst") repeatable["placement"] = setup_.placement;
            return run;
        };
        const auto on_done = [&](std::size_t done) {
            progress_(
                static_cast<double>(done) / static_cast<double>(trials.size()),
                fmt::format("{}: {} of {} done", activity, done, counted(trials.size(), "trial")));
        };
        TRY(json::array runs, run_forked(trials.size(), run_one, on_done));
        Round out(std::move(runs), coverage);
        for (Weakness& weakness : out.weaknesses)
            weakness.cure = cure_of(weakness, out.nodes_needed);
        return out;
    }

    Cure cure_of(const Weakness& weakness, const NodesNeeded& needed) {
        return cure_for(weakness.worst,
                        {simulation_.mirror(), dump_, groups_.all, needed, autoscaling_});
    }

    base::Status apply(const json::array& steps) {
        TRY(const auto cures,
            read_scenario(Field::of({{"duration", "1h"}, {"steps", steps}}, "cures")));
        return simulation_.change(cures.steps);
    }

    // The findings that those trials would have after the steps. The cluster stays as it is.
    base::Result<std::vector<Finding>> findings_after(const json::array& steps,
                                                      const json::array& trials) {
        const auto probe = [&](std::size_t) -> base::Result<json::object> {
            TRY_VOID(apply(steps));
            TRY(const Round round, run_trials("trying fewer cures", trials));
            std::vector<Finding> left;
            std::ranges::transform(round.weaknesses, std::back_inserter(left), &Weakness::worst);
            return json::object{{"causes", causes_json(left)}};
        };
        TRY(const json::array results, run_forked(1, probe, [](std::size_t) {}));
        return findings_in(results[0].at("causes"));
    }

    // The steps that have not been tried. Only more nodes can help a second time.
    base::Result<json::array> take_new_cures(const Round& latest, bool are_follow_ups) {
        std::vector<Weakness> fresh;
        for (const Weakness& weakness : latest.weaknesses)
            if (tried_.emplace(weakness.worst.cause, weakness.worst.workload).second ||
                weakness.worst.cause == Cause::kNoRoom)
                fresh.emplace_back(weakness).is_follow_up = are_follow_ups;
        TRY(fresh,
            with_fewest_cures(std::move(fresh), latest.nodes_needed,
                              {.cure_of = std::bind_front(&Check::cure_of, this),
                               .findings_after = std::bind_front(&Check::findings_after, this)}));
        json::array out = steps_of(fresh);
        applied_.insert(applied_.end(), out.begin(), out.end());
        weaknesses_.insert(weaknesses_.end(), fresh.begin(), fresh.end());
        return out;
    }

    // A cure is verified if no finding is left in `last` that it should have removed, and its
    // workload has finished its rollout and depends on no assumption.
    const char* cure_outcome(const Weakness& weakness, const Round& last,
                             const json::array& caveats) const {
        const std::string& id = weakness.worst.workload;
        if (!weakness.cure.is_safe) return "no safe cure";
        if ((weakness.cure.steps.empty() && !weakness.cure.is_needless) || options_.skips_cures)
            return "not simulated";
        const auto remains = [&](const Weakness& other) {
            return other.worst.workload == id && other.worst.level <= weakness.worst.level &&
                   (weakness.worst.cause != Cause::kNoRoom || other.worst.cause == Cause::kNoRoom);
        };
        if (std::ranges::any_of(last.weaknesses, remains) || simulation_.health().is_rolling(id))
            return "not enough";
        return is_doubted(id, caveats) ? "inconclusive" : "verified";
    }

    // Those with the same cause, level and cure form one element. The most serious is first.
    json::array causes(const Round& last) {
        const json::array caveats = merged_caveats(last.runs);
        std::ranges::stable_sort(weaknesses_, {}, [](const Weakness& one) {
            return std::pair(one.is_follow_up, one.worst.rank());
        });
        std::map<std::tuple<bool, Level, Cause, std::string, std::string>, std::size_t> indexes;
        json::array out;
        for (const Weakness& one : weaknesses_) {
            const char* outcome = cure_outcome(one, last, caveats);
            const auto [it, is_new] = indexes.try_emplace(
                {one.is_follow_up, one.worst.level, one.worst.cause, one.cure.text, outcome},
                out.size());
            if (is_new)
                out.emplace_back(cause_json(one.worst.cause))
                    .as_object()
                    .insert({{"cure", one.cure.text},
                             {"outcome", outcome},
                             {"followUp", one.is_follow_up}});
            json::object row = one.worst.to_json();
            row.insert({{"trials", one.trials},
                        {"managedBy", one.cure.manager},
                        {"commands", one.cure.commands()}});
            out[it->second].at("workloads").as_array().push_back(std::move(row));
        }
        return out;
    }

    const Scenario& setup_;
    const Dump& dump_;
    const Autoscaling& autoscaling_;
    Simulation simulation_;
    const Objects& objects_ = simulation_.mirror().objects();
    const CheckOptions& options_;
    const Progress& progress_;
    PodGroups groups_;                  // of the latest round
    std::vector<Weakness> weaknesses_;  // of all rounds
    std::set<std::pair<Cause, std::string>> tried_;
    std::set<std::string> critical_;  // nodes, of all rounds
    std::size_t zones_tried_ = 0;
    json::array applied_;
};

// Gives manifests that come without a cluster what they lack, and chooses their placement.
base::Result<Dump> prepare_cluster(Input input, Scenario* setup, json::array* premises) {
    const bool has_cluster = std::ranges::any_of(input.objects, [](const InputObject& one) {
        return one.kind() == "Node" || (one.kind() == "Pod" && !one.uid().empty());
    });
    const bool needs_nodes = !has_cluster && setup->nodes.empty();
    if (!has_cluster) TRY_VOID(add_missing_classes(&input));
    if (needs_nodes) {
        // On given nodes, this would hide a lack of room.
        scale_to_minimum(&input);
        TRY(setup->nodes, make_default_cluster(&input));
        std::size_t nodes = 0;
        for (const NodePool& pool : setup->nodes)
            nodes += *pool.count;
        premises->emplace_back(fmt::format(
            "The input has no nodes, so it runs on the default cluster: {} nodes of 32 CPUs and "
            "256Gi in {} zones, with zonal volumes.",
            nodes, setup->nodes[0].zones.size()));
    }
    TRY(Dump dump, prepare_dump(std::move(input), *setup));
    dump.lacks_nodes = dump.lacks_nodes || needs_nodes;
    // Without their pods, dumped workloads have no placement either.
    for (const auto& [id, object] : dump.by_id)
        if (!has_cluster) dump.manifests.insert(id);
    if (!dump.has_manifest_workloads()) return dump;
    if (setup->placement.empty()) setup->placement = "worst";
    premises->emplace_back(setup->placement == "worst"
                               ? "Manifests get the worst placement that their rules allow."
                               : "Manifests get the placement that the scheduler prefers.");
    return dump;
}

}  // namespace

base::Result<json::object> run_check(Scenario setup, Input input, const CheckOptions& options,
                                     const Progress& progress) {
    json::array premises;
    TRY(Dump dump, prepare_cluster(std::move(input), &setup, &premises));
    if (setup.baseline.lacks_coverage)
        premises.emplace_back(
            "The baseline has no coverage, and may lack findings of this release. Save it again.");
    const auto autoscaling = Autoscaling::of(dump);
    if (std::ranges::none_of(setup.nodes, &NodePool::adopts)) {
        setup.pools_of_unknown_size = autoscaling.unknown;
        for (const NodePool& pool : autoscaling.pools) {
            if (std::ranges::count(setup.nodes, pool.name, &NodePool::name) > 0) continue;
            setup.nodes.push_back(pool);
            premises.emplace_back(
                fmt::format("Pool {} can grow to {}.", pool.name, counted(*pool.max, "node")));
        }
    }
    // Pools only grow, so that the nodes that a trial names still exist when it begins.
    for (NodePool& pool : setup.nodes) {
        if (!pool.adopts) pool.count = pool.count.value_or(pool.min);
        if (pool.max) pool.min = SIZE_MAX;
    }
    TRY(auto report, Check(setup, dump, autoscaling, options, progress).run());
    report.at("check").as_object()["premises"] = std::move(premises);
    return report;
}

}  // namespace simulate
