#include <algorithm>

#include "hosts/doctor/api_facts.h"
#include "hosts/node/config_check.h"
#include "hosts/objects/derived_objects.h"
#include "hosts/operations/rollout.h"
#include "hosts/operations/upgrade.h"
#include "hosts/system/progress.h"
#include "hosts/system/retry.h"

namespace tools {
namespace {

using Blockers = std::vector<std::string>;

base::Status check_kubelet_skew(const MasterHost& host, api::Release target, base::Millis timeout,
                                Blockers* out) {
    const ApiProber prober{{host.api_url(), host.api_tls()},
                           std::chrono::steady_clock::now() + timeout};
    TRY(const auto kubelets, prober.kubelets());
    const api::Release oldest{target.minor - api::kMaxKubeletSkew};
    for (const auto& [version, nodes] : kubelets.by_version) {
        // No kubelet has registered a Node without a version.
        if (version.empty() || api::release_of_version(version) >= oldest) continue;
        out->push_back(fmt::format(
            "the kubelet {:?} runs on {} of the Nodes, such as {}; upgrade it to {} or later",
            version, nodes.size(), nodes.front(), oldest.text()));
    }
    return {};
}

// A workload whose template has become invalid could not replace its pods.
base::Status check_stored_objects(const MasterHost& host, api::Release target, Blockers* out) {
    TRY(const auto after, validation_errors(host, target));
    if (after.empty()) return {};
    TRY(const auto before, validation_errors(host, {target.minor - 1}));
    std::ranges::set_difference(after, before, std::back_inserter(*out));
    return {};
}

}  // namespace

base::Status add_upgrade_hazards(const MasterHost& host, api::Release target, base::Millis timeout,
                                 std::vector<std::string>* hazards) {
    say("checking the kubelets and the stored objects for Kubernetes {}", target.text());
    TRY_VOID(check_kubelet_skew(host, target, timeout, hazards));
    const auto checked = check_stored_objects(host, target, hazards);
    return checked ? checked : checked.error().with_context("for Kubernetes " + target.text());
}

base::Status upgrade_kubernetes(const MasterHost& host, const UpgradeOptions& options) {
    TRY_VOID(host.check_serves_api());
    TRY(const auto target, in_context(api::parse_release(options.kubernetes), "--kubernetes"));
    RolloutOptions rollout{options};
    rollout.release = target;
    TRY_VOID(roll_out(host, rollout));
    if (options.dry_run) return {};
    TRY_VOID(retry_for(base::Millis(10'000), [&] { return update_kubeadm_config(host); }));
    say("the control plane runs Kubernetes {}; now run coxctl addons upgrade, and upgrade the "
        "kubelets",
        target.text());
    return {};
}

}  // namespace tools
