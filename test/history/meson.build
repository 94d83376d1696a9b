# The checks of kvstore/history/, and its clients as a program for tests that inject their own faults.
sources = files('linearizable_test.cc', 'recording_test.cc', 'watch_validator_test.cc')
history_test = executable('history_test', sources,
  dependencies: [kv_history_dep, dep_gtest, dep_gmock])
test('history_checks', history_test, suite: 'unit', protocol: 'gtest', timeout: 180)
chaos_client = executable('chaos_client', 'chaos_client.cc', override_options: small,
  dependencies: [kv_history_clients_dep, dep_cli])
