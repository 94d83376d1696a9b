#include "controllers/settings.h"

#include <algorithm>

namespace controllers {
namespace {

struct UpstreamController {
    std::string_view name;
    std::string_view alias;
    std::string_view part;  // as in DisabledControllers; empty if Coxswain lacks it
    bool is_default = true;

    bool is_named_by(std::string_view item) const {
        if (item.starts_with('-')) item.remove_prefix(1);
        return !item.empty() && (item == name || item == alias);
    }
};

constexpr UpstreamController kUpstreamControllers[] = {
    {"bootstrap-signer-controller", "bootstrapsigner", "bootstrap_signer", false},
    {"certificatesigningrequest-approving-controller", "csrapproving", "csr_approver"},
    {"certificatesigningrequest-cleaner-controller", "csrcleaner", "csr_cleaner"},
    {"certificatesigningrequest-signing-controller", "csrsigning", "csr_signer"},
    {"clusterrole-aggregation-controller", "clusterrole-aggregation", "cluster_role_aggregation"},
    {"cronjob-controller", "cronjob", "cronjob"},
    {"daemonset-controller", "daemonset", "daemonset"},
    {"deployment-controller", "deployment", "deployment"},
    {"device-taint-eviction-controller", "", "device_eviction"},
    {"disruption-controller", "disruption", "disruption"},
    {"endpoints-controller", "endpoint", "endpoints"},
    {"endpointslice-controller", "endpointslice", "endpointslice"},
    {"endpointslice-mirroring-controller", "endpointslicemirroring", "endpoint_mirroring"},
    {"ephemeral-volume-controller", "ephemeral-volume", "ephemeral_volumes"},
    {"garbage-collector-controller", "garbagecollector", "garbage_collector"},
    {"horizontal-pod-autoscaler-controller", "horizontalpodautoscaling", "autoscaler"},
    {"job-controller", "job", "job"},
    {"job-controller", "job", "job_orphans"},
    {"kube-apiserver-serving-clustertrustbundle-publisher-controller", "",
     "trust_bundle_publisher"},
    {"legacy-serviceaccount-token-cleaner-controller", "legacy-service-account-token-cleaner",
     "legacy_tokens"},
    {"namespace-controller", "namespace", "namespace"},
    {"node-ipam-controller", "nodeipam", "node_ranges"},
    {"node-lifecycle-controller", "nodelifecycle", "node_lifecycle"},
    {"persistentvolume-attach-detach-controller", "attachdetach", "attach_detach"},
    {"persistentvolume-binder-controller", "persistentvolume-binder", "volume_binder"},
    {"persistentvolume-binder-controller", "persistentvolume-binder", "local_volumes"},
    {"persistentvolume-expander-controller", "persistentvolume-expander", "volume_expansion"},
    {"persistentvolume-protection-controller", "pv-protection", "pv_protection"},
    {"persistentvolumeclaim-protection-controller", "pvc-protection", "pvc_protection"},
    {"pod-garbage-collector-controller", "podgc", "pod_gc"},
    {"podcertificaterequest-cleaner-controller", "", "pod_certificate_cleaner"},
    {"replicaset-controller", "replicaset", "replicaset"},
    {"replicationcontroller-controller", "replicationcontroller", "replicationcontroller"},
    {"resourceclaim-controller", "resource-claim-controller", "resource_claims"},
    {"resourcequota-controller", "resourcequota", "resource_quota"},
    {"root-ca-certificate-publisher-controller", "root-ca-cert-publisher", "root_ca_publisher"},
    {"service-cidr-controller", "", "service_ranges"},
    {"serviceaccount-controller", "serviceaccount", "service_account"},
    {"serviceaccount-token-controller", "serviceaccount-token", "token_secrets"},
    {"statefulset-controller", "statefulset", "statefulset"},
    {"storage-version-migrator-controller", "svm", "storage_migration"},
    {"taint-eviction-controller", "", "taint_eviction"},
    {"token-cleaner-controller", "tokencleaner", "token_cleaner", false},
    {"ttl-controller", "ttl", "node_ttl"},
    {"ttl-after-finished-controller", "ttl-after-finished", "ttl_after_finished"},
    {"validatingadmissionpolicy-status-controller", "", "policy_status"},
    {"volumeattributesclass-protection-controller", "", "vac_protection"},
    {"selinux-warning-controller", "", "", false},
    // Upstream does not run these either: they need a cloud provider or a disabled feature gate.
    {"cloud-node-lifecycle-controller", "cloud-node-lifecycle", ""},
    {"node-route-controller", "route", ""},
    {"podgroup-protection-controller", "", ""},
    {"resourcepoolstatusrequest-controller", "", ""},
    {"service-lb-controller", "service", ""},
    {"storageversion-garbage-collector-controller", "storage-version-gc", ""},
};

}  // namespace

base::Result<DisabledControllers> disabled_controllers(const std::vector<std::string>& items) {
    for (const auto& item : items)
        if (!item.empty() && item != "*" &&
            std::ranges::none_of(kUpstreamControllers,
                                 [&](const auto& known) { return known.is_named_by(item); }))
            return base::invalid_argument("--controllers: \"" + item +
                                          "\" is not in the list of known controllers");
    const bool has_star = std::ranges::count(items, "*") > 0;
    DisabledControllers out;
    for (const auto& known : kUpstreamControllers) {
        const auto item =
            std::ranges::find_if(items, [&](const auto& one) { return known.is_named_by(one); });
        if (item == items.end() ? !(has_star && known.is_default) : item->starts_with('-'))
            out.insert(known.part);
        else if (known.part.empty() && !known.is_default)
            return base::invalid_argument("--controllers: " + *item + " is not supported");
    }
    return out;
}

}  // namespace controllers
