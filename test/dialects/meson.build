dialects_test = executable('dialects_test', 'dialects_test.cc',
  link_with: source_root_lib,
  dependencies: [schema_dep, net_dep, dep_gtest])
test('dialects', dialects_test, suite: 'unit', protocol: 'gtest', timeout: 360)
