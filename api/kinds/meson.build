# kinds: what kinds decide about their objects: what is prepared, refused, warned of.
sources = files(
  'addresses.cc', 'admission_policies.cc', 'admission_rules.cc', 'admissionregistration.cc', 'apiextensions.cc', 'apiregistration.cc', 'apps.cc',
  'apps_status.cc', 'authorization.cc', 'autoscaling.cc', 'batch.cc', 'built_in.cc', 'cells.cc', 'certificates.cc', 'columns.cc', 'conditions.cc',
  'coordination.cc', 'cron_jobs.cc', 'custom.cc', 'daemon_sets.cc', 'defaults.cc', 'device_claims.cc', 'discovery.cc', 'events.cc', 'expressions.cc',
  'flowcontrol.cc', 'gated.cc', 'go_json.cc', 'groups.cc', 'hosts.cc', 'ingresses.cc', 'job_status.cc', 'kind.cc', 'meta.cc', 'metrics.cc',
  'network_policies.cc', 'networking.cc', 'node.cc', 'object_type.cc', 'pem.cc', 'place.cc', 'pod_certificates.cc', 'policy.cc', 'policy_types.cc', 'rbac.cc',
  'resource.cc', 'resource_slices.cc', 'scale.cc', 'scheduling.cc', 'selectable.cc', 'shared.cc', 'stateful_sets.cc', 'storage.cc', 'storage_classes.cc',
  'storagemigration.cc', 'table.cc', 'core/workloads.cc', 'core/amounts.cc', 'core/annotations.cc', 'core/binding.cc', 'core/claims.cc', 'core/config.cc',
  'core/container_status.cc', 'core/container_warnings.cc', 'core/containers.cc', 'core/core.cc', 'core/endpoints.cc', 'core/environment.cc', 'core/events.cc',
  'core/nodes.cc', 'core/persistent_volumes.cc', 'core/placement.cc', 'core/placement_warnings.cc', 'core/pod_cells.cc', 'core/pod_defaults.cc',
  'core/pod_resize.cc', 'core/pod_security.cc', 'core/pod_spec.cc', 'core/pod_status.cc', 'core/pod_updates.cc', 'core/pod_usage.cc', 'core/pod_warnings.cc',
  'core/pods.cc', 'core/probes.cc', 'core/qos_class.cc', 'core/quota_usage.cc', 'core/quotas.cc', 'core/resources.cc', 'core/security.cc',
  'core/service_addresses.cc', 'core/services.cc', 'core/signer_name.cc', 'core/volume_files.cc', 'core/volume_vendors.cc', 'core/volume_warnings.cc',
  'core/volumes.cc', 'core/windows.cc', 'status_metadata.cc', 'empty_lists.cc')
kinds_lib = static_library('kinds', sources,
  cpp_pch: 'pch/kinds_pch.h', cpp_args: untraced,
  dependencies: [schema_dep])
kinds_dep = declare_dependency(link_with: kinds_lib, dependencies: [schema_dep])
