#include "hosts/settings/convergence.h"

#include <algorithm>

#include "base/bytes.h"
#include "base/sha256.h"
#include "hosts/settings/hazards.h"
#include "hosts/system/described_json.h"

namespace tools {

base::Result<StoredSpec> StoredSpec::from(const hosts::Keyring& keyring) {
    TRY(auto out, decode_json_text<StoredSpec>(keyring.rollouts, "the record of rollouts"));
    TRY(out.spec, spec_from_lines(keyring.settings));
    return out;
}

void StoredSpec::write_to(hosts::Keyring* keyring) const {
    keyring->settings = spec_lines(spec);
    keyring->rollouts = json_of(*this);
}

void StoredSpec::note_former_issuers(const Spec& before, std::int64_t now) {
    constexpr std::int64_t kTokenSeconds = 3600;  // kubelets renew them within that time
    const std::vector<std::string> kept = issuers_of(spec);
    // Only the first one signs. Once it is another, the time runs although it is still accepted.
    const std::vector<std::string> old = issuers_of(before);
    if (!old.empty()) former_issuers[old.front()] = now + kTokenSeconds;
    std::erase_if(former_issuers, [&](const auto& one) {
        return one.second <= now || (!kept.empty() && one.first == kept.front());
    });
}

base::Status StoredSpec::finish(const RolloutRecord& own, const Spec& from, bool commits) {
    if ((!rollout.id.empty() && rollout != own) || (spec != from && spec != own.to))
        return base::Error(base::Code::kAborted, "another rollout has begun meanwhile");
    rollout = {};
    if (!commits || spec == own.to) return {};
    spec = own.to;
    source = own.source;
    ++version;
    return {};
}

void AppliedSpec::extend(const Spec& own, const std::string& config, Spec target, std::string by) {
    CHECK(!bases.empty());
    // A manual edit that already has the new value must survive a rollback.
    for (const auto& key : differing_keys(bases.front(), target))
        if (agree_on(own, target, key)) copy_setting(bases.front(), key, &target);
    if (std::ranges::count(bases, target) == 0) bases.push_back(std::move(target));
    changed_by = std::move(by);
    given = base::hex_encode(base::sha256(config));
}

base::Result<std::string> converged(std::string config, const std::vector<Spec>& bases,
                                    const Spec& target) {
    for (const Spec& base : bases) {
        if (base == target) continue;
        TRY(config, merge_spec(config, {base, target}));
    }
    return config;
}

FollowStep next_follow_step(const FollowInput& in) {
    const std::string& by = in.applied.changed_by;
    const bool is_in_progress =
        by == AppliedSpec::kUnrecorded ? in.is_locked || in.is_on_trial : by == in.rollout;
    if (is_in_progress && in.applied.given == base::hex_encode(base::sha256(in.config)))
        return FollowStep::kKeep;
    const auto config = converged(in.config, in.applied.bases, in.committed);
    return config && *config == in.config ? FollowStep::kSettle : FollowStep::kCatchUp;
}

}  // namespace tools
