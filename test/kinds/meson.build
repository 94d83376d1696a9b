sources = files(
  '../api/all_messages.cc', 'defaults_test.cc', 'pem_test.cc', 'policy_types_test.cc', 'pod_rules_test.cc', 'pod_security_test.cc', 'rules_test.cc',
  'size_rules_test.cc', 'table_test.cc', 'workload_rules_test.cc', 'written_test.cc')
kinds_test = executable('kinds_test', sources,
  cpp_pch: '../../api/kinds/pch/kinds_pch.h',
  link_with: source_root_lib,
  dependencies: [kinds_dep, dep_openssl, dep_gtest])
test('kinds', kinds_test, suite: 'unit', protocol: 'gtest', timeout: 360)
