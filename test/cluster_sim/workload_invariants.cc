// Pods are evicted, placed, created and counted only within their limits.

#include "test/cluster_sim/invariants.h"

namespace cluster_sim {
namespace {

struct Budgets {
    const State& state;
    const Faults& faults;
    std::vector<Time> losses;  // of healthy pods, other than by an eviction that a budget allowed
    Time edited;

    void operator()(const Change& change) {
        if (change.kind == "PodDisruptionBudget" && change.actor == "user")
            edited = base::steady_now();
        if (change.kind != "Pod" || !change.before) return;
        const auto& pod = api::as<Pod>(*change.before);
        if (!is_healthy(pod) || (change.after && is_healthy(api::as<Pod>(*change.after)) &&
                                 api::label(pod, "app") == api::label(*change.after, "app")))
            return;
        for (const auto& budget : state.all<PodDisruptionBudget>())
            if (change.actor == "evictor" && selects(*budget, pod) &&
                edited + 20ms < base::steady_now())
                return check(*budget, change);
        losses.push_back(base::steady_now());
    }

    void check(const PodDisruptionBudget& budget, const Change& change) const {
        // The budget remembers evictions by the calendar clock.
        if (faults.had("clock", "", {})) return;
        const auto healthy = std::ranges::count_if(state.all<Pod>(), [&](const auto& pod) {
            return is_healthy(*pod) && selects(budget, *pod);
        });
        const auto unseen =
            std::ranges::count_if(losses, [&](Time at) { return faults.may_be_unseen(at); });
        const int needed =
            std::max(budget.spec().minavailable().intval(), budget.status().desiredhealthy());
        if (healthy + unseen < needed)
            violated("disruption-budget", fmt::format("evicting {} leaves {} of {} healthy pods",
                                                      change.what(), healthy, needed));
    }
};

struct Tolerations {
    const Faults& faults;
    struct Span {
        api::core::Taint taint;
        Time since;  // the node has had some NoExecute taint since then
        std::optional<Time> until;
    };
    std::map<std::string, std::vector<Span>> taints;  // by node
    Time elected;

    void operator()(const Change& change) {
        if (change.kind == "Lease" && change.actor == "kube-controller-manager")
            elected = base::steady_now();
        if (change.kind == "Node") on_node(change);
        if (change.kind == "Pod" && change.actor == "node-controller" && change.starts_deletion())
            check(api::as<Pod>(*change.before));
    }

    std::vector<Span>& believed(const std::string& node) {
        std::erase_if(taints[node], [&](const Span& span) {
            return span.until && !faults.may_be_unseen(*span.until);
        });
        return taints[node];
    }

    void on_node(const Change& change) {
        auto& spans = believed(api::key_of(change.object()));
        const Time since = spans.empty() ? base::steady_now() : spans.front().since;
        for (auto& span : spans)
            span.until = span.until.value_or(base::steady_now());
        for (const auto& taint : api::as<Node>(change.object()).spec().taints())
            if (change.after && taint.effect() == "NoExecute") spans.push_back({taint, since});
    }

    void check(const Pod& pod) {
        // Its tolerations may have been different.
        if (pod.metadata().generation() > 1) return;
        const auto& tolerations = pod.spec().tolerations();
        for (const auto& span : believed(pod.spec().nodename())) {
            const auto first = std::ranges::find_if(
                tolerations, [&](const auto& one) { return api::tolerates(one, span.taint); });
            const auto elapsed = base::steady_now() - std::max(span.since, elected);
            if (first == tolerations.end() ||
                (first->has_tolerationseconds() && elapsed / 1s >= first->tolerationseconds()))
                return;
        }
        violated("early-eviction", "Pod " + api::key_of(pod) + " still tolerates its node");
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
    std::map<std::string, Time> created;  // by pod UID
    std::map<std::string, Time> counted;  // by quota: when the controller last replaced the usage

    void operator()(const Change& change) {
        const auto now = base::steady_now();
        if (change.kind == "ResourceQuota" && !change.actor.empty())
            counted[api::key_of(change.object())] = now;
        if (change.kind != "Pod" || change.before) return;
        created[api::meta_of(*change.after).uid()] = now;
        for (const auto& quota : state.all<ResourceQuota>()) {
            const auto hard = quota->status().hard().find("pods");
            const Time recount = counted[api::key_of(*quota)];
            if (hard == quota->status().hard().end() || now < recount + 50ms) continue;
            // A recount forgets the admitted pods that the controller has not seen yet.
            const auto certain = std::ranges::count_if(state.all<Pod>(), [&](const auto& pod) {
                const Time at = created[pod->metadata().uid()];
                return is_active(*pod) &&
                       (at > recount + 50ms || (at < recount - 50ms && !faults.may_be_unseen(at)));
            });
            if (certain > api::Quantity::from(hard->second).value())
                violated("quota", change.what() + " exceeds " + api::key_of(*quota));
        }
    }
};

struct Surge {
    const State& state;
    const Faults& faults;
    std::vector<std::pair<api::Ptr<Deployment>, Time>> replaced;  // earlier specs, and until when
    Time meddled;  // when another actor last changed a ReplicaSet's size or owner

    static std::int64_t limit(const Deployment& deployment) {
        const auto& spec = deployment.spec();
        return std::int64_t{spec.replicas()} +
               api::scaled_value(spec.strategy().rollingupdate().maxsurge(), spec.replicas(), true)
                   .value_or(0);
    }

    void operator()(const Change& change) {
        const bool is_controller = change.actor == "deployment-controller";
        if (change.kind == "Deployment" && change.before && !is_controller)
            replaced.emplace_back(api::as<Deployment>(change.before), base::steady_now());
        if (change.kind != "ReplicaSet" || !change.after) return;
        if (!is_controller && change.actor != "replicaset-controller") meddled = base::steady_now();
        const auto* owner = api::controller_of(*change.after);
        const int before =
            change.before ? api::as<ReplicaSet>(*change.before).spec().replicas() : 0;
        if (!is_controller || !owner || (meddled != Time() && faults.may_be_unseen(meddled)) ||
            api::as<ReplicaSet>(*change.after).spec().replicas() <= before)
            return;
        const auto deployment = api::as<Deployment>(state.owner(*owner));
        if (!deployment) return;
        // As upstream, the controller cannot count a ReplicaSet that its cache lacks.
        for (const char* fault : {"lag", "expire", "unlistable"})
            if (faults.had(fault, "ReplicaSet", base::steady_now() - 10s)) return;
        auto most = limit(*deployment);
        for (const auto& [earlier, until] : replaced)
            if (earlier->metadata().uid() == owner->uid() && faults.may_be_unseen(until))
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
