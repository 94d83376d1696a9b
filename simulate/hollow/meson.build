# hollow: simulated nodes, and the KWOK stages that drive them.
sources = files(
  'hollow_cluster.cc', 'hollow_commands.cc', 'hollow_kubelet.cc', 'hollow_logs.cc', 'hollow_nodes.cc', 'hollow_objects.cc', 'hollow_pods.cc', 'hollow_ports.cc',
  'hollow_usage.cc', 'hollow_volumes.cc', 'ip_families.cc', 'real_nodes.cc', 'stages/functions.cc', 'stages/player.cc', 'stages/query.cc', 'stages/stage.cc',
  'stages/stage_file.cc', 'stages/template.cc', 'stages/template_lexer.cc',
  'wire/connection.cc', 'wire/encoding.cc', 'wire/event_recorder.cc', 'wire/identities.cc', 'wire/pod_status.cc', 'wire/pod_workers.cc',
  'wire/reflector.cc', 'wire/stats.cc', 'wire/wire_node.cc', 'wire/wire_nodes.cc')
hollow_nodes_lib = static_library('hollow_nodes', sources,
  cpp_pch: '../../api/client/pch/client_pch.h',
  override_options: cold, dependencies: [client_dep, schema_dep, scheduler_dep])
hollow_nodes_dep = declare_dependency(link_with: hollow_nodes_lib, dependencies: [client_dep, schema_dep, scheduler_dep])
