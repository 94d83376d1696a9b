#include "controllers/workloads/daemonset.h"

#include <fmt/format.h>

#include <algorithm>

#include "api/util.h"
#include "base/clock.h"
#include "api/client/write_barrier.h"
#include "controllers/workloads/daemon_plan.h"
#include "controllers/workloads/owned_pods.h"
#include "controllers/workloads/revisions.h"

namespace controllers {
namespace {

using api::apps::DaemonSet;
using api::core::Node;
using SetPtr = api::Ptr<DaemonSet>;
constexpr int kWorkers = 4;
// Of one set at one time, made and deleted.
constexpr std::size_t kBurst = 250;

base::Result<api::LabelSelector> selector_of(const DaemonSet& set) {
    return api::LabelSelector::from(set.spec().selector());
}

// How long the pods of a node that end by themselves are left as they are.
class Backoffs {
  public:
    // Nothing where one may go now; the next one of this key then waits longer.
    std::optional<base::Millis> wait(const std::string& key, base::SteadyTime now) {
        Entry& entry = entries_[key];
        if (now < entry.since + entry.delay)
            return std::chrono::ceil<base::Millis>(entry.since + entry.delay - now);
        const bool calm = now > entry.since + 2 * kMax;
        entry.delay =
            calm || entry.delay == base::Millis(0) ? kFirst : std::min(entry.delay * 2, kMax);
        entry.since = now;
        return std::nullopt;
    }
    // Of all keys that begin so.
    void forget(const std::string& prefix) {
        for (auto it = entries_.lower_bound(prefix);
             it != entries_.end() && it->first.starts_with(prefix);)
            it = entries_.erase(it);
    }

  private:
    static constexpr base::Millis kFirst{1000};
    static constexpr base::Millis kMax{15 * 60 * 1000};
    struct Entry {
        base::SteadyTime since{};
        base::Millis delay{0};
    };
    std::map<std::string, Entry> entries_;
};

class DaemonSets final : public api::Controller {
  public:
    DaemonSets(base::Loop& loop, std::shared_ptr<api::Client> client, api::Informers& informers,
               api::EventRecorder& events)
        : Controller("daemonset-controller", loop, kWorkers),
          client_(client),
          sets_(informers.of<DaemonSet>()),
          nodes_(informers.of<Node>()),
          events_(events),
          owned_(api::resource_of<DaemonSet>(), client, informers, events, queue()),
          revisions_(api::resource_of<DaemonSet>(), client, informers, queue()) {
        sets_.on_change([this](const auto& before, const auto& now) {
            const auto selector = now == nullptr
                                      ? base::Result<api::LabelSelector>(base::cancelled("gone"))
                                      : selector_of(api::as<DaemonSet>(*now));
            revisions_.on_owner(before, now, selector);
            owned_.on_owner(before, now, selector);
        });
        nodes_.on_change([this](const auto& before, const auto& now) {
            if (before != nullptr && now != nullptr && same_place(*before, *now)) return;
            // Each sync looks at every node.
            sets_.for_each(
                [&](const auto& set) { queue().add_batched(api::key_of(*set), nodes_.size(), 10); });
        });
    }

  private:
    // Whether both take the same pods.
    static bool same_place(const api::Message& before, const api::Message& now) {
        const auto& a = api::as<Node>(before);
        const auto& b = api::as<Node>(now);
        Node x;
        Node y;
        *x.mutable_metadata()->mutable_labels() = a.metadata().labels();
        *y.mutable_metadata()->mutable_labels() = b.metadata().labels();
        *x.mutable_spec()->mutable_taints() = a.spec().taints();
        *y.mutable_spec()->mutable_taints() = b.spec().taints();
        return api::same(x, y);
    }

    base::Task<void> reconcile(std::string key) override;
    base::Task<void> act(std::string key, DaemonView view, DaemonStep step);
    // Those of `ended` whose time has come.
    Pods to_replace(const std::string& key, const DaemonSet& set, const Pods& ended);
    base::Task<void> clean_up(DaemonView view, RevisionHistory history);
    base::Task<void> report(DaemonView view, int collisions, bool managed);

    std::shared_ptr<api::Client> client_;
    api::Informer& sets_;
    api::Informer& nodes_;
    api::EventRecorder& events_;
    OwnedPods owned_;
    Revisions revisions_;
    Backoffs backoffs_;
};

base::Task<void> DaemonSets::reconcile(std::string key) {
    const auto set = sets_.get_as<DaemonSet>(key);
    if (set == nullptr) {
        owned_.forget(key);
        backoffs_.forget(key + "/");
        co_return base::Status();
    }
    if (api::is_deleting(*set)) co_return base::Status();
    CO_TRY(const auto selector, selector_of(*set));
    if (selector.empty()) {
        events_.warning(*set, "SelectingAll",
                        "This daemon set is selecting all pods. A non-empty selector is required.");
        co_return base::Status();
    }
    const RevisionWish wish{set, selector, &set->spec().template_(),
                            set->status().collisioncount()};
    CO_TRY(RevisionHistory history, co_await revisions_.sync(wish));
    CO_TRY(Pods pods, co_await owned_.claim(set, selector));
    DaemonView view;
    view.set = set;
    view.nodes = api::Informer::all_as<Node>(nodes_.list());
    view.pods = std::move(pods);
    view.hash = api::label(*history.present, kRevisionHash);
    view.now = api::wall_now();
    base::Status done;
    const DaemonNodes nodes = daemon_nodes(view);
    DaemonStep step = place_daemons(view, nodes);
    // A failed pod that is in back-off does not hold up the rollout on other nodes.
    for (auto& pod : to_replace(key, *set, std::exchange(step.ended, {})))
        step.remove.push_back(std::move(pod));
    if (step.empty()) step = update_daemons(view, nodes);
    done = co_await act(key, view, std::move(step));
    const int collisions = history.collisions;
    CO_TRY_VOID(co_await clean_up(view, std::move(history)));
    CO_TRY_VOID(co_await report(std::move(view), collisions, done.has_value()));
    co_return done;
}

Pods DaemonSets::to_replace(const std::string& key, const DaemonSet& set, const Pods& ended) {
    Pods out;
    for (const auto& pod : ended) {
        const std::string name = api::key_of(*pod);
        const std::string node = node_of(*pod);
        if (pod->status().phase() == "Succeeded") {
            events_.normal(set, "SucceededDaemonPod",
                           fmt::format("Found succeeded daemon pod {} on node {}, will try to "
                                       "delete it",
                                       name, node));
            out.push_back(pod);
            continue;
        }
        const std::string id = fmt::format("{}/{}/{}/{}", key, set.metadata().uid(),
                                           set.status().observedgeneration(), node);
        if (const auto wait = backoffs_.wait(id, base::steady_now())) {
            queue().add_after(key, *wait);
            continue;
        }
        events_.warning(
            set, "FailedDaemonPod",
            fmt::format("Found failed daemon pod {} on node {}, will try to kill it", name, node));
        out.push_back(pod);
    }
    return out;
}

base::Task<void> DaemonSets::act(std::string key, DaemonView view, DaemonStep step) {
    const bool more = step.create.size() > kBurst || step.remove.size() > kBurst;
    step.create.resize(std::min(step.create.size(), kBurst));
    step.remove.resize(std::min(step.remove.size(), kBurst));
    OwnedPods::Done removed;
    OwnedPods::Done made;
    if (!step.remove.empty()) removed = co_await owned_.remove(key, view.set, step.remove);
    if (!step.create.empty()) {
        OwnedPods::Make make = [&](int i) {
            return daemon_pod(*view.set, step.create[static_cast<std::size_t>(i)], view.hash);
        };
        const int count = static_cast<int>(step.create.size());
        made = co_await owned_.create(key, view.set, count, std::move(make));
    }
    if (more && made.status && removed.status) queue().add(key);
    if (!made.status) co_return made.status;
    co_return removed.status;
}

base::Task<void> DaemonSets::clean_up(DaemonView view, RevisionHistory history) {
    std::set<std::string> used;
    for (const auto& pod : view.pods)
        used.insert(view.set->metadata().name() + "-" +
                    std::string(api::label(*pod, kRevisionHash)));
    const auto& spec = view.set->spec();
    const int limit = spec.has_revisionhistorylimit() ? spec.revisionhistorylimit() : 10;
    co_return co_await revisions_.clean_up(std::move(history), std::move(used), limit);
}

base::Task<void> DaemonSets::report(DaemonView view, int collisions, bool managed) {
    auto next = api::copy(*view.set);
    auto* status = next->mutable_status();
    set_daemon_counts(view, daemon_nodes(view), status);
    if (managed) status->set_observedgeneration(view.set->metadata().generation());
    if (collisions > 0) status->set_collisioncount(collisions);
    const auto min_ready = std::chrono::seconds(view.set->spec().minreadyseconds());
    // The status counts only the oldest pod of each node, but a surge waits for the newest.
    if (const auto wait = time_until_available(view.pods, min_ready, view.now))
        queue().add_after(api::key_of(*view.set), *wait);
    if (api::equivalent(next->status(), view.set->status())) co_return base::Status();
    CO_TRY(auto written, co_await client_->update_status<DaemonSet>(std::move(next)));
    sets_.barrier().wrote(queue(), api::key_of(*written), *written);
    co_return base::Status();
}

}  // namespace

std::unique_ptr<api::Controller> make_daemonset(base::Loop& loop,
                                                std::shared_ptr<api::Client> client,
                                                api::Informers& informers,
                                                api::EventRecorder& events) {
    return std::make_unique<DaemonSets>(loop, std::move(client), informers, events);
}

}  // namespace controllers
