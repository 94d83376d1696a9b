// VolumeBinding: a pod goes to a node that can reach its bound PVs, and on which its other PVCs can
// get a PV. Nodes are scored by the share of those PVs, or of the driver's capacity, that the pod
// would use.

#include <algorithm>
#include <cmath>
#include <map>

#include "api/release.h"
#include "api/storage_class.h"
#include "api/volume_binding.h"
#include "scheduler/plugins/claims.h"
#include "scheduler/score_shape.h"

namespace scheduler {
namespace {

class VolumeFilter final : public NodeFilter {
  public:
    VolumeFilter(VolumePlanner planner, std::chrono::seconds timeout)
        : planner_(std::move(planner)), timeout_(timeout) {}

    Verdict check(const NodeInfo& node) const override {
        auto conflicts = planner_.plan(node).conflicts;
        if (conflicts.empty()) return {};
        return Verdict::of(Verdict::Code::kUnresolvable, std::move(conflicts));
    }
    void plan_volumes(const NodeInfo& node, VolumePlan* out) const override {
        *out = planner_.plan(node);
        out->timeout = timeout_;
    }

  private:
    VolumePlanner planner_;
    std::chrono::seconds timeout_;
};

// The mean over storage classes. Where existing PVs are bound, only they count.
std::int64_t capacity_score(const VolumePlan& plan, const ScoreShape& shape) {
    struct Usage {
        Amount requested = 0;
        Amount capacity = 0;
    };
    const bool binds_existing =
        std::ranges::any_of(plan.items, [](const auto& item) { return item.volume != nullptr; });
    std::map<std::string, Usage> by_class;
    for (const auto& [claim, volume, capacity] : plan.items) {
        if (binds_existing ? volume == nullptr : capacity == nullptr) continue;
        Usage& usage = by_class[api::storage_class_of(*claim)];
        usage.requested += api::requested_storage(*claim).value();
        if (volume != nullptr)
            usage.capacity += api::storage_in(volume->spec().capacity()).value();
        else
            usage.capacity = api::Quantity::from(capacity->capacity()).value();
    }
    if (by_class.empty()) return 0;
    std::int64_t sum = 0;
    for (const auto& [name, usage] : by_class)
        sum += shape.score(usage.capacity <= 0 || usage.requested > usage.capacity
                               ? 100
                               : static_cast<std::int64_t>(usage.requested * 100 / usage.capacity));
    return std::llround(static_cast<double>(sum) / static_cast<double>(by_class.size()));
}

// Whether either names the other. `volume` is a PV or null.
bool is_linked(const Claim& claim, const api::ObjectPtr& volume) {
    if (volume == nullptr) return false;
    const auto& ref = api::as<Volume>(*volume).spec().claimref();
    return claim.spec().volumename() == api::meta_of(*volume).name() ||
           (ref.name() == claim.metadata().name() &&
            ref.namespace_() == claim.metadata().namespace_());
}

class VolumeBinding final : public FilterPlugin, public ScorePlugin {
  public:
    VolumeBinding(std::chrono::seconds timeout, ScoreShape shape)
        : timeout_(timeout), shape_(std::move(shape)) {}

    std::string_view name() const override { return "VolumeBinding"; }
    unsigned wakes_on() const override {
        return Change::kNodeAdded | Change::kNodeChanged | Change::kVolume | Change::kAttachment;
    }
    bool may_help(const Change& change, const PodInfo& pod, const Cluster& cluster) const override {
        if (const auto* claim = change.now<Claim>()) return uses_claim(pod, *claim);
        // Otherwise each provisioned PV would wake every pod that waits for one.
        if (const auto* volume = change.now<Volume>();
            volume != nullptr && volume->spec().has_claimref())
            return std::ranges::any_of(claims_of(pod, cluster.objects()), [&](const auto& claim) {
                return is_linked(*claim, change.object) || is_linked(*claim, change.old_object);
            });
        const auto& object = change.object != nullptr ? change.object : change.old_object;
        return object == nullptr ||
               object->GetDescriptor() != api::storage::VolumeAttachment::descriptor();
    }

    FilterSetup set_up(const PodInfo& pod, const Cluster& cluster) const override {
        if (pod.shape->claims.empty()) return {};
        if (auto why = check_claims(pod, cluster.objects()); !why.empty())
            return Verdict::never(std::move(why));
        const auto claims = claims_of(pod, cluster.objects());
        if (std::ranges::count_if(claims, [](const auto& claim) {
                return !api::is_fully_bound(*claim);
            }) > kMaxListSize)
            return too_many("unbound PersistentVolumeClaims");
        VolumePlanner planner(claims, cluster.objects());
        return FilterSetup(std::make_unique<VolumeFilter>(std::move(planner), timeout_));
    }

    std::unique_ptr<NodeScorer> scorer(const PodInfo& pod, const Cluster& cluster,
                                       const Nodes&) const override {
        if (!api::is_enabled("StorageCapacityScoring")) return nullptr;
        auto unbound = claims_of(pod, cluster.objects());
        std::erase_if(unbound, [](const auto& claim) { return api::is_fully_bound(*claim); });
        // A profile may have the score without the filter.
        if (unbound.empty() || !check_claims(pod, cluster.objects()).empty()) return nullptr;
        return score_by(
            [this, planner = VolumePlanner(unbound, cluster.objects())](const NodeInfo& node) {
                return capacity_score(planner.plan(node), shape_);
            });
    }

  private:
    std::chrono::seconds timeout_;
    ScoreShape shape_;
};

}  // namespace

base::Result<std::shared_ptr<const Plugin>> make_volume_binding(std::string_view arguments) {
    TRY(const auto args, read_arguments<file::VolumeBindingArgs>(arguments, "VolumeBindingArgs"));
    const std::chrono::seconds timeout(args.has_bindtimeoutseconds() ? args.bindtimeoutseconds()
                                                                     : 600);
    if (timeout.count() < 0)
        return base::invalid_argument("bindTimeoutSeconds: must not be negative");
    ScoreShape shape;
    if (!args.shape().empty()) {
        TRY(shape, ScoreShape::read(args.shape(), "shape"));
    }
    return std::make_shared<VolumeBinding>(timeout, std::move(shape));
}

}  // namespace scheduler
