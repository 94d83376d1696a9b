sources = files('events_test.cc', 'field_filter_test.cc', 'informer_test.cc', 'leader_election_test.cc', 'object_cache_test.cc', 'workqueue_test.cc',
  'scrape_test.cc', 'write_barrier_test.cc')
client_test = executable('client_test', sources,
  cpp_pch: '../../api/client/pch/client_pch.h',
  dependencies: [memory_api_dep, dep_gtest])
test('client', client_test, suite: 'unit', protocol: 'gtest', timeout: 300)
