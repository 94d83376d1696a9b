sources = files(
  'client_test.cc', 'grpc_test.cc', 'gzip_test.cc', 'h2_session_test.cc', 'http_test.cc', 'long_headers_test.cc', 'message_inbox_test.cc', 'next_worker_test.cc',
  'pki_test.cc', 'proxies_test.cc', 'resolver_test.cc', 'server_h1_test.cc', 'server_h2_test.cc', 'server_test.cc', 'server_tls_test.cc', 'support.cc', 'upgrade_test.cc')
net_test = executable('net_test', sources,
  dependencies: [net_dep, dep_gtest, dep_gmock])
test('net', net_test, suite: ['unit', 'datastore', 'tsan'], protocol: 'gtest', timeout: 360)
