client_test = executable('client_test', 'informer_test.cc', 'leader_election_test.cc', 'workqueue_test.cc',
  cpp_pch: '../../client/pch/client_pch.h',
  dependencies: [memory_api_dep, dep_gtest])
test('client', client_test, suite: 'unit', protocol: 'gtest', timeout: 300)
