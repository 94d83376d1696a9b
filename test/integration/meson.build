# Real processes and real clients. Each program makes a cluster of its own in a temporary directory and takes it down.
integration_env = environment()
integration_env.set('COXSWAIN_BUILD', meson.project_build_root())
# As on a host with four cores, whatever this one has.
integration_env.set('COXSWAIN_API_WORKERS', '3')
integration_env.set('COXSWAIN_SOURCE', meson.project_source_root())
# A program that lacks a tool is skipped. CI counts that as a failure.
integration_env.set('COXSWAIN_MAY_SKIP', '1')
in_own_network = find_program('in_own_network')

# A client by stock gRPC, generated from the store's .proto files; only where Debian's libgrpc++-dev and
# protobuf-compiler-grpc are.
dep_grpc = dependency('grpc++', static: false, required: false, include_type: 'system')
grpc_client = []
if dep_grpc.found() and grpc_cpp_plugin.found()
  grpc_client = executable('grpc_client', 'grpc_client.cc', kv_grpc_sources, build_by_default: false,
    dependencies: [kv_proto_dep, dep_grpc],
    override_options: ['warning_level=0', 'werror=false', 'b_sanitize=none', 'optimization=0'])
endif
alias_target('clients', grpc_client, chaos_client, check_history, contract_test, differential_test)

# What the tests run besides the two programs.
programs = [coxswain_exe, coxctl_exe]
also_runs = {'chaos': check_history, 'contract': contract_test, 'differential': differential_test, 'grpc_client': grpc_client,
  'history': chaos_client, 'libraries': archives, 'overload': flood, 'package': get_variable('installed', []), 'slow_hosts': check_history}
# tools/dev sanitize repeats these with ASan and UBSan, because the code that they reach has no unit test.
sanitized = ['command_line', 'simulate_inputs', 'simulate_model', 'top']
# These start first, so that the run does not end with one of them alone.
long_ones = ['lineage', 'clocks', 'worker_node', 'hosts', 'host_sequences', 'differential', 'etcd_auth', 'package', 'migration']
foreach name : ['etcd_api', 'etcd_auth', 'member', 'removal', 'leadership', 'keep_alive', 'etcd_breadth', 'kubectl', 'apply', 'failover', 'command_line', 'breakage',
    'doctor', 'conditions', 'balancer', 'balancer_programs', 'runbook', 'failure_detectors', 'slow_hosts', 'cluster_spec', 'host_sequences', 'restore_in_place', 'host_changes', 'clocks', 'lineage', 'addresses', 'arbiter',
    'damage', 'empty_disk', 'repair', 'full_disk', 'snapshot', 'import', 'health_metrics', 'etcdctl', 'etcd3', 'grpc_client', 'tls', 'history', 'contract', 'differential', 'others_faults',
    'service_account', 'serving', 'custom_resources', 'upstream_answers', 'controllers', 'stored_format', 'stored_releases', 'rights', 'security', 'authorization', 'answers', 'long_lists', 'webhooks', 'audit', 'pod_certificates', 'conversion', 'envtest', 'hosts', 'package', 'workloads', 'housekeeping', 'kubelet', 'node_joining', 'pod_network', 'worker_node', 'aggregation', 'deletion', 'autoscaling', 'stages', 'scheduler', 'chaos',
    'role_isolation', 'crash', 'host_safety', 'responses', 'workers', 'docs', 'wire_nodes', 'top', 'monitoring', 'restart', 'shutdown', 'spread', 'bursts', 'reload',
    'encryption_file', 'encryption_hosts', 'flow_control', 'handshakes', 'overload', 'sso', 'external_access', 'admission_config', 'admission_scope', 'server_files', 'dual_stack',
    'dual_stack_controllers', 'devices', 'upstream_flags', 'revocation', 'hardening', 'migration', 'migration_systemd', 'egress', 'limits', 'launchers', 'local_cluster', 'simulate',
    'simulate_inputs', 'simulate_model', 'simulate_check', 'simulate_gate', 'simulate_manifests', 'simulate_mutation', 'cluster_run', 'old_objects', 'write_semantics', 'api_surface', 'emulation',
    'as_etcd', 'kubelet_trust', 'manifests', 'replace_etcd', 'libraries',
    'object_invariants', 'tenants', 'cluster_chaos', 'bench_etcd', 'election', 'separate_local', 'separate_hosts', 'coxctl', 'coxctl_habits']
  test(name, in_own_network, args: [python.full_path(), files(name + '_test.py')], protocol: 'tap', timeout: 600,
    suite: ['integration'] + (name in sanitized ? ['asan'] : []), depends: [programs, also_runs.get(name, [])],
    env: integration_env, priority: name in long_ones ? 1 : 0)
endforeach
# README's examples, and the commands in them. They need only kubectl and HAProxy. An unoptimized server with sanitizers
# cannot bear their load, so a sanitized coxctl runs with the release build's server.
with_release_server = get_option('b_sanitize').contains('address') ? [coxctl_exe, meson.project_source_root() / 'build/tools/coxswain'] : []
foreach name : ['readme', 'bench']
  command = [python.full_path(), files(name + '_test.py')]
  test(name, with_release_server.length() == 0 ? in_own_network : find_program('with_server'), suite: 'readme', protocol: 'tap', timeout: 600,
    args: with_release_server.length() == 0 ? command : [with_release_server, in_own_network.full_path(), command],
    depends: programs, env: integration_env)
endforeach
# What upstream's conformance tests check of a master, by their names.
test('behaviours', in_own_network, args: [python.full_path(), files('../behaviours/run.py')], suite: 'integration', protocol: 'tap', timeout: 600,
  depends: programs, env: integration_env, priority: 1)
# The same on an API server whose store is elsewhere, with controllers that come by HTTP.
foreach store : ['store', 'etcd']
  foreach name : ['kubectl', 'custom_resources']
    test(name + '_' + store, in_own_network, args: [python.full_path(), files(name + '_test.py'), store], suite: 'integration', protocol: 'tap', timeout: 300,
      depends: programs, env: integration_env)
  endforeach
endforeach
# Backups to an S3 server, the VIP, upgrades and add-ons.
foreach name : ['s3', 'vip', 'upgrade', 'addons']
  test(name, in_own_network, args: [python.full_path(), files('../conformance/operations' / name + '.py')], suite: 'integration',
    protocol: 'tap', timeout: 900, depends: programs, env: integration_env, priority: 1)
endforeach

# A sanitized coxctl migrates to the release build's server. An unoptimized one cannot bear the test's load.
if with_release_server.length() > 0
  test('migration_coxctl', find_program('with_server'), suite: 'asan', protocol: 'tap', timeout: 900, env: integration_env, priority: 1,
    args: [with_release_server, in_own_network.full_path(), python.full_path(), files('migration_test.py')])
endif
