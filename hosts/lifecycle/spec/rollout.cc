#include "hosts/lifecycle/spec/rollout.h"

#include <boost/json.hpp>

#include "hosts/lifecycle/agent/cluster_lock.h"
#include "hosts/lifecycle/doctor/health_gate.h"
#include "hosts/lifecycle/host_api.h"
#include "hosts/lifecycle/host_store.h"
#include "hosts/lifecycle/progress.h"
#include "hosts/lifecycle/retry.h"
#include "hosts/lifecycle/spec/plan.h"
#include "hosts/lifecycle/upgrade.h"

namespace tools {

namespace json = boost::json;

namespace {

// A node waits this much longer for its confirmation than coxctl waits for the node.
constexpr base::Millis kConfirmationTime = 2 * HealthGate::kMaxCheckTime;

class Rollout {
  public:
    Rollout(const MasterHost& host, const RolloutOptions& options, RolloutPlan plan)
        : host_(host), options_(options), plan_(std::move(plan)) {}

    // Changes nothing.
    base::Status check() {
        for (const NodePlan& one : plan_.nodes)
            TRY_VOID(check_release(one));
        std::erase_if(plan_.nodes, [](const NodePlan& one) { return !one.needs_restart; });
        for (const NodePlan& one : plan_.nodes) {
            say("checking the configuration on {}", one.node.name);
            json::object request{{"config", one.after},
                                 {"spec", json::value_from(spec_lines(plan_.to))}};
            if (one.changes_encryption) request["changesEncryption"] = true;
            TRY(const json::value done,
                call_node(host_, one.node, "config-check", request, options_.timeout));
            if (one.changes_encryption && value_at(done, "/checksEncryption") != true)
                return base::unimplemented(
                    one.node.name + ": its release cannot roll out encryption-provider-config");
        }
        if (plan_.nodes.empty()) return {};
        TRY(gate_, HealthGate::open(host_, options_.dry_run));
        // HAProxy uses the nodes that have its port, and falls back to the usual port if none has.
        if (setting_of(plan_.from, "proxy-protocol-port") !=
            setting_of(plan_.to, "proxy-protocol-port"))
            for (const NodePlan& one : plan_.nodes)
                gate_->ignore_backend(one.node);
        std::ranges::stable_partition(
            plan_.nodes, [&](const NodePlan& one) { return !gate_->was_leader(one.node); });
        // Or the last API server that is ready could be the first to stop.
        std::ranges::stable_partition(
            plan_.nodes, [&](const NodePlan& one) { return gate_->was_unready(one.node); });
        // Or its timer could restart it while another node is down.
        std::ranges::stable_partition(plan_.nodes, &NodePlan::is_on_trial);
        if (options_.dry_run)
            for (const NodePlan& one : plan_.nodes)
                say("would restart {}", one.node.name);
        return {};
    }

    base::Status run(const ClusterLock& lock) const {
        if (begins_upgrade_) TRY_VOID(save_upgrade_snapshot(host_));
        for (std::size_t i = 0; i < plan_.nodes.size(); ++i) {
            const NodePlan& one = plan_.nodes[i];
            TRY_VOID(lock.renew());
            say("restarting {} ({} of {})", one.node.name, i + 1, plan_.nodes.size());
            const base::Status done = restart(one, plan_.to, true);
            if (done) continue;
            say("{}; rolling back", done.error().message);
            if (const auto undone = roll_back(i); !undone)
                return undone.error().with_context(
                    "the rollback is incomplete, see coxctl doctor and coxctl config diff");
            return done.error().with_context("all nodes are back on their previous configuration");
        }
        if (plan_.from == plan_.to) return {};
        TRY_VOID(change_keyring(host_, [this](hosts::Keyring* keyring) -> base::Status {
            TRY(const Spec stored, spec_from_lines(keyring->settings));
            if (stored != plan_.from)
                return base::Error(base::Code::kAborted, "the specification has changed meanwhile");
            keyring->settings = spec_lines(plan_.to);
            return {};
        }));
        return {};
    }

  private:
    // No override takes a node to another Kubernetes version, and no rollout lowers one.
    base::Status check_release(const NodePlan& one) {
        TRY(const api::Release wanted, release_of(plan_.to));
        TRY(const json::value report, call_node(host_, one.node, "report"));
        TRY(const auto running,
            api::parse_release(string_at(report, std::string("/settings/") + kReleaseKey)));
        if (running > wanted)
            return base::invalid_argument(fmt::format(
                "{0} already runs Kubernetes {1}; finish with coxctl upgrade --kubernetes {1}, or "
                "correct its config.yaml and run coxctl restart there",
                one.node.name, running.text()));
        TRY(const Spec after, parse_spec(one.after, one.node.name));
        TRY(const api::Release next, release_of(after));
        if (next != wanted)
            return base::invalid_argument(
                fmt::format("{} has Kubernetes {} in its config.yaml; run coxctl config apply "
                            "--reset-overrides",
                            one.node.name, next.text()));
        begins_upgrade_ = begins_upgrade_ && running < wanted;
        return {};
    }

    base::Status restart(const NodePlan& one, const Spec& spec, bool checks_health) const {
        TRY(const json::value before, call_node(host_, one.node, "report"));
        const auto deadline = std::chrono::steady_clock::now() + options_.timeout;
        TRY_VOID(
            call_node(host_, one.node, "config-try",
                      json::object{{"config", one.after},
                                   {"replaces", one.before},
                                   {"spec", json::value_from(spec_lines(spec))},
                                   {"patience", (options_.timeout + kConfirmationTime).count()}}));
        TRY(const json::value report, retry_for(options_.timeout, [&] {
                return report_after_restart(host_, one.node, before);
            }));
        if (const auto failure = string_at(report, "/trial/failure"); !failure.empty())
            return base::unavailable(one.node.name + " did not start: " + failure);
        if (checks_health) TRY_VOID(gate_->wait(deadline));
        TRY_VOID(call_node(host_, one.node, "config-confirm",
                           json::object{{"process", report.at("process")}}));
        return {};
    }

    base::Status roll_back(std::size_t failed) const {
        // If the node is unreachable, its own timer ends the trial.
        const ClusterNode& node = plan_.nodes[failed].node;
        json::value on_trial;
        TRY_VOID(retry_for(options_.timeout + 2 * kConfirmationTime, [&]() -> base::Status {
            TRY(const json::value report, call_node(host_, node, "report"));
            if (value_at(report, "/trial/active") == true) {
                on_trial = report;
                TRY_VOID(call_node(host_, node, "config-revert",
                                   json::object{{"reason", "the node did not become healthy"}}));
            }
            TRY_VOID(report_after_restart(host_, node, on_trial));
            return {};
        }));
        // That includes the failed node, if only the response to its confirmation was lost.
        for (std::size_t i = failed + 1; i-- > 0;) {
            NodePlan back = plan_.nodes[i];
            TRY(const json::value now, call_node(host_, back.node, "config-read"));
            if (back.before == back.after || string_at(now, "/config") != back.after) continue;
            std::swap(back.before, back.after);
            say("restarting {} with its previous configuration", back.node.name);
            TRY_VOID(restart(back, plan_.from, false));
        }
        return {};
    }

    const MasterHost& host_;
    const RolloutOptions& options_;
    RolloutPlan plan_;
    bool begins_upgrade_ = options_.release.has_value();  // false if it continues one
    base::Result<HealthGate> gate_ = base::internal_error("check() opens it");
};

}  // namespace

base::Status roll_out(const MasterHost& host, const RolloutOptions& options) {
    TRY_VOID(host.check_not_standby());
    std::unique_ptr<ClusterLock> lock;
    if (!options.dry_run) {
        TRY(const auto nodes, list_nodes(host, host.client_url(), base::Millis(5000)));
        TRY(lock, ClusterLock::acquire(host, nodes,
                                       options.release        ? "coxctl upgrade"
                                       : options.restarts_all ? "coxctl restart --all"
                                                              : "coxctl config apply"));
    }
    const auto plan = plan_rollout(host, options);
    if (!plan) return plan.error().with_context("nothing was changed");
    if (!options.restarts_all) TRY_VOID(print_plan(*plan, false));
    Rollout rollout(host, options, *plan);
    if (const auto valid = rollout.check(); !valid)
        return valid.error().with_context("nothing was changed");
    if (options.dry_run) return {};
    survive_hangup();
    TRY_VOID(rollout.run(*lock));
    say("the rollout is complete");
    print_checkup(host.files().directory(), "after the rollout");
    return {};
}

}  // namespace tools
