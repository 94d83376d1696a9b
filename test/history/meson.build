# Real processes under faults: what their clients saw, judged.
watch_validator_lib = static_library('watch_validator', 'watch_validator.cc', include_directories: inc_root, dependencies: [base_dep])
watch_validator_dep = declare_dependency(link_with: watch_validator_lib, include_directories: inc_root)
watch_validator_test = executable('watch_validator_test', 'watch_validator_test.cc', dependencies: [watch_validator_dep, dep_gtest, dep_gmock])
test('watch_validator', watch_validator_test, suite: 'unit', protocol: 'gtest', timeout: 180)
chaos_client = executable('chaos_client', 'chaos_client.cc',
  override_options: small, dependencies: [watch_validator_dep, linearizable_dep, kv_proto_dep, net_dep, dep_cli])
