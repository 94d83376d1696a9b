// Pods are evicted, placed, created and counted only within their limits.

#include "test/cluster_sim/invariants.h"

namespace cluster_sim {
namespace {

struct Budgets {
    static constexpr const char* kActor = "disruption-controller";
    const State& state;
    const Faults& faults;
    std::vector<Mark> losses;  // of healthy pods, other than by an eviction that a budget allowed
    Time edited;
    Mark written;  // by the controller

    void operator()(const Change& change) {
        if (change.kind == "PodDisruptionBudget" && change.actor == "user")
            edited = base::steady_now();
        if (change.kind == "PodDisruptionBudget" && change.actor == kActor)
            written = mark_of(change);
        if (change.kind != "Pod" || !change.before) return;
        const auto& pod = api::as<Pod>(*change.before);
        if (!is_healthy(pod) || (change.after && is_healthy(api::as<Pod>(*change.after)) &&
                                 api::label(pod, "app") == api::label(*change.after, "app")))
            return;
        for (const auto& budget : state.all<PodDisruptionBudget>())
            if (change.actor == "evictor" && selects(*budget, pod) &&
                edited + 20ms < base::steady_now())
                return check(*budget, change);
        losses.push_back(mark_of(change));
    }

    void check(const PodDisruptionBudget& budget, const Change& change) const {
        // The budget remembers evictions by the calendar clock.
        if (faults.had("clock", "", {})) return;
        const auto healthy = std::ranges::count_if(state.all<Pod>(), [&](const auto& pod) {
            return is_healthy(*pod) && selects(budget, *pod);
        });
        // The controller compares a new status with the cached one, and updates that version.
        const auto unseen = std::ranges::count_if(losses, [&](const Mark& loss) {
            return faults.knowledge().may_not_have_reacted(kActor, loss) ||
                   faults.knowledge().has_missed(kActor, written);
        });
        const int needed =
            std::max(budget.spec().minavailable().intval(), budget.status().desiredhealthy());
        if (healthy + unseen < needed)
            violated("disruption-budget", fmt::format("evicting {} leaves {} of {} healthy pods",
                                                      change.what(), healthy, needed));
    }
};

struct Tolerations {
    static constexpr const char* kActor = "node-controller";
    const Faults& faults;
    struct Span {
        api::core::Taint taint;
        Time since;  // the node has had some NoExecute taint since then
        std::optional<Mark> until;
    };
    std::map<std::string, std::vector<Span>> taints;                      // by node
    std::multimap<std::string, std::pair<api::Ptr<Pod>, Mark>> replaced;  // earlier specs, by UID
    Time elected;

    void operator()(const Change& change) {
        if (change.kind == "Lease" && change.actor == "kube-controller-manager")
            elected = base::steady_now();
        if (change.kind == "Node") on_node(change);
        if (change.kind != "Pod" || !change.before) return;
        const auto& meta = api::meta_of(*change.before);
        if (change.actor == kActor && change.starts_deletion()) check(api::as<Pod>(*change.before));
        if (change.after && api::meta_of(*change.after).generation() != meta.generation())
            replaced.emplace(meta.uid(), std::pair(api::as<Pod>(change.before), mark_of(change)));
    }

    std::vector<Span>& believed(const std::string& node) {
        std::erase_if(taints[node], [&](const Span& span) {
            return span.until && !faults.knowledge().may_not_have_reacted(kActor, *span.until);
        });
        return taints[node];
    }

    void on_node(const Change& change) {
        auto& spans = believed(api::key_of(change.object()));
        const Time since = spans.empty() ? base::steady_now() : spans.front().since;
        for (auto& span : spans)
            span.until = span.until.value_or(mark_of(change));
        for (const auto& taint : api::as<Node>(change.object()).spec().taints())
            if (change.after && taint.effect() == "NoExecute") spans.push_back({taint, since});
    }

    void check(const Pod& pod) {
        if (may_evict(pod)) return;
        for (auto [it, end] = replaced.equal_range(pod.metadata().uid()); it != end; ++it)
            if (faults.knowledge().may_not_have_reacted(kActor, it->second.second) &&
                may_evict(*it->second.first))
                return;
        violated("early-eviction", "Pod " + api::key_of(pod) + " still tolerates its node");
    }

    bool may_evict(const Pod& pod) {
        const auto& tolerations = pod.spec().tolerations();
        for (const auto& span : believed(pod.spec().nodename())) {
            const auto first = std::ranges::find_if(
                tolerations, [&](const auto& one) { return api::tolerates(one, span.taint); });
            const auto elapsed = base::steady_now() - std::max(span.since, elected);
            if (first == tolerations.end() ||
                (first->has_tolerationseconds() && elapsed / 1s >= first->tolerationseconds()))
                return true;
        }
        return false;
    }
};

struct Capacity {
    const State& state;
    std::set<std::string> scheduled;  // UIDs; pods that name their own node bypass the scheduler

    void operator()(const Change& change) {
        if (change.kind != "Pod" || change.actor != "kube-scheduler" || !change.after) return;
        const auto& bound = api::as<Pod>(*change.after);
        const auto node = state.get<Node>(bound.spec().nodename());
        if (!node || !api::as<Pod>(*change.before).spec().nodename().empty()) return;
        scheduled.insert(bound.metadata().uid());
        api::ResourceTotals used;
        std::set<std::string> ports;
        for (const auto& pod : state.all<Pod>()) {
            if (pod->spec().nodename() != bound.spec().nodename() || api::is_terminal(*pod) ||
                !scheduled.contains(pod->metadata().uid()))
                continue;
            used["pods"] += api::Quantity::of(1);
            for (const auto& [name, amount] : api::pod_requests(*pod, api::ResizeStatus::kIgnore))
                used[name] += amount;
            for (const auto& port : pod->spec().containers(0).ports())
                if (port.hostport() != 0 &&
                    !ports.insert(port.hostip() + std::to_string(port.hostport())).second)
                    violated("overcommit", change.what() + " takes a host port that is in use");
        }
        for (const char* name : {"cpu", "memory", "pods"})
            if (used[name] > api::Quantity::from(node->status().allocatable().at(name)))
                violated("overcommit", change.what() + " exceeds the node's " + name);
    }
};

struct Quotas {
    const State& state;
    const Faults& faults;
    std::map<std::string, Mark> created;  // by pod UID
    std::map<std::string, Time> counted;  // by quota: when the controller last replaced the usage
    std::map<std::string, std::set<std::string>> forgotten;  // by quota: pods unseen at that time

    void operator()(const Change& change) {
        const auto now = base::steady_now();
        if (change.kind == "ResourceQuota" && change.actor == "resourcequota-controller") {
            counted[api::key_of(change.object())] = now;
            auto& unseen = forgotten[api::key_of(change.object())] = {};
            for (const auto& [uid, mark] : created)
                if (faults.knowledge().decided_without(change.actor, mark)) unseen.insert(uid);
        }
        if (change.kind != "Pod" || change.before) return;
        created[api::meta_of(*change.after).uid()] = mark_of(change);
        for (const auto& quota : state.all<ResourceQuota>()) {
            const auto hard = quota->status().hard().find("pods");
            const Time recount = counted[api::key_of(*quota)];
            if (hard == quota->status().hard().end() || now < recount + 50ms) continue;
            // A recount forgets the admitted pods that the controller has not seen yet.
            const auto certain = std::ranges::count_if(state.all<Pod>(), [&](const auto& pod) {
                const auto& uid = pod->metadata().uid();
                const Time at = created[uid].at;
                return is_active(*pod) &&
                       (at > recount + 50ms ||
                        (at < recount && !forgotten[api::key_of(*quota)].contains(uid)));
            });
            if (certain > api::Quantity::from(hard->second).value())
                violated("quota", change.what() + " exceeds " + api::key_of(*quota));
        }
    }
};

struct Surge {
    const State& state;
    const Faults& faults;
    std::vector<std::pair<api::Ptr<Deployment>, Mark>> replaced;  // earlier specs, and until when
    Mark meddled;              // another actor's last change of a ReplicaSet's size or owner
    std::vector<Mark> scaled;  // the controller's own changes of ReplicaSets

    static std::int64_t limit(const Deployment& deployment) {
        const auto& spec = deployment.spec();
        return std::int64_t{spec.replicas()} +
               api::scaled_value(spec.strategy().rollingupdate().maxsurge(), spec.replicas(), true)
                   .value_or(0);
    }

    void operator()(const Change& change) {
        const bool is_controller = change.actor == "deployment-controller";
        if (change.kind == "Deployment" && change.before && !is_controller)
            replaced.emplace_back(api::as<Deployment>(change.before), mark_of(change));
        if (change.kind != "ReplicaSet" || !change.after) return;
        if (!is_controller && change.actor != "replicaset-controller") meddled = mark_of(change);
        if (is_controller) scaled.push_back(mark_of(change));
        const auto* owner = api::controller_of(*change.after);
        const int before =
            change.before ? api::as<ReplicaSet>(*change.before).spec().replicas() : 0;
        const Knowledge& known = faults.knowledge();
        if (!is_controller || !owner || known.decided_without(change.actor, meddled) ||
            api::as<ReplicaSet>(*change.after).spec().replicas() <= before)
            return;
        const auto deployment = api::as<Deployment>(state.owner(*owner));
        if (!deployment) return;
        // As upstream, the controller cannot count a ReplicaSet that its cache lacks.
        for (const Mark& mark : scaled)
            if (known.has_missed(change.actor, mark)) return;
        auto most = limit(*deployment);
        for (const auto& [earlier, until] : replaced)
            if (earlier->metadata().uid() == owner->uid() &&
                known.decided_without(change.actor, until))
                most = std::max(most, limit(*earlier));
        std::int64_t total = 0;
        for (const auto& set : state.all<ReplicaSet>(deployment.get()))
            total += set->spec().replicas();
        if (total > most)
            violated("surge", fmt::format("Deployment {} has {} replicas, and allows {}",
                                          owner->name(), total, most));
    }
};

struct JobCounts {
    struct Pods {
        std::set<std::string> all;
        std::set<std::string> succeeded;
        std::set<std::string> must_count;  // succeeded while tracked and not terminating
    };
    std::map<std::string, Pods> jobs;  // by UID

    void operator()(const Change& change) {
        if (change.kind == "Job" && change.after) check(api::as<Job>(*change.after), change);
        const auto* owner = api::controller_of(change.object());
        if (change.kind != "Pod" || !owner || owner->kind() != "Job") return;
        const auto& pod = api::as<Pod>(change.object());
        Pods& pods = jobs[owner->uid()];
        const auto& uid = pod.metadata().uid();
        pods.all.insert(uid);
        if (pod.status().phase() != "Succeeded") return;
        pods.succeeded.insert(uid);
        constexpr const char* kTracking = "batch.kubernetes.io/job-tracking";
        if (change.actor == "job-controller" && !api::is_deleting(pod) &&
            api::has_finalizer(*change.before, kTracking) && !api::has_finalizer(pod, kTracking))
            pods.must_count.insert(uid);
    }

    void check(const Job& job, const Change& change) {
        const Pods& pods = jobs[job.metadata().uid()];
        const auto& status = job.status();
        const int succeeded =
            status.succeeded() + status.uncountedterminatedpods().succeeded_size();
        const int failed = status.failed() + status.uncountedterminatedpods().failed_size();
        const bool lost =
            change.actor == "job-controller" && job.spec().completionmode() != "Indexed" &&
            !has_condition(job, "FailureTarget") && succeeded < std::ssize(pods.must_count);
        if (lost || succeeded > std::ssize(pods.succeeded) ||
            succeeded + failed > std::ssize(pods.all))
            violated("job-count",
                     fmt::format(
                         "{} counts {} succeeded and {} failed pods, but {} of {} succeeded",
                         change.what(), succeeded, failed, pods.succeeded.size(), pods.all.size()));
    }
};

}  // namespace

std::vector<Invariant> workload_invariants(const State& state, const Faults& faults) {
    return {Budgets{state, faults}, Tolerations{faults},  Capacity{state},
            Quotas{state, faults},  Surge{state, faults}, JobCounts{}};
}

}  // namespace cluster_sim
