#pragma once
// What a plugin is. For each pod it sets up what it will ask of nodes: whether they will do, and
// how good they are. Plugins are pure and have no state of their own; one thread.

#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "base/random.h"
#include "scheduler/cluster.h"

namespace scheduler {

struct DeviceGrant;
struct VolumePlan;

// Something that happened, as it may matter to pods that wait.
struct Change {
    enum Kind : unsigned {
        kNodeAdded = 1,
        kNodeChanged = 2,  // more than its heartbeat
        kNodeRemoved = 4,
        kPodPlaced = 8,  // it has a node now
        kPodChanged = 16,
        kPodRemoved = 32,   // or it has ended
        kVolume = 64,       // PVs, PVCs, StorageClasses, CSIStorageCapacities
        kAttachment = 128,  // what nodes can attach, and have attached
        kDevices = 256,     // claims of devices, slices
        kDeviceClass = 512,
        kNodes = kNodeAdded | kNodeChanged | kNodeRemoved,
        kPods = kPodPlaced | kPodChanged | kPodRemoved,
        kAll = 1023,
    };
    Kind kind = kNodeAdded;
    const NodeInfo* node = nullptr;  // or that of the pod, as it is now; null when it is gone
    NodePtr old_node;
    PodInfoPtr pod;
    PodInfoPtr old_pod;  // of kPodChanged
    // Of kinds that are neither nodes nor pods; null: it was not there, or is gone.
    api::ObjectPtr old_object;
    api::ObjectPtr object;

    // The object, when it is such a one that has come or changed.
    template <class T>
    const T* now() const {
        return object != nullptr && object->GetDescriptor() == T::descriptor()
                   ? &api::as<T>(*object)
                   : nullptr;
    }
};

class Plugin {
  public:
    virtual ~Plugin() = default;
    virtual std::string_view name() const = 0;

    // For pods that this plugin kept from nodes. Of which kinds of changes it wants to hear, and
    // whether one may have made room. may_help() receives only those kinds.
    virtual unsigned wakes_on() const { return Change::kAll; }
    virtual bool may_help(const Change&, const PodInfo&, const Cluster&) const { return true; }
};

// Whether a node will do; if not, why, in upstream's words.
struct Verdict {
    enum class Code {
        kFits,
        kUnschedulable,  // other pods are in the way
        kUnresolvable,   // it would not do without them either
    };
    Code code = Code::kFits;
    // Null if it fits. Shared, so a copy allocates nothing: a filter that may reject thousands of
    // nodes in one cycle returns copies of a static verdict.
    std::shared_ptr<const std::vector<std::string>> reasons = nullptr;
    bool is_passing = false;  // what is missing is being made: nobody needs to be told
    bool aborts = false;      // an error in the pod's own input: it applies to every node

    static Verdict of(Code code, std::vector<std::string> reasons);
    static Verdict taken(std::string why) { return of(Code::kUnschedulable, {std::move(why)}); }
    static Verdict never(std::string why) { return of(Code::kUnresolvable, {std::move(why)}); }
    bool fits() const { return code == Code::kFits; }
};

// The longest list of affinity terms, spread constraints or ResourceClaims that a pod may have.
// The API sets no limit, and each entry costs a pass over all pods or devices.
inline constexpr int kMaxListSize = 256;
// Rejects a pod that exceeds kMaxListSize.
Verdict too_many(std::string_view what);

// Of one pod, in one cycle.
class NodeFilter {
  public:
    virtual ~NodeFilter() = default;
    virtual Verdict check(const NodeInfo& node) const = 0;
    // What if that pod came to the node (1), or left it (-1)? `node` is what check() will be asked
    // of. Each change is taken back in the end.
    virtual void change(const PodInfo& /*pod*/, const NodeInfo& /*node*/, int /*sign*/) {}
    // Which claims of devices the pod takes with it to the node, which will do.
    virtual void grant(const NodeInfo& /*node*/, std::vector<DeviceGrant>* /*out*/) const {}
    // Which volumes must be bound for the pod on a node that check() accepted.
    virtual void plan_volumes(const NodeInfo& /*node*/, VolumePlan* /*out*/) const {}
};

struct FilterSetup {
    FilterSetup() = default;
    FilterSetup(std::unique_ptr<NodeFilter> f) : filter(std::move(f)) {}  // NOLINT: implicit
    FilterSetup(Verdict v) : verdict(std::move(v)) {}                     // NOLINT: implicit

    std::unique_ptr<NodeFilter> filter;         // null: all nodes will do
    std::optional<std::set<std::string>> only;  // no other nodes will do
    Verdict verdict;                            // of all nodes at once
};

class FilterPlugin : public virtual Plugin {
  public:
    // Both arguments outlive the filter.
    virtual FilterSetup set_up(const PodInfo& pod, const Cluster& cluster) const = 0;
};

inline constexpr std::int64_t kMaxScore = 100;

class NodeScorer {
  public:
    virtual ~NodeScorer() = default;
    virtual std::int64_t score(const NodeInfo& node) const = 0;
    // Brings the scores of all nodes to 0 … kMaxScore.
    virtual void normalize(std::vector<std::int64_t>*) const {}
};

class ScorePlugin : public virtual Plugin {
  public:
    virtual int default_weight() const { return 1; }
    // Null when it has nothing to say. The arguments outlive the scorer.
    virtual std::unique_ptr<NodeScorer> scorer(const PodInfo& pod, const Cluster& cluster,
                                               const Nodes& feasible) const = 0;
};

// Scales to 0 … kMaxScore by the greatest; `reverse` makes the least the best.
void scale_scores(std::vector<std::int64_t>* scores, bool reverse);

// Filters and scorers that are one function.
template <class Check>
std::unique_ptr<NodeFilter> filter_by(Check check) {
    struct Filter final : NodeFilter {
        explicit Filter(Check c) : by(std::move(c)) {}
        Verdict check(const NodeInfo& node) const override { return by(node); }
        Check by;
    };
    return std::make_unique<Filter>(std::move(check));
}

enum class Scale { kNone, kGreatestIsBest, kLeastIsBest };

template <class Score>
std::unique_ptr<NodeScorer> score_by(Score score, Scale scale = Scale::kNone) {
    struct Scorer final : NodeScorer {
        Scorer(Score s, Scale how) : by(std::move(s)), scale(how) {}
        std::int64_t score(const NodeInfo& node) const override { return by(node); }
        void normalize(std::vector<std::int64_t>* scores) const override {
            if (scale != Scale::kNone) scale_scores(scores, scale == Scale::kLeastIsBest);
        }
        Score by;
        Scale scale;
    };
    return std::make_unique<Scorer>(std::move(score), scale);
}

}  // namespace scheduler
