# tools: the programs. Command line, wiring and signals only.
sources = files(
  'auto_tls.cc', 'config.cc', 'config_flags.cc', 'member_id.cc', 'own_address.cc')
tools_config_lib = static_library('tools_config', joined ? run_command(join, sources, check: true).stdout().strip().split('\n') : sources,
  dependencies: [dep_openssl, hosts_dep, net_dep, base_dep, dep_cli, dep_yaml])
tools_config_dep = declare_dependency(link_with: tools_config_lib, dependencies: [hosts_dep, net_dep, base_dep, dep_cli, dep_yaml])

# A call of a store from outside of it.
tools_call_lib = static_library('tools_call', 'identity.cc', 'store_call.cc', dependencies: [tools_config_dep, dep_json, kv_proto_dep])
tools_call_dep = declare_dependency(link_with: tools_call_lib, dependencies: [tools_config_dep])

tools_store_lib = static_library('tools_store', 'store_role.cc',
  dependencies: [tools_call_dep, kv_server_dep, kv_node_dep, kv_host_dep])
tools_store_dep = declare_dependency(link_with: tools_store_lib,
  dependencies: [tools_call_dep, kv_server_dep, kv_node_dep, kv_host_dep])

tools_host_lib = static_library('tools_host', 'host_role.cc', dependencies: [tools_store_dep, hosts_dep])
tools_host_dep = declare_dependency(link_with: tools_host_lib, dependencies: [tools_store_dep, hosts_dep])

tools_api_lib = static_library('tools_api', 'api_role.cc', dependencies: [tools_config_dep, apiserver_dep, kv_server_dep])
tools_api_dep = declare_dependency(link_with: tools_api_lib, dependencies: [tools_config_dep, apiserver_dep, kv_server_dep])

sources = files(
  'hollow_commands.cc', 'hollow_kubelet.cc', 'hollow_logs.cc', 'hollow_nodes.cc', 'hollow_objects.cc', 'hollow_pods.cc', 'hollow_ports.cc', 'hollow_usage.cc',
  'hollow_volumes.cc', 'spdy.cc', 'spdy_session.cc', 'stages/functions.cc', 'stages/player.cc', 'stages/query.cc', 'stages/stage.cc', 'stages/stage_file.cc',
  'stages/template.cc', 'stages/template_lexer.cc')
hollow_nodes_lib = static_library('hollow_nodes', joined ? run_command(join, sources, check: true).stdout().strip().split('\n') : sources,
  cpp_pch: '../client/pch/client_pch.h',
  dependencies: [client_dep, schema_dep, scheduler_dep, dependency('zlib', include_type: 'system')])
hollow_nodes_dep = declare_dependency(link_with: hollow_nodes_lib, dependencies: [client_dep, schema_dep, scheduler_dep])

tools_control_lib = static_library('tools_control', 'certificate_signer.cc', 'control_role.cc',
  dependencies: [tools_api_dep, tools_store_dep, hosts_dep, controllers_dep, scheduler_dep, hollow_nodes_dep])
tools_control_dep = declare_dependency(link_with: tools_control_lib,
  dependencies: [tools_api_dep, controllers_dep, scheduler_dep, hollow_nodes_dep])

# coxswain by other names.
tools_envtest_lib = static_library('tools_envtest', 'envtest_flags.cc', 'envtest_programs.cc', dependencies: [tools_store_dep, tools_api_dep, tools_control_dep])
tools_envtest_dep = declare_dependency(link_with: tools_envtest_lib, dependencies: [tools_store_dep, tools_api_dep, tools_control_dep])

configure_file(output: 'version.h', configuration: {'COXSWAIN_VERSION': '"@0@"'.format(meson.project_version())})
# Manual and completion.
describe_lib = static_library('describe', 'describe.cc', include_directories: inc_root, dependencies: [base_dep, dep_cli])
describe_dep = declare_dependency(link_with: describe_lib)

# coxctl's commands that ask the Kubernetes API.
api_commands_lib = static_library('api_commands', 'explain_command.cc', 'kubeconfig.cc', 'node_token.cc',
  cpp_pch: '../client/pch/client_pch.h',
  dependencies: [dep_cli, dep_yaml, dep_json, scheduler_dep])
api_commands_dep = declare_dependency(link_with: api_commands_lib)

coxswain_exe = executable('coxswain', 'coxswain.cc', install: true, dependencies: [dep_jemalloc, tools_store_dep, tools_host_dep, tools_api_dep, tools_control_dep, tools_envtest_dep, describe_dep])
sources = files(
  'admin_commands.cc', 'balancer_commands.cc', 'cluster.cc', 'cluster_commands.cc', 'coxctl.cc', 'daemon.cc', 'haproxy.cc', 'host_admin_commands.cc',
  'host_commands.cc', 'host_store.cc', 'http_call.cc', 'import.cc', 'import_commands.cc', 'join_host.cc', 'key_commands.cc', 'master_host.cc',
  'member_commands.cc', 'recovery_commands.cc', 'runbook.cc', 'snapshot_commands.cc', 'snapshot_source.cc', 'snapshots.cc', 'standby.cc', 'standby_commands.cc',
  'store_client.cc', 'store_session.cc', 'wake_clients.cc')
coxctl_exe = executable('coxctl', joined ? run_command(join, sources, check: true).stdout().strip().split('\n') : sources,
  cpp_pch: 'pch/coxctl_pch.h', install: true, override_options: 'optimization=1',
  dependencies: [tools_call_dep, kv_password_dep, kv_proto_dep, kv_restore_dep, dep_json, describe_dep, api_commands_dep])
alias_target('bin', coxswain_exe, coxctl_exe)
