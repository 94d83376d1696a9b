#include "simulate/check.h"

#include <fmt/ranges.h>

#include <algorithm>

#include "simulate/cures.h"
#include "simulate/forks.h"
#include "simulate/model/nodes.h"
#include "simulate/report/report.h"
#include "simulate/report/verdict.h"
#include "simulate/simulation.h"

namespace simulate {
namespace {

// A cure may need another: a second replica needs room.
constexpr int kCureRounds = 3;

// One workload with one cause, over all trials of a round.
struct Finding {
    std::string cause;
    std::string title;
    json::object worst;  // its row in the trial that hit it hardest
    json::array trials;
    Cure cure;
    bool is_follow_up = false;  // it appeared once other cures were applied
};
using FindingKey = std::pair<Cause, std::string>;
using Findings = std::map<FindingKey, Finding>;

auto severity(const json::value& row) {
    return std::tuple(row.at("downSeconds").to_number<double>(), !row.at("recovers").as_bool(),
                      row.at("blocksDrain").as_bool());
}

Findings findings_of(const json::array& runs, const Mirror& mirror) {
    Findings out;
    for (const auto& run : runs)
        for (const auto& group : rows_of(run, "causes"))
            for (const auto& row : rows_of(group, "workloads")) {
                const std::string cause = text_at(group, "/cause");
                Finding& finding = out[{cause_named(cause), text_at(row, "/name")}];
                const bool is_worst =
                    finding.trials.empty() || severity(row) > severity(finding.worst);
                finding.cause = cause;
                finding.title = text_at(group, "/title");
                finding.trials.insert(is_worst ? finding.trials.begin() : finding.trials.end(),
                                      run.at("name"));
                if (is_worst) finding.worst = row.as_object();
            }
    for (auto& [key, finding] : out)
        finding.cure = cure_for(key.first, key.second, runs, mirror);
    return out;
}

// The caveats of all trials.
json::array merged_caveats(const json::array& runs) {
    std::map<std::pair<bool, std::string>, json::object> rows;
    for (const auto& run : runs)
        for (const auto& row : rows_of(run, "leftOut")) {
            const bool is_note = !row.as_object().contains("decisive");
            auto& all =
                rows.try_emplace({is_note, text_at(row, "/why")}, row.as_object()).first->second;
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

std::string answer_for(const json::array& runs, const Findings& findings) {
    std::set<std::string> down;
    std::set<std::string> others;
    std::vector<std::string> parts;
    for (const auto& [key, finding] : findings) {
        if (key.first == Cause::kControlPlane)
            parts.emplace_back("the control plane went down");
        else if (std::get<double>(severity(finding.worst)) > 0)
            down.insert(key.second);
        else
            others.insert(key.second);
    }
    std::erase_if(others, [&](const std::string& id) { return down.contains(id); });
    const auto all = counted(rows_of(runs[0], "health").size(), "workload");
    parts.insert(parts.begin(), fmt::format("{} of {} went down", down.size(), all));
    if (!others.empty())
        parts.push_back(fmt::format("{} blocked a drain or stayed degraded", others.size()));
    const auto failed =
        std::ranges::count(runs, json::value(kFail), [](const auto& r) { return r.at("verdict"); });
    for (const auto& row : rows_of(runs[0], "expectations"))
        if (row.as_object().contains("lacks")) return "The input has no running workload.";
    const auto broken = already_down(runs[0].at("health"));
    if (failed == 0)
        return fmt::format("No workload went down in {} trials{}.", runs.size(), broken);
    return fmt::format("{} of {} trials failed: {}{}.", failed, runs.size(), fmt::join(parts, "; "),
                       broken);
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
    Check(const Scenario& setup, const Dump& dump, const CheckOptions& options,
          const Progress& progress)
        : simulation_(setup, dump), options_(options), progress_(progress) {}

    base::Result<json::object> run() {
        progress_(0, "warming up");
        TRY_VOID(simulation_.warm_up());
        TRY(json::array runs, run_trials("trying"));
        Findings latest = findings_of(runs, simulation_.mirror());
        json::object check{{"verdict", worst_verdict(runs)}, {"answer", answer_for(runs, latest)}};
        findings_.assign(latest.begin(), latest.end());
        json::array cured_caveats;
        for (int round = 0; round < kCureRounds && !options_.skips_cures; ++round) {
            const json::array steps = take_new_cures(latest, round > 0);
            if (steps.empty()) break;
            progress_(0, "applying cures");
            TRY(const auto cures,
                read_scenario(Field::of({{"duration", "1h"}, {"steps", steps}}, "cures")));
            simulation_.change(cures.steps);
            TRY(const json::array again, run_trials("verifying cures"));
            latest = findings_of(again, simulation_.mirror());
            cured_caveats = merged_caveats(again);
            check["cured"] = {{"verdict", worst_verdict(again)},
                              {"answer", answer_for(again, latest)},
                              {"leftOut", cured_caveats}};
        }
        check["causes"] = groups(latest, cured_caveats);
        check["changes"] = std::move(applied_);
        check["leftOut"] = merged_caveats(runs);
        return json::object{{"check", std::move(check)}, {"runs", std::move(runs)}};
    }

  private:
    // By the workloads that serve from one node only.
    std::map<std::string, std::string> sole_nodes() {
        std::map<std::string, std::string> out;
        for (const auto& [id, workload] : simulation_.health().workloads()) {
            std::set<std::string> hosts;
            for (const std::string& key : workload.serving)
                hosts.insert(simulation_.mirror().objects().get<Pod>(key)->spec().nodename());
            if (hosts.size() == 1) out[id] = *hosts.begin();
        }
        return out;
    }

    // Adds those that the most workloads depend on entirely, those whose pods request the most of
    // each resource in each class, and one control-plane node.
    void add_critical_nodes() {
        const Mirror& mirror = simulation_.mirror();
        std::map<std::string, int> dependents;
        for (const auto& [id, node] : sole_nodes())
            ++dependents[node];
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
                           {"expect", json::array{"workloads-survive", "steps-finish"}}});
        };
        const Objects& objects = mirror.objects();
        for (const auto& [pool, nodes] : nodes_by(pool_of, objects)) {
            const bool replaces = options_.upgrade == "auto" ? is_in_managed_pool(*nodes[0])
                                                             : options_.upgrade == "replace" &&
                                                                   !is_control_plane(*nodes[0]);
            json::object drain{{"skipAfter", "15m"}, {"then", replaces ? "replace" : "restore"}};
            if (!replaces) drain["downtime"] = "2m";
            add("pool " + pool + (replaces ? " is replaced" : " is upgraded"), "drain", drain,
                nodes, 30);
        }
        auto zones = nodes_by(zone_of, objects);
        zones.erase("");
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

    base::Result<json::array> run_trials(const char* activity) {
        const json::array trials = plan_trials();
        if (trials.empty()) return base::invalid_argument("the cluster has no ready node");
        const auto run_one = [&](std::size_t i) -> base::Result<json::object> {
            TRY(Scenario scenario,
                read_scenario(Field::of(trials[i], text_at(trials[i], "/name"))));
            scenario.runs_until_steady = true;
            TRY(auto run, simulation_.run(scenario, [](double, const std::string&) {}));
            auto& repeatable = (run["scenario"] = trials[i]);
            repeatable.at("duration") = duration_text(run.at("seconds").as_double());
            return run;
        };
        return run_forked(trials.size(), run_one, [&](std::size_t done) {
            progress_(static_cast<double>(done) / static_cast<double>(trials.size()),
                      fmt::format("{}: {} of {} trials done", activity, done, trials.size()));
        });
    }

    // The steps that have not been tried. Only more nodes can help a second time.
    json::array take_new_cures(const Findings& latest, bool are_follow_ups) {
        json::array out;
        for (const auto& [key, finding] : latest) {
            if (!tried_.insert(key).second && key.first != Cause::kNoRoom) continue;
            if (are_follow_ups) findings_.emplace_back(key, finding).second.is_follow_up = true;
            // A cure may have the same step twice, but two cures share theirs.
            const auto earlier = std::ssize(out);
            for (const auto& step : finding.cure.steps)
                if (std::count(out.begin(), out.begin() + earlier, step) == 0) out.push_back(step);
        }
        applied_.insert(applied_.end(), out.begin(), out.end());
        return out;
    }

    // A cure is verified if its workload has no finding in `last`, has finished its rollout, and
    // depends neither on a node that no trial has failed nor on an assumption about it.
    json::array groups(const Findings& last, const json::array& caveats) {
        std::set<std::string> unresolved;
        for (const auto& [key, finding] : last)
            unresolved.insert(key.second);
        for (const auto& [id, node] : sole_nodes())
            unresolved.insert(id);
        std::ranges::stable_sort(findings_, std::greater(),
                                 [](const auto& entry) { return severity(entry.second.worst); });
        std::map<std::tuple<bool, Cause, std::string, std::string>, json::object> grouped;
        for (auto& [key, finding] : findings_) {
            const char* outcome =
                finding.cure.steps.empty() || options_.skips_cures ? "not simulated"
                : unresolved.contains(key.second) || simulation_.health().is_rolling(key.second)
                    ? "not enough"
                : is_doubted(key.second, caveats) ? "inconclusive"
                                                  : "verified";
            auto& group = grouped[{finding.is_follow_up, key.first, finding.cure.text, outcome}];
            if (group.empty())
                group = {{"cause", finding.cause},           {"title", finding.title},
                         {"cure", finding.cure.text},        {"outcome", outcome},
                         {"followUp", finding.is_follow_up}, {"workloads", json::array()}};
            finding.worst["trials"] = finding.trials;
            group["workloads"].as_array().push_back(finding.worst);
        }
        json::array out;
        for (auto& [key, group] : grouped)
            out.push_back(std::move(group));
        return out;
    }

    Simulation simulation_;
    const CheckOptions& options_;
    const Progress& progress_;
    std::vector<std::pair<FindingKey, Finding>> findings_;  // of all rounds
    std::set<FindingKey> tried_;
    std::set<std::string> critical_;  // nodes, of all rounds
    json::array applied_;
};

}  // namespace

base::Result<json::object> run_check(const Scenario& setup, const Dump& dump,
                                     const CheckOptions& options, const Progress& progress) {
    // Pools only grow, so that the nodes that a trial names still exist when it begins.
    Scenario growing = setup;
    for (NodePool& pool : growing.nodes) {
        if (!pool.adopts) pool.count = pool.count.value_or(pool.min);
        pool.min = pool.max.value_or(0);
    }
    return Check(growing, dump, options, progress).run();
}

}  // namespace simulate
