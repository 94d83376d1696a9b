#include "hosts/operations/rollout.h"

#include <algorithm>
#include <boost/algorithm/string/replace.hpp>
#include <filesystem>
#include <sstream>

#include "base/bytes.h"
#include "base/file.h"
#include "base/random.h"
#include "hosts/balancer/vip.h"
#include "hosts/node/host_api.h"
#include "hosts/node/host_store.h"
#include "hosts/objects/cluster_profile.h"
#include "hosts/objects/spec_manifests.h"
#include "hosts/operations/plan.h"
#include "hosts/operations/upgrade.h"
#include "hosts/settings/hazards.h"
#include "hosts/system/progress.h"
#include "hosts/system/retry.h"
#include "kvstore/proto/rpc.pb.h"

namespace tools {

namespace {

// A node waits this much longer for its confirmation than coxctl waits for the node.
constexpr base::Millis kConfirmationTime = 2 * RollingChange::kMaxCheckTime;
// A comment, because it is no setting.
constexpr std::string_view kVersionComment = "# Based on specification version ";

base::Status read_wanted(const MasterHost& host, const RolloutOptions& options, PlanInput* in) {
    if (options.resumes) {
        in->wanted = in->stored.rollout;
        if (in->wanted.id.empty()) return base::not_found("there is no unfinished rollout");
        TRY(in->release, release_of(in->wanted.to));
        return {};
    }
    in->release = options.release;
    in->wanted = {.id = base::hex_encode(base::random_bytes(8)),
                  .source = host.name(),
                  .to = in->stored.spec,
                  .resets_overrides = options.resets_overrides,
                  .restarts_all = options.restarts_all};
    if (options.file.empty()) return {};
    TRY(in->wanted.to, read_spec(options.file, options.text));
    add_pod_network_defaults(in->stored.spec, in->is_adopted, &in->wanted.to);
    in->wanted.source +=
        ":" + net::percent_encode(std::filesystem::absolute(options.file).string());
    boost::replace_all(in->wanted.source, "%2F", "/");
    // Two operators may copy their files to the same path.
    for (const char* variable : {"SUDO_USER", "SSH_CLIENT"})
        if (const char* value = std::getenv(variable))
            in->wanted.source +=
                " by " + net::percent_encode(std::string(value, std::strcspn(value, " ")));
    // A file may be edited and applied again. Two uses of a pipe have nothing in common.
    if (options.file.starts_with("/dev/") || options.file.starts_with("/proc/"))
        in->wanted.source += " " + in->wanted.id;
    if (const auto at = options.text.find(kVersionComment); at != std::string::npos) {
        const std::size_t begin = at + kVersionComment.size();
        std::istringstream line(options.text.substr(begin, options.text.find('\n', at) - begin));
        line >> in->base_version >> in->base_digest;
        in->wanted.source +=
            fmt::format(", based on {} {}", in->base_version, net::percent_encode(in->base_digest));
    }
    return {};
}

base::Result<PlanInput> read_plan_input(const MasterHost& host, const RolloutOptions& options,
                                        const Facts& facts) {
    TRY(const hosts::Keyring keyring, stored_keyring(host));
    PlanInput in{.is_adopted = keyring.is_adopted};
    TRY(in.stored, StoredSpec::from(keyring));
    TRY_VOID(read_wanted(host, options, &in));
    for (const MemberFacts& member : facts.members) {
        if (!member.is_up()) {
            in.absent.push_back(member.name);
            continue;
        }
        if (member.status) in.database_bytes = std::max(in.database_bytes, member.status->size);
        NodeInput& node = in.nodes[member.name];
        TRY(node.report, ask_node<NodeReport>(host, member.node, "report"));
        TRY(node.files, ask_node<NodeConfig>(host, member.node, "config-read"));
    }
    return in;
}

base::Status add_manifest_hazards(const MasterHost& host, RolloutPlan* plan) {
    TRY(const auto rejected, rejected_manifests(host, {plan->from, plan->record.to}));
    plan->hazards.insert(plan->hazards.end(), rejected.begin(), rejected.end());
    return {};
}

class Rollout final : public RollingChange {
  public:
    Rollout(const MasterHost& host, const RolloutOptions& options)
        : RollingChange(host), options_(options) {}

    std::string command() const {
        return options_.release        ? "coxctl upgrade"
               : options_.restarts_all ? "coxctl restart --all"
                                       : "coxctl config apply";
    }

    // The lock and the record are writes. So while the quota is full, the members first get only
    // the new quota, on a trial that the rollout then takes over.
    base::Status make_room() {
        TRY(const Target store, host_target(host_));
        pb::AlarmRequest request;
        request.set_alarm(pb::NOSPACE);
        const auto raised = store.call(request);
        if (!raised || raised->alarms().empty()) return {};  // run() reports a lost quorum
        TRY_VOID(run(command(), {.force = options_.force, .dry_run = true}));
        if (agree_on(plan_.from, plan_.record.to, kQuotaKey))
            return base::invalid_argument(fmt::format(
                "nothing was changed: the alarm NOSPACE is raised; also raise {}, or follow "
                "coxctl runbook full-disk",
                kQuotaKey));
        survive_hangup();
        for (const auto& [name, one] : plan_.nodes) {
            say("restarting {} with the new quota", name);
            Spec spec = plan_.from, target = one.committed;
            for (Spec* each : {&spec, &target})
                copy_setting(plan_.record.to, kQuotaKey, each);
            TRY(const std::string config, merge_spec(one.before, {one.committed, target}));
            TRY_VOID(try_config(name, {one.before, config, spec, AppliedSpec::kUnrecorded},
                                2 * std::ssize(plan_.nodes) * options_.timeout));
        }
        request.set_action(pb::AlarmRequest::DEACTIVATE);
        for (const auto& alarm : raised->alarms()) {
            request.set_memberid(alarm.memberid());
            TRY_VOID(retry_for(kMaxCheckTime, [&] { return store.call(request); }));
        }
        return host_.wait_ready(options_.timeout);
    }

  private:
    struct Replacement {
        std::string before;
        std::string after;
        Spec spec;
        std::string rollout;
    };

    base::Result<std::vector<std::string>> plan(const Facts& facts) override {
        for (const MemberFacts& member : facts.members)
            nodes_[member.name] = member.node;
        TRY(PlanInput in, read_plan_input(host_, options_, facts));
        if (!options_.resumes) in.wanted.command = command();
        TRY(plan_, plan_rollout(in));
        TRY(const std::string text, plan_text(plan_, false));
        if (!plan_.record.restarts_all) fmt::print("{}", text);
        (void)std::fflush(stdout);
        for (const auto& [name, one] : plan_.nodes)
            if (one.needs_restart || one.after != one.before) TRY_VOID(check_on(name, one));
        // Those of a recorded rollout were accepted when it began.
        if (in.stored.rollout.id.empty() || in.stored.rollout.to != plan_.record.to)
            TRY_VOID(add_manifest_hazards(host_, &plan_));
        const Spec &from = plan_.from, &to = plan_.record.to;
        replaced_ = in.stored.rollout;
        if (begins_upgrade())
            TRY_VOID(add_upgrade_hazards(host_, *in.release, options_.timeout, &plan_.hazards));
        // HAProxy uses the nodes that have its port, and falls back to the usual port if none has.
        if (!agree_on(from, to, "proxy-protocol-port")) ignored_checks_ = {Check::kBackend};
        // Each router ID has its own holder.
        if (!agree_on(from, to, "vip-router-id")) ignored_checks_.insert(Check::kVrrp);
        if (agree_on(from, to, "vip")) return plan_.hazards;
        // The kubeconfigs follow only after the commit.
        if (from.contains("vip")) ignored_checks_ = {Check::kBackend, Check::kEndpoint};
        TRY(const Config wanted, config_of(to));
        const std::string& vip = wanted.store.vip;
        const auto has_it = [&](const auto& n) { return n.second.report.setting("vip") == vip; };
        if (!vip.empty() && std::ranges::none_of(in.nodes, has_it))
            TRY_VOID(check_vip_is_free(vip));
        return plan_.hazards;
    }

    base::Status check_on(const std::string& name, const NodePlan& one) const {
        say("checking the configuration on {}", name);
        json::object request{{"config", one.after},
                             {"spec", json::value_from(spec_lines(plan_.record.to))}};
        if (one.changes_encryption) request["changesEncryption"] = true;
        TRY_VOID(call_node(host_, nodes_.at(name), "config-check", request, options_.timeout));
        return {};
    }

    bool begins_upgrade() const {
        return options_.release && replaced_.id.empty() && plan_.from != plan_.record.to;
    }

    bool changes(const std::string& name) const override {
        return plan_.nodes.at(name).needs_restart;
    }

    base::Status begin() override {
        if (begins_upgrade()) TRY_VOID(save_upgrade_snapshot(host_));
        return change_stored_spec(host_, [this](StoredSpec* stored) -> base::Status {
            if (stored->spec != plan_.from ||
                (stored->rollout != replaced_ && stored->rollout != plan_.record))
                return base::Error(base::Code::kAborted, "the specification has changed meanwhile");
            stored->rollout = plan_.record;
            return {};
        });
    }

    base::Status apply(const std::string& name, const std::string& position) override {
        say("restarting {} ({})", name, position);
        const NodePlan& one = plan_.nodes.at(name);
        const auto deadline = std::chrono::steady_clock::now() + options_.timeout;
        TRY(const NodeReport report,
            try_config(name, {one.before, one.after, plan_.record.to, plan_.record.id},
                       options_.timeout));
        TRY_VOID(wait_until_healthy(deadline));
        return confirm(name, report);
    }

    bool rolls_back(const base::Error& cause) override {
        say("{}; rolling back", cause.message);
        return true;
    }

    base::Status undo(const std::string& name) override {
        const ClusterNode& node = nodes_.at(name);
        const auto report = retry_for(kConfirmationTime,
                                      [&] { return ask_node<NodeReport>(host_, node, "report"); });
        if (!report) {
            say("{}; it rolls back by itself when it returns", report.error().message);
            return {};
        }
        if (report->trial.active) {
            TRY_VOID(call_node(host_, node, "config-revert",
                               json::object{{"reason", "the node did not become healthy"}}));
            TRY_VOID(retry_verbosely(options_.timeout + kConfirmationTime, [&] {
                return report_after_restart(host_, node, report->process);
            }));
        }
        TRY(const auto now, ask_node<NodeConfig>(host_, node, "config-read"));
        TRY(const std::string back, rolled_back(plan_.nodes.at(name), now));
        if (back == now.config) return {};
        say("restarting {} with its previous configuration", name);
        TRY(const NodeReport started,
            try_config(name, {now.config, back, plan_.from, plan_.record.id}, options_.timeout));
        return confirm(name, started);
    }

    base::Status finish(bool commits) override {
        TRY_VOID(change_stored_spec(host_, [&](StoredSpec* stored) {
            return stored->finish(plan_.record, plan_.from, commits);
        }));
        for (const auto& [name, one] : plan_.nodes)
            if (commits && !one.needs_restart && one.after != one.before) await_reload(name, one);
        return {};
    }

    void await_reload(const std::string& name, const NodePlan& one) const {
        const bool has_reloaded = retry_for(kMaxCheckTime, [&] {
            const auto now = ask_node<NodeConfig>(host_, nodes_.at(name), "config-read");
            return now && now->config != one.before;
        });
        if (!has_reloaded) say("{} does not have the new manifests yet", name);
    }

    // Returns the report of the restarted node.
    base::Result<NodeReport> try_config(const std::string& name, const Replacement& change,
                                        base::Millis patience) const {
        const ClusterNode& node = nodes_.at(name);
        TRY(const auto before, ask_node<NodeReport>(host_, node, "report"));
        TRY_VOID(call_node(host_, node, "config-try",
                           json::object{{"config", change.after},
                                        {"replaces", change.before},
                                        {"spec", json::value_from(spec_lines(change.spec))},
                                        {"rollout", change.rollout},
                                        {"patience", (patience + kConfirmationTime).count()}}));
        // An API server does not become ready while it cannot write.
        const bool needs_api = change.rollout != AppliedSpec::kUnrecorded;
        TRY(NodeReport report, retry_verbosely(options_.timeout, [&] {
                return report_after_restart(host_, node, before.process, needs_api);
            }));
        if (report.trial.failure.empty()) return report;
        return base::unavailable(name + " did not start: " + report.trial.failure);
    }

    base::Status confirm(const std::string& name, const NodeReport& report) const {
        TRY_VOID(call_node(host_, nodes_.at(name), "config-confirm",
                           json::object{{"process", report.process}}));
        return {};
    }

    const RolloutOptions& options_;
    std::map<std::string, ClusterNode> nodes_;
    RolloutPlan plan_;
    RolloutRecord replaced_;
};

// Once, because it may be a pipe.
base::Result<RolloutOptions> with_file_read(RolloutOptions options) {
    if (options.file.empty()) return options;
    TRY(options.text, base::read_file(options.file));
    TRY_VOID(read_spec(options.file, options.text));
    return options;
}

}  // namespace

base::Status print_spec(const MasterHost& host, bool as_json) {
    TRY(const StoredSpec stored, read_stored_spec(host));
    if (as_json)
        fmt::print("{}\n", json_of(stored.spec));
    else
        fmt::print("{}{} {}\n{}", kVersionComment, stored.version, spec_digest(stored.spec),
                   spec_text(stored.spec));
    return {};
}

base::Status print_spec_diff(const MasterHost& host, const RolloutOptions& options, bool as_json) {
    TRY(const RolloutOptions complete, with_file_read(options));
    const Facts facts = gather_facts(host, {RollingChange::kMaxCheckTime, true});
    TRY(const PlanInput in, read_plan_input(host, complete, facts));
    TRY(RolloutPlan plan, plan_rollout(in));
    TRY_VOID(add_manifest_hazards(host, &plan));
    TRY(const std::string text, plan_text(plan, as_json));
    fmt::print("{}", text);
    for (const std::string& hazard : plan.hazards)
        if (!as_json) fmt::print("Needs --force: {}\n", hazard);
    return {};
}

base::Status roll_out(const MasterHost& host, const RolloutOptions& options) {
    TRY_VOID(host.check_serves_api());
    TRY(const RolloutOptions complete, with_file_read(options));
    if (!options.dry_run) TRY_VOID(Rollout(host, complete).make_room());
    Rollout rollout(host, complete);
    TRY_VOID(rollout.run(rollout.command(), options));
    if (options.dry_run) return {};
    say("the rollout is complete");
    print_checkup(host.files().directory(), "after the rollout");
    return {};
}

}  // namespace tools
