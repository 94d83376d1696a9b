#include "scheduler/framework.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <set>
#include <utility>

namespace scheduler {
namespace {

// Nodes that plugins ruled out by name.
std::vector<RefusedNode> not_chosen(const Filtering& filtering) {
    std::vector<std::string_view> names;
    for (const auto* plugin : filtering.choosers())
        names.push_back(plugin->name());
    const Refusal refusal{filtering.choosers().front(),
                          Verdict::never(fmt::format("node(s) didn't satisfy plugin(s) [{}]",
                                                     fmt::join(names, " ")))};
    std::vector<RefusedNode> out;
    const std::set<const NodeInfo*> chosen(filtering.nodes().begin(), filtering.nodes().end());
    for (const auto* node : filtering.cluster().nodes())
        if (!chosen.contains(node)) out.push_back({node, refusal});
    return out;
}

std::string refusal_text(const Filtering& filtering, const std::vector<RefusedNode>& refused) {
    const std::size_t all = filtering.cluster().nodes().size();
    if (!filtering.refusal()) return refusals_text(all, refused);
    return fmt::format("0/{} nodes are available: {}.", all,
                       fmt::join(*filtering.refusal().verdict.reasons, ", "));
}

}  // namespace

Verdict Verdict::of(Code code, std::vector<std::string> reasons) {
    return {code, std::make_shared<const std::vector<std::string>>(std::move(reasons))};
}

Verdict too_many(std::string_view what) {
    return Verdict::never(fmt::format("pod has more than {} {}", kMaxListSize, what));
}

void scale_scores(std::vector<std::int64_t>* scores, bool reverse) {
    std::int64_t greatest = 0;
    for (const auto score : *scores)
        greatest = std::max(greatest, score);
    for (auto& score : *scores) {
        if (greatest > 0) score = score * kMaxScore / greatest;
        if (reverse) score = kMaxScore - score;
    }
}

std::size_t enough_nodes(std::size_t all, int percentage) {
    constexpr std::size_t kLeast = 100;
    if (all < kLeast) return all;
    std::size_t percent = static_cast<std::size_t>(percentage);
    if (percentage == 0)
        percent = std::max<std::size_t>(5, 50 - std::min<std::size_t>(45, all / 125));
    return std::max(kLeast, all * percent / 100);
}

Nodes Framework::find_feasible(Filtering* filtering, Search search,
                               std::vector<RefusedNode>* refused) {
    const auto& cluster = filtering->cluster();
    if (search == Search::kNominatedFirst) {
        const auto* nominated = cluster.node(cluster.nominated(filtering->pod().key));
        if (nominated != nullptr && !filtering->check(*nominated)) return {nominated};
    }
    // Each cycle begins where the last one ended, so that all nodes get their turn.
    const Nodes& nodes = filtering->nodes();
    const std::size_t enough = enough_nodes(nodes.size(), profile_.percentage_of_nodes_to_score);
    Nodes feasible;
    std::size_t looked_at = 0;
    if (nodes.empty()) return feasible;
    feasible.reserve(enough);
    constexpr std::size_t kPrefetchDistance = 6;
    std::size_t at = next_start_ % nodes.size();
    for (; looked_at < nodes.size() && feasible.size() < enough; ++looked_at) {
        if (at + kPrefetchDistance < nodes.size()) nodes[at + kPrefetchDistance]->prefetch();
        const auto* node = nodes[at];
        if (++at == nodes.size()) at = 0;
        auto refusal = filtering->check(*node);
        if (refusal.verdict.aborts) {
            refused->clear();
            for (const auto* each : nodes)
                refused->push_back({each, refusal});
            return {};
        }
        if (refusal)
            refused->push_back({node, std::move(refusal)});
        else
            feasible.push_back(node);
    }
    next_start_ = at;
    return feasible;
}

void Framework::refuse(Sifted* sifted, base::Random* random, Outcome* out) const {
    auto* filtering = sifted->filtering.get();
    auto& refused = sifted->refused;
    if (!filtering->refusal() && !filtering->choosers().empty())
        for (auto& node : not_chosen(*filtering))
            refused.push_back(std::move(node));
    out->refused_by.insert(filtering->choosers().begin(), filtering->choosers().end());
    const Plugin* last = nullptr;
    for (const auto& [node, refusal] : refused)
        if (std::exchange(last, refusal.plugin) != refusal.plugin)
            out->refused_by.insert(refusal.plugin);
    out->message = refusal_text(*filtering, refused);
    out->is_passing = filtering->refusal().verdict.is_passing;
    std::vector<std::string> more;
    for (const auto& plugin : profile_.post_filters) {
        auto unused = std::move(out->preemption.unused_claim);
        out->preemption = plugin->post_filter(filtering, refused, random);
        if (unused != nullptr) out->preemption.unused_claim = std::move(unused);
        if (!out->preemption.node.empty()) return;
        out->refused_by.merge(out->preemption.refused_by);
        if (!out->preemption.message.empty()) more.push_back(out->preemption.message);
    }
    if (!more.empty()) out->message += fmt::format(" {}", fmt::join(more, ", "));
}

Sifted Framework::sift(const PodInfo& pod, const Cluster& cluster, Search search) {
    Sifted out;
    out.filtering = std::make_unique<Filtering>(profile_.filters, pod, cluster);
    if (out.filtering->refusal())
        for (const auto* node : cluster.nodes())
            out.refused.push_back({node, out.filtering->refusal()});
    else
        out.feasible = find_feasible(out.filtering.get(), search, &out.refused);
    return out;
}

Sifted Framework::sift_again(const Kept& kept, const PodInfo& pod, const Cluster& cluster) const {
    Sifted out;
    out.filtering = std::make_unique<Filtering>(profile_.filters, pod, cluster);
    for (const auto& [name, refusal] : kept.refused)
        if (const auto* node = cluster.node(name)) out.refused.push_back({node, refusal});
    for (const auto& was : kept.feasible) {
        const auto* node = cluster.node(was->metadata().name());
        if (node == nullptr) continue;
        auto refusal =
            out.filtering->refusal() ? out.filtering->refusal() : out.filtering->check(*node);
        if (refusal)
            out.refused.push_back({node, std::move(refusal)});
        else
            out.feasible.push_back(node);
    }
    return out;
}

Outcome Framework::schedule(const PodInfo& pod, const Cluster& cluster, base::Random* random) {
    return decide(sift(pod, cluster), {}, random);
}

Outcome Framework::decide(Sifted sifted, const ScoreByNode& more, base::Random* random) const {
    Outcome out;
    const auto& cluster = sifted.filtering->cluster();
    if (cluster.nodes().empty()) {
        out.message = "no nodes available to schedule pods";
        return out;
    }
    const auto& feasible = sifted.feasible;
    out.feasible = feasible.size();
    if (feasible.empty()) {
        refuse(&sifted, random, &out);
        return out;
    }
    const auto* best = feasible.size() == 1
                           ? feasible[0]
                           : best_of(sifted.filtering->pod(), cluster, feasible, more, random);
    out.node = best->name();
    out.devices = sifted.filtering->grants(*best);
    out.volumes = sifted.filtering->plan_volumes(*best);
    return out;
}

const NodeInfo* Framework::best_of(const PodInfo& pod, const Cluster& cluster,
                                   const Nodes& feasible, const ScoreByNode& more,
                                   base::Random* random) const {
    auto totals = score(pod, cluster, feasible).totals;
    for (std::size_t i = 0; !more.empty() && i < totals.size(); ++i)
        if (const auto it = more.find(feasible[i]->name()); it != more.end())
            totals[i] += it->second;
    const auto best = *std::max_element(totals.begin(), totals.end());
    Nodes winners;
    for (std::size_t i = 0; i < totals.size(); ++i)
        if (totals[i] == best) winners.push_back(feasible[i]);
    return winners[random->below(winners.size())];
}

Framework::Scores Framework::score(const PodInfo& pod, const Cluster& cluster,
                                   const Nodes& feasible) const {
    Scores out;
    if (feasible.empty()) return out;
    out.totals.resize(feasible.size());
    for (const auto& [plugin, weight] : profile_.scorers) {
        const auto scorer = plugin->scorer(pod, cluster, feasible);
        if (scorer == nullptr) continue;
        std::vector<std::int64_t> scores(feasible.size());
        for (std::size_t i = 0; i < scores.size(); ++i)
            scores[i] = scorer->score(*feasible[i]);
        scorer->normalize(&scores);
        for (std::size_t i = 0; i < scores.size(); ++i)
            out.totals[i] += scores[i] *= weight;
        out.plugins.push_back(plugin.get());
        out.weighted.push_back(std::move(scores));
    }
    return out;
}

Explanation Framework::explain(const PodInfo& pod, const Cluster& cluster) const {
    Explanation out;
    Filtering filtering(profile_.filters, pod, cluster);
    std::vector<RefusedNode> refused;
    if (!filtering.refusal() && !filtering.choosers().empty()) refused = not_chosen(filtering);
    Nodes feasible;
    for (const auto* node : filtering.refusal() ? cluster.nodes() : filtering.nodes()) {
        auto refusal = filtering.refusal() ? filtering.refusal() : filtering.check(*node);
        if (refusal)
            refused.push_back({node, std::move(refusal)});
        else
            feasible.push_back(node);
    }
    if (feasible.empty()) out.message = refusal_text(filtering, refused);
    const auto scores = score(pod, cluster, feasible);
    for (const auto* plugin : scores.plugins)
        out.scorers.emplace_back(plugin->name());
    for (std::size_t i = 0; i < feasible.size(); ++i) {
        Explanation::Node node{feasible[i]->name(), {}, {}, {}, scores.totals[i]};
        for (const auto& of_plugin : scores.weighted)
            node.scores.push_back(of_plugin[i]);
        out.nodes.push_back(std::move(node));
    }
    for (auto& [node, refusal] : refused)
        out.nodes.push_back(
            {node->name(), std::string(refusal.plugin->name()), *refusal.verdict.reasons, {}, 0});
    std::sort(out.nodes.begin(), out.nodes.end(),
              [](const auto& a, const auto& b) { return a.name < b.name; });
    return out;
}

}  // namespace scheduler
