// DynamicResources: a pod goes where its ResourceClaims can have their devices, or have them
// already.

#include <fmt/format.h>

#include <algorithm>
#include <limits>

#include "api/node_affinity.h"
#include "api/util.h"
#include "scheduler/configuration.pb.h"
#include "scheduler/devices/allocator.h"
#include "scheduler/devices/pod_claims.h"
#include "scheduler/plugins/plugins.h"

namespace scheduler {
namespace {

using devices::ResourceClaim;
using ClaimPtr = api::Ptr<ResourceClaim>;

// As many as the API takes.
constexpr int kMostConsumers = 256;
// The work of one scheduling attempt over all nodes, in CEL cost units. It stands in for
// kube-scheduler's filterTimeout.
constexpr std::int64_t kBudget = 100'000'000;

bool is_within_reach(const ResourceClaim& claim, const api::core::Node& node) {
    const auto& allocation = claim.status().allocation();
    return !allocation.has_nodeselector() || api::matches_node(allocation.nodeselector(), node);
}

class Filter final : public NodeFilter {
  public:
    Filter(std::vector<ClaimPtr> allocated, std::vector<WantedClaim> wanted, const PodInfo& pod,
           const Inventory& inventory)
        : allocated_(std::move(allocated)),
          wanted_(std::move(wanted)),
          pod_(pod),
          allocator_(wanted_, inventory) {}

    Verdict check(const NodeInfo& node) const override {
        if (!std::all_of(allocated_.begin(), allocated_.end(),
                         [&](const auto& claim) { return is_within_reach(*claim, node.node()); }))
            return Verdict::never("resourceclaim not available on the node");
        if (wanted_.empty()) return {};
        const auto results = allocator_.allocate(node.node(), &budget_);
        if (results) return {};
        Verdict out = Verdict::never(results.error().message);
        out.aborts = results.error().code == base::Code::kInvalidArgument;
        return out;
    }
    void grant(const NodeInfo& node, std::vector<DeviceGrant>* out) const override {
        for (const auto& claim : allocated_)
            if (!is_reserved_for(*claim, *pod_.pod)) out->push_back({claim, std::nullopt});
        if (wanted_.empty()) return;
        // check() accepted this node, so the same search succeeds and ends.
        auto unlimited = std::numeric_limits<std::int64_t>::max();
        auto results = allocator_.allocate(node.node(), &unlimited).value();
        for (std::size_t i = 0; i < wanted_.size(); ++i)
            out->push_back({wanted_[i].claim, std::move(results[i])});
    }

  private:
    std::vector<ClaimPtr> allocated_;
    std::vector<WantedClaim> wanted_;
    const PodInfo& pod_;
    Allocator allocator_;
    mutable std::int64_t budget_ = kBudget;
};

// Whether nobody else uses what it has.
bool can_be_freed(const ResourceClaim& claim, const api::core::Pod& pod) {
    const int others = claim.status().reservedfor_size() - (is_reserved_for(claim, pod) ? 1 : 0);
    return claim.status().has_allocation() && others == 0;
}

bool has_alternatives(const ClaimPtr& claim) {
    return !claim->status().has_allocation() &&
           std::ranges::any_of(claim->spec().devices().requests(), [](const auto& request) {
               return !request.firstavailable().empty();
           });
}

// The earlier in `firstAvailable` each granted alternative stands, the higher.
std::int64_t rank_alternatives(const ResourceClaim& claim,
                               const devices::AllocationResult& result) {
    constexpr int kMaxAlternatives = 8;
    std::int64_t sum = 0;
    for (const auto& request : claim.spec().devices().requests())
        for (int i = 0; i < request.firstavailable_size(); ++i)
            if (std::ranges::count(result.devices().results(),
                                   request.name() + "/" + request.firstavailable(i).name(),
                                   &devices::DeviceRequestAllocationResult::request) > 0)
                sum += kMaxAlternatives - i;
    return sum;
}

class DynamicResources final : public FilterPlugin, public PostFilterPlugin, public ScorePlugin {
  public:
    std::string_view name() const override { return "DynamicResources"; }
    int default_weight() const override { return 2; }
    unsigned wakes_on() const override {
        return Change::kNodeAdded | Change::kNodeChanged | Change::kDevices;
    }
    bool may_help(const Change& change, const PodInfo& pod, const Cluster& cluster) const override {
        if (change.kind != Change::kDevices) return true;
        const auto found = device_claims_of(*pod.pod, cluster.objects());
        if (!found.missing.empty()) return false;
        const auto* now = change.now<ResourceClaim>();
        if (now == nullptr) return true;
        const auto* before = change.old_object == nullptr
                                 ? nullptr
                                 : &api::as<ResourceClaim>(*change.old_object).status();
        if (before != nullptr && before->has_allocation() && !now->status().has_allocation())
            return true;
        const bool is_own = std::any_of(
            found.claims.begin(), found.claims.end(),
            [&](const auto& claim) { return claim->metadata().uid() == now->metadata().uid(); });
        if (!is_own || before == nullptr) return is_own;
        const auto& uid = pod.uid();
        return !api::same(*before, now->status()) ||
               api::is_controlled_by(*change.old_object, uid) != api::is_controlled_by(*now, uid);
    }

    FilterSetup set_up(const PodInfo& pod, const Cluster& cluster) const override {
        if (pod.pod->spec().resourceclaims().empty()) return {};
        if (pod.pod->spec().resourceclaims_size() > kMaxListSize)
            return too_many("resource claims");
        auto found = device_claims_of(*pod.pod, cluster.objects());
        if (!found.missing.empty()) {
            Verdict why = Verdict::never(std::move(found.missing));
            why.is_passing = found.is_being_made;
            return why;
        }
        std::vector<ClaimPtr> allocated;
        std::vector<WantedClaim> wanted;
        for (const auto& claim : found.claims) {
            if (claim->status().has_allocation()) {
                if (claim->status().reservedfor_size() >= kMostConsumers &&
                    !is_reserved_for(*claim, *pod.pod))
                    return Verdict::never("resourceclaim in use");
                allocated.push_back(claim);
                continue;
            }
            const auto key = api::key_of(*claim);
            if (cluster.devices().is_assumed(key))
                return Verdict::never(
                    fmt::format("resource claim {} is in the process of being allocated", key));
            auto read = read_claim(claim, cluster.objects());
            if (!read) return Verdict::never(read.error().message);
            wanted.push_back(std::move(*read));
        }
        if (allocated.empty() && wanted.empty()) return {};
        return FilterSetup(std::make_unique<Filter>(std::move(allocated), std::move(wanted), pod,
                                                    cluster.devices()));
    }

    std::unique_ptr<NodeScorer> scorer(const PodInfo& pod, const Cluster& cluster,
                                       const Nodes&) const override {
        const auto claims = device_claims_of(*pod.pod, cluster.objects()).claims;
        if (std::ranges::none_of(claims, has_alternatives)) return nullptr;
        const std::shared_ptr<const NodeFilter> filter = set_up(pod, cluster).filter;
        if (filter == nullptr) return nullptr;
        const auto score = [filter, claims](const NodeInfo& node) {
            std::vector<DeviceGrant> grants;
            if (filter->check(node).fits()) filter->grant(node, &grants);
            std::int64_t sum = 0;
            for (const auto& claim : claims)
                sum += rank_alternatives(*claim, claim->status().allocation());
            for (const auto& [claim, allocation] : grants)
                if (allocation) sum += rank_alternatives(*claim, *allocation);
            return sum;
        };
        return score_by(score, Scale::kGreatestIsBest);
    }

    // A claim that has its devices where the pod cannot go, and that nobody uses, may get others.
    Preemption post_filter(Filtering* filtering, const std::vector<RefusedNode>& refused,
                           base::Random*) const override {
        Preemption out;
        const auto& pod = *filtering->pod().pod;
        if (pod.spec().resourceclaims().empty()) return out;
        out.message = "still not schedulable";
        for (const auto& claim : device_claims_of(pod, filtering->cluster().objects()).claims)
            for (const auto& [node, refusal] : refused)
                if (refusal.plugin == this && can_be_freed(*claim, pod) &&
                    !is_within_reach(*claim, node->node())) {
                    out.message = "deallocation of ResourceClaim completed";
                    out.unused_claim = claim;
                    return out;
                }
        return out;
    }
};

}  // namespace

base::Result<std::shared_ptr<const Plugin>> make_dynamic_resources(std::string_view arguments) {
    TRY_VOID(read_arguments<file::DynamicResourcesArgs>(arguments, "DynamicResourcesArgs"));
    return std::make_shared<DynamicResources>();
}

}  // namespace scheduler
