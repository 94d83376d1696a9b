#include "hosts/engine/rolling_change.h"

#include <algorithm>

#include "hosts/node/host_store.h"
#include "hosts/objects/derived_objects.h"
#include "hosts/system/progress.h"
#include "hosts/system/retry.h"

namespace tools {

base::Result<StoredSpec> read_stored_spec(const MasterHost& host) {
    auto keyring = stored_keyring(host);
    if (!keyring) {
        say("this is this node's copy: {}", keyring.error().message);
        TRY(keyring, host.files().open_keyring());
    }
    return StoredSpec::from(*keyring);
}

base::Status change_stored_spec(const MasterHost& host,
                                const std::function<base::Status(StoredSpec*)>& change) {
    const auto edit = [&](hosts::Keyring* keyring) -> base::Status {
        TRY(StoredSpec stored, StoredSpec::from(*keyring));
        const Spec before = stored.spec;
        TRY_VOID(change(&stored));
        stored.note_former_issuers(before, std::time(nullptr));
        stored.write_to(keyring);
        TRY(const Config from, config_of(before));
        TRY(const Config to, config_of(stored.spec));
        move_api_name(from.store.vip, to.store.vip, &keyring->names);
        return {};
    };
    const auto done =
        retry_for(RollingChange::kMaxCheckTime, [&] { return change_keyring(host, edit); });
    return done ? base::Status() : done.error().with_context("cannot record the operation");
}

base::Status RollingChange::run(const std::string& command, const RollingOptions& options) {
    TRY(const auto members, in_context(check(command, options), "nothing was changed"));
    if (options.dry_run) return {};
    survive_hangup();
    return run_operation(*this, members);
}

base::Result<std::vector<MemberState>> RollingChange::check(const std::string& command,
                                                            const RollingOptions& options) {
    if (!options.dry_run) {
        auto lock = ClusterLock::acquire(host_, command);
        if (lock)
            lock_ = std::move(*lock);
        else if (!options.runs_when_full || lock.error().code != base::Code::kResourceExhausted)
            return lock.error();
    }
    const Facts facts = gather_facts(host_, {kMaxCheckTime, true});
    const std::vector<Finding> findings = diagnose(facts).findings;
    TRY_VOID(check_preconditions(findings));
    TRY(std::vector<std::string> hazards, plan(facts));
    std::vector<MemberState> members = member_states(facts);
    const std::vector<std::string> steps = steps_of(*this, members);
    for (const std::string& name : steps)
        if (auto hazard = stop_hazard(members, name); !hazard.empty()) hazards.push_back(hazard);
    TRY_VOID(refuse_hazards(hazards, options.force));
    for (const std::string& hazard : hazards)
        say("warning: {}", hazard);
    if (!steps.empty() && !options.dry_run) TRY_VOID(note_existing_faults(members));
    if (options.dry_run)
        for (const std::string& name : steps)
            say("would restart {}", name);
    return members;
}

base::Status RollingChange::check_preconditions(const std::vector<Finding>& findings) const {
    for (const Finding& f : findings)
        if (f.reaches(Gate::kForbidsRestarts) && !ignored_checks_.contains(f.check))
            return base::unavailable(f.problem + " " + f.cure);
    return {};
}

base::Status RollingChange::note_existing_faults(const std::vector<MemberState>& members) {
    const auto [findings, unfinished, skipped] = diagnose(gather_facts(host_, {kMaxCheckTime}));
    TRY_VOID(check_preconditions(findings));
    // The unconfirmed step of an interrupted rollout may have caused them.
    const bool has_trial = std::ranges::count(findings, Check::kTrial, &Finding::check) > 0;
    for (const Finding& f : findings) {
        if (!f.reaches(has_trial ? Gate::kMemberDown : Gate::kClosed)) continue;
        // The plan has counted on it.
        if (f.reaches(Gate::kMemberDown) &&
            std::ranges::any_of(members, [&](auto& m) { return m.name == f.subject && m.is_up; }))
            return base::unavailable(f.problem + " " + f.cure);
        say("a fault exists already: {}", f.problem);
        known_faults_.emplace(f.check, f.subject);
    }
    for (const std::string& what : unfinished)
        say("not checked: {}", what);
    return {};
}

base::Status RollingChange::renew_lock() {
    base::Status renewed;
    if (!lock_) return renewed;
    // An election may be in progress.
    retry_for(kMaxCheckTime, [&] {
        renewed = lock_->renew();
        return renewed || renewed.error().code == base::Code::kAborted;
    });
    return renewed ? renewed
                   : renewed.error().with_context(
                         "it has lost its lock and is unfinished, see coxctl doctor");
}

base::Status RollingChange::wait_until_healthy(base::SteadyTime deadline, bool members_only) const {
    for (std::string reported;; std::this_thread::sleep_for(base::Millis(2000))) {
        const auto findings = diagnose(gather_facts(host_, {kMaxCheckTime, members_only})).findings;
        const auto fault = std::ranges::find_if(findings, [&](const Finding& f) {
            return f.reaches(members_only ? Gate::kClosedForRollback : Gate::kClosed) &&
                   !ignored_checks_.contains(f.check) &&
                   !known_faults_.contains({f.check, f.subject});
        });
        if (fault == findings.end()) return {};
        const std::string problem = fault->problem.substr(0, fault->problem.size() - 1);
        if (std::chrono::steady_clock::now() > deadline) return base::unavailable(problem);
        if (problem != std::exchange(reported, problem)) say("waiting: {}", problem);
    }
}

}  // namespace tools
