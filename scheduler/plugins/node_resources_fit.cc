// NodeResourcesFit: what the pod asks for must be left on the node; nodes are scored by how much
// would be left, or, where the profile says so, by how full they would be.

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cmath>

#include "scheduler/configuration.pb.h"
#include "scheduler/devices/extended_resources.h"
#include "scheduler/plugins/plugins.h"
#include "scheduler/score_shape.h"

namespace scheduler {
namespace {

using Code = Verdict::Code;

// Per node. A pod may request thousands of extended resources.
constexpr std::size_t kMaxReasons = 16;

struct Options {
    struct Resource {
        ResourceName name;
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

// The verdict for a set of shortages, of which each is a bit in the order of kReasons.
const Verdict& verdict_of_shortages(unsigned shortages, bool is_unresolvable) {
    static constexpr std::array kReasons{"Too many pods", "Insufficient cpu", "Insufficient memory",
                                         "Insufficient ephemeral-storage"};
    static const auto kVerdicts = [] {
        std::array<std::array<Verdict, 2>, 1U << kReasons.size()> out;
        for (std::size_t bits = 1; bits < out.size(); ++bits) {
            std::vector<std::string> reasons;
            for (std::size_t i = 0; i < kReasons.size(); ++i)
                if ((bits >> i & 1) != 0) reasons.emplace_back(kReasons[i]);
            out[bits] = {Verdict::of(Code::kUnschedulable, reasons),
                         Verdict::of(Code::kUnresolvable, reasons)};
        }
        return out;
    }();
    return kVerdicts[shortages][is_unresolvable ? 1 : 0];
}

Verdict check_room(const Options& options, const Resources& wanted, const NodeInfo& node,
                   const Inventory& inventory) {
    bool is_unresolvable = false;
    const auto lacks = [&](Amount asked, Amount all, Amount taken) {
        if (asked <= 0 || asked <= all - taken) return false;
        is_unresolvable = is_unresolvable || asked > all;
        return true;
    };
    const auto& has = node.allocatable();
    const auto& used = node.requested();
    unsigned shortages = static_cast<std::int64_t>(node.pods().size()) >= node.max_pods() ? 1 : 0;
    if (lacks(wanted.milli_cpu, has.milli_cpu, used.milli_cpu)) shortages |= 2;
    if (lacks(wanted.memory, has.memory, used.memory)) shortages |= 4;
    if (lacks(wanted.ephemeral_storage, has.ephemeral_storage, used.ephemeral_storage))
        shortages |= 8;
    if (wanted.others.empty())
        return shortages == 0 ? Verdict() : verdict_of_shortages(shortages, is_unresolvable);

    std::vector<std::string> reasons;
    if (shortages != 0) reasons = *verdict_of_shortages(shortages, is_unresolvable).reasons;
    for (const auto& [what, asked] : wanted.others) {
        if (is_unresolvable && reasons.size() == kMaxReasons) break;
        if (is_backed_by_devices(what, node, inventory)) continue;
        if (!options.ignores(what) && lacks(asked, has.other(what), used.other(what)) &&
            reasons.size() < kMaxReasons)
            reasons.push_back("Insufficient " + what);
    }
    if (reasons.empty()) return {};
    return Verdict::of(is_unresolvable ? Code::kUnresolvable : Code::kUnschedulable,
                       std::move(reasons));
}

// 0 <= part <= all. Dividing 128 bits is a library call, and real amounts do not need it.
std::int64_t percent_of(Amount part, Amount all) {
    if (all >= Amount{1} << 56) return static_cast<std::int64_t>(part * 100 / all);
    return static_cast<std::int64_t>(part) * 100 / static_cast<std::int64_t>(all);
}

std::int64_t score_one(const Options& options, Amount used, Amount all) {
    used = std::min(used, all);
    switch (options.strategy) {
        case Options::Strategy::kLeastAllocated:
            return percent_of(all - used, all);
        case Options::Strategy::kMostAllocated:
            return percent_of(used, all);
        case Options::Strategy::kRatio:
            break;
    }
    return options.shape.score(percent_of(used, all));
}

// A resource that counts in a pod's scores.
struct Demand {
    const Options::Resource* resource = nullptr;
    Amount asked = 0;
    bool has_device_class = false;
};

std::int64_t score_all(const Options& options, const std::vector<Demand>& demands,
                       const NodeInfo& node, const Inventory& inventory) {
    const bool ratio = options.strategy == Options::Strategy::kRatio;
    std::int64_t sum = 0;
    std::int64_t weights = 0;
    for (const auto& [resource, asked, has_device_class] : demands) {
        const auto& [name, weight] = *resource;
        DeviceCount count{node.allocatable().of(name), node.scored().of(name)};
        if (count.all == 0 && has_device_class) count = count_devices(name.text, node, inventory);
        if (count.all == 0) continue;
        const auto score = score_one(options, count.allocated + asked, count.all);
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
               Change::kPodChanged | Change::kDeviceClass;
    }
    bool may_help(const Change& change, const PodInfo& pod, const Cluster& cluster) const override {
        if (change.kind == Change::kDeviceClass) return !pod.shape->requests.others.empty();
        if (change.node == nullptr) return false;
        const auto fits = [&](const NodeInfo& node) {
            return check_room(options_, pod.shape->requests, node, cluster.devices()).fits();
        };
        const auto is_victim = [&](const auto& other) { return other->priority < pod.priority; };
        // View retries a nominated pod when its victims are gone.
        const bool may_preempt = std::ranges::any_of(change.node->pods(), is_victim) &&
                                 pod.pod->spec().preemptionpolicy() != "Never" &&
                                 cluster.nominated(pod.key).empty();
        const bool has_room = fits(*change.node);
        if (has_room && change.node->nominated() == nullptr) return true;
        if (!has_room && !may_preempt) return false;
        NodeInfo trial = *change.node;
        for (const auto& other : change.node->pods())
            if (may_preempt && is_victim(other)) trial.remove(*other);
        // Room that preemption makes for one pod must not wake all others. When a nomination ends
        // unused, View reports that as a removed pod.
        if (const auto* nominated = change.node->nominated())
            for (const auto& [key, other] : *nominated)
                if (yields_to(pod, *other)) trial.add(other);
        return fits(trial);
    }

    FilterSetup set_up(const PodInfo& pod, const Cluster& cluster) const override {
        return filter_by([this, &pod, &inventory = cluster.devices()](const NodeInfo& node) {
            return check_room(options_, pod.shape->requests, node, inventory);
        });
    }
    std::unique_ptr<NodeScorer> scorer(const PodInfo& pod, const Cluster& cluster,
                                       const Nodes&) const override {
        std::vector<Demand> demands;
        for (const auto& resource : options_.resources)
            if (counts_in_score(resource.name, pod.shape->scored))
                demands.push_back({&resource, pod.shape->scored.of(resource.name),
                                   cluster.devices().class_of(resource.name.text) != nullptr});
        return score_by([this, &cluster, demands = std::move(demands)](const NodeInfo& node) {
            return score_all(options_, demands, node, cluster.devices());
        });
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
        out->resources.push_back(
            {ResourceName(resource.name()), std::max<std::int64_t>(1, resource.weight())});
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
    if (options.resources.empty())
        options.resources = {{ResourceName("cpu"), 1}, {ResourceName("memory"), 1}};
    return std::make_shared<NodeResourcesFit>(std::move(options));
}

}  // namespace scheduler
