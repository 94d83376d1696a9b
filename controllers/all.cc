#include "controllers/all.h"

#include "api/release.h"
#include "controllers/auth/bootstrap_tokens.h"
#include "controllers/auth/cluster_role_aggregation.h"
#include "controllers/auth/legacy_tokens.h"
#include "controllers/auth/root_ca.h"
#include "controllers/auth/service_account.h"
#include "controllers/auth/token_secrets.h"
#include "controllers/auth/trust_bundles.h"
#include "controllers/housekeeping/garbage_collector.h"
#include "controllers/housekeeping/namespace.h"
#include "controllers/housekeeping/policy_status.h"
#include "controllers/housekeeping/resource_quota.h"
#include "controllers/housekeeping/storage_migration.h"
#include "controllers/network/endpoint_mirroring.h"
#include "controllers/network/endpoints.h"
#include "controllers/network/load_balancers.h"
#include "controllers/network/node_ranges.h"
#include "controllers/network/service_ranges.h"
#include "controllers/nodes/device_eviction.h"
#include "controllers/nodes/node_lifecycle.h"
#include "controllers/nodes/pod_gc.h"
#include "controllers/nodes/resource_claims.h"
#include "controllers/storage/local_volumes.h"
#include "controllers/storage/volumes.h"
#include "controllers/workloads/cronjob.h"
#include "controllers/workloads/daemonset.h"
#include "controllers/workloads/deployment.h"
#include "controllers/workloads/disruption.h"
#include "controllers/workloads/job.h"
#include "controllers/workloads/replicaset.h"
#include "controllers/workloads/statefulset.h"

namespace controllers {
namespace {

// As upstream.
constexpr base::Millis kNodeQuarantine{40 * 1000};

auto plain(auto make, auto... more) {
    return [=](const Parts& p) { return make(p.loop, p.client, p.informers, more...); };
}
auto gated(api::FeatureGate gate, auto make) {
    return [=](const Parts& p) { return api::is_enabled(gate) ? make(p) : nullptr; };
}
auto with_clock(auto make) {
    return [=](const Parts& p) { return make(p.loop, p.client, p.informers, p.clock); };
}
auto with_events(auto make, const char* component) {
    return [=](const Parts& p) { return make(p.loop, p.client, p.informers, p.events(component)); };
}

}  // namespace

std::vector<Row> all() {
    return {
        {"replicaset", "replicaset-controller",
         with_events(make_replicaset, "replicaset-controller")},
        {"replicationcontroller", "replication-controller",
         with_events(make_replicationcontroller, "replication-controller")},
        {"deployment", "deployment-controller",
         with_events(make_deployment, "deployment-controller")},
        {"daemonset", "daemon-set-controller", with_events(make_daemonset, "daemonset-controller")},
        {"statefulset", "statefulset-controller",
         with_events(make_statefulset, "statefulset-controller")},
        {"job", "job-controller", with_events(make_job, "job-controller")},
        {"job_orphans", "job-controller", plain(make_job_orphans)},
        {"ttl_after_finished", "ttl-after-finished-controller", plain(make_ttl_after_finished)},
        {"cronjob", "cronjob-controller", with_events(make_cronjob, "cronjob-controller")},
        {"autoscaler", "horizontal-pod-autoscaler",
         [](const Parts& p) {
             return make_autoscaler(p.loop, p.client, p.informers,
                                    p.events("horizontal-pod-autoscaler"), p.options.autoscaler);
         }},
        {"endpoints", "endpoint-controller", plain(make_endpoints)},
        {"endpointslice", "endpointslice-controller",
         with_events(make_endpointslice, "endpoint-slice-controller")},
        {"endpoint_mirroring", "endpointslicemirroring-controller",
         with_events(make_endpoint_mirroring, "endpoint-slice-mirroring-controller")},
        {"load_balancers", "service-controller",
         [](const Parts& p) {
             return make_load_balancers(p.loop, p.client, p.informers,
                                        p.events("service-controller"),
                                        p.options.load_balancers.value_or(LoadBalancerOptions()));
         },
         [](const ManagerOptions& options) { return options.load_balancers.has_value(); }},
        {"namespace", "namespace-controller", plain(make_namespace)},
        {"garbage_collector", "generic-garbage-collector",
         with_events(make_garbage_collector, "garbage-collector-controller")},
        {"node_lifecycle", "node-controller",
         [](const Parts& p) {
             return make_node_lifecycle(p.loop, p.client, p.informers, p.events("node-controller"),
                                        p.options.node_grace, p.options.settings.eviction);
         }},
        {"taint_eviction", "node-controller",
         with_events(make_taint_eviction, "taint-eviction-controller")},
        {"node_ttl", "ttl-controller", plain(make_node_ttl)},
        {"node_ranges", "node-controller",
         [](const Parts& p) {
             return p.options.node_ranges.empty()
                        ? nullptr
                        : make_node_ranges(p.loop, p.client, p.informers, p.events("cidrAllocator"),
                                           p.options.node_ranges);
         }},
        {"pod_gc", "pod-garbage-collector",
         [](const Parts& p) {
             const int limit = p.options.settings.terminated_pod_threshold;
             return make_pod_gc(p.loop, p.client, p.informers, kNodeQuarantine,
                                limit > 0 ? static_cast<std::size_t>(limit) : SIZE_MAX);
         }},
        {"disruption", "disruption-controller", with_events(make_disruption, "controllermanager")},
        {"cluster_role_aggregation", "clusterrole-aggregation-controller",
         plain(make_cluster_role_aggregation)},
        {"resource_quota", "resourcequota-controller", plain(make_resource_quota)},
        {"policy_status", "validatingadmissionpolicy-status-controller", plain(make_policy_status)},
        {"volume_binder", "persistent-volume-binder",
         with_events(make_volume_binder, "persistentvolume-controller")},
        {"volume_protection", "pvc-protection-controller",
         [](const Parts& p) {
             return make_volume_protection(
                 p.loop,
                 {p.runs("pvc_protection") ? p.client : nullptr,
                  p.runs("pv_protection") ? p.client_of("pv-protection-controller") : nullptr,
                  p.runs("vac_protection")
                      ? p.client_of("volumeattributesclass-protection-controller")
                      : nullptr},
                 p.informers);
         }},
        {"ephemeral_volumes", "ephemeral-volume-controller",
         with_events(make_ephemeral_volumes, "ephemeral_volume")},
        {"local_volumes", "persistent-volume-binder",
         with_events(make_local_volumes, "persistentvolume-controller")},
        {"attach_detach", "attachdetach-controller",
         [](const Parts& p) {
             return make_attach_detach(p.loop, p.client, p.informers,
                                       p.events("attachdetach-controller"),
                                       !p.options.settings.disable_force_detach);
         }},
        {"volume_expansion", "expand-controller",
         with_events(make_volume_expansion, "volume_expand")},
        {"resource_claims", "resource-claim-controller",
         with_events(make_resource_claims, "resource_claim")},
        {"device_eviction", "device-taint-eviction-controller",
         gated("DRADeviceTaints",
               with_events(make_device_eviction, "device-taint-eviction-controller"))},
        {"storage_migration", "storage-version-migrator-controller",
         gated("StorageVersionMigrator", plain(make_storage_migration))},
        {"legacy_tokens", "legacy-service-account-token-cleaner", with_clock(make_legacy_tokens)},
        {"certificates", "certificate-controller",
         [](const Parts& p) {
             return make_certificates(p.loop, p.client, p.informers,
                                      p.runs("csr_signer") ? p.options.sign_certificate : nullptr,
                                      {.approves = p.runs("csr_approver"),
                                       .cleans = p.runs("csr_cleaner"),
                                       .max_validity = p.options.settings.signing_duration});
         }},
        {"bootstrap_tokens", "bootstrap-signer",
         [](const Parts& p) {
             return make_bootstrap_tokens(
                 p.loop, p.client, p.runs("token_cleaner") ? p.client_of("token-cleaner") : nullptr,
                 p.runs("bootstrap_signer"));
         }},
        {"pod_certificate_cleaner", "podcertificaterequestcleaner",
         gated("PodCertificateRequest", with_clock(make_pod_certificate_cleaner))},
        {"trust_bundle_publisher", "kube-apiserver-serving-clustertrustbundle-publisher",
         gated("ClusterTrustBundle",
               [](const Parts& p) {
                   return make_trust_bundle_publisher(p.loop, p.client, p.authority);
               })},
        {"service_account", "service-account-controller", plain(make_service_account)},
        {"service_ranges", "service-cidrs-controller",
         [](const Parts& p) { return make_service_ranges(p.loop, p.client, p.informers); }},
        {"root_ca_publisher", "root-ca-cert-publisher",
         [](const Parts& p) {
             return make_root_ca_publisher(p.loop, p.client, p.informers, p.authority);
         }},
        {"token_secrets", "",
         [](const Parts& p) {
             return !p.options.token_key ? nullptr
                                         : make_token_secrets(p.loop, p.client, p.informers,
                                                              *p.options.token_key, p.authority);
         }},
    };
}

}  // namespace controllers
