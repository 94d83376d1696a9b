sources = files('abandon_test.cc', 'account_test.cc', 'ascii_test.cc', 'built_once_test.cc', 'bytes_test.cc', 'cgroup_test.cc', 'conditions_test.cc', 'coro_test.cc', 'crash_test.cc', 'fair_limit_test.cc', 'file_test.cc', 'huge_pages_test.cc', 'index_set_test.cc', 'jws_test.cc', 'log_test.cc', 'loop_test.cc', 'lru_cache_test.cc', 'metrics_test.cc', 'overload_test.cc', 'result_test.cc', 'schedule_test.cc')
base_test = executable('base_test', sources,
  link_with: crash_lib, dependencies: [base_dep, dep_isal, dep_gtest])
test('base', base_test, suite: ['unit', 'datastore', 'tsan'], protocol: 'gtest', timeout: 180)
