// coxctl explain-scheduling: what the scheduler's plugins say of each node for one pod, worked out
// here from what the API server has.

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <boost/json.hpp>

#include "base/blocking.h"
#include "base/counted.h"
#include "base/file.h"
#include "api/client/http_client.h"
#include "api/client/kubeconfig.h"
#include "hosts/system/table.h"
#include "scheduler/framework.h"
#include "scheduler/view.h"
#include "tools/coxctl/store_client.h"
#include "tools/coxctl/commands.h"

namespace tools {
namespace {

using api::core::Pod;

struct Flags {
    std::string pod;
    std::string namespace_name;
    std::string kubeconfig;
    std::string configuration;
};

struct Answer {
    std::string runs_on;
    std::vector<std::string> extenders;  // that are not asked here
    scheduler::Explanation explanation;
};

base::Result<scheduler::Configuration> configuration_of(const std::string& path) {
    if (path.empty()) return scheduler::default_configuration();
    TRY(const std::string file, base::read_file(path));
    return in_context(scheduler::read_configuration(file), path);
}

base::Result<scheduler::Framework> framework_of(const Pod& pod,
                                                scheduler::Configuration configuration) {
    const std::string name =
        pod.spec().schedulername().empty() ? "default-scheduler" : pod.spec().schedulername();
    for (auto& profile : configuration.profiles)
        if (profile.name == name) return scheduler::Framework(std::move(profile));
    return base::not_found(
        fmt::format("the pod's schedulerName \"{}\" matches no scheduler profile", name));
}

base::Task<Answer> ask_for_explanation(std::shared_ptr<api::Client> client, Flags flags) {
    CO_TRY(const auto found, co_await client->get<Pod>(flags.namespace_name, flags.pod));
    CO_TRY(auto configuration, configuration_of(flags.configuration));
    Answer out;
    for (const auto& extender : configuration.extenders)
        if (scheduler::is_for(extender, *found)) out.extenders.push_back(extender.url);
    CO_TRY(const auto framework, framework_of(*found, std::move(configuration)));
    scheduler::Cluster cluster;
    CO_TRY_VOID(co_await scheduler::load_cluster(client, &cluster));
    // As if it came now.
    auto pod = api::copy(*found);
    pod->mutable_spec()->clear_nodename();
    const scheduler::PodInfo info(pod);
    cluster.remove_pod(info.key);
    out.runs_on = found->spec().nodename();
    out.explanation = framework.explain(info, cluster);
    co_return out;
}

void print_refused(const scheduler::Explanation& explanation) {
    Table table({"NODE", "REFUSED BY", "WHY"});
    for (const auto& node : explanation.nodes)
        if (!node.refused_by.empty())
            table.add(node.name, node.refused_by, fmt::to_string(fmt::join(node.reasons, ", ")));
    fmt::print("\n{}", table.text());
}

void print_scores(const scheduler::Explanation& explanation) {
    auto nodes = explanation.nodes;
    std::erase_if(nodes, [](const auto& node) { return !node.refused_by.empty(); });
    std::stable_sort(nodes.begin(), nodes.end(),
                     [](const auto& a, const auto& b) { return a.total > b.total; });
    std::vector<std::string> titles{"NODE", "SCORE"};
    titles.insert(titles.end(), explanation.scorers.begin(), explanation.scorers.end());
    Table table(titles);
    for (const auto& node : nodes)
        table.add(node.name, node.total, node.scores);
    fmt::print("\n{}", table.text());
}

boost::json::value to_json(const Answer& answer) {
    boost::json::array nodes;
    for (const auto& node : answer.explanation.nodes) {
        boost::json::object one{{"name", node.name}};
        if (!node.refused_by.empty()) {
            one["refusedBy"] = node.refused_by;
            one["reasons"] = boost::json::array(node.reasons.begin(), node.reasons.end());
        } else {
            boost::json::object scores;
            for (std::size_t i = 0; i < node.scores.size(); ++i)
                scores[answer.explanation.scorers[i]] = node.scores[i];
            one["score"] = node.total;
            one["scores"] = std::move(scores);
        }
        nodes.push_back(std::move(one));
    }
    return boost::json::object{
        {"runsOn", answer.runs_on},
        {"extendersNotAsked", boost::json::array(answer.extenders.begin(), answer.extenders.end())},
        {"message", answer.explanation.message},
        {"nodes", std::move(nodes)}};
}

void print_explanation(const Answer& answer) {
    if (as_json()) return print_json(to_json(answer));
    const auto& nodes = answer.explanation.nodes;
    const auto feasible = std::count_if(nodes.begin(), nodes.end(),
                                        [](const auto& node) { return node.refused_by.empty(); });
    if (!answer.runs_on.empty())
        fmt::print("the pod runs on {}; if it were scheduled now:\n", answer.runs_on);
    if (feasible > 0)
        fmt::print("{} of {} {} feasible\n", feasible, base::counted(nodes.size(), "node"),
                   feasible == 1 || nodes.size() == 1 ? "is" : "are");
    else
        fmt::print("{}\n", answer.explanation.message);
    if (feasible > 0) print_scores(answer.explanation);
    if (feasible < std::ssize(nodes)) print_refused(answer.explanation);
    if (!answer.extenders.empty())
        fmt::print("\nextenders that were not called and may change the result: {}\n",
                   fmt::join(answer.extenders, ", "));
}

base::Status explain(Flags flags) {
    TRY(const std::string local, local_kubeconfig());
    if (!local.empty()) flags.kubeconfig = local;
    TRY(const api::Kubeconfig kubeconfig, api::read_kubeconfig(flags.kubeconfig));
    if (flags.namespace_name.empty()) flags.namespace_name = kubeconfig.namespace_name;
    TRY(const Answer answer, base::run_blocking<Answer>([&](base::Loop& loop) {
            return ask_for_explanation(
                api::make_http_client(loop, kubeconfig.client, base::Millis(60'000),
                                      {kubeconfig.impersonation, nullptr}),
                flags);
        }));
    print_explanation(answer);
    return {};
}

}  // namespace

void add_explain_command(CLI::App& app) {
    static Flags flags;
    auto* command = file_command(app, "explain-scheduling",
                                 "Show, for each node, why a pod does not fit or how the "
                                 "scheduler's plugins score the node.",
                                 [] { return explain(flags); });
    add_required(command, "pod", flags.pod, "Name of the pod.");
    command->add_option(
        "-n,--namespace", flags.namespace_name,
        "Namespace of the pod. Default: the namespace of the kubeconfig's current context.");
    command->add_option("--kubeconfig", flags.kubeconfig,
                        "Path of the kubeconfig. Default: the local cluster's, $KUBECONFIG, or "
                        "~/.kube/config.");
    add_cluster_option(command);
    command->add_option(
        "--scheduler-config", flags.configuration,
        "Path of the KubeSchedulerConfiguration that the scheduler uses, if it has one.");
}

}  // namespace tools
