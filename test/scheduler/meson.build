scheduler_test = executable('scheduler_test',
  'cluster_test.cc', 'configuration_test.cc', 'devices_test.cc', 'extenders_test.cc', 'judge_test.cc', 'plain_scheduler.cc', 'plain_volumes.cc', 'plugins_test.cc', 'queue_test.cc', 'random_cluster.cc',
  'scheduler_test.cc',
  cpp_pch: '../../client/pch/client_pch.h',
  cpp_args: '-DSCHEDULER_CASES="@0@"'.format(meson.project_source_root() / 'test/data/scheduler'),
  dependencies: [scheduler_dep, memory_api_dep, dep_gtest])
test('scheduler', scheduler_test, suite: 'unit', protocol: 'gtest', timeout: 300)
