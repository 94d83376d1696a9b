sources = files(
  'database_test.cc', 'mvcc_test.cc', 'compaction_test.cc', 'pacer_test.cc', 'range_reader_test.cc', 'recent_reads_test.cc', 'shared_ranges_test.cc', 'watch_hub_test.cc', 'lessor_test.cc',
  'auth_state_test.cc', 'alarms_test.cc', 'auto_compactor_test.cc', 'member_checks_test.cc', 'snapshot_parser_test.cc', 'catalogue_test.cc',
  'tables_env_test.cc', 'space_test.cc', 'interval_tree_test.cc', 'shared_compaction_test.cc', 'key_order_test.cc', 'key_counts_test.cc', 'key_index_test.cc', 'erased_spans_test.cc', 'sorter_test.cc', 'table_loader_test.cc', 'full_level_test.cc')
kvstore_core_test = executable('kvstore_core_test', sources,
  dependencies: [kv_core_dep, dep_leveldb, dep_gtest])
test('kvstore_core', kvstore_core_test, suite: ['unit', 'datastore'], protocol: 'gtest', timeout: 180)
sources = files(
  'machine_aside_test.cc', 'machine_auth_test.cc', 'machine_format_test.cc', 'machine_install_test.cc', 'machine_leases_test.cc', 'machine_responses_test.cc', 'json_codec_test.cc',
  'hash_check_test.cc', 'kine_test.cc', 'remote_client_test.cc', 'state_guard_test.cc', 'table_transfer_test.cc', 'tokens_test.cc')
kvstore_server_test = executable('kvstore_server_test', sources,
  dependencies: [kv_server_dep, kv_node_dep, kv_host_dep, dep_gtest])
test('kvstore_server', kvstore_server_test, suite: ['unit', 'datastore'], protocol: 'gtest', timeout: 180)
kvstore_timing_test = executable('kvstore_timing_test', 'deferral_test.cc', 'renewals_test.cc', files('../sim/sim_disk.cc', '../sim/sim_net.cc', '../sim/world.cc'),
  dependencies: [kv_node_dep, raft_wire_dep, dep_gtest])
test('kvstore_timing', kvstore_timing_test, suite: ['unit', 'datastore'], protocol: 'gtest', timeout: 180)
kvstore_growth_test = executable('kvstore_growth_test', 'growth_test.cc', 'metered_member.cc', files('../sim/sim_disk.cc', '../sim/world.cc'),
  dependencies: [kv_node_dep, kv_backup_dep, raft_wire_dep, dep_gtest])
test('kvstore_growth', kvstore_growth_test, suite: 'sim', protocol: 'gtest', timeout: 900)
kvstore_backup_test = executable('kvstore_backup_test', 'backup_test.cc', 'checkpoint_test.cc', dependencies: [kv_restore_dep, dep_gtest])
test('kvstore_backup', kvstore_backup_test, suite: ['unit', 'datastore'], protocol: 'gtest', timeout: 180)
kvstore_replicated_test = executable('kvstore_replicated_test', 'replicated_test.cc', dependencies: [kv_embedded_dep, dep_gtest])
test('kvstore_replicated', kvstore_replicated_test, suite: ['unit', 'datastore'], protocol: 'gtest', timeout: 300)
subdir('replica')
