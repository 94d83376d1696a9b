// DynamicResources: a pod goes where its ResourceClaims can have their devices, or have them
// already.

#include <fmt/format.h>

#include <algorithm>
#include <limits>

#include "api/node_affinity.h"
#include "api/util.h"
#include "base/duration.h"
#include "scheduler/configuration.pb.h"
#include "scheduler/devices/allocator.h"
#include "scheduler/devices/extended_resources.h"
#include "scheduler/devices/pod_claims.h"
#include "scheduler/plugins/plugins.h"
#include "api/schema/cel/deadline.h"

namespace scheduler {
namespace {

using devices::ResourceClaim;
using ClaimPtr = api::Ptr<ResourceClaim>;

// As many as the API takes.
constexpr int kMostConsumers = 256;
// The work of one scheduling attempt over all nodes, in CEL cost units.
constexpr std::int64_t kBudget = 100'000'000;
// filterTimeout limits the work on one node, not its time, so that results are reproducible.
constexpr std::int64_t kWorkPerMillisecond = 10'000;

bool is_within_reach(const ResourceClaim& claim, const api::core::Node& node) {
    const auto& allocation = claim.status().allocation();
    return !allocation.has_nodeselector() || api::matches_node(allocation.nodeselector(), node);
}

bool may_need_extended_claim(const PodInfo& pod, const Inventory& inventory) {
    return pod.pod->status().has_extendedresourceclaimstatus() ||
           std::ranges::any_of(pod.shape->requests.others, [&](const auto& request) {
               return inventory.class_of(request.first) != nullptr;
           });
}

class Filter final : public NodeFilter {
  public:
    Filter(std::vector<ClaimPtr> allocated, std::vector<WantedClaim> wanted, const PodInfo& pod,
           const Cluster& cluster, base::Millis binding_timeout, std::int64_t node_budget)
        : allocated_(std::move(allocated)),
          wanted_(std::move(wanted)),
          pod_(pod),
          cluster_(cluster),
          binding_timeout_(binding_timeout),
          node_budget_(node_budget) {}

    Verdict check(const NodeInfo& node) const override {
        if (!std::all_of(allocated_.begin(), allocated_.end(),
                         [&](const auto& claim) { return is_within_reach(*claim, node.node()); }))
            return Verdict::never("resourceclaim not available on the node");
        const auto& wanted = needs_on(node).wanted;
        if (wanted.empty()) return {};
        const std::int64_t allowed = std::min(budget_, node_budget_);
        std::int64_t left = allowed;
        const api::cel::Deadline::Scope scope(deadline_);
        const auto results = Allocator(wanted, cluster_.devices()).allocate(node.node(), &left);
        budget_ -= allowed - left;
        if (results) return {};
        Verdict out = Verdict::never(results.error().message);
        out.aborts = results.error().code == base::Code::kInvalidArgument;
        return out;
    }
    void grant(const NodeInfo& node, std::vector<DeviceGrant>* out) const override {
        for (const auto& claim : allocated_)
            if (!is_reserved_for(*claim, *pod_.pod) ||
                has_binding_conditions(claim->status().allocation()))
                out->push_back({claim, std::nullopt, binding_timeout_});
        const auto& [wanted, extended] = needs_on(node);
        if (wanted.empty()) return;
        // check() accepted this node, so the same search succeeds and ends.
        api::cel::Deadline none(api::cel::Deadline::kNone);
        const api::cel::Deadline::Scope scope(none);
        auto unlimited = std::numeric_limits<std::int64_t>::max();
        auto results =
            Allocator(wanted, cluster_.devices()).allocate(node.node(), &unlimited).value();
        for (std::size_t i = 0; i < wanted.size(); ++i)
            out->push_back({wanted[i].claim, std::move(results[i]), binding_timeout_});
        out->back().extended = extended;
    }

  private:
    struct Needs {
        std::vector<WantedClaim> wanted;
        // If set, it belongs to the last claim.
        std::optional<api::core::PodExtendedResourceClaimStatus> extended;
    };

    const Needs& needs_on(const NodeInfo& node) const {
        std::vector<std::string> resources;
        for (const auto& [name, amount] : pod_.shape->requests.others)
            if (is_backed_by_devices(name, node, cluster_.devices())) resources.push_back(name);
        const auto [it, is_new] = needs_.try_emplace(resources);
        Needs& out = it->second;
        if (!is_new) return out;
        out.wanted = wanted_;
        if (auto made = extended_resource_claim(*pod_.pod, resources, cluster_.devices())) {
            out.wanted.push_back(read_claim(made->claim, cluster_.objects()).value());
            out.extended = std::move(made->extended);
        }
        return out;
    }

    std::vector<ClaimPtr> allocated_;
    std::vector<WantedClaim> wanted_;
    const PodInfo& pod_;
    const Cluster& cluster_;
    const base::Millis binding_timeout_;
    const std::int64_t node_budget_;
    // By the extended resources that devices must provide.
    mutable std::map<std::vector<std::string>, Needs> needs_;
    mutable std::int64_t budget_ = kBudget;
    mutable api::cel::Deadline deadline_;  // of the selectors, on all nodes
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
    DynamicResources(base::Millis binding_timeout, std::int64_t node_budget)
        : binding_timeout_(binding_timeout), node_budget_(node_budget) {}

    std::string_view name() const override { return "DynamicResources"; }
    int default_weight() const override { return 2; }
    unsigned wakes_on() const override {
        return Change::kNodeAdded | Change::kNodeChanged | Change::kDevices | Change::kDeviceClass;
    }
    bool may_help(const Change& change, const PodInfo& pod, const Cluster& cluster) const override {
        if (change.kind != Change::kDevices) return true;
        const auto found = device_claims_of(*pod.pod, cluster.objects());
        if (!found.missing.empty()) return false;
        const auto* now = change.now<ResourceClaim>();
        if (now == nullptr || is_extended_claim_of(*now, *pod.pod)) return true;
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
        const bool extended = may_need_extended_claim(pod, cluster.devices());
        if (!extended && pod.pod->spec().resourceclaims().empty()) return {};
        if (extended && leftover_claim_of(*pod.pod, cluster.objects()) != nullptr)
            return Verdict::never("cannot schedule extended resource claim");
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
        if (!extended && allocated.empty() && wanted.empty()) return {};
        return FilterSetup(std::make_unique<Filter>(std::move(allocated), std::move(wanted), pod,
                                                    cluster, binding_timeout_, node_budget_));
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
            for (const auto& one : grants)
                if (one.allocation) sum += rank_alternatives(*one.claim, *one.allocation);
            return sum;
        };
        return score_by(score, Scale::kGreatestIsBest);
    }

    // A claim that has its devices where the pod cannot go, and that nobody uses, may get others.
    Preemption post_filter(Filtering* filtering, const std::vector<RefusedNode>& refused,
                           base::Random*) const override {
        Preemption out;
        const auto& pod = *filtering->pod().pod;
        if (may_need_extended_claim(filtering->pod(), filtering->cluster().devices()))
            out.unused_claim = leftover_claim_of(pod, filtering->cluster().objects());
        if (out.unused_claim != nullptr) {
            out.message = "deletion of ResourceClaim completed";
            return out;
        }
        if (pod.spec().resourceclaims().empty()) return out;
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

  private:
    const base::Millis binding_timeout_;
    const std::int64_t node_budget_;
};

}  // namespace

base::Result<std::shared_ptr<const Plugin>> make_dynamic_resources(std::string_view arguments) {
    TRY(const auto args,
        read_arguments<file::DynamicResourcesArgs>(arguments, "DynamicResourcesArgs"));
    TRY(const base::Millis timeout,
        base::parse_duration("bindingTimeout",
                             args.has_bindingtimeout() ? args.bindingtimeout() : "10m"));
    if (timeout < std::chrono::seconds(1))
        return base::invalid_argument("bindingTimeout: must be at least 1 second");
    TRY(const base::Millis filter_timeout,
        base::parse_duration("filterTimeout",
                             args.has_filtertimeout() ? args.filtertimeout() : "10s"));
    const std::int64_t millis = std::min<std::int64_t>(filter_timeout.count(), kBudget);
    if (millis < 0) return base::invalid_argument("filterTimeout: must be zero or positive");
    return std::make_shared<DynamicResources>(timeout,
                                              millis == 0 ? kBudget : millis * kWorkPerMillisecond);
}

}  // namespace scheduler
