// Queueing hints on random clusters: whenever a change lets a waiting pod fit or preempt, one of
// the plugins that rejected it wakes it.

#include <gtest/gtest.h>

#include "api/util.h"
#include "scheduler/framework.h"
#include "test/scheduler/objects.h"
#include "test/scheduler/random_cluster.h"

namespace {

class ChangingCluster {
  public:
    explicit ChangingCluster(std::uint64_t seed) : objects_(seed) {
        for (int i = 0; i < 4; ++i)
            set_node();
    }

    void step(int i) {
        if (random().chance(1, 5)) set_node();
        if (random().chance(1, 15)) remove_node();
        if (random().chance(1, 2)) change_pod();
        const auto pod = objects_.pod("p" + std::to_string(i));
        pod->mutable_spec()->clear_volumes();
        pod->mutable_spec()->set_priority(static_cast<int>(random().below(3)));
        attempt(test::info(pod), /*was_woken=*/true);
    }

  private:
    using Change = scheduler::Change;
    struct Waiting {
        scheduler::PodInfoPtr pod;
        std::set<const scheduler::Plugin*> refused_by;
    };

    base::Random& random() { return objects_.random(); }
    std::string some_node() { return "n" + std::to_string(random().below(4)); }

    // Returns whether it is still stuck. A pod that could preempt is dropped.
    bool attempt(const scheduler::PodInfoPtr& pod, bool was_woken) {
        auto outcome = framework_.schedule(*pod, cluster_, &random());
        const bool is_stuck = outcome.node.empty() && outcome.preemption.node.empty();
        if (!was_woken) return is_stuck;
        waiting_.erase(pod->key);
        if (is_stuck) waiting_[pod->key] = {pod, std::move(outcome.refused_by)};
        if (!outcome.node.empty()) fitting_.emplace_back(pod, outcome.node);
        return is_stuck;
    }

    void announce(const Change& change) {
        for (const auto& [key, waiting] : std::map(waiting_)) {
            const auto& pod = waiting.pod;
            const bool wakes =
                waiting.refused_by.empty() ||
                std::ranges::any_of(waiting.refused_by, [&](const scheduler::Plugin* plugin) {
                    return (plugin->wakes_on() & change.kind) != 0 &&
                           plugin->may_help(change, *pod, cluster_);
                });
            if (attempt(pod, wakes) || wakes) continue;
            ADD_FAILURE() << "a change of kind " << change.kind << " did not wake "
                          << pod->pod->ShortDebugString();
            waiting_.erase(key);
        }
    }

    void set_node() {
        const auto node = objects_.node(some_node());
        const auto* old = cluster_.node(node->metadata().name());
        Change change;
        change.kind = old == nullptr ? Change::kNodeAdded : Change::kNodeChanged;
        change.old_node = old == nullptr ? nullptr : old->shared_node();
        cluster_.set_node(node);
        change.node = cluster_.node(node->metadata().name());
        announce(change);
    }
    void remove_node() {
        const auto* old = cluster_.node(some_node());
        if (old == nullptr) return;
        Change change;
        change.kind = Change::kNodeRemoved;
        change.old_node = old->shared_node();
        cluster_.remove_node(change.old_node->metadata().name());
        announce(change);
    }
    void set_pod(const std::shared_ptr<api::core::Pod>& pod, Change::Kind kind) {
        Change change;
        change.kind = kind;
        change.pod = test::info(pod);
        if (kind == Change::kPodChanged) change.old_pod = cluster_.placed(change.pod->key);
        if (kind == Change::kPodRemoved)
            cluster_.remove_pod(change.pod->key);
        else
            cluster_.set_pod(change.pod);
        change.node = cluster_.node(pod->spec().nodename());
        announce(change);
    }
    // Binds the pods that fitted, then relabels or removes one.
    void change_pod() {
        for (const auto& [pod, node] : std::exchange(fitting_, {})) {
            placed_.push_back(api::copy(*pod->pod));
            placed_.back()->mutable_spec()->set_nodename(node);
            set_pod(placed_.back(), Change::kPodPlaced);
        }
        if (placed_.empty()) return;
        std::swap(placed_.back(), placed_[random().below(placed_.size())]);
        const auto pod = placed_.back() = api::copy(*placed_.back());
        if (random().chance(1, 3)) {
            auto& app = (*pod->mutable_metadata()->mutable_labels())["app"];
            app = app == "one" ? "two" : "one";
            return set_pod(pod, Change::kPodChanged);
        }
        placed_.pop_back();
        set_pod(pod, Change::kPodRemoved);
    }

    test::RandomCluster objects_;
    scheduler::Cluster cluster_;
    scheduler::Framework framework_{scheduler::default_configuration().profiles[0]};
    std::map<std::string, Waiting> waiting_;
    std::vector<std::pair<scheduler::PodInfoPtr, std::string>> fitting_;
    std::vector<std::shared_ptr<api::core::Pod>> placed_;
};

TEST(QueueingHints, MissNoChangeThatHelps) {
    const char* const seeds = std::getenv("COXSWAIN_SEEDS");
    for (std::uint64_t seed = 1; seed <= (seeds ? std::stoull(seeds) : 20) && !HasFailure();
         ++seed) {
        SCOPED_TRACE("seed " + std::to_string(seed));
        ChangingCluster cluster(seed);
        for (int i = 0; i < 50; ++i)
            cluster.step(i);
    }
}

}  // namespace
