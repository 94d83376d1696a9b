// NodeResourcesFit: what the pod asks for must be left on the node; nodes are scored by how much
// would be left, or, where the profile says so, by how full they would be.

#include <fmt/format.h>

#include <algorithm>
#include <cmath>

#include "scheduler/configuration.pb.h"
#include "scheduler/plugins/plugins.h"
#include "scheduler/score_shape.h"

namespace scheduler {
namespace {

using Code = Verdict::Code;

// Per node. A pod may request thousands of extended resources.
constexpr std::size_t kMaxReasons = 16;

struct Options {
    struct Resource {
        std::string name;
        std::int64_t weight = 1;
    };
    enum class Strategy { kLeastAllocated, kMostAllocated, kRatio };

    Strategy strategy = Strategy::kLeastAllocated;
    std::vector<Resource> resources;
    ScoreShape shape;  // of kRatio
    std::set<std::string> ignored;
    std::set<std::string> ignored_groups;  // what stands before the slash

    bool ignores(const std::string& name) const {
        const auto slash = name.find('/');
        return slash != std::string::npos &&
               (ignored.contains(name) || ignored_groups.contains(name.substr(0, slash)));
    }
};

Verdict check_room(const Options& options, const Resources& wanted, const NodeInfo& node) {
    Verdict out;
    const auto refuse = [&out](std::string reason, Code code) {
        if (out.reasons.size() < kMaxReasons) out.reasons.push_back(std::move(reason));
        out.code = std::max(out.code, code);
    };
    const auto compare = [&](Amount asked, Amount all, Amount taken, std::string_view what) {
        if (asked > 0 && asked > all - taken)
            refuse("Insufficient " + std::string(what),
                   asked > all ? Code::kUnresolvable : Code::kUnschedulable);
    };
    const auto& has = node.allocatable();
    const auto& used = node.requested();
    if (static_cast<std::int64_t>(node.pods().size()) + 1 > node.max_pods())
        refuse("Too many pods", Code::kUnschedulable);
    compare(wanted.milli_cpu, has.milli_cpu, used.milli_cpu, "cpu");
    compare(wanted.memory, has.memory, used.memory, "memory");
    compare(wanted.ephemeral_storage, has.ephemeral_storage, used.ephemeral_storage,
            "ephemeral-storage");
    for (const auto& [what, asked] : wanted.others) {
        if (out.code == Code::kUnresolvable && out.reasons.size() == kMaxReasons) break;
        if (!options.ignores(what)) compare(asked, has.of(what), used.of(what), what);
    }
    return out;
}

std::int64_t score_one(const Options& options, Amount used, Amount all) {
    used = std::min(used, all);
    const auto percent = [all](Amount part) { return static_cast<std::int64_t>(part * 100 / all); };
    switch (options.strategy) {
        case Options::Strategy::kLeastAllocated:
            return percent(all - used);
        case Options::Strategy::kMostAllocated:
            return percent(used);
        case Options::Strategy::kRatio:
            break;
    }
    return options.shape.score(percent(used));
}

std::int64_t score_all(const Options& options, const PodInfo& pod, const NodeInfo& node) {
    const bool ratio = options.strategy == Options::Strategy::kRatio;
    std::int64_t sum = 0;
    std::int64_t weights = 0;
    for (const auto& [name, weight] : options.resources) {
        const auto all = node.allocatable().of(name);
        const auto asked = pod.scored.of(name);
        if (all == 0 || !counts_in_score(name, pod.scored)) continue;
        const auto score = score_one(options, node.scored().of(name) + asked, all);
        if (ratio && score == 0) continue;
        sum += score * weight;
        weights += weight;
    }
    if (weights == 0) return 0;
    return ratio ? std::llround(static_cast<double>(sum) / static_cast<double>(weights))
                 : sum / weights;
}

class NodeResourcesFit final : public FilterPlugin, public ScorePlugin {
  public:
    explicit NodeResourcesFit(Options options) : options_(std::move(options)) {}

    std::string_view name() const override { return "NodeResourcesFit"; }
    unsigned wakes_on() const override {
        return Change::kNodeAdded | Change::kNodeChanged | Change::kPodRemoved |
               Change::kPodChanged;
    }
    bool may_help(const Change& change, const PodInfo& pod, const Cluster&) const override {
        return change.node != nullptr && check_room(options_, pod.requests, *change.node).fits();
    }

    FilterSetup set_up(const PodInfo& pod, const Cluster&) const override {
        return filter_by([this, &pod](const NodeInfo& node) {
            return check_room(options_, pod.requests, node);
        });
    }
    std::unique_ptr<NodeScorer> scorer(const PodInfo& pod, const Cluster&,
                                       const Nodes&) const override {
        return score_by(
            [this, &pod](const NodeInfo& node) { return score_all(options_, pod, node); });
    }

  private:
    Options options_;
};

base::Status read_strategy(const file::ScoringStrategy& from, Options* out) {
    if (from.type() == "MostAllocated") {
        out->strategy = Options::Strategy::kMostAllocated;
    } else if (from.type() == "RequestedToCapacityRatio") {
        out->strategy = Options::Strategy::kRatio;
        TRY(out->shape, ScoreShape::read(from.requestedtocapacityratio().shape(),
                                         "scoringStrategy.requestedToCapacityRatio.shape"));
    } else if (!from.type().empty() && from.type() != "LeastAllocated") {
        return base::invalid_argument("scoringStrategy.type: unknown strategy " + from.type());
    }
    for (int i = 0; i < from.resources_size(); ++i) {
        const auto& resource = from.resources(i);
        const auto field = fmt::format("scoringStrategy.resources[{}]", i);
        if (resource.name().empty()) return base::invalid_argument(field + ".name: must be set");
        if (resource.weight() < 0 || resource.weight() > 100)
            return base::invalid_argument(field + ".weight: must be between 1 and 100");
        out->resources.push_back({resource.name(), std::max<std::int64_t>(1, resource.weight())});
    }
    return {};
}

}  // namespace

base::Result<std::shared_ptr<const Plugin>> make_node_resources_fit(std::string_view arguments) {
    TRY(const auto args,
        read_arguments<file::NodeResourcesFitArgs>(arguments, "NodeResourcesFitArgs"));
    Options options;
    options.ignored.insert(args.ignoredresources().begin(), args.ignoredresources().end());
    options.ignored_groups.insert(args.ignoredresourcegroups().begin(),
                                  args.ignoredresourcegroups().end());
    TRY_VOID(read_strategy(args.scoringstrategy(), &options));
    if (options.resources.empty()) options.resources = {{"cpu", 1}, {"memory", 1}};
    return std::make_shared<NodeResourcesFit>(std::move(options));
}

}  // namespace scheduler
