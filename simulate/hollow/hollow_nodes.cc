#include "simulate/hollow/hollow_nodes.h"

#include <fmt/format.h>

#include <algorithm>
#include <deque>
#include <set>
#include <unordered_map>
#include <vector>

#include "api/codec/json.h"
#include "api/pod.h"
#include "api/standing_lease.h"
#include "api/status.h"
#include "api/util.h"
#include "base/clock.h"
#include "base/file.h"
#include "base/log.h"
#include "api/client/informer.h"
#include "api/client/workqueue.h"
#include "simulate/hollow/hollow_objects.h"
#include "simulate/hollow/hollow_pods.h"
#include "simulate/hollow/ip_families.h"
#include "scheduler/resources.h"

namespace tools {
namespace {

using api::coordination::Lease;
using api::core::Node;
using api::core::Pod;
constexpr std::chrono::minutes kStatusPeriod{5};
// From one start of a container that fails to the next, at least.
constexpr base::Millis kRestartPause{1000};
constexpr std::string_view kByNode = "node";

}  // namespace

struct HollowNodes::Impl {
    Impl(base::Loop& l, std::shared_ptr<api::Client> c, HollowNodesOptions o)
        : loop(l),
          client(std::move(c)),
          options(std::move(o)),
          pods(loop, client, api::resource_of<Pod>()),
          queue(loop),
          tasks(loop),
          kubelets(loop, options.kubelets, pods_of_kubelets()),
          nodes(options.adopt ? 0 : static_cast<std::size_t>(options.count)) {
        for (int i = 0; i < std::ssize(nodes); ++i) {
            nodes[static_cast<std::size_t>(i)].name = options.prefix + std::to_string(i);
            by_name[nodes[static_cast<std::size_t>(i)].name] = i;
        }
        for (const auto& shape : options.shapes) {
            const auto [it, is_new] = by_name.emplace(api::key_of(*shape), nodes.size());
            if (is_new) nodes.emplace_back().name = it->first;
            nodes[static_cast<std::size_t>(it->second)].shape = api::as<Node>(shape);
        }
        pods.add_index(kByNode, [](const api::Message& pod) -> std::vector<std::string> {
            return {api::as<Pod>(pod).spec().nodename()};
        });
        pods.on_change([this](const auto& before, const auto& now) { on_pod(before, now); });
        if (!options.adopt) return;
        adopted.emplace(loop, client, api::resource_of<Node>(),
                        api::InformerOptions{.label_selector = *options.adopt});
        adopted->on_change([this](const auto& before, const auto& now) {
            set_up(api::key_of(now != nullptr ? *now : *before),
                   now != nullptr && api::annotation(*now, kNodeFailed) != "true");
        });
    }

    struct HollowNode {
        std::string name;
        std::string uid;  // "" until it is registered
        api::Ptr<Lease> lease;
        api::Ptr<Node> shape;  // may be null
        base::SteadyTime renewed{};
        base::SteadyTime reported{};
        bool up = true;
    };

    void set_up(const std::string& name, bool up) {
        const auto [entry, is_new] = by_name.emplace(name, static_cast<int>(nodes.size()));
        if (is_new) nodes.push_back({.name = name, .up = false});
        HollowNode& node = nodes[static_cast<std::size_t>(entry->second)];
        if (std::exchange(node.up, up) == up) return;
        queue.add("node " + std::to_string(entry->second));
        if (!up) return;
        node.reported = base::steady_now() - 2 * kStatusPeriod;
        for (const auto& pod : pods.by_index(kByNode, name))
            on_pod(pod, pod);
        if (options.on_node_up) options.on_node_up(name);
    }

    std::optional<int> number_of(const std::string& node) const {
        const auto it = by_name.find(node);
        if (it == by_name.end() || !nodes[static_cast<std::size_t>(it->second)].up) return {};
        return it->second;
    }

    HollowPods pods_of_kubelets() const {
        HollowPods out;
        out.find = [this](const std::string& key) {
            auto pod = pods.get_as<Pod>(key);
            return pod != nullptr && is_ours(*pod) ? pod : nullptr;
        };
        out.on_node = [this](const std::string& node) {
            return api::Informer::all_as<Pod>(pods.by_index(kByNode, node));
        };
        return out;
    }

    base::Status start() {
        std::vector<std::string> names;
        for (const auto& node : nodes)
            names.push_back(node.name);
        if (adopted)
            adopted->start();
        else
            TRY_VOID(kubelets.start(names));
        // Renewals stay as far from each other as they begin.
        for (int i = 0; i < std::ssize(nodes); ++i)
            queue.add("node " + std::to_string(i));
        for (int i = 0; i < std::min(options.workers, std::max(options.count, 16)); ++i)
            tasks.spawn("hollow nodes", work());
        pods.start();
        return {};
    }

    base::Awaitable<void> stop() {
        queue.shut_down();
        co_await kubelets.stop();
        if (adopted) co_await adopted->stop();
        co_await pods.stop();
        co_await tasks.stop();
    }

    base::Awaitable<void> work() {
        while (true) {
            auto key = co_await queue.get();
            if (!key) co_return;
            base::Status result;
            if (key->compare(0, 5, "node ") == 0)
                result = co_await care_for_node(std::stoi(key->substr(5)));
            else
                result = co_await care_for_pod(*key);
            if (result) {
                queue.forget(*key);
            } else {
                LOG_DEBUG("hollow", "{}: {}", *key, result.error().to_string());
                queue.add_rate_limited(*key);
                // After an outage, a node must renew its Lease within the grace period.
                if (key->starts_with("node ")) queue.add_after(*key, options.lease_period);
            }
            queue.done(*key);
        }
    }

    base::Task<void> care_for_node(int index) {
        HollowNode& node = nodes[static_cast<std::size_t>(index)];
        // The last heartbeat ends a standing Lease.
        if (!node.up && options.standing_leases) co_return co_await renew(&node);
        if (!node.up) co_return base::Status();
        const auto now = base::steady_now();
        const bool fresh = node.uid.empty();
        // After a gap others may have written it off.
        if (fresh || now - node.renewed > 2 * options.lease_period ||
            now - node.reported > kStatusPeriod)
            CO_TRY_VOID(co_await report(&node, index));
        CO_TRY_VOID(co_await renew(&node));
        node.renewed = base::steady_now();
        auto wait = options.lease_period;
        if (fresh) {
            ++registered;
            wait = wait * (index + 1) / std::ssize(nodes);
        }
        if (!options.standing_leases) queue.add_after("node " + std::to_string(index), wait);
        co_return base::Status();
    }

    // An API server that is starting, or lacks the ServiceCIDR, leaves the families at IPv4.
    base::Task<void> read_families() {
        const auto found = co_await client->get<api::networking::ServiceCIDR>("", "kubernetes");
        if (found) {
            families = IpFamilies(**found);
            knows_families = true;
        } else if (!api::is_not_found(found.error()) && api::http_status(found.error()) != 403) {
            co_return found.error();
        }
        co_return base::Status();
    }

    // Registers the node if need be, and writes its status.
    base::Task<void> report(HollowNode* node, int index) {
        if (!knows_families) CO_TRY_VOID(co_await read_families());
        auto found = co_await client->get<Node>("", node->name);
        if (!found) {
            if (adopted || !api::is_not_found(found.error())) co_return found.error();
            auto wanted = std::make_shared<Node>(hollow_node(node->name));
            if (node->shape) wanted->MergeFrom(*node->shape);
            if (!options.leave_status) {
                set_adopted_status(wanted.get(), index, api::wall_now());
                kubelets.describe(index, wanted.get());
            }
            found = co_await client->create<Node>(std::move(wanted));
            if (!found) co_return found.error();
        }
        if (node->uid != (*found)->metadata().uid()) node->lease = nullptr;
        if (!options.leave_status) {
            auto next = api::copy(**found);
            if (adopted) {
                set_adopted_status(next.get(), index, api::wall_now());
            } else {
                set_node_status(next.get(), index, api::wall_now());
                if (node->shape) set_node_amounts(node->shape->status(), next.get());
                kubelets.describe(index, next.get());
                families.add_ipv6(hollow_node_ip(index), next.get());
            }
            found = co_await client->update_status<Node>(std::move(next));
            if (!found) co_return found.error();
        }
        node->uid = (*found)->metadata().uid();
        node->reported = base::steady_now();
        co_return base::Status();
    }

    void fill_lease(const HollowNode& node, Lease* lease) const {
        Node self;
        self.mutable_metadata()->set_name(node.name);
        self.mutable_metadata()->set_uid(node.uid);
        renew_lease(lease, self, api::wall_now());
        if (!options.standing_leases) return;
        auto* m = lease->mutable_metadata();
        // Nothing would restore a Lease that is collected just as its Node is replaced.
        m->clear_ownerreferences();
        m->clear_annotations();
        if (node.up) (*m->mutable_annotations())[api::kStandingLease] = "true";
    }

    base::Task<void> renew(HollowNode* node) {
        if (node->lease == nullptr) {
            auto found = co_await client->get<Lease>("kube-node-lease", node->name);
            if (found) {
                node->lease = *found;
            } else if (!api::is_not_found(found.error())) {
                co_return found.error();
            } else {
                auto first = std::make_shared<Lease>();
                fill_lease(*node, first.get());
                CO_TRY(node->lease, co_await client->create<Lease>(std::move(first)));
                co_return base::Status();
            }
        }
        auto next = api::copy(*node->lease);
        fill_lease(*node, next.get());
        auto renewed = co_await client->update<Lease>(std::move(next));
        if (!renewed) {
            node->lease = nullptr;
            co_return renewed.error();
        }
        node->lease = std::move(*renewed);
        co_return base::Status();
    }

    bool is_ours(const Pod& pod) const { return number_of(pod.spec().nodename()).has_value(); }
    static bool runs(const Pod& pod) {
        if (pod.status().phase() != "Running" || pod.status().podip().empty()) return false;
        for (const auto& condition : pod.status().conditions())
            if (condition.type() == "Ready") return condition.status() == "True";
        return false;
    }

    PodBehavior behavior_of(const Pod& pod) const {
        if (options.behavior_of) return options.behavior_of(pod);
        return {.start_delay = options.start_delay, .max_grace = options.max_grace};
    }

    void on_pod(const api::ObjectPtr& before, const api::ObjectPtr& now) {
        if (now == nullptr) {
            used_ips.erase(api::as<Pod>(*before).status().podip());
            return;
        }
        const auto& pod = api::as<Pod>(*now);
        if (!pod.status().podip().empty()) used_ips.insert(pod.status().podip());
        if (!is_ours(pod) || options.leave_pods) return;
        if (api::is_deleting(pod))
            queue.add(api::key_of(pod));
        else if (!runs(pod) && !api::is_terminal(pod))
            queue.add_after(api::key_of(pod), behavior_of(pod).start_delay);
        else if (runs(pod) &&
                 (course_of(pod, options.only_jobs_end).ends || deadline_of(pod).has_value() ||
                  !is_reported(pod)))
            queue.add(api::key_of(pod));
    }

    // Who binds pods himself may choose a node whose ports others have.
    bool are_ports_taken(const Pod& pod) const {
        const auto wanted = scheduler::host_ports_of(pod);
        if (wanted.empty()) return false;
        for (const auto& object : pods.by_index(kByNode, pod.spec().nodename())) {
            const auto& other = api::as<Pod>(*object);
            if (other.metadata().name() == pod.metadata().name() &&
                other.metadata().namespace_() == pod.metadata().namespace_())
                continue;
            if (!runs(other)) continue;
            for (const auto& taken : scheduler::host_ports_of(other))
                for (const auto& port : wanted)
                    if (scheduler::conflict(taken, port)) return true;
        }
        return false;
    }

    std::string free_ip() {
        std::string out;
        do {
            next_ip = (next_ip + 1) % (1U << 24);
            out = families.primary(hollow_pod_ip(next_ip));
        } while ((next_ip & 255) == 0 || (next_ip & 255) == 255 || used_ips.count(out) != 0);
        used_ips.insert(out);
        return out;
    }

    base::Task<void> care_for_pod(std::string key) {
        const auto pod = pods.get_as<Pod>(key);
        if (pod == nullptr || !is_ours(*pod)) co_return base::Status();
        if (api::is_deleting(*pod)) co_return co_await let_go(key, pod);
        if (api::is_terminal(*pod)) co_return base::Status();
        if (runs(*pod)) co_return co_await go_on(key, pod);
        const auto start = behavior_of(*pod).start;
        if (start == PodBehavior::Start::kLater) queue.add_after(key, std::chrono::seconds(10));
        if (start == PodBehavior::Start::kLater || start == PodBehavior::Start::kNever ||
            (start == PodBehavior::Start::kUnready && pod->status().phase() == "Running"))
            co_return base::Status();
        if (are_ports_taken(*pod)) {
            auto refused = api::copy(*pod);
            set_ports_taken(refused.get(), api::wall_now());
            co_return co_await write(std::move(refused));
        }
        if (init_exit_code(*pod) != 0) co_return co_await fail_init(key, pod);
        co_return co_await run(pod, start == PodBehavior::Start::kReady);
    }

    base::Task<void> fail_init(std::string key, api::Ptr<Pod> pod) {
        const auto now = api::wall_now();
        const auto again = init_failed_at(*pod).value_or(WallTime()) + kRestartPause;
        if (again > now) {
            queue.add_after(key, std::chrono::ceil<base::Millis>(again - now));
            co_return base::Status();
        }
        auto next = api::copy(*pod);
        set_init_failed(next.get(), host_ip_of(*pod), now);
        co_return co_await write(std::move(next));
    }

    std::string host_ip_of(const Pod& pod) const {
        return families.primary(hollow_node_ip(by_name.at(pod.spec().nodename())));
    }

    // Whether it begins to, or its spec has changed since.
    base::Task<void> run(api::Ptr<Pod> pod, bool is_ready = true) {
        if (!knows_families) CO_TRY_VOID(co_await read_families());
        knows_families = true;
        const std::string host_ip = host_ip_of(*pod);
        std::string ip = pod->status().podip();
        if (ip.empty()) ip = pod->spec().hostnetwork() ? host_ip : free_ip();
        auto next = api::copy(*pod);
        set_running(next.get(), ip, host_ip, api::wall_now());
        if (!is_ready) set_unready(next.get(), api::wall_now());
        families.add_secondary(next->mutable_status());
        auto written = co_await client->update_status<Pod>(std::move(next));
        if (!written && !pod->spec().hostnetwork() && pod->status().podip().empty())
            used_ips.erase(ip);
        if (!written && !api::is_not_found(written.error())) co_return written.error();
        co_return base::Status();
    }

    // What runs may end some time.
    base::Task<void> go_on(std::string key, api::Ptr<Pod> pod) {
        if (!is_reported(*pod)) co_return co_await run(pod);
        const auto now = api::wall_now();
        if (const auto deadline = deadline_of(*pod); deadline && *deadline <= now) {
            auto late = api::copy(*pod);
            set_past_deadline(late.get(), now);
            co_return co_await write(std::move(late));
        } else if (deadline) {
            queue.add_after(key, std::chrono::ceil<base::Millis>(*deadline - now));
        }
        const HollowCourse course = course_of(*pod, options.only_jobs_end);
        if (!course.ends) co_return base::Status();
        const auto run_for =
            course.restarts ? std::max(course.run_for, kRestartPause) : course.run_for;
        const auto wait = std::chrono::ceil<base::Millis>(running_since(*pod) + run_for - now);
        if (wait > base::Millis(0) && run_for > base::Millis(0)) {
            queue.add_after(key, wait);
            co_return base::Status();
        }
        auto next = api::copy(*pod);
        if (course.restarts)
            set_restarted(next.get(), course.exit_code, now);
        else
            set_ended(next.get(), course.exit_code, now);
        co_return co_await write(std::move(next));
    }

    base::Task<void> write(std::shared_ptr<Pod> pod) {
        const auto written = co_await client->update_status<Pod>(std::move(pod));
        if (!written && !api::is_not_found(written.error())) co_return written.error();
        co_return base::Status();
    }

    base::Task<void> let_go(std::string key, api::Ptr<Pod> pod) {
        const auto& m = pod->metadata();
        const auto grace = std::chrono::seconds(m.deletiongraceperiodseconds());
        const auto asked = api::from_time(m.deletiontimestamp()) - grace;
        const auto due = asked + std::min<base::Millis>(grace, behavior_of(*pod).max_grace);
        const auto wait = std::chrono::ceil<base::Millis>(due - api::wall_now());
        if (wait > base::Millis(0)) {
            queue.add_after(key, wait);
            co_return base::Status();
        }
        // Who holds it waits for its end.
        if (!m.finalizers().empty() && !api::is_terminal(*pod)) {
            auto next = api::copy(*pod);
            set_ended(next.get(), kKilled, api::wall_now());
            co_return co_await write(std::move(next));
        }
        if (!m.finalizers().empty() && grace.count() == 0) co_return base::Status();
        api::DeleteOptions how;
        how.grace_period_seconds = 0;
        how.uid = m.uid();
        auto removed = co_await client->remove<Pod>(m.namespace_(), m.name(), std::move(how));
        if (!removed && !api::is_not_found(removed.error()) && !api::is_conflict(removed.error()))
            co_return removed.error();
        co_return base::Status();
    }

    base::Loop& loop;
    std::shared_ptr<api::Client> client;
    HollowNodesOptions options;
    api::Informer pods;
    api::WorkQueue queue;
    base::TaskGroup tasks;
    HollowKubelets kubelets;
    std::optional<api::Informer> adopted;
    std::deque<HollowNode> nodes;  // only grows, so references stay valid
    std::unordered_map<std::string, int> by_name;
    std::set<std::string> used_ips;
    IpFamilies families;
    bool knows_families = false;
    std::uint32_t next_ip = 0;
    int registered = 0;
};

base::Result<std::vector<api::ObjectPtr>> read_nodes_file(const std::string& file) {
    std::vector<api::ObjectPtr> out;
    if (file.empty()) return out;
    TRY(const std::string text, base::read_file(file));
    const auto items = api::parse_json(text);
    if (!items || !items->is_array()) return base::invalid_argument(file + ": is not a JSON array");
    for (const auto& item : items->get_array()) {
        auto node = std::make_shared<Node>();
        if (const auto read = api::from_value(item, node.get()); !read)
            return read.error().with_context(file);
        if (node->metadata().name().empty())
            return base::invalid_argument(file + ": each Node needs metadata.name");
        out.push_back(std::move(node));
    }
    return out;
}

HollowNodes::HollowNodes(base::Loop& loop, std::shared_ptr<api::Client> client,
                         HollowNodesOptions options)
    : impl_(std::make_unique<Impl>(loop, std::move(client), std::move(options))) {}
HollowNodes::~HollowNodes() = default;

base::Status HollowNodes::start() {
    return impl_->start();
}
base::Awaitable<void> HollowNodes::stop() {
    co_await impl_->stop();
}
std::optional<int> HollowNodes::number_of(const std::string& node) const {
    return impl_->number_of(node);
}
int HollowNodes::registered() const {
    return impl_->registered;
}

}  // namespace tools
