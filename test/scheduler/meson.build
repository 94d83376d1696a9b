sources = files(
  'volume_binding_test.cc',
  'hints_test.cc', 'hostile_pods_test.cc', 'recount_test.cc',
  'cluster_test.cc', 'configuration_test.cc', 'devices_test.cc', 'extenders_test.cc', 'judge_test.cc', 'plain_scheduler.cc', 'plain_volumes.cc',
  'plugins_test.cc', 'queue_test.cc', 'random_cluster.cc', 'scheduler_test.cc', 'trim_test.cc')
scheduler_test = executable('scheduler_test', sources,
  cpp_pch: '../../api/client/pch/client_pch.h',
  link_with: source_root_lib,
  dependencies: [scheduler_dep, memory_api_dep, dep_gtest])
test('scheduler', scheduler_test, suite: 'unit', protocol: 'gtest', timeout: 300)
