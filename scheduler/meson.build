# scheduler: queue, the cluster's view, framework and plugins.
scheduler_configuration = custom_target('scheduler_configuration_pb',
  input: 'configuration.proto',
  output: ['configuration.pb.cc', 'configuration.pb.h'],
  depend_files: api_proto_files,
  command: protoc_command + ['scheduler/configuration.proto'])
scheduler_proto_lib = static_library('scheduler_proto', scheduler_configuration,
  include_directories: inc_root, dependencies: [api_proto_dep],
  override_options: generated)

sources = files(
  'binder.cc', 'claim_writer.cc', 'cluster.cc', 'configuration.cc', 'extender_messages.cc', 'extender_options.cc', 'extenders.cc', 'filtering.cc',
  'framework.cc', 'node_info.cc', 'pod_counts.cc', 'pod_info.cc', 'pod_writer.cc', 'preemption.cc', 'queue.cc', 'resources.cc', 'scheduler.cc', 'view.cc',
  'metrics.cc', 'resource_metrics.cc', 'images.cc', 'trim.cc', 'score_shape.cc', 'volume_plan.cc', 'volume_writer.cc', 'plugins/node_declared_features.cc',
  'devices/capacity.cc', 'devices/extended_resources.cc',
  'devices/allocator.cc', 'devices/counters.cc', 'devices/inventory.cc', 'devices/pod_claims.cc', 'devices/requests.cc', 'devices/result.cc',
  'devices/selectors.cc', 'plugins/balanced_allocation.cc', 'plugins/claims.cc', 'plugins/csi_volume.cc', 'plugins/default_preemption.cc',
  'plugins/dynamic_resources.cc', 'plugins/image_locality.cc', 'plugins/node_affinity.cc', 'plugins/node_name.cc', 'plugins/node_ports.cc',
  'plugins/node_resources_fit.cc', 'plugins/node_unschedulable.cc', 'plugins/node_volume_limits.cc', 'plugins/owners.cc', 'plugins/plugins.cc',
  'plugins/pod_affinity.cc', 'plugins/taint_toleration.cc', 'plugins/topology_spread.cc', 'plugins/volume_binding.cc', 'plugins/volume_restrictions.cc',
  'plugins/volume_zone.cc')
scheduler_lib = static_library('scheduler', sources,
  scheduler_configuration[1],
  cpp_pch: 'pch/scheduler_pch.h',
  link_with: scheduler_proto_lib,
  dependencies: [client_dep, schema_dep])
scheduler_dep = declare_dependency(link_with: scheduler_lib, dependencies: [client_dep, schema_dep])
