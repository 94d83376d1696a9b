#include "hosts/operations/upgrade.h"

#include "hosts/node/host_store.h"
#include "hosts/node/member_warning.h"
#include "hosts/operations/recovery.h"
#include "hosts/system/progress.h"
#include "hosts/system/retry.h"
#include "hosts/system/shell.h"
#include "kvstore/admin/snapshots.h"

namespace tools {
namespace {

// It stores no record. The members' versions show its progress, and root must not take a shell
// command from the datastore.
class Upgrade final : public RollingChange {
  public:
    Upgrade(const MasterHost& host, const UpgradeOptions& options)
        : RollingChange(host), options_(options) {}

  private:
    struct NodeRelease {
        ClusterNode node;
        std::string version;
    };

    base::Result<std::vector<std::string>> plan(const Facts& facts) override {
        for (const MemberFacts& member : facts.members) {
            if (!member.is_up())
                return base::unavailable(member.name + " is unavailable; see coxctl doctor");
            const std::string version = member_version(*member.process);
            if (version == options_.version) continue;
            outdated_[member.name] = {member.node, version};
            say("{}: {} -> {}", member.name, version, options_.version);
        }
        std::vector<std::string> hazards;
        if (outdated_.size() == facts.members.size()) return hazards;
        for (const Finding& f :
             diagnose(gather_facts(host_, {kMaxCheckTime, options_.dry_run})).findings)
            if (f.is_error && f.reaches(Gate::kClosed))
                hazards.push_back(
                    fmt::format("Some members already run {}, which may have caused a fault: {} {}",
                                options_.version, f.problem, f.cure));
        return hazards;
    }

    bool changes(const std::string& name) const override { return outdated_.contains(name); }

    base::Status begin() override {
        return outdated_.empty() ? base::Status() : save_upgrade_snapshot(host_);
    }

    base::Status apply(const std::string& name, const std::string& position) override {
        say("upgrading {} ({})", name, position);
        begun_.insert(name);
        return install({outdated_.at(name).node, options_.version}, options_.install, false);
    }

    bool rolls_back(const base::Error& cause) override {
        if (!options_.rollback.empty()) say("{}", cause.message);
        return !options_.rollback.empty();
    }

    base::Status undo(const std::string& name) override {
        if (begun_.erase(name) == 0) return {};
        say("rolling back {}", name);
        return install(outdated_.at(name), options_.rollback, !begun_.empty());
    }

    base::Status finish(bool commits) override {
        if (commits) say("all members run {}", options_.version);
        return {};
    }

    base::Status install(const NodeRelease& wanted, const std::string& command,
                         bool members_only) const {
        const ClusterNode& node = wanted.node;
        TRY(const auto peer, net::Endpoint::parse(node.peer_url));
        if (!run_user_command(command, {{"NODE_NAME", node.name}, {"NODE_ADDRESS", peer.host}}))
            return base::unavailable("the command failed for " + node.name);
        const auto deadline = std::chrono::steady_clock::now() + options_.timeout;
        TRY_VOID(retry_verbosely(options_.timeout, [&]() -> base::Status {
            const auto process =
                fetch_process_status(node.client_url, host_.tls().client(), base::Millis(5000));
            if (!process) return process.error().with_context(node.name);
            const std::string version = member_version(*process);
            if (version == wanted.version) return {};
            return base::unavailable(
                fmt::format("{} runs {} instead of {}", node.name, version, wanted.version));
        }));
        return wait_until_healthy(deadline, members_only);
    }

    const UpgradeOptions& options_;
    std::map<std::string, NodeRelease> outdated_;
    std::set<std::string> begun_;
};

}  // namespace

base::Status save_upgrade_snapshot(const MasterHost& host) {
    const std::string saved = safety_snapshot_path(host, "upgrade");
    TRY(const Target store, host_target(host));
    TRY_VOID(save_snapshot(store, saved));
    say("saved {}", saved);
    return {};
}

base::Status upgrade_cluster(const MasterHost& host, const UpgradeOptions& options) {
    if (options.version.empty() || std::isdigit(std::uint8_t(options.version[0])) == 0)
        return base::invalid_argument(
            "--to: expected the version that the new coxswain --version prints, without the "
            "program's name");
    TRY_VOID(host.check_serves_api());
    return Upgrade(host, options).run("coxctl upgrade", options);
}

}  // namespace tools
