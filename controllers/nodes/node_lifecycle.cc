#include "controllers/nodes/node_lifecycle.h"

#include <algorithm>
#include <map>

#include "api/conditions.h"
#include "api/proto/coordination_v1.pb.h"
#include "api/release.h"
#include "api/standing_lease.h"
#include "api/status.h"
#include "api/util.h"
#include "base/clock.h"
#include "base/metrics.h"
#include "controllers/nodes/heartbeat_backlog.h"
#include "controllers/patches.h"

namespace controllers {
namespace {

using api::coordination::Lease;
using api::core::Node;
using api::core::Pod;

struct ConditionTaint {
    const char* type;
    const char* status;
    const char* key;
    bool evicts;
};
constexpr ConditionTaint kTaints[] = {
    {"Ready", "False", "node.kubernetes.io/not-ready", true},
    {"Ready", "Unknown", "node.kubernetes.io/unreachable", true},
    {"MemoryPressure", "True", "node.kubernetes.io/memory-pressure", false},
    {"DiskPressure", "True", "node.kubernetes.io/disk-pressure", false},
    {"PIDPressure", "True", "node.kubernetes.io/pid-pressure", false},
    {"NetworkUnavailable", "True", "node.kubernetes.io/network-unavailable", false},
};
constexpr const char* kUnschedulable = "node.kubernetes.io/unschedulable";

constexpr const char* kExcludeDisruption = "node.kubernetes.io/exclude-disruption";
constexpr const char* kNodeLeases = "kube-node-lease";

// "True", "False", "Unknown", or "" before the first report.
std::string_view ready_status(const Node& node) {
    const auto* ready = api::find_condition(node.status().conditions(), "Ready");
    return ready == nullptr ? std::string_view() : ready->status();
}

// The deprecated labels take precedence, as upstream.
std::string failure_zone(const Node& node) {
    const auto topology = [&](const std::string& level) {
        return std::string(api::label(node, "failure-domain.beta.kubernetes.io/" + level,
                                      api::label(node, "topology.kubernetes.io/" + level)));
    };
    return topology("region") + "/" + topology("zone");
}

// `zone` is a failure_zone(). Nodes choose their own zone labels.
base::Counter& evictions_in(std::string zone) {
    using namespace std::string_literals;
    static auto* zones = new base::LabelLimit(100);
    // Upstream's key of a zone.
    zone = zone == "/" ? "" : zone.replace(zone.find('/'), 1, ":\0:"s);
    return base::component_metrics().counter(
        "node_collector_evictions_total", "Number of unhealthy nodes that were tainted NoExecute.",
        {{"zone", zones->bounded(zone)}});
}

// Keeps the deprecated OS and architecture labels equal to the stable ones. True if it changed any.
bool mirror_platform_labels(Node* node) {
    auto& labels = *node->mutable_metadata()->mutable_labels();
    bool changed = false;
    for (const std::string name : {"kubernetes.io/os", "kubernetes.io/arch"}) {
        const auto stable = labels.find(name);
        if (stable == labels.end()) continue;
        const std::string value = stable->second;
        changed = std::exchange(labels["beta." + name], value) != value || changed;
    }
    return changed;
}

bool has_own_eviction_taint(const Node& node) {
    const auto& taints = node.spec().taints();
    return std::any_of(taints.begin(), taints.end(), [](const auto& taint) {
        return taint.effect() == "NoExecute" &&
               std::any_of(std::begin(kTaints), std::end(kTaints), [&](const auto& rule) {
                   return rule.evicts && rule.key == taint.key();
               });
    });
}

// Whether the node has missed a renewal, and was Ready all the while. A kubelet renews after a
// quarter of the duration. All times are from the node's own clock.
bool is_late(const Node& node, const Lease& before, const Lease& now) {
    const auto* ready = api::find_condition(node.status().conditions(), "Ready");
    const std::int64_t last_s = before.spec().renewtime().seconds();
    const std::int64_t gap_s = now.spec().renewtime().seconds() - last_s;
    return ready != nullptr && ready->status() == "True" &&
           ready->lasttransitiontime().seconds() <= last_s &&
           2 * gap_s >= std::max(now.spec().leasedurationseconds(), 1);
}

class NodeLifecycle final : public api::Controller {
  public:
    NodeLifecycle(base::Loop& loop, std::shared_ptr<api::Client> client, api::Informers& informers,
                  api::EventRecorder& events, base::Millis grace, NodeEvictionSettings eviction)
        : Controller("node-lifecycle-controller", loop, 8),
          client_(std::move(client)),
          nodes_(informers.of<Node>()),
          leases_(informers.of<Lease>()),
          pods_(informers.of<Pod>()),
          events_(events),
          grace_(grace),
          backlog_(grace),
          eviction_(eviction) {
        index_by_node(pods_);
        watch_own(nodes_);
        leases_.on_change([this](const api::ObjectPtr& before, const api::ObjectPtr& now) {
            if (now != nullptr && api::meta_of(*now).namespace_() == kNodeLeases)
                on_renewal(api::as<Lease>(before).get(), *api::as<Lease>(now));
        });
        nodes_.on_change([this](const api::ObjectPtr& before, const api::ObjectPtr& now) {
            const std::string name = api::key_of(now != nullptr ? *now : *before);
            recount(name, api::as<Node>(now).get());
            if (now == nullptr && health_.erase(name) > 0)
                events_.normal(
                    *before, "RemovingNode",
                    fmt::format("Node {0} event: Removing Node {0} from Controller", name));
        });
    }

  private:
    struct Health {
        std::string lease_version;
        // Of the Node, when its taints and labels last needed no change.
        std::string settled_version;
        std::int64_t heartbeat = 0;
        base::SteadyTime seen{};
        // It has sent a heartbeat since it was first seen, or last silent.
        bool alive = false;
        // Its turn for the NoExecute taint has come; a failed write does not cost it.
        bool has_turn = false;
        bool has_standing_lease = false;
    };
    struct Tally {
        int nodes = 0;
        int lost = 0;
    };
    struct Counted {
        std::string zone;
        bool lost = false;
    };

    // `before` is null for a new Lease.
    void on_renewal(const Lease* before, const Lease& lease) {
        const auto known = health_.find(api::meta_of(lease).name());
        if (known == health_.end()) return;
        const auto node = nodes_.get_as<Node>(known->first);
        if (node != nullptr && before != nullptr && !known->second.has_standing_lease &&
            is_late(*node, *before, lease))
            backlog_.note_late_renewal(known->first, base::steady_now());
        known->second.lease_version = api::meta_of(lease).resourceversion();
        known->second.seen = base::steady_now();
        known->second.alive = true;
        if (known->second.has_standing_lease) queue().add(known->first);
    }

    // `node` is null when it is gone.
    void recount(const std::string& name, const Node* node) {
        if (const auto old = counted_.extract(name)) count(old.mapped(), -1);
        if (node == nullptr || node->metadata().labels().contains(kExcludeDisruption)) return;
        count(counted_[name] = {failure_zone(*node), ready_status(*node) != "True"}, 1);
    }
    void count(const Counted& node, int delta) {
        if (!zones_.contains(node.zone)) evictions_in(node.zone).add(0);
        for (Tally* tally : {&cluster_, &zones_[node.zone]}) {
            tally->nodes += delta;
            if (node.lost) tally->lost += delta;
            CHECK(tally->lost >= 0 && tally->lost <= tally->nodes);
        }
        if (zones_[node.zone].nodes == 0) zones_.erase(node.zone);
    }

    base::Task<void> reconcile(std::string key) override {
        const auto node = nodes_.get_as<Node>(key);
        if (node == nullptr) co_return base::Status();
        if (!health_.contains(key))
            events_.normal(*node, "RegisteredNode",
                           fmt::format("Node {0} event: Registered Node {0} in Controller", key));
        const bool silent = is_silent(*node);
        const Health health = health_.at(key);
        if (!health.has_standing_lease || ready_status(*node) != "True")
            queue().add_after(key, time_to_next_check(*node, health));
        if (silent && ready_status(*node) != "Unknown") {
            if (!api::is_enabled("NodeControllerLeaseCircuitBreaker"))
                co_return co_await mark_unknown(node);
            // Our cache of Leases may be what has stalled.
            const auto live = co_await client_->get<Lease>(std::string(kNodeLeases), key);
            if (!live && !api::is_not_found(live.error())) co_return live.error();
            if (!live || (*live)->metadata().resourceversion() == health.lease_version)
                // The change brings it here again, and is counted then.
                co_return co_await mark_unknown(node);
        }
        const std::string version = node->metadata().resourceversion();
        if (ready_status(*node) == "True" && version == health.settled_version)
            co_return base::Status();
        auto next = api::copy(*node);
        const bool relabeled = mirror_platform_labels(next.get());
        if (set_condition_taints(next.get(), api::wall_now(), may_evict(*node)) || relabeled) {
            CO_TRY_VOID(co_await patch_taints_and_labels(*next));
            if (has_own_eviction_taint(*next) && !has_own_eviction_taint(*node))
                evictions_in(failure_zone(*node)).add();
        } else if (const auto known = health_.find(key); known != health_.end()) {
            known->second.settled_version = version;
        }
        // A kubelet that is alive reports the readiness of its pods itself.
        if (ready_status(*node) == "Unknown" && !health.alive)
            co_return co_await mark_pods_not_ready(key);
        co_return base::Status();
    }

    // A ready node needs no check before its grace period ends. Checks fall on a common grid, so
    // that one wakeup of the loop serves many nodes.
    base::Millis time_to_next_check(const Node& node, const Health& health) const {
        const auto period = std::clamp(grace_ / 8, base::Millis(50), base::Millis(5000));
        const auto now = base::steady_now();
        const auto deadline = backlog_.deadline(health.seen);
        const auto due = ready_status(node) == "True" && deadline > now ? deadline : now + period;
        const auto grid = period / 20;
        return std::chrono::ceil<base::Millis>(due - now + grid - due.time_since_epoch() % grid);
    }

    base::Task<void> patch_taints_and_labels(const Node& changed) {
        boost::json::object patch;
        auto& taints = patch["spec"].emplace_object()["taints"].emplace_array();
        for (const auto& taint : changed.spec().taints())
            taints.push_back(api::to_value(taint));
        return patch_with_labels(client_, nodes_.resource(), changed, std::move(patch));
    }

    // One node of a zone after the other, so that a fault that spreads is seen before it has cost
    // many pods.
    bool may_evict(const Node& node) {
        const auto health = health_.find(node.metadata().name());
        if (health == health_.end()) return has_own_eviction_taint(node);  // just deleted
        const bool had_turn = std::exchange(health->second.has_turn, false);
        const auto now = base::steady_now();
        const auto status = ready_status(node);
        if (cluster_.nodes > 0 && cluster_.lost == cluster_.nodes) {
            // Those that come back need time to say so.
            if (status == "Unknown") no_eviction_before_ = now + grace_;
            return false;
        }
        if (status.empty() || status == "True" || has_own_eviction_taint(node)) return true;
        const std::string zone = failure_zone(node);
        const Tally tally = zones_.contains(zone) ? zones_.at(zone) : Tally();
        const auto pause = eviction_pause(static_cast<std::size_t>(tally.nodes),
                                          static_cast<std::size_t>(tally.lost), eviction_);
        if (!pause || now < no_eviction_before_) return false;
        if (!had_turn) {
            const auto [last, first] = last_eviction_.try_emplace(zone, now);
            if (const auto due = last->second + *pause; !first && now < due) {
                queue().add_after(node.metadata().name(),
                                  std::chrono::ceil<base::Millis>(due - now));
                return false;
            }
            last->second = now;
        }
        health->second.has_turn = true;
        return true;
    }

    // Whether it has said nothing for the grace period; notes what it has said.
    bool is_silent(const Node& node) {
        const auto now = base::steady_now();
        auto [it, fresh] = health_.try_emplace(node.metadata().name());
        Health& health = it->second;
        const auto lease = leases_.get(api::key_of(kNodeLeases, node.metadata().name()));
        // The deletion of a Lease is not a heartbeat.
        const std::string version =
            lease == nullptr ? health.lease_version : api::meta_of(*lease).resourceversion();
        const auto* ready = api::find_condition(node.status().conditions(), "Ready");
        const std::int64_t heartbeat = ready == nullptr ? 0 : ready->lastheartbeattime().seconds();
        health.has_standing_lease = eviction_.honors_standing_leases && lease != nullptr &&
                                    !api::annotation(*lease, api::kStandingLease).empty();
        if (fresh || health.has_standing_lease || version != health.lease_version ||
            heartbeat != health.heartbeat) {
            health.lease_version = version;
            health.heartbeat = heartbeat;
            health.seen = now;
            health.alive = !fresh;
        }
        const bool silent =
            now > (ready == nullptr            ? health.seen + eviction_.startup_grace
                   : ready->status() == "True" ? backlog_.deadline(health.seen)
                                               : health.seen + grace_);
        if (silent) health.alive = false;
        return silent;
    }

    base::Task<void> mark_unknown(api::Ptr<Node> node) {
        auto next = api::copy(*node);
        const auto now = api::to_time(api::wall_now());
        for (const char* type : {"Ready", "MemoryPressure", "DiskPressure", "PIDPressure"}) {
            auto* all = next->mutable_status()->mutable_conditions();
            auto it = std::find_if(all->begin(), all->end(),
                                   [&](const auto& c) { return c.type() == type; });
            if (it != all->end() && it->status() == "Unknown") continue;
            const bool never = it == all->end();
            auto* condition = never ? all->Add() : &*it;
            condition->set_type(type);
            condition->set_status("Unknown");
            condition->set_reason(never ? "NodeStatusNeverUpdated" : "NodeStatusUnknown");
            condition->set_message(never ? "Kubelet never posted node status."
                                         : "Kubelet stopped posting node status.");
            *condition->mutable_lasttransitiontime() = now;
            if (never) *condition->mutable_lastheartbeattime() = node->metadata().creationtimestamp();
        }
        CO_TRY_VOID(co_await patch_conditions(client_, *next));
        if (ready_status(*node) == "True")
            events_.normal(*node, "NodeNotReady",
                           "Node " + node->metadata().name() + " status is now: NodeNotReady");
        co_return base::Status();
    }

    base::Task<void> mark_pods_not_ready(std::string node) {
        base::Status out;
        for (const auto& object : pods_.by_index(kByNode, node)) {
            const auto pod = api::as<Pod>(object);
            if (!is_ready(*pod)) continue;
            auto next = api::copy(*pod);
            for (auto& condition : *next->mutable_status()->mutable_conditions()) {
                if (condition.type() != "Ready") continue;
                condition.set_status("False");
                *condition.mutable_lasttransitiontime() = api::to_time(api::wall_now());
            }
            const auto written = co_await patch_conditions(client_, *next);
            if (written)
                events_.warning(*pod, "NodeNotReady", "Node is not ready");
            else if (!api::is_not_found(written.error()))
                out = written.error();
        }
        co_return out;
    }

    std::shared_ptr<api::Client> client_;
    api::Informer& nodes_;
    api::Informer& leases_;
    api::Informer& pods_;
    api::EventRecorder& events_;
    base::Millis grace_;
    HeartbeatBacklog backlog_;
    const NodeEvictionSettings eviction_;
    std::map<std::string, Health> health_;
    // Of the cached nodes without kExcludeDisruption.
    std::map<std::string, Counted> counted_;
    Tally cluster_;
    std::map<std::string, Tally> zones_;
    std::map<std::string, base::SteadyTime> last_eviction_;  // by zone
    base::SteadyTime no_eviction_before_{};
};

}  // namespace

std::optional<base::Millis> eviction_pause(std::size_t nodes, std::size_t lost,
                                           const NodeEvictionSettings& settings) {
    constexpr double kMinRate = 1e-9;  // its pause still fits the clock's range
    double rate = settings.rate;
    if (lost > 2 && lost < nodes &&
        static_cast<double>(lost) / static_cast<double>(nodes) >= settings.unhealthy_zone_fraction)
        rate = nodes > settings.large_zone_nodes ? settings.secondary_rate : 0;
    if (!(rate >= kMinRate)) return std::nullopt;
    return std::chrono::round<base::Millis>(std::chrono::duration<double>(1 / rate));
}

bool set_condition_taints(Node* node, WallTime now, bool may_evict) {
    struct Wanted {
        std::string key;
        std::string effect;
        bool operator<(const Wanted& other) const {
            return std::tie(key, effect) < std::tie(other.key, other.effect);
        }
    };
    std::map<Wanted, bool> state;  // every taint of ours, and whether it should be
    for (const auto& rule : kTaints) {
        const auto* condition = api::find_condition(node->status().conditions(), rule.type);
        const bool on = condition != nullptr && condition->status() == rule.status;
        state[{rule.key, "NoSchedule"}] = on;
        if (rule.evicts) state[{rule.key, "NoExecute"}] = on && may_evict;
    }
    state[{kUnschedulable, "NoSchedule"}] = node->spec().unschedulable();
    bool changed = false;
    auto* taints = node->mutable_spec()->mutable_taints();
    for (int i = taints->size() - 1; i >= 0; --i) {
        const auto it = state.find({taints->Get(i).key(), taints->Get(i).effect()});
        if (it == state.end()) continue;
        if (it->second) {
            it->second = false;  // is there already
        } else {
            taints->DeleteSubrange(i, 1);
            changed = true;
        }
    }
    for (const auto& [taint, on] : state) {
        if (!on) continue;
        auto* made = taints->Add();
        made->set_key(taint.key);
        made->set_effect(taint.effect);
        *made->mutable_timeadded() = api::to_time(now);
        changed = true;
    }
    return changed;
}

std::unique_ptr<api::Controller> make_node_lifecycle(base::Loop& loop,
                                                     std::shared_ptr<api::Client> client,
                                                     api::Informers& informers,
                                                     api::EventRecorder& events, base::Millis grace,
                                                     NodeEvictionSettings eviction) {
    return std::make_unique<NodeLifecycle>(loop, std::move(client), informers, events, grace,
                                           eviction);
}

}  // namespace controllers
