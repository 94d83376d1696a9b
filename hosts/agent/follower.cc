#include "hosts/agent/follower.h"

#include "base/abandon.h"
#include "base/file.h"
#include "base/log.h"
#include "hosts/node/config_check.h"
#include "hosts/node/self_restart.h"
#include "hosts/settings/migrations.h"
#include "hosts/settings/trial.h"
#include "hosts/system/described_json.h"
#include "hosts/system/temporary_directory.h"

namespace tools {

namespace {

constexpr std::chrono::seconds kPauseAfterError{3}, kPauseAfterFailedStart{30};
// The node confirms its own trial as soon as it has a quorum again.
constexpr std::chrono::hours kOwnTrialTime{24};

}  // namespace

base::Result<std::unique_ptr<SpecFollower>> SpecFollower::open(MasterHost host,
                                                               std::string config) {
    TRY(const hosts::Keyring keyring, host.files().open_keyring());
    std::unique_ptr<SpecFollower> out(new SpecFollower(std::move(host), std::move(config)));
    out->paths_ = {out->host_.files().directory(), out->host_.state(), keyring.is_adopted};
    const std::string file = out->host_.files().path(kAppliedFile);
    const auto text = base::read_file(file);
    const auto applied = text ? decode_json_text<AppliedSpec>(*text, file) : text.error();
    if (applied && !applied->bases.empty()) {
        out->applied_ = *applied;
        return out;
    }
    if (!applied && applied.error().code != base::Code::kNotFound)
        LOG_WARN("config", "{}; rebuilding it from the keyring", applied.error().message);
    TRY(const Spec spec, spec_from_lines(keyring.settings));
    out->applied_ = {{resolve_spec(spec, out->paths_)}};
    migrate_applied_spec(out->paths_.directory, out->running_, &out->applied_);
    if (const auto done = out->store(out->applied_); !done)
        LOG_WARN("config", "{}", done.error().message);
    return out;
}

bool SpecFollower::follow(const std::string& sealed, bool is_locked) {
    if (base::g_is_exiting || std::chrono::steady_clock::now() < next_attempt_) return false;
    auto key = host_.files().cluster_key();
    if (key) cluster_key_ = *key;
    if (!cluster_key_.empty()) key = cluster_key_;
    const auto keyring =
        key ? hosts::open_keyring(sealed, host_.files().key_for(sealed, *key)) : key.error();
    // There is nothing to follow. The Keeper stores a missing keyring, and reports a foreign one.
    if (!keyring) return may_serve_ = true;
    const auto is_settled = step(*keyring, is_locked);
    const std::string problem = is_settled ? "" : is_settled.error().message;
    if (problem != std::exchange(problem_, problem) && !is_settled)
        LOG_ERROR("config", "cannot follow the cluster specification: {}", problem);
    if (!is_settled) next_attempt_ = std::chrono::steady_clock::now() + kPauseAfterError;
    return is_settled.value_or(false);
}

base::Result<bool> SpecFollower::step(const hosts::Keyring& keyring, bool is_locked) {
    // The Keeper is about to store this node's.
    const auto own = host_.files().open_keyring();
    if (own && own->is_newer_than(keyring)) return false;
    TRY(const StoredSpec stored, StoredSpec::from(keyring));
    const FollowInput in{.config = running_,
                         .applied = applied_,
                         .is_on_trial = ConfigTrial(paths_.directory).patience().has_value(),
                         .committed = resolve_spec(stored.spec, paths_),
                         .rollout = stored.rollout.id,
                         .is_locked = is_locked};
    const FollowStep next = next_follow_step(in);
    if (next == FollowStep::kSettle) committed_ = stored.spec;
    if (next == FollowStep::kCatchUp) {
        TRY(const bool is_reloaded, reload_manifests(stored.spec));
        if (is_reloaded) return false;
        const base::Status done = catch_up(stored, in.committed);
        // The next process keeps the datastore member running, but starts no API server.
        if (!done && may_serve_ && host_.settings()) restart_self();
        TRY_VOID(done);
        return false;
    }
    if (!may_serve_) {
        // The Keeper is about to write the revocations that this node has missed.
        TRY_VOID(own);
        TRY(const std::string revoked, base::read_file(host_.files().revoked()));
        if (own->serial < keyring.serial || revoked != own->revoked.encode()) return false;
        may_serve_ = true;
    }
    if (next == FollowStep::kKeep || !has_started_) return false;
    if (in.is_on_trial) TRY_VOID(confirm());
    if (const AppliedSpec settled{{in.committed}}; settled != applied_) TRY_VOID(store(settled));
    return true;
}

base::Status SpecFollower::catch_up(const StoredSpec& stored, const Spec& target) {
    if (const std::string failure = ConfigTrial(paths_.directory).failure();
        !failure.empty() && applied_.changed_by == AppliedSpec::kItself &&
        std::chrono::steady_clock::now() < opened_ + kPauseAfterFailedStart)
        return base::unavailable(failure);
    TRY(const std::string current, base::read_file(host_.config_file()));
    TRY(const std::string config, converged(current, applied_.bases, target));
    TRY_VOID(install_spec_files(stored.spec, paths_.directory));
    TRY(const TemporaryDirectory scratch, make_temporary_directory(host_.state()));
    TRY_VOID(base::write_file_atomic(*scratch + "/config.yaml", config, 0600));
    TRY_VOID(inspect_config(*scratch + "/config.yaml", ""));
    LOG_WARN("config", "restarting to catch up with version {} of the cluster specification",
             stored.version);
    return try_config(config, stored.spec, AppliedSpec::kItself, kOwnTrialTime);
}

base::Result<bool> SpecFollower::reload_manifests(const Spec& spec) {
    if (!committed_ || !differ_only_in_manifests(*committed_, spec)) return false;
    if (ConfigTrial(paths_.directory).patience()) return false;
    const Spec target = resolve_spec(spec, paths_);
    // A manual edit stays, and still waits for a restart.
    TRY(const std::string current, base::read_file(host_.config_file()));
    TRY(const std::string on_disk, converged(current, applied_.bases, target));
    TRY(const std::string running, converged(running_, applied_.bases, target));
    TRY(const Spec own, parse_spec(running_, host_.config_file()));
    TRY_VOID(install_spec_files(spec, paths_.directory));
    AppliedSpec applied = applied_;
    applied.extend(own, on_disk, target, AppliedSpec::kItself);
    TRY_VOID(store(applied));
    TRY_VOID(base::write_file_atomic(host_.config_file(), on_disk, 0600));
    running_ = running;
    committed_ = spec;
    remove_unused_spec_files(paths_.directory, started_with_ + running_ + on_disk);
    LOG_INFO("config", "the manifests of the cluster specification have changed");
    return true;
}

base::Status SpecFollower::try_config(const std::string& config, const Spec& spec,
                                      const std::string& by, base::Millis patience) {
    if (base::g_is_exiting) return base::unavailable("the server is shutting down");
    TRY_VOID(install_spec_files(spec, paths_.directory));
    TRY(const Spec own, parse_spec(running_, host_.config_file()));
    AppliedSpec applied = applied_;
    applied.extend(own, config, resolve_spec(spec, paths_), by);
    TRY_VOID(store(applied));
    TRY_VOID(ConfigTrial(paths_.directory).begin({.next = config, .running = running_}, patience));
    restart();
    return {};
}

base::Result<bool> SpecFollower::revert(const std::string& reason) {
    TRY(const bool reverted, ConfigTrial(paths_.directory).revert(reason));
    if (reverted) restart();
    return reverted;
}

void SpecFollower::restart() {
    next_attempt_ = base::SteadyTime::max();  // config.yaml is now that of the next process
    restart_self();
}

base::Status SpecFollower::confirm() const {
    TRY_VOID(ConfigTrial(paths_.directory).confirm());
    TRY(const std::string config, base::read_file(host_.config_file()));
    remove_unused_spec_files(paths_.directory, started_with_ + running_ + config);
    return {};
}

base::Status SpecFollower::store(const AppliedSpec& applied) {
    TRY_VOID(base::write_file_atomic(host_.files().path(kAppliedFile), json_of(applied), 0600));
    applied_ = applied;
    return {};
}

}  // namespace tools
