# controllers: one folder per subject. The manager and shared helpers are at the top.
sources = files(
  'all.cc', 'cache_options.cc', 'controller_accounts.cc', 'custom_resources.cc', 'manager.cc', 'unindexed.cc', 'patches.cc', 'pod_util.cc',
  'selector_index.cc', 'settings.cc',
  'auth/bootstrap_tokens.cc', 'auth/certificates.cc', 'auth/cluster_role_aggregation.cc', 'auth/legacy_tokens.cc', 'auth/root_ca.cc',
  'auth/service_account.cc', 'auth/token_secrets.cc', 'auth/trust_bundles.cc',
  'housekeeping/aggregated_apis.cc', 'housekeeping/dynamic_informers.cc', 'housekeeping/garbage_collector.cc', 'housekeeping/namespace.cc',
  'housekeeping/owner_graph.cc', 'housekeeping/policy_status.cc', 'housekeeping/resource_quota.cc', 'housekeeping/storage_migration.cc',
  'network/address_blocks.cc', 'network/endpoint_mirroring.cc', 'network/endpoint_sets.cc', 'network/endpoint_slices.cc',
  'network/endpoints.cc', 'network/load_balancer_plan.cc', 'network/load_balancers.cc',
  'network/node_ranges.cc', 'network/service_controller.cc', 'network/service_ranges.cc',
  'network/topology_hints.cc',
  'nodes/device_eviction.cc', 'nodes/node_lifecycle.cc', 'nodes/pod_gc.cc', 'nodes/resource_claims.cc', 'nodes/taint_eviction.cc',
  'storage/attach_detach.cc', 'storage/attachment_view.cc', 'storage/attachments.cc', 'storage/ephemeral_volumes.cc',
  'storage/volume_binder.cc', 'storage/volume_expansion.cc', 'storage/volume_indexes.cc', 'storage/volume_protection.cc',
  'storage/volume_reclaim.cc', 'storage/local_volumes.cc',
  'workloads/autoscaler.cc', 'workloads/autoscaler_limits.cc', 'workloads/autoscaler_metrics.cc', 'workloads/autoscaler_usage.cc',
  'workloads/cron_plan.cc', 'workloads/cronjob.cc', 'workloads/daemon_plan.cc', 'workloads/daemonset.cc', 'workloads/deployment.cc',
  'workloads/deployment_status.cc', 'workloads/disruption.cc', 'workloads/job.cc', 'workloads/job_orphans.cc',
  'workloads/job_metrics.cc', 'workloads/job_plan.cc', 'workloads/job_pods.cc', 'workloads/job_status.cc', 'workloads/metrics_api.cc', 'workloads/owned_pods.cc',
  'workloads/owner_scale.cc', 'workloads/pods_to_delete.cc', 'workloads/replicas.cc', 'workloads/replicaset.cc', 'workloads/revisions.cc',
  'workloads/rollout.cc', 'workloads/scale_targets.cc', 'workloads/stateful_plan.cc', 'workloads/statefulset.cc',
  'workloads/ttl_after_finished.cc')
controllers_lib = static_library('controllers', sources,
  cpp_pch: '../api/client/pch/client_pch.h',
  dependencies: [client_dep, kinds_dep])
controllers_dep = declare_dependency(link_with: controllers_lib, dependencies: [client_dep, kinds_dep])
