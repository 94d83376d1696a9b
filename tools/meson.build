# tools: command lines and role wiring, one folder per binary.
describe_lib = static_library('describe', 'describe.cc', 'usage.cc', override_options: small, dependencies: [base_dep, dep_cli])

# The load generator. Its own CPU time is part of what a benchmark measures.
sources = files(
  'coxctl/bench/api_operations.cc', 'coxctl/bench/driver.cc', 'coxctl/bench/latencies.cc', 'coxctl/bench/measurement.cc', 'coxctl/bench/store_channels.cc',
  'coxctl/bench/store_operations.cc', 'coxctl/bench/store_watchers.cc', 'coxctl/bench/workload.cc')
generator_lib = static_library('generator', sources, override_options: served, dependencies: host_commands_dep)

# Of several copies of an inline function, the linker keeps the first. Meson passes these objects before a program's own,
# so that optimized code calls no unoptimized copy.
server_first = []
client_first = []
if is_slowly_sanitized
  server_first = static_library('optimized_templates', 'optimized_templates.cc',
    override_options: ['optimization=2'], dependencies: dep_cli).extract_all_objects(recursive: false)
  client_first = server_first
elif served != []
  foreach library : [base_lib, net_lib, raft_core_lib, raft_wal_lib, raft_wire_lib, raft_transport_lib, kv_proto_lib, kv_core_lib,
      kv_replica_lib, kv_host_lib, kv_node_lib, kv_server_lib]
    server_first += library.extract_all_objects(recursive: false)
  endforeach
  foreach library : [base_lib, net_lib, kv_proto_lib, api_wire_lib, generator_lib]
    client_first += library.extract_all_objects(recursive: false)
  endforeach
endif

sources = files(
  'coxswain/auto_tls.cc', 'coxswain/config.cc', 'coxswain/config_checks.cc', 'coxswain/flags.cc', 'coxswain/metric_settings.cc',
  'coxswain/upstream_program.cc', 'coxswain/etcd_program.cc', 'coxswain/etcd_config_file.cc')
flags_lib = static_library('flags', sources,
  override_options: small, dependencies: [hosts_dep, dep_cli])
sources = files(
  'coxswain/api_role.cc', 'coxswain/balancer_support.cc', 'coxswain/certificate_signer.cc', 'coxswain/control_role.cc', 'coxswain/coxswain.cc',
  'coxswain/host_role.cc', 'coxswain/role_listener.cc',
  'coxswain/simulate_command.cc', 'coxswain/store_role.cc', 'coxswain/forced_cluster.cc', 'coxswain/check_config.cc', 'coxswain/validate_objects.cc')
coxswain_exe = executable('coxswain', sources,
  install: true, objects: server_first, link_with: [flags_lib, describe_lib, crash_lib],
  # Aligned, so that the code can be in huge pages (base/huge_pages.h).
  link_args: '-Wl,-z,max-page-size=0x200000',
  dependencies: [program_dep, dep_jemalloc, dep_cli, hosts_dep, kv_ports_dep, apiserver_dep, controllers_dep, hollow_nodes_dep, simulate_dep])

# The clients that coxctl runs against a cluster.
bench_page = custom_target('bench_page', input: [page_parts, 'coxctl/bench/report.js'], output: 'bench_page.inc', capture: true, command: page_command)
sources = files(
  'coxctl/bench/api_server.cc', 'coxctl/bench/command.cc', 'coxctl/bench/datastore.cc', 'coxctl/bench/report.cc', 'coxctl/bench/runs.cc',
  'coxctl/bench/servers.cc', 'coxctl/bench/subject.cc', 'coxctl/bench/table.cc',
  'coxctl/chaos/chaos.cc', 'coxctl/chaos/command.cc', 'coxctl/chaos/counters.cc', 'coxctl/chaos/deployment.cc', 'coxctl/chaos/workload.cc',
  'coxctl/top/sample.cc', 'coxctl/top/sampler.cc', 'coxctl/top/terminal.cc', 'coxctl/top/top.cc', 'coxctl/top/view.cc')
load_lib = static_library('coxctl_load', sources,
  bench_page, link_with: generator_lib, override_options: small, dependencies: [dep_cli, host_commands_dep, kv_history_clients_dep])

sources = files(
  'coxctl/admin_commands.cc', 'coxctl/balancer_commands.cc', 'coxctl/cluster_commands.cc', 'coxctl/coxctl.cc', 'coxctl/explain_command.cc',
  'coxctl/host_admin_commands.cc', 'coxctl/host_commands.cc', 'coxctl/import_commands.cc', 'coxctl/key_commands.cc',
  'coxctl/member_commands.cc', 'coxctl/recovery_commands.cc', 'coxctl/snapshot_commands.cc', 'coxctl/standby_commands.cc',
  'coxctl/cluster_status.cc', 'coxctl/runbook_command.cc', 'coxctl/separate_commands.cc',
  'coxctl/credential_commands.cc', 'coxctl/migrate_commands.cc', 'coxctl/store_client.cc', 'coxctl/top_command.cc',
  'coxctl/operation_commands.cc', 'coxctl/help.cc', 'coxctl/host_flags.cc', 'coxctl/leave_command.cc')
sources += files(
  'coxctl/auth_commands.cc', 'coxctl/command_line.cc', 'coxctl/etcdctl_format.cc', 'coxctl/lease_commands.cc', 'coxctl/lock_command.cc',
  'coxctl/output.cc', 'coxctl/responses.cc', 'coxctl/store_connection.cc', 'coxctl/stored_value.cc', 'coxctl/txn_command.cc',
  'coxctl/watch_command.cc', 'coxctl/doctor_command.cc', 'coxctl/completion.cc', 'coxctl/deletion_guard.cc', 'coxctl/key_operation.cc', 'coxctl/txn_text.cc')
coxctl_exe = executable('coxctl', sources,
  install: true, objects: client_first, link_with: [describe_lib, load_lib], override_options: small,
  dependencies: [program_dep, dep_cli, host_commands_dep, scheduler_dep])
alias_target('bin', coxswain_exe, coxctl_exe)
