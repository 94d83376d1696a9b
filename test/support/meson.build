# What several tests use, and its own tests.
history_file_lib = static_library('history_file', 'history_file.cc', dependencies: [kv_history_dep, dep_json])

check_history = executable('check_history', 'check_history.cc',
  link_with: history_file_lib, dependencies: [kv_history_dep, dep_json])

support_test = executable('support_test', 'history_file_test.cc',
  link_with: history_file_lib, dependencies: [kv_history_dep, dep_json, dep_gtest])
test('support', support_test, suite: 'unit', protocol: 'gtest', timeout: 180)

# An API server on a store in memory, for tests of what watches and changes objects.
memory_api_lib = static_library('memory_api', 'memory_api.cc', dependencies: [apiserver_dep, dep_gtest])
memory_api_dep = declare_dependency(link_with: memory_api_lib, dependencies: [apiserver_dep])
source_root_lib = static_library('source_root', 'source_root.cc', include_directories: inc_root,
  cpp_args: '-DSOURCE_ROOT="@0@"'.format(meson.project_source_root()))
