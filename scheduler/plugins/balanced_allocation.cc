// NodeResourcesBalancedAllocation: prefers nodes whose resources the pod would make to be used more
// evenly.

#include <cmath>
#include <numeric>
#include <span>

#include "scheduler/configuration.pb.h"
#include "scheduler/plugins/plugins.h"

namespace scheduler {
namespace {

// Converting from 128 bits is a library call, and real amounts fit in 64.
double amount_to_double(Amount amount) {
    const auto narrow = static_cast<std::int64_t>(amount);
    return narrow == amount ? static_cast<double>(narrow) : static_cast<double>(amount);
}

// 50 … 100: the greater, the more even are the used parts of what the node has.
std::int64_t evenness(std::span<const double> parts) {
    double deviation = 0;
    if (parts.size() == 2) {
        deviation = std::abs(parts[0] - parts[1]) / 2;
    } else if (parts.size() > 2) {
        const auto count = static_cast<double>(parts.size());
        const double sum = std::accumulate(parts.begin(), parts.end(), 0.0);
        for (const double part : parts)
            deviation += (part - sum / count) * (part - sum / count);
        deviation = std::sqrt(deviation / count);
    }
    return static_cast<std::int64_t>((1 - deviation) * static_cast<double>(kMaxScore));
}

class BalanceScorer final : public NodeScorer {
  public:
    BalanceScorer(std::vector<ResourceName> names, const Resources& requests)
        : names_(std::move(names)),
          requests_(requests),
          before_(names_.size()),
          after_(names_.size()) {}

    // What changes counts: the pod is not to blame for what is uneven without it.
    std::int64_t score(const NodeInfo& node) const override {
        std::size_t count = 0;
        for (const auto& name : names_) {
            const double all = amount_to_double(node.allocatable().of(name));
            if (all == 0) continue;
            const Amount used = node.requested().of(name);
            before_[count] = std::min(1.0, amount_to_double(used) / all);
            after_[count++] = std::min(1.0, amount_to_double(used + requests_.of(name)) / all);
        }
        const auto gain = evenness({after_.data(), count}) - evenness({before_.data(), count});
        return kMaxScore / 2 + (kMaxScore / 2 + gain) / 2;
    }

  private:
    std::vector<ResourceName> names_;
    const Resources& requests_;
    // Scratch space of score(): the used fractions without and with the pod.
    mutable std::vector<double> before_;
    mutable std::vector<double> after_;
};

class BalancedAllocation final : public ScorePlugin {
  public:
    explicit BalancedAllocation(std::vector<ResourceName> resources)
        : resources_(std::move(resources)) {}

    std::string_view name() const override { return "NodeResourcesBalancedAllocation"; }

    std::unique_ptr<NodeScorer> scorer(const PodInfo& pod, const Cluster&,
                                       const Nodes&) const override {
        std::vector<ResourceName> names;
        bool asks = false;
        for (const auto& name : resources_) {
            asks = asks || pod.shape->requests.of(name) != 0;
            if (counts_in_score(name, pod.shape->requests)) names.push_back(name);
        }
        if (!asks) return nullptr;
        return std::make_unique<BalanceScorer>(std::move(names), pod.shape->requests);
    }

  private:
    std::vector<ResourceName> resources_;
};

}  // namespace

base::Result<std::shared_ptr<const Plugin>> make_balanced_allocation(std::string_view arguments) {
    TRY(const auto args, read_arguments<file::NodeResourcesBalancedAllocationArgs>(
                             arguments, "NodeResourcesBalancedAllocationArgs"));
    std::vector<ResourceName> resources;
    for (const auto& resource : args.resources()) {
        if (resource.name().empty()) return base::invalid_argument("resources.name: must be set");
        resources.emplace_back(resource.name());
    }
    if (resources.empty()) resources = {ResourceName("cpu"), ResourceName("memory")};
    return std::make_shared<BalancedAllocation>(std::move(resources));
}

}  // namespace scheduler
