sources = files('api_names_test.cc', 'balancers_test.cc', 'daemon_test.cc', 'host_files_test.cc', 'join_test.cc', 'keyring_test.cc', 'lineage_test.cc', 'outages_test.cc', 'secret_rotation_test.cc', 'settings_test.cc',
  'backup_test.cc', 'config_reader_test.cc', 'dial_gate_test.cc', 'doctor_test.cc', 'evidence_test.cc', 'loopback_balancer_test.cc', 'manifest_fields_test.cc', 'migrations_test.cc', 'quorum_time_test.cc', 'rollout_test.cc', 'runbook_test.cc', 'spec_test.cc', 'table_test.cc', 'worker_test.cc')
hosts_test = executable('hosts_test', sources,
  dependencies: [host_commands_dep, dep_gtest, dep_gmock])
test('hosts', hosts_test, suite: 'unit', protocol: 'gtest', timeout: 180)
