#include "hosts/engine/joint_change.h"

#include <fmt/format.h>

namespace tools {

namespace {

class JointOperation final : public RollingChange {
  public:
    JointOperation(const MasterHost& host, const JointChange& change, const RollingOptions& options)
        : RollingChange(host), change_(change), options_(options) {
        // Keys can also be changed while a migration serves from etcd.
        ignored_checks_ = {Check::kOnEtcd, Check::kUncheckedRole};
        if (change.is_repair)
            ignored_checks_.insert({Check::kAddress, Check::kCluster, Check::kWrongClock});
    }

  private:
    base::Result<std::vector<std::string>> plan(const Facts& /*facts*/) override {
        if (options_.resumes) {
            // Its first run may have held the lock until now.
            TRY(const StoredSpec stored, read_stored_spec(host_));
            if (!stored.unfinished.contains(change_.command))
                return base::not_found(change_.command + " has finished meanwhile");
        }
        TRY(const std::string text, change_.plan());
        if (options_.dry_run) fmt::print("{}", text);
        return std::vector<std::string>();
    }

    base::Status begin() override {
        if (!change_.record || options_.resumes) return {};
        TRY_VOID(change_stored_spec(host_, [&, record = *change_.record](StoredSpec* stored) {
            stored->unfinished[change_.command] = record;
            return base::Status();
        }));
        return change_.prepare ? change_.prepare() : base::Status();
    }

    base::Status finish(bool /*commits*/) override {
        base::Status done = change_.commit();
        if (done && change_.record) done = drop_record(host_, change_.command);
        if (!done)
            return change_.record ? done.error().with_context("it is unfinished, see coxctl doctor")
                                  : done;
        if (!change_.restarts_members) return {};
        return in_context(
            wait_until_healthy(std::chrono::steady_clock::now() + options_.timeout, true),
            "it is done, but see coxctl doctor");
    }

    const JointChange& change_;
    const RollingOptions& options_;
};

}  // namespace

base::Status run_joint_change(const MasterHost& host, const JointChange& change,
                              const RollingOptions& options) {
    CHECK(change.record || !change.prepare);
    return JointOperation(host, change, options).run(change.command, options);
}

base::Status drop_record(const MasterHost& host, const std::string& command) {
    return change_stored_spec(host, [&](StoredSpec* stored) {
        stored->unfinished.erase(command);
        return base::Status();
    });
}

}  // namespace tools
