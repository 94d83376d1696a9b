#include <algorithm>
#include <map>

#include "api/status.h"
#include "api/util.h"
#include "base/clock.h"
#include "base/later.h"
#include "base/planted_cluster.h"
#include "controllers/nodes/node_lifecycle.h"
#include "controllers/patches.h"

namespace controllers {
namespace {

using api::core::Node;
using api::core::Pod;

// tolerationSeconds may exceed what a timer can count.
constexpr base::Millis kLongestEvictionTimer{3'600'000};

class TaintEviction final : public api::Controller {
  public:
    TaintEviction(base::Loop& loop, std::shared_ptr<api::Client> client, api::Informers& informers,
                  api::EventRecorder& events)
        : Controller("taint-eviction-controller", loop, 8),
          client_(std::move(client)),
          nodes_(informers.of<Node>()),
          pods_(informers.of<Pod>()),
          events_(events) {
        index_by_node(pods_);
        pods_.on_change([this](const auto& before, const auto& now) {
            if (now == nullptr) countdowns_.erase(api::key_of(*before));
            if (now != nullptr && !api::as<Pod>(*now).spec().nodename().empty()) on_pod(*now);
        });
        nodes_.on_change([this](const api::ObjectPtr& before, const api::ObjectPtr& now) {
            on_node(before, now);
        });
    }

  private:
    // Runs on this controller's clock, so neither an outage of the control plane nor clock skew
    // uses up a toleration.
    struct Countdown {
        base::SteadyTime started{};
        std::chrono::seconds period{};
        base::SteadyTime due{};
    };

    base::SteadyTime due_time(const std::string& key, std::chrono::seconds period,
                              base::SteadyTime now) {
        const Countdown fresh{now, period, base::later(now, period)};
        Countdown& countdown = countdowns_.try_emplace(key, fresh).first->second;
        // A shorter toleration belongs to a new taint, and counts from now.
        if (period < countdown.period) countdown.due = std::min(countdown.due, fresh.due);
        if (period > countdown.period)
            countdown.due = std::max(countdown.due, base::later(countdown.started, period));
        countdown.period = period;
        return countdown.due;
    }

    static bool evicts(const api::ObjectPtr& node) {
        if (node == nullptr) return false;
        const auto& taints = api::as<Node>(*node).spec().taints();
        return std::any_of(taints.begin(), taints.end(),
                           [](const auto& taint) { return taint.effect() == "NoExecute"; });
    }
    void on_pod(const api::Message& pod) {
        const auto node = nodes_.get(api::as<Pod>(pod).spec().nodename());
        if (evicts(node)) queue().add(api::key_of(pod));
    }
    void on_node(const api::ObjectPtr& before, const api::ObjectPtr& now) {
        if (!evicts(before) && !evicts(now)) return;
        for (const auto& pod : pods_.by_index(kByNode, api::key_of(now ? *now : *before)))
            queue().add(api::key_of(*pod));
    }

    base::Task<void> reconcile(std::string key) override {
        const auto pod = pods_.get_as<Pod>(key);
        if (pod == nullptr || api::is_deleting(*pod)) co_return base::Status();
        // No controller removes the taints of such a node when it recovers.
        if (nodes_.quarantined().contains(pod->spec().nodename())) co_return base::Status();
        const auto node = nodes_.get_as<Node>(pod->spec().nodename());
        const auto period = node == nullptr ? std::nullopt : toleration_period(*pod, *node);
        if (!period) {
            if (countdowns_.erase(key) > 0)
                events_.normal(*pod, "TaintManagerEviction", "Cancelling deletion of Pod " + key);
            co_return base::Status();
        }
        const auto now = base::steady_now();
        if (PLANTED("outage-uses-toleration"))
            for (const auto& taint : node->spec().taints())
                if (taint.effect() == "NoExecute" && taint.has_timeadded())
                    due_time(key, *period,
                             now - (api::wall_now() - api::from_time(taint.timeadded())) +
                                 std::chrono::seconds(1));
        if (const auto due = due_time(key, *period, now); due > now) {
            queue().add_after(
                key, std::min(std::chrono::ceil<base::Millis>(due - now), kLongestEvictionTimer));
            co_return base::Status();
        }
        auto ending = api::copy(*pod);
        set_disruption_target(ending.get(), "DeletionByTaintManager",
                              "Taint manager: deleting due to NoExecute taint", api::wall_now());
        const auto marked = co_await patch_conditions(client_, *ending);
        if (!marked && !api::is_not_found(marked.error())) co_return marked.error();
        events_.normal(*pod, "TaintManagerEviction", "Marking for deletion Pod " + key);
        auto removed = co_await client_->remove_exactly(*pod);
        if (!removed && !api::is_not_found(removed.error())) co_return removed.error();
        co_return base::Status();
    }

    std::shared_ptr<api::Client> client_;
    api::Informer& nodes_;
    api::Informer& pods_;
    api::EventRecorder& events_;
    std::map<std::string, Countdown> countdowns_;  // by pod key
};

}  // namespace

std::optional<std::chrono::seconds> toleration_period(const Pod& pod, const Node& node) {
    std::optional<std::chrono::seconds> out;
    const auto& tolerations = pod.spec().tolerations();
    for (const auto& taint : node.spec().taints()) {
        if (taint.effect() != "NoExecute") continue;
        const auto first =
            std::find_if(tolerations.begin(), tolerations.end(),
                         [&](const auto& one) { return api::tolerates(one, taint); });
        if (first == tolerations.end()) return std::chrono::seconds(0);
        if (!first->has_tolerationseconds()) continue;
        const std::chrono::seconds period(std::max<std::int64_t>(0, first->tolerationseconds()));
        out = std::min(out.value_or(period), period);
    }
    return out;
}

std::unique_ptr<api::Controller> make_taint_eviction(base::Loop& loop,
                                                     std::shared_ptr<api::Client> client,
                                                     api::Informers& informers,
                                                     api::EventRecorder& events) {
    return std::make_unique<TaintEviction>(loop, std::move(client), informers, events);
}

}  // namespace controllers
