sources = files(
  'cache_options_test.cc', 'csi_migration_test.cc', 'housekeeping_test.cc', 'volume_binder_test.cc',
  'attach_detach_test.cc', 'autoscaler_plan_test.cc', 'autoscaler_test.cc', 'cluster_role_test.cc', 'cronjob_test.cc', 'daemonset_test.cc', 'deletion_test.cc',
  'deployment_test.cc', 'disruption_test.cc', 'endpoints_test.cc', 'fixture.cc', 'job_plan_test.cc', 'job_test.cc', 'legacy_tokens_test.cc', 'live_cluster.cc', 'local_volumes_test.cc',
  'manager_test.cc', 'node_lifecycle_test.cc', 'nodes_test.cc', 'replicaset_test.cc', 'resource_claims_test.cc', 'service_account_test.cc',
  'statefulset_test.cc', 'takeover_test.cc', 'load_balancer_plan_test.cc')
controllers_test = executable('controllers_test', sources,
  cpp_pch: '../../api/client/pch/client_pch.h',
  link_with: source_root_lib,
  dependencies: [apiserver_dep, controllers_dep, memory_api_dep, dep_gtest])
test('controllers', controllers_test, suite: 'unit', protocol: 'gtest', timeout: 900, priority: 1)
