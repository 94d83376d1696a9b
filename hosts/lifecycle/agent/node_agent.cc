#include "hosts/lifecycle/agent/node_agent.h"

#include <atomic>
#include <boost/json.hpp>

#include "base/abandon.h"
#include "base/bytes.h"
#include "base/file.h"
#include "base/log.h"
#include "base/random.h"
#include "hosts/lifecycle/agent/node_call.h"
#include "hosts/lifecycle/agent/operations.h"
#include "hosts/lifecycle/kubeadm_config.h"
#include "hosts/lifecycle/spec/trial.h"

namespace tools {

namespace json = boost::json;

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
    {"backup-status", report_backup, Queue::kSlow},
    {"backup", inspect_backup, Queue::kScan},
    {"probe", probe_servers, Queue::kSlow},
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
        : node_(std::move(node)), trial_timer_(loop), kubeadm_timer_(loop) {
        if (const auto patience = ConfigTrial(node_.options.directory).patience())
            trial_timer_.after(*patience,
                               [this] { pool(Queue::kQuick).submit([this] { end_trial(); }); });
        if (!node_.host.is_standby())
            kubeadm_timer_.every(base::Millis(3000), [this] { update_kubeadm(); });
    }

    base::Awaitable<void> serve(std::shared_ptr<net::Exchange> exchange) override {
        if (!exchange->peer() || !exchange->peer()->verified)
            co_return exchange->respond(net::Response::of(401, "a client certificate is required"));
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

    // Once for each start, because only a restart changes the version or the settings.
    void update_kubeadm() {
        if (!needs_kubeadm_update_ || ConfigTrial(node_.options.directory).patience()) return;
        needs_kubeadm_update_ = false;
        pool(Queue::kSlow).submit([this] {
            const auto done = update_kubeadm_config(node_.host);
            needs_kubeadm_update_ = !done && done.error().code != base::Code::kInvalidArgument;
            constexpr int kWarnAt = 20;
            if (!done && (!needs_kubeadm_update_ || ++kubeadm_failures_ == kWarnAt))
                LOG_WARN("config", "cannot update kubeadm-config: {}", done.error().message);
        });
    }

    const RunningNode node_;
    base::Timer trial_timer_;
    base::Timer kubeadm_timer_;
    std::atomic<bool> needs_kubeadm_update_ = true;
    std::atomic<int> kubeadm_failures_ = 0;
    int pending_ = 0;
    std::map<Queue, base::WorkerPool> pools_;  // last, so that their work ends first
};

}  // namespace

base::Result<std::unique_ptr<NodeAgent>> NodeAgent::start(base::Loop& loop, Options options) {
    TRY(MasterHost host, MasterHost::open(options.directory));
    TRY(std::string config, base::read_file(host.config_file()));
    TRY(Spec settings, parse_spec(config, host.config_file()));
    return std::make_unique<Agent>(
        loop, RunningNode{std::move(host), std::move(config), std::move(settings),
                          base::hex_encode(base::random_bytes(8)), std::move(options)});
}

}  // namespace tools
