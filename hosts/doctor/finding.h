#pragma once
// Finding: a fault that `coxctl doctor` has found. Decisions use its Check, never its text. Pure.

#include <algorithm>
#include <cstdint>
#include <string>
#include <string_view>

namespace tools {

// clang-format off
enum class Check : std::uint8_t {
    kAddon, kAddress, kAdministrators, kAlarm, kApiServer, kApiService, kBackend, kBackup, kBehind,
    kBoot, kCertificate, kClock, kCluster, kCondition, kConfig, kControllers, kCutOff, kData, kDisk,
    kEdited, kEndpoint, kHash, kHost, kHostChange, kIsolated, kIssuer, kKeys, kKubelet, kLag, kLink,
    kLoss, kMember, kMemory, kNodes, kOnEtcd, kPermissions, kProcess, kQuarantine, kQuorum,
    kQuota, kRedundancy, kReload, kRemoved, kRepair, kReplaced, kRestore, kRollout, kScheduler,
    kSettings, kTokens, kTrial, kUnchecked, kUncheckedRole, kUpload, kVersion,
    kVip, kVrrp, kWebhook, kWorker, kWrongClock,
};
// clang-format on

// What a finding means for the health gate of a rollout. Each level includes the ones before it.
enum class Gate : std::uint8_t {
    kOpen,  // even after an error, because the control plane must be able to change meanwhile
    kClosedByError,
    kClosed,             // by a warning too
    kClosedForRollback,  // also during a rollback, which overlooks the levels before
    kMemberDown,         // the plan must not count on the member that is its subject
    kForbidsRestarts,    // no operation may begin
};

struct CheckRule {
    Check check;
    std::string_view name;  // in `-o json`, so it must not change; several checks may share one
    Gate gate = Gate::kClosedByError;
};

inline constexpr CheckRule kCheckRules[] = {
    {Check::kAddon, "addon"},
    {Check::kAddress, "address", Gate::kForbidsRestarts},
    {Check::kAdministrators, "administrators"},
    {Check::kAlarm, "alarm"},
    {Check::kApiServer, "apiserver", Gate::kClosedForRollback},
    {Check::kApiService, "apiservice"},
    // The load balancer must have taken a node back before the next one stops.
    {Check::kBackend, "backend", Gate::kClosed},
    {Check::kBackup, "backup"},
    {Check::kBehind, "behind"},
    {Check::kBoot, "boot"},
    {Check::kCertificate, "certificate"},
    {Check::kClock, "clock"},
    {Check::kCluster, "cluster", Gate::kForbidsRestarts},
    {Check::kCondition, "condition"},
    {Check::kConfig, "config"},
    {Check::kControllers, "controllers"},
    {Check::kCutOff, "isolated", Gate::kForbidsRestarts},
    {Check::kData, "data"},
    {Check::kDisk, "disk"},
    {Check::kEdited, "edited"},
    {Check::kEndpoint, "endpoint"},
    {Check::kHash, "hash", Gate::kForbidsRestarts},
    {Check::kHost, "host"},
    {Check::kHostChange, "rollout"},
    {Check::kIsolated, "isolated", Gate::kMemberDown},
    {Check::kIssuer, "issuer"},
    {Check::kKeys, "keys"},
    {Check::kKubelet, "kubelet"},
    {Check::kLag, "lag"},
    {Check::kLink, "link"},
    {Check::kLoss, "loss"},
    {Check::kMember, "member", Gate::kMemberDown},
    {Check::kMemory, "memory"},
    {Check::kNodes, "nodes", Gate::kOpen},
    {Check::kOnEtcd, "unchecked", Gate::kForbidsRestarts},
    {Check::kPermissions, "permissions"},
    {Check::kProcess, "process"},
    {Check::kQuarantine, "quarantine"},
    {Check::kQuorum, "quorum", Gate::kForbidsRestarts},
    {Check::kQuota, "quota"},
    {Check::kRedundancy, "redundancy"},
    {Check::kReload, "reload"},
    {Check::kRemoved, "removed"},
    {Check::kRepair, "repair", Gate::kMemberDown},
    {Check::kReplaced, "replaced", Gate::kForbidsRestarts},
    {Check::kRestore, "restore"},
    {Check::kRollout, "rollout"},
    {Check::kScheduler, "scheduler"},
    {Check::kSettings, "settings"},
    {Check::kTokens, "tokens"},
    {Check::kTrial, "trial"},
    {Check::kUnchecked, "unchecked"},
    // An operation that restarts members needs --force.
    {Check::kUncheckedRole, "unchecked", Gate::kClosed},
    {Check::kUpload, "upload"},
    {Check::kVersion, "version"},
    {Check::kVip, "vip"},
    {Check::kVrrp, "vrrp"},
    {Check::kWebhook, "webhook"},
    {Check::kWorker, "worker"},
    {Check::kWrongClock, "clock", Gate::kForbidsRestarts},
};
static_assert(std::size(kCheckRules) == std::size_t(Check::kWrongClock) + 1);
static_assert(std::ranges::all_of(kCheckRules, [](const CheckRule& rule) {
    return &rule == &kCheckRules[std::size_t(rule.check)];
}));

struct Finding {
    bool is_error = false;  // otherwise a warning
    Check check = Check::kUnchecked;
    std::string subject;  // a member or an object; empty for the whole cluster
    std::string problem;
    std::string cure;

    std::string_view name() const { return kCheckRules[std::size_t(check)].name; }
    // Whether it has at least that effect on the health gate.
    bool reaches(Gate level) const {
        const Gate own = kCheckRules[std::size_t(check)].gate;
        return own >= level || (is_error && level == Gate::kClosed && own != Gate::kOpen);
    }
};

}  // namespace tools
