subdir('cel')
subdir('structural')

sources = files('../api/all_messages.cc', 'apply_managers_test.cc', 'apply_test.cc', 'conversion_test.cc', 'custom_resource_test.cc', 'openapi_test.cc')
schema_test = executable('schema_test', sources,
  cpp_pch: '../../api/pch/objects_pch.h',
  link_with: source_root_lib,
  dependencies: [schema_dep, dep_gtest])
test('schema', schema_test, suite: 'unit', protocol: 'gtest', timeout: 360)
