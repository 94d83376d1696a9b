# The whole room is tested with real clients in test/integration.
sources = files(
  'cached_test.cc', 'encryption_test.cc', 'flow_test.cc', 'late_events_test.cc', 'master_endpoints_test.cc', 'service_repair_test.cc', 'shared_pieces_test.cc',
  'admission_test.cc', 'api_services_test.cc', 'cache_progress_test.cc', 'draft_test.cc', 'settled_spec_test.cc', '../api/all_messages.cc',
  'cache_set_test.cc', 'definitions_test.cc', 'impersonation_test.cc', 'mutating_policy_test.cc',
  'node_authorizer_test.cc', 'policy_test.cc', 'proxy_test.cc', 'rbac_test.cc', 'registry_test.cc', 'field_managers_test.cc', 'request_info_test.cc', 'selection_test.cc',
  'contention_test.cc', 'round_trips_test.cc', 'service_addresses_test.cc', 'store_probe_test.cc', 'stored_object_test.cc', 'token_file_test.cc', 'tokens_test.cc', 'watch_test.cc', 'write_filter_test.cc')
apiserver_test = executable('apiserver_test', sources,
  encryption_messages[1],
  cpp_pch: '../../apiserver/pch/apiserver_pch.h',
  link_with: source_root_lib, dependencies: [apiserver_dep, dep_gtest])
test('apiserver', apiserver_test, suite: 'unit', protocol: 'gtest', timeout: 900, priority: 1)

# Apart, so that ThreadSanitizer's build need not compile the others.
test('apiserver_workers', executable('workers_test', 'workers_test.cc', dependencies: [apiserver_dep, dep_gtest]),
  suite: ['unit', 'tsan'], protocol: 'gtest', timeout: 600)
