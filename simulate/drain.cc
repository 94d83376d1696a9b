#include "simulate/drain.h"

#include <fmt/format.h>

#include "api/status.h"
#include "api/util.h"
#include "base/clock.h"

namespace simulate {
namespace {

// As in kubectl drain: it looks for deletions every second, and retries evictions every five.
constexpr base::Millis kDrainPoll{1000};
constexpr int kPollsPerEviction = 5;

// Its grace period is over, or has lasted as long as providers wait.
bool is_stuck(const Pod& pod) {
    constexpr std::chrono::seconds kLongestGrace{3600};
    const std::chrono::seconds grace(pod.metadata().deletiongraceperiodseconds());
    const auto deleted = api::from_time(pod.metadata().deletiontimestamp()) - grace;
    return api::is_deleting(pod) && api::wall_now() > deleted + std::min(grace, kLongestGrace);
}

// Returns why the eviction was rejected, or "".
base::Task<std::string> try_to_evict(World* world, PodPtr pod) {
    if (const auto passed = world->pass_webhooks(*pod, "eviction"); !passed)
        co_return passed.error().message;
    const auto& m = api::meta_of(*pod);
    auto eviction = std::make_shared<api::policy::Eviction>();
    eviction->mutable_metadata()->set_name(m.name());
    eviction->mutable_metadata()->set_namespace_(m.namespace_());
    const auto evicted = co_await world->admin().create_sub(
        api::resource_of<Pod>(), m.namespace_(), m.name(), "eviction", std::move(eviction));
    if (evicted || api::is_not_found(evicted.error())) co_return std::string();
    std::string why = evicted.error().message;
    const auto status = api::to_status(evicted.error());
    for (const auto& cause : status.details().causes())
        why += " " + cause.message();
    co_return why;
}

}  // namespace

base::Task<api::ObjectPtr> set_cordon(World* world, const std::string& node, bool cordoned) {
    return world->admin().patch(api::resource_of<Node>(), "", node, api::PatchType::kMerge,
                                fmt::format(R"({{"spec":{{"unschedulable":{}}}}})", cordoned));
}

base::Task<bool> drain_node(World* world, std::string node, DrainLimits limits, DrainBlock* block) {
    const auto began = base::steady_now();
    auto progressed = began;
    const auto is_over = [](base::Millis limit, base::SteadyTime since) {
        return limit.count() > 0 && base::steady_now() >= since + limit;
    };
    CO_TRY_VOID(co_await set_cordon(world, node, true));
    // Only the pods that are there now: one that tolerates the cordon may come back.
    std::set<std::string> uids;
    for (int poll = 0;; ++poll) {
        std::vector<PodPtr> pods;
        for (const auto& [key, pod] : world->mirror().pods_on(node)) {
            if (poll == 0 && !is_node_agent(*pod)) uids.insert(pod->metadata().uid());
            if (!uids.contains(pod->metadata().uid())) continue;
            pods.push_back(pod);
            if (api::is_deleting(*pod) && !is_stuck(*pod)) progressed = base::steady_now();
        }
        if (pods.empty()) co_return true;
        if (poll > 0 && (is_over(limits.timeout, began) || is_over(limits.patience, progressed)))
            co_return false;
        if (poll % kPollsPerEviction == 0) {
            DrainBlock now{api::key_of(*pods.front()) + " is terminating"};
            for (const PodPtr& pod : pods) {
                if (is_stuck(*pod)) now.rejected.push_back(pod);
                if (api::is_deleting(*pod)) continue;
                std::string why = "it has the annotation " + limits.protect;
                if (api::annotation(*pod, limits.protect) == "true" && is_replica(*pod)) {
                    now.protected_pods.insert(pod);
                } else {
                    CO_TRY(why, co_await try_to_evict(world, pod));
                }
                if (why.empty()) {
                    progressed = base::steady_now();
                    continue;
                }
                now.why = api::key_of(*pod) + ": " + why;
                now.rejected.push_back(pod);
            }
            *block = std::move(now);
        }
        CO_TRY_VOID(co_await world->wait(kDrainPoll));
    }
}

}  // namespace simulate
