#include "api/codec/json.h"
#include "api/proto/core_v1_replicationcontroller.pb.h"
#include "api/proto/discovery_v1.pb.h"
#include "api/selector.h"
#include "api/volume_binding.h"
#include "test/cluster_sim/invariants.h"

namespace cluster_sim {
namespace {

using api::apps::DaemonSet;

// The pod garbage collector marks a pod Failed and leaves its Ready condition.
bool is_serving(const Pod& pod) {
    return is_healthy(pod) && is_active(pod);
}

class Audit {
  public:
    Audit(const State& state, const Faults& faults) : state_(state), faults_(faults) {}

    std::optional<Unsettled> run() {
        for (const auto& [kind, objects] : state_.kinds())
            for (const auto& [key, object] : objects) {
                const auto& meta = api::meta_of(*object);
                if (meta.ownerreferences().empty() && !meta.has_deletiontimestamp()) continue;
                subject_ = kind + " " + key;
                check_deletion(kind, *object);
            }
        check_all<Node, Pvc, Pv, ResourceClaim, Pod, ReplicaSet, api::core::ReplicationController,
                  Deployment, StatefulSet, DaemonSet, Job, Service, PodDisruptionBudget>();
        return first_;
    }

  private:
    template <class T, class... Rest>
    void check_all() {
        for (const auto& object : state_.all<T>()) {
            subject_ = std::string(T::descriptor()->name()) + " " + api::key_of(*object);
            if (!api::is_deleting(*object)) check(*object);
        }
        if constexpr (sizeof...(Rest) > 0) check_all<Rest...>();
    }

    void expect(bool holds, const char* rule) {
        if (!holds && !first_) first_ = {rule, subject_};
    }

    std::int64_t count_pods(const api::Message& owner, bool (*counts)(const Pod&)) const {
        return std::ranges::count_if(state_.all<Pod>(&owner),
                                     [&](const auto& pod) { return counts(*pod); });
    }

    bool has_dependent(const std::string& uid) const {
        for (const auto& [kind, objects] : state_.kinds())
            for (const auto& [key, object] : objects)
                for (const auto& reference : api::meta_of(*object).ownerreferences())
                    if (reference.uid() == uid) return true;
        return false;
    }

    bool serves_widgets() const { return !state_.of("CustomResourceDefinition").empty(); }

    bool has_deletion_cycle(std::string_view kind) const {
        return std::ranges::any_of(state_.of(kind), [&](const auto& entry) {
            return is_in_deletion_cycle(state_, *entry.second);
        });
    }

    bool is_used(const std::string& pvc) const {
        return std::ranges::any_of(state_.all<Pod>(), [&](const auto& pod) {
            return !pod->spec().nodename().empty() &&
                   std::ranges::any_of(pod->spec().volumes(), [&](const auto& volume) {
                       return api::claim_name_of(*pod, volume) == pvc;
                   });
        });
    }

    bool needs_attachment(const std::string& volume) const {
        return std::ranges::none_of(state_.all<api::storage::CSIDriver>(), [&](const auto& driver) {
            return !driver->spec().attachrequired() &&
                   volume.starts_with("kubernetes.io/csi/" + driver->metadata().name() + "^");
        });
    }

    // The scheduler does not queue a pod before its ResourceClaims exist.
    bool lacks_claim(const Pod& pod) const {
        return std::ranges::any_of(pod.spec().resourceclaims(), [&](const auto& entry) {
            std::string name = entry.resourceclaimname();
            for (const auto& made : pod.status().resourceclaimstatuses())
                if (made.name() == entry.name()) name = made.resourceclaimname();
            const auto claim = state_.get<ResourceClaim>(name);
            return !claim || api::is_deleting(*claim) ||
                   (!entry.has_resourceclaimname() &&
                    !api::is_controlled_by(*claim, pod.metadata().uid()));
        });
    }

    void check_deletion(const std::string& kind, const api::Message& object) {
        const auto& meta = api::meta_of(object);
        // As upstream, an object that is created just as its CRD is deleted may stay in storage.
        if (kind == "Widget" && !serves_widgets()) return;
        if (!api::is_deleting(object)) {
            // An owner whose kind is not served counts as alive.
            for (const auto& reference : meta.ownerreferences())
                expect(
                    state_.owner(reference) || (reference.kind() == "Widget" && !serves_widgets()),
                    "not-collected");
            return;
        }
        expect(!api::has_finalizer(object, "orphan"), "deletion-stuck");
        if (api::has_finalizer(object, "foregroundDeletion"))
            return expect(has_dependent(meta.uid()), "deletion-stuck");
        // As upstream, a cycle of owners that are all in foreground deletion stays for ever.
        if (kind == "Namespace" || kind == "CustomResourceDefinition")
            return expect(has_deletion_cycle("Widget") ||
                              (kind == "Namespace" && has_deletion_cycle("ConfigMap")),
                          "deletion-stuck");
        // These wait for their users.
        if (kind == "PersistentVolumeClaim") return expect(is_used(meta.name()), "deletion-stuck");
        if (kind == "ResourceClaim") {
            check(api::as<ResourceClaim>(object));
            return expect(!api::as<ResourceClaim>(object).status().reservedfor().empty(),
                          "deletion-stuck");
        }
        if (kind == "PersistentVolume")
            return expect(api::as<Pv>(object).status().phase() == "Bound", "deletion-stuck");
        // With backoffLimitPerIndex, a Job keeps a failed pod until it has replaced it.
        if (const auto* owner = api::controller_of(object); owner && owner->kind() == "Job")
            if (const auto job = api::as<Job>(state_.owner(*owner));
                job && job->spec().has_backofflimitperindex())
                return;
        expect(kind == "ServiceCIDR" || kind == "VolumeAttributesClass", "deletion-stuck");
    }

    void check(const Node& node) {
        expect(has_condition(node, "Ready") && !node.spec().podcidr().empty(), "node-status");
        for (const auto& taint : node.spec().taints())
            expect(!taint.key().ends_with("/unreachable") && !taint.key().ends_with("/not-ready"),
                   "node-status");
        expect(node.status().volumesattached().empty() ||
                   std::ranges::any_of(state_.all<Pod>(),
                                       [&](const auto& pod) {
                                           return pod->spec().nodename() ==
                                                      node.metadata().name() &&
                                                  !pod->spec().volumes().empty();
                                       }),
               "not-detached");
    }

    void check(const Pvc& pvc) {
        const auto pv = state_.get<Pv>(pvc.spec().volumename());
        const auto& phase = pvc.status().phase();
        const bool is_bound = pv && pv->spec().claimref().uid() == pvc.metadata().uid() &&
                              pv->spec().claimref().namespace_() == kNamespace &&
                              pv->spec().claimref().name() == pvc.metadata().name();
        expect(is_bound == (phase == "Bound"), "claim-phase");
        expect(phase != "Lost" || !pv || pv->spec().has_claimref(), "claim-phase");
    }

    void check(const Pv& pv) {
        const auto pvc = state_.get<Pvc>(pv.spec().claimref().name());
        expect(pv.status().phase() != "Bound" ||
                   (pvc && pvc->metadata().uid() == pv.spec().claimref().uid()),
               "volume-phase");
    }

    void check(const ResourceClaim& claim) {
        for (const auto& user : claim.status().reservedfor()) {
            const auto pod = state_.get<Pod>(user.name());
            expect(pod && pod->metadata().uid() == user.uid() && !api::is_terminal(*pod),
                   "device-not-released");
        }
    }

    void check(const Pod& pod) {
        const auto& spec = pod.spec();
        if (api::is_terminal(pod)) return;
        // Whether it fits is checked by a new scheduler, in cluster.cc.
        static const std::set<std::string> kProfiles = {"default-scheduler", "packing", "ratio",
                                                        "custom"};
        if (spec.nodename().empty())
            return expect(has_condition(pod, "PodScheduled", "False") ||
                              !kProfiles.contains(spec.schedulername()) || lacks_claim(pod),
                          "not-scheduled");
        const auto node = state_.get<Node>(spec.nodename());
        expect(node != nullptr, "pod-without-node");
        if (node == nullptr) return;
        for (const auto& taint : node->spec().taints())
            expect(taint.effect() != "NoExecute" || api::tolerates(spec, taint), "not-evicted");
        if (pod.status().phase() == "Running") return;
        // Another node may have it.
        for (const auto& volume : state_.volumes_of(pod).value_or(std::set<std::string>()))
            expect(
                std::ranges::any_of(state_.all<Node>(),
                                    [&](const auto& any) { return is_attached(*any, volume); }) ||
                    !needs_attachment(volume),
                "not-attached");
    }

    // A ReplicaSet or a ReplicationController.
    template <class T>
    void check(const T& set) {
        const auto active = count_pods(set, is_active);
        expect(active == set.spec().replicas() || has_condition(set, "ReplicaFailure"), "replicas");
        expect(set.status().replicas() == active &&
                   set.status().readyreplicas() == count_pods(set, is_serving) &&
                   set.status().observedgeneration() == set.metadata().generation(),
               "replica-status");
    }

    void check(const Deployment& deployment) {
        if (faults_.is_rejected(deployment)) return;
        const auto& status = deployment.status();
        int pods = 0;
        for (const auto& set : state_.all<ReplicaSet>(&deployment))
            pods += set->status().replicas();
        expect(status.observedgeneration() == deployment.metadata().generation() &&
                   status.replicas() == pods,
               "deployment-status");
        if (!deployment.spec().paused() && status.unavailablereplicas() == 0)
            expect(pods == deployment.spec().replicas() && status.updatedreplicas() == pods,
                   "rollout");
    }

    void check(const StatefulSet& set) {
        if (faults_.is_rejected(set)) return;
        const auto pods = std::ssize(state_.all<Pod>(&set));
        const auto& status = set.status();
        expect(
            status.observedgeneration() == set.metadata().generation() && status.replicas() == pods,
            "stateful-status");
        if (set.spec().minreadyseconds() <= 30 && !faults_.had("clock", "", {}))
            expect(status.availablereplicas() == count_pods(set, is_serving), "stateful-status");
        // Another pod may have the name, or use a terminating PVC.
        if (status.availablereplicas() == pods && pods == std::ssize(state_.of("Pod")) &&
            set.spec().ordinals().start() < 100)
            expect(pods == set.spec().replicas(), "stateful-pods");
    }

    void check(const DaemonSet& set) {
        if (faults_.is_rejected(set)) return;
        const auto& status = set.status();
        expect(status.observedgeneration() == set.metadata().generation() &&
                   status.currentnumberscheduled() == status.desirednumberscheduled() &&
                   count_pods(set, is_active) >= status.desirednumberscheduled(),
               "daemon-pods");
    }

    void check(const Job& job) {
        if (job.spec().has_managedby()) return;
        const auto active = count_pods(job, is_active);
        if (has_condition(job, "Complete") || has_condition(job, "Failed")) return;
        const int most = job.spec().suspend() ? 0 : job.spec().parallelism();
        // As upstream, the pods of a work queue run on after the first success.
        const bool drains =
            !job.spec().suspend() && !job.spec().has_completions() && job.status().succeeded() > 0;
        expect(job.status().active() == active && (active <= most || drains) &&
                   job.status().uncountedterminatedpods().ByteSizeLong() == 0,
               "job-status");
        expect(active > 0 || most == 0 || faults_.is_rejected(job), "job-stalled");
    }

    void check(const Service& service) {
        if (service.spec().selector().empty() || service.spec().publishnotreadyaddresses()) return;
        const auto selector = api::LabelSelector::from_set(service.spec().selector());
        std::multiset<std::string> ready;
        for (const auto& pod : state_.all<Pod>())
            if (is_serving(*pod) && selector.matches(pod->metadata().labels()))
                ready.insert(pod->status().podip());
        std::multiset<std::string> published;
        for (const auto& slice : state_.all<api::discovery::EndpointSlice>(&service))
            for (const auto& endpoint : slice->endpoints())
                if (slice->addresstype() == "IPv4" && endpoint.conditions().ready())
                    published.insert(endpoint.addresses(0));
        expect(ready == published && state_.named("Endpoints", service.metadata().name()),
               "endpoints");
    }

    void check(const PodDisruptionBudget& budget) {
        const auto& spec = budget.spec();
        auto pods = state_.all<Pod>();
        std::erase_if(pods, [&](const auto& pod) { return !selects(budget, *pod); });
        const bool is_absolute = spec.has_minavailable() && spec.minavailable().type() == 0;
        const bool has_limit = spec.has_minavailable() || spec.has_maxunavailable();
        const auto expected = is_absolute ? std::ssize(pods) : has_limit ? scale_of(pods) : 0;
        if (!expected) return expect(budget.status().disruptionsallowed() == 0, "budget-status");
        const int total = static_cast<int>(*expected);
        const int desired =
            spec.has_maxunavailable()
                ? std::max(
                      0, total - api::scaled_value(spec.maxunavailable(), total, true).value_or(0))
                : api::scaled_value(spec.minavailable(), total, true).value_or(0);
        const auto healthy =
            std::ranges::count_if(pods, [](const auto& pod) { return is_healthy(*pod); });
        expect(budget.status().currenthealthy() == healthy &&
                   budget.status().disruptionsallowed() ==
                       (total == 0 ? 0 : std::max<std::int64_t>(0, healthy - desired)),
               "budget-status");
    }

    // The sum of the replicas that the pods' workloads want; nullopt if one has no such number.
    std::optional<std::int64_t> scale_of(const std::vector<api::Ptr<Pod>>& pods) const {
        std::set<api::ObjectPtr> workloads;
        for (const auto& pod : pods) {
            const auto* owner = api::controller_of(*pod);
            if (owner == nullptr) continue;
            auto workload = state_.owner(*owner);
            if (const auto* above = workload ? api::controller_of(*workload) : nullptr;
                above && owner->kind() == "ReplicaSet" && above->kind() == "Deployment")
                workload = state_.owner(*above);
            if (!workload) return std::nullopt;
            workloads.insert(workload);
        }
        std::int64_t sum = 0;
        for (const auto& workload : workloads) {
            const auto manifest = api::to_value(*workload);
            std::error_code missing;
            const auto* replicas = manifest.find_pointer("/spec/replicas", missing);
            if (replicas == nullptr) return std::nullopt;
            sum += replicas->to_number<std::int64_t>();
        }
        return sum;
    }

    const State& state_;
    const Faults& faults_;
    std::string subject_;
    std::optional<Unsettled> first_;
};

}  // namespace

bool is_in_deletion_cycle(const State& state, const api::Message& object) {
    std::set<const api::Message*> blocked;
    for (std::vector pending = {&object}; !pending.empty();) {
        const auto* next = pending.back();
        pending.pop_back();
        if (!api::has_finalizer(*next, "foregroundDeletion")) continue;
        for (const auto& reference : api::meta_of(*next).ownerreferences())
            if (const auto owner = state.owner(reference);
                owner && reference.blockownerdeletion() && blocked.insert(owner.get()).second)
                pending.push_back(owner.get());
    }
    return blocked.contains(&object);
}

std::optional<Unsettled> find_unsettled(const State& state, const Faults& faults) {
    return Audit(state, faults).run();
}

}  // namespace cluster_sim
