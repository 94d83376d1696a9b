#include "hosts/agent/node_agent.h"

#include <atomic>
#include <boost/json.hpp>

#include "base/abandon.h"
#include "base/bytes.h"
#include "base/conditions.h"
#include "base/file.h"
#include "base/log.h"
#include "base/random.h"
#include "hosts/agent/lineage_watch.h"
#include "hosts/agent/operations.h"
#include "hosts/coordination/fence.h"
#include "hosts/coordination/key_changes.h"
#include "hosts/keys/join.h"
#include "hosts/node/cluster_lock.h"
#include "hosts/node/member_roles.h"
#include "hosts/node/node_call.h"
#include "hosts/objects/derived_objects.h"
#include "hosts/objects/spec_manifests.h"
#include "hosts/settings/trial.h"
#include "hosts/worker/worker_host.h"

namespace tools {

namespace {

constexpr std::size_t kMaxRequestBytes = std::size_t{4} << 20;

enum class Queue : std::uint8_t {
    kQuick,    // one at a time; all changes of config.yaml
    kSlow,     // concurrent, and without effect on the server
    kScan,     // the same, for work that grows with the data
    kRestore,  // one at a time
};

struct Route {
    std::string_view name;
    NodeOperation* run;
    Queue queue;
};

constexpr Route kRoutes[] = {
    {"report", report_node, Queue::kQuick},
    {"process", report_process, Queue::kSlow},
    {"backup-status", report_backup, Queue::kSlow},
    {"backup", inspect_backup, Queue::kScan},
    {"probe", probe_servers, Queue::kSlow},
    {"links", probe_links, Queue::kSlow},
    {"config-read", read_node_config, Queue::kQuick},
    {"config-check", check_node_config, Queue::kScan},
    {"config-try", try_node_config, Queue::kQuick},
    {"config-confirm", confirm_node_config, Queue::kQuick},
    {"config-revert", revert_node_config, Queue::kQuick},
    {"restore-receive", receive_snapshot, Queue::kRestore},
    {"restore-stage", stage_restore, Queue::kRestore},
    {"restore-commit", commit_restore, Queue::kRestore},
    {"restore-discard", discard_restore, Queue::kRestore},
};

net::Response run_route(const RunningNode& node, const Route& route, const std::string& body) {
    const std::string name(route.name);
    const auto request = open_node_message(node.host.files(), name, body);
    if (!request) return net::Response::of(403, "its cluster.key differs from the caller's");
    try {
        const NodeResult result = route.run(node, *request);
        if (!result) return net::Response::of(500, result.error().message);
        const auto sealed = seal_node_message(node.host.files(), name + " response", *result);
        if (!sealed) return net::Response::of(500, sealed.error().message);
        return net::Response::of(200, *sealed, "application/octet-stream");
    } catch (const std::exception& e) {
        return net::Response::of(400, name + ": " + e.what());
    }
}

class Agent final : public NodeAgent {
  public:
    Agent(base::Loop& loop, RunningNode node)
        : node_(std::move(node)),
          lineage_(loop, node_.host,
                   {node_.options.store, node_.options.members, node_.options.has_leader,
                    [this](auto work) { pool(Queue::kQuick).submit(std::move(work)); }}),
          trial_timer_(loop),
          tasks_(loop) {
        if (const auto patience = ConfigTrial(node_.options.directory).patience())
            trial_timer_.after(*patience,
                               [this] { pool(Queue::kQuick).submit([this] { end_trial(); }); });
        // A migration manages the configuration of its own standbys.
        if (node_.host.is_standby() &&
            base::read_file(node_.host.files().path(hosts::kMigrationFile)))
            return;
        tasks_.spawn("specification", follow());
    }

    base::Awaitable<void> stop() override {
        node_.options.store->give_up();
        co_await lineage_.stop();
        co_await tasks_.stop();
    }
    bool may_serve() const override { return node_.follower->may_serve() && lineage_.may_serve(); }
    void note_started() override { node_.follower->note_started(); }

    base::Awaitable<void> serve_lineage(std::shared_ptr<net::Exchange> exchange) override {
        return lineage_.serve(std::move(exchange), false);
    }

    base::Awaitable<void> serve(std::shared_ptr<net::Exchange> exchange) override {
        if (!exchange->peer() || !exchange->peer()->verified)
            co_return exchange->respond(net::Response::of(401, "a client certificate is required"));
        if (exchange->target() == kLineagePath) co_return co_await lineage_.serve(exchange, true);
        const Route* route =
            std::ranges::find(kRoutes, exchange->target().substr(kNodePath.size()), &Route::name);
        if (route == std::end(kRoutes))
            co_return exchange->respond(net::Response::of(404, "no such operation"));
        constexpr int kMaxPending = 16;
        if (pending_ >= kMaxPending)
            co_return exchange->respond(
                net::Response::of(429, "too many operations are in progress"));
        ++pending_;
        const auto body = co_await exchange->read_body(kMaxRequestBytes);
        // Or the scans of callers that have timed out would pile up.
        const auto is_abandoned = std::make_shared<std::atomic<bool>>();
        if (route->queue == Queue::kScan)
            exchange->on_close([is_abandoned] { *is_abandoned = true; });
        auto start = [&](base::UniqueFunction<void(net::Response)> resolve) {
            if (!body) return resolve(net::Response::of(400, body.error().message));
            pool(route->queue)
                .submit([this, route, is_abandoned, bytes = *body,
                         done = std::move(resolve)]() mutable {
                    done(*is_abandoned ? net::Response() : run_route(node_, *route, bytes));
                });
        };
        net::Response response = co_await base::suspend<net::Response>(std::move(start));
        --pending_;
        exchange->respond(std::move(response));
    }

  private:
    base::WorkerPool& pool(Queue queue) {
        const bool is_concurrent = queue == Queue::kSlow || queue == Queue::kScan;
        return pools_.try_emplace(queue, "agent", is_concurrent ? 3U : 1U).first->second;
    }

    void end_trial() const {
        // A later trial has begun, and this process is about to exit.
        if (base::g_is_exiting) return;
        const auto done = revert_node_config(
            node_, json::object{{"reason", "coxctl did not confirm the new configuration"}});
        if (!done) LOG_ERROR("config", "{}", done.error().message);
    }

    // A linearizable read, for which a standby asks the voters.
    base::Task<etcdserverpb::RangeResponse> read_current(etcdserverpb::RangeRequest request) {
        if (!node_.host.is_standby()) co_return co_await node_.options.store->range(request);
        using Found = base::Result<etcdserverpb::RangeResponse>;
        const auto ask = [this, request]() -> Found {
            constexpr base::Millis kTimeout{3000};  // a shutdown waits for it
            TRY(const Target voters, voters_target(node_.host, kTimeout));
            return voters.call(request);
        };
        auto start = [&](base::UniqueFunction<void(Found)> resolve) {
            pool(Queue::kSlow).submit([ask, done = std::move(resolve)]() mutable { done(ask()); });
        };
        co_return co_await base::suspend<Found>(std::move(start));
    }

    base::Awaitable<void> follow() {
        kvstore::Client* store = node_.options.store.get();
        const auto keyring = hosts::range_of(hosts::kKeyringKey);
        const auto with_lock = hosts::range_of(hosts::kKeyringKey, std::string(kLockKey) + '\0');
        // Doubles while there is more to do, so that a start is fast and a long wait is cheap.
        for (base::Retry poll({.first = base::Millis(10)}); !tasks_.stopping();) {
            const base::Millis pause =
                poll.next_pause(base::Millis(may_serve() || node_.host.is_standby() ? 1000 : 100));
            const auto found = co_await read_current(with_lock);
            auto start = [&](base::UniqueFunction<void(bool)> resolve) {
                if (!found) return resolve(false);
                pool(Queue::kQuick)
                    .submit([this, read = *found, done = std::move(resolve)]() mutable {
                        TextByName values;
                        for (const auto& kv : read.kvs())
                            values[kv.key()] = kv.value();
                        done(node_.follower->follow(values[std::string(hosts::kKeyringKey)],
                                                    values.contains(kLockKey)));
                    });
            };
            const bool is_settled = co_await base::suspend<bool>(std::move(start));
            if (tasks_.stopping()) break;
            if (!is_settled) {
                (void)co_await base::sleep_for(pause);
                continue;
            }
            (void)co_await hosts::wait_for_keys(store, keyring, found->header().revision(),
                                                reconcile(*found));
        }
    }

    base::Status update_derived_state() const {
        TRY_VOID(reconcile_derived_objects(node_.host));
        // A full datastore rejects it, which an alarm already reports.
        (void)record_worker_role(node_.host, has_worker(node_.options.directory));
        return {};
    }

    // Reconciles the derived objects soon after each change of the keyring, and periodically.
    // Returns when to call it again.
    base::Millis reconcile(const etcdserverpb::RangeResponse& found) {
        constexpr base::Millis kSoon{2000}, kPeriod{60'000};
        if (!node_.host.serves_api()) return kPeriod;
        // Or the end of a run with the previous manifests would count for the new ones.
        if (is_reconciling_) return kSoon;
        const auto now = std::chrono::steady_clock::now();
        const std::int64_t revision = found.kvs().empty() ? 0 : found.kvs(0).mod_revision();
        // The Keeper and the API server act first.
        if (revision != std::exchange(keyring_revision_, revision)) {
            reconciled_ = base::SteadyTime::min();
            failures_ = 0;
            return kSoon;
        }
        if (now < reconciled_.load() + kPeriod) return kPeriod;
        constexpr int kQuickAttempts = 20;
        if (!is_reconciling_.exchange(true))
            pool(Queue::kSlow).submit([this, now] {
                const auto derived = update_derived_state();
                base::report_attempt(base::ConditionType::kDerivedObjects, "", derived);
                const auto applied = apply_spec_manifests(node_.host);
                base::report_attempt(base::ConditionType::kManifests, "", applied);
                const auto& done = derived ? applied : derived;
                if (!done && ++failures_ == kQuickAttempts)
                    LOG_WARN("config", "cannot {}: {}",
                             derived ? "apply the manifests" : "update the derived objects",
                             done.error().message);
                if (done || failures_ >= kQuickAttempts) reconciled_ = now;
                is_reconciling_ = false;
            });
        return kSoon;
    }

    const RunningNode node_;
    LineageWatch lineage_;
    base::Timer trial_timer_;
    base::TaskGroup tasks_;
    std::int64_t keyring_revision_ = -1;
    std::atomic<base::SteadyTime> reconciled_;
    std::atomic<bool> is_reconciling_ = false;
    std::atomic<int> failures_ = 0;
    int pending_ = 0;
    std::map<Queue, base::WorkerPool> pools_;  // last, so that their work ends first
};

}  // namespace

base::Result<std::unique_ptr<NodeAgent>> NodeAgent::start(base::Loop& loop, Options options) {
    TRY(MasterHost host, MasterHost::open(options.directory));
    TRY(std::string config, base::read_file(host.config_file()));
    TRY(Config values, host.config());
    TRY(Spec overrides, read_overrides(options.directory));
    TRY(auto follower, SpecFollower::open(host, std::move(config)));
    return std::make_unique<Agent>(
        loop, RunningNode{std::move(host), std::move(values), std::move(overrides),
                          base::hex_encode(base::random_bytes(8)), std::move(options),
                          std::move(follower)});
}

}  // namespace tools
